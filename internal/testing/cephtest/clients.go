package cephtest

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Mount is a volume that a node has mounted: an Image, or Root of the filesystem FS.
type Mount struct {
	// Client is the global ID. Mounts of images may share one.
	Client   uint64
	User     string
	IP       string
	Hostname string
	// Kernel is false for librbd.
	Kernel bool

	Image Image
	// Locked means that it owns the image's exclusive lock.
	Locked bool
	// ReadOnly means that the kernel has mapped the image read-only, for which it registers no watcher.
	ReadOnly bool
	FS, Root string

	// Silence is how long it has been cut off. It keeps its lock for good.
	Silence time.Duration
	// MonLost means that its mon was cut off with it, so that no other mon has its session.
	MonLost bool
	// Repeered means that its image's PG has peered since, as when an OSD was cut off with it. The OSD then loads the
	// watch again at the next access to the image, and starts its timeout afresh.
	Repeered bool
}

// How long Ceph keeps what a silent client has, as measured with 20.2.4.
const (
	watchTimeout = 30 * time.Second
	// staleAfter applies only without mds_defer_session_stale.
	staleAfter     = time.Minute
	sessionTimeout = 5 * time.Minute
)

// SetMounts replaces the mounts of all nodes.
func (c *Cluster) SetMounts(mounts ...Mount) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mounts = slices.Clone(mounts)
}

// Blocklisted reports whether OSDs refuse the clients at an address.
func (c *Cluster) Blocklisted(ip string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.blocklisted(ip)
}

func (c *Cluster) blocklisted(ip string) bool {
	for key, until := range c.osd.blockedRanges {
		if until.After(c.now) && netip.MustParsePrefix(key).Contains(netip.MustParseAddr(ip)) {
			return true
		}
	}
	return false
}

// Refuses reports whether OSDs refuse a mount, because of its address or an entry of its own.
func (c *Cluster) Refuses(m Mount) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refuses(m)
}

func (c *Cluster) refuses(m Mount) bool {
	return c.blocklisted(m.IP) || c.osd.blockedClients[m.entityAddress()].After(c.now)
}

func (m Mount) nonce() uint64 { return 1000 + m.Client }

func (m Mount) entityAddress() string {
	return fmt.Sprintf("%s/%d", netip.AddrPortFrom(netip.MustParseAddr(m.IP), 0), m.nonce())
}

// watchersAndLocks lists the clients of an image as rbd status and rbd lock list do.
func (c *Cluster) watchersAndLocks(pool, namespace, name string) (watchers, locks []obj) {
	watchers, locks = []obj{}, []obj{}
	for _, m := range c.mounts {
		if m.FS != "" || m.Image.Pool != pool || m.Image.Namespace != namespace || m.Image.Name != name {
			continue
		}
		cookie := uint64(0x7f0000001000)
		if m.Kernel {
			cookie = 0xffff000000000001
		}
		if c.watchRemains(m) && !m.ReadOnly && !c.refuses(m) {
			watchers = append(watchers, obj{"address": m.entityAddress(), "client": m.Client, "cookie": cookie})
		}
		if m.Locked {
			locks = append(locks, obj{"id": fmt.Sprint("auto ", cookie), "locker": fmt.Sprint("client.", m.Client), "address": m.entityAddress()})
		}
	}
	return watchers, locks
}

// watchRemains is an access to the image of a mount.
func (c *Cluster) watchRemains(m Mount) bool {
	key := fmt.Sprint(m.Client, " ", m.Image.Name)
	loadedAt, loaded := c.osd.watchesLoaded[key]
	switch {
	case !m.Repeered:
		return m.Silence < watchTimeout
	case !loaded || m.Silence < loadedAt:
		c.osd.watchesLoaded[key] = m.Silence
		return true
	}
	return m.Silence < loadedAt+watchTimeout
}

// mountedTree adds the sessions of Mounts to a filesystem.
type mountedTree struct {
	*filesystem
	c *Cluster
}

