package wire

// Zap asks a node to remove a purged OSD's LVs from a shared device. An LV is removed only if its
// uuid, tags and header all match the OSD, and the OSD is not in the current OSD map.
type Zap struct {
	OSD  int    `json:"osd"`
	UUID string `json:"uuid"`
	LVs  []LV   `json:"lvs,omitempty"`
	// FSID and MonHost identify the cluster to query. Without them, only LVs tagged with exactly
	// UUID are removed.
	FSID    string `json:"fsid,omitempty"`
	MonHost string `json:"monHost,omitempty"`
}
