# The rows of docs/status.md. `make generate` derives each state from the tests and docs/results.tsv.
#
#   name      What the tests show. Give a part that only the simulation covers a row of its own, or name it in limits.
#   tests     Names in lab/e2e, or DIRECTORY/NAME. Each must exist.
#   limits    What was not tested, or does not work.
#   since     Results of older commits do not count. Set it when you extend a test for this feature.
#   unproven  The tests replace something essential with a stand-in, so the row never says "Works".
#   missing   The feature is not implemented.

# When the release candidate, 2fc20ff5, was committed. A feature whose tests last passed before then is "Passed earlier".
candidate: 2027-01-08T20:08:12Z

sections:
- title: Cluster
  rows:
    - name: CephCluster on host devices, [conditions](reference/conditions.md), [mon failover](operations/mons.md), operator crashes
      tests: TestCluster test/crash/TestCreate
      limits: Operator crashes during the bootstrap only in simulation
    - name: Mons on PVCs and the host network
      tests: TestOtherMons
    - name: "[Moving mons](operations/mons.md#move-a-mon), and rebuilding a corrupt store"
      tests: TestMonsHeal
      limits: Failed moves, and moves for placement, zones and volumes, only in simulation
    - name: "[Two mons on one node](reference/mons.md#two-mons-on-one-node) while the quorum needs them"
      tests: TestMonsShareANode
      limits: The test copies the mons' volumes between nodes, in place of network storage
    - name: A corrected mon count, [changed node addresses](operations/mons.md#a-nodes-address-has-changed)
      tests: TestDayTwo
      limits: Never in a stretch cluster without quorum
    - name: Mon zones, `externalMonIDs`, Ceph settings, full ratios
      tests: test/crash/TestMonsInZones test/crash/TestExternalMonIDs internal/controller/cephcluster/config/TestOptionsSettle
    - name: "[Ceph 18.2](reference/ceph-versions.md), also as an external provider"
      tests: TestContractOnReef TestExternalClusterOnReef
      limits: Never with multisite, mirroring between two clusters, the dashboard, or LVM or encrypted OSDs.
    - name: Ceph 19.2, and [releases with known defects](reference/ceph-versions.md#releases-with-known-defects)
      tests: test/operator/TestPluginOnSquid internal/controller/filesystem/TestMirroringOnSquid test/crash/TestSimulate
      limits: A fake of 19.2.3, written from Ceph's changelogs. Only the refused S3 uploads were reproduced.
    - name: "[Deletion](operations/deletion.md), with data destroyed or retained"
      tests: TestDeletion
    - name: "[A lost node](operations/lost-node.md): fencing, moving its kernel RBD and CephFS volumes, and its return"
      tests: TestLostNode TestFencedStorageNode TestCephCSI
      limits: With ceph-csi itself, only a power cut. Shared addresses, several lost nodes and a dead kubelet only in simulation. A malicious node can get addresses fenced that the operator does not know.
    - name: "[External clusters](guides/external-cluster.md)"
      tests: TestExternalCluster
      limits: The provider is Castellan's. Never with Rook's import scripts. The export never with podman, cephadm or Proxmox, and its capabilities never with ceph-csi itself.
    - name: "[Stretch clusters](guides/stretch-cluster.md): zone loss, a split, a new arbiter, repairs of the mons"
      tests: TestStretch
      limits: Never with a Ceph upgrade or Rook's cluster. Never the rebuilding of a whole zone, or the return to stretch mode. `mons rebuild` only with both zones.
    - name: "[Multus](guides/networking.md), wire encryption and address ranges in a running cluster"
      tests: TestNetworkChanges
      limits: Only macvlan, and no kernel client. Multi-cluster Services have only met stand-in addresses.
    - name: New clusters with Multus, IPv6 or dual stack; [NetworkPolicies](guides/networking.md#limit-who-can-connect)
      tests: TestMultus TestIPv6 TestDualStack TestNetworkPolicies
      limits: Dual stack does not work with kernel clients. Only with kube-router, on a routed pod network.
    - name: Floating mon, LVM-mode OSDs on PVCs
      missing: true
      limits: Clusters that have them must not be migrated

- title: Installation and updates
  rows:
    - name: The [quickstart](getting-started/quickstart.md), with a disk replacement by the plugin
      tests: TestQuickstart
    - name: "[Installing from a checkout](getting-started/install.md)"
      tests: TestInstallFromCheckout TestDockerBuild
      limits: Built with buildah and Docker 20.10, but only on the lab's base images
    - name: "[One virtual machine](getting-started/single-node.md), and its growth to three nodes"
      tests: TestSingleNode
      limits: On a lab node, never in a real virtual machine. The import of the image into k3s, containerd or minikube has never run.
    - name: "[Values for small nodes](concepts/planning.md#small-nodes)"
      tests: TestSmallNodes
      limits: A few GiB of data, for minutes, with the stand-in for ceph-csi. The load fills no cache, and brings an OSD to only half of its memory target.
    - name: "A [release](development/release.md), [installed](getting-started/install-offline.md) from a registry with a password"
      tests: TestRelease
      limits: Only amd64, as root, and on the lab's base images. The programs for arm64 are only started under qemu-user, by `make test-arm64`.
    - name: "[Other Ceph and CSI images](development/lab.md#other-images) in the lab"
      tests: TestOtherImages
      limits: Only `make up`, with copies of the lab's own images. Never with another Debian suite or archive.
    - name: "[Helm charts](reference/charts.md): install, upgrade under load, uninstall"
      tests: TestRelease
      since: 2026-12-30T00:00:00Z
    - name: "The charts' [defaults](reference/charts.md#defaults): disks, PGs, alerts and drains"
      tests: TestDefaultInstall
      limits: Without CPU and memory requests, and with the stand-in for ceph-csi
    - name: The charts' default limits, mgr modules and autoscaler, on nodes like those of [Talos](platforms/talos.md)
      tests: TestDefaults
      limits: Without CPU and memory requests, and never on Talos itself. Never with its kernel, `talosctl`, or OSDs that are encrypted or use LVM.
    - name: Values for [k3s and RKE2](platforms/k3s-rke2.md), and for [OpenShift and SELinux hosts](platforms/openshift.md)
      tests: test/chart/TestPlatformValues
      unproven: true
      limits: Rendered, but never installed on those platforms
    - name: "[Argo CD](guides/gitops.md): health, no drift, pruning"
      tests: TestArgoCD
      limits: A new installation, never a migration from Rook
    - name: "[Flux](guides/gitops.md): an upgrade, a rename, a prune and its undo, a restore"
      tests: TestFlux TestGitOps test/migrate/TestEveryKindSurvivesGit
      limits: A new installation, never a migration from Rook
    - name: "[Migration from Rook](getting-started/migrate-from-rook.md) 1.14 to 1.21, and back"
      tests: TestSwitchFromRook test/migrate/TestGuide test/migrate/TestAdoptEveryKind test/migrate/TestAdoptReleases test/migrate/TestRebuildAfterSwitch
      limits: "[Rook 1.17, 1.19 and 1.20, built from source](development/counterparts.md#builds-from-source), and the present guide only with 1.17 and 1.20. Other releases, object stores and plain manifests only in simulation. Never with Helm 3, Flux or Argo CD, or through the intermediate releases of ceph-csi. OSDs with keys in a KMS and stretch clusters only in simulation. Rook's side of the [differences](reference/differences.md) was not run."
    - name: Adoption takes no [unused disk](getting-started/migrate-from-rook.md#unused-disks) without consent
      tests: test/migrate/TestAdoptionTakesNoDisk
    - name: "[Taking over the CSI pods](reference/migration.md#the-csi-takeover) of Rook 1.14 to 1.19"
      tests: TestCSITakeover TestSwitchFromRook
      since: 2027-01-01T11:00:00Z
      limits: RBD and CephFS from Rook 1.17, with ceph-csi v3.17 before and after; the rest only in simulation
    - name: "[Upgrades of Castellan](operations/upgrading.md#upgrade-the-operator) and the way back, the small node image"
      tests: TestSelfUpgrade TestSelfUpgradeFromTemplates TestSelfUpgradeWithFlux TestRelease
      limits: No release has raised the version of the stored state yet
    - name: "[Rolling updates](operations/upgrading.md) and their revert"
      tests: TestMajorUpgrade
      limits: Whole racks, large clusters and daemons that were failing already only in simulation
    - name: Reverting a broken image without quorum, switching three mons to the host network and back
      tests: TestBrokenImage TestNetworkChanges
      since: 2026-12-30T00:00:00Z
    - name: "[Major upgrades](operations/upgrading.md) from Ceph 18.2.7 to 20.2.4"
      tests: TestMajorUpgrade
      limits: Three OSDs; no mirroring, multisite or encryption. Never with a stretch cluster, or with a mon failover, a drain or a new OSD meanwhile.
    - name: "[Node drains](operations/drains.md) and the [disruption budget](reference/disruption-budget.md)"
      tests: TestDisruptionBudget
      limits: The turns of several cordoned nodes only in simulation
    - name: "[Stopping a cluster, node maintenance](operations/stop-and-start.md)"
      tests: TestStopAndStart
      limits: Never with a stretch cluster, NFS, NVMe-oF or mirroring
    - name: "[Recovery from a power cut of all nodes](operations/stop-and-start.md#after-a-power-cut), with RBD, CephFS, NFS and S3"
      tests: TestSitePowerCut
      limits: The lab's disks lose no cached writes. Never with NVMe-oF or mirroring.

- title: OSDs
  rows:
    - name: "[Disk replacement](operations/osd-replacement.md) on raw devices: failed disks, cancelling, interruptions"
      tests: TestReplacement
      limits: Never with a physical disk. Matching a swapped disk was tried by hand on emulated SATA (cold only), NVMe, SAS, RAID, virtio-scsi and virtio-blk. USB is refused.
    - name: "[Replacement in place](operations/osd-replacement.md#when-the-data-has-nowhere-to-go) on three hosts with one disk each"
      tests: TestSwapOnly test/replace/TestInPlace test/replace/TestInPlaceOnFullDisks test/replace/TestInPlaceBadInput test/replace/TestInPlaceOnPVCs test/replace/TestConsentEnds test/replace/TestConsentIsForOneDisk test/replace/TestOnlyADeadDiskNeedsNoConsent
      limits: Encryption in a separate test. Two full disks per host, metadata devices, PVCs, erasure coding and an accepted loss only in simulation
    - name: "[A swapped disk](operations/osd-replacement.md#just-swap-the-disk) starts its OSD's replacement"
      tests: TestSwapOnly test/replace/TestSwapIsTheRequest test/replace/TestSwapBadInput test/replace/TestSwapWithoutTheField test/replace/TestSwapInDoubt
      limits: Encryption and metadata devices only in simulation
    - name: "[Checks of the new disk](reference/osd-replacement.md#checks-of-the-new-disk) before the destroy, and [a rebuild on the same disk](operations/osd-replacement.md#rebuild-a-damaged-osd-on-its-own-disk)"
      tests: TestRealDisks test/replace/TestNewDiskIsCheckedBeforeTheDestroy test/replace/TestSizeOfEveryNewDisk test/replace/TestRebuildOnTheSameDisk test/crash/TestRealDisksAreReplaced
      limits: Unreadable disks, disks without a serial number, the sizes of PVCs and metadata devices, corrected weights, and a drain that runs out of room only in simulation
    - name: "[Replacing a node](operations/node-replacement.md) of three: a reinstalled machine, or a successor"
      tests: TestReplaceNode test/operator/TestSuccessorOfALostNode test/operator/TestReinstalledNode
      limits: The host network, a working old node, and volumes on the old node only in simulation
    - name: "[Moving a disk](operations/move-a-disk.md) to another node"
      tests: TestRealDisks test/crash/TestMovedDiskJoinsTheCRUSHHostOfItsNode test/crash/TestMovedDiskWaitsUntilItsOldHostHasRoom test/crash/TestDiskIsMovedFromAFailedNode
      limits: Zones, encryption, a disk from a failed node, and a move that has to wait for room only in simulation. Never with a metadata device.
    - name: "[Naming a failing disk](operations/disk-health.md)"
      tests: TestKernelNode TestSMART test/operator/TestDiskThatFailsSMARTIsNamed test/operator/TestDiskWithIOErrorsIsNamedUntilItIsReplaced
      limits: Never with a physical disk or an upstream Ceph image; wear only in simulation
    - name: "[Inherited selectors and device classes](guides/osd-provisioning.md#which-setting-applies), an override without a final newline"
      tests: TestDiskSelection
      limits: The default class of NVMe disks has only unit tests. The other rules of precedence only in simulation. An OSD has grown only across a reboot.
    - name: Encryption and metadata devices, with replacement and power cuts; multipath disks
      tests: TestKernelNode TestMultipath
      limits: On the [kernel node](development/lab.md#the-kernel-node), without liveness probes or a TPM
    - name: Several OSDs per disk, a failed metadata device, encrypting existing OSDs
      tests: lab/guest/noderun/TestSeveralPerDevice lab/guest/noderun/TestMetadataLost lab/guest/noderun/TestEncryptInPlace test/replace/TestMetadataDeviceDead
      limits: The operator's part only in simulation
    - name: "[Removal](operations/osd-removal.md) and [recreation](operations/osd-migration.md) of raw OSDs"
      tests: TestRemoval
      limits: LVM, encryption and automatic removal only in simulation
    - name: "[OSDs on PVCs](guides/osds-on-pvcs.md): growing, expanding, moving, replacing, shrinking"
      tests: TestOSDsOnPVCs
      limits: The recovery of a deleted PVC or namespace only without nodes, and the wipe of another cluster's volumes never on real ones
    - name: "[The loss of a zone](reference/single-faults.md), with mons and OSDs on PVCs"
      tests: TestZoneLoss
      limits: With the lab's own zonal volumes, never with a cloud's CSI driver
    - name: "[OSD keys](guides/osd-encryption.md) in Vault"
      tests: TestKernelNode internal/kms/provider/TestRealVault
      since: 2027-01-01T15:30:00Z
      limits: One real OSD, with Kubernetes auth and a power cut. Rotation with Vault and a change of the KMS only in simulation. Never with `VAULT_NAMESPACE`, or with a key that a real Rook has stored.
    - name: OSD keys in a KMIP server
      tests: internal/kms/provider/TestRealKMIP
      limits: PyKMIP, but no real OSD
    - name: OSD keys in Azure Key Vault or IBM Key Protect
      tests: internal/kms/provider/TestFakeAzure internal/kms/provider/TestFakeIBM
      unproven: true
      limits: Fakes only
    - name: "`useAllDevices` skips the devices of PersistentVolumes"
      tests: cmd/castellan-node/TestUseAllDevicesLeavesPersistentVolumesAlone
      unproven: true
      limits: Never with a cloud's volumes

- title: Block storage
  rows:
    - name: "[Pools](guides/block-storage.md), RADOS namespaces, CephClients"
      tests: TestBlockKinds
      limits: Hybrid pools only in simulation
    - name: "[CSI drivers](guides/csi-drivers.md), and RBD and CephFS volumes: expand, snapshot, restore, clone"
      tests: TestBlockVolumes TestSharedVolumes TestKernelMount TestDriverLeftovers TestCephCSI
      limits: The real driver never with volume groups, rbd-nbd, IPv6 or enforced NetworkPolicies.
    - name: Shared raw block, `ReadOnlyMany` and encrypted volumes, trim, and an update of the driver under writes
      tests: TestCephCSI
      limits: Kernel clients only. The passphrase is in a Secret, never in a KMS.
    - name: The [recipes for everyday tasks](how-do-i.md), on a cluster from the charts
      tests: TestRecipes
      limits: On the host network, without the PG autoscaler, and without an ingress controller. One of two pods has printed nothing for a new CephFS file, and the cause is not known. A recipe says which of its steps have not run. Never with a load balancer, a Gateway or disks of several classes. No lifecycle rule has deleted an object. No test covers the schedules of csi-addons, or the repair of a volume's filesystem.
    - name: "[Undeleting a PVC](guides/undelete.md), [space and load by PVC](guides/volume-usage.md)"
      tests: TestUndelete TestVolumeUsage TestManyVolumes TestCephCSI
      limits: Space and load only with the stand-in. No load for CephFS volumes.
    - name: "[Giving a PVC another volume](guides/volume-swap.md)"
      tests: TestVolumeSwap TestVolSync
      limits: Only RBD volumes, and a directory on a node in place of another driver. A manifest in Git that asks for more than the new volume has can still get an empty volume; both volumes then stay.
    - name: "[RBD mirroring](guides/disaster-recovery.md) by snapshots, failover and failback"
      tests: TestDisasterRecovery TestVolumeReplication
      limits: Both Ceph clusters are in one Kubernetes cluster. Never with Ramen. Other modes only in simulation. No site was retired with csi-addons.
    - name: An RBD mirroring peer and an external cluster across a round trip of 300 ms
      tests: TestDistantPeer
      limits: One image, and no packet loss. Never with CephFS mirroring or multisite.
    - name: "[ClientProfileReplication](guides/csi-replication.md)"
      tests: lab/csi/TestCSI TestVolumeReplication
      limits: ceph-csi v3.17 and older [ignore it](guides/csi-replication.md#driver-versions), and v3.18 answers wrongly if both Ceph clusters are in one Kubernetes cluster.
    - name: "[NVMe-oF gateways](guides/nvmeof.md)"
      tests: TestNVMeOFDataPath internal/controller/nvmeof/TestLifecycle
      limits: One gateway, and an initiator in user space. Never failover, the kernel's initiator or the CSI driver.
    - name: RBD and CephFS volumes on Linux 6.1 and 6.12, through a [key rotation](operations/key-rotation.md#csi)
      tests: TestOlderKernels
      limits: With the stand-in for ceph-csi
    - name: "[Backing up volumes](guides/volume-backups.md) with VolSync, and [scheduled snapshots](guides/block-storage.md#take-snapshots-on-a-schedule)"
      tests: TestVolSync
      limits: Only RBD volumes. With VolSync 0.16.0 and SnapScheduler 3.5.0, built from source.

- title: File storage
  rows:
    - name: "[Filesystems](guides/file-storage.md): ranks, updates, deletion, preservation"
      tests: TestFilesystemLifecycle
    - name: "[CephFS mirroring](guides/file-mirroring.md)"
      tests: TestFilesystemMirroring
      limits: Never back to the former primary
    - name: "[NFS](guides/nfs.md): exports, a killed server, scaling"
      tests: TestNFS
      limits: An NFS 4.0 client (libnfs). Only with Ganesha 6 and 9, whereas the upstream images may have 5.
    - name: "[NFS with Kerberos](guides/nfs.md#kerberos)"
      tests: TestKernelMount
      since: 2026-12-27T00:00:00Z
      limits: MIT's KDC and the kernel's client. Never with Active Directory.
    - name: NFS with SSSD or the host network
      tests: internal/controller/nfs/TestSecurity internal/controller/nfs/TestHostNetwork
    - name: "[The NFS CSI driver](guides/nfs.md#volumes-through-nfs)"
      tests: TestCephCSI
      limits: Never with snapshots
    - name: NFS exports of buckets
      missing: true
      limits: An export made with `ceph nfs export create rgw` does not work

- title: Object storage
  rows:
    - name: "[Object stores](guides/object-storage.md): S3, TLS, scaling, deletion"
      tests: TestObjectStore TestSharedPools
      limits: External gateways only with a bucket claim
    - name: "[Users, accounts](guides/object-users.md) and [bucket claims](guides/bucket-claims.md)"
      tests: TestObjectTenants
      limits: No claims in accounts, and no read-only claims
    - name: "A user's [default placement and storage class](guides/object-users.md#choose-where-a-users-data-goes)"
      tests: TestCertificateAndPlacement
    - name: "[Multisite](guides/object-multisite.md) with two zones, and [notifications](guides/bucket-notifications.md) over HTTP"
      tests: TestMultisite
      limits: One Kubernetes cluster. Several zone groups, and the [wait of a deleted user in a secondary zone](reference/deletion.md#secondary-zones), only in simulation. Never between different releases of Ceph.
    - name: "[Zone failover](guides/object-multisite.md#fail-over) and rotation of a realm's keys, over HTTPS"
      tests: TestMultisiteFailover
      limits: Two zones in one Kubernetes cluster. The [restart for a stalled sync](guides/object-multisite.md#users-and-buckets-do-not-arrive) ran only for a new zone.
    - name: "[SSE-KMS and SSE-S3](guides/object-encryption.md), [Swift and S3 with Keystone](guides/object-keystone.md), notifications to RabbitMQ"
      tests: TestObjectIntegrations
      limits: Real Vault, Keystone and RabbitMQ. Never with a Vault agent.
    - name: Notifications to Kafka, read affinity
      limits: Debian's gateway is built without Kafka. Only the stored login is checked.
    - name: "[COSI](guides/cosi.md)"
      tests: TestCOSI internal/controller/object/cosi/TestLifecycle
      limits: The policy `Delete` only with an empty bucket
    - name: restic and rclone as S3 clients
      tests: TestS3Clients
      limits: On Ceph 20.2.4, restic needs [an option that reopens a CVE](reference/ceph-versions.md#s3-uploads-are-refused)

- title: Security
  rows:
    - name: "[Key rotation](operations/key-rotation.md) under I/O, and recovery from revoked keys"
      tests: TestRestoreAfterKeyRotation
      since: 2026-12-30T00:00:00Z
      limits: NFS, NVMe-oF and mirror daemons only in simulation. The recovery puts back Kubernetes objects; no test restores etcd itself, or runs Velero.
    - name: Least-privilege RBAC and admission policies, [device discovery](guides/osd-provisioning.md#when-a-node-is-scanned)
      tests: TestLeastPrivilege test/integration/TestNoAccountEscalates
      limits: See the [threat model](reference/threat-model.md). Never on OpenShift.
    - name: "[Invalid objects](reference/invalid-objects.md) and hung clusters affect only themselves"
      tests: internal/operator/TestUnreadableObjectsAffectOnlyThemselves internal/operator/TestOneClusterCannotHoldAllWorkers

- title: Monitoring and tools
  rows:
    - name: "[Crash reports](guides/monitoring.md#crash-reports), log rotation, the failover of [a hung mgr or MDS](operations/troubleshooting.md#a-mgr-or-mds-hangs)"
      tests: TestDaemons
    - name: "[Dashboard](guides/dashboard.md), metrics and [alerts](guides/monitoring.md#alerts)"
      tests: TestDashboardInBrowser TestMonitoring
      limits: Five kinds of alert are provoked; the other rules are only evaluated
    - name: "[The dashboard's own certificate](guides/dashboard.md#use-your-own-certificate), and its renewal"
      tests: TestCertificateAndPlacement
      limits: One mgr, and an RSA key
    - name: Exporters, ServiceMonitors, [Grafana dashboards](guides/monitoring.md#grafana-dashboards)
      tests: TestExporter internal/controller/nodedaemon/TestMonitors
      limits: The dashboards' queries run in Prometheus, never in Grafana. The exporter never with HTTPS.
    - name: "[kubectl plugin](operations/kubectl-plugin.md): Ceph's tools, `why`, `plan`, `support-bundle`"
      tests: TestDiagnose
      limits: The progress of upgrades in `status` only in simulation. Never on macOS or Windows, or installed with krew.
    - name: "[Rook's plugin and runbooks](reference/rook-tools.md)"
      tests: internal/plugin/commands/TestCommandLinesOfRooksPlugin
      limits: "`kubectl rook-ceph` only up to the command and flags that each documented line selects. Rook's runbooks have not been followed on real Ceph."
    - name: "The [advice of `why`](operations/troubleshooting.md) ends common faults"
      tests: TestAdviceWorks TestVolumeAdviceWorks
      limits: Only with the stand-in for ceph-csi. No clock skew, failing hardware or slow network. Most known error messages were tested only as text.
    - name: A simulated user follows the commands that `status` prints
      tests: test/remedies/TestEveryRemedyWorks
      limits: Of a reason's several remedies, usually one is followed. Not followed are those that need a person's judgement or only read, and those for mirrored RBD images.
    - name: "[`verify`](operations/verify.md) for block, file and bucket classes"
      tests: TestVerify TestCephCSI
      limits: Never for NVMe-oF classes
    - name: "[`mons restore-quorum`, `mons rebuild`](operations/mons.md) with several MDS ranks, [other repairs](operations/repairs.md)"
      tests: TestRepairs
      since: 2026-12-26T21:23:55Z
      limits: The end of `destroy-cluster` is untested. The commands for volumes only with the stand-in for ceph-csi.
    - name: "[Backups, also scheduled, and `restore`](operations/backup.md) on a new Kubernetes cluster"
      tests: TestRestoreOnNewKubernetes
      limits: Never with snapshots, mons on PVCs or the host network, a stretch cluster or a KMS. The cancellation of a restore, and its edits of pools, only in simulation.
    - name: "[`restore` without a backup](operations/restore-without-backup.md), and no new cluster over an old one"
      tests: TestRestoreWithoutBackup
      limits: Not for OSDs or mons on PVCs. Never with NFS, encrypted or raw block volumes, multisite or a stretch cluster
