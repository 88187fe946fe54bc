# Input for "promtool test rules". The mgr fails over from a to b after three minutes, with an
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
      - expr: count by (alertname, alertstate, namespace) (ALERTS)
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CephOSDDown",alertstate="firing",namespace="rook-ceph"}', value: 1}
          - {labels: '{alertname="CephMonDownQuorumAtRisk",alertstate="firing",namespace="rook-ceph"}', value: 1}
