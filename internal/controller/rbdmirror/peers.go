package rbdmirror

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	// loginTimeout is how long a reconcile waits for a peer that is down, and peerRetry is the time between attempts to reach
	// it.
	loginTimeout = 8 * time.Second
	peerRetry    = 20 * time.Second
	// peerTimeout limits the reads of one reconcile from a peer. With a latency of 300 ms the first ones take up to 27 s,
	// because they connect twice to the mons and then to the OSDs.
	peerTimeout = 40 * time.Second
	// peerRelogin is the longest time for which a key that the peer has revoked goes unnoticed.
	peerRelogin = 3 * time.Minute
	// peerIdle is the time after which an unused connection is closed, for example because its pools were deleted or are no
	// longer mirrored. It exceeds the longest poll interval.
	peerIdle = 2 * slowPoll
)

// Dial connects to a peer; done closes the connection.
type Dial func(conn.Config) (c ceph.Commander, done func())

// DialRados is the Dial of a real cluster.
func DialRados(cfg conn.Config) (ceph.Commander, func()) {
	p := conn.New()
	return p.Cluster("peer", cfg).Shared(), p.Close
}

// Peers shares the connections to peer clusters, each in a child process, between reconciles.
// While a peer is unreachable, only one reconcile per peerRetry waits for it.
type Peers struct {
	Dial Dial

	mu sync.Mutex
	// links is keyed by the whole token, so that nobody reads a peer with another tenant's key.
	links map[string]*link

	// stalled maps [2]string{fsid, pool} to the error of that pool's last read, if the read failed.
	stalled sync.Map
	// retrying holds the fsid of each peer while one of its stalled pools is read.
	retrying sync.Map
}

// linkUser identifies a mirrored pool or RADOS namespace.
type linkUser struct {
	// cluster is the namespace of its CephCluster.
	cluster string
	at      images.Location
}

// link is the connection to a peer with one token, and the result of the last attempt to use it.
type link struct {
	// users are those whose latest read used this link.
	users map[linkUser]bool
	// ceph is nil after a failure, because librados spins while mons refuse connections.
	ceph ceph.Commander
	// done closes ceph.
	done func()
	// idle removes the link once it has been unused for peerIdle.
	idle *time.Timer
	// failed is the time of the last attempt, unless that has succeeded, and err is how it failed.
	failed time.Time
	err    error
}

func (l *link) close() {
	if l.ceph != nil {
		l.done()
		l.ceph = nil
	}
}

// open returns a connection to the cluster of a token after checking that its mons answer.
func (p *Peers) open(ctx context.Context, user linkUser, token rbd.Token) (ceph.Commander, rbd.Site, error) {
	peer, commander := p.acquire(user, token, kit.Now(ctx))
	if commander == nil { // the last attempt failed, and the next is not due
		p.mu.Lock()
		defer p.mu.Unlock()
		return nil, rbd.Site{}, peer.err
	}

	site, err := rbd.RecentSite(ctx, ceph.Recently(commander))

	// The peer is untrusted, and its name and fsid end up in the status.
	if err == nil && max(len(site.Name), len(site.FSID)) > maxText {
		site = rbd.Site{}
		err = fmt.Errorf("the peer's site name or fsid has more than %d bytes", maxText)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	peer.failed = time.Time{}
	if err != nil {
		peer.failed = kit.Now(ctx)
		peer.err = err
		peer.close()
	}
	return commander, site, err
}

// readPool runs read, which reads a pool at the peer with this fsid. Such reads hang while the peer's mons answer and its OSDs
// do not. So that they cannot occupy all workers, only one of a peer's pools whose last read failed is read at a time, and the
// others get their last error at once.
func (p *Peers) readPool(fsid, pool string, read func() error) error {
	key := [2]string{fsid, pool}
	if last, stalled := p.stalled.Load(key); stalled {
		_, busy := p.retrying.LoadOrStore(fsid, true)
		if busy {
			return last.(error)
		}
		defer p.retrying.Delete(fsid)
	}

	if err := read(); err != nil {
		p.stalled.Store(key, err)
		return err
	}
	p.stalled.Delete(key)
	return nil
}

// acquire returns the token's link and its connection. After a failure, the connection is nil until the next attempt is due.
func (p *Peers) acquire(user linkUser, token rbd.Token, now time.Time) (*link, ceph.Commander) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.links == nil {
		p.links = map[string]*link{}
	}

	id := names.Hash(token.MonHost + " " + token.ClientID + " " + token.Key.Reveal())
	peer := p.links[id]
	if peer == nil {
		peer = &link{users: map[linkUser]bool{}}
		peer.idle = time.AfterFunc(peerIdle, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.links[id] == peer {
				p.remove(id)
			}
		})
		p.links[id] = peer
	}

	// A user has one link at a time, so it leaves the link of its previous token.
	if !peer.users[user] {
		p.release(user)
		peer.users[user] = true
	}
	peer.idle.Reset(peerIdle)

	if !peer.failed.IsZero() {
		if now.Sub(peer.failed) < peerRetry {
			return peer, nil
		}
		peer.failed = now // this reconcile makes the attempt, and the others keep getting the last error meanwhile
	}

	if peer.ceph == nil {
		peer.ceph, peer.done = p.Dial(conn.Config{
			MonHost:        token.MonHost,
			User:           token.User(),
			Key:            token.Key,
			ConnectTimeout: loginTimeout,
			ReloginAfter:   peerRelogin,
			Isolated:       true,
		})
	}
	return peer, peer.ceph
}

// release closes the link that user had before its token changed, unless it has other users. The caller holds mu.
func (p *Peers) release(user linkUser) {
	for id, peer := range p.links {
		if !peer.users[user] {
			continue
		}
		delete(peer.users, user)
		if len(peer.users) == 0 {
			p.remove(id)
		}
	}
}

// remove closes a link and forgets it. The caller holds mu.
func (p *Peers) remove(id string) {
	l := p.links[id]
	l.idle.Stop()
	l.close()
	delete(p.links, id)
}
