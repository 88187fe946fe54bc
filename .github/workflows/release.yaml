# Builds a tag, signs it, and keeps dist/ as an artifact of the run. It has never run.
# Publishing is a separate step: see docs/development/release.md.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
      id-token: write # Sigstore certifies this workflow as the signer, so there is no key to keep
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v5
        with: {go-version: "1.26", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      - run: sudo hack/packages buildah crun jq qemu-user-static
      - run: make govulncheck release VERSION="$GITHUB_REF_NAME"
      - uses: sigstore/cosign-installer@v3
      - name: Sign the images and the checksums
        run: |
          for file in dist/*.oci.tar dist/checksums.txt; do
            cosign sign-blob --yes --bundle "$file.sigstore.json" "$file"
          done
      - uses: actions/upload-artifact@v4
        with: {name: dist, path: dist, compression-level: 0, if-no-files-found: error}
