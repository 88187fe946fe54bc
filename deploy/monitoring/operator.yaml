# Generated from deploy/charts/rook-ceph by hack/manifests; do not edit.
#
# Lets the Prometheus operator scrape Castellan.
---
# Prometheus's own token has more permissions, so it is not sent to an unverified server.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: castellan-metrics-scraper
  namespace: rook-ceph # namespace:operator
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: castellan-metrics-scraper
  namespace: rook-ceph # namespace:operator
  annotations: {kubernetes.io/service-account.name: castellan-metrics-scraper}
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
type: kubernetes.io/service-account-token
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: castellan-metrics-scraper
  labels:
    operator: rook
    storage-backend: ceph
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: castellan-metrics-reader}
subjects:
  - kind: ServiceAccount
    name: castellan-metrics-scraper
    namespace: rook-ceph # namespace:operator
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: rook-ceph-operator
  namespace: rook-ceph # namespace:operator
  labels:
    app.kubernetes.io/name: rook-ceph
    app.kubernetes.io/part-of: rook-ceph-operator
    operator: rook
    storage-backend: ceph
    team: rook
spec:
  selector:
    matchLabels: {app: rook-ceph-operator}
  endpoints:
    - port: https-metrics
      interval: 30s
      scheme: https
      tlsConfig:
        insecureSkipVerify: true
      authorization:
        credentials: {name: castellan-metrics-scraper, key: token}
