# The image of a tag, pushed with its SBOM and its provenance, and signed by its digest (docs/operations/deployment.md). Untested: the project has no
# registry to push to. The repository's settings say where: variables REGISTRY (a host) and IMAGE (host and path, no tag), secrets
# REGISTRY_USER and REGISTRY_PASSWORD.
name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      id-token: write # who signs is this workflow; there is no key
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v4
      - name: The tag names the version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
          test "$GITHUB_REF_NAME" = "v$version"
          echo "VERSION=$version" >>"$GITHUB_ENV"
      - run: tools/setup image
      - run: tools/static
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
          file: Dockerfile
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
