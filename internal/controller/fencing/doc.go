// Package fencing moves the volumes of a lost node without corrupting them.
//
// It follows one rule: a volume is released only when Ceph shows no writer of it on that node outside the blocklist.
// To release is to set the taint node.kubernetes.io/out-of-service, on which Kubernetes deletes the node's pods and
// detaches its volumes. Mons and OSDs tolerate the taint, because a fence concerns only clients.
//
// A node's addresses as Ceph sees them are not those in its Node: a storage network, a pod bridge or a tunnel
// can each give it another. Ceph forgets which volume a dead client had, so Recorder notes each node's addresses
// while the node is healthy. Controller adds those that Ceph still shows, and fences them all:
//
//	look up the writers -> save the fence -> blocklist -> look up again -> confirm -> fail over mgr and MDSs -> taint
//
// It lifts the fence in the order entries, taint, record, once the machine has rebooted or on request. If another
// machine inherits an address, or the user has declared the machine gone (gone.go), entries for the old clients
// replace those for the addresses.
//
// Nodes are not trusted. What they report about themselves, to Kubernetes or to Ceph, can prevent a fence, but an
// address that is also known for another node is never blocklisted.
package fencing
