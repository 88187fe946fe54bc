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
	Locked   bool
	FS, Root string

	// Silence is how long it has been cut off. It keeps its lock for good.
	Silence time.Duration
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

func (m Mount) entityAddress() string {
	return fmt.Sprintf("%s/%d", netip.AddrPortFrom(netip.MustParseAddr(m.IP), 0), 1000+m.Client)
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
		if m.Silence < watchTimeout && !c.blocklisted(m.IP) {
			watchers = append(watchers, obj{"address": m.entityAddress(), "client": m.Client, "cookie": cookie})
		}
		if m.Locked {
			locks = append(locks, obj{"id": fmt.Sprint("auto ", cookie), "locker": fmt.Sprint("client.", m.Client), "address": m.entityAddress()})
		}
	}
	return watchers, locks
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
		if m.FS == t.name && m.Silence < sessionTimeout && !t.c.blocklisted(m.IP) {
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
		if m.Silence < sessionTimeout {
			addr := obj{"type": "any", "addr": netip.AddrPortFrom(netip.MustParseAddr(m.IP), 0).String()}
			sessions = append(sessions, obj{"entity_name": "client." + m.User, "con_type": "client", "global_id": m.Client, "socket_addr": addr})
		}
	}
	return sessions
}

// blocklistCommands model only ranges.
func blocklistCommands() map[string]*spec {
	return map[string]*spec{
		"osd blocklist": entry(rw, "range:str? blocklistop:str addr:str expire:float?", func(c *Cluster, a args) reply {
			ip := ceph.IPOf(a.str("addr"))
			var bits int
			_, err := fmt.Sscanf(a.str("addr"), netip.AddrPortFrom(ip, 0).String()+"/%d", &bits)
			prefix := netip.PrefixFrom(ip, bits)
			if a.str("range") != "range" || err != nil || !prefix.IsValid() {
				return fail(syscall.EINVAL, "unable to parse address %s", a.str("addr"))
			}
			c.osd.epoch++
			if a.str("blocklistop") == "rm" {
				delete(c.osd.blockedRanges, prefix.String())
				return reply{}
			}
			if c.osd.blockedRanges[prefix.String()].After(c.now) {
				return reply{} // an existing entry keeps its end
			}
			lifetime := time.Duration(a.real("expire")) * time.Second
			c.osd.blockedRanges[prefix.String()] = c.now.Add(cmp.Or(lifetime, time.Hour))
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
