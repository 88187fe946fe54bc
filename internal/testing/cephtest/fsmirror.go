package cephtest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
)

type mirrorState struct {
	// peers is nil while mirroring is disabled.
	peers     map[string]fs.Peer
	dirs      []string
	schedules []fs.Schedule
	retention map[string]fs.Retention
	// inactive has the directories whose schedules the mgr has deactivated.
	inactive []string
}

func (m *mirrorState) info() obj {
	if m.peers == nil {
		return nil
	}
	peers := obj{}
	for uuid, p := range m.peers {
		peers[uuid] = obj{"remote": p}
	}
	return obj{"peers": peers}
}

type mirrorCommand func(*Cluster, *mirrorState, args) reply

func (run mirrorCommand) of(c *Cluster, a args) reply {
	f := c.findFS(a.str("fs_name") + a.str("fs"))
	if f == nil {
		return fail(syscall.EINVAL, "no such file system")
	}
	r := run(c, &f.mirror, a)
	if f.mirror.peers != nil {
		c.storeMirroredDirs(f)
	}
	return r
}

// storeMirroredDirs writes the object in which the mgr keeps the directories. The mirror daemons list themselves there too.
func (c *Cluster) storeMirroredDirs(f *filesystem) {
	omap := map[string][]byte{"instance_4184": nil}
	for _, dir := range f.mirror.dirs {
		omap["dir_map_"+dir] = nil
	}
	c.objects[ceph.Object{Pool: f.metadata, Name: "cephfs_mirror"}] = &object{omap: omap}
}

func fsMirrorCommands() map[string]*spec {
	always := func(flags int, sig string, run mirrorCommand) *spec {
		// The mgr describes the last argument as optional if none has a default.
		return entry(onMgr|flags, strings.TrimSpace("fs_name:str "+sig)+"?", moduleCmd(fs.MirrorModule, run.of))
	}
	mirrored := func(flags int, sig string, run mirrorCommand) *spec {
		return always(flags, sig, func(c *Cluster, m *mirrorState, a args) reply {
			if m.peers == nil {
				return fail(syscall.EINVAL, "filesystem is not mirrored")
			}
			return run(c, m, a)
		})
	}
	return map[string]*spec{
		"fs snapshot mirror enable": always(rw, "", func(_ *Cluster, m *mirrorState, _ args) reply {
			if m.peers == nil {
				m.peers = map[string]fs.Peer{}
			}
			return reply{}
		}),
		"fs snapshot mirror disable": always(rw, "", func(_ *Cluster, m *mirrorState, _ args) reply {
			m.peers = nil
			return reply{}
		}),
		"fs snapshot mirror ls":  mirrored(0, "", func(_ *Cluster, m *mirrorState, _ args) reply { return jsonReply(append([]string{}, m.dirs...)) }),
		"fs snapshot mirror add": mirrored(rw, "path:str", (*Cluster).addMirroredDir),
		"fs snapshot mirror remove": mirrored(rw, "path:str", func(_ *Cluster, m *mirrorState, a args) reply {
			return removeFirst(&m.dirs, func(dir string) bool { return dir == a.str("path") })
		}),
		"fs snapshot mirror peer_bootstrap import": mirrored(rw, "token:str", (*Cluster).addFSPeer),
		"fs snapshot mirror peer_remove": mirrored(rw, "peer_uuid:str", func(c *Cluster, m *mirrorState, a args) reply {
			delete(m.peers, a.str("peer_uuid"))
			delete(c.keys, "cephfs/mirror/peer/"+a.str("fs_name")+"/"+a.str("peer_uuid"))
			return reply{}
		}),
		"fs mirror peer_remove": entry(rw, "fs_name:str uuid:str", mirrorCommand(func(_ *Cluster, m *mirrorState, a args) reply {
			delete(m.peers, a.str("uuid"))
			return reply{}
		}).of),
		"fs snapshot mirror daemon status": entry(onMgr, "", moduleCmd(fs.MirrorModule, func(*Cluster, args) reply { return jsonReply([]obj{}) })),
	}
}

func removeFirst[T any](list *[]T, match func(T) bool) reply {
	i := slices.IndexFunc(*list, match)
	if i < 0 {
		return fail(syscall.ENOENT, "not found")
	}
	*list = slices.Delete(*list, i, i+1)
	return reply{}
}

func (*Cluster) addMirroredDir(m *mirrorState, a args) reply {
	added := a.str("path")
	for _, dir := range m.dirs {
		if dir == added {
			return fail(syscall.EEXIST, "directory %s is already tracked", dir)
		} else if strings.HasPrefix(dir, added+"/") || strings.HasPrefix(added, dir+"/") {
			return fail(syscall.EINVAL, "%s is a subtree or ancestor of tracked path %s", added, dir)
		}
	}
	m.dirs = append(m.dirs, added)
	return reply{}
}

