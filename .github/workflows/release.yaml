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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      # The newest patch of Go has the security fixes that govulncheck demands.
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with: {go-version: "1.27", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with: {micromamba-version: 2.9.0-0, init-shell: none}
      - run: sudo hack/packages buildah crun jq qemu-user-static
      - run: make release VERSION="$GITHUB_REF_NAME"
      - uses: sigstore/cosign-installer@881c63bd87e38389154debd8331404ce7ca8a3ab # v4.1.4
      - name: Sign the images and the checksums
        run: |
          for file in dist/*.oci.tar dist/checksums.txt; do
            cosign sign-blob --yes --bundle "$file.sigstore.json" "$file"
          done
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with: {name: dist, path: dist, compression-level: 0, if-no-files-found: error}
