package cephtest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
)

type mdsDaemon struct {
	name, version, join string
	host                string
	gid                 int
	fs                  string // "" for a standby
	rank                int
	replay              bool
}

type filesystem struct {
	id       int
	name     string
	metadata string
	data     []string
	maxMDS   int
	joinable bool
	replay   bool
	standbys int
	failed   bool
	// downFrom is maxMDS before the latest "down true", or 0.
	downFrom int
	// ranks is the number of ranks that were created and not stopped.
	ranks   int
	files   map[string]*inode
	inodes  int
	clients []string
	mirror  mirrorState
}

type fsState struct {
	epoch   int
	nextID  int
	nextGID int
	list    []*filesystem
	mds     []*mdsDaemon
}

func (c *Cluster) initFS() { c.fs = fsState{epoch: 1, nextID: 1, nextGID: 5000} }

// BootMDS starts an MDS that prefers a file system ("" for any).
func (c *Cluster) BootMDS(name, join string, opts ...DaemonOption) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fs.mds = slices.DeleteFunc(c.fs.mds, func(m *mdsDaemon) bool { return m.name == name })
	c.fs.nextGID += 6
	c.fs.mds = append(c.fs.mds, &mdsDaemon{name: name, join: join, version: c.daemon(opts).version, host: c.daemon(opts).host, gid: c.fs.nextGID, rank: -1})
	c.assignMDS()
}

// StopMDS stops an MDS; a standby takes over.
func (c *Cluster) StopMDS(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fs.mds = slices.DeleteFunc(c.fs.mds, func(m *mdsDaemon) bool { return m.name == name })
	c.assignMDS()
}

func (c *Cluster) tickFS() {}

func (c *Cluster) findFS(name string) *filesystem {
	for _, f := range c.fs.list {
		if f.name == name {
			return f
		}
	}
	return nil
}

// assignMDS assigns the best standby to each vacant rank.
func (c *Cluster) assignMDS() {
	c.fs.epoch++
	for _, m := range c.fs.mds {
		f := c.findFS(m.fs)
		if m.fs != "" && (f == nil || f.failed || m.rank >= f.maxMDS || m.replay && !f.replay) {
			m.fs, m.rank, m.replay = "", -1, false
		}
	}
	pick := func(fs string) *mdsDaemon {
		var any *mdsDaemon
		for _, m := range c.fs.mds {
			if m.fs != "" {
				continue
			}
			if m.join == fs {
				return m
			}
			if m.join == "" && any == nil {
				any = m
			}
		}
		return any
	}
	for _, f := range c.fs.list {
		if f.failed || !f.joinable {
			continue
		}
		f.ranks = min(f.ranks, f.maxMDS)
		for rank := range f.maxMDS {
			if m := cmp.Or(c.holder(f.name, rank), c.follower(f.name, rank), pick(f.name)); m != nil {
				m.fs, m.rank, m.replay = f.name, rank, false
				f.ranks = max(f.ranks, rank+1)
			}
		}
		for rank := 0; f.replay && rank < f.ranks; rank++ {
			if m := cmp.Or(c.follower(f.name, rank), pick(f.name)); m != nil {
				m.fs, m.rank, m.replay = f.name, rank, true
			}
		}
	}
}

func (c *Cluster) holder(fs string, rank int) *mdsDaemon {
	for _, m := range c.fs.mds {
		if m.fs == fs && m.rank == rank && !m.replay {
			return m
		}
	}
	return nil
}

func (c *Cluster) follower(fs string, rank int) *mdsDaemon {
	for _, m := range c.fs.mds {
		if m.fs == fs && m.rank == rank && m.replay {
			return m
		}
	}
	return nil
}

// serving reports whether every rank of a file system has a daemon.
func (c *Cluster) serving(f *filesystem) bool {
	for rank := range f.ranks {
		if c.holder(f.name, rank) == nil {
			return false
		}
	}
	return f.ranks > 0
}

// guarded reports whether Ceph demands confirmation of a command because an MDS is behind.
func (c *Cluster) guarded(a args) bool {
	_, trim := c.health["MDS_TRIM"]
	_, cache := c.health["MDS_CACHE_OVERSIZED"]
	return (trim || cache) && !a.yes("yes_i_really_mean_it")
}

