// Package fencing moves the volumes of a lost node without corrupting them.
//
// It follows one rule: a volume is released only after Ceph has blocklisted every address of its node. To
// release is to set the taint node.kubernetes.io/out-of-service, on which Kubernetes deletes the node's pods and
// detaches its volumes.
//
// A node's addresses as Ceph sees them are not those in its Node: a storage network, a pod bridge or a tunnel
// can each give it another. Ceph forgets a dead client within a minute, so Recorder notes the client of every
// attached volume while the node is healthy. Controller then fences from that record:
//
//	save the fence -> blocklist -> confirm -> fail over mgr and MDSs -> taint
//
// It lifts the fence in the order entries, taint, record, once the machine has rebooted or on request.
//
// Nodes are not trusted. What they report about themselves, to Kubernetes or to Ceph, can prevent a fence, but an
// address that is also known for another node is never blocklisted.
package fencing
