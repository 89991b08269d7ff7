# Real ClickHouse servers and Keeper on pods. Untested (docs/internals/testing.md): the project has no registry to pull from, so
# it only runs when somebody starts it.
name: e2e-kind
on:
  workflow_dispatch: {}
permissions:
  contents: read
jobs:
  e2e-kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      # docker, kind, Rust, Python and Java are on the runner; the tests' tools are built (tools/setup).
      - uses: actions/setup-go@v5
        with: {go-version: "1.26"}
      - run: sudo apt-get update
      - run: rustup target add x86_64-unknown-linux-gnu
      - run: make e2e-kind
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: acceptance-report-kind
          path: target/acceptance-report-kind.json
