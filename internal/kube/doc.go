// Package kube provides Kubernetes helpers on top of controller-runtime: server-side apply with
// one field owner and no-op detection, filtered caches, watch mappings, and reads that distinguish
// errors from absence.
//
// It contains no policy and no Ceph or CSI types, and writes only when explicitly asked to.
package kube

const (
	// FieldOwner is the one field manager of the operator.
	FieldOwner = "castellan"

	// AppliedHash is the annotation with the hash of the last applied configuration. It detects
	// removed fields, which comparing desired fields with live ones cannot.
	AppliedHash = "castellan.ceph.io/applied-hash"

	// OwnedLabel is set, with the value "true", on every object that is applied or
	// created. Caches of Secrets, ConfigMaps and other common kinds select by it. It
	// is never part of a pod template, so it restarts nothing.
	OwnedLabel = "castellan.ceph.io/owned"

	// SkipLabel on any object, whatever its value, means: write nothing to it.
	SkipLabel = "ceph.rook.io/do-not-reconcile"

	// LegacySkipLabel is the same in its old form; it needs the value "true".
	LegacySkipLabel = "do_not_reconcile"
)
