package rbdmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// side is the state of a pool or namespace in one of the two clusters.
type side struct {
	Site   rbd.Site
	PoolID int
	// Pool is the mirroring of the default namespace, which has the peers. Own is that of the location.
	Pool, Own images.Mirroring
	Record    managed
}

type state struct {
	target
	Now time.Time
	// Local has no PoolID if the location is not ready. Nothing else is read then.
	Local     side
	Schedules map[rbd.Level][]rbd.Schedule
	// Names holds the names of the location's images by ID, if any is mirrored.
	Names map[string]string
	// Copied is true if a location of this name had images when it was last seen mirrored.
	Copied bool
	// Services is nil if the mgr did not answer.
	Services map[int]rbd.PoolService
	// Entities are Ceph's users. Namespaces are the mirrored ones of a pool whose mirroring must end.
	Entities   []auth.Entity
	Namespaces []string

	// Token and Direction come from a pool's peer Secret. Stored is what the daemons use.
	Token, Stored rbd.Token
	Direction     string
	// Remote is nil if the peer was not read. PeerProblem is why, unless there is no peer to read.
	Remote      *side
	PeerProblem *kit.Wait
	// Orphans are the images that pairing would delete. They are read only if it is pending.
	Orphans []string
}

type observer struct {
	reader  access.Reader
	peers   *Peers
	cluster access.Cluster
}

func (o observer) observe(ctx context.Context, obj kit.Object) (s state, err error) {
	s.Now = kit.Now(ctx)
	if p, ok := obj.(*cephv1.CephBlockPool); ok {
		s.target, err = poolTarget(ctx, o.reader.Cache, p)
	} else {
		s.target, err = namespaceTarget(ctx, o.reader.Cache, obj.(*radosNamespace))
	}
	// Reads from a pool that has never been ready may hang.
	if err != nil || s.Pool == nil || s.Pool.Spec.IsErasureCoded() || s.Rival != "" || (!s.Ready && !fieldsOf(obj).managed()) {
		return s, err
	}
	site, err := rbd.RecentSite(ctx, o.cluster.Recent())
	if err != nil {
		return s, err
	}
	s.Local, err = readSide(ctx, o.cluster.Objects, site, s.At, s.Level)
	if err != nil || s.Local.PoolID == 0 {
		return s, err
	}
	for _, read := range []func(context.Context, *state) error{o.readImages, o.readPool, o.readSecret, o.readPeer} {
		if err := read(ctx, &s); err != nil {
			return s, err
		}
	}
	return s, nil
}

func readSide(ctx context.Context, objects ceph.Objects, site rbd.Site, at images.Location, level rbd.Level) (s side, err error) {
	s.Site = site
	s.PoolID = site.Pools[at.Pool]
	if s.PoolID == 0 {
		return s, nil
	}
	s.Pool, err = images.New(objects).Mirroring(ctx, images.Location{Pool: at.Pool})
	s.Own = s.Pool
	if err == nil && at.Namespace != "" {
		s.Own, err = images.New(objects).Mirroring(ctx, at)
	}
	if err == nil {
		// The record is written before the mode, so it is read after it.
		s.Record, err = recordOf(at.Pool, level).Read(ctx, objects)
	}
	return s, err
}

func (o observer) readImages(ctx context.Context, s *state) (err error) {
	if s.Copied, err = readCopied(ctx, o.cluster.Recent(), s.At); err != nil {
		return err
	}
	s.Schedules, err = rbd.Schedules(ctx, o.cluster.Objects, s.At.Pool)
	if err == nil && len(s.Local.Own.Images) > 0 {
		s.Names, err = images.New(o.cluster.Objects).Names(ctx, s.At)
	}
	if err != nil || s.Pool.Spec.StatusCheck.Mirror.Disabled {
		return err
	}
	s.Services, err = ceph.Shared(ctx, o.cluster.Recent(), "rbd-mirror services", func(ctx context.Context, c ceph.Commander) (map[int]rbd.PoolService, error) {
		services, _ := rbd.MirrorServices(ctx, c) // reported as unknown health
		return services, ctx.Err()
	})
	return err
}

// locations returns what the target covers in a cluster: for a pool all namespaces, and otherwise one.
func (t target) locations(ctx context.Context, r images.Reader, namespace string) (all []images.Location, err error) {
	names := []string{namespace}
	if t.Level.WholePool {
		names, err = r.Namespaces(ctx, t.At.Pool)
		names = append(names, "")
	}
	for _, name := range names {
		all = append(all, images.Location{Pool: t.At.Pool, Namespace: name})
	}
	return all, err
}

func (o observer) readPool(ctx context.Context, s *state) (err error) {
	if !s.Level.WholePool {
		return nil
	}
	s.Entities, err = auth.Recent(ctx, o.cluster.Recent())
	if err != nil || s.Mode != images.ModeDisabled {
		return err
	}
	r := images.New(o.cluster.Objects)
	all, err := s.locations(ctx, r, "")
	for _, at := range all {
		m, err := r.Mirroring(ctx, at)
		if err != nil {
			return err
		}
		if at.Namespace != "" && m.MirrorsImages() {
			s.Namespaces = append(s.Namespaces, at.Namespace)
		}
	}
	return err
}

// peerWait polls quickly, since neither the user's Secrets nor the peer can be watched.
func peerWait(reason, hint, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: peersField + ": " + fmt.Sprintf(format, args...), Hint: hint, Blocked: true, For: 5 * time.Second}
}

const pairHint = "run `kubectl castellan dr peer`"

