// Package poolmapping lets CSI drivers locate mirrored volumes in a peer cluster. It reads each
// peer's pool IDs and writes a ClientProfileMapping for volumes replicated from the peer and a
// ClientProfileReplication for volumes replicated to it.
//
// It never modifies Ceph, keeps no peer connection open, and never removes a mapping that a volume
// may need. Problems are reported in a non-blocking CephCluster condition.
package poolmapping

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Condition is True on a CephCluster whose mirrored pools are mapped. Clusters without
// a mirrored pool with a peer do not have it.
const Condition = "CSIPoolMapping"

// Reasons of the condition.
const (
	ReasonMapped         = "Mapped"
	ReasonSecretNotFound = "PeerSecretNotFound"
	ReasonToken          = "PeerTokenUnusable"
	ReasonSilent         = "PeerUnreachable"
	ReasonPoolNotFound   = "PeerPoolNotFound"
	ReasonProfile        = "PeerProfileUnknown"
	ReasonReplication    = "SeveralDestinations"
	ReasonLocalSilent    = "MonsNotReady"
	ReasonCRDsMissing    = "CSICRDsMissing"
	ReasonNotOurs        = "NameTaken"
)

const (
	// resyncInterval is how often peers are polled, since their pools cannot be watched.
	again = 10 * time.Minute
	// retryInterval is the poll interval while the mapping is incomplete.
	soon = time.Minute
	// peerTimeout limits a query to one peer.
	patience = 8 * time.Second
)

// Open connects to a peer; done closes the connection.
type Open func(cfg conn.Config) (c ceph.Commander, done func())

// Dial opens a connection for one reconcile.
func Dial(cfg conn.Config) (ceph.Commander, func()) {
	p := conn.New()
	return p.Cluster("peer", cfg), p.Close
}

// Controller maps the mirrored pools of CephClusters.
type Controller struct {
	Cache    client.Reader
	Access   access.Reader
	Operator pods.Operator
	Peers    Open
}

// Options of the controller for kit.Register. kinds is true if the csi.ceph.io CRDs are installed.
func Options(kinds bool) kit.Options {
	o := kit.Options{
		Name: "csi-pool-mapping", Report: kit.Report{None: true},
		Watches: []kit.Watch{{Object: &cephv1.CephBlockPool{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.SpecChanged()}},
	}
	if kinds {
		byProfile := func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
			if r, ok := obj.(*csiv1.ClientProfileReplication); ok {
				return clustersIn(ctx, cache, r.Spec.LocalClientProfile)
			}
			m, ok := obj.(*csiv1.ClientProfileMapping)
			if !ok || len(m.Spec.Mappings) == 0 {
				return nil
			}
			return clustersIn(ctx, cache, m.Spec.Mappings[0].LocalClientProfile)
		}
		o.Watches = append(o.Watches,
			kit.Watch{Object: &csiv1.ClientProfileReplication{}, Map: byProfile, When: kube.SpecChanged()},
			kit.Watch{Object: &csiv1.ClientProfileMapping{}, Map: byProfile, When: kube.SpecChanged()})
	}
	return o
}

func clustersIn(ctx context.Context, cache client.Reader, namespace string) []kit.Key {
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, namespace)
}

// Observed is the observed state that Plan uses.
type Seen struct {
	Input
	// Missing names a csi.ceph.io kind whose CRD is not installed.
	Missing string
	// Unreachable is the reason the local cluster could not be reached.
	Silence string
	// Taken identifies an unmanaged object whose name conflicts with ours.
	Taken string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It stops early if no pool has a mirroring peer and no managed
// objects exist.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Seen, error) {
	ref := clientprofile.Of(cl, c.Operator.Namespace)
	seen := Seen{Input: Input{Profile: cl.Namespace, Namespace: c.Operator.Namespace, Owner: ref.Owner}}
	pools, err := kube.List(ctx, c.Cache, &cephv1.CephBlockPoolList{}, client.InNamespace(cl.Namespace))
	if err != nil {
		return Seen{}, err
	}
	mirrored := slices.DeleteFunc(pools.Items, func(p cephv1.CephBlockPool) bool {
		m := p.Spec.Mirroring
		return !m.Enabled || m.Peers == nil || len(m.Peers.SecretNames) == 0 || !p.DeletionTimestamp.IsZero()
	})
	err = c.objects(ctx, &seen)
	if len(mirrored) == 0 {
		seen.Missing, seen.Taken = "", "" // irrelevant without mirrored pools
	}
	if err != nil || seen.Missing != "" || len(mirrored) == 0 {
		return seen, err
	}
	local, silence, err := c.local(ctx, cl.Namespace)
	if seen.Silence = silence; err != nil || silence != "" {
		return seen, err
	}
	slices.SortFunc(mirrored, func(a, b cephv1.CephBlockPool) int {
		return slices.Compare([]string{a.PoolName()}, []string{b.PoolName()})
	})
	asked := map[string]*answers{}
	for i := range mirrored {
		found, err := c.pool(ctx, &mirrored[i], local, asked)
		if err != nil {
			return Seen{}, err
		}
		seen.Pools = append(seen.Pools, found...)
	}
	return seen, nil
}

