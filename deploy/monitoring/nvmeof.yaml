# Scrapes the NVMe-oF gateways.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: rook-ceph-nvmeof
  namespace: rook-ceph # namespace:cluster
  labels: {team: rook}
spec:
  selector:
    matchLabels: {app: rook-ceph-nvmeof}
  podMetricsEndpoints:
    # The pods do not declare their metrics port, so another is selected and its number replaced.
    - port: gateway
      interval: 30s
      relabelings:
        - {sourceLabels: [__address__], regex: '(.+):\d+', replacement: "${1}:10008", targetLabel: __address__}
        - {sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: nodename}
