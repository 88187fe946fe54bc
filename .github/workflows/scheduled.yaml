# Runs what is too slow for CI, every night. See docs/development/testing.md.
name: Scheduled
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/run.yaml
    with: {name: gate, command: make gate, minutes: 300, save-cache: true}
  qualify:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9] # those of hack/suites.txt
    uses: ./.github/workflows/run.yaml
    with:
      name: shard-${{ matrix.shard }}
      command: make qualify SHARD=${{ matrix.shard }}
      minutes: 120
  search:
    strategy:
      fail-fast: false
      matrix:
        target: [simulate, crash, fuzz, soak]
    uses: ./.github/workflows/run.yaml
    with:
      name: ${{ matrix.target }}
      command: make ${{ matrix.target }} MINUTES=60
      minutes: 135
