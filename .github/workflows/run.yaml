# Runs one command on a machine that can host the lab, with the lab's parts and Go's caches restored.
name: Run
on:
  workflow_call:
    inputs:
      name: {type: string, required: true}
      command: {type: string, required: true}
      minutes: {type: number, required: true}
      # A repository has 10 GB for caches, so only CI and the gate save theirs.
      save-cache: {type: boolean, default: false}
permissions:
  contents: read
jobs:
  run:
    name: ${{ inputs.name }}
    runs-on: ubuntu-24.04
    # The lab needs root on Debian 12, loop devices, the host's cgroups, and one file system other than overlayfs for its
    # cache and state. hack/preflight suggests the same container.
    container:
      image: golang:1.27-bookworm
      options: --privileged --cgroupns=host
      volumes: [/dev:/dev, /mnt:/mnt]
    env:
      XDG_CACHE_HOME: /mnt/cache
      GOMODCACHE: /mnt/cache/go-mod
      CASTELLAN_LAB_STATE: /mnt/state
      GO_CACHES: |
        /mnt/cache/go-build
        /mnt/cache/go-mod
      LAB_CACHES: |
        /mnt/cache/castellan-lab/parts
        /mnt/cache/castellan-tools
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Without zstd, the cache action falls back to gzip.
      - run: hack/packages zstd
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with: {micromamba-version: 2.9.0-0, micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - id: week
        run: date +number=%G-%V >>"$GITHUB_OUTPUT"
      # A part or tool is stored under a hash of its inputs, so an outdated cache is only incomplete.
      - id: lab
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.LAB_CACHES }}
          key: lab-${{ hashFiles('lab/build/**', 'lab/modules/**', 'tools/go.sum') }}-${{ inputs.name }}
          restore-keys: lab-
      - id: go
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.GO_CACHES }}
          key: go-${{ inputs.name }}-${{ hashFiles('**/go.sum') }}-${{ steps.week.outputs.number }}
          restore-keys: |
            go-${{ inputs.name }}-
            go-
      - run: ${{ inputs.command }} 2>&1 | tee run.out
        shell: bash
        timeout-minutes: ${{ inputs.minutes }}
      - name: Keep the results, also of a failed run
        if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ inputs.name }}-${{ github.run_attempt }}
          retention-days: 90
          path: |
            run.out
            qualify
            !qualify/*/*.test
            **/testdata/fuzz
      - if: ${{ !cancelled() && inputs.save-cache && github.ref_name == 'main' && steps.lab.outputs.cache-hit != 'true' }}
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.LAB_CACHES }}
          key: ${{ steps.lab.outputs.cache-primary-key }}
      - if: ${{ !cancelled() && inputs.save-cache && github.ref_name == 'main' && steps.go.outputs.cache-hit != 'true' }}
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.GO_CACHES }}
          key: ${{ steps.go.outputs.cache-primary-key }}
