# Installs a release on minikube with the upstream images of Ceph and ceph-csi, which the lab cannot pull, and verifies
# the storage. It has never run. See docs/development/testing.md.
name: Upstream images
on:
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v5
        with: {go-version: "1.26", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      - run: sudo hack/packages buildah crun jq
      - run: |
          make release ARCHES=amd64 VERSION="v$(sed -n 's/^version: //p' deploy/charts/rook-ceph/Chart.yaml)-test"
      - uses: actions/upload-artifact@v4
        with: {name: dist, path: dist, compression-level: 0, retention-days: 7, if-no-files-found: error}
  verify:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        ceph: [v19.2.3, v20.2.4]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      IMAGE: localhost/castellan:test
      CEPH_IMAGE: quay.io/ceph/ceph:${{ matrix.ceph }}
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v4
        with: {name: dist, path: dist}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      # The runner itself is the node, so the drivers have its kernel modules and udev.
      - uses: medyagh/setup-minikube@v0.0.20
        with: {driver: none, container-runtime: docker, cni: bridge, addons: volumesnapshots}
      - name: Load the kernel modules and the operator's image
        run: |
          sudo hack/packages skopeo "linux-modules-extra-$(uname -r)"
          sudo modprobe --all rbd ceph
          skopeo copy "oci-archive:$(echo dist/castellan_*.oci.tar)" "docker-archive:$RUNNER_TEMP/image.tar:$IMAGE"
          docker load --input "$RUNNER_TEMP/image.tar"
          rm "$RUNNER_TEMP/image.tar" dist/*.oci.tar
      - name: Create three disks
        run: |
          sudo truncate --size 10G /mnt/disk{1,2,3}
          names=$(for disk in /mnt/disk{1,2,3}; do basename "$(sudo losetup --find --show "$disk")"; done | paste -sd'|')
          echo "DISKS=^($names)\$" >>"$GITHUB_ENV"
      - run: make install-release
      - run: make verify-storage
      - if: failure()
        run: bin/released/kubectl-castellan -n rook-ceph support-bundle support-bundle.tar.gz
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: support-bundle-${{ matrix.ceph }}-${{ github.run_attempt }}
          path: support-bundle.tar.gz
