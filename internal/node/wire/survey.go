package wire

// Survey is what castellan-node survey finds of a cluster that Kubernetes has forgotten.
type Survey struct {
	Stores []FoundStore
	// OSDs are those of the cluster that was asked for.
	OSDs []OSD
	// MonKeys has the key of "mon." beside each store, by the mon's ID. It is secret, and set only for AllClusters.
	MonKeys map[string]string
}

// AllClusters takes the place of an fsid in a survey that has no backup to go by.
const AllClusters = "all"

// FoundStore describes the store of a mon of any cluster.
type FoundStore struct {
	ID string
	// InUse means that a running mon has it open. Problem says why it is unreadable. With either, the rest is empty,
	// except for the FSID of a store that is in use.
	InUse   bool
	Problem string
	FSID    string
	// Members are the mons of its monmap, and Release the oldest major version of Ceph that may open it.
	Members []string
	Release int
	// Epoch is that of its newest OSD map, and Version its last Paxos version, which a rebuild resets.
	Epoch, Version uint64
	// Address is the mon's in its monmap, with the port of msgr1 if it has one. It is "" for a mon that was removed.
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
