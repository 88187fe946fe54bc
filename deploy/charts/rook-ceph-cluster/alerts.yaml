# Alerts by group, for templates/prometheusrules.yaml. An alert has either "check", a regular
# expression for Ceph health codes, or "expr". The severity is "warning" unless "critical" is set.
#
# "oid" is the end of the alert's identifier in Ceph's SNMP MIB. TARGET stands for the labels of the scrape
# target that all mgrs share, which routes and silences may match.
# CEPH_INTERFACES stands for the network interfaces that Ceph uses, by instance and device.
#
# Each alert needs a "remedy", which follows the summary in its description, and an entry in docs/operations/alerts.md.
# One with "check" has the remedy of its first code instead, from check-remedies.yaml.
# In the texts, <plugin> stands for the plugin's command, <docs> for the address of the docs, and <node> for a node exporter's node.
#
# Ceph's metrics for health checks name no object. "names" adds them to the summary, with an optional title, from an expression
# that selects "daemons" (by ceph_daemon), "pools" (by pool_id) or health "checks". The alert's labels stay those of Rook.
#
# The template limits every selector of the form ceph_*{...}, castellan_*{...} or up{...} to the cluster.
# It silences the alerts about Ceph, mirroring and backups while the cluster is stopped on request, and for five minutes after.
#
# When the mgr or the operator fails over, its series vanish and later return from another pod, which
# would resolve all alerts and restart their timers. So the template drops the pod's labels and keeps
# each last value for two minutes, except in expressions with a range and in rbdmirror and nvmeof.
cluster:
  CephHealthError:
    oid: "2.1"
    expr: "max by (TARGET) (ceph_health_status{}) == 2"
    for: 5m
    critical: true
    summary: Ceph reports HEALTH_ERR
    names:
      checks: ceph_health_detail{severity="HEALTH_ERR"} == 1
    remedy: Get the cause and remedy of each check from <plugin> why cluster
  CephHealthWarning:
    expr: "max by (TARGET) (ceph_health_status{}) == 1"
    for: 15m
    summary: Ceph reports HEALTH_WARN
    names:
      checks: ceph_health_detail{} == 1
    remedy: Get the cause and remedy of each check from <plugin> why cluster
  CephDaemonCrash:
    oid: "1.2"
    check: RECENT_CRASH
    for: 1m
    critical: true
    summary: A daemon crashed and its report is not archived
  CephSlowOps:
    expr: "max by (TARGET) (ceph_healthcheck_slow_ops{}) > 0"
    for: 30s
    summary: "{{ $value }} requests are slow"
    names:
      daemons: ceph_daemon_health_metrics{type="SLOW_OPS"} > 0
    remedy: If the daemons share a node, check that node's network and memory. Otherwise find the slow disk with <plugin> ceph osd perf
  CephDaemonSlowOps:
    expr: max by (ceph_daemon, TARGET) (ceph_daemon_health_metrics{type="SLOW_OPS"}) > 0
    for: 30s
    summary: "{{ $labels.ceph_daemon }} has slow requests"
    remedy: See what the requests wait for with <plugin> ceph tell {{ $labels.ceph_daemon }} ops
  CephObjectMissing:
    oid: "10.1"
    expr: max by (name, TARGET) (ceph_health_detail{name="OBJECT_UNFOUND"}) == 1 unless on () max(ceph_health_detail{name="OSD_DOWN"}) == 1
    for: 30s
    critical: true
    summary: Objects are unfound although all OSDs that are in are up
    names:
      title: pools
      pools: ceph_pg_recovery_unfound{} + ceph_pg_backfill_unfound{} > 0
    remedy: Wipe no removed disk, and reattach the disks of the OSDs that left last
mon:
  CephMonDownQuorumAtRisk:
    oid: "3.1"
    expr: >-
      sum(max by (ceph_daemon) (ceph_mon_quorum_status{})) <= floor(count(max by (ceph_daemon) (ceph_mon_quorum_status{})) / 2) + 1
      and min(ceph_mon_quorum_status{}) == 0
    for: 30s
    critical: true
    summary: Losing one more mon would stop all I/O
    names: &downMons
      title: down
      daemons: ceph_mon_quorum_status{} == 0
    remedy: "Stop all node maintenance, and bring the mon back: <docs>operations/troubleshooting.md#mons-are-down-or-unreachable"
  CephMonDown:
    expr: >-
      sum(max by (ceph_daemon) (ceph_mon_quorum_status{})) > floor(count(max by (ceph_daemon) (ceph_mon_quorum_status{})) / 2) + 1
      and min(ceph_mon_quorum_status{}) == 0
    for: 30s
    summary: A mon is out of quorum
    names: *downMons
    remedy: "Bring the node back, or let the operator replace the mon: <docs>operations/troubleshooting.md#mons-are-down-or-unreachable"
  CephMonDiskspaceCritical:
    oid: "3.2"
    check: MON_DISK_CRIT
    for: 1m
    critical: true
    summary: A mon's filesystem is almost full
  CephMonDiskspaceLow:
    check: MON_DISK_LOW
    for: 5m
    summary: A mon's filesystem is filling up
  CephMonClockSkew:
    check: MON_CLOCK_SKEW
    for: 1m
    summary: The clocks of the mons' nodes disagree
