"""`make install`, with a registry that runs as a pod."""

import subprocess

from beds import OPERATOR, Bed
from first_rebuild import INIT, command, unregistered
from kube import ROOT, TOOLS, check, run, until
from processes import OURS, operators
from publication import Publication

# A node port is on the loopback of every node, and kind/cluster.yaml maps it to the engine's. Neither asks for TLS there.
REPOSITORY = "localhost:30500/publication-operator"


def start_registry(bed: Bed) -> None:
    manifest = (ROOT / "kind/registry.yaml").read_text(encoding="utf-8")
    if bed.where.is_local:
        archive = ROOT / "target/images/registry.tar"
        run("tools/image", "registry", archive)
        bed.where.load(archive)
        manifest = manifest.replace("image: registry:2.8.3", "image: registry:e2e")
    bed.kubectl("apply", "-f", "-", text=manifest)
    bed.rolled_out("default", "deployment/registry")
    through_the_service = "/api/v1/namespaces/default/services/registry:5000/proxy/v2/"
    until("the registry answers", lambda: bed.kubectl("get", "--raw", through_the_service))


def make_install(bed: Bed, *variables: str, **environment: str) -> subprocess.CompletedProcess[str]:
    env = bed.where.environment() | bed.env | environment
    env["PATH"] += f":{TOOLS}"
    make = ["make", "install", *variables]
    return subprocess.run(make, cwd=ROOT, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def check_refused(done: subprocess.CompletedProcess[str], remedy: str) -> str:
    check(f"whether it fails with the remedy in:\n{done.stderr}", (done.returncode != 0, remedy in done.stderr), (True, True))
    return done.stderr.splitlines()[0]


def install(bed: Bed, tag: str) -> str:
    done = make_install(bed, f"IMAGE={REPOSITORY}:{tag}")
    check(f"exit code after:\n{done.stdout}{done.stderr}", done.returncode, 0)
    return check("the context is shown", "context    kind-publication, at https://127.0.0.1:30443" in done.stderr, True)


def installed_by_make(bed: Bed) -> list[str]:
    """make install pushes the image and installs the chart; after init --apply a publication succeeds; a repeat keeps the user's values"""
    start_registry(bed)
    with unregistered(bed):
        seen = [
            check_refused(make_install(bed), "make install IMAGE="),
            check_refused(make_install(bed, f"IMAGE={REPOSITORY}:first", KUBECONFIG="/dev/null"), "kubectl config use-context"),
            install(bed, "first"),
        ]
        pods = bed.get("pods", "-n", OPERATOR, "-l", OURS)["items"]
        running = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        pulled = [pod["spec"]["containers"][0]["image"].partition("@sha256:")[0] for pod in running]
        seen.append(check("where the pods' image is from", pulled, [REPOSITORY] * 2))
        command(bed, *INIT)
        publication = Publication(bed, "installed")
        publication.start()
        seen += publication.succeeded()

        release = ("publication-operator", "charts/publication-operator", "--namespace", OPERATOR)
        bed.helm("upgrade", *release, "--reset-then-reuse-values", "--set", "replicas=1")
        install(bed, "second")
        return [*seen, check("pods after a repeat, with the user's replicas=1", len(operators(bed)), 1)]
