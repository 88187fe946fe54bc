# Migrates from the upstream releases of Rook and goes back, every week. It has never run. See docs/development/lab.md.
name: Switch from Rook
on:
  schedule:
    - cron: "43 3 * * 2"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  switch:
    strategy:
      fail-fast: false
      matrix:
        rook: ["1.17", "1.19", "1.20", "1.21"]
    uses: ./.github/workflows/run.yaml
    with:
      name: rook-${{ matrix.rook }}
      command: hack/pull-rook ${{ matrix.rook }} /mnt/rook-charts | xargs make test-switch
      minutes: 120