mgr:
  CephMgrModuleCrash:
    oid: "6.1"
    check: RECENT_MGR_MODULE_CRASH
    for: 5m
    critical: true
    summary: A mgr module crashed
  CephMgrPrometheusModuleInactive:
    oid: "6.2"
    expr: 'max(up{job="rook-ceph-mgr"}) == 0'
    for: 1m
    critical: true
    summary: No mgr answers scrapes
    remedy: "If <plugin> status shows an active mgr, let Prometheus through to it: <docs>guides/monitoring.md#what-can-go-wrong"
  CastellanCephMetricsStale:
    # Without a quorum, or while it cannot read an RBD pool, the mgr keeps serving its last values.
    # It takes two scrapes to see a change.
    expr: >-
      max(up{job="rook-ceph-mgr"}) == 1 and max(count_over_time(up{job="rook-ceph-mgr"}[3m])) >= 2
      unless max(changes(ceph_prometheus_collect_duration_seconds_count{method="get_health"}[3m])) > 0
    for: 2m
    critical: true
    summary: Ceph's metrics have stopped updating, so the mons may have lost quorum or I/O may be blocked
    remedy: Treat this as an outage, and find its cause with <plugin> why cluster
  PrometheusJobMissing:
    oid: "12.1"
    # The first half allows for long scrape intervals, and the second for a failover.
    expr: absent(up{job="rook-ceph-mgr"}) and absent_over_time(up{job="rook-ceph-mgr"}[1m])
    for: 30s
    critical: true
    summary: Prometheus has no mgr to scrape
    remedy: "Make Prometheus select the ServiceMonitor rook-ceph-mgr: <docs>guides/monitoring.md#what-can-go-wrong"
  PrometheusJobExporterMissing:
    expr: 'absent(up{job="rook-ceph-exporter"})'
    for: 30s
    critical: true
    summary: Prometheus has no ceph-exporter to scrape
    remedy: "Make Prometheus select the ServiceMonitor rook-ceph-exporter: <docs>guides/monitoring.md#what-can-go-wrong"
