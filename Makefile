# Two commands do all: `make demo` and `make test`. Both install what they need into .tools/ (git-ignored).
SHELL := /bin/bash
export CARGO_TERM_COLOR ?= auto
# A missing program or an unreachable registry is named before anything is built, also with `make -j`.
.NOTPARALLEL:

.PHONY: help prerequisites demo test test-oldest test-share test-full acceptance e2e-binary kind-up kind-down e2e-kind e2e-pods node node-down chaos soak mutants fuzz lint rules crds chart tools build image install bench clean-tools

help:
	@printf '%s\n' \
	  'make demo        a publication end to end on real ClickHouse servers; BACKEND=pods runs it in pods' \
	  'make demo KEEP=1 empty servers that keep running, for the examples of the guides; SHARDS=2 makes them two shards' \
	  'make kind-up     a kind cluster with ClickHouse pods, the operator and a sample table; make kind-down removes it' \
	  'make test        the unit tests, the small model, the demo and the main cases on real servers (AREA=rebuild runs all cases of an area, ONLY="operator model" some suites)' \
	  'make test-oldest the main cases of make test on ClickHouse 24.8' \
	  'make test-share  the turn of the other tests that CI adds for this commit (TURN=0 is the upgrade from the last release, TURN=2 the newest engine, TURN=6 ZooKeeper)' \
	  'make test-full   every suite at full size, with acceptance on both server lines, plus planted bugs, mutants, the image, the upgrade, Airflow and dlt (PART=model runs one part)' \
	  'make acceptance  every scenario and field case on both server lines; writes target/acceptance-report.json' \
	  'make e2e-binary  make acceptance on your own server, CLICKHOUSE_BINARY=/path/to/clickhouse' \
	  'make e2e-kind    the operator and ClickHouse as pods of kind: the official images where Docker runs, and otherwise or with IMAGES=local images that are assembled here' \
	  'make e2e-pods    that on the local images, and then under the Altinity operator (root; Debian 12)' \
	  'make node        an empty kind cluster on the local images, for KUBECONFIG=target/node/kubeconfig; make node-down ends it' \
	  'make chaos       publications while everything is killed and cut, on seeds 1 to 3 (CHAOS_SEEDS=1..40 runs more)' \
	  'make soak        hours of it: large model configurations, 200,000 simulated runs, 400 tables against plain SQL, chaos on seeds 1 to 40' \
	  'make mutants     which changes of the protocol crate no test notices (ONLY="authority/" tries one folder or file)' \
	  'make fuzz        our parsers under libFuzzer, for 10 minutes each (FUZZ_SECONDS=60 sets another time, ONLY=files runs one target)' \
	  'make image       the static binary in an image of its own, IMAGE=name:tag (docs/operations/deployment.md)' \
	  'make install     builds and pushes IMAGE=registry/name:tag, and installs the chart in the current context of kubectl' \
	  'make bench       what a publication costs, against the same SQL by hand, and what 10,000 finished ones cost (docs/internals/benchmarks.md)' \
	  'make lint        rustfmt, clippy, rustdoc, cargo-deny, ruff, mypy, shellcheck, actionlint, and generated files' \
	  'make rules       which test proves which rule of the protocol and which case from the field' \
	  'make crds        regenerate crds/, the copies in the chart, and api.md, cli.md and grants.md in docs/reference/' \
	  'make chart       regenerate config/ and what the chart renders in its tests' \
	  'make tools       install what the demo needs, and no more'

# tools/test installs what its suites need, but it needs Python itself.
prerequisites:
	@tools/setup check

tools:
	@tools/setup demo

build:
	@cargo build --locked --workspace --bins

