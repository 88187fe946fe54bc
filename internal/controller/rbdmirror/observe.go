package rbdmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/usertext"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// side is the state of a location at one of the two sites.
type side struct {
	Site   rbd.Site
	PoolID int
	// PoolMirroring is the mirroring of the pool's default namespace, which has the peers.
	PoolMirroring images.Mirroring
	// Mirroring is the mirroring of the pool or namespace itself.
	Mirroring images.Mirroring
	// Record is what that site's operator has recorded for the location.
	Record managed
	// Schedules and ImageNames are set only for the peer. The names are read only if it has images that this site lacks.
	Schedules  map[rbd.Level][]rbd.Schedule
	ImageNames map[string]string
}

// state is the observed state of one mirrored pool or RADOS namespace, which comments call the location.
type state struct {
	// target is the desired state. It provides At, Level, Pool, Mode and RemoteNamespace.
	target
	Now time.Time
	// Local is the location at this site. Its PoolID is 0 if the location is not ready, and nothing else is read then.
	Local side
	// Schedules holds this site's snapshot schedules of the pool, its namespaces and its images.
	Schedules map[rbd.Level][]rbd.Schedule
	// ImageNames holds the names of the location's images by ID, if any is mirrored.
	ImageNames map[string]string
	// HadMirroredImages is true if a location of this name had images when it was last seen mirrored.
	HadMirroredImages bool
	// Services holds the mgr's reports on the rbd-mirror daemons by pool ID. It is nil if the mgr did not answer.
	Services map[int]rbd.PoolService
	// Entities are Ceph's users. They are read only for a pool.
	Entities []auth.Entity
	// MirroredNamespaces is read only for a pool whose mirroring must end.
	MirroredNamespaces []string

	// SecretToken and Direction come from a pool's peer Secret.
	SecretToken rbd.Token
	Direction   string
	// DaemonToken holds the peer's credentials that Ceph stores for the rbd-mirror daemons.
	DaemonToken rbd.Token
	// Remote is the counterpart at the peer. It is nil if the peer was not read; PeerProblem then says why, unless there is no
	// peer.
	Remote      *side
	PeerProblem *kit.Wait
	// Orphans are the non-primary images, at either site, that the other site lacks. Once the sites are paired, rbd-mirror
	// would assume that their primaries were deleted, and delete them too. They are read only while a pairing is pending.
	Orphans []string
}

// observer reads the state of one location.
type observer struct {
	reader  access.Reader
	peers   *Peers
	cluster access.Cluster
}

func (o observer) observe(ctx context.Context, obj kit.Object) (observed state, err error) {
	observed.Now = kit.Now(ctx)
	if pool, ok := obj.(*cephv1.CephBlockPool); ok {
		observed.target, err = poolTarget(ctx, o.reader.Cache, pool)
	} else {
		observed.target, err = namespaceTarget(ctx, o.reader.Cache, obj.(*radosNamespace))
	}
	if err != nil {
		return observed, err
	}

	if observed.Pool == nil || observed.Pool.Spec.IsErasureCoded() || observed.Rival != "" {
		return observed, nil // plan decides these cases without Ceph
	}
	if !observed.Ready && !fieldsOf(obj).managed() {
		return observed, nil // reads from a pool that has never been ready may hang
	}

	site, err := rbd.RecentSite(ctx, o.cluster.Recent())
	if err != nil {
		return observed, err
	}
	if observed.Local, err = readSide(ctx, o.cluster.Objects, site, observed.At, observed.Level); err != nil {
		return observed, err
	}
	if observed.Local.PoolID == 0 {
		return observed, nil
	}

	if err := o.observeLocal(ctx, &observed); err != nil {
		return observed, err
	}
	// The Secret comes first, because its token is used to read the peer.
	if err := o.observePeerSecret(ctx, &observed); err != nil {
		return observed, err
	}
	err = o.observePeer(ctx, &observed)
	return observed, err
}

