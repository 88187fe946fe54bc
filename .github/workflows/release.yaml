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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with: {fetch-depth: 0, persist-credentials: false}
      # The newest patch of Go has the security fixes that govulncheck demands.
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with: {go-version: "1.26", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with: {micromamba-version: 2.9.0-0, init-shell: none}
      - run: sudo hack/packages buildah crun jq qemu-user-static
      - run: make govulncheck release VERSION="$GITHUB_REF_NAME"
      - uses: sigstore/cosign-installer@7e8b541eb2e61bf99390e1afd4be13a184e9ebc5 # v3.10.1
        with: {cosign-release: v2.6.1}
      - name: Sign the images and the checksums
        run: |
          for file in dist/*.oci.tar dist/checksums.txt; do
            cosign sign-blob --yes --bundle "$file.sigstore.json" "$file"
          done
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: {name: dist, path: dist, compression-level: 0, if-no-files-found: error}
