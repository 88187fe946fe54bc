# Generated from deploy/charts/rook-ceph-cluster by hack/manifests; do not edit.
#
# Alerts for the cluster in the namespace rook-ceph. See docs/guides/monitoring.md for other namespaces.
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: prometheus-ceph-rules
  namespace: "rook-ceph"
  labels:
    prometheus: rook-prometheus
    role: alert-rules
spec:
  groups:
    - name: cluster
      rules:
      - alert: CephDaemonCrash
        annotations:
          description: 'A daemon crashed and its report is not archived. List the reports,
            and read them with crash info: kubectl castellan -n rook-ceph ceph crash ls-new;
            then archive them: kubectl castellan -n rook-ceph ceph crash archive-all'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephdaemoncrash
          summary: A daemon crashed and its report is not archived
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"RECENT_CRASH"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.1.2
          severity: critical
          type: ceph_default
      - alert: CephDaemonSlowOps
        annotations:
          description: '{{ $labels.ceph_daemon }} has slow requests. See what the requests
            wait for with kubectl castellan -n rook-ceph ceph tell {{ $labels.ceph_daemon
            }} ops'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephdaemonslowops
          summary: '{{ $labels.ceph_daemon }} has slow requests'
        expr: (max by (ceph_daemon, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_daemon_health_metrics{namespace="rook-ceph",type="SLOW_OPS"})[2m:10s]))
          > 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephHealthError
        annotations:
          description: Ceph reports HEALTH_ERR{{ with query `topk(10, group by (name)
            (ceph_health_detail{namespace="rook-ceph",severity="HEALTH_ERR"} == 1))` |
            sortByLabel "name" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or
            .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{
            end }}{{ end }}){{ end }}. Get the cause and remedy of each check from kubectl
            castellan -n rook-ceph why cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephhealtherror
          summary: Ceph reports HEALTH_ERR{{ with query `topk(10, group by (name) (ceph_health_detail{namespace="rook-ceph",severity="HEALTH_ERR"}
            == 1))` | sortByLabel "name" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}
        expr: (max by (container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_status{namespace="rook-ceph"})[2m:10s]))
          == 2) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.2.1
          severity: critical
          type: ceph_default
      - alert: CephHealthWarning
        annotations:
          description: Ceph reports HEALTH_WARN{{ with query `topk(10, group by (name)
            (ceph_health_detail{namespace="rook-ceph"} == 1))` | sortByLabel "name" }}
            ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name
            }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{ end }}. Get
            the cause and remedy of each check from kubectl castellan -n rook-ceph why
            cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephhealthwarning
          summary: Ceph reports HEALTH_WARN{{ with query `topk(10, group by (name) (ceph_health_detail{namespace="rook-ceph"}
            == 1))` | sortByLabel "name" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}
        expr: (max by (container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_status{namespace="rook-ceph"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 15m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephObjectMissing
        annotations:
          description: 'Objects are unfound although all OSDs that are in are up{{ with
            query `topk(10, group by (pool_id, name) (ceph_pool_metadata{namespace="rook-ceph"})
            and on (pool_id) (ceph_pg_recovery_unfound{namespace="rook-ceph"} + ceph_pg_backfill_unfound{namespace="rook-ceph"}
            > 0))` | sortByLabel "name" }} (pools: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Wipe no removed disk, and reattach
            the disks of the OSDs that left last'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephobjectmissing
          summary: 'Objects are unfound although all OSDs that are in are up{{ with query
            `topk(10, group by (pool_id, name) (ceph_pool_metadata{namespace="rook-ceph"})
            and on (pool_id) (ceph_pg_recovery_unfound{namespace="rook-ceph"} + ceph_pg_backfill_unfound{namespace="rook-ceph"}
            > 0))` | sortByLabel "name" }} (pools: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name="OBJECT_UNFOUND"})[2m:10s]))
          == 1 unless on () max(last_over_time(max without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.10.1
          severity: critical
          type: ceph_default
      - alert: CephSlowOps
        annotations:
          description: '{{ $value }} requests are slow{{ with query `topk(10, group by
            (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_daemon_health_metrics{namespace="rook-ceph",type="SLOW_OPS"}
            > 0))` | sortByLabel "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. If the daemons share a node, check
            that node''s network and memory. Otherwise find the slow disk with kubectl
            castellan -n rook-ceph ceph osd perf'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephslowops
          summary: '{{ $value }} requests are slow{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_daemon_health_metrics{namespace="rook-ceph",type="SLOW_OPS"}
            > 0))` | sortByLabel "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_healthcheck_slow_ops{namespace="rook-ceph"})[2m:10s]))
          > 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
    - name: mds
      rules:
      - alert: CephFilesystemDamaged
        annotations:
          description: 'A filesystem has damaged metadata. Reset no journal, and read
            in the MDS''s log what it could not read; see https://docs.ceph.com/en/latest/cephfs/disaster-recovery/;
            once that object is back or its OSDs are up again, let an MDS try a damaged
            rank again; to get the command: kubectl castellan -n rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemdamaged
          summary: A filesystem has damaged metadata
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MDS_DAMAGE"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.5.1
          severity: critical
          type: ceph_default
      - alert: CephFilesystemDegraded
        annotations:
          description: 'An MDS rank has failed or is recovering. Wait while an MDS takes
            over and replays its journal, and do not restart it; to see the progress:
            kubectl castellan -n rook-ceph ceph fs status'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemdegraded
          summary: An MDS rank has failed or is recovering
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"FS_DEGRADED"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.5.4
          severity: critical
          type: ceph_default
      - alert: CephFilesystemFailureNoStandby
        annotations:
          description: No standby can replace a failed MDS. Start the MDS pods that do
            not run, or lower spec.metadataServer.activeCount of the CephFilesystem
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemfailurenostandby
          summary: No standby can replace a failed MDS
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"FS_WITH_FAILED_MDS"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.5.5
          severity: critical
          type: ceph_default
      - alert: CephFilesystemInsufficientStandby
        annotations:
          description: A filesystem has too few standbys. Check that spec.metadataServer.placement
            of the CephFilesystem leaves a node for each of its pods, two per activeCount
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesysteminsufficientstandby
          summary: A filesystem has too few standbys
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MDS_INSUFFICIENT_STANDBY"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephFilesystemMDSRanksLow
        annotations:
          description: A filesystem has fewer active ranks than configured. Start the
            MDS pods that do not run, or lower spec.metadataServer.activeCount of the
            CephFilesystem
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemmdsrankslow
          summary: A filesystem has fewer active ranks than configured
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MDS_UP_LESS_THAN_MAX"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephFilesystemOffline
        annotations:
          description: 'A filesystem has no active MDS. If the filesystem was taken down
            by hand, let the MDSs join it when that work is done; to get the command:
            kubectl castellan -n rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemoffline
          summary: A filesystem has no active MDS
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MDS_ALL_DOWN"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.5.3
          severity: critical
          type: ceph_default
      - alert: CephFilesystemReadOnly
        annotations:
          description: 'A filesystem has become read-only. Repair the metadata pool, to
            which a write has failed; then let another MDS take over; to get the command:
            kubectl castellan -n rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephfilesystemreadonly
          summary: A filesystem has become read-only
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MDS_READ_ONLY|MDS_HEALTH_READ_ONLY"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.5.2
          severity: critical
          type: ceph_default
    - name: mgr
      rules:
      - alert: CastellanCephMetricsStale
        annotations:
          description: Ceph's metrics have stopped updating, so the mons may have lost
            quorum or I/O may be blocked. Treat this as an outage, and find its cause
            with kubectl castellan -n rook-ceph why cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellancephmetricsstale
          summary: Ceph's metrics have stopped updating, so the mons may have lost quorum
            or I/O may be blocked
        expr: (max(up{namespace="rook-ceph",job="rook-ceph-mgr"}) == 1 and max(count_over_time(up{namespace="rook-ceph",job="rook-ceph-mgr"}[3m]))
          >= 2 unless max(changes(ceph_prometheus_collect_duration_seconds_count{namespace="rook-ceph",method="get_health"}[3m]))
          > 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 2m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CephMgrModuleCrash
        annotations:
          description: 'A mgr module crashed. List the reports, and read them with crash
            info: kubectl castellan -n rook-ceph ceph crash ls-new; then archive them:
            kubectl castellan -n rook-ceph ceph crash archive-all; restart the modules:
            kubectl castellan -n rook-ceph ceph mgr fail'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmgrmodulecrash
          summary: A mgr module crashed
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"RECENT_MGR_MODULE_CRASH"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.6.1
          severity: critical
          type: ceph_default
      - alert: CephMgrPrometheusModuleInactive
        annotations:
          description: 'No mgr answers scrapes. If kubectl castellan -n rook-ceph status
            shows an active mgr, let Prometheus through to it: https://github.com/castellan-storage/castellan/blob/main/docs/guides/monitoring.md#what-can-go-wrong'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmgrprometheusmoduleinactive
          summary: No mgr answers scrapes
        expr: (max(up{namespace="rook-ceph",job="rook-ceph-mgr"}) == 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.6.2
          severity: critical
          type: ceph_default
      - alert: PrometheusJobExporterMissing
        annotations:
          description: 'Prometheus has no ceph-exporter to scrape. Make Prometheus select
            the ServiceMonitor rook-ceph-exporter: https://github.com/castellan-storage/castellan/blob/main/docs/guides/monitoring.md#what-can-go-wrong'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#prometheusjobexportermissing
          summary: Prometheus has no ceph-exporter to scrape
        expr: (absent(up{namespace="rook-ceph",job="rook-ceph-exporter"})) unless on ()
          last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: PrometheusJobMissing
        annotations:
          description: 'Prometheus has no mgr to scrape. Make Prometheus select the ServiceMonitor
            rook-ceph-mgr: https://github.com/castellan-storage/castellan/blob/main/docs/guides/monitoring.md#what-can-go-wrong'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#prometheusjobmissing
          summary: Prometheus has no mgr to scrape
        expr: (absent(up{namespace="rook-ceph",job="rook-ceph-mgr"}) and absent_over_time(up{namespace="rook-ceph",job="rook-ceph-mgr"}[1m]))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.12.1
          severity: critical
          type: ceph_default
    - name: mon
      rules:
      - alert: CephMonClockSkew
        annotations:
          description: The clocks of the mons' nodes disagree. Synchronize the clocks
            of all mons' nodes with the same NTP servers; Ceph allows a difference of
            0.05 s
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmonclockskew
          summary: The clocks of the mons' nodes disagree
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MON_CLOCK_SKEW"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephMonDiskspaceCritical
        annotations:
          description: A mon's filesystem is almost full. Free space on the node's filesystem
            of spec.dataDirHostPath, such as old images and logs, or expand the mon's
            PVC if it has one; never delete files in store.db
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmondiskspacecritical
          summary: A mon's filesystem is almost full
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MON_DISK_CRIT"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.3.2
          severity: critical
          type: ceph_default
      - alert: CephMonDiskspaceLow
        annotations:
          description: A mon's filesystem is filling up. Free space on the node's filesystem
            of spec.dataDirHostPath, such as old images and logs, or expand the mon's
            PVC if it has one; never delete files in store.db
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmondiskspacelow
          summary: A mon's filesystem is filling up
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"MON_DISK_LOW"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephMonDown
        annotations:
          description: 'A mon is out of quorum{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_mon_quorum_status{namespace="rook-ceph"} == 0))`
            | sortByLabel "ceph_daemon" }} (down: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Bring the node back, or let the
            operator replace the mon: https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#mons-are-down-or-unreachable'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmondown
          summary: 'A mon is out of quorum{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_mon_quorum_status{namespace="rook-ceph"} == 0))`
            | sortByLabel "ceph_daemon" }} (down: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (sum(max by (ceph_daemon) (last_over_time(max without (instance, pod) (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s])))
          > floor(count(max by (ceph_daemon) (last_over_time(max without (instance, pod)
          (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s]))) / 2) + 1 and min(last_over_time(max
          without (instance, pod) (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s]))
          == 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephMonDownQuorumAtRisk
        annotations:
          description: 'Losing one more mon would stop all I/O{{ with query `topk(10,
            group by (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"}
            or ceph_mon_metadata{namespace="rook-ceph"}) and on (ceph_daemon) (ceph_mon_quorum_status{namespace="rook-ceph"}
            == 0))` | sortByLabel "ceph_daemon" }} (down: {{ range $i, $s := . }}{{ if
            $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Stop all node maintenance, and
            bring the mon back: https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#mons-are-down-or-unreachable'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephmondownquorumatrisk
          summary: 'Losing one more mon would stop all I/O{{ with query `topk(10, group
            by (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_mon_quorum_status{namespace="rook-ceph"} == 0))`
            | sortByLabel "ceph_daemon" }} (down: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (sum(max by (ceph_daemon) (last_over_time(max without (instance, pod) (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s])))
          <= floor(count(max by (ceph_daemon) (last_over_time(max without (instance, pod)
          (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s]))) / 2) + 1 and min(last_over_time(max
          without (instance, pod) (ceph_mon_quorum_status{namespace="rook-ceph"})[2m:10s]))
          == 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.3.1
          severity: critical
          type: ceph_default
    - name: nodes
      rules:
      - alert: CephNodeDiskspaceWarning
        annotations:
          description: '{{ $labels.mountpoint }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} will be full within five days at its current
            growth. Find what grows with du -x {{ $labels.mountpoint }} on that node'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodediskspacewarning
          summary: '{{ $labels.mountpoint }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} will be full within five days at its current
            growth'
        expr: (predict_linear(node_filesystem_avail_bytes{device=~"/.*"}[2d], 5 * 86400)
          < 0 and node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.4) * on
          (instance) group_left (nodename) topk by (instance) (1, node_uname_info)
        labels:
          oid: 1.3.6.1.4.1.50495.1.2.1.8.4
          severity: warning
          type: ceph_default
      - alert: CephNodeInconsistentMTU
        annotations:
          description: The MTU of {{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} differs from other nodes. Use one MTU on all
            nodes and switches of that network
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodeinconsistentmtu
          summary: The MTU of {{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} differs from other nodes
        expr: (node_network_mtu_bytes and node_network_up == 1 and on (device) ((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*"))) and on (instance) ((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*")))) != on (device) group_left () quantile by (device)
          (0.5, node_network_mtu_bytes and node_network_up == 1 and on (instance) ((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*"))))
        labels:
          severity: warning
          type: ceph_default
      - alert: CephNodeNetworkBondDegraded
        annotations:
          description: A link of {{ $labels.master }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} is down. Restore the link that /proc/net/bonding/{{
            $labels.master }} shows as down
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodenetworkbonddegraded
          summary: A link of {{ $labels.master }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} is down
        expr: node_bonding_active < node_bonding_slaves and on (instance, master) label_replace(((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*"))), "master", "$1", "device", "(.*)")
        labels:
          severity: warning
          type: ceph_default
      - alert: CephNodeNetworkPacketDrops
        annotations:
          description: '{{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} drops packets. Look for full buffers with ethtool
            -S {{ $labels.device }} on that node'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodenetworkpacketdrops
          summary: '{{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} drops packets'
        expr: rate(node_network_receive_drop_total{device!="lo"}[2m]) + rate(node_network_transmit_drop_total[2m])
          >= clamp_min(0.005 * (rate(node_network_receive_packets_total[2m]) + rate(node_network_transmit_packets_total[2m])),
          10) and on (instance, device) ((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*")))
        for: 10m
        labels:
          oid: 1.3.6.1.4.1.50495.1.2.1.8.2
          severity: warning
          type: ceph_default
      - alert: CephNodeNetworkPacketErrors
        annotations:
          description: '{{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} has packet errors. Check its cable, transceiver
            and switch port'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnodenetworkpacketerrors
          summary: '{{ $labels.device }} on {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} has packet errors'
        expr: (rate(node_network_receive_errs_total{device!="lo"}[2m]) + rate(node_network_transmit_errs_total[2m])
          > 0) >= clamp_max(0.0001 * (rate(node_network_receive_packets_total[2m]) + rate(node_network_transmit_packets_total[2m])),
          10) and on (instance, device) ((rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h])
          > 0) >= on (instance) group_left () 0.1 * max by (instance) (rate(node_network_transmit_bytes_total{device!~"lo|(veth|cali|lxc|cni|docker|br-|virbr|tap|vnet|kube-|dummy).*"}[1h]))
          and on (instance) (label_replace(node_uname_info, "host", "$1", "nodename",
          "([^.]*).*") and on (host) label_replace(last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[1h])
          or last_over_time(ceph_mon_metadata{namespace="rook-ceph"}[1h]), "host", "$1",
          "hostname", "([^.]*).*")))
        labels:
          oid: 1.3.6.1.4.1.50495.1.2.1.8.3
          severity: warning
          type: ceph_default
      - alert: CephNodeRootFilesystemFull
        annotations:
          description: Less than 5% of the root filesystem of {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} is free. Remove unused images and logs there,
            but nothing in dataDirHostPath
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephnoderootfilesystemfull
          summary: Less than 5% of the root filesystem of {{ with printf "node_uname_info{instance=%q}"
            $labels.instance | query }}{{ . | first | label "nodename" }}{{ else }}{{
            $labels.instance }}{{ end }} is free
        expr: node_filesystem_avail_bytes{mountpoint="/"} / node_filesystem_size_bytes
          < 0.05 unless node_filesystem_readonly == 1
        for: 5m
        labels:
          oid: 1.3.6.1.4.1.50495.1.2.1.8.1
          severity: critical
          type: ceph_default
    - name: nvmeof
      rules:
      - alert: NVMeoFGatewayOpenSecurity
        annotations:
          description: Any host may connect to {{ $labels.nqn }}. Allow each host's NQN,
            then remove the host *
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofgatewayopensecurity
          summary: Any host may connect to {{ $labels.nqn }}
        expr: (max by (nqn) (ceph_nvmeof_subsystem_metadata{namespace="rook-ceph",allow_any_host="yes"}))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHighClientCount
        annotations:
          description: '{{ $labels.nqn }} has {{ $value }} hosts. Remove retired hosts
            from the subsystem'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhighclientcount
          summary: '{{ $labels.nqn }} has {{ $value }} hosts'
        expr: (max by (nqn) (ceph_nvmeof_subsystem_host_count{namespace="rook-ceph"})
          > 128) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHighGatewayCPU
        annotations:
          description: The I/O threads of {{ $labels.pod }} are at least 80% busy. Raise
            spec.instances of its CephNVMeOFGateway
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhighgatewaycpu
          summary: The I/O threads of {{ $labels.pod }} are at least 80% busy
        expr: (avg by (pod) (rate(ceph_nvmeof_reactor_seconds_total{namespace="rook-ceph",mode="busy"}[2m]))
          >= 0.8) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 10m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHighHostCPU
        annotations:
          description: The gateway node {{ $labels.nodename }} is at least 80% busy. Move
            other workloads off the node
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhighhostcpu
          summary: The gateway node {{ $labels.nodename }} is at least 80% busy
        expr: (avg by (nodename) (group by (instance, nodename) (node_uname_info) * on
          (instance) group_left () avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[5m])))
          <= 0.2 and on (nodename) ceph_nvmeof_gateway_info{namespace="rook-ceph"}) unless
          on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 10m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHighReadLatency
        annotations:
          description: Reads through {{ $labels.pod }} take {{ $value | humanizeDuration
            }}. If kubectl castellan -n rook-ceph ceph osd perf shows no slow OSD, check
            the gateway's CPU and network
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhighreadlatency
          summary: Reads through {{ $labels.pod }} take {{ $value | humanizeDuration }}
        expr: (sum by (pod) (rate(ceph_nvmeof_bdev_read_seconds_total{namespace="rook-ceph"}[2m]))
          / (sum by (pod) (rate(ceph_nvmeof_bdev_reads_completed_total{namespace="rook-ceph"}[2m]))
          > 0) > 0.01) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHighWriteLatency
        annotations:
          description: Writes through {{ $labels.pod }} take {{ $value | humanizeDuration
            }}. If kubectl castellan -n rook-ceph ceph osd perf shows no slow OSD, check
            the gateway's CPU and network
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhighwritelatency
          summary: Writes through {{ $labels.pod }} take {{ $value | humanizeDuration
            }}
        expr: (sum by (pod) (rate(ceph_nvmeof_bdev_write_seconds_total{namespace="rook-ceph"}[2m]))
          / (sum by (pod) (rate(ceph_nvmeof_bdev_writes_completed_total{namespace="rook-ceph"}[2m]))
          > 0) > 0.02) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFHostKeepAliveTimeout
        annotations:
          description: '{{ $labels.host_nqn }} timed out on {{ $labels.nqn }} within the
            last day. Unless the host has rebooted, check its network path to the gateways'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofhostkeepalivetimeout
          summary: '{{ $labels.host_nqn }} timed out on {{ $labels.nqn }} within the last
            day'
        expr: (max by (nqn, host_nqn) (max_over_time(ceph_nvmeof_host_keepalive_timeout{namespace="rook-ceph"}[1d]))
          > 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFInterfaceDown
        annotations:
          description: '{{ $labels.device }} of {{ $labels.pod }} is down. Check its cable
            and switch port'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofinterfacedown
          summary: '{{ $labels.device }} of {{ $labels.pod }} is down'
        expr: (max by (pod, device) (ceph_nvmeof_subsystem_listener_iface_info{namespace="rook-ceph",operstate="down"}))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFInterfaceDuplex
        annotations:
          description: '{{ $labels.device }} of {{ $labels.pod }} runs at half duplex.
            Check auto-negotiation with ethtool and on the switch'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofinterfaceduplex
          summary: '{{ $labels.device }} of {{ $labels.pod }} runs at half duplex'
        expr: (max by (pod, device) (ceph_nvmeof_subsystem_listener_iface_info{namespace="rook-ceph",duplex="half"}))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFMaxGatewayGroupSize
        annotations:
          description: Group {{ $labels.group }} has more than 8 gateways. Lower spec.instances
            of its CephNVMeOFGateway to 8
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofmaxgatewaygroupsize
          summary: Group {{ $labels.group }} has more than 8 gateways
        expr: (count by (group) (group by (group, name) (ceph_nvmeof_gateway_info{namespace="rook-ceph"}))
          > 8) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFMaxGatewayGroups
        annotations:
          description: The cluster has more than 4 gateway groups. Move the subsystems
            to at most four groups
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofmaxgatewaygroups
          summary: The cluster has more than 4 gateway groups
        expr: (count(group by (group) (ceph_nvmeof_gateway_info{namespace="rook-ceph"}))
          > 4) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFMissingListener
        annotations:
          description: '{{ $labels.nqn }} has no listener on {{ $labels.pod }}. Add a
            listener for this gateway to the subsystem'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofmissinglistener
          summary: '{{ $labels.nqn }} has no listener on {{ $labels.pod }}'
        expr: (max by (pod, nqn) (ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph"})
          == 0 and on (nqn) ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph"}
          > 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 10m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFMultipleNamespacesOfRBDImage
        annotations:
          description: '{{ $labels.pool_name }}/{{ $labels.rbd_name }} backs {{ $value
            }} namespaces. Stop the writers and remove the extra namespace, keeping the
            image'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofmultiplenamespacesofrbdimage
          summary: '{{ $labels.pool_name }}/{{ $labels.rbd_name }} backs {{ $value }}
            namespaces'
        expr: (count by (pool_name, rados_namespace_name, rbd_name) (group by (pool_name,
          rados_namespace_name, rbd_name, nqn, nsid) (ceph_nvmeof_subsystem_namespace_metadata{namespace="rook-ceph"}
          * on (pod, instance, bdev_name) group_left (pool_name, rbd_name) ceph_nvmeof_bdev_metadata{namespace="rook-ceph"}))
          > 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFSingleGateway
        annotations:
          description: Group {{ $labels.group }} has no gateway to fail over to. Set spec.instances
            of its CephNVMeOFGateway to at least 2, or start the gateways that are down
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofsinglegateway
          summary: Group {{ $labels.group }} has no gateway to fail over to
        expr: (count by (group) (group by (group, name) (ceph_nvmeof_gateway_info{namespace="rook-ceph"}))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFSubsystemNamespaceLimit
        annotations:
          description: '{{ $labels.nqn }} cannot take more namespaces. Add further namespaces
            to another subsystem'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofsubsystemnamespacelimit
          summary: '{{ $labels.nqn }} cannot take more namespaces'
        expr: (max by (nqn) (ceph_nvmeof_subsystem_namespace_count{namespace="rook-ceph"}
          >= ceph_nvmeof_subsystem_namespace_limit{namespace="rook-ceph"})) unless on
          () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFTooManyGateways
        annotations:
          description: The cluster has more than 32 gateways. Lower spec.instances of
            the CephNVMeOFGateways to 32 in total
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeoftoomanygateways
          summary: The cluster has more than 32 gateways
        expr: (count(group by (name) (ceph_nvmeof_gateway_info{namespace="rook-ceph"}))
          > 32) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFTooManyNamespaces
        annotations:
          description: '{{ $labels.pod }} serves {{ $value }} namespaces. Create new namespaces
            in another group'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeoftoomanynamespaces
          summary: '{{ $labels.pod }} serves {{ $value }} namespaces'
        expr: (sum by (pod) (ceph_nvmeof_subsystem_namespace_count{namespace="rook-ceph"})
          >= 4096) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFTooManySubsystems
        annotations:
          description: '{{ $labels.pod }} serves {{ $value }} subsystems. Create new subsystems
            in another group'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeoftoomanysubsystems
          summary: '{{ $labels.pod }} serves {{ $value }} subsystems'
        expr: (count by (pod) (ceph_nvmeof_subsystem_metadata{namespace="rook-ceph"})
          >= 128) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFVersionMismatch
        annotations:
          description: The gateways run different versions. Give all CephNVMeOFGateways
            the same spec.image
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofversionmismatch
          summary: The gateways run different versions
        expr: (count(group by (version) (ceph_nvmeof_gateway_info{namespace="rook-ceph"}))
          > 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1h
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: NVMeoFZeroListenerSubsystem
        annotations:
          description: '{{ $labels.nqn }} has no listener. Add a listener for each gateway'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#nvmeofzerolistenersubsystem
          summary: '{{ $labels.nqn }} has no listener'
        expr: (max by (nqn) (ceph_nvmeof_subsystem_listener_count{namespace="rook-ceph"})
          == 0) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 10m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
    - name: operator
      rules:
      - alert: CastellanBackupStale
        annotations:
          description: The backup of CephCluster {{ $labels.name }} is missing or stale.
            Fix the cause in its condition BackupCurrent. Until then, run kubectl castellan
            -n rook-ceph backup FILE
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanbackupstale
          summary: The backup of CephCluster {{ $labels.name }} is missing or stale
        expr: (max by (name) (last_over_time(max without (instance, pod) (castellan_backup_stale{cluster_namespace="rook-ceph"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanCephHealthUnknown
        annotations:
          description: The operator cannot tell the health of CephCluster {{ $labels.name
            }}. Find out whether the mons are down, unreachable or reject the operator's
            key with kubectl castellan -n rook-ceph why cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellancephhealthunknown
          summary: The operator cannot tell the health of CephCluster {{ $labels.name
            }}
        expr: max by (name) (last_over_time(max without (instance, pod) (castellan_ceph_health{cluster_namespace="rook-ceph",state="unknown"})[2m:10s]))
        for: 10m
        labels:
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CastellanCephProblem
        annotations:
          description: A part of CephCluster {{ $labels.name }} does not work. Get the
            cause and remedy from kubectl castellan -n rook-ceph why cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellancephproblem
          summary: A part of CephCluster {{ $labels.name }} does not work
        expr: (max by (name) (last_over_time(max without (instance, pod) (castellan_ceph_health{cluster_namespace="rook-ceph",state="problem"})[2m:10s]))
          unless on () max(last_over_time(max without (instance, pod) (ceph_health_status{namespace="rook-ceph"})[2m:10s]))
          == 2) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 10m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CastellanClusterDegraded
        annotations:
          description: CephCluster {{ $labels.name }} needs attention. Get each problem
            and its remedy from kubectl castellan -n rook-ceph why cluster
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanclusterdegraded
          summary: CephCluster {{ $labels.name }} needs attention
        expr: max by (name) (last_over_time(max without (instance, pod) (castellan_cluster_degraded{cluster_namespace="rook-ceph"})[2m:10s]))
        for: 1h
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanClusterStopped
        annotations:
          description: CephCluster {{ $labels.name }} is stopped on request. If that was
            not planned, run kubectl castellan -n rook-ceph cluster start
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanclusterstopped
          summary: CephCluster {{ $labels.name }} is stopped on request
        expr: max by (name) (last_over_time(max without (instance, pod) (castellan_cluster_stopped{cluster_namespace="rook-ceph"})[2m:10s]))
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanDiskFailing
        annotations:
          description: A disk of {{ $labels.ceph_daemon }} is failing{{ with $labels.hostname
            }} on {{ . }}{{ end }}{{ with $labels.serial }}, serial {{ . }}{{ end }}{{
            with $labels.slot }}, slot {{ . }}{{ end }}. Get the reason, and the command
            that replaces the disk, from kubectl castellan -n rook-ceph why {{ $labels.ceph_daemon
            }}
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellandiskfailing
          summary: A disk of {{ $labels.ceph_daemon }} is failing{{ with $labels.hostname
            }} on {{ . }}{{ end }}{{ with $labels.serial }}, serial {{ . }}{{ end }}{{
            with $labels.slot }}, slot {{ . }}{{ end }}
        expr: max by (ceph_daemon, hostname, serial, slot) (last_over_time(max without
          (instance, pod) (castellan_disk_failing{cluster_namespace="rook-ceph"})[2m:10s]))
        for: 5m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanDiskReadyForSwap
        annotations:
          description: 'The disk of {{ $labels.ceph_daemon }} on {{ $labels.hostname }}
            can be swapped{{ with $labels.serial }} (serial {{ . }}){{ end }}. Pull that
            disk and insert a blank one: https://github.com/castellan-storage/castellan/blob/main/docs/operations/osd-replacement.md'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellandiskreadyforswap
          summary: The disk of {{ $labels.ceph_daemon }} on {{ $labels.hostname }} can
            be swapped{{ with $labels.serial }} (serial {{ . }}){{ end }}
        expr: max by (ceph_daemon, hostname, serial) (last_over_time(max without (instance,
          pod) (castellan_osd_operation{cluster_namespace="rook-ceph",operation="Replace",phase="ReadyForSwap"})[2m:10s]))
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanDrainStalled
        annotations:
          description: 'The drain of {{ $labels.hostname }} has waited for 30 minutes,
            now for PodDisruptionBudget {{ $labels.budget }}: {{ $labels.reason }}. Delete
            no pods, and get the blocker and its remedy from kubectl castellan -n rook-ceph
            why node/{{ $labels.hostname }}'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellandrainstalled
          summary: 'The drain of {{ $labels.hostname }} has waited for 30 minutes, now
            for PodDisruptionBudget {{ $labels.budget }}: {{ $labels.reason }}'
        expr: max by (hostname, budget, reason) (last_over_time(castellan_drain_blocked{cluster_namespace="rook-ceph"}[2m]))
          and on (hostname) count_over_time((max by (hostname) (last_over_time(castellan_drain_blocked{cluster_namespace="rook-ceph"}[2m])))[30m:1m])
          >= 30
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanMirrorUnhealthy
        annotations:
          description: The data of {{ $labels.kind }} {{ $labels.name }} is not protected
            by a recent copy at another site. Get the cause and its remedy from kubectl
            castellan -n rook-ceph why {{ $labels.kind }}/{{ $labels.name }}
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanmirrorunhealthy
          summary: The data of {{ $labels.kind }} {{ $labels.name }} is not protected
            by a recent copy at another site
        expr: (max by (kind, name) (last_over_time(max without (instance, pod) (castellan_mirror_unprotected{cluster_namespace="rook-ceph"})[2m:10s])))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 15m
        labels:
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CastellanNodeBlocklisted
        annotations:
          description: Ceph blocklists node {{ $labels.node }}, so it cannot use volumes.
            Reboot the node if it was fenced. kubectl castellan -n rook-ceph status names
            the next step
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellannodeblocklisted
          summary: Ceph blocklists node {{ $labels.node }}, so it cannot use volumes
        expr: max by (node, state) (last_over_time(max without (instance, pod) (castellan_lost_node{cluster_namespace="rook-ceph",state=~"Fenced|Blocklisted"})[2m:10s]))
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanNodeLost
        annotations:
          description: 'Node {{ $labels.node }} is lost and not fenced. Start the machine,
            or fence it so that its volumes move: https://github.com/castellan-storage/castellan/blob/main/docs/operations/lost-node.md'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellannodelost
          summary: Node {{ $labels.node }} is lost and not fenced
        expr: max by (node) (last_over_time(max without (instance, pod) (castellan_lost_node{cluster_namespace="rook-ceph",state="Lost"})[2m:10s]))
        for: 5m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanOperatorMemoryLow
        annotations:
          description: The operator is close to its memory limit; set it to {{ $value
            }}Mi. See https://github.com/castellan-storage/castellan/blob/main/docs/guides/operator.md#set-the-memory-limit
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanoperatormemorylow
          summary: The operator is close to its memory limit; set it to {{ $value }}Mi
        expr: max(last_over_time(max without (instance, pod) (castellan_operator_memory_wanted_bytes{cluster_namespace="rook-ceph"})[2m:10s]))
          / 1048576
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanOperatorMetricsMissing
        annotations:
          description: 'The operator is down, is not scraped or does not manage this cluster.
            Start the Deployment rook-ceph-operator, or scrape it if it runs: https://github.com/castellan-storage/castellan/blob/main/docs/guides/monitoring.md#metrics'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanoperatormetricsmissing
          summary: The operator is down, is not scraped or does not manage this cluster
        expr: absent(last_over_time(max without (instance, pod) (castellan_resources{cluster_namespace="rook-ceph",kind="CephCluster"})[2m:10s]))
        for: 10m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanResourceBlocked
        annotations:
          description: '{{ $labels.kind }} {{ $labels.name }} is blocked. Get the blocker
            and its remedy from kubectl castellan -n rook-ceph why {{ $labels.kind }}/{{
            $labels.name }}'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanresourceblocked
          summary: '{{ $labels.kind }} {{ $labels.name }} is blocked'
        expr: (max by (kind, name) (last_over_time(max without (instance, pod) (castellan_resource_blocked{cluster_namespace="rook-ceph"})[2m:10s]))
          unless on (kind, name) last_over_time(max without (instance, pod) (castellan_mirror_unprotected{cluster_namespace="rook-ceph"})[2m:10s]))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 15m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CastellanRolloutStalled
        annotations:
          description: 'The rollout of {{ $labels.kind }} {{ $labels.name }} has not advanced
            for {{ $value | humanizeDuration }}: {{ $labels.reason }}. Delete no pods,
            and look up that reason: https://github.com/castellan-storage/castellan/blob/main/docs/operations/upgrading.md#if-the-rollout-stops'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#castellanrolloutstalled
          summary: 'The rollout of {{ $labels.kind }} {{ $labels.name }} has not advanced
            for {{ $value | humanizeDuration }}: {{ $labels.reason }}'
        expr: (time() - max by (kind, name) (max_over_time(castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph"}[1d]))
          > 29 * 60) * on (kind, name) group_right () group by (kind, name, reason) (last_over_time(castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph"}[2m]))
        for: 1m
        labels:
          namespace: rook-ceph
          severity: warning
          type: ceph_default
    - name: osd
      rules:
      - alert: CephOSDBackfillFull
        annotations:
          description: 'An OSD is too full to accept backfill{{ with query `topk(10, group
            by (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Free space, or add a disk to each
            host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdbackfillfull
          summary: 'An OSD is too full to accept backfill{{ with query `topk(10, group
            by (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_BACKFILLFULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephOSDDown
        annotations:
          description: An OSD is down{{ with query `topk(10, group by (ceph_daemon, hostname)
            (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}. Bring the OSD back, or replace its disk; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#an-osd-is-down
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosddown
          summary: An OSD is down{{ with query `topk(10, group by (ceph_daemon, hostname)
            (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_DOWN"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.2
          severity: warning
          type: ceph_default
      - alert: CephOSDDownHigh
        annotations:
          description: 'At least 10% of the OSDs are down{{ with query `topk(10, group
            by (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}. Stop all node maintenance, and bring these OSDs back: https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#an-osd-is-down'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosddownhigh
          summary: At least 10% of the OSDs are down{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}
        expr: (avg(max by (ceph_daemon) (last_over_time(max without (instance, pod) (ceph_osd_up{namespace="rook-ceph"})[2m:10s])))
          <= 0.9 unless time() - max(last_over_time(max without (instance, pod) (castellan_rollout_last_progress_timestamp_seconds{cluster_namespace="rook-ceph",kind="CephCluster",reason="RollingOut"})[2m:10s]))
          < 5 * 60) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.1
          severity: critical
          type: ceph_default
      - alert: CephOSDFlapping
        annotations:
          description: '{{ $labels.ceph_daemon }} on {{ $labels.hostname }} has gone down
            at least three times in 15 minutes. If its pod restarts, read the previous
            log. Otherwise open TCP ports 6800 to 7568 between {{ $labels.hostname }}
            and the other nodes'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdflapping
          summary: '{{ $labels.ceph_daemon }} on {{ $labels.hostname }} has gone down
            at least three times in 15 minutes'
        expr: (group by (ceph_daemon, hostname, container, endpoint, job, managedBy, service)
          (last_over_time(ceph_osd_metadata{namespace="rook-ceph"}[5m])) * on (ceph_daemon)
          group_left () changes(max by (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"})[15m:10s])
          > 5) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.4
          severity: warning
          type: ceph_default
      - alert: CephOSDFull
        annotations:
          description: 'A full OSD blocks writes{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Stop the applications that write,
            and raise spec.storage.fullRatio by 0.01 but not above 0.96, so that deletions
            work; then free space or add disks, and lower the ratio again; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdfull
          summary: 'A full OSD blocks writes{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_FULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.6
          severity: critical
          type: ceph_default
      - alert: CephOSDHostDown
        annotations:
          description: All OSDs of a host are down{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}. Bring the OSD back, or replace its disk; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/troubleshooting.md#an-osd-is-down
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdhostdown
          summary: All OSDs of a host are down{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (ceph_osd_up{namespace="rook-ceph"} == 0))` | sortByLabel
            "ceph_daemon" }} ({{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_HOST_DOWN"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.8
          severity: warning
          type: ceph_default
      - alert: CephOSDInternalDiskSizeMismatch
        annotations:
          description: An OSD's recorded size differs from its device. Replace the OSDs
            that the check names, one at a time; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/osd-replacement.md
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdinternaldisksizemismatch
          summary: An OSD's recorded size differs from its device
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"BLUESTORE_DISK_SIZE_MISMATCH"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephOSDNearFull
        annotations:
          description: 'An OSD is nearly full{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Free space, or add a disk to each
            host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdnearfull
          summary: 'An OSD is nearly full{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_NEARFULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.3
          severity: warning
          type: ceph_default
      - alert: CephOSDReadErrors
        annotations:
          description: An OSD's reads succeed only when retried. Check the node's kernel
            log and the disk's cable; if the disk is at fault, replace it; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/osd-replacement.md
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdreaderrors
          summary: An OSD's reads succeed only when retried
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"BLUESTORE_SPURIOUS_READ_ERRORS"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephOSDTimeoutsClusterNetwork
        annotations:
          description: OSD heartbeats are slow on the cluster network. Check the node
            that these OSDs have in common for packet loss, a saturated link, or another
            MTU than its peers
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdtimeoutsclusternetwork
          summary: OSD heartbeats are slow on the cluster network
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_SLOW_PING_TIME_BACK"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephOSDTimeoutsPublicNetwork
        annotations:
          description: OSD heartbeats are slow on the public network. Check the node that
            these OSDs have in common for packet loss, a saturated link, or another MTU
            than its peers
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdtimeoutspublicnetwork
          summary: OSD heartbeats are slow on the public network
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_SLOW_PING_TIME_FRONT"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephOSDTooManyRepairs
        annotations:
          description: An OSD has repaired many failed reads. Check the node's kernel
            log and the disk's cable; if the disk is at fault, replace it; see https://github.com/castellan-storage/castellan/blob/main/docs/operations/osd-replacement.md
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephosdtoomanyrepairs
          summary: An OSD has repaired many failed reads
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"OSD_TOO_MANY_REPAIRS"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 30s
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephPGImbalance
        annotations:
          description: The PG count of {{ $labels.ceph_daemon }} on {{ $labels.hostname
            }} is more than 30% off for its size and class. If the failure domains are
            of equal size, check kubectl castellan -n rook-ceph ceph balancer status
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgimbalance
          summary: The PG count of {{ $labels.ceph_daemon }} on {{ $labels.hostname }}
            is more than 30% off for its size and class
        expr: (group by (ceph_daemon, device_class, hostname, container, endpoint, job,
          managedBy, service) (last_over_time(max without (instance, pod) (ceph_osd_metadata{namespace="rook-ceph"})[2m:10s]))
          and on (ceph_daemon) abs( (max by (ceph_daemon, device_class) (last_over_time(max
          without (instance, pod) (ceph_osd_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (ceph_daemon) group_left () max by (ceph_daemon) ((last_over_time(max without
          (instance, pod) (ceph_osd_numpg{namespace="rook-ceph"})[2m:10s]) > 0) / (last_over_time(max
          without (instance, pod) (ceph_osd_stat_bytes{namespace="rook-ceph"})[2m:10s])
          > 0))) / on (device_class) group_left () avg by (device_class) (max by (ceph_daemon,
          device_class) (last_over_time(max without (instance, pod) (ceph_osd_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (ceph_daemon) group_left () max by (ceph_daemon) ((last_over_time(max without
          (instance, pod) (ceph_osd_numpg{namespace="rook-ceph"})[2m:10s]) > 0) / (last_over_time(max
          without (instance, pod) (ceph_osd_stat_bytes{namespace="rook-ceph"})[2m:10s])
          > 0))) - 1) > 0.3 and on (ceph_daemon) abs( (max by (ceph_daemon, device_class)
          (last_over_time(max without (instance, pod) (ceph_osd_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (ceph_daemon) group_left () max by (ceph_daemon) (last_over_time(max without
          (instance, pod) (ceph_osd_numpg{namespace="rook-ceph"})[2m:10s]) > 0)) / on
          (device_class) group_left () avg by (device_class) (max by (ceph_daemon, device_class)
          (last_over_time(max without (instance, pod) (ceph_osd_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (ceph_daemon) group_left () max by (ceph_daemon) (last_over_time(max without
          (instance, pod) (ceph_osd_numpg{namespace="rook-ceph"})[2m:10s]) > 0)) - 1)
          > 0.3) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.4.5
          severity: warning
          type: ceph_default
    - name: pgs
      rules:
      - alert: CephPGBackfillAtRisk
        annotations:
          description: 'Full OSDs block backfill{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Free space, or add a disk to each
            host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgbackfillatrisk
          summary: 'Full OSDs block backfill{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"PG_BACKFILL_FULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.6
          severity: critical
          type: ceph_default
      - alert: CephPGNotDeepScrubbed
        annotations:
          description: 'Deep scrubs are overdue. If this returns, raise osd_deep_scrub_interval
            in spec.cephConfig.global; scrub these PGs now; to get the command: kubectl
            castellan -n rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgnotdeepscrubbed
          summary: Deep scrubs are overdue
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"PG_NOT_DEEP_SCRUBBED"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephPGNotScrubbed
        annotations:
          description: 'Scrubs are overdue. If this returns, raise osd_deep_scrub_interval
            in spec.cephConfig.global; scrub these PGs now; to get the command: kubectl
            castellan -n rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgnotscrubbed
          summary: Scrubs are overdue
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"PG_NOT_SCRUBBED"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephPGRecoveryAtRisk
        annotations:
          description: 'Full OSDs block recovery{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Free space, or add a disk to each
            host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgrecoveryatrisk
          summary: 'Full OSDs block recovery{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"PG_RECOVERY_FULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.5
          severity: critical
          type: ceph_default
      - alert: CephPGUnavailableBlockingIO
        annotations:
          description: 'PGs are unavailable although no OSD is down{{ with query `topk(10,
            group by (pool_id, name) (ceph_pool_metadata{namespace="rook-ceph"}) and on
            (pool_id) (ceph_pg_total{namespace="rook-ceph"} - ceph_pg_active{namespace="rook-ceph"}
            > 0 or ceph_pg_stale{namespace="rook-ceph"} > 0))` | sortByLabel "name" }}
            (pools: {{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}. Check that the OSDs reach each other and match the pool''s placement,
            with kubectl castellan -n rook-ceph why pool/NAME'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgunavailableblockingio
          summary: 'PGs are unavailable although no OSD is down{{ with query `topk(10,
            group by (pool_id, name) (ceph_pool_metadata{namespace="rook-ceph"}) and on
            (pool_id) (ceph_pg_total{namespace="rook-ceph"} - ceph_pg_active{namespace="rook-ceph"}
            > 0 or ceph_pg_stale{namespace="rook-ceph"} > 0))` | sortByLabel "name" }}
            (pools: {{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name="PG_AVAILABILITY"})[2m:10s]))
          == 1 unless on () max(last_over_time(max without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name="OSD_DOWN"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.3
          severity: critical
          type: ceph_default
      - alert: CephPGsDamaged
        annotations:
          description: 'A scrub found inconsistent data{{ with query `topk(10, group by
            (pool_id, name) (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id)
            (ceph_pg_inconsistent{namespace="rook-ceph"} > 0))` | sortByLabel "name" }}
            (pools: {{ range $i, $s := . }}{{ if $i }}, {{ end }}{{ or .Labels.ceph_daemon
            .Labels.name }}{{ with .Labels.hostname }} on {{ . }}{{ end }}{{ end }}){{
            end }}. Look for a failing disk: kubectl castellan -n rook-ceph osd ls; repair
            the bad copies from the good ones; to get the command: kubectl castellan -n
            rook-ceph why cluster'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgsdamaged
          summary: 'A scrub found inconsistent data{{ with query `topk(10, group by (pool_id,
            name) (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id) (ceph_pg_inconsistent{namespace="rook-ceph"}
            > 0))` | sortByLabel "name" }} (pools: {{ range $i, $s := . }}{{ if $i }},
            {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"PG_DAMAGED|OSD_SCRUB_ERRORS"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.4
          severity: critical
          type: ceph_default
      - alert: CephPGsHighPerOSD
        annotations:
          description: The OSDs hold too many PGs. Add OSDs or, if each OSD has 4 GiB
            of memory, raise mon_max_pg_per_osd to 500 in spec.cephConfig.global; lowering
            the PG count of pools with little data helps too; see https://github.com/castellan-storage/castellan/blob/main/docs/reference/pools.md#placement-groups
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgshighperosd
          summary: The OSDs hold too many PGs
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"TOO_MANY_PGS"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephPGsInactive
        annotations:
          description: '{{ $value }} PGs of pool {{ $labels.name }} serve no I/O. Start
            the OSDs that kubectl castellan -n rook-ceph why pool/{{ $labels.name }} names'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgsinactive
          summary: '{{ $value }} PGs of pool {{ $labels.name }} serve no I/O'
        expr: (group by (pool_id, name, container, endpoint, job, managedBy, service)
          (last_over_time(max without (instance, pod) (ceph_pool_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (pool_id) group_left () max by (pool_id) (last_over_time(max without (instance,
          pod) (ceph_pg_total{namespace="rook-ceph"})[2m:10s]) - last_over_time(max without
          (instance, pod) (ceph_pg_active{namespace="rook-ceph"})[2m:10s]) > 0 or last_over_time(max
          without (instance, pod) (ceph_pg_stale{namespace="rook-ceph"})[2m:10s]) > 0))
          unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.1
          severity: critical
          type: ceph_default
      - alert: CephPGsUnclean
        annotations:
          description: '{{ $value }} PGs of pool {{ $labels.name }} are not clean. See
            whether Ceph is recovering, or what it lacks, with kubectl castellan -n rook-ceph
            why pool/{{ $labels.name }}'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpgsunclean
          summary: '{{ $value }} PGs of pool {{ $labels.name }} are not clean'
        expr: (group by (pool_id, name, container, endpoint, job, managedBy, service)
          (last_over_time(max without (instance, pod) (ceph_pool_metadata{namespace="rook-ceph"})[2m:10s]))
          * on (pool_id) group_left () max by (pool_id) (last_over_time(max without (instance,
          pod) (ceph_pg_total{namespace="rook-ceph"})[2m:10s]) - last_over_time(max without
          (instance, pod) (ceph_pg_clean{namespace="rook-ceph"})[2m:10s])) > 0) unless
          on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 15m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.7.2
          severity: warning
          type: ceph_default
    - name: pools
      rules:
      - alert: CephPoolBackfillFull
        annotations:
          description: 'A pool is too full for backfill{{ with query `topk(10, group by
            (ceph_daemon, hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}. Free space, or add a disk to each
            host, before spec.storage.fullRatio blocks all writes; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpoolbackfillfull
          summary: 'A pool is too full for backfill{{ with query `topk(10, group by (ceph_daemon,
            hostname) (ceph_osd_metadata{namespace="rook-ceph"} or ceph_mon_metadata{namespace="rook-ceph"})
            and on (ceph_daemon) (max by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"}
            / (ceph_osd_stat_bytes{namespace="rook-ceph"} > 0)) >= 0.98 * scalar(max(max
            by (ceph_daemon) (ceph_osd_stat_bytes_used{namespace="rook-ceph"} / (ceph_osd_stat_bytes{namespace="rook-ceph"}
            > 0))))))` | sortByLabel "ceph_daemon" }} (fullest: {{ range $i, $s := . }}{{
            if $i }}, {{ end }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname
            }} on {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"POOL_BACKFILLFULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephPoolFull
        annotations:
          description: 'A full pool blocks writes{{ with query `topk(10, group by (pool_id,
            name) (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id) (topk(1,
            max by (pool_id) (ceph_pool_stored{namespace="rook-ceph"} / (ceph_pool_quota_bytes{namespace="rook-ceph"}
            > 0) > ceph_pool_percent_used{namespace="rook-ceph"} or ceph_pool_percent_used{namespace="rook-ceph"}))))`
            | sortByLabel "name" }} (fullest: {{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}. If the pool has reached its quota, raise
            quotas in its spec; otherwise stop the applications that write, and raise
            spec.storage.fullRatio by 0.01 but not above 0.96, so that deletions work;
            then free space or add disks, and lower the ratio again; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md;
            to find the largest volumes: kubectl castellan volume ls'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpoolfull
          summary: 'A full pool blocks writes{{ with query `topk(10, group by (pool_id,
            name) (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id) (topk(1,
            max by (pool_id) (ceph_pool_stored{namespace="rook-ceph"} / (ceph_pool_quota_bytes{namespace="rook-ceph"}
            > 0) > ceph_pool_percent_used{namespace="rook-ceph"} or ceph_pool_percent_used{namespace="rook-ceph"}))))`
            | sortByLabel "name" }} (fullest: {{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"POOL_FULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.9.1
          severity: critical
          type: ceph_default
      - alert: CephPoolGrowthWarning
        annotations:
          description: 'Pool {{ $labels.name }} will be full within five days at its current
            growth. Add a disk, or free space: https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpoolgrowthwarning
          summary: Pool {{ $labels.name }} will be full within five days at its current
            growth
        expr: (group by (pool_id, name, container, endpoint, job, managedBy, service)
          (last_over_time(ceph_pool_metadata{namespace="rook-ceph"}[5m])) * on (pool_id)
          group_left () predict_linear(max by (pool_id) (ceph_pool_percent_used{namespace="rook-ceph"})[2d:10m],
          5 * 86400) >= 0.95 and on (pool_id) last_over_time(ceph_pool_percent_used{namespace="rook-ceph"}[1h]
          offset 12h)) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1h
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          oid: 1.3.6.1.4.1.50495.1.2.1.9.2
          severity: warning
          type: ceph_default
      - alert: CephPoolNearFull
        annotations:
          description: 'A pool is nearly full{{ with query `topk(10, group by (pool_id,
            name) (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id) (topk(1,
            max by (pool_id) (ceph_pool_stored{namespace="rook-ceph"} / (ceph_pool_quota_bytes{namespace="rook-ceph"}
            > 0) > ceph_pool_percent_used{namespace="rook-ceph"} or ceph_pool_percent_used{namespace="rook-ceph"}))))`
            | sortByLabel "name" }} (fullest: {{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}. If the pool is near its quota, raise
            quotas in its spec; otherwise add a disk, or free space; see https://github.com/castellan-storage/castellan/blob/main/docs/guides/reclaim-space.md'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephpoolnearfull
          summary: 'A pool is nearly full{{ with query `topk(10, group by (pool_id, name)
            (ceph_pool_metadata{namespace="rook-ceph"}) and on (pool_id) (topk(1, max
            by (pool_id) (ceph_pool_stored{namespace="rook-ceph"} / (ceph_pool_quota_bytes{namespace="rook-ceph"}
            > 0) > ceph_pool_percent_used{namespace="rook-ceph"} or ceph_pool_percent_used{namespace="rook-ceph"}))))`
            | sortByLabel "name" }} (fullest: {{ range $i, $s := . }}{{ if $i }}, {{ end
            }}{{ or .Labels.ceph_daemon .Labels.name }}{{ with .Labels.hostname }} on
            {{ . }}{{ end }}{{ end }}){{ end }}'
        expr: (max by (name, container, endpoint, job, managedBy, service) (last_over_time(max
          without (instance, pod) (ceph_health_detail{namespace="rook-ceph",name=~"POOL_NEAR_FULL|POOL_NEARFULL"})[2m:10s]))
          == 1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 5m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
    - name: rbdmirror
      rules:
      - alert: CephRBDMirrorImageTransferBandwidthHigh
        annotations:
          description: '{{ $labels.ceph_daemon }} replays {{ $value | humanize }}B/s.
            Find the writers with kubectl castellan -n rook-ceph volume top at the primary
            site'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephrbdmirrorimagetransferbandwidthhigh
          summary: '{{ $labels.ceph_daemon }} replays {{ $value | humanize }}B/s'
        expr: (sum by (ceph_daemon) (rate(ceph_rbd_mirror_journal_replay_bytes{cluster="rook-ceph"}[30m]))
          > 100e6) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: warning
          type: ceph_default
      - alert: CephRBDMirrorImagesNotInSync
        annotations:
          description: The newest snapshot of {{ $labels.pool }}/{{ $labels.image }} has
            not been copied. See whether it is being copied with kubectl castellan -n
            rook-ceph rbd mirror image status {{ $labels.pool }}/{{ $labels.image }}
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephrbdmirrorimagesnotinsync
          summary: The newest snapshot of {{ $labels.pool }}/{{ $labels.image }} has not
            been copied
        expr: (count by (pool, image) (ceph_rbd_mirror_snapshot_image_local_timestamp{cluster="rook-ceph"}
          != ceph_rbd_mirror_snapshot_image_remote_timestamp{cluster="rook-ceph"})) unless
          on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CephRBDMirrorImagesNotInSyncVeryHigh
        annotations:
          description: '{{ $value | humanizePercentage }} of the mirrored images are behind.
            Check the link between the sites, and stagger snapshot schedules that start
            together'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephrbdmirrorimagesnotinsyncveryhigh
          summary: '{{ $value | humanizePercentage }} of the mirrored images are behind'
        expr: (avg(ceph_rbd_mirror_snapshot_image_local_timestamp{cluster="rook-ceph"}
          != bool ceph_rbd_mirror_snapshot_image_remote_timestamp{cluster="rook-ceph"})
          > 0.1) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: critical
          type: ceph_default
      - alert: CephRBDMirrorImagesPerDaemonHigh
        annotations:
          description: '{{ $labels.ceph_daemon }} replicates {{ $value }} images. Raise
            spec.count of the CephRBDMirror'
          runbook_url: https://github.com/castellan-storage/castellan/blob/main/docs/operations/alerts.md#cephrbdmirrorimagesperdaemonhigh
          summary: '{{ $labels.ceph_daemon }} replicates {{ $value }} images'
        expr: (count by (ceph_daemon) (ceph_rbd_mirror_snapshot_image_snapshots{cluster="rook-ceph"})
          > 100) unless on () last_over_time(castellan_cluster_stopped{cluster_namespace="rook-ceph"}[5m])
        for: 1m
        labels:
          cluster: rook-ceph
          namespace: rook-ceph
          severity: critical
          type: ceph_default
