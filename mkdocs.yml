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
    - navigation.tabs
    - navigation.sections
    - navigation.footer
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate

extra_css:
  - style.css

hooks:
  - hack/docs/examples.py

watch:
  - deploy/examples

markdown_extensions:
  - pymdownx.quotes: # shows GitHub's "> [!WARNING]" as a box
      callouts: true
  - pymdownx.superfences
  - toc:
      permalink: true

# Released programs print links to these pages, which only point to the new place.
not_in_nav: |
  operations/cephx-keys.md
  reference/csi-takeover.md

nav:
  - Home:
      - index.md
      - how-do-i.md
      - status.md
      - Concepts:
          - concepts/what-runs-where.md
          - concepts/osd-lifecycle.md
          - concepts/disruption-budget.md
          - concepts/automatic-actions.md
          - concepts/scope.md
  - Getting started:
      - getting-started/quickstart.md
      - getting-started/single-node.md
      - concepts/planning.md
      - getting-started/install.md
      - getting-started/install-offline.md
      - getting-started/migrate-from-rook.md
      - operations/verify.md
      - Platforms:
          - platforms/talos.md
          - platforms/k3s-rke2.md
          - platforms/openshift.md
  - Storage:
      - Volumes:
          - guides/block-storage.md
          - guides/file-storage.md
          - guides/undelete.md
          - guides/volume-swap.md
          - guides/volume-backups.md
          - guides/volume-usage.md
          - guides/reclaim-space.md
          - guides/csi-drivers.md
      - Buckets:
          - guides/object-storage.md
          - guides/bucket-claims.md
          - guides/object-users.md
          - guides/bucket-notifications.md
          - guides/object-encryption.md
          - guides/object-keystone.md
          - guides/cosi.md
      - NFS and NVMe-oF:
          - guides/nfs.md
          - guides/nvmeof.md
  - Cluster:
      - Disks and OSDs:
          - guides/osd-provisioning.md
          - guides/osds-on-pvcs.md
          - operations/disk-health.md
          - operations/osd-replacement.md
          - operations/osd-removal.md
          - operations/move-a-disk.md
          - operations/node-replacement.md
      - Configuration:
          - guides/ceph-settings.md
          - guides/networking.md
          - guides/external-cluster.md
          - guides/operator.md
          - guides/gitops.md
      - Maintenance:
          - operations/upgrading.md
          - operations/plan.md
          - operations/drains.md
          - operations/stop-and-start.md
      - Keys and encryption:
          - operations/key-rotation.md
          - guides/osd-encryption.md
          - operations/osd-migration.md
      - Removal:
          - operations/deletion.md
          - operations/uninstall.md
  - Recovery:
      - In one cluster:
          - operations/backup.md
          - operations/restore-without-backup.md
          - operations/lost-node.md
          - operations/lost-storage.md
          - operations/mons.md
          - operations/repairs.md
      - Across sites:
          - guides/stretch-cluster.md
          - guides/disaster-recovery.md
          - guides/csi-replication.md
          - guides/file-mirroring.md
          - guides/object-multisite.md
  - Diagnosis:
      - operations/troubleshooting.md
      - operations/kubectl-plugin.md
      - guides/monitoring.md
      - operations/alerts.md
      - guides/dashboard.md
  - Reference:
      - reference/glossary.md
      - reference/failures.md
      - reference/single-faults.md
      - reference/ceph-versions.md
      - reference/charts.md
      - reference/threat-model.md
      - reference/benchmarks.md
      - Storage:
          - reference/pools.md
          - reference/filesystems.md
          - reference/object-stores.md
          - reference/object-tenants.md
          - reference/mirroring.md
          - reference/csi-behavior.md
      - Cluster:
          - reference/pod-settings.md
          - reference/osd-provisioning.md
          - reference/osd-replacement.md
          - reference/osd-encryption.md
          - reference/mons.md
          - reference/rollouts.md
          - reference/disruption-budget.md
          - reference/fencing.md
          - reference/backup.md
          - reference/deletion.md
          - reference/state.md
      - Rook:
          - reference/differences.md
          - reference/migration.md
          - reference/rook-manifests.md
          - reference/rook-tools.md
      - API:
          - ceph.rook.io: reference/ceph.md
          - csi.ceph.io: reference/csi.md
          - objectbucket.io: reference/objectbucket.md
          - reference/rules.md
          - reference/invalid-objects.md
          - reference/conditions.md
          - reference/annotations.md
          - reference/metrics.md
  - Development:
      - development/kit.md
      - development/records.md
      - development/osd-operations.md
      - development/adoption.md
      - development/testing.md
      - development/security-tests.md
      - development/crash.md
      - development/simulation.md
      - development/lab.md
      - development/lab-csi.md
      - development/counterparts.md
      - development/lab-differences.md
      - development/e2e.md
      - development/benchmarks.md
      - development/new-releases.md
      - development/release.md
