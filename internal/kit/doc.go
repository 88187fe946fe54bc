// Package kit is the reconciler shared by all controllers. A controller supplies Observe and pure
// planning functions. kit fetches the object, manages the finalizer, executes the plan as numbered
// effects, writes status and events, and requeues.
//
//	observe (all I/O)  ->  plan (pure)  ->  act (numbered effects)  ->  report (conditions, events)
//
// Only backoff, event deduplication and memos survive between reconciles; every decision is based
// on what Observe read. A reconcile interrupted at any effect is completed by the next one.
//
// An effect is one write: to Kubernetes, to Ceph, or to the status. Effects are numbered so that a
// test can crash the operator at each of them. The primary resource is the object that a controller
// reconciles, such as a CephCluster. Start reading at Controller, Plan and Reconciler.Reconcile.
//
// kit sends no Ceph command and knows no CSI type. Controllers must not write to Kubernetes
// themselves, sleep, or start goroutines that outlive a reconcile.
package kit
