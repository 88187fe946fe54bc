# Runs the volume tests with the upstream images of ceph-csi and csi-addons. See docs/development/lab-csi.md.
name: Real drivers
on:
  schedule:
    - cron: "29 4 * * 2"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test-csi:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {cephcsi: v3.17.0, addons: v0.14.0}
          - {cephcsi: v3.18.1, addons: v0.15.1}
    uses: ./.github/workflows/run.yaml
    with:
      name: ceph-csi-${{ matrix.cephcsi }}
      command: >-
        curl --fail --location --create-dirs --output-dir /mnt/csi-addons --remote-name-all
        "https://github.com/csi-addons/kubernetes-csi-addons/releases/download/${{ matrix.addons }}/{crds,rbac,setup-controller}.yaml" &&
        make test-csi CSI_IMAGE=quay.io/cephcsi/cephcsi:${{ matrix.cephcsi }}
        CSI_ADDONS_IMAGE=quay.io/csiaddons/k8s-sidecar:${{ matrix.addons }} CSI_ADDONS_MANIFESTS=/mnt/csi-addons
      minutes: 150
