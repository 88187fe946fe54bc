# External gateways. No daemon is run here.
# The Secret rgw-admin-ops-user with the keys of a user of
# its Admin Ops API must be in the namespace.
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata:
  name: external-store
  namespace: rook-ceph-external
spec:
  gateway:
    port: 8080
    externalRgwEndpoints:
      - ip: 192.0.2.21
      - hostname: rgw2.example.net
