apiVersion: v2
name: rook-ceph
version: v1.20.6
description: A stand-in for Rook's chart and manifests, with the objects that Castellan's replace. The test adds the CRDs.