func (c *Cluster) addFSPeer(m *mirrorState, a args) reply {
	t, err := fs.ParseToken([]byte(a.str("token")))
	if err != nil {
		return fail(syscall.EINVAL, "failed to parse token")
	}
	if !slices.Contains(slices.Collect(maps.Values(m.peers)), t.Peer()) {
		uuid := "uuid-" + t.Site
		m.peers[uuid] = t.Peer()
		c.keys["cephfs/mirror/peer/"+a.str("fs_name")+"/"+uuid] = fmt.Sprintf(`{"fsid": %q, "key": %q, "mon_host": %q}`, t.FSID, t.Key.Reveal(), t.MonHost)
	}
	return reply{}
}

func activateSchedules(_ *Cluster, m *mirrorState, a args) reply {
	m.inactive = slices.DeleteFunc(m.inactive, func(dir string) bool { return dir == a.str("path") })
	return reply{}
}

// DeactivateSchedules does what the mgr does to a directory that is missing when a snapshot is due.
func (c *Cluster) DeactivateSchedules(name, dir string) {
	c.withFilesystem(name, func(f *filesystem) { f.mirror.inactive = append(f.mirror.inactive, dir) })
}

func fsScheduleCommands() map[string]*spec {
	command := func(flags int, sig string, run mirrorCommand) *spec {
		return entry(onMgr|flags, "fs:str? "+sig, moduleCmd(fs.ScheduleModule, run.of))
	}
	return map[string]*spec{
		"fs snap-schedule status": command(0, "path:str?", func(_ *Cluster, m *mirrorState, a args) reply {
			list := []fs.ScheduleStatus{}
			for _, s := range m.schedules {
				if s.Path == a.str("path") {
					list = append(list, fs.ScheduleStatus{Schedule: s, Retention: m.retention[s.Path], Active: !slices.Contains(m.inactive, s.Path)})
				}
			}
			return jsonReply(list)
		}),
		"fs snap-schedule activate": entry(onMgr|rw, "path:str fs:str?", moduleCmd(fs.ScheduleModule, mirrorCommand(activateSchedules).of)),
		"fs snap-schedule add":      command(rw, "path:str snap_schedule:str start:str?", (*Cluster).addFSSchedule),
		"fs snap-schedule remove": command(rw, "path:str repeat:str? start:str?", func(_ *Cluster, m *mirrorState, a args) reply {
			return removeFirst(&m.schedules, fs.Schedule{FS: a.str("fs"), Path: a.str("path"), Interval: a.str("repeat"), Start: a.str("start")}.Matches)
		}),
		"fs snap-schedule retention add":    command(rw, "path:str retention_spec_or_period:str", changeRetention(true)),
		"fs snap-schedule retention remove": command(rw, "path:str retention_spec_or_period:str", changeRetention(false)),
	}
}

func (c *Cluster) addFSSchedule(m *mirrorState, a args) reply {
	s := fs.Schedule{
		FS:       a.str("fs"),
		Path:     a.str("path"),
		Interval: a.str("snap_schedule"),
		Start:    cmp.Or(a.str("start"), c.now.Format(time.DateOnly)+"T00:00:00"),
	}
	switch {
	case strings.HasSuffix(s.Interval, "m") && c.optionFor("mgr", fs.MinutesOption) != "true":
		return fail(syscall.ENOENT, "invalid schedule specified - multiplier should be one of h,d,w,M,y")
	case slices.Contains(m.schedules, s):
		return fail(syscall.EEXIST, "Found existing schedule")
	case m.retention == nil:
		m.retention = map[string]fs.Retention{}
	}
	if m.schedules = append(m.schedules, s); m.retention[s.Path] == nil {
		m.retention[s.Path] = fs.Retention{}
	}
	return reply{}
}

func changeRetention(add bool) mirrorCommand {
	return func(c *Cluster, m *mirrorState, a args) reply {
		terms, err := fs.ParseRetention(a.str("retention_spec_or_period"))
		next := maps.Clone(m.retention[a.str("path")])
		if err != nil || next == nil {
			return fail(syscall.ENOENT, "No schedule found, or the retention is invalid")
		}
		for unit, count := range terms {
			switch {
			case add && next[unit] != 0:
				return fail(c.errno(syscall.ENOENT, syscall.EIO), "Retention for %s is already present", unit)
			case add:
				next[unit] = count
			case next[unit] != count:
				return fail(syscall.ENOENT, "Retention for %s: %d was not set", unit, count)
			default:
				delete(next, unit)
			}
		}
		m.retention[a.str("path")] = next
		return reply{}
	}
}
