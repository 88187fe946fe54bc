# A ConfigMap for Grafana's dashboard sidecar. `make dashboards` generates the JSON files.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: castellan-dashboards
    files: [cluster.json, operator.json, osds.json, pools.json, volumes.json]
    options:
      disableNameSuffixHash: true
      labels: {grafana_dashboard: "1"}
