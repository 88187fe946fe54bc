package wire

// Survey is what castellan-node survey finds on a node of a cluster whose Kubernetes objects are lost.
type Survey struct {
	Stores []FoundStore
	// OSDs are the node's OSDs that belong to the cluster with the requested fsid.
	OSDs []OSD
	// MonKeys has the key of "mon." beside each store, by the mon's ID. It is secret, and set only for AllClusters.
	MonKeys map[string]string
}

// AllClusters is requested in place of an fsid if there is no backup that names the cluster.
const AllClusters = "all"

// FoundStore describes the store of a mon of any cluster.
type FoundStore struct {
	ID string
	// InUse means that a running mon has the store open. Of the remaining fields, only FSID is then set.
	InUse bool
	// Problem says why the store is unreadable, or is "". With a problem, the remaining fields are empty.
	Problem string
	FSID    string
	// Members are the mons of its monmap, and Release the oldest major version of Ceph that may open it.
	Members []string
	Release int
	// Epoch is the epoch of its newest OSD map, and Version its last Paxos version, which a rebuild resets.
	Epoch, Version uint64
	// Address is the mon's own address in its monmap, with the port of msgr1 if it has one. It is "" for a mon that was
	// removed.
	Address string
	// OSDs are the IDs in its newest OSD map that have booted and are not destroyed.
	OSDs []int
}

// DataDir is what castellan-node find-stores reports of a dataDirHostPath, as its termination message.
type DataDir struct {
	// Stores has the fsid of each mon's store, by the mon's ID. An fsid that cannot be read is "".
	Stores map[string]string `json:"stores,omitempty"`
	// OSDsOf has the fsids of the clusters whose OSDs have run on the node.
	OSDsOf []string `json:"osdsOf,omitempty"`
}