// readSide reads a location in either cluster. The result has no PoolID if the pool does not exist.
func readSide(ctx context.Context, objects ceph.Objects, site rbd.Site, at images.Location, level rbd.Level) (found side, err error) {
	found.Site = site
	found.PoolID = site.Pools[at.Pool]
	if found.PoolID == 0 {
		return found, nil
	}

	if found.PoolMirroring, err = images.New(objects).Mirroring(ctx, images.Location{Pool: at.Pool}); err != nil {
		return found, err
	}
	found.Mirroring = found.PoolMirroring
	if at.Namespace != "" {
		if found.Mirroring, err = images.New(objects).Mirroring(ctx, at); err != nil {
			return found, err
		}
	}

	// The operator writes the record before it sets the mode. Reading in the opposite order ensures that a mirrored location
	// is never seen without its record.
	found.Record, err = recordOf(at.Pool, level).Read(ctx, objects)
	return found, err
}

// observeLocal adds the rest of this cluster's state to observed, whose Local must be set.
func (o observer) observeLocal(ctx context.Context, observed *state) (err error) {
	if observed.HadMirroredImages, err = readHadMirroredImages(ctx, o.cluster.Recent(), observed.At); err != nil {
		return err
	}
	if observed.Schedules, err = rbd.Schedules(ctx, o.cluster.Objects, observed.At.Pool); err != nil {
		return err
	}

	if len(observed.Local.Mirroring.Images) > 0 {
		if observed.ImageNames, err = images.New(o.cluster.Objects).Names(ctx, observed.At); err != nil {
			return err
		}
	}
	if !observed.Pool.Spec.StatusCheck.Mirror.Disabled {
		if observed.Services, err = o.readServices(ctx); err != nil {
			return err
		}
	}

	if !observed.Level.WholePool {
		return nil
	}
	if observed.Entities, err = auth.Recent(ctx, o.cluster.Recent()); err != nil {
		return err
	}
	if observed.Mode == images.ModeDisabled {
		observed.MirroredNamespaces, err = o.readMirroredNamespaces(ctx, observed.target)
	}
	return err
}

// readServices returns the mgr's reports on the rbd-mirror daemons by pool ID, or nil if the mgr does not answer.
func (o observer) readServices(ctx context.Context) (map[int]rbd.PoolService, error) {
	return o.cluster.Recent().Shared(ctx, "rbd-mirror services", func(ctx context.Context, c ceph.Commander) (map[int]rbd.PoolService, error) {
		services, _ := rbd.MirrorServices(ctx, c) // a failure is reported as unknown health
		return services, ctx.Err()
	})
}

// locations returns what the target covers in a cluster: for a pool all namespaces, and otherwise the given one.
func (t target) locations(ctx context.Context, reader images.Reader, namespace string) ([]images.Location, error) {
	if !t.Level.WholePool {
		return []images.Location{{Pool: t.At.Pool, Namespace: namespace}}, nil
	}

	namespaces, err := reader.Namespaces(ctx, t.At.Pool)
	if err != nil {
		return nil, err
	}
	var all []images.Location
	for _, name := range append(namespaces, "") {
		all = append(all, images.Location{Pool: t.At.Pool, Namespace: name})
	}
	return all, nil
}

// readMirroredNamespaces returns the pool's mirrored RADOS namespaces, without the default one.
func (o observer) readMirroredNamespaces(ctx context.Context, pool target) ([]string, error) {
	reader := images.New(o.cluster.Objects)
	all, err := pool.locations(ctx, reader, "")
	if err != nil {
		return nil, err
	}

	var mirrored []string
	for _, location := range all {
		mirroring, err := reader.Mirroring(ctx, location)
		if err != nil {
			return nil, err
		}
		if location.Namespace != "" && mirroring.MirrorsImages() {
			mirrored = append(mirrored, location.Namespace)
		}
	}
	return mirrored, nil
}

// peerWait returns a blocking wait for a problem with the peer. It polls quickly, since neither the user's Secrets nor the
// peer can be watched.
func peerWait(reason string, remedy advice.Remedy, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: peersField + ": " + fmt.Sprintf(format, args...), Remedy: remedy, Severity: cephv1.Blocked, For: 5 * time.Second}
}

