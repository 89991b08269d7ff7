# For a tag: the tool, the chart and a krew manifest as a GitHub release, and a signed image (docs/operations/deployment.md).
# Nothing is published unless the tests pass.
# The repository's settings say where the image goes: variables REGISTRY (a host) and IMAGE (host and path, no tag), secrets
# REGISTRY_USER and REGISTRY_PASSWORD.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
  tool:
    strategy:
      matrix:
        include:
          - {platform: linux_amd64, runner: ubuntu-24.04}
          - {platform: linux_arm64, runner: ubuntu-24.04-arm}
          - {platform: darwin_amd64, runner: macos-15-intel}
          - {platform: darwin_arm64, runner: macos-15}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install
      - if: runner.os == 'Linux'
        run: tools/setup image && tools/static && cp target/image/publication-operator .
      - if: runner.os == 'macOS'
        run: cargo build --locked --release --bin publication-operator && cp target/release/publication-operator .
      - name: The tag names the version
        run: test "$(./publication-operator --version)" = "publication-operator ${GITHUB_REF_NAME#v}"
      - run: tar -czf publication-operator_${{ matrix.platform }}.tar.gz publication-operator LICENSE
      - uses: actions/upload-artifact@v4
        with:
          name: tool-${{ matrix.platform }}
          path: "*.tar.gz"
  image:
    needs: [test, tool]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      id-token: write # who signs is this workflow; there is no key
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {pattern: tool-linux_*, merge-multiple: true}
      - name: One folder for each architecture
        run: |
          for arch in amd64 arm64; do
            mkdir -p "target/image/$arch"
            tar -xzf "publication-operator_linux_$arch.tar.gz" -C "target/image/$arch"
          done
          sed "s|^COPY |ARG TARGETARCH\\nCOPY \$TARGETARCH/|" Dockerfile >target/Dockerfile
          echo "VERSION=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ vars.REGISTRY }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - id: push
        uses: docker/build-push-action@v6
        with:
          context: target/image
          file: target/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ env.IMAGE }}:${{ env.VERSION }}
          # Of the crates that the binary names.
          sbom: true
          provenance: mode=max
      - uses: sigstore/cosign-installer@v3
      # The digest is that of the index, which holds SBOM and provenance: one signature is for all of them.
      - run: cosign sign --yes "$IMAGE@$DIGEST"
        env:
          DIGEST: ${{ steps.push.outputs.digest }}
      - run: echo "\`$IMAGE@$DIGEST\`" >>"$GITHUB_STEP_SUMMARY"
        env:
          DIGEST: ${{ steps.push.outputs.digest }}
  release:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {pattern: tool-*, merge-multiple: true, path: dist}
      - name: The chart, with the image of this release
        run: |
          sed -i "s|^  repository: .*|  repository: $IMAGE|" charts/publication-operator/values.yaml
          helm package charts/publication-operator --destination dist
      - run: tools/krew "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$GITHUB_REF_NAME" dist/*.tar.gz >dist/publication.yaml
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.' dist/*