osd:
  CephOSDDownHigh:
    oid: "4.1"
    # A rollout stops whole failure domains. The delay lets the operator's metric arrive.
    expr: >-
      avg(max by (ceph_daemon) (ceph_osd_up{})) <= 0.9
      unless time() - max(castellan_rollout_last_progress_timestamp_seconds{kind="CephCluster",reason="RollingOut"}) < 5 * 60
    for: 1m
    critical: true
    summary: At least 10% of the OSDs are down
    names: &downOSDs
      daemons: ceph_osd_up{} == 0
    remedy: "Stop all node maintenance, and bring these OSDs back: <docs>operations/troubleshooting.md#an-osd-is-down"
  CephOSDHostDown:
    oid: "4.8"
    check: OSD_HOST_DOWN
    for: 5m
    summary: All OSDs of a host are down
    names: *downOSDs
  CephOSDDown:
    oid: "4.2"
    check: OSD_DOWN
    for: 5m
    summary: An OSD is down
    names: *downOSDs
  CephOSDNearFull:
    oid: "4.3"
    check: OSD_NEARFULL
    for: 5m
    summary: An OSD is nearly full
    names: &fullestOSDs
      title: fullest
      daemons: >-
        max by (ceph_daemon) (ceph_osd_stat_bytes_used{} / (ceph_osd_stat_bytes{} > 0))
        >= 0.98 * scalar(max(max by (ceph_daemon) (ceph_osd_stat_bytes_used{} / (ceph_osd_stat_bytes{} > 0))))
  CephOSDFull:
    oid: "4.6"
    check: OSD_FULL
    for: 1m
    critical: true
    summary: A full OSD blocks writes
    names: *fullestOSDs
  CephOSDBackfillFull:
    check: OSD_BACKFILLFULL
    for: 1m
    summary: An OSD is too full to accept backfill
    names: *fullestOSDs
  CephOSDTooManyRepairs:
    check: OSD_TOO_MANY_REPAIRS
    for: 30s
    summary: An OSD has repaired many failed reads
  CephOSDTimeoutsPublicNetwork:
    check: OSD_SLOW_PING_TIME_FRONT
    for: 1m
    summary: OSD heartbeats are slow on the public network
  CephOSDTimeoutsClusterNetwork:
    check: OSD_SLOW_PING_TIME_BACK
    for: 1m
    summary: OSD heartbeats are slow on the cluster network
  CephOSDInternalDiskSizeMismatch:
    check: BLUESTORE_DISK_SIZE_MISMATCH
    for: 1m
    summary: An OSD's recorded size differs from its device
  CephOSDReadErrors:
    check: BLUESTORE_SPURIOUS_READ_ERRORS
    for: 30s
    summary: An OSD's reads succeed only when retried
  CephOSDFlapping:
    oid: "4.4"
    # An OSD that its peers cannot reach is down for only seconds at a time, which most scrapes miss.
    expr: >-
      group by (ceph_daemon, hostname, TARGET) (last_over_time(ceph_osd_metadata{}[5m]))
      * on (ceph_daemon) group_left () changes(max by (ceph_daemon) (ceph_osd_up{})[15m:10s]) > 5
    summary: "{{ $labels.ceph_daemon }} on {{ $labels.hostname }} has gone down at least three times in 15 minutes"
    remedy: If its pod restarts, read the previous log. Otherwise open TCP ports 6800 to 7568 between {{ $labels.hostname }} and the other nodes
  CephPGImbalance:
    oid: "4.5"
    # Both the PGs per byte and the PGs must be off. With disks of different sizes, one of them always is.
    expr: >-
      group by (ceph_daemon, device_class, hostname, TARGET) (ceph_osd_metadata{}) and on (ceph_daemon) abs(
      (max by (ceph_daemon, device_class) (ceph_osd_metadata{}) * on (ceph_daemon) group_left () max by (ceph_daemon) ((ceph_osd_numpg{} > 0) / (ceph_osd_stat_bytes{} > 0)))
      / on (device_class) group_left () avg by (device_class)
      (max by (ceph_daemon, device_class) (ceph_osd_metadata{}) * on (ceph_daemon) group_left () max by (ceph_daemon) ((ceph_osd_numpg{} > 0) / (ceph_osd_stat_bytes{} > 0)))
      - 1) > 0.3
      and on (ceph_daemon) abs(
      (max by (ceph_daemon, device_class) (ceph_osd_metadata{}) * on (ceph_daemon) group_left () max by (ceph_daemon) (ceph_osd_numpg{} > 0))
      / on (device_class) group_left () avg by (device_class)
      (max by (ceph_daemon, device_class) (ceph_osd_metadata{}) * on (ceph_daemon) group_left () max by (ceph_daemon) (ceph_osd_numpg{} > 0))
      - 1) > 0.3
    for: 5m
    summary: "The PG count of {{ $labels.ceph_daemon }} on {{ $labels.hostname }} is more than 30% off for its size and class"
    remedy: If the failure domains are of equal size, check <plugin> ceph balancer status
mds:
  CephFilesystemDamaged:
    oid: "5.1"
    check: MDS_DAMAGE
    for: 1m
    critical: true
    summary: A filesystem has damaged metadata
  CephFilesystemOffline:
    oid: "5.3"
    check: MDS_ALL_DOWN
    for: 1m
    critical: true
    summary: A filesystem has no active MDS
  CephFilesystemDegraded:
    oid: "5.4"
    check: FS_DEGRADED
    for: 1m
    critical: true
    summary: An MDS rank has failed or is recovering
  CephFilesystemFailureNoStandby:
    oid: "5.5"
    check: FS_WITH_FAILED_MDS
    for: 1m
    critical: true
    summary: No standby can replace a failed MDS
  CephFilesystemReadOnly:
    oid: "5.2"
    check: MDS_READ_ONLY|MDS_HEALTH_READ_ONLY
    for: 1m
    critical: true
    summary: A filesystem has become read-only
  CephFilesystemMDSRanksLow:
    check: MDS_UP_LESS_THAN_MAX
    for: 1m
    summary: A filesystem has fewer active ranks than configured
  CephFilesystemInsufficientStandby:
    check: MDS_INSUFFICIENT_STANDBY
    for: 1m
    summary: A filesystem has too few standbys
