# The documentation site. `make docs` builds it into site/.
site_name: Castellan
site_description: Ceph on Kubernetes, compatible with Rook and ceph-csi-operator
use_directory_urls: false # the site can be opened from disk

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # no requests to other hosts
  features:
    - content.code.copy
    - navigation.sections
    - navigation.footer
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate

markdown_extensions:
  - pymdownx.superfences
  - toc:
      permalink: true

nav:
  - Home: index.md
  - status.md
  - Getting started:
      - getting-started/quickstart.md
      - getting-started/install.md
      - getting-started/migrate-from-rook.md
  - Platforms:
      - platforms/talos.md
      - platforms/k3s-rke2.md
      - platforms/openshift.md
  - Guides:
      - guides/block-storage.md
      - guides/file-storage.md
      - guides/undelete.md
      - guides/volume-usage.md
      - guides/disaster-recovery.md
      - guides/file-mirroring.md
      - guides/nfs.md
      - guides/object-storage.md
      - guides/object-users.md
      - guides/bucket-claims.md
      - guides/bucket-notifications.md
      - guides/object-encryption.md
      - guides/object-keystone.md
      - guides/object-multisite.md
      - guides/cosi.md
      - guides/nvmeof.md
      - guides/external-cluster.md
      - guides/osd-provisioning.md
      - guides/osds-on-pvcs.md
      - guides/osd-encryption.md
      - guides/discovery.md
      - guides/networking.md
      - guides/stretch-cluster.md
      - guides/csi-drivers.md
      - guides/csi-replication.md
      - guides/dashboard.md
      - guides/monitoring.md
      - guides/ceph-settings.md
      - guides/operator.md
      - guides/gitops.md
  - Operations:
      - operations/troubleshooting.md
      - operations/alerts.md
      - operations/kubectl-plugin.md
      - operations/plan.md
      - operations/osd-replacement.md
      - operations/osd-removal.md
      - operations/osd-migration.md
      - operations/upgrading.md
      - operations/drains.md
      - operations/lost-node.md
      - operations/stop-and-start.md
      - operations/mons.md
      - operations/backup.md
      - operations/repairs.md
      - operations/key-rotation.md
      - operations/cephx-keys.md
      - operations/deletion.md
      - operations/uninstall.md
  - Reference:
      - reference/glossary.md
      - reference/ceph-versions.md
      - reference/conditions.md
      - reference/annotations.md
      - reference/metrics.md
      - reference/state.md
      - reference/disruption-budget.md
      - reference/charts.md
      - reference/benchmarks.md
      - reference/csi-behavior.md
      - reference/csi-takeover.md
      - reference/differences.md
      - reference/rook-manifests.md
      - reference/migration.md
      - reference/invalid-objects.md
      - API:
          - ceph.rook.io: reference/ceph.md
          - csi.ceph.io: reference/csi.md
          - objectbucket.io: reference/objectbucket.md
          - Validation rules: reference/rules.md
  - Development:
      - development/kit.md
      - development/osd-operations.md
      - development/testing.md
      - development/crash.md
      - development/simulation.md
      - development/lab.md
      - development/lab-csi.md
      - development/e2e.md
      - development/release.md
