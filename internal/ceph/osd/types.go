package osd

import (
	"slices"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Map is the part of the OSD map that is used.
type Map struct {
	Epoch             int      `json:"epoch"`
	FSID              string   `json:"fsid"`
	FlagsSet          []string `json:"flags_set"`
	FullRatio         float64  `json:"full_ratio"`
	BackfillfullRatio float64  `json:"backfillfull_ratio"`
	NearfullRatio     float64  `json:"nearfull_ratio"`
	MaxOSD            int      `json:"max_osd"`
	// RequireOSDRelease is the name of the oldest release an OSD may run.
	RequireOSDRelease      string `json:"require_osd_release"`
	RequireMinCompatClient string `json:"require_min_compat_client"`
	Pools                  []Pool `json:"pools"`
	OSDs                   []OSD  `json:"osds"`
	// Histories has an entry for each of OSDs.
	Histories []History `json:"osd_xinfo"`
	// CrushNodeFlags and DeviceClassFlags are flags (noout, noup, ...) set on
	// CRUSH nodes and device classes by SetGroup.
	CrushNodeFlags   map[string][]string `json:"crush_node_flags"`
	DeviceClassFlags map[string][]string `json:"device_class_flags"`
	// Blocklist maps client addresses to the time their entry ends.
	Blocklist           map[string]string            `json:"blocklist"`
	ErasureCodeProfiles map[string]map[string]string `json:"erasure_code_profiles"`
	StretchMode         Stretch                      `json:"stretch_mode"`
}

// History is what the mons remember of an OSD's outages.
type History struct {
	ID int `json:"osd"`
	// DownStamp is when the OSD was last marked down, or "0.000000" if it never was.
	DownStamp string `json:"down_stamp"`
	// LaggyProbability, from 0 to 1, rises to at least 0.3 when an OSD comes up again without a restart.
	// Each restart lowers it by 30%.
	LaggyProbability float64 `json:"laggy_probability"`
}

// MarkedDown returns DownStamp, or zero if the OSD was never marked down.
func (h History) MarkedDown() time.Time {
	at, _ := time.Parse("2006-01-02T15:04:05.999999-0700", h.DownStamp)
	return at
}

// Laggy reports whether the OSD has come up without a restart: the last time, or repeatedly before that.
func (h History) Laggy() bool { return h.LaggyProbability > 0.29 }

// History returns the history of an OSD, which is empty if the OSD does not exist.
func (m Map) History(id int) History {
	if i := slices.IndexFunc(m.Histories, func(h History) bool { return h.ID == id }); i >= 0 {
		return m.Histories[i]
	}
	return History{}
}

// Stretch is the stretch state of the OSD map.
type Stretch struct {
	Enabled    bool `json:"stretch_mode_enabled"`
	Degraded   int  `json:"degraded_stretch_mode"`
	Recovering int  `json:"recovering_stretch_mode"`
	// BucketType is the ID of the zones' CRUSH type.
	BucketType int `json:"stretch_mode_bucket"`
}

// IDsWhere returns the IDs of the OSDs that match, in the order of the map.
func (m Map) IDsWhere(matches func(OSD) bool) []int {
	var ids []int
	for _, o := range m.OSDs {
		if matches(o) {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// Find returns the OSD of that id; false when the id does not exist.
func (m Map) Find(id int) (OSD, bool) {
	// Ceph sorts the OSDs by ID, and callers look up every OSD, so try a binary search. The scan covers an unsorted list.
	if i, found := slices.BinarySearchFunc(m.OSDs, id, func(o OSD, id int) int { return o.ID - id }); found {
		return m.OSDs[i], true
	}
	for _, o := range m.OSDs {
		if o.ID == id {
			return o, true
		}
	}
	return OSD{}, false
}

// Pool is the part of a pool that placement and diagnosis need; pool.Detail has the rest.
type Pool struct {
	ID        int    `json:"pool"`
	Name      string `json:"pool_name"`
	Size      int    `json:"size"`
	MinSize   int    `json:"min_size"`
	CrushRule int    `json:"crush_rule"`
	PGNum     int    `json:"pg_num"`
	// Type is 1 for replicated and 3 for erasure-coded.
	Type int `json:"type"`
	// ErasureCodeProfile is a key of Map.ErasureCodeProfiles if the pool is erasure-coded.
	ErasureCodeProfile string `json:"erasure_code_profile"`
	// FlagsNames is a list of flags joined by commas: full, full_quota, ...
	FlagsNames string `json:"flags_names"`
	// Applications maps rbd, rgw, cephfs, ... to their metadata.
	Applications map[string]map[string]string `json:"application_metadata"`
	// QuotaBytes is 0 without a quota.
	QuotaBytes int64 `json:"quota_max_bytes"`
	// PeeringBuckets is the number of zones in which a PG needs a replica to be active, or 0 outside
	// stretch mode.
	PeeringBuckets int `json:"peering_crush_bucket_count"`
}

// OSD is one OSD of the map.
type OSD struct {
	ID int `json:"osd"`
	// UUID is the osd fsid, on disk and in the map; all zeros when destroyed.
	UUID string   `json:"uuid"`
	Up   ceph.Bit `json:"up"`
	In   ceph.Bit `json:"in"`
	// Weight is the reweight, 0 (out) to 1. It is not the CRUSH weight.
	Weight          float64    `json:"weight"`
	PrimaryAffinity float64    `json:"primary_affinity"`
	PublicAddrs     ceph.Addrs `json:"public_addrs"`
	ClusterAddrs    ceph.Addrs `json:"cluster_addrs"`
	// UpFrom is the epoch of the last boot, 0 for an OSD that never was up.
	UpFrom int `json:"up_from"`
	// DownAt is the epoch in which it was last marked down, or 0.
	DownAt int `json:"down_at"`
	// State holds flags such as exists, up, new, destroyed, autoout, noout.
	State []string `json:"state"`
}

// Is reports whether a flag is in the OSD's state.
func (o OSD) Is(word string) bool { return slices.Contains(o.State, word) }

// Destroyed reports whether the OSD's keys are gone while its id waits for a
// replacement.
func (o OSD) Destroyed() bool { return o.Is("destroyed") }

// New reports whether the id was claimed by `osd new` and never booted.
func (o OSD) New() bool { return o.Is("new") }

// Tree is the output of `osd tree`.
type Tree struct {
	Nodes []Node `json:"nodes"`
	// Stray are OSDs that are not in the CRUSH map.
	Stray []Node `json:"stray"`
}

// Node is a bucket or an OSD of the tree.
type Node struct {
	// ID is negative for buckets.
	ID          int     `json:"id"`
	Name        string  `json:"name"`
	Type        string  `json:"type"`
	TypeID      int     `json:"type_id"`
	Children    []int   `json:"children,omitempty"`
	DeviceClass string  `json:"device_class,omitempty"`
	CrushWeight float64 `json:"crush_weight,omitempty"`
	// Status is up, down or destroyed; empty for a bucket.
	Status          string   `json:"status,omitempty"`
	Exists          ceph.Bit `json:"exists,omitempty"`
	Reweight        float64  `json:"reweight,omitempty"`
	PrimaryAffinity float64  `json:"primary_affinity,omitempty"`
}

// OSD returns the node of that OSD, in the tree or stray.
func (t Tree) OSD(id int) (Node, bool) {
	for _, list := range [][]Node{t.Nodes, t.Stray} {
		for _, n := range list {
			if n.ID == id && n.Type == "osd" {
				return n, true
			}
		}
	}
	return Node{}, false
}

// Location returns the buckets above an OSD as type to name, e.g. host, rack, root; empty for a
// stray one.
func (t Tree) Location(id int) map[string]string { return location(t.parents(), id) }

// Locations returns the Location of every OSD in the tree, by ID.
func (t Tree) Locations() map[int]map[string]string {
	parents := t.parents()
	all := map[int]map[string]string{}
	for _, n := range t.Nodes {
		if n.Type == "osd" {
			all[n.ID] = location(parents, n.ID)
		}
	}
	return all
}

func (t Tree) parents() map[int]*Node {
	parent := map[int]*Node{}
	for i, n := range t.Nodes {
		for _, child := range n.Children {
			parent[child] = &t.Nodes[i]
		}
	}
	return parent
}

func location(parent map[int]*Node, id int) map[string]string {
	loc := map[string]string{}
	for p, ok := parent[id]; ok; p, ok = parent[p.ID] {
		if _, visited := loc[p.Type]; visited {
			break // guard against cycles
		}
		loc[p.Type] = p.Name
	}
	return loc
}

// Metadata is what an OSD reported about itself when it last booted. That of a
// down OSD is old; that of one that never booted has only the ID.
type Metadata struct {
	ID       int    `json:"id"`
	Hostname string `json:"hostname"`
	// Version is the whole line, Short the number, e.g. "20.2.4".
	Version string `json:"ceph_version"`
	Short   string `json:"ceph_version_short"`
	// Release is the release's name.
	Release string `json:"ceph_release"`
	// Devices are kernel names of the disks below, separated by commas;
	// DeviceIDs is a list of name=value in the same way.
	Devices    string `json:"devices"`
	DeviceIDs  string `json:"device_ids"`
	Rotational string `json:"rotational"`
	BdevPath   string `json:"bluestore_bdev_partition_path"`
	BdevSize   string `json:"bluestore_bdev_size"`
	// DedicatedDB is "1" when BlueFS has its own device.
	DedicatedDB  string `json:"bluefs_dedicated_db"`
	FrontAddr    string `json:"front_addr"`
	BackAddr     string `json:"back_addr"`
	DefaultClass string `json:"default_device_class"`
	CreatedAt    string `json:"created_at"`
}

// Created returns when the OSD's store was made. It is zero for an OSD that is older than Ceph 17.
func (m Metadata) Created() time.Time {
	at, _ := time.Parse(time.RFC3339, m.CreatedAt)
	return at
}

// Usage is the output of `osd df`; sizes in KiB.
type Usage struct {
	Nodes   []NodeUsage  `json:"nodes"`
	Stray   []NodeUsage  `json:"stray"`
	Summary UsageSummary `json:"summary"`
}

// NodeUsage is one OSD's line.
type NodeUsage struct {
	ID          int     `json:"id"`
	Name        string  `json:"name"`
	DeviceClass string  `json:"device_class"`
	CrushWeight float64 `json:"crush_weight"`
	Reweight    float64 `json:"reweight"`
	KB          int64   `json:"kb"`
	KBUsed      int64   `json:"kb_used"`
	KBUsedData  int64   `json:"kb_used_data"`
	KBAvail     int64   `json:"kb_avail"`
	// Utilization is in percent.
	Utilization float64 `json:"utilization"`
	PGs         int     `json:"pgs"`
	Status      string  `json:"status"`
}

// UsageSummary is the sum over the OSDs; sizes in KiB.
type UsageSummary struct {
	TotalKB            int64   `json:"total_kb"`
	AverageUtilization float64 `json:"average_utilization"`
}

// StopAnswer is the output of `osd ok-to-stop`.
type StopAnswer struct {
	OK bool `json:"ok_to_stop"`
	// OSDs is the set the answer is about: those asked for, or more when a
	// maximum was given.
	OSDs     []int `json:"osds"`
	NumOKPGs int   `json:"num_ok_pgs"`
	// BadInactive would become inactive, BadAlready are inactive, Unknown have
	// not been reported by any OSD yet: each makes the answer no.
	BadInactive []string `json:"bad_become_inactive,omitempty"`
	BadAlready  []string `json:"bad_already_inactive,omitempty"`
	Unknown     []string `json:"unknown_pgs,omitempty"`
	OKDegraded  []string `json:"ok_become_degraded,omitempty"`
}

// SafeAnswer is the output of `osd safe-to-destroy`: each id asked for is in exactly one of the
// lists.
type SafeAnswer struct {
	Safe []int `json:"safe_to_destroy"`
	// Active still have PGs mapped to them (EBUSY).
	Active []int `json:"active"`
	// MissingStats are down and their PGs' state is not known (EAGAIN).
	MissingStats []int `json:"missing_stats"`
	// StoredPGs are drained and still hold PG data (EBUSY).
	StoredPGs []int `json:"stored_pgs"`
}

// IsSafe reports whether the id is listed as safe and nowhere else.
func (a SafeAnswer) IsSafe(id int) bool {
	return slices.Contains(a.Safe, id) && !slices.Contains(a.Active, id) &&
		!slices.Contains(a.MissingStats, id) && !slices.Contains(a.StoredPGs, id)
}