pgs:
  # A PG that loses all its OSDs at once stays "active", and becomes "stale".
  CephPGsInactive:
    oid: "7.1"
    expr: >-
      group by (pool_id, name, TARGET) (ceph_pool_metadata{})
      * on (pool_id) group_left () max by (pool_id) (ceph_pg_total{} - ceph_pg_active{} > 0 or ceph_pg_stale{} > 0)
    for: 5m
    critical: true
    summary: "{{ $value }} PGs of pool {{ $labels.name }} serve no I/O"
    remedy: Start the OSDs that <plugin> why pool/{{ $labels.name }} names
  CephPGsUnclean:
    oid: "7.2"
    expr: >-
      group by (pool_id, name, TARGET) (ceph_pool_metadata{})
      * on (pool_id) group_left () max by (pool_id) (ceph_pg_total{} - ceph_pg_clean{}) > 0
    for: 15m
    summary: "{{ $value }} PGs of pool {{ $labels.name }} are not clean"
    remedy: See whether Ceph is recovering, or what it lacks, with <plugin> why pool/{{ $labels.name }}
  CephPGsDamaged:
    oid: "7.4"
    check: PG_DAMAGED|OSD_SCRUB_ERRORS
    for: 5m
    critical: true
    summary: A scrub found inconsistent data
    names:
      title: pools
      pools: ceph_pg_inconsistent{} > 0
  CephPGRecoveryAtRisk:
    oid: "7.5"
    check: PG_RECOVERY_FULL
    for: 1m
    critical: true
    summary: Full OSDs block recovery
    names: *fullestOSDs
  CephPGBackfillAtRisk:
    oid: "7.6"
    check: PG_BACKFILL_FULL
    for: 1m
    critical: true
    summary: Full OSDs block backfill
    names: *fullestOSDs
  CephPGUnavailableBlockingIO:
    oid: "7.3"
    expr: max by (name, TARGET) (ceph_health_detail{name="PG_AVAILABILITY"}) == 1 unless on () max(ceph_health_detail{name="OSD_DOWN"}) == 1
    for: 1m
    critical: true
    summary: PGs are unavailable although no OSD is down
    names:
      title: pools
      pools: ceph_pg_total{} - ceph_pg_active{} > 0 or ceph_pg_stale{} > 0
    remedy: Check that the OSDs reach each other and match the pool's placement, with <plugin> why pool/NAME
  CephPGNotScrubbed:
    check: PG_NOT_SCRUBBED
    for: 5m
    summary: Scrubs are overdue
  CephPGNotDeepScrubbed:
    check: PG_NOT_DEEP_SCRUBBED
    for: 5m
    summary: Deep scrubs are overdue
  CephPGsHighPerOSD:
    check: TOO_MANY_PGS
    for: 1m
    summary: The OSDs hold too many PGs
pools:
  CephPoolGrowthWarning:
    oid: "9.2"
    # Despite its name, the metric is a ratio from 0 to 1.
    # The pool must still exist, and be old enough to have a trend.
    expr: >-
      group by (pool_id, name, TARGET) (last_over_time(ceph_pool_metadata{}[5m]))
      * on (pool_id) group_left () predict_linear(max by (pool_id) (ceph_pool_percent_used{})[2d:10m], 5 * 86400) >= 0.95
      and on (pool_id) last_over_time(ceph_pool_percent_used{}[1h] offset 12h)
    for: 1h
    summary: "Pool {{ $labels.name }} will be full within five days at its current growth"
    remedy: "Add a disk, or free space: <docs>guides/reclaim-space.md"
  CephPoolBackfillFull:
    check: POOL_BACKFILLFULL
    summary: A pool is too full for backfill
    names: *fullestOSDs
  CephPoolFull:
    oid: "9.1"
    check: POOL_FULL
    for: 1m
    critical: true
    summary: A full pool blocks writes
    names: &fullestPool
      title: fullest
      pools: >-
        topk(1, max by (pool_id) (ceph_pool_stored{} / (ceph_pool_quota_bytes{} > 0) > ceph_pool_percent_used{} or ceph_pool_percent_used{}))
  CephPoolNearFull:
    check: POOL_NEAR_FULL|POOL_NEARFULL
    for: 5m
    summary: A pool is nearly full
    names: *fullestPool
