# Lab settings for small loop devices and Debian's build of Ceph.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-ceph-operator-config
  namespace: rook-ceph
data:
  ROOK_LOG_LEVEL: INFO
  ROOK_CURRENT_NAMESPACE_ONLY: "true"
  ROOK_CEPH_ALLOW_LOOP_DEVICES: "true"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-config-override
  namespace: rook-ceph
data:
  config: |
    [global]
    # Debian builds Ceph with a relative path here: an OSD started from another
    # directory would not find its object classes.
    osd_class_dir = /usr/lib/x86_64-linux-gnu/rados-classes
    # The disks of a lab share one machine's disk, which may be rather full.
    mon_data_avail_warn = 5
    mon_data_avail_crit = 2
    # One write that a busy machine delays would raise these warnings for a day.
    bluestore_slow_ops_warn_threshold = 1000000
    bdev_stalled_read_warn_threshold = 1000000
    osd_pool_default_pg_num = 8
    osd_pool_default_pg_autoscale_mode = off
    osd_mclock_skip_benchmark = true
    osd_memory_target = 939524096
    # Report PG states every two seconds instead of five.
    mgr_stats_period = 2
    # Each mgr module is Python that has to be loaded; a lab needs few.
    mgr_initial_modules =
    mgr_disabled_modules = rook dashboard selftest test_orchestrator smb influx telegraf insights alerts localpool osd_perf_query stats osd_support rgw zabbix cli_api hello feedback k8sevents cephadm nvmeof mds_autoscaler iostat diskprediction_local
