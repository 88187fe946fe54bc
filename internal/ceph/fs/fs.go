// Package fs provides the commands for CephFS file systems and their MDS daemons. It must not
// remove a file system's pools; use package pool for that.
package fs

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends file system commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// FS is one line of `fs ls`.
type FS struct {
	Name           string   `json:"name"`
	MetadataPool   string   `json:"metadata_pool"`
	MetadataPoolID int      `json:"metadata_pool_id"`
	DataPools      []string `json:"data_pools"`
	DataPoolIDs    []int    `json:"data_pool_ids"`
}

// List reads the file systems.
func (c Client) List(ctx context.Context) ([]FS, error) {
	return ceph.MonJSON[[]FS](ctx, c.c, ceph.Query("fs ls"))
}

// MDS is one daemon of an MDS map.
type MDS struct {
	GID  ceph.GID `json:"gid"`
	Name string   `json:"name"`
	// Rank is -1 for a standby.
	Rank int `json:"rank"`
	// State is up:active, up:standby, up:standby-replay, up:replay, ...
	State string     `json:"state"`
	Addrs ceph.Addrs `json:"addrs"`
	// JoinFSCID is the file system it prefers, -1 for none.
	JoinFSCID int `json:"join_fscid"`
	// LaggySince is set for a daemon that stopped sending beacons and has no replacement.
	LaggySince string `json:"laggy_since"`
	// FS is the file system that the daemon serves or follows. Only Map.Daemons sets it.
	FS string `json:"-"`
}

// Values of MDS.State.
const (
	Active        = "up:active"
	Standby       = "up:standby"
	StandbyReplay = "up:standby-replay"
)

// Application is the application tag of CephFS pools.
const Application = "cephfs"

// MDSMap is the part of a file system's MDS map that is used.
type MDSMap struct {
	Epoch              int                 `json:"epoch"`
	FSName             string              `json:"fs_name"`
	Enabled            bool                `json:"enabled"`
	MaxMDS             int                 `json:"max_mds"`
	In                 []int               `json:"in"`
	Up                 map[string]ceph.GID `json:"up"`
	Failed             []int               `json:"failed"`
	Damaged            []int               `json:"damaged"`
	Stopped            []int               `json:"stopped"`
	Info               map[string]MDS      `json:"info"`
	DataPools          []int               `json:"data_pools"`
	MetadataPool       int                 `json:"metadata_pool"`
	StandbyCountWanted int                 `json:"standby_count_wanted"`
	FlagsState         map[string]bool     `json:"flags_state"`
}

// Filesystem is one file system with its map.
type Filesystem struct {
	ID     int    `json:"id"`
	MDSMap MDSMap `json:"mdsmap"`
	// Mirror is nil unless mirroring is enabled.
	Mirror *MirrorInfo `json:"mirror_info,omitempty"`
}

// Map is the whole FS map.
type Map struct {
	Epoch        int          `json:"epoch"`
	DefaultFSCID int          `json:"default_fscid"`
	Standbys     []MDS        `json:"standbys"`
	Filesystems  []Filesystem `json:"filesystems"`
}

// Dump reads the whole FS map.
func (c Client) Dump(ctx context.Context) (Map, error) {
	m, err := ceph.MonJSON[Map](ctx, c.c, ceph.Query("fs dump"))
	if err == nil && m.Filesystems == nil {
		err = &ceph.DecodeError{Prefix: "fs dump", Err: errors.New("no list of filesystems")}
	}
	return m, err
}

// Get reads one file system. ENOENT: no such file system.
func (c Client) Get(ctx context.Context, name string) (Filesystem, error) {
	return ceph.MonJSON[Filesystem](ctx, c.c, ceph.Query("fs get", "fs_name", name))
}

// Versions returns the version line of each MDS, by name.
func (c Client) Versions(ctx context.Context) (map[string]string, error) {
	list, err := ceph.MonJSON[[]struct {
		Name    string `json:"name"`
		Version string `json:"ceph_version"`
	}](ctx, c.c, ceph.Query("mds metadata"))
	versions := map[string]string{}
	for _, m := range list {
		versions[m.Name] = m.Version
	}
	return versions, err
}

// Create creates a file system on two pools. It is idempotent. ENOENT: no such pool; EINVAL: there
// is one with other pools, or a pool is unsuitable (in use, not empty, erasure coded).
//
// Do not use the command's "set" argument: with refuse_standby_for_another_fs it crashes a 20.2.4 mon.
func Create(name, metadataPool, dataPool string) ceph.Change {
	return ceph.Change{What: "creating filesystem " + name, Command: ceph.Cmd("fs new", "fs_name", name, "metadata", metadataPool, "data", dataPool)}
}

// Recover creates a file system with a given ID over pools that hold one already. Unlike after Create,
// the first MDS does not write an empty file system over the metadata.
func Recover(name, metadataPool, dataPool string, id int64) ceph.Change {
	cmd := Create(name, metadataPool, dataPool).Command
	cmd.Args["recover"] = true
	cmd.Args["force"] = true
	cmd.Args["fscid"] = id
	return ceph.Change{What: "recovering filesystem " + name, Command: cmd}
}