func (o observer) readSecret(ctx context.Context, s *state) error {
	names := s.secretNames()
	if !s.Level.WholePool || s.Mode == images.ModeDisabled || len(names) == 0 {
		return nil
	}
	if err := refusal.MirrorPeers(names); err != nil {
		s.PeerProblem = child.Invalid(err).Wait
		return nil
	}
	secret, err := ceph.Shared(ctx, o.cluster.Recent(), "peer Secret "+names[0], func(ctx context.Context, _ ceph.Commander) (*corev1.Secret, error) {
		return kube.Lookup[corev1.Secret](ctx, o.reader.Live, kit.Key{Namespace: s.Pool.Namespace, Name: names[0]})
	})
	if err != nil || secret == nil {
		s.PeerProblem = peerWait(ReasonSecretNotFound, pairHint, "Secret %s does not exist", names[0])
		return err
	}
	s.Direction = cmp.Or(strings.TrimSpace(string(secret.Data["direction"])), images.BothWays)
	switch token, err := rbd.ParseToken(secret.Data["token"]); {
	case err != nil:
		s.PeerProblem = peerWait(ReasonToken, pairHint, "key token of Secret %s: %v", secret.Name, err)
	case token.FSID == s.Local.Site.FSID:
		s.PeerProblem = peerWait(ReasonToken, "use the token of the other cluster", "Secret %s holds this cluster's own token", secret.Name)
	case s.Direction != images.BothWays && s.Direction != images.ReceiveOnly:
		s.PeerProblem = peerWait(ReasonToken, "", "key direction of Secret %s must be rx-tx or rx-only", secret.Name)
	default:
		s.Token = token
	}
	return nil
}

// readPeer uses the Secret's token, or else the daemons' credentials. The peer's import of this
// cluster's token stores those.
func (o observer) readPeer(ctx context.Context, s *state) (err error) {
	if source := s.Local.Pool.Source(); source != nil {
		s.Stored, err = rbd.PeerCredentials(ctx, o.cluster.Recent(), s.Local.PoolID, *source)
	}
	token := s.Token
	if token.Key.IsZero() {
		token = s.Stored
	}
	if err != nil || s.PeerProblem != nil || s.Mode == images.ModeDisabled || token.Key.IsZero() || token.MonHost == "" {
		return err
	}
	peer := o.readRemote(ctx, s, token)
	if s.Remote == nil || (!s.starting() && len(s.peerChanges()) == 0) {
		return nil
	}
	local := images.New(o.cluster.Objects)
	if err := s.addOrphans(ctx, local, peer, s.At.Namespace, "in this cluster"); err != nil {
		return err
	}
	return s.addOrphans(ctx, peer, local, s.RemoteNamespace, "at the peer")
}

// peerFailure explains a failed read from a peer. It omits the text of a timeout, which varies and would
// rewrite the status of every pool.
func peerFailure(err error, monsAnswer bool, monHost, pool string) *kit.Wait {
	mons := fmt.Sprintf("the peer's mons at %.200s", monHost)
	unreachable, noAnswer := errors.AsType[*ceph.UnreachableError](err)
	switch {
	case noAnswer && errors.Is(unreachable.Err, conn.ErrKeyRejected):
		return peerWait(ReasonPeerUnreachable, pairHint, "%s reject the token's key", mons)
	case !noAnswer && monsAnswer:
		return peerWait(ReasonPeerUnreachable, "check the peer's health", "cannot read pool %s from the peer's OSDs: %.200s", pool, err.Error())
	case !noAnswer:
		return peerWait(ReasonPeerUnreachable, pairHint, "cannot use %s: %.200s", mons, err.Error())
	case monsAnswer:
		return peerWait(ReasonPeerUnreachable, "check the peer's health, and the route from the operator's pod to its OSDs",
			"the peer's OSDs do not answer for pool %s, though its mons at %.200s do", pool, monHost)
	}
	return peerWait(ReasonPeerUnreachable, "check their quorum, and the route from the operator's pod", "%s do not answer", mons)
}

// readRemote sets Remote or PeerProblem.
func (o observer) readRemote(ctx context.Context, s *state, token rbd.Token) images.Reader {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var remote side
	c, site, err := o.peers.open(ctx, linkUser{cluster: s.Pool.Namespace, at: s.At}, token)
	monsAnswer := err == nil
	if monsAnswer {
		err = o.peers.readPool(site.FSID, s.At.Pool, func() (err error) {
			remote, err = readSide(ctx, ceph.ObjectsOf(c), site, images.Location{Pool: s.At.Pool, Namespace: s.RemoteNamespace},
				rbd.Level{WholePool: s.RemoteNamespace == "", Namespace: s.RemoteNamespace})
			return err
		})
	}
	switch {
	case err != nil:
		s.PeerProblem = peerFailure(err, monsAnswer, token.MonHost, s.At.Pool)
		s.PeerProblem.For = peerRetry
	case !slices.Contains([]string{"", site.FSID}, token.FSID):
		s.PeerProblem = peerWait(ReasonToken, pairHint, "the token's mons belong to another cluster, %s", site.FSID)
	case remote.PoolID == 0:
		s.PeerProblem = peerWait(ReasonPeerPool, "both pools must have the same name", "peer %s has no pool %s", site.Name, s.At.Pool)
	default:
		s.Remote = &remote
	}
	return images.New(ceph.ObjectsOf(c))
}

func (s *state) addOrphans(ctx context.Context, r, other images.Reader, namespace, where string) error {
	all, err := s.locations(ctx, r, namespace)
	for _, at := range all {
		orphans, err := r.Orphans(ctx, at, other)
		if err != nil {
			return err
		}
		for _, name := range orphans {
			s.Orphans = append(s.Orphans, name+" "+where)
		}
	}
	return err
}
