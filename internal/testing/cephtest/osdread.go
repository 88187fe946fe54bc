package cephtest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph"
)

func (o *osdDaemon) words() []string {
	w := []string{"exists"}
	add := func(yes bool, word string) {
		if yes {
			w = append(w, word)
		}
	}
	add(o.up, "up")
	add(o.autoOut, "autoout")
	add(o.isNew, "new")
	add(o.destroyed, "destroyed")
	for _, f := range []string{"noup", "nodown", "noin", "noout"} {
		add(o.flags[f], f)
	}
	sort.Strings(w)
	return w
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// osdStat starts an epoch if the map has changed without one, so that no command of the fake can forget to.
func (c *Cluster) osdStat(args) reply {
	content := jsonReply(c.osdMapSettings()).out
	for _, id := range sortedIDs(c.osd.byID) {
		content = fmt.Append(content, c.osd.byID[id].mapEntry())
	}
	hash := sha256.Sum256(content)
	if hash != c.osd.published && c.osd.epoch == c.osd.publishedAt {
		c.osd.epoch++
	}
	c.osd.published = hash
	c.osd.publishedAt = c.osd.epoch
	return jsonReply(obj{"epoch": c.osd.epoch, "num_osds": len(c.osd.byID)})
}

// osdEntry is what differs between the OSDs of the map.
type osdEntry struct {
	OSD      int      `json:"osd"`
	UUID     string   `json:"uuid"`
	Up       int      `json:"up"`
	In       int      `json:"in"`
	Weight   float64  `json:"weight"`
	Affinity float64  `json:"primary_affinity"`
	UpFrom   int      `json:"up_from"`
	State    []string `json:"state"`
	booted   bool
}

func (o *osdDaemon) mapEntry() osdEntry {
	return osdEntry{o.id, o.uuid, bit(o.up), bit(o.weight > 0), o.weight, o.affinity, o.upFrom, o.words(), o.booted}
}

// osdInfo is an OSD as Ceph prints it. The operator reads few of the fields, but has to parse them all.
type osdInfo struct {
	osdEntry
	LastCleanBegin int        `json:"last_clean_begin"`
	LastCleanEnd   int        `json:"last_clean_end"`
	UpThru         int        `json:"up_thru"`
	DownAt         int        `json:"down_at"`
	LostAt         int        `json:"lost_at"`
	PublicAddrs    ceph.Addrs `json:"public_addrs"`
	ClusterAddrs   ceph.Addrs `json:"cluster_addrs"`
	BackAddrs      ceph.Addrs `json:"heartbeat_back_addrs"`
	FrontAddrs     ceph.Addrs `json:"heartbeat_front_addrs"`
	PublicAddr     string     `json:"public_addr"`
	ClusterAddr    string     `json:"cluster_addr"`
	BackAddr       string     `json:"heartbeat_back_addr"`
	FrontAddr      string     `json:"heartbeat_front_addr"`
}

// addrs returns the addresses of an OSD's messengers, and the legacy one as text. Here they all have the same.
func (e osdEntry) addrs() (all ceph.Addrs, legacy string) {
	if !e.booted {
		return ceph.Addrs{Vec: []ceph.Addr{}}, "(unrecognized address family 0)/0"
	}
	ip := fmt.Sprintf("10.0.%d.%d", e.OSD/250+1, e.OSD%250+1)
	nonce := uint32(1e9 + e.UpFrom) // real ones are random
	all.Vec = []ceph.Addr{{Type: "v2", Addr: ip + ":6800", Nonce: nonce}, {Type: "v1", Addr: ip + ":6801", Nonce: nonce}}
	return all, fmt.Sprintf("%s:6801/%d", ip, nonce)
}

func (c *Cluster) osdInfos() []osdInfo {
	infos := []osdInfo{}
	for _, id := range sortedIDs(c.osd.byID) {
		e := c.osd.byID[id].mapEntry()
		all, legacy := e.addrs()
		infos = append(infos, osdInfo{
			osdEntry: e, UpThru: e.UpFrom, DownAt: c.osd.byID[id].downEpoch,
			PublicAddrs: all, ClusterAddrs: all, BackAddrs: all, FrontAddrs: all,
			PublicAddr: legacy, ClusterAddr: legacy, BackAddr: legacy, FrontAddr: legacy,
		})
	}
	return infos
}

const xinfoFormat = `{"osd":%d,"down_stamp":%q,"laggy_probability":%g,"laggy_interval":0,"features":4541880224203014143,` +
	`"old_weight":0,"last_purged_snaps_scrub":"2026-11-30T00:00:00.000000+0000","dead_epoch":0}`

func (c *Cluster) osdDump(args) reply {
	xinfo := []json.RawMessage{}
	for _, id := range sortedIDs(c.osd.byID) {
		o := c.osd.byID[id]
		downStamp := "0.000000"
		if !o.downAt.IsZero() {
			downStamp = stamp(o.downAt)
		}
		xinfo = append(xinfo, fmt.Appendf(nil, xinfoFormat, id, downStamp, o.laggy))
	}
	dump := c.osdMapSettings()
	maps.Copy(dump, obj{"epoch": c.osd.epoch, "created": stamp(c.now), "modified": stamp(c.now), "osds": c.osdInfos(), "osd_xinfo": xinfo})
	return jsonReply(dump)
}

// osdMapSettings is the OSD map without its OSDs, epoch and times.
func (c *Cluster) osdMapSettings() obj {
	pools := []obj{}
	for _, p := range c.pools {
		pools = append(pools, c.poolJSON(p, "pool"))
	}
	flags := []string{"pglog_hardlimit", "purged_snapdirs", "recovery_deletes", "sortbitwise"}
	for f := range c.osd.flags {
		flags = append(flags, f)
	}
	sort.Strings(flags)
	return obj{"fsid": c.fsid, "flags_set": flags, "crush_version": c.crush.version, "full_ratio": c.osd.full,
		"backfillfull_ratio": c.osd.backfillfull, "nearfull_ratio": c.osd.nearfull, "pool_max": c.poolMax,
		"max_osd": c.osd.maxOSD, "require_min_compat_client": c.osd.oldestClient, "min_compat_client": "jewel",
		"require_osd_release": c.osd.require, "pools": pools, "pg_upmap": []obj{},
		"pg_upmap_items": []obj{}, "pg_temp": []obj{}, "blocklist": c.clientEntries(), "range_blocklist": obj{},
		"erasure_code_profiles": c.profiles, "crush_node_flags": c.osd.nodeFlags, "device_class_flags": c.osd.classFlags,
		"stretch_mode": c.stretchJSON()}
}

func (c *Cluster) osdInState(o *osdDaemon, states []string) bool {
	for _, s := range states {
		switch s {
		case "up":
			if o.up {
				return true
			}
		case "down":
			if !o.up && !o.destroyed {
				return true
			}
		case "in":
			if o.weight > 0 {
				return true
			}
		case "out":
			if o.weight == 0 {
				return true
			}
		case "destroyed":
			if o.destroyed {
				return true
			}
		}
	}
	return len(states) == 0
}

func (c *Cluster) osdNode(o *osdDaemon, depth int) obj {
	status := "down"
	if o.destroyed {
		status = "destroyed"
	} else if o.up {
		status = "up"
	}
	n := obj{"id": o.id, "name": ceph.OSDName(o.id), "type": "osd", "type_id": 0, "crush_weight": 0.0, "depth": depth,
		"pool_weights": obj{}, "exists": 1, "status": status, "reweight": o.weight, "primary_affinity": o.affinity}
	if it := c.crush.items[o.id]; it != nil {
		n["crush_weight"] = float64(it.weight) / 65536
		if it.class != "" {
			n["device_class"] = it.class
		}
	}
	return n
}

func (c *Cluster) osdTree(a args) reply {
	states := a.list("states")
	for _, s := range states {
		if !slices.Contains([]string{"up", "down", "in", "out", "destroyed"}, s) {
			return fail(syscall.EINVAL, "invalid state '%s'", s)
		}
	}
	nodes, stray := []obj{}, []obj{}
	var shown func(id int) bool
	shown = func(id int) bool {
		if id >= 0 {
			return c.osd.byID[id] != nil && c.osdInState(c.osd.byID[id], states)
		}
		if slices.ContainsFunc(c.crush.byID[id].children, shown) {
			return true
		}
		return len(states) == 0
	}
	var walk func(b *bucket, depth int)
	walk = func(b *bucket, depth int) {
		kids := []int{}
		for _, ch := range b.children {
			if shown(ch) {
				kids = append(kids, ch)
			}
		}
		sort.Ints(kids)
		n := obj{"id": b.id, "name": b.name, "type": b.kind, "type_id": kindID(b.kind), "children": kids}
		if b.kind != "root" {
			n["pool_weights"] = obj{}
		}
		nodes = append(nodes, n)
		for _, kid := range slices.Backward(kids) {
			if kid >= 0 {
				nodes = append(nodes, c.osdNode(c.osd.byID[kid], depth+1))
			} else {
				walk(c.crush.byID[kid], depth+1)
			}
		}
	}
	for _, id := range sortedBuckets(c.crush.byID) {
		if b := c.crush.byID[id]; b.parent == nil && shown(id) {
			walk(b, 0)
		}
	}
	for _, id := range sortedIDs(c.osd.byID) {
		o := c.osd.byID[id]
		if it := c.crush.items[id]; (it == nil || it.parent == nil) && c.osdInState(o, states) {
			stray = append(stray, c.osdNode(o, 0))
		}
	}
	return jsonReply(obj{"nodes": nodes, "stray": stray})
}

// commonMetadata is the rest of what a real OSD has reported. It gives the reply its size.
var commonMetadata = obj{
	"arch": "x86_64", "back_iface": "", "bluefs": "1", "bluefs_single_shared_device": "1", "bluestore_allocation_from_file": "0",
	"bluestore_allocator": "hybrid", "bluestore_bdev_access_mode": "blk", "bluestore_bdev_block_size": "4096",
	"bluestore_bdev_dev_node": "/dev/loop0", "bluestore_bdev_devices": "loop0", "bluestore_bdev_driver": "KernelDevice",
	"bluestore_bdev_optimal_io_size": "0", "bluestore_bdev_rotational": "1", "bluestore_bdev_support_discard": "1",
	"bluestore_bdev_type": "hdd", "bluestore_min_alloc_size": "4096", "bluestore_onode_segmentation": "inactive",
	"bluestore_write_mode": "classic", "ceph_version_when_created": versionLine("20.2.4"), "cpu": "Intel(R) Xeon(R) Processor",
	"distro": "debian", "distro_description": "Debian GNU/Linux forky/sid", "front_iface": "",
	"journal_rotational": "1", "kernel_description": "#1 SMP PREEMPT_DYNAMIC", "kernel_version": "6.18.0", "mem_swap_kb": "0",
	"mem_total_kb": "25165824", "network_numa_unknown_ifaces": "back_iface,front_iface", "objectstore_numa_unknown_devices": "loop0",
	"os": "Linux", "osdspec_affinity": "",
}

func (c *Cluster) metadataJSON(o *osdDaemon) obj {
	d := obj{"id": o.id}
	if !o.booted {
		return d
	}
	maps.Copy(d, commonMetadata)
	all, _ := o.mapEntry().addrs()
	for _, key := range []string{"front_addr", "back_addr", "hb_front_addr", "hb_back_addr"} {
		d[key] = fmt.Sprintf("[v2:%s/%[3]d,v1:%[2]s/%[3]d]", all.Vec[0].Addr, all.Vec[1].Addr, all.Vec[0].Nonce)
	}
	maps.Copy(d, obj{"hostname": o.osdHost, "ceph_version": versionLine(o.version), "ceph_version_short": o.version,
		"ceph_release": releaseName(o.version), "osd_data": fmt.Sprintf("/var/lib/ceph/osd/ceph-%d", o.id),
		"osd_objectstore": "bluestore", "devices": o.spec.Devices, "device_ids": o.spec.DeviceIDs, "device_paths": "",
		"rotational": fmt.Sprint(bit(o.spec.Class == "hdd")), "bluestore_bdev_size": fmt.Sprint(o.spec.Bytes),
		"bluestore_bdev_partition_path": "/dev/" + o.spec.Devices, "bluefs_dedicated_db": fmt.Sprint(bit(o.spec.DB)),
		"bluefs_dedicated_wal": "0", "default_device_class": o.spec.Class, "created_at": o.createdAt.UTC().Format(crashTimeLayout)})
	return d
}

func (c *Cluster) osdMetadata(a args) reply {
	if a.has("id") {
		o := c.osd.byID[a.num("id")]
		if o == nil {
			return fail(syscall.ENOENT, "osd.%d does not exist", a.num("id"))
		}
		if !o.booted {
			return fail(syscall.ENOENT, "no metadata for osd.%d", o.id)
		}
		return jsonReply(c.metadataJSON(o))
	}
	out := []obj{}
	for _, id := range sortedIDs(c.osd.byID) {
		out = append(out, c.metadataJSON(c.osd.byID[id]))
	}
	return jsonReply(out)
}

func (c *Cluster) osdDF(args) reply {
	nodes, on := []obj{}, c.pg.Stored()
	mapped := map[int]int{}
	for _, p := range c.pg.PGs() {
		for _, id := range p.Acting {
			mapped[id]++
		}
	}
	var total, used int64
	for _, id := range sortedIDs(c.osd.byID) {
		o := c.osd.byID[id]
		it := c.crush.items[id]
		if it == nil || it.parent == nil {
			continue
		}
		n := c.osdNode(o, 2)
		delete(n, "exists")
		delete(n, "primary_affinity")
		var kb, kbUsed, data int64
		if o.booted && !o.destroyed && o.weight > 0 {
			data = on[id] / 1024
			kb, kbUsed = o.spec.Bytes/1024, data+baseUsed/1024
		}
		n["kb"], n["kb_used"], n["kb_used_data"], n["kb_avail"], n["pgs"] = kb, kbUsed, data, kb-kbUsed, mapped[id]
		n["kb_used_omap"], n["kb_used_meta"], n["var"], n["utilization"] = 0, kbUsed-data, 1.0, 0.0
		if kb > 0 {
			n["utilization"] = float64(kbUsed) / float64(kb) * 100
		}
		total, used = total+kb, used+kbUsed
		nodes = append(nodes, n)
	}
	avg := 0.0
	if total > 0 {
		avg = float64(used) / float64(total) * 100
	}
	return jsonReply(obj{"nodes": nodes, "stray": []obj{}, "summary": obj{"total_kb": total, "total_kb_used": used,
		"total_kb_avail": total - used, "average_utilization": avg, "min_var": 1, "max_var": 1, "dev": 0}})
}

type osdSecrets struct {
	CephxSecret        string `json:"cephx_secret"`
	CephxLockboxSecret string `json:"cephx_lockbox_secret"`
	DmcryptKey         string `json:"dmcrypt_key"`
	DeviceClass        string `json:"crush_device_class"`
}

func (c *Cluster) osdNew(a args) reply {
	var s osdSecrets
	if json.Unmarshal(a.in, &s) != nil {
		s = osdSecrets{} // Ceph treats unparsable input as no secrets
	}
	if (s.DmcryptKey == "") != (s.CephxLockboxSecret == "") {
		return fail(syscall.EINVAL, "requires both cephx_lockbox_secret and dmcrypt_key")
	}
	if c.beforeTentacle() && len(s.CephxSecret) > len(c.newKey()) {
		return fail(syscall.EINVAL, "invalid cephx secret.")
	}
	id := -1
	if a.has("id") {
		id = a.num("id")
	}
	_, r := c.newOSD(a.str("uuid"), id, s)
	return r
}

// newOSD claims an id, the lowest free one when id is negative.
func (c *Cluster) newOSD(uuid string, id int, s osdSecrets) (int, reply) {
	if len(uuid) != 36 || uuid == zeroUUID {
		return 0, fail(syscall.EINVAL, "bad uuid '%s'", uuid)
	}
	for _, o := range c.osd.byID {
		if o.uuid != uuid {
			continue
		}
		if id >= 0 && id != o.id {
			return 0, fail(syscall.EEXIST, "uuid %s already in use for different id %d", uuid, o.id)
		}
		if e := c.entities[ceph.OSDName(o.id)]; e != nil && s.CephxSecret != "" && e.key != s.CephxSecret {
			return 0, fail(syscall.EEXIST, "osd.%d already exists with a different key", o.id)
		}
		return o.id, jsonReply(obj{"osdid": o.id})
	}
	old := c.osd.byID[id]
	switch {
	case old != nil && !old.destroyed:
		return 0, fail(syscall.EINVAL, "id %d already in use and does not match uuid %s", id, uuid)
	}
	o := &osdDaemon{id: id, uuid: uuid, isNew: true, weight: 1, affinity: 1, flags: map[string]bool{}}
	if old != nil {
		o.weight, o.oldWeight, o.affinity, o.spec = old.weight, old.oldWeight, old.affinity, old.spec
		o.flags, o.upFrom, o.downEpoch = old.flags, old.upFrom, old.downEpoch
	} else if id < 0 {
		for o.id = 0; c.osd.byID[o.id] != nil; o.id++ {
		}
	}
	c.osd.byID[o.id] = o
	c.osd.maxOSD = max(c.osd.maxOSD, o.id+1)
	if s.CephxSecret != "" {
		c.entities[ceph.OSDName(o.id)] = &entity{key: s.CephxSecret, stored: s.CephxSecret,
			caps: map[string]string{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"}}
	}
	if s.DmcryptKey != "" {
		c.entities["client.osd-lockbox."+uuid] = &entity{key: s.CephxLockboxSecret,
			caps: map[string]string{"mon": fmt.Sprintf("allow command \"config-key get\" with key=\"dm-crypt/osd/%s/luks\"", uuid)}}
		c.keys["dm-crypt/osd/"+uuid+"/luks"] = s.DmcryptKey
	}
	if s.DeviceClass != "" {
		it := c.crush.items[o.id]
		if it == nil {
			it = &crushItem{}
			c.crush.items[o.id] = it
		}
		it.class = s.DeviceClass
	}
	c.bumpOSD()
	return o.id, jsonReply(obj{"osdid": o.id})
}
