# The tests in pods and `certify`, on the official images of ClickHouse and Keeper, which no other run uses.
# The workflow has not yet been run on GitHub.
name: e2e-kind
on:
  push:
    tags: ['v*']
  # The images' tags move with each patch release of ClickHouse.
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch: {}
permissions:
  contents: read
jobs:
  e2e-kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # The LTS releases, from the oldest supported one on.
        clickhouse: ["24.8", "25.8", "26.3", "26.8"]
    steps:
      - uses: actions/checkout@v4
        # The upgrade case builds the last release from the history.
        with: {persist-credentials: false, fetch-depth: 0}
      # docker and rustup are on the runner. Go builds kind.
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", cache: false}
      - uses: actions/setup-python@v5
        with: {python-version-file: .python-version}
      - run: rustup toolchain install
      - name: Choose the servers
        run: |
          sed -i 's/newTag: .*/newTag: "${{ matrix.clickhouse }}"/' kind/clickhouse/kustomization.yaml
      - run: make e2e-kind
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: acceptance-report-kind-${{ matrix.clickhouse }}
          path: |
            target/acceptance-report-kind.json
            target/certify-report.json
            target/kind/logs
