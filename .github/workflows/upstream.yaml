# Follows docs/getting-started/single-node.md on minikube, with a release and the upstream images of Ceph and ceph-csi, which the
# lab cannot pull. A green run is the condition for publishing. It has never run. See docs/development/testing.md.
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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with: {go-version: "1.27", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with: {micromamba-version: 2.9.0-0, init-shell: none}
      - run: sudo hack/packages buildah crun jq
      - run: |
          make release ARCHES=amd64 VERSION="v$(sed -n 's/^version: //p' deploy/charts/rook-ceph/Chart.yaml)-test"
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with: {name: dist, path: dist, compression-level: 0, retention-days: 7, if-no-files-found: error}
  verify:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        ceph: [v19.2.7, v20.2.5]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      IMAGE: localhost/castellan:dev
      CLUSTER_VALUES: ceph-version.yaml
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with: {name: dist, path: dist}
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with: {micromamba-version: 2.9.0-0, init-shell: none}
      # The next action fails without this directory, which some images of the runner lack.
      - run: sudo mkdir -p /etc/cni/net.d
      # The runner itself is the node, so the drivers have its kernel modules and udev.
      - uses: medyagh/setup-minikube@e9e035a86bbc3caea26a450bd4dbf9d0c453682e # v0.0.21
        with:
          minikube-version: 1.37.0
          kubernetes-version: v1.34.3 # the lab's release
          driver: none
          container-runtime: docker
          cni: bridge
          addons: volumesnapshots
      - name: Load the kernel modules and the operator's image
        run: |
          sudo modprobe --all rbd ceph
          skopeo copy "oci-archive:$(echo dist/castellan_*.oci.tar)" "docker-archive:$RUNNER_TEMP/image.tar:$IMAGE"
          docker load --input "$RUNNER_TEMP/image.tar"
          rm "$RUNNER_TEMP/image.tar" dist/*.oci.tar
      - name: Install the plugin, and create a disk
        run: |
          sudo tar xf dist/kubectl-castellan_*_linux_amd64.tar.gz -C /usr/local/bin kubectl-castellan
          sudo truncate --size 20G /mnt/disk
          echo "DISK=$(sudo losetup --find --show /mnt/disk)" >>"$GITHUB_ENV"
          echo "NODE=$(kubectl get nodes -o jsonpath='{.items[0].metadata.name}')" >>"$GITHUB_ENV"
          echo 'cephImage: {tag: ${{ matrix.ceph }}}' >"$CLUSTER_VALUES"
          # The runner's system disk is fuller than the 70% at which a mon warns.
          echo 'cephClusterSpec: {cephConfig: {mon: {mon_data_avail_warn: "5"}}}' >>"$CLUSTER_VALUES"
      - run: hack/try-single-node
        timeout-minutes: 30
      - name: Add a filesystem and an object store
        run: |
          hack/helm upgrade -n rook-ceph rook-ceph-cluster deploy/charts/rook-ceph-cluster --reuse-values -f .github/upstream-storage.yaml
          kubectl -n rook-ceph wait --for=condition=Ready --timeout=10m cephfilesystem,cephobjectstore,cephfilesystemsubvolumegroup --all
          kubectl castellan -n rook-ceph verify --all-nodes --timeout 10m
      - if: failure()
        run: kubectl castellan -n rook-ceph support-bundle support-bundle.tar.gz
      - if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: support-bundle-${{ matrix.ceph }}-${{ github.run_attempt }}
          path: support-bundle.tar.gz
  # Only ceph-csi v3.18 and csi-addons v0.15 report the destination of a ClientProfileReplication. That takes two Ceph clusters, and so the lab.
  destination:
    uses: ./.github/workflows/run.yaml
    with:
      name: replication-destination
      command: hack/test-destination
      minutes: 120
