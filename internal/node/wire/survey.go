package wire

// Survey is what castellan-node survey finds of a cluster that Kubernetes has forgotten.
type Survey struct {
	Stores []FoundStore
	// OSDs are those of the cluster that was asked for.
	OSDs []OSD
}

// FoundStore describes the store of a mon of any cluster.
type FoundStore struct {
	ID string
	// InUse means that a running mon has it open. Problem says why it is unreadable. With either, the rest is empty.
	InUse   bool
	Problem string
	FSID    string
	// Members are the mons of its monmap, and Release the oldest major version of Ceph that may open it.
	Members []string
	Release int
	// Epoch is that of its newest OSD map, and Version its last Paxos version, which a rebuild resets.
	Epoch, Version uint64
}
