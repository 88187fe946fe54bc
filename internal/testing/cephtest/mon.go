package cephtest

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

type monDaemon struct {
	name     string
	addrs    ceph.Addrs
	version  string
	host     string
	running  bool
	location map[string]string
	added    time.Time
}

type monState struct {
	epoch         int
	electionEpoch int
	lastElection  time.Time
	mons          []*monDaemon // the monmap, by rank
	waiting       []*monDaemon // running, not in the map: they join when there is a quorum
	strategy      int
	disallowed    []string
	stretch       bool
	stretchType   string
	stretchRule   string
	tiebreaker    string
	modified      time.Time
	// The cipher settings. Empty means aes256k, as in a new cluster.
	allowedCiphers, preferredCipher, serviceCipher string
}

// MonAddrs creates the addresses of a mon on an IP: v2 on port 3300, and v1 on 6789 unless
// msgr2Only.
func MonAddrs(ip string, msgr2Only bool) ceph.Addrs {
	if strings.Contains(ip, ":") {
		ip = "[" + ip + "]"
	}
	a := ceph.Addrs{Vec: []ceph.Addr{{Type: "v2", Addr: ip + ":3300"}}}
	if !msgr2Only {
		a.Vec = append(a.Vec, ceph.Addr{Type: "v1", Addr: ip + ":6789"})
	}
	return a
}

// BootMon starts a mon. The first one of all makes the monmap; later ones join
// it when there is a quorum. A name that is in the map just runs again.
func (c *Cluster) BootMon(name string, addrs ceph.Addrs, opts ...DaemonOption) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.daemon(opts)
	for _, m := range c.mon.mons {
		if m.name == name {
			m.running, m.version, m.host = true, d.version, d.host
			if len(d.location) > 0 {
				m.location = d.location
			}
			c.elect()
			return
		}
	}
	m := &monDaemon{name: name, addrs: addrs, version: d.version, host: d.host, running: true, added: c.now, location: d.location}
	if c.mon.stretch && m.location[c.mon.stretchType] == "" {
		return // it is not allowed to join
	}
	if len(c.mon.mons) == 0 {
		c.mon.strategy = 1
		c.addMon(m)
		return
	}
	c.mon.waiting = append(slices.DeleteFunc(c.mon.waiting, func(w *monDaemon) bool { return w.name == name }), m)
	c.elect()
}

// StopMon stops a mon; it stays in the map.
func (c *Cluster) StopMon(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.mon.mons {
		if m.name == name {
			m.running = false
		}
	}
	c.mon.waiting = slices.DeleteFunc(c.mon.waiting, func(w *monDaemon) bool { return w.name == name })
	c.elect()
}

// RunningMons lists the mons that run and are in the map.
func (c *Cluster) RunningMons() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, m := range c.mon.mons {
		if m.running {
			out = append(out, m.name)
		}
	}
	return out
}

// Mons lists the mons in the map, with or without a quorum.
func (c *Cluster) Mons() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, m := range c.mon.mons {
		out = append(out, m.name)
	}
	return out
}

func (c *Cluster) addMon(m *monDaemon) {
	c.mon.mons = append(c.mon.mons, m)
	// Mons are ranked by address.
	sort.SliceStable(c.mon.mons, func(i, j int) bool {
		return c.mon.mons[i].addrs.String() < c.mon.mons[j].addrs.String()
	})
	c.newMonmap()
}

func (c *Cluster) newMonmap() {
	c.mon.epoch++
	c.mon.modified = c.now
	c.elect()
}

// elect adds waiting mons and advances the election epoch.
func (c *Cluster) elect() {
	c.mon.electionEpoch += 2
	c.mon.lastElection = c.now
	if len(c.quorum()) == 0 || len(c.mon.waiting) == 0 {
		return
	}
	m := c.mon.waiting[0]
	c.mon.waiting = c.mon.waiting[1:]
	c.addMon(m)
}