func (t mountedTree) Clients() ([]ceph.MountedClient, error) {
	clients, err := t.filesystem.Clients()
	noticesSilence := slices.ContainsFunc(t.c.config, func(o *option) bool { return o.name == "mds_defer_session_stale" && o.value == "false" })
	for _, m := range t.c.mounts {
		if m.FS == t.name && m.Silence < sessionTimeout && !t.c.refuses(m) {
			clients = append(clients, ceph.MountedClient{
				Name: fmt.Sprintf("client.%d on %s", m.Client, m.Hostname), User: m.User,
				ID: m.Client, Address: m.entityAddress(), Hostname: m.Hostname, Root: m.Root, Stale: noticesSilence && m.Silence >= staleAfter,
			})
		}
	}
	return clients, err
}

// mountSessions returns the sessions of Mounts with a mon. All use the first mon of the quorum.
func (c *Cluster) mountSessions(mon string) (sessions []obj) {
	if quorum := c.quorum(); len(quorum) == 0 || "mon."+c.mon.mons[quorum[0]].name != mon {
		return nil
	}
	for _, m := range c.mounts {
		if m.Silence >= sessionTimeout || m.MonLost {
			continue
		}
		host := cmp.Or(m.Hostname, "pod")
		if m.Kernel {
			host = ""
		}
		addr := obj{"type": "any", "addr": netip.AddrPortFrom(netip.MustParseAddr(m.IP), 0).String(), "nonce": m.nonce()}
		sessions = append(sessions, obj{"entity_name": "client." + m.User, "con_type": "client", "global_id": m.Client, "socket_addr": addr, "remote_host": host})
	}
	return sessions
}

// clientEntries returns the blocklist entries of single clients, as the OSD map has them.
func (c *Cluster) clientEntries() obj {
	entries := obj{}
	for addr, until := range c.osd.blockedClients {
		if until.After(c.now) {
			entries[addr] = stamp(until)
		}
	}
	return entries
}

// blocklistCommands list only ranges. The entries of single clients are in the OSD map.
func blocklistCommands() map[string]*spec {
	return map[string]*spec{
		"osd blocklist": entry(rw, "range:str? blocklistop:str addr:str expire:float?", func(c *Cluster, a args) reply {
			ip := ceph.IPOf(a.str("addr"))
			var bits int
			_, err := fmt.Sscanf(a.str("addr"), netip.AddrPortFrom(ip, 0).String()+"/%d", &bits)
			prefix := netip.PrefixFrom(ip, bits)
			isRange := a.str("range") == "range"
			if err != nil || isRange && !prefix.IsValid() {
				return fail(syscall.EINVAL, "unable to parse address %s", a.str("addr"))
			}
			c.osd.epoch++
			lifetime := cmp.Or(time.Duration(a.real("expire"))*time.Second, time.Hour)
			if !isRange {
				delete(c.osd.blockedClients, a.str("addr"))
				if a.str("blocklistop") == "add" {
					c.osd.blockedClients[a.str("addr")] = c.now.Add(lifetime)
				}
				return reply{}
			}
			if a.str("blocklistop") == "rm" {
				delete(c.osd.blockedRanges, prefix.String())
				return reply{}
			}
			if c.osd.blockedRanges[prefix.String()].After(c.now) {
				return reply{} // an existing entry keeps its end
			}
			c.osd.blockedRanges[prefix.String()] = c.now.Add(lifetime)
			return reply{}
		}),
		"osd blocklist ls": entry(0, "", func(c *Cluster, _ args) reply {
			ranges := []obj{}
			for _, key := range slices.Sorted(maps.Keys(c.osd.blockedRanges)) {
				prefix, until := netip.MustParsePrefix(key), c.osd.blockedRanges[key]
				if until.After(c.now) {
					ranges = append(ranges, obj{"range": fmt.Sprintf("%s/%d", netip.AddrPortFrom(prefix.Addr(), 0), prefix.Bits()), "until": stamp(until)})
				}
			}
			r := jsonReply(ranges)
			r.out = append([]byte("[]"), r.out...)
			return r
		}),
	}
}