nodes:
  CephNodeRootFilesystemFull:
    oid: "8.1"
    expr: node_filesystem_avail_bytes{mountpoint="/"} / node_filesystem_size_bytes < 0.05 unless node_filesystem_readonly == 1
    for: 5m
    critical: true
    summary: "Less than 5% of the root filesystem of <node> is free"
    remedy: Remove unused images and logs there, but nothing in dataDirHostPath
  CephNodeDiskspaceWarning:
    oid: "8.4"
    expr: >-
      (predict_linear(node_filesystem_avail_bytes{device=~"/.*"}[2d], 5 * 86400) < 0 and node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.4)
      * on (instance) group_left (nodename) topk by (instance) (1, node_uname_info)
    summary: "{{ $labels.mountpoint }} on <node> will be full within five days at its current growth"
    remedy: Find what grows with du -x {{ $labels.mountpoint }} on that node
  CephNodeNetworkPacketDrops:
    oid: "8.2"
    expr: >-
      rate(node_network_receive_drop_total{device!="lo"}[2m]) + rate(node_network_transmit_drop_total[2m])
      >= clamp_min(0.005 * (rate(node_network_receive_packets_total[2m]) + rate(node_network_transmit_packets_total[2m])), 10)
      and on (instance, device) CEPH_INTERFACES
    for: 10m
    summary: "{{ $labels.device }} on <node> drops packets"
    remedy: Look for full buffers with ethtool -S {{ $labels.device }} on that node
  CephNodeNetworkPacketErrors:
    oid: "8.3"
    expr: >-
      (rate(node_network_receive_errs_total{device!="lo"}[2m]) + rate(node_network_transmit_errs_total[2m]) > 0)
      >= clamp_max(0.0001 * (rate(node_network_receive_packets_total[2m]) + rate(node_network_transmit_packets_total[2m])), 10)
      and on (instance, device) CEPH_INTERFACES
    summary: "{{ $labels.device }} on <node> has packet errors"
    remedy: Check its cable, transceiver and switch port
  CephNodeNetworkBondDegraded:
    expr: 'node_bonding_active < node_bonding_slaves and on (instance, master) label_replace(CEPH_INTERFACES, "master", "$1", "device", "(.*)")'
    summary: "A link of {{ $labels.master }} on <node> is down"
    remedy: Restore the link that /proc/net/bonding/{{ $labels.master }} shows as down
  CephNodeInconsistentMTU:
    # A wrong MTU can silence an interface, so it is enough that Ceph uses one of the same name on another node.
    expr: >-
      (node_network_mtu_bytes and node_network_up == 1 and on (device) CEPH_INTERFACES and on (instance) CEPH_INTERFACES)
      != on (device) group_left () quantile by (device) (0.5, node_network_mtu_bytes and node_network_up == 1 and on (instance) CEPH_INTERFACES)
    summary: "The MTU of {{ $labels.device }} on <node> differs from other nodes"
    remedy: Use one MTU on all nodes and switches of that network