// quorum returns the ranks in quorum, none when there is no majority.
func (c *Cluster) quorum() []int {
	var in []int
	for rank, m := range c.mon.mons {
		if m.running {
			in = append(in, rank)
		}
	}
	if len(in) < len(c.mon.mons)/2+1 || len(c.mon.mons) == 0 {
		return nil
	}
	return in
}

func (c *Cluster) quorumNames() []string {
	names := []string{}
	for _, r := range c.quorum() {
		names = append(names, c.mon.mons[r].name)
	}
	return names
}

func (c *Cluster) leader() string {
	for _, n := range c.quorumNames() {
		if !slices.Contains(c.mon.disallowed, n) {
			return n
		}
	}
	return ""
}

func (c *Cluster) minMonRelease() int {
	low := 0
	for _, m := range c.mon.mons {
		if n := releaseNumber(releaseName(m.version)); low == 0 || n < low {
			low = n
		}
	}
	return low
}

func nameOfRelease(n int) string {
	for _, name := range []string{"quincy", "reef", "squid", "tentacle", "umbrella"} {
		if releaseNumber(name) == n {
			return name
		}
	}
	return "unknown"
}

func (c *Cluster) monmap() obj {
	mons := []obj{}
	for rank, m := range c.mon.mons {
		addr := "-"
		if a := m.addrs.Of("v1"); a != "" {
			addr = a + "/0"
		} else if a := m.addrs.Of("v2"); a != "" {
			addr = a + "/0"
		}
		mons = append(mons, obj{"rank": rank, "name": m.name, "public_addrs": m.addrs,
			"addr": addr, "public_addr": addr, "priority": 0, "weight": 0,
			"time_added": stamp(m.added), "crush_location": locationJSON(m.location)})
	}
	r := c.minMonRelease()
	m := obj{"epoch": c.mon.epoch, "auth_epoch": 0, "auth_service_cipher": ciphersJSON(c.mon.serviceCipher)[0],
		"auth_allowed_ciphers": ciphersJSON(c.mon.allowedCiphers), "auth_preferred_cipher": ciphersJSON(c.mon.preferredCipher)[0],
		"fsid": c.fsid, "modified": stamp(c.mon.modified), "created": stamp(c.mon.modified),
		"min_mon_release": r, "min_mon_release_name": nameOfRelease(r),
		"election_strategy": c.mon.strategy, "disallowed_leaders": strings.Join(c.mon.disallowed, ","),
		"stretch_mode": c.mon.stretch, "tiebreaker_mon": c.mon.tiebreaker, "removed_ranks": "",
		"features": obj{"persistent": []string{}, "optional": []string{}}, "mons": mons}
	if c.beforeTentacle() {
		removeCiphers(m)
	}
	if c.reef() {
		asReefMonmap(m)
	}
	return m
}

func (c *Cluster) findMon(name string) *monDaemon {
	for _, m := range c.mon.mons {
		if m.name == name {
			return m
		}
	}
	return nil
}

func monCommands() map[string]*spec {
	return map[string]*spec{
		"quorum_status": entry(0, "", (*Cluster).quorumStatus),
		"mon dump":      entry(0, "epoch:int?", (*Cluster).monDump),
		"mon metadata":  entry(0, "id:str?", (*Cluster).monMetadata),
		"mon rm":        entry(rw, "name:str", (*Cluster).monRm),
		"mon set":       entry(rw, "name:str value:str", (*Cluster).monSet),
		"mon set_location": entry(rw, "name:str args:strs", func(c *Cluster, a args) reply {
			m := c.findMon(a.str("name"))
			if m == nil {
				return fail(syscall.ENOENT, "mon.%s does not exist", a.str("name"))
			}
			m.location, _ = location(a.list("args"))
			c.newMonmap()
			return reply{}
		}),
		"mon set election_strategy": entry(rw, "strategy:str", func(c *Cluster, a args) reply {
			n := slices.Index([]string{"classic", "disallow", "connectivity"}, a.str("strategy")) + 1
			if n == 0 {
				return fail(syscall.EINVAL, "%s is not a valid election strategy", a.str("strategy"))
			}
			if c.mon.strategy != n {
				c.mon.strategy = n
				c.newMonmap()
			}
			return reply{}
		}),
		"mon enable_stretch_mode": entry(rw, "tiebreaker_mon:str new_crush_rule:str dividing_bucket:str", (*Cluster).enableStretchMode),
		"mon set_new_tiebreaker":  entry(rw, "name:str yes_i_really_mean_it:bool?", (*Cluster).setTiebreaker),
	}
}

