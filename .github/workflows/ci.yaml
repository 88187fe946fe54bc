# Everything that CI does is in .ci/run.
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  ci:
    uses: ./.github/workflows/run.yaml
    with: {name: ci, command: .ci/run, minutes: 90, save-cache: true}
  govulncheck:
    runs-on: ubuntu-24.04
    container: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - run: make packages govulncheck