operator:
  CastellanOperatorMetricsMissing:
    # The other alerts of this group cannot fire without these metrics, so it also fires if the operator has never been scraped.
    expr: absent(castellan_resources{kind="CephCluster"})
    for: 10m
    summary: The operator is down, is not scraped or does not manage this cluster
    remedy: "Start the Deployment rook-ceph-operator, or scrape it if it runs: <docs>guides/monitoring.md#metrics"
  CastellanOperatorMemoryLow:
    expr: max(castellan_operator_memory_wanted_bytes{}) / 1048576
    summary: "The operator is close to its memory limit; set it to {{ $value }}Mi"
    remedy: See <docs>guides/operator.md#set-the-memory-limit
  CastellanResourceBlocked:
    expr: max by (kind, name) (castellan_resource_blocked{}) unless on (kind, name) castellan_mirror_unprotected{}
    for: 15m
    summary: "{{ $labels.kind }} {{ $labels.name }} is blocked"
    remedy: Get the blocker and its remedy from <plugin> why {{ $labels.kind }}/{{ $labels.name }}
  CastellanClusterDegraded:
    expr: "max by (name) (castellan_cluster_degraded{})"
    for: 1h
    summary: "CephCluster {{ $labels.name }} needs attention"
    remedy: Get each problem and its remedy from <plugin> why cluster
  CastellanCephHealthUnknown:
    expr: max by (name) (castellan_ceph_health{state="unknown"})
    for: 10m
    critical: true
    summary: "The operator cannot tell the health of CephCluster {{ $labels.name }}"
    remedy: Find out whether the mons are down, unreachable or reject the operator's key with <plugin> why cluster
  CastellanCephProblem:
    # Ceph only warns of some outages, such as paused I/O. CephHealthError covers the others.
    expr: max by (name) (castellan_ceph_health{state="problem"}) unless on () max(ceph_health_status{}) == 2
    for: 10m
    critical: true
    summary: "A part of CephCluster {{ $labels.name }} does not work"
    remedy: Get the cause and remedy from <plugin> why cluster
  CastellanBackupStale:
    expr: max by (name) (castellan_backup_stale{}) == 1
    for: 30m
    summary: "The backup of CephCluster {{ $labels.name }} is missing or stale"
    remedy: Fix the cause in its condition BackupCurrent. Until then, run <plugin> backup FILE
  CastellanClusterStopped:
    expr: "max by (name) (castellan_cluster_stopped{})"
    summary: "CephCluster {{ $labels.name }} is stopped on request"
    remedy: If that was not planned, run <plugin> cluster start
  CastellanRolloutStalled:
    # Between two restarts, the metric falls back to the start of the rollout.
    expr: >-
      (time() - max by (kind, name) (max_over_time(castellan_rollout_last_progress_timestamp_seconds{}[1d])) > 29 * 60)
      * on (kind, name) group_right () group by (kind, name, reason) (last_over_time(castellan_rollout_last_progress_timestamp_seconds{}[2m]))
    for: 1m
    summary: "The rollout of {{ $labels.kind }} {{ $labels.name }} has not advanced for {{ $value | humanizeDuration }}: {{ $labels.reason }}"
    remedy: "Delete no pods, and look up that reason: <docs>operations/upgrading.md#if-the-rollout-stops"
  CastellanDrainStalled:
    # Unlike "for", the count does not start again when the reason changes.
    expr: >-
      max by (hostname, budget, reason) (last_over_time(castellan_drain_blocked{}[2m]))
      and on (hostname) count_over_time((max by (hostname) (last_over_time(castellan_drain_blocked{}[2m])))[30m:1m]) >= 30
    summary: "The drain of {{ $labels.hostname }} has waited for 30 minutes, now for PodDisruptionBudget {{ $labels.budget }}: {{ $labels.reason }}"
    remedy: Delete no pods, and get the blocker and its remedy from <plugin> why node/{{ $labels.hostname }}
  CastellanNodeLost:
    expr: max by (node) (castellan_lost_node{state="Lost"})
    for: 5m
    summary: "Node {{ $labels.node }} is lost and not fenced"
    remedy: "Start the machine, or fence it so that its volumes move: <docs>operations/lost-node.md"
  CastellanNodeBlocklisted:
    expr: max by (node, state) (castellan_lost_node{state=~"Fenced|Blocklisted"})
    summary: "Ceph blocklists node {{ $labels.node }}, so it cannot use volumes"
    remedy: Reboot the node if it was fenced. <plugin> status names the next step
  CastellanDiskFailing:
    expr: max by (ceph_daemon, hostname, serial, slot) (castellan_disk_failing{})
    for: 5m
    summary: >-
      A disk of {{ $labels.ceph_daemon }} is failing{{ with $labels.hostname }} on {{ . }}{{ end }}{{ with $labels.serial }},
      serial {{ . }}{{ end }}{{ with $labels.slot }}, slot {{ . }}{{ end }}
    remedy: Get the reason, and the command that replaces the disk, from <plugin> why {{ $labels.ceph_daemon }}
  CastellanDiskReadyForSwap:
    expr: max by (ceph_daemon, hostname, serial) (castellan_osd_operation{operation="Replace",phase="ReadyForSwap"})
    summary: "The disk of {{ $labels.ceph_daemon }} on {{ $labels.hostname }} can be swapped{{ with $labels.serial }} (serial {{ . }}){{ end }}"
    remedy: "Pull that disk and insert a blank one: <docs>operations/osd-replacement.md"
  CastellanMirrorUnhealthy:
    expr: max by (kind, name) (castellan_mirror_unprotected{})
    for: 15m
    critical: true
    summary: "The data of {{ $labels.kind }} {{ $labels.name }} is not protected by a recent copy at another site"
    remedy: Get the cause and its remedy from <plugin> why {{ $labels.kind }}/{{ $labels.name }}
