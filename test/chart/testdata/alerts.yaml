# Input for "promtool test rules". In the first test, the mgr fails over after three minutes with an
# overlap, while an OSD and a mon are down. Another cluster is in HEALTH_ERR.
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-mgr",pod="a"}', values: 1 1 1 1 0+0x5}
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-mgr",pod="b"}', values: _ _ _ 1+0x5}
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-exporter"}', values: 1+0x8}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN",pod="a"}', values: 1 1 1 1 stale}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN",pod="b"}', values: _ _ _ 1+0x5}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_FULL",pod="b"}', values: 0+0x8}
      - {series: 'ceph_mon_quorum_status{namespace="rook-ceph",ceph_daemon="mon.a",pod="a"}', values: 1+0x8}
      - {series: 'ceph_mon_quorum_status{namespace="rook-ceph",ceph_daemon="mon.a",pod="b"}', values: 1+0x8}
      - {series: 'ceph_mon_quorum_status{namespace="rook-ceph",ceph_daemon="mon.b",pod="b"}', values: 1+0x8}
      - {series: 'ceph_mon_quorum_status{namespace="rook-ceph",ceph_daemon="mon.c",pod="b"}', values: 0+0x8}
      - {series: 'ceph_health_status{namespace="other"}', values: 2+0x8}
    promql_expr_test:
      - expr: count by (alertname, alertstate, namespace) (ALERTS{alertname!~"Castellan.*"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CephOSDDown",alertstate="firing",namespace="rook-ceph"}', value: 1}
          - {labels: '{alertname="CephMonDownQuorumAtRisk",alertstate="firing",namespace="rook-ceph"}', value: 1}

  - name: a gap between two mgrs neither resolves an alert nor revives one
    interval: 1m
    input_series:
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN",pod="a"}', values: 1+0x6 stale}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN",pod="b"}', values: _x8 1 1 0}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="POOL_BACKFILLFULL",pod="a"}', values: 1+0x5 0 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"Ceph.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="CephOSDDown"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertname=~"Ceph.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="CephOSDDown"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertname=~"Ceph.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 10m
        exp_samples: []

  - name: operator
    interval: 1m
    input_series:
      - {series: 'castellan_resources{cluster_namespace="rook-ceph",kind="CephCluster"}', values: 1+0x40 stale}
      - {series: 'castellan_resource_blocked{cluster_namespace="rook-ceph",name="p",reason="A",pod="a"}', values: 1+0x25 stale}
      - {series: 'castellan_resource_blocked{cluster_namespace="rook-ceph",name="p",reason="B",pod="b"}', values: _x27 1+0x10}
      - {series: 'castellan_resource_blocked{cluster_namespace="other",name="q"}', values: 1+0x40}
      - {series: 'castellan_operator_memory_wanted_bytes{cluster_namespace="rook-ceph"}', values: 805306368+0x40 stale}
      - {series: 'castellan_backup_stale{cluster_namespace="rook-ceph",name="failing"}', values: 1+0x40 0+0x20}
      - {series: 'castellan_backup_stale{cluster_namespace="rook-ceph",name="retried"}', values: 0+0x20 1+0x20 0+0x20}
      - {series: 'castellan_cluster_degraded{cluster_namespace="rook-ceph"}', values: 1+0x60}
      - {series: 'castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",name="stuck"}', values: 0+0x40}
      - {series: 'castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",name="advancing"}', values: 0+60x40}
      - {series: 'castellan_disk_failing{cluster_namespace="rook-ceph",ceph_daemon="osd.3",hostname="n",serial="S",slot="ata-2"}', values: 1+0x40}
      - {series: 'castellan_osd_operation{cluster_namespace="rook-ceph",ceph_daemon="osd.1",operation="Replace",phase="ReadyForSwap"}', values: 1+0x40}
      - {series: 'castellan_osd_operation{cluster_namespace="rook-ceph",ceph_daemon="osd.2",operation="Migrate",phase="ReadyForSwap"}', values: 1+0x40}
      - {series: 'castellan_mirror_unprotected{cluster_namespace="rook-ceph",name="behind"}', values: 1+0x40}
      - {series: 'castellan_resource_blocked{cluster_namespace="rook-ceph",name="behind"}', values: 1+0x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"Castellan.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="CastellanOperatorMemoryLow"}', value: 1}
          - {labels: '{alertname="CastellanResourceBlocked"}', value: 1}
          - {labels: '{alertname="CastellanBackupStale"}', value: 1}
          - {labels: '{alertname="CastellanRolloutStalled"}', value: 1}
          - {labels: '{alertname="CastellanDiskFailing"}', value: 1}
          - {labels: '{alertname="CastellanDiskReadyForSwap"}', value: 1}
          - {labels: '{alertname="CastellanMirrorUnhealthy"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertname=~"Castellan.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="CastellanOperatorMetricsMissing"}', value: 1}
          - {labels: '{alertname="CastellanClusterDegraded"}', value: 1}

  - name: a cluster that is stopped for ten minutes, and whose mgr does not return
    interval: 1m
    input_series:
      - {series: 'castellan_resources{cluster_namespace="rook-ceph",kind="CephCluster"}', values: 1+0x20}
      - {series: 'castellan_cluster_stopped{cluster_namespace="rook-ceph",name="c"}', values: 1+0x9 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="CastellanClusterStopped"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PrometheusJobMissing"}', value: 1}
          - {labels: '{alertname="PrometheusJobExporterMissing"}', value: 1}

  - name: one image name in two RADOS namespaces
    interval: 1m
    input_series:
      - {series: 'ceph_rbd_mirror_snapshot_image_local_timestamp{cluster="rook-ceph",image="i"}', values: 1+0x30}
      - {series: 'ceph_rbd_mirror_snapshot_image_remote_timestamp{cluster="rook-ceph",image="i"}', values: 1+0x9 2+0x20}
      - {series: 'ceph_rbd_mirror_snapshot_image_local_timestamp{cluster="rook-ceph",image="i",namespace="tenant"}', values: 1+0x30}
      - {series: 'ceph_rbd_mirror_snapshot_image_remote_timestamp{cluster="rook-ceph",image="i",namespace="tenant"}', values: 1+0x9 2+0x20}
      - {series: 'ceph_rbd_mirror_journal_replay_bytes{cluster="rook-ceph"}', values: 0+9e9x30}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"Ceph.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname=~"Ceph.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="CephRBDMirrorImagesNotInSync"}', value: 1}
          - {labels: '{alertname="CephRBDMirrorImagesNotInSyncVeryHigh"}', value: 1}
          - {labels: '{alertname="CephRBDMirrorImageTransferBandwidthHigh"}', value: 1}

  - name: two NVMe-oF gateways, healthy for 15 minutes
    interval: 1m
    input_series:
      - {series: 'ceph_nvmeof_gateway_info{namespace="rook-ceph",name="a",group="g",nodename="n"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_gateway_info{namespace="rook-ceph",name="b",group="g"}', values: 1+0x15}
      - {series: 'ceph_nvmeof_bdev_metadata{namespace="rook-ceph",pod="a",bdev_name="1",rbd_name="i"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_bdev_metadata{namespace="rook-ceph",pod="b",bdev_name="1",rbd_name="i"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_bdev_metadata{namespace="rook-ceph",pod="a",bdev_name="2",rbd_name="i"}', values: _x16 1+0x20}
      - {series: 'ceph_nvmeof_subsystem_namespace_metadata{namespace="rook-ceph",pod="a",bdev_name="1",nsid="1"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_subsystem_namespace_metadata{namespace="rook-ceph",pod="b",bdev_name="1",nsid="1"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_subsystem_namespace_metadata{namespace="rook-ceph",pod="a",bdev_name="2",nsid="2"}', values: _x16 1+0x20}
      - {series: 'ceph_nvmeof_subsystem_namespace_count{namespace="rook-ceph",nqn="s"}', values: 1+0x15 2+0x20}
      - {series: 'ceph_nvmeof_subsystem_namespace_limit{namespace="rook-ceph",nqn="s"}', values: 2+0x35}
      - {series: 'ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph",pod="a",nqn="s"}', values: 1+0x35}
      - {series: 'ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph",pod="b",nqn="s"}', values: 1+0x15 0+0x20}
      - {series: 'ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph",pod="a",nqn="t"}', values: 1+0x15 0+0x20}
      - {series: 'ceph_nvmeof_bdev_read_seconds_total{namespace="rook-ceph"}', values: 0+1x15 30+15x20}
      - {series: 'ceph_nvmeof_bdev_reads_completed_total{namespace="rook-ceph"}', values: 0+1000x35}
      - {series: 'ceph_nvmeof_bdev_write_seconds_total{namespace="rook-ceph"}', values: 0+15x15 250+25x20}
      - {series: 'ceph_nvmeof_bdev_writes_completed_total{namespace="rook-ceph"}', values: 0+1000x35}
      - {series: 'ceph_nvmeof_reactor_seconds_total{namespace="rook-ceph",mode="busy"}', values: 0+1x15 70+55x20}
      - {series: 'ceph_nvmeof_host_keepalive_timeout{namespace="rook-ceph"}', values: 0+0x15 1 0+0x20}
      - {series: 'node_uname_info{instance="x",nodename="n"}', values: 1+0x35}
      - {series: 'node_cpu_seconds_total{instance="x",mode="idle"}', values: 0+50x15 751+1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"NVMe.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname=~"NVMe.*",alertstate="firing",namespace="rook-ceph"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="NVMeoFSingleGateway"}', value: 1}
          - {labels: '{alertname="NVMeoFMultipleNamespacesOfRBDImage"}', value: 1}
          - {labels: '{alertname="NVMeoFSubsystemNamespaceLimit"}', value: 1}
          - {labels: '{alertname="NVMeoFMissingListener"}', value: 1}
          - {labels: '{alertname="NVMeoFZeroListenerSubsystem"}', value: 1}
          - {labels: '{alertname="NVMeoFHighReadLatency"}', value: 1}
          - {labels: '{alertname="NVMeoFHighWriteLatency"}', value: 1}
          - {labels: '{alertname="NVMeoFHighGatewayCPU"}', value: 1}
          - {labels: '{alertname="NVMeoFHostKeepAliveTimeout"}', value: 1}
          - {labels: '{alertname="NVMeoFHighHostCPU"}', value: 1}

  - name: the mgr fails over, serves old values from minute 12, and none from minute 20
    interval: 1m
    input_series:
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-mgr"}', values: 1+0x30}
      - {series: 'ceph_prometheus_collect_duration_seconds_count{namespace="rook-ceph",method="get_health",pod="a"}', values: 1+4x5 stale}
      - {series: 'ceph_prometheus_collect_duration_seconds_count{namespace="rook-ceph",method="get_health",pod="b"}', values: _x7 1+4x5 21+0x6 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CastellanCephMetricsStale",alertstate="firing"})', eval_time: 8m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"CastellanCephMetricsStale",alertstate="firing"})', eval_time: 12m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"CastellanCephMetricsStale",alertstate="firing"})', eval_time: 18m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname=~"CastellanCephMetricsStale",alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{}', value: 1}]}

  - name: an OSD restarts in a rollout and does not return
    interval: 1m
    input_series:
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 0+0x10}
      - {series: 'castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",kind="CephCluster",reason="RollingOut"}', values: 0+0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CephOSDDownHigh",alertstate="firing"})', eval_time: 3m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"CephOSDDownHigh",alertstate="firing"})', eval_time: 7m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a rollout advances for 30 minutes, waits for 35 and ends
    interval: 1m
    input_series:
      - {series: 'castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",reason="RollingOut"}', values: 0+60x30 stale}
      - {series: 'castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",reason="PGsNotClean"}', values: _x31 0+0x34 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CastellanRolloutStalled",alertstate="firing"})', eval_time: 45m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"CastellanRolloutStalled",alertstate="firing",reason="PGsNotClean"})', eval_time: 62m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname=~"CastellanRolloutStalled",alertstate="firing"})', eval_time: 70m, exp_samples: []}

  - name: a drain waits for 40 minutes, for two reasons in turn
    interval: 1m
    input_series:
      - {series: 'castellan_drain_blocked{cluster_namespace="rook-ceph",hostname="n1",reason="Draining"}', values: 1+0x19 stale}
      - {series: 'castellan_drain_blocked{cluster_namespace="rook-ceph",hostname="n1",reason="CheckFailed"}', values: _x20 1+0x19 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CastellanDrainStalled"})', eval_time: 25m, exp_samples: []}
      - expr: count by (hostname, reason) (ALERTS{alertname=~"CastellanDrainStalled",alertstate="firing"})
        eval_time: 32m
        exp_samples: [{labels: '{hostname="n1",reason="CheckFailed"}', value: 1}]
      - {expr: 'count(ALERTS{alertname=~"CastellanDrainStalled"})', eval_time: 45m, exp_samples: []}

  - name: n1 is fenced after two minutes and returns, n2 stays lost, and n3 has inherited an address
    interval: 1m
    input_series:
      - {series: 'castellan_lost_node{cluster_namespace="rook-ceph",node="n1",state="Lost"}', values: 1 1 stale}
      - {series: 'castellan_lost_node{cluster_namespace="rook-ceph",node="n1",state="Fenced"}', values: _x2 1+0x7 stale}
      - {series: 'castellan_lost_node{cluster_namespace="rook-ceph",node="n2",state="Lost"}', values: 1+0x15}
      - {series: 'castellan_lost_node{cluster_namespace="rook-ceph",node="n3",state="Blocklisted"}', values: 1+0x15}
      - {series: 'castellan_lost_node{cluster_namespace="other",node="n4",state="Fenced"}', values: 1+0x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="CastellanNodeLost",alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname, node) (ALERTS{alertname=~"CastellanNode.*",alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CastellanNodeBlocklisted",node="n1"}', value: 1}
          - {labels: '{alertname="CastellanNodeLost",node="n2"}', value: 1}
          - {labels: '{alertname="CastellanNodeBlocklisted",node="n3"}', value: 1}
      - {expr: 'count(ALERTS{node="n1"})', eval_time: 14m, exp_samples: []}

  - name: a restart ends the stall of one zone, and another stays stalled across a change of the operator's pod
    interval: 1m
    input_series:
      - {series: 'castellan_mirror_unprotected{cluster_namespace="rook-ceph",name="healed"}', values: 1+0x4 stale}
      - {series: 'castellan_mirror_unprotected{cluster_namespace="rook-ceph",name="stuck",pod="a"}', values: 1+0x7 stale}
      - {series: 'castellan_mirror_unprotected{cluster_namespace="rook-ceph",name="stuck",pod="b"}', values: _x9 1+0x11 stale}
      - {series: 'castellan_mirror_unprotected{cluster_namespace="other",name="foreign"}', values: 1+0x25}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="CastellanMirrorUnhealthy",alertstate="firing"})', eval_time: 14m, exp_samples: []}
      - expr: count by (name) (ALERTS{alertname="CastellanMirrorUnhealthy",alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{name="stuck"}', value: 1}]
      - {expr: 'count(ALERTS{alertname="CastellanMirrorUnhealthy"})', eval_time: 25m, exp_samples: []}

  - name: unfound objects and stale PGs after a dead OSD was marked out
    interval: 1m
    input_series:
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 0+0x10}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OBJECT_UNFOUND"}', values: 1+0x10}
      - {series: 'ceph_pool_metadata{namespace="rook-ceph",pool_id="1",name="vms",job="rook-ceph-mgr"}', values: 1+0x10}
      - {series: 'ceph_pool_metadata{namespace="rook-ceph",pool_id="2",name="fine",job="rook-ceph-mgr"}', values: 1+0x10}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_FULL",job="rook-ceph-mgr"}', values: 1+0x10}
      - {series: 'ceph_pg_total{namespace="rook-ceph",pool_id="1"}', values: 8+0x10}
      - {series: 'ceph_pg_active{namespace="rook-ceph",pool_id="1"}', values: 8+0x10}
      - {series: 'ceph_pg_stale{namespace="rook-ceph",pool_id="1"}', values: 2+0x10}
      - {series: 'ceph_pg_total{namespace="rook-ceph",pool_id="2"}', values: 8+0x10}
      - {series: 'ceph_pg_active{namespace="rook-ceph",pool_id="2"}', values: 8+0x10}
      - {series: 'ceph_pg_stale{namespace="rook-ceph",pool_id="2"}', values: 0+0x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CephObjectMissing|CephPGsInactive",alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{}', value: 2}]}
      - expr: count by (cluster, job, name) (ALERTS{alertname=~"CephOSDFull|CephPGsInactive",alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{cluster="rook-ceph",job="rook-ceph-mgr",name="OSD_FULL"}', value: 1}
          - {labels: '{cluster="rook-ceph",job="rook-ceph-mgr",name="vms"}', value: 1}

  - name: a new pool grows for 14 hours and is deleted
    interval: 2m
    input_series:
      - {series: 'ceph_pool_percent_used{namespace="rook-ceph",pool_id="1"}', values: 0+0.001x420 stale}
      - {series: 'ceph_pool_metadata{namespace="rook-ceph",pool_id="1",name="vms"}', values: 1+0x420 stale}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"CephPoolGrowthWarning",alertstate="firing"})', eval_time: 2h, exp_samples: []}
      - {expr: 'count(ALERTS{alertname=~"CephPoolGrowthWarning",alertstate="firing"})', eval_time: 14h, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'count(ALERTS{alertname=~"CephPoolGrowthWarning",alertstate="firing"})', eval_time: 14h10m, exp_samples: []}

  - name: a healthy cluster with rare scrapes, and a replica on each of two unequal disks
    interval: 4m
    input_series:
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-mgr"}', values: 1+0x15}
      - {series: 'up{namespace="rook-ceph",job="rook-ceph-exporter"}', values: 1+0x15}
      - {series: 'castellan_resources{cluster_namespace="rook-ceph",kind="CephCluster"}', values: 1+0x15}
      - {series: 'ceph_prometheus_collect_duration_seconds_count{namespace="rook-ceph",method="get_health"}', values: 1+1x15}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.0",hostname="node0"}', values: 1+0x15}
      - {series: 'ceph_osd_numpg{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 100+0x15}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 1000+0x15}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.1",hostname="node1"}', values: 1+0x15}
      - {series: 'ceph_osd_numpg{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 100+0x15}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 4000+0x15}
    promql_expr_test:
      - {expr: 'count by (alertname) (last_over_time(ALERTS[15m]))', eval_time: 15m, exp_samples: []}

  - name: an operator that was never scraped, an OSD that flaps and has too many PGs, and a filling node
    interval: 30s
    input_series:
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.2"}', values: 1+0x15 0 1 0 1 0 1 0}
      - {series: 'node_filesystem_avail_bytes{instance="x",device="/dev/sda"}', values: 30-1x25}
      - {series: 'node_filesystem_size_bytes{instance="x",device="/dev/sda"}', values: 100+0x25}
      - {series: 'node_uname_info{instance="x",nodename="node0"}', values: 1+0x25}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.0",hostname="node0"}', values: 1+0x15}
      - {series: 'ceph_osd_numpg{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 100+0x15}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 1000+0x15}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.1",hostname="node1"}', values: 1+0x15}
      - {series: 'ceph_osd_numpg{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 100+0x15}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 1000+0x15}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.2",hostname="node2"}', values: 1+0x15}
      - {series: 'ceph_osd_numpg{namespace="rook-ceph",ceph_daemon="osd.2"}', values: 180+0x15}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.2"}', values: 1000+0x15}
    promql_expr_test:
      - expr: count by (alertname, hostname, nodename) (ALERTS{alertname=~".*(MetricsMissing|Flapping|Imbalance|DiskspaceWarning)",alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="CastellanOperatorMetricsMissing"}', value: 1}
          - {labels: '{alertname="CephOSDFlapping",hostname="node2"}', value: 1}
          - {labels: '{alertname="CephPGImbalance",hostname="node2"}', value: 1}
          - {labels: '{alertname="CephNodeDiskspaceWarning",nodename="node0"}', value: 1}

  - name: unknown health, and a problem that Ceph first only warns of
    interval: 1m
    input_series:
      - {series: 'castellan_ceph_health{cluster_namespace="rook-ceph",name="a",state="unknown"}', values: 1+0x20}
      - {series: 'castellan_ceph_health{cluster_namespace="rook-ceph",name="b",state="problem"}', values: 1+0x20}
      - {series: 'castellan_ceph_health{cluster_namespace="rook-ceph",name="c",state="warning"}', values: 1+0x20}
      - {series: 'ceph_health_status{namespace="rook-ceph"}', values: 1+0x12 2+0x7}
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertname=~"CastellanCeph(HealthUnknown|Problem)",alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="CastellanCephHealthUnknown",name="a"}', value: 1}
          - {labels: '{alertname="CastellanCephProblem",name="b"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertname=~"CastellanCeph(HealthUnknown|Problem)|CephHealthError",alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CastellanCephHealthUnknown"}', value: 1}
          - {labels: '{alertname="CephHealthError"}', value: 1}

  - name: the texts name the daemon, node or pool, and a remedy
    interval: 1m
    input_series:
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN"}', values: 1+0x10}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="OSD_NEARFULL"}', values: 1+0x10}
      - {series: 'ceph_health_detail{namespace="rook-ceph",name="POOL_FULL"}', values: 1+0x10}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.0",hostname="node0"}', values: 1+0x10}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.1",hostname="node1"}', values: 1+0x10}
      - {series: 'ceph_osd_metadata{namespace="rook-ceph",ceph_daemon="osd.2",hostname="node2"}', values: 1+0x10}
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 1+0x10}
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 0+0x10}
      - {series: 'ceph_osd_up{namespace="rook-ceph",ceph_daemon="osd.2"}', values: 0+0x10}
      - {series: 'ceph_osd_up{namespace="other",ceph_daemon="osd.0"}', values: 0+0x10}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 100+0x10}
      - {series: 'ceph_osd_stat_bytes_used{namespace="rook-ceph",ceph_daemon="osd.0"}', values: 87+0x10}
      - {series: 'ceph_osd_stat_bytes{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 300+0x10}
      - {series: 'ceph_osd_stat_bytes_used{namespace="rook-ceph",ceph_daemon="osd.1"}', values: 90+0x10}
      - {series: 'ceph_pool_metadata{namespace="rook-ceph",pool_id="1",name="large"}', values: 1+0x10}
      - {series: 'ceph_pool_percent_used{namespace="rook-ceph",pool_id="1"}', values: 0.8+0x10}
      - {series: 'ceph_pool_metadata{namespace="rook-ceph",pool_id="2",name="limited"}', values: 1+0x10}
      - {series: 'ceph_pool_percent_used{namespace="rook-ceph",pool_id="2"}', values: 0.1+0x10}
      - {series: 'ceph_pool_stored{namespace="rook-ceph",pool_id="2"}', values: 5+0x10}
      - {series: 'ceph_pool_quota_bytes{namespace="rook-ceph",pool_id="2"}', values: 5+0x10}
      - {series: 'node_bonding_active{instance="10.0.0.1:9100",master="bond0"}', values: 1+0x10}
      - {series: 'node_bonding_slaves{instance="10.0.0.1:9100",master="bond0"}', values: 2+0x10}
      - {series: 'node_uname_info{instance="10.0.0.1:9100",nodename="node0"}', values: 1+0x10}
      - {series: 'node_network_transmit_bytes_total{instance="10.0.0.1:9100",device="bond0"}', values: 0+1000x10}
      # Ceph uses none of these: an almost idle bond, a pod's busy interface, and a bond of a node without daemons.
      - {series: 'node_bonding_active{instance="10.0.0.1:9100",master="bond1"}', values: 1+0x10}
      - {series: 'node_bonding_slaves{instance="10.0.0.1:9100",master="bond1"}', values: 2+0x10}
      - {series: 'node_network_transmit_bytes_total{instance="10.0.0.1:9100",device="bond1"}', values: 0+10x10}
      - {series: 'node_network_transmit_bytes_total{instance="10.0.0.1:9100",device="veth1"}', values: 0+1000000x10}
      - {series: 'node_bonding_active{instance="10.0.0.9:9100",master="bond0"}', values: 1+0x10}
      - {series: 'node_bonding_slaves{instance="10.0.0.9:9100",master="bond0"}', values: 2+0x10}
      - {series: 'node_network_transmit_bytes_total{instance="10.0.0.9:9100",device="bond0"}', values: 0+1000x10}
      - {series: 'node_uname_info{instance="10.0.0.9:9100",nodename="worker.example.com"}', values: 1+0x10}
    alert_rule_test:
      - alertname: CephOSDDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {name: OSD_DOWN, cluster: rook-ceph, namespace: rook-ceph, oid: 1.3.6.1.4.1.50495.1.2.1.4.2, severity: warning, type: ceph_default}
            exp_annotations:
              summary: "An OSD is down (osd.1 on node1, osd.2 on node2)"
              description: "An OSD is down (osd.1 on node1, osd.2 on node2). Bring the OSD back, or replace its disk; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#an-osd-is-down"
              runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosddown
      - alertname: CephOSDNearFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {name: OSD_NEARFULL, cluster: rook-ceph, namespace: rook-ceph, oid: 1.3.6.1.4.1.50495.1.2.1.4.3, severity: warning, type: ceph_default}
            exp_annotations:
              summary: "An OSD is nearly full (fullest: osd.0 on node0)"
              description: "An OSD is nearly full (fullest: osd.0 on node0). Free space, or add a disk to each host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md; to find the largest volumes: kubectl castellan volume ls"
              runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdnearfull
      - alertname: CephPoolFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {name: POOL_FULL, cluster: rook-ceph, namespace: rook-ceph, oid: 1.3.6.1.4.1.50495.1.2.1.9.1, severity: critical, type: ceph_default}
            exp_annotations:
              summary: "A full pool blocks writes (fullest: limited)"
              description: "A full pool blocks writes (fullest: limited). If the pool has reached its quota, raise quotas in its spec; otherwise stop the applications that write, and raise spec.storage.fullRatio by 0.01 but not above 0.96, so that deletions work; then free space or add disks, and lower the ratio again; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md; to find the largest volumes: kubectl castellan volume ls"
              runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpoolfull
      - alertname: CephNodeNetworkBondDegraded
        eval_time: 8m
        exp_alerts:
          - exp_labels: {instance: "10.0.0.1:9100", master: bond0, severity: warning, type: ceph_default}
            exp_annotations:
              summary: "A link of bond0 on node0 is down"
              description: "A link of bond0 on node0 is down. Restore the link that /proc/net/bonding/bond0 shows as down"
              runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodenetworkbonddegraded
