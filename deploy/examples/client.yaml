# A cephx user for an external application, here OpenStack
# Glance. The key is in the Secret rook-ceph-client-glance: userID, userKey,
# and the key once more under the user's name.
apiVersion: ceph.rook.io/v1
kind: CephClient
metadata:
  name: glance             # client.glance, unless spec.name is set
  namespace: rook-ceph
spec:
  # Capabilities by daemon type. Grant no more than needed.
  caps:
    mon: profile rbd
    osd: profile rbd pool=images
---
# The same for Cinder, with a key that can be rotated: raise keyGeneration, and
# the key is rotated. Programs must then read the Secret again.
apiVersion: ceph.rook.io/v1
kind: CephClient
metadata:
  name: cinder
  namespace: rook-ceph
spec:
  secretName: cinder-ceph-key
  caps:
    mon: profile rbd
    osd: profile rbd pool=volumes, profile rbd pool=vms, profile rbd-read-only pool=images
  security:
    cephx:
      keyRotationPolicy: KeyGeneration
      keyGeneration: 1