func (c *Cluster) mdsJSON(m *mdsDaemon) obj {
	state := "up:standby"
	if m.replay {
		state = "up:standby-replay"
	} else if m.fs != "" {
		state = "up:active"
	}
	join := -1
	if f := c.findFS(m.join); f != nil {
		join = f.id
	}
	return obj{"gid": m.gid, "name": m.name, "rank": m.rank, "incarnation": 1, "state": state, "state_seq": 1,
		"addr": fmt.Sprintf("10.0.2.1:6800/%d", m.gid), "join_fscid": join,
		"addrs": ceph.Addrs{Vec: []ceph.Addr{{Type: "v2", Addr: "10.0.2.1:6800", Nonce: uint32(m.gid)}}}}
}

func (c *Cluster) fsJSON(f *filesystem) obj {
	up, info, in := obj{}, obj{}, []int{}
	failed := []int{}
	for rank := range f.ranks {
		in = append(in, rank)
		m := c.holder(f.name, rank)
		if m == nil {
			failed = append(failed, rank)
			continue
		}
		up[fmt.Sprintf("mds_%d", rank)] = m.gid
	}
	for _, m := range c.fs.mds {
		if m.fs == f.name {
			info[fmt.Sprintf("gid_%d", m.gid)] = c.mdsJSON(m)
		}
	}
	data := []int{}
	for _, d := range f.data {
		if p := c.findPool(d); p != nil {
			data = append(data, p.id)
		}
	}
	stopped := []int{}
	for rank := f.ranks; rank < f.downFrom; rank++ {
		stopped = append(stopped, rank)
	}
	meta := -1
	if p := c.findPool(f.metadata); p != nil {
		meta = p.id
	}
	return obj{"id": f.id, "mirror_info": f.mirror.info(), "mdsmap": obj{"epoch": c.fs.epoch, "fs_name": f.name, "enabled": true, "max_mds": f.maxMDS,
		"in": in, "up": up, "failed": failed, "damaged": []int{}, "stopped": stopped, "info": info, "data_pools": data,
		"metadata_pool": meta, "standby_count_wanted": f.standbys,
		"flags_state": obj{"joinable": f.joinable, "allow_standby_replay": f.replay, "allow_snaps": true}}}
}

func (c *Cluster) fsSummary() obj {
	s := obj{"epoch": c.fs.epoch, "btime": stamp(c.now), "by_rank": []obj{}}
	up, maxMDS, standby := 0, 0, 0
	for _, f := range c.fs.list {
		maxMDS += f.maxMDS
	}
	for _, m := range c.fs.mds {
		if m.fs == "" {
			standby++
		} else if !m.replay {
			up++
		}
	}
	if len(c.fs.list) > 0 {
		s["id"], s["up"], s["in"], s["max"] = c.fs.list[0].id, up, up, maxMDS
	}
	s["up:standby"] = standby
	return s
}