# From ceph-exporter. These series use "namespace" for the RADOS namespace and are selected by "cluster".
rbdmirror:
  CephRBDMirrorImagesPerDaemonHigh:
    expr: count by (ceph_daemon) (ceph_rbd_mirror_snapshot_image_snapshots{}) > 100
    for: 1m
    critical: true
    summary: "{{ $labels.ceph_daemon }} replicates {{ $value }} images"
    remedy: Raise spec.count of the CephRBDMirror
  CephRBDMirrorImagesNotInSync:
    expr: count by (pool, image) (ceph_rbd_mirror_snapshot_image_local_timestamp{} != ceph_rbd_mirror_snapshot_image_remote_timestamp{})
    for: 1m
    critical: true
    summary: "The newest snapshot of {{ $labels.pool }}/{{ $labels.image }} has not been copied"
    remedy: See whether it is being copied with <plugin> rbd mirror image status {{ $labels.pool }}/{{ $labels.image }}
  CephRBDMirrorImagesNotInSyncVeryHigh:
    expr: >-
      avg(ceph_rbd_mirror_snapshot_image_local_timestamp{} != bool ceph_rbd_mirror_snapshot_image_remote_timestamp{}) > 0.1
    for: 1m
    critical: true
    summary: "{{ $value | humanizePercentage }} of the mirrored images are behind"
    remedy: Check the link between the sites, and stagger snapshot schedules that start together
  CephRBDMirrorImageTransferBandwidthHigh:
    # 80% of 1 Gbit/s. No metric has the capacity of the link between the sites.
    expr: sum by (ceph_daemon) (rate(ceph_rbd_mirror_journal_replay_bytes{}[30m])) > 100e6
    for: 1m
    summary: "{{ $labels.ceph_daemon }} replays {{ $value | humanize }}B/s"
    remedy: Find the writers with <plugin> volume top at the primary site