IMAGE ?= publication-operator:$(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
image:
	@tools/setup image
	@tools/static
	@command -v docker >/dev/null || { echo "image: docker is missing; 'tools/image operator FILE' makes an archive without it" >&2; exit 2; }
	@docker build --file Dockerfile --tag $(IMAGE) target/image

# The default of IMAGE names no registry, so it is not passed on.
install:
	@tools/install $(if $(filter file,$(origin IMAGE)),,'$(IMAGE)')

demo: tools build
	@case "$(BACKEND)" in \
	  ''|embedded) exec target/debug/demo ;; \
	  pods) tools/e2e-pods --demo ;; \
	  *) echo 'BACKEND is embedded or pods' >&2; exit 64 ;; \
	esac

test: prerequisites
	@env -u E2E_FULL tools/test --setup $(ONLY)
	@$(if $(ONLY)$(AREA),,tools/check-suites target/suites.ran default)

test-oldest: prerequisites
	@env -u E2E_FULL E2E_LINE=24.8 E2E_DEFAULT=1 tools/test --setup build acceptance

test-share: prerequisites
	@env -u E2E_FULL tools/test --setup build share

test-full:
	@tools/setup all
	@$(if $(ONLY),tools/test --full $(ONLY),tools/test-full $(PART))

acceptance:
	@tools/setup servers
	@tools/setup image
	@tools/test --full build static protocol operator live acceptance report

e2e-binary:
	@[ -x "$(CLICKHOUSE_BINARY)" ] || { echo 'e2e-binary: set CLICKHOUSE_BINARY to the path of a clickhouse program' >&2; exit 64; }
	@$(MAKE) --no-print-directory acceptance

kind-up:
	@tools/kind-cluster up

kind-down:
	@tools/kind-cluster down

e2e-kind:
	@tools/e2e-pods --on kind

node:
	@tools/kind-cluster empty

node-down: kind-down

e2e-pods:
	@tools/e2e-pods
	@tools/e2e-pods --on altinity

chaos: tools build
	@cargo test --locked -p publication-e2e --test chaos

# The first that fails ends it; each can be run alone (docs/internals/verification.md).
soak: tools build
	MODEL=soak cargo test --locked --profile model -p publication-protocol --lib model::tests -- --nocapture
	SEEDS=$(or $(SEEDS),200000) cargo test --locked --profile model -p publication-protocol --test simulation -- --nocapture --skip crash::
	DIFFERENTIAL_SEEDS=$(or $(DIFFERENTIAL_SEEDS),1..401) cargo test --locked -p publication-e2e --test acceptance -- publish_matches_plain_sql
	REBUILD_SEEDS=$(or $(REBUILD_SEEDS),1..201) cargo test --locked -p publication-e2e --test acceptance -- rebuild_matches_the_model
	CHAOS_SEEDS=$(or $(CHAOS_SEEDS),1..41) cargo test --locked -p publication-e2e --test chaos

bench: tools
	@tools/setup image reladiff
	@tools/static
	@PUBLICATION_OPERATOR_BIN=$(CURDIR)/target/image/publication-operator \
	  cargo bench --locked --profile dev -p publication-e2e --bench operator

mutants:
	@tools/setup mutants
	@tools/mutants $(ONLY)

fuzz:
	@tools/setup fuzz
	@tools/fuzz $(if $(FUZZ_SECONDS),--seconds $(FUZZ_SECONDS)) $(ONLY)

# With APPEND=1, target/suites.ran keeps the results of the run before.
lint: prerequisites
	@env -u AREA tools/test --setup $(if $(APPEND),--append) lint

rules:
	@tools/rules

crds: examples/dbt/macros/publication.sql
	@cargo run --locked -p publication-operator --bin publication-operator -- crds --out crds
	@cargo run --locked -p publication-operator --bin publication-operator -- crds --out charts/publication-operator/crds
	@UPDATE_CRDS=1 cargo test --locked -p publication-operator --test surface is_generated_from

# People copy examples/dbt, or download this one file, so a link would not do.
examples/dbt/macros/publication.sql: examples/dbt-package/macros/publication.sql
	cp $< $@

chart:
	@tools/chart update

clean-tools:
	rm -rf .tools