func fsCommands() map[string]*spec {
	withFS := func(f func(*Cluster, *filesystem, args) reply) func(*Cluster, args) reply {
		return func(c *Cluster, a args) reply {
			x := c.findFS(a.str("fs_name"))
			if x == nil {
				return fail(syscall.ENOENT, "filesystem '%s' not found", a.str("fs_name"))
			}
			r := f(c, x, a)
			c.assignMDS()
			return r
		}
	}
	return map[string]*spec{
		"fs ls": entry(0, "", func(c *Cluster, _ args) reply {
			out := []obj{}
			for _, f := range c.fs.list {
				m := c.fsJSON(f)["mdsmap"].(obj)
				out = append(out, obj{"name": f.name, "metadata_pool": f.metadata, "metadata_pool_id": m["metadata_pool"],
					"data_pool_ids": m["data_pools"], "data_pools": f.data})
			}
			return jsonReply(out)
		}),
		"fs dump": entry(0, "epoch:int?", func(c *Cluster, _ args) reply {
			list, standbys := []obj{}, []obj{}
			for _, f := range c.fs.list {
				list = append(list, c.fsJSON(f))
			}
			for _, m := range c.fs.mds {
				if m.fs == "" {
					standbys = append(standbys, c.mdsJSON(m))
				}
			}
			def := -1
			if len(c.fs.list) > 0 {
				def = c.fs.list[0].id
			}
			r := jsonReply(obj{"epoch": c.fs.epoch, "default_fscid": def, "standbys": standbys, "filesystems": list})
			r.status = fmt.Sprintf("dumped fsmap epoch %d", c.fs.epoch)
			return r
		}),
		"fs get": entry(0, "fs_name:str", func(c *Cluster, a args) reply {
			f := c.findFS(a.str("fs_name"))
			if f == nil {
				return fail(syscall.ENOENT, "filesystem '%s' not found", a.str("fs_name"))
			}
			return jsonReply(c.fsJSON(f))
		}),
		"fs new": entry(rw, "fs_name:str metadata:str data:str force:bool? allow_dangerous_metadata_overlay:bool? fscid:int? recover:bool?", (*Cluster).fsNew),
		"fs set": entry(rw, "fs_name:str var:str val:str yes_i_really_mean_it:bool?", withFS(func(c *Cluster, f *filesystem, a args) reply {
			n, err := strconv.Atoi(a.str("val"))
			truth := a.str("val") == "true" || a.str("val") == "1"
			switch a.str("var") {
			case "max_mds":
				if err != nil || n < 1 {
					return fail(syscall.EINVAL, "You must specify at least one MDS")
				}
				if c.guarded(a) {
					return fail(syscall.EPERM, "One or more file system health warnings are present")
				}
				f.maxMDS, f.joinable, f.failed = n, true, false
			case "standby_count_wanted":
				if err != nil {
					return fail(syscall.EINVAL, "standby_count_wanted requires an integer value")
				}
				f.standbys = n
			case "allow_standby_replay":
				f.replay = truth
			case "down":
				if !truth {
					f.maxMDS = max(f.downFrom, 1)
				} else if f.maxMDS > 0 {
					f.downFrom, f.maxMDS = f.maxMDS, 0
				}
			case "joinable":
				f.joinable = truth
				if truth {
					f.failed = false
				}
			case "session_timeout", "session_autoclose", "max_file_size", "allow_new_snaps", "balancer",
				"refuse_client_session", "max_xattr_size", "bal_rank_mask", "balance_automate", "refuse_standby_for_another_fs":
			default:
				return fail(syscall.EINVAL, "unknown variable %s", a.str("var"))
			}
			return reply{}
		})),
		"fs add_data_pool": entry(rw, "fs_name:str pool:str", withFS(func(c *Cluster, f *filesystem, a args) reply {
			p := c.findPool(a.str("pool"))
			if p == nil {
				return fail(syscall.ENOENT, "pool '%s' does not exist", a.str("pool"))
			}
			if len(p.apps["cephfs"]) > 0 {
				return fail(syscall.EINVAL, "RADOS pool '%s' is already used by filesystem '%s' as a 'data' pool for application 'cephfs'", p.name, f.name)
			}
			if p.fs != "" {
				return fail(syscall.EINVAL, "pool '%s' (id '%d') has a non-CephFS application enabled or is in use", p.name, p.id)
			}
			p.fs = f.name
			p.apps["cephfs"] = map[string]string{"data": f.name}
			f.data = append(f.data, p.name)
			return done("added data pool %d to fsmap", p.id)
		})),
		"fs rm_data_pool": entry(rw, "fs_name:str pool:str", withFS(func(c *Cluster, f *filesystem, a args) reply {
			switch i := slices.Index(f.data, a.str("pool")); {
			case i == 0:
				return fail(syscall.EINVAL, "cannot remove default data pool")
			case i > 0:
				c.findPool(f.data[i]).fs = ""
				f.data = slices.Delete(f.data, i, i+1)
			}
			return reply{}
		})),
		"osd pool application rm": entry(rw, "pool:str app:str key:str", func(c *Cluster, a args) reply {
			p := c.findPool(a.str("pool"))
			if p == nil {
				return fail(syscall.ENOENT, "unrecognized pool '%s'", a.str("pool"))
			}
			delete(p.apps[a.str("app")], a.str("key"))
			return reply{}
		}),
		"mds metadata": entry(0, "", func(c *Cluster, _ args) reply {
			out := []obj{}
			for _, m := range c.fs.mds {
				out = append(out, obj{"name": m.name, "ceph_version": versionLine(m.version), "hostname": m.host})
			}
			return jsonReply(out)
		}),
		"fs fail": entry(rw, "fs_name:str yes_i_really_mean_it:bool?", withFS(func(_ *Cluster, f *filesystem, _ args) reply {
			f.failed, f.joinable = true, false
			return done("%s marked not joinable; MDS cannot join the cluster. All MDS ranks marked failed.", f.name)
		})),
		"fs rm": entry(rw, "fs_name:str yes_i_really_mean_it:bool?", func(c *Cluster, a args) reply {
			f := c.findFS(a.str("fs_name"))
			switch {
			case f == nil:
				return done("filesystem '%s' does not exist", a.str("fs_name"))
			case c.holder(f.name, 0) != nil:
				return fail(syscall.EINVAL, "all MDS daemons must be inactive/failed before removing filesystem. See `ceph fs fail`.")
			case !a.yes("yes_i_really_mean_it"):
				return fail(syscall.EPERM, "this is a DESTRUCTIVE operation and will make data in your filesystem permanently inaccessible. "+
					" Add --yes-i-really-mean-it if you are sure you wish to continue.")
			}
			c.fs.list = slices.DeleteFunc(c.fs.list, func(x *filesystem) bool { return x == f })
			for _, p := range c.pools {
				if p.fs == f.name {
					p.fs = ""
				}
			}
			c.assignMDS()
			return reply{}
		}),
		"mds fail": entry(rw, "role_or_gid:str yes_i_really_mean_it:bool?", func(c *Cluster, a args) reply {
			who := a.str("role_or_gid")
			for _, m := range c.fs.mds {
				if m.name == who || fmt.Sprint(m.gid) == who || fmt.Sprintf("%s:%d", m.fs, m.rank) == who {
					if c.guarded(a) {
						return fail(syscall.EPERM, "MDS has one of two health warnings which could extend recovery: MDS_TRIM or MDS_CACHE_OVERSIZED")
					}
					// The daemon respawns as a standby with a new gid.
					gid := m.gid
					c.fs.nextGID += 6
					m.fs, m.rank, m.replay, m.gid = "", -1, false, c.fs.nextGID
					c.fs.mds = append(slices.DeleteFunc(c.fs.mds, func(x *mdsDaemon) bool { return x == m }), m)
					c.assignMDS()
					return done("failed mds gid %d", gid)
				}
			}
			return done("MDS named '%s' does not exist, or is not up", who)
		}),
	}
}