func (c *Cluster) quorumStatus(args) reply {
	q := c.quorum()
	return jsonReply(obj{"election_epoch": c.mon.electionEpoch, "quorum": q, "quorum_names": c.quorumNames(),
		"quorum_leader_name": c.leader(), "quorum_age": int(c.now.Sub(c.mon.lastElection).Seconds()),
		"features": obj{"quorum_con": "4541880224203014143", "quorum_mon": []string{}}, "monmap": c.monmap()})
}

func (c *Cluster) monDump(args) reply {
	m := c.monmap()
	m["quorum"] = c.quorum()
	r := jsonReply(m)
	r.status = fmt.Sprintf("dumped monmap epoch %d", c.mon.epoch)
	return r
}

func (c *Cluster) monMetadata(a args) reply {
	out := []obj{}
	for _, m := range c.mon.mons {
		d := obj{"name": m.name, "addrs": m.addrs.String(), "arch": "x86_64", "ceph_release": releaseName(m.version),
			"ceph_version": versionLine(m.version), "ceph_version_short": m.version, "hostname": m.host}
		if a.str("id") == m.name {
			return jsonReply(d)
		}
		out = append(out, d)
	}
	if a.has("id") {
		return fail(syscall.ENOENT, "mon.%s does not exist", a.str("id"))
	}
	return jsonReply(out)
}

func (c *Cluster) monRm(a args) reply {
	name := a.str("name")
	i := slices.IndexFunc(c.mon.mons, func(m *monDaemon) bool { return m.name == name })
	if i < 0 {
		return done("mon.%s does not exist or has already been removed", name)
	}
	if len(c.mon.mons) == 1 {
		return fail(syscall.EINVAL, "error: refusing removal of last monitor %s", name)
	}
	if name == c.mon.tiebreaker {
		return fail(syscall.EINVAL, "you cannot remove stretch mode's tiebreaker monitor")
	}
	// A mon that finds itself removed ends.
	c.mon.mons = slices.Delete(c.mon.mons, i, i+1)
	c.mon.disallowed = slices.DeleteFunc(c.mon.disallowed, func(n string) bool { return n == name })
	c.newMonmap()
	return done("removing mon.%s, there will be %d monitors", name, len(c.mon.mons))
}

var cipherNumbers = map[string]int{"aes": 1, "aes256k": 2}

func ciphersJSON(list string) []obj {
	var out []obj
	for name := range strings.SplitSeq(cmp.Or(list, "aes256k"), ",") {
		out = append(out, obj{"name": name, "value": cipherNumbers[name]})
	}
	return out
}

func (c *Cluster) monSet(a args) reply {
	setting := map[string]*string{
		"auth_allowed_ciphers": &c.mon.allowedCiphers, "auth_preferred_cipher": &c.mon.preferredCipher, "auth_service_cipher": &c.mon.serviceCipher,
	}[a.str("name")]
	if setting == nil || slices.ContainsFunc(strings.Split(a.str("value"), ","), func(n string) bool { return cipherNumbers[n] == 0 }) {
		return fail(syscall.EINVAL, "(22) Invalid argument")
	}
	*setting = a.str("value")
	c.newMonmap()
	return reply{}
}
