# `make test`, `make lint` and a rotating share of the other tests, on every pull request and before a release. The workflow has not yet been run on GitHub.
name: test
on:
  pull_request: {}
  # A pull request can only read the caches of its base branch, so that branch has to write them.
  push:
    branches: [main]
  workflow_call: {}
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        # The suite upgrade reads the releases from the history, and its length chooses the turn.
        with: {persist-credentials: false, fetch-depth: 0}
      # rustup is on the runner.
      - run: rustup toolchain install && rustup component add clippy rustfmt
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", cache: false}
      - uses: actions/setup-python@v5
        with: {python-version-file: .python-version}
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/publication-operator
            ~/.cargo/registry
          key: test-${{ hashFiles('Cargo.lock', 'tools/setup', 'tools/**/go.sum', 'tools/requirements/*.txt', 'tools/*.sha256') }}
          restore-keys: test-
      # tools/setup unpacks promtool from the distribution's packages.
      - run: sudo apt-get update
      # The cases of tiered storage mount a small disk in a user namespace, which Ubuntu's AppArmor denies by default.
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: mkdir -p ~/.cache/publication-operator && .ci/run
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: reports
          path: target/*.ran