// The command that pairs two pools needs the peer's context, which only the user knows.
const (
	pairPool  = "pair the pool with the plugin's command dr peer"
	pairGuide = "guides/disaster-recovery.md#pair-the-clusters"
)

var pairRemedy = advice.Do(pairPool).Guide(pairGuide)

// observePeerSecret sets SecretToken and Direction from a mirrored pool's peer Secret, or PeerProblem if that is unusable.
func (o observer) observePeerSecret(ctx context.Context, observed *state) error {
	names := observed.secretNames()
	if !observed.Level.WholePool || observed.Mode == images.ModeDisabled || len(names) == 0 {
		return nil
	}
	if err := refusal.MirrorPeers(names); err != nil {
		observed.PeerProblem = child.Invalid(err).Wait
		return nil
	}

	secret, err := o.cluster.Recent().Shared(ctx, "peer Secret "+names[0], func(ctx context.Context, _ ceph.Commander) (*corev1.Secret, error) {
		return kube.Lookup[corev1.Secret](ctx, o.reader.Live, kit.Key{Namespace: observed.Pool.Namespace, Name: names[0]})
	})
	if err != nil {
		return err
	}
	if secret == nil {
		observed.PeerProblem = peerWait(ReasonSecretNotFound, pairRemedy, "Secret %s does not exist", names[0])
		return nil
	}

	observed.Direction = cmp.Or(usertext.Trimmed(secret.Data["direction"]), images.BothWays)
	token, err := rbd.ParseToken(secret.Data["token"])
	switch {
	case err != nil:
		observed.PeerProblem = peerWait(ReasonToken, pairRemedy, "key token of Secret %s: %v", secret.Name, err)
	case token.FSID == observed.Local.Site.FSID:
		observed.PeerProblem = peerWait(ReasonToken, advice.Do("use the token of the other cluster"), "Secret %s holds this cluster's own token", secret.Name)
	case observed.Direction != images.BothWays && observed.Direction != images.ReceiveOnly:
		observed.PeerProblem = peerWait(ReasonToken, nil, "key direction of Secret %s must be rx-tx or rx-only", secret.Name)
	default:
		observed.SecretToken = token
	}
	return nil
}

// observePeer sets DaemonToken and, if there is a peer to read, either PeerProblem or Remote and Orphans.
//
// It connects with the Secret's token. Without one it uses the daemons' credentials, which Ceph has if the
// peer has imported this cluster's token.
func (o observer) observePeer(ctx context.Context, observed *state) (err error) {
	if source := observed.Local.PoolMirroring.Source(); source != nil {
		if observed.DaemonToken, err = rbd.PeerCredentials(ctx, o.cluster.Recent(), observed.Local.PoolID, *source); err != nil {
			return err
		}
	}

	token := observed.SecretToken
	if token.Key.IsZero() {
		token = observed.DaemonToken
	}
	canConnect := !token.Key.IsZero() && token.MonHost != ""
	if observed.PeerProblem != nil || observed.Mode == images.ModeDisabled || !canConnect {
		return nil
	}

	remote, peerImages, problem := o.readRemote(ctx, observed.target, token)
	if problem != nil {
		observed.PeerProblem = problem
		return nil
	}
	observed.Remote = &remote

	// The names of the peer's images are needed only for a message, which falls back to their IDs, so an error is ignored.
	if len(observed.onlyAtPeer()) > 0 {
		withinTimeout, cancel := context.WithTimeout(ctx, loginTimeout)
		defer cancel()
		remote.ImageNames, _ = peerImages.Names(withinTimeout, observed.locationAt(thePeer))
	}

	// The search for orphans is needed only before a change that lets a daemon see the other site's images.
	pairingPending := observed.startsMirroring() || len(observed.peerChanges()) > 0
	if !pairingPending {
		return nil
	}

	localImages := images.New(o.cluster.Objects)
	localOrphans, err := observed.findOrphans(ctx, localImages, peerImages, observed.At.Namespace, "at "+thisSite)
	if err != nil {
		return err
	}
	peerOrphans, err := observed.findOrphans(ctx, peerImages, localImages, observed.RemoteNamespace, "at "+thePeer)
	if err != nil {
		return err
	}
	observed.Orphans = slices.Concat(localOrphans, peerOrphans)
	return nil
}