// objects reads the existing mapping and replications, managed or not.
func (c *Controller) objects(ctx context.Context, seen *Seen) error {
	list := &csiv1.ClientProfileReplicationList{}
	if err := c.Access.Live.List(ctx, list, client.InNamespace(seen.Namespace)); meta.IsNoMatchError(err) {
		seen.Missing = "ClientProfileReplication"
		return nil
	} else if err != nil {
		return fmt.Errorf("listing ClientProfileReplications: %w", err)
	}
	name := Name(seen.Profile)
	for i := range list.Items {
		r := &list.Items[i]
		switch ours := r.Labels[kube.OwnedLabel] == "true"; {
		case r.Name == name && ours:
			seen.Replication = r
		case r.Name == name:
			seen.Taken = "ClientProfileReplication " + name
		}
		if r.Spec.LocalClientProfile == seen.Profile && r.Name != name {
			seen.Others = append(seen.Others, r.Name)
		}
	}
	m := &csiv1.ClientProfileMapping{}
	err := c.Access.Live.Get(ctx, types.NamespacedName{Namespace: seen.Namespace, Name: name}, m)
	switch {
	case meta.IsNoMatchError(err):
		seen.Missing = "ClientProfileMapping"
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("reading ClientProfileMapping %s: %w", name, err)
	case err == nil && m.Labels[kube.OwnedLabel] != "true":
		seen.Taken = "ClientProfileMapping " + name
	case err == nil:
		seen.Mapping = m
	}
	return nil
}