func (c *Cluster) fsNew(a args) reply {
	name := a.str("fs_name")
	meta, data := c.findPool(a.str("metadata")), c.findPool(a.str("data"))
	if meta == nil {
		return fail(syscall.ENOENT, "pool '%s' does not exist", a.str("metadata"))
	}
	if data == nil {
		return fail(syscall.ENOENT, "pool '%s' does not exist", a.str("data"))
	}
	if f := c.findFS(name); f != nil {
		if f.metadata == meta.name && f.data[0] == data.name {
			return done("filesystem '%s' already exists", name)
		}
		return fail(syscall.EINVAL, "filesystem already exists with name '%s'", name)
	}
	if meta.objects > 0 && !a.yes("force") {
		return fail(syscall.EINVAL, "pool '%s' already contains some objects. Use an empty pool instead.", meta.name)
	}
	if meta.erasure {
		return fail(syscall.EINVAL, "pool '%s' (id '%d') is an erasure-coded pool. Use of EC pools for CephFS metadata is not permitted", meta.name, meta.id)
	}
	if data.erasure && !a.yes("force") {
		return fail(syscall.EINVAL,
			"pool '%s' (id '%d') is an erasure-coded pool. Use of an EC pool for the default data pool is discouraged; use --force to override", data.name, data.id)
	}
	if meta.fs != "" || data.fs != "" {
		return fail(syscall.EINVAL, "pool is already in use by another file system")
	}
	f := &filesystem{id: c.fs.nextID, name: name, metadata: meta.name, data: []string{data.name}, maxMDS: 1, joinable: true}
	f.files = map[string]*inode{}
	f.mkdirAll("/")
	c.fs.nextID++
	meta.fs, data.fs = name, name
	meta.apps["cephfs"] = map[string]string{"metadata": name}
	data.apps["cephfs"] = map[string]string{"data": name}
	c.fs.list = append(c.fs.list, f)
	c.assignMDS()
	return done("new fs with metadata pool %d and data pool %d", meta.id, data.id)
}