# From the gateways, scraped by deploy/monitoring/nvmeof.yaml. All gateways of a group report its subsystems.
nvmeof:
  NVMeoFSubsystemNamespaceLimit:
    expr: max by (nqn) (ceph_nvmeof_subsystem_namespace_count{} >= ceph_nvmeof_subsystem_namespace_limit{})
    for: 1m
    summary: "{{ $labels.nqn }} cannot take more namespaces"
    remedy: Add further namespaces to another subsystem
  NVMeoFMultipleNamespacesOfRBDImage:
    expr: >-
      count by (pool_name, rados_namespace_name, rbd_name) (group by (pool_name, rados_namespace_name, rbd_name, nqn, nsid)
      (ceph_nvmeof_subsystem_namespace_metadata{} * on (pod, instance, bdev_name) group_left (pool_name, rbd_name) ceph_nvmeof_bdev_metadata{})) > 1
    for: 1m
    summary: "{{ $labels.pool_name }}/{{ $labels.rbd_name }} backs {{ $value }} namespaces"
    remedy: Stop the writers and remove the extra namespace, keeping the image
  NVMeoFTooManyGateways:
    expr: "count(group by (name) (ceph_nvmeof_gateway_info{})) > 32"
    for: 1m
    summary: The cluster has more than 32 gateways
    remedy: Lower spec.instances of the CephNVMeOFGateways to 32 in total
  NVMeoFMaxGatewayGroupSize:
    expr: count by (group) (group by (group, name) (ceph_nvmeof_gateway_info{})) > 8
    for: 1m
    summary: "Group {{ $labels.group }} has more than 8 gateways"
    remedy: Lower spec.instances of its CephNVMeOFGateway to 8
  NVMeoFMaxGatewayGroups:
    expr: "count(group by (group) (ceph_nvmeof_gateway_info{})) > 4"
    for: 1m
    summary: The cluster has more than 4 gateway groups
    remedy: Move the subsystems to at most four groups
  NVMeoFSingleGateway:
    expr: count by (group) (group by (group, name) (ceph_nvmeof_gateway_info{})) == 1
    for: 5m
    summary: "Group {{ $labels.group }} has no gateway to fail over to"
    remedy: Set spec.instances of its CephNVMeOFGateway to at least 2, or start the gateways that are down
  NVMeoFVersionMismatch:
    expr: "count(group by (version) (ceph_nvmeof_gateway_info{})) > 1"
    for: 1h
    summary: The gateways run different versions
    remedy: Give all CephNVMeOFGateways the same spec.image
  NVMeoFTooManySubsystems:
    expr: "count by (pod) (ceph_nvmeof_subsystem_metadata{}) >= 128"
    for: 1m
    summary: "{{ $labels.pod }} serves {{ $value }} subsystems"
    remedy: Create new subsystems in another group
  NVMeoFTooManyNamespaces:
    expr: "sum by (pod) (ceph_nvmeof_subsystem_namespace_count{}) >= 4096"
    for: 1m
    summary: "{{ $labels.pod }} serves {{ $value }} namespaces"
    remedy: Create new namespaces in another group
  NVMeoFHighClientCount:
    expr: "max by (nqn) (ceph_nvmeof_subsystem_host_count{}) > 128"
    for: 1m
    summary: "{{ $labels.nqn }} has {{ $value }} hosts"
    remedy: Remove retired hosts from the subsystem
  NVMeoFHostKeepAliveTimeout:
    expr: max by (nqn, host_nqn) (max_over_time(ceph_nvmeof_host_keepalive_timeout{}[1d])) > 0
    for: 1m
    summary: "{{ $labels.host_nqn }} timed out on {{ $labels.nqn }} within the last day"
    remedy: Unless the host has rebooted, check its network path to the gateways
  NVMeoFGatewayOpenSecurity:
    expr: 'max by (nqn) (ceph_nvmeof_subsystem_metadata{allow_any_host="yes"})'
    for: 5m
    summary: "Any host may connect to {{ $labels.nqn }}"
    remedy: "Allow each host's NQN, then remove the host *"
  NVMeoFHighReadLatency:
    expr: sum by (pod) (rate(ceph_nvmeof_bdev_read_seconds_total{}[2m])) / (sum by (pod) (rate(ceph_nvmeof_bdev_reads_completed_total{}[2m])) > 0) > 0.01
    for: 5m
    summary: "Reads through {{ $labels.pod }} take {{ $value | humanizeDuration }}"
    remedy: If <plugin> ceph osd perf shows no slow OSD, check the gateway's CPU and network
  NVMeoFHighWriteLatency:
    expr: sum by (pod) (rate(ceph_nvmeof_bdev_write_seconds_total{}[2m])) / (sum by (pod) (rate(ceph_nvmeof_bdev_writes_completed_total{}[2m])) > 0) > 0.02
    for: 5m
    summary: "Writes through {{ $labels.pod }} take {{ $value | humanizeDuration }}"
    remedy: If <plugin> ceph osd perf shows no slow OSD, check the gateway's CPU and network
  NVMeoFHighGatewayCPU:
    expr: avg by (pod) (rate(ceph_nvmeof_reactor_seconds_total{mode="busy"}[2m])) >= 0.8
    for: 10m
    summary: "The I/O threads of {{ $labels.pod }} are at least 80% busy"
    remedy: Raise spec.instances of its CephNVMeOFGateway
  NVMeoFHighHostCPU:
    expr: >-
      avg by (nodename) (group by (instance, nodename) (node_uname_info) * on (instance) group_left () avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[5m]))) <= 0.2
      and on (nodename) ceph_nvmeof_gateway_info{}
    for: 10m
    summary: "The gateway node {{ $labels.nodename }} is at least 80% busy"
    remedy: Move other workloads off the node
  NVMeoFMissingListener:
    expr: max by (pod, nqn) (ceph_nvmeof_subsystem_listener_count{}) == 0 and on (nqn) ceph_nvmeof_subsystem_listener_count{} > 0
    for: 10m
    summary: "{{ $labels.nqn }} has no listener on {{ $labels.pod }}"
    remedy: Add a listener for this gateway to the subsystem
  NVMeoFZeroListenerSubsystem:
    expr: "max by (nqn) (ceph_nvmeof_subsystem_listener_count{}) == 0"
    for: 10m
    summary: "{{ $labels.nqn }} has no listener"
    remedy: Add a listener for each gateway
  NVMeoFInterfaceDown:
    expr: max by (pod, device) (ceph_nvmeof_subsystem_listener_iface_info{operstate="down"})
    for: 30s
    summary: "{{ $labels.device }} of {{ $labels.pod }} is down"
    remedy: Check its cable and switch port
  NVMeoFInterfaceDuplex:
    expr: max by (pod, device) (ceph_nvmeof_subsystem_listener_iface_info{duplex="half"})
    for: 30s
    summary: "{{ $labels.device }} of {{ $labels.pod }} runs at half duplex"
    remedy: Check auto-negotiation with ethtool and on the switch
# The only group for an external cluster, and not used for others.
volumes:
  PersistentVolumeUsageNearFull:
    expr: kubelet_volume_stats_used_bytes / kubelet_volume_stats_capacity_bytes > 0.75 <= 0.85
    for: 5s
    summary: "PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is more than 75% full"
    remedy: Raise its spec.resources.requests.storage, or delete files
  PersistentVolumeUsageCritical:
    expr: kubelet_volume_stats_used_bytes / kubelet_volume_stats_capacity_bytes > 0.85
    for: 5s
    critical: true
    summary: "PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is more than 85% full"
    remedy: Raise its spec.resources.requests.storage before writes fail