// local returns the ids of the cluster's own pools.
func (c *Controller) local(ctx context.Context, namespace string) (ids map[string]int64, silence string, err error) {
	stored, err := c.Access.Read(ctx, namespace)
	if err != nil {
		return nil, "", err
	}
	if stored.Ceph == nil {
		return nil, "the cluster has no mons yet", nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	list, err := pool.New(stored.Ceph).List(ctx)
	if err != nil {
		return nil, err.Error(), nil //nolint:nilerr // a cluster that does not answer is waited for
	}
	ids = map[string]int64{}
	for _, p := range list {
		ids[p.Name] = int64(p.ID)
	}
	return ids, "", nil
}

// peerPools caches a peer's pool IDs by name for one reconcile. An unreachable peer is not retried
// within that reconcile.
type answers struct {
	silence string
	ids     map[string]int64
}

// pool resolves a pool's profile and ID at each of its peers.
func (c *Controller) pool(ctx context.Context, obj *cephv1.CephBlockPool, local map[string]int64, asked map[string]*answers) ([]Pool, error) {
	var list []Pool
	for _, name := range obj.Spec.Mirroring.Peers.SecretNames {
		p := Pool{Name: obj.PoolName(), Local: local[obj.PoolName()], Profile: obj.Annotations[ProfileAnnotation]}
		secret, err := kube.Lookup[corev1.Secret](ctx, c.Access.Live, types.NamespacedName{Namespace: obj.Namespace, Name: name})
		if err != nil {
			return nil, fmt.Errorf("reading the token of a peer of pool %s: %w", p.Name, err)
		}
		switch {
		case p.Local == 0:
			p.Reason, p.Problem = ReasonLocalSilent, "it does not exist yet"
		case secret == nil:
			p.Reason, p.Problem = ReasonSecretNotFound, "Secret "+name+" with the token of its peer does not exist"
		default:
			peer, err := ParseToken(secret.Data["token"])
			if err != nil {
				p.Reason, p.Problem = ReasonToken, "Secret "+name+": "+err.Error()
				break
			}
			if p.Profile == "" {
				p.Profile = peer.Namespace
			}
			c.ask(ctx, peer, &p, asked)
		}
		if p.Problem == "" && p.Profile == "" {
			p.Reason, p.Problem = ReasonProfile, "the peer's client profile is unknown: annotate the CephBlockPool with "+ProfileAnnotation
		}
		list = append(list, p)
	}
	return list, nil
}

// queryPeer reads the ID of the peer's pool with the same name.
func (c *Controller) ask(ctx context.Context, peer Peer, p *Pool, asked map[string]*answers) {
	a := asked[peer.FSID]
	if a == nil {
		a = &answers{ids: map[string]int64{}}
		asked[peer.FSID] = a
	}
	if _, known := a.ids[p.Name]; !known && a.silence == "" {
		id, err := c.poolID(ctx, peer, p.Name)
		if err != nil && !ceph.NotFound(err) {
			a.silence = err.Error()
		} else {
			a.ids[p.Name] = id
		}
	}
	switch p.Remote = a.ids[p.Name]; {
	case p.Remote != 0:
	case a.silence != "":
		p.Reason, p.Problem = ReasonSilent, "peer is unreachable, keeping the last known mapping: "+a.silence
	default:
		p.Reason, p.Problem = ReasonPoolNotFound, "pool not found in the peer cluster"
	}
}

func (c *Controller) poolID(ctx context.Context, peer Peer, name string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	commander, done := c.Peers(conn.Config{FSID: peer.FSID, MonHost: peer.MonHost, User: peer.User, Key: peer.Key})
	defer done()
	all, err := pool.New(commander).Get(ctx, name)
	if err != nil {
		return 0, err
	}
	id, err := strconv.ParseInt(fmt.Sprint(all["pool_id"]), 10, 64)
	if err != nil || id <= 0 {
		return 0, fmt.Errorf("reading the id of pool %s at the peer: %v", name, all["pool_id"])
	}
	return id, nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, seen Seen) kit.Plan {
	cond := kit.Condition{Type: Condition, Status: metav1.ConditionFalse}
	switch {
	case seen.Missing != "":
		cond.Reason, cond.Message = ReasonCRDsMissing, "kind "+seen.Missing+" of csi.ceph.io is not installed, so mirrored pools are not mapped"
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: soon}
	case seen.Silence != "":
		cond.Reason, cond.Message = ReasonLocalSilent, "cannot map mirrored pools while the mons are unreachable: "+seen.Silence
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: soon}
	case seen.Taken != "":
		cond.Reason, cond.Message = ReasonNotOurs, seen.Taken+" in namespace "+seen.Namespace+" is not managed by the operator: rename it so that mirrored pools can be mapped"
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: again}
	}
	out := Decide(seen.Input)
	p := kit.Plan{Next: again}
	if out.Mapping != nil {
		p.Apply = append(p.Apply, out.Mapping)
	}
	if out.Replication != nil {
		p.Apply = append(p.Apply, out.Replication)
	}
	if out.Remove {
		p.Delete = append(p.Delete, &csiv1.ClientProfileReplication{ObjectMeta: metav1.ObjectMeta{
			Namespace: seen.Namespace, Name: Name(seen.Profile), UID: seen.Replication.UID}})
	}
	switch {
	case len(seen.Pools) == 0:
		cond.Status = "" // omit the condition
		if cephv1.FindCondition(cl.Status.Conditions, Condition) == nil {
			return p
		}
	case out.Problem != "":
		cond.Reason, cond.Message = out.Reason, out.Problem
		p.Next = soon
	default:
		cond.Status, cond.Reason = metav1.ConditionTrue, ReasonMapped
		cond.Message = fmt.Sprintf("%d mirrored pools are mapped", len(seen.Pools))
	}
	p.Conditions = []kit.Condition{cond}
	return p
}

// Teardown implements kit.Controller. Objects owned by the CephCluster are garbage-collected;
// others are retained, like the connection and profile.
func (*Controller) Teardown(*cephv1.CephCluster, Seen) kit.Plan { return kit.Plan{} }
