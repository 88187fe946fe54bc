// Package fencing moves the volumes of a lost node without corrupting them.
//
// It follows one rule: a volume has one writer. The operator releases a volume only when Ceph shows no writer of it on
// that node outside the blocklist. To release is to set the taint node.kubernetes.io/out-of-service, on which Kubernetes
// deletes the node's pods and detaches its volumes. Mons and OSDs tolerate the taint, because a fence concerns only clients.
// If someone else releases a volume that is still mounted (isReleased), the operator blocklists the node at once, which
// needs no setting and no permission on Nodes.
//
// A node's addresses as Ceph sees them are not those in its Node: a storage network, a pod bridge or a tunnel
// can each give it another. Ceph forgets which volume a dead client had, so Recorder notes each node's addresses
// while the node is healthy. Controller adds those that Ceph still shows, and fences them all:
//
//	look up the writers -> save the fence -> blocklist -> look up again -> confirm -> fail over mgr and MDSs -> taint
//
// It lifts the fence in the order entries, taint, record, once the machine has rebooted or on request. If another
// machine or a daemon inherits an address, the user has declared the machine gone (gone.go), or the node is back in service
// and has unmounted its old volumes, entries for the old clients replace those for the addresses.
//
// Terms used in this package:
//   - A node is lost if its kubelet is unreachable. A node that is merely NotReady is not lost.
//   - A client is one connection to Ceph, identified by an address and a nonce. A writer is a client that has a volume mounted.
//   - An entry is an item in Ceph's blocklist. It covers either all clients at an address, or a single client.
//   - A node's record is the ConfigMap in which Recorder keeps the node's addresses and clients (type nodeClients).
//   - A node's fence is the entries for its addresses, together with a ConfigMap that lists them (type fence).
//   - A lookup asks Ceph which clients have one volume mounted.
//   - An address is unassigned if a kernel client is connected from it, but no node is known to have it.
//
// Nodes are not trusted. What they report about themselves, to Kubernetes or to Ceph, can prevent a fence, but an
// address that is also known for another node is never blocklisted.
package fencing