// readRemote returns the target's counterpart at the peer and a reader of the peer's images, or else the problem.
func (o observer) readRemote(ctx context.Context, local target, token rbd.Token) (remote side, reader images.Reader, problem *kit.Wait) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	commander, site, err := o.peers.open(ctx, linkUser{cluster: local.Pool.Namespace, at: local.At}, token)
	if err != nil {
		return remote, reader, peerFailure(err, connectToMons, token.MonHost, local.At.Pool)
	}

	at := images.Location{Pool: local.At.Pool, Namespace: local.RemoteNamespace}
	level := rbd.Level{WholePool: local.RemoteNamespace == "", Namespace: local.RemoteNamespace}
	err = o.peers.readPool(site.FSID, local.At.Pool, func() (err error) {
		remote, err = readSide(ctx, ceph.ObjectsOf(commander), site, at, level)
		if err != nil || len(remote.Mirroring.Images) == 0 {
			return err
		}
		remote.Schedules, err = rbd.Schedules(ctx, ceph.ObjectsOf(commander), at.Pool)
		return err
	})
	if err != nil {
		return remote, reader, peerFailure(err, readFromOSDs, token.MonHost, local.At.Pool)
	}

	if token.FSID != "" && token.FSID != site.FSID {
		return remote, reader, peerWait(ReasonToken, pairRemedy, "the token's mons belong to another cluster, %s", site.FSID)
	}
	if remote.PoolID == 0 {
		return remote, reader, peerWait(ReasonPeerPool, advice.Do("both pools must have the same name"), "peer %s has no pool %s", site.Name, local.At.Pool)
	}
	return remote, images.New(ceph.ObjectsOf(commander)), nil
}

// peerStep is a step of reading a peer.
type peerStep int

const (
	connectToMons peerStep = iota
	readFromOSDs
)

// peerFailure explains why a step of reading a peer has failed. It omits the text of a timeout, which varies and
// would rewrite the status of every pool.
func peerFailure(err error, failed peerStep, monHost, pool string) *kit.Wait {
	wait := func(remedy advice.Remedy, format string, args ...any) *kit.Wait {
		w := peerWait(ReasonPeerUnreachable, remedy, format, args...)
		w.For = peerRetry
		return w
	}

	mons := fmt.Sprintf("the peer's mons at %.200s", monHost)
	unreachable, isUnreachable := errors.AsType[*ceph.UnreachableError](err)
	switch {
	case isUnreachable && errors.Is(unreachable.Err, conn.ErrKeyRejected):
		return wait(pairRemedy, "%s reject the token's key", mons)
	case isUnreachable && failed == connectToMons:
		return wait(advice.Do("check their quorum, and the route from the operator's pod"), "%s do not answer", mons)
	case isUnreachable:
		return wait(advice.Do("check the peer's health, and the route from the operator's pod to its OSDs"),
			"the peer's OSDs do not answer for pool %s, though its mons at %.200s do", pool, monHost)
	case failed == connectToMons:
		return wait(pairRemedy, "cannot use %s: %.200s", mons, err.Error())
	default:
		return wait(advice.Do("check the peer's health"), "cannot read pool %s from the peer's OSDs: %.200s", pool, err.Error())
	}
}

// findOrphans returns the target's non-primary images at one site that the other site lacks. reader reads the first site,
// where the target has the RADOS namespace namespace. Each name is followed by the text where, such as "at the peer".
func (t target) findOrphans(ctx context.Context, reader, other images.Reader, namespace, where string) ([]string, error) {
	all, err := t.locations(ctx, reader, namespace)
	if err != nil {
		return nil, err
	}

	var found []string
	for _, location := range all {
		orphans, err := reader.Orphans(ctx, location, other)
		if err != nil {
			return nil, err
		}
		for _, name := range orphans {
			found = append(found, name+" "+where)
		}
	}
	return found, nil
}