// Set sets one property, e.g. allow_standby_replay, joinable, standby_count_wanted. Setting "down" to true makes the ranks
// flush their journals and stop, and Ceph remembers max_mds until "down" is false again. ENOENT: no such file system;
// EINVAL: invalid value.
func Set(name, property string, value any) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("setting %s of filesystem %s to %v", property, name, value),
		Command: ceph.Cmd("fs set", "fs_name", name, "var", property, "val", fmt.Sprint(value))}
}

// SetRanks sets max_mds, which also makes the file system joinable. EPERM: an MDS has a health
// warning and force is false.
func SetRanks(name string, ranks int, force bool) ceph.Change {
	change := Set(name, "max_mds", ranks)
	change.Command.Args["yes_i_really_mean_it"] = force
	return change
}

// AddDataPool attaches a pool. ENOENT: no such pool or file system; EINVAL: it is tagged as a pool
// of this or another file system.
func AddDataPool(name, pool string) ceph.Change {
	return ceph.Change{What: "attaching pool " + pool + " to filesystem " + name, Command: ceph.Cmd("fs add_data_pool", "fs_name", name, "pool", pool)}
}

// RemoveDataPool detaches a pool, even if files use it. EINVAL: it is the default data pool.
func RemoveDataPool(name, pool string) ceph.Change {
	return ceph.Change{What: "detaching pool " + pool + " from filesystem " + name, Command: ceph.Cmd("fs rm_data_pool", "fs_name", name, "pool", pool)}
}

// UntagDataPool removes the tag that RemoveDataPool leaves behind and that makes AddDataPool fail.
// Clients lose access to a pool without the tag.
func UntagDataPool(pool string) ceph.Change {
	return ceph.Change{What: "untagging pool " + pool, Command: ceph.Cmd("osd pool application rm", "pool", pool, "app", Application, "key", "data")}
}

// Fail takes all ranks of a file system down and makes it not joinable. ENOENT: no such file system.
func Fail(name string) ceph.Change {
	return ceph.Change{What: "stopping filesystem " + name, Command: ceph.Cmd("fs fail", "fs_name", name, "yes_i_really_mean_it", true)}
}

// Remove removes a file system, not its pools. It succeeds if the target does not exist. EINVAL:
// ranks are still up (see Fail).
func Remove(name string) ceph.Change {
	return ceph.Change{What: "removing filesystem " + name, Command: ceph.Cmd("fs rm", "fs_name", name, "yes_i_really_mean_it", true)}
}

// FailMDS hands a daemon's rank to a standby. The daemon returns as a standby with a new GID, so
// repeating the command has no effect. EPERM: it reports MDS_TRIM or MDS_CACHE_OVERSIZED and force
// is false.
func FailMDS(m MDS, force bool) ceph.Change {
	who := fmt.Sprint(m.GID)
	if m.GID > math.MaxInt64 {
		who = m.Name // the mons parse a GID as a signed number
	}
	return ceph.Change{What: fmt.Sprintf("failing rank %d over from mds.%s", m.Rank, m.Name),
		Command: ceph.Cmd("mds fail", "role_or_gid", who, "yes_i_really_mean_it", force)}
}

// Find returns a file system by name, or nil.
func (m Map) Find(name string) *Filesystem {
	for i := range m.Filesystems {
		if m.Filesystems[i].MDSMap.FSName == name {
			return &m.Filesystems[i]
		}
	}
	return nil
}

// Daemons returns all daemons by name.
func (m Map) Daemons() map[string]MDS {
	all := map[string]MDS{}
	for _, d := range m.Standbys {
		all[d.Name] = d
	}
	for _, f := range m.Filesystems {
		for _, d := range f.MDSMap.Info {
			d.FS = f.MDSMap.FSName
			all[d.Name] = d
		}
	}
	return all
}

// Up reports whether the daemon is in the map and sends beacons.
func (d MDS) Up() bool { return d.State != "" && d.LaggySince == "" }

// HoldsRank reports whether stopping the daemon leaves a rank vacant.
func (d MDS) HoldsRank() bool { return d.State != "" && d.State != Standby && d.State != StandbyReplay }

// Serving reports whether there are ranks and all are active.
func (m MDSMap) Serving() bool {
	for _, rank := range m.In {
		if d, _ := m.Rank(rank); d.State != Active || !d.Up() {
			return false
		}
	}
	return len(m.In) > 0
}

// Offline reports whether the file system was stopped on purpose, by `fs fail` or `fs set down`.
func (m MDSMap) Offline() bool { return !m.FlagsState["joinable"] || m.MaxMDS == 0 }

// StandbyReplay reports whether standbys follow the ranks' journals.
func (m MDSMap) StandbyReplay() bool { return m.FlagsState["allow_standby_replay"] }

// NeverServed reports whether no rank has ever been active.
func (m MDSMap) NeverServed() bool {
	first, _ := m.Rank(0)
	oneRankCreating := len(m.In) == 1 && first.State == "up:creating"
	return len(m.Stopped)+len(m.Damaged) == 0 && (len(m.In) == 0 || oneRankCreating)
}

// Rank returns the daemon that holds a rank.
func (m MDSMap) Rank(rank int) (MDS, bool) {
	gid, ok := m.Up[fmt.Sprintf("mds_%d", rank)]
	if !ok {
		return MDS{}, false
	}
	d, ok := m.Info[fmt.Sprintf("gid_%d", gid)]
	return d, ok
}
