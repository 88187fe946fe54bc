// Package kube provides Kubernetes helpers on top of controller-runtime: server-side apply with
// one field owner and no-op detection, filtered caches, watch mappings, and reads that distinguish
// errors from absence.
//
// It contains no policy and no Ceph or CSI types, and writes only when explicitly asked to.
package kube

// FieldOwner is the one field manager of the operator.
const FieldOwner = "castellan"
