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
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Condition is True on a CephCluster whose mirrored pools are mapped. Clusters without
// a mirrored pool with a peer do not have it.
const Condition = "CSIPoolMapping"

// Reasons of the condition.
const (
	ReasonMapped          = "Mapped"
	ReasonSecretNotFound  = "PeerSecretNotFound"
	ReasonToken           = "PeerTokenUnusable"
	ReasonPeerUnreachable = "PeerUnreachable"
	ReasonPoolNotFound    = "PeerPoolNotFound"
	ReasonProfile         = "PeerProfileUnknown"
	ReasonReplication     = "SeveralDestinations"
	ReasonMonsNotReady    = "MonsNotReady"
	ReasonCRDsMissing     = "CSICRDsMissing"
	ReasonNameTaken       = "NameTaken"
)

const (
	// resyncInterval is how often peers are polled, since their pools cannot be watched.
	resyncInterval = 10 * time.Minute
	// retryInterval is the poll interval while the mapping is incomplete.
	retryInterval = time.Minute
	// peerTimeout limits a query to one peer.
	peerTimeout = 8 * time.Second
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
	access.Reader
	Peers Open
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	o := kit.Options{
		Name: "csi-pool-mapping", Report: kit.Report{None: true},
		Watches: []kit.Watch{{Object: &cephv1.CephBlockPool{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.SpecChanged()}},
	}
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
		kit.Watch{Object: &csiv1.ClientProfileReplication{}, Map: byProfile, When: kube.SpecChanged(), Optional: true},
		kit.Watch{Object: &csiv1.ClientProfileMapping{}, Map: byProfile, When: kube.SpecChanged(), Optional: true})
	return o
}

func clustersIn(ctx context.Context, cache client.Reader, namespace string) []kit.Key {
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, namespace)
}

// Observed is the observed state that Plan uses.
type Observed struct {
	Input
	// Missing names a csi.ceph.io kind whose CRD is not installed.
	Missing string
	// Unreachable is the reason the local cluster could not be reached.
	Unreachable string
	// Taken identifies an unmanaged object whose name conflicts with ours.
	Taken string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It stops early if no pool has a mirroring peer and no managed
// objects exist.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	ref := clientprofile.Of(cl, c.Operator.Namespace)
	empty := Observed{Input: Input{Profile: cl.Namespace, Namespace: c.Operator.Namespace, Owner: ref.Owner}}
	observed := empty
	pools, err := kube.List(ctx, c.Cache, &cephv1.CephBlockPoolList{}, client.InNamespace(cl.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return Observed{}, err
	}
	mirrored := slices.DeleteFunc(pools.Items, func(p cephv1.CephBlockPool) bool {
		m := p.Spec.Mirroring
		return !m.Enabled || m.Peers == nil || len(m.Peers.SecretNames) == 0 || !p.DeletionTimestamp.IsZero()
	})
	err = readObjects(ctx, c.Cache, &observed)
	if err == nil && (len(mirrored) > 0 || observed.Mapping != nil || observed.Replication != nil) {
		// The plan rewrites these objects from their content, so it needs the latest.
		observed = empty
		err = readObjects(ctx, c.Live, &observed)
	}
	if len(mirrored) == 0 {
		observed.Missing, observed.Taken = "", "" // irrelevant without mirrored pools
	}
	if err != nil || observed.Missing != "" || len(mirrored) == 0 {
		return observed, err
	}
	local, unreachable, err := c.local(ctx, cl)
	if observed.Unreachable = unreachable; err != nil || unreachable != "" {
		return observed, err
	}
	slices.SortFunc(mirrored, func(a, b cephv1.CephBlockPool) int {
		return slices.Compare([]string{a.PoolName()}, []string{b.PoolName()})
	})
	asked := map[string]*peerPools{}
	for i := range mirrored {
		found, err := c.pool(ctx, &mirrored[i], local, asked)
		if err != nil {
			return Observed{}, err
		}
		observed.Pools = append(observed.Pools, found...)
	}
	return observed, nil
}

// readObjects reads the existing mapping and replications, managed or not.
func readObjects(ctx context.Context, from client.Reader, observed *Observed) error {
	list := &csiv1.ClientProfileReplicationList{}
	if err := from.List(ctx, list, client.InNamespace(observed.Namespace)); meta.IsNoMatchError(err) {
		observed.Missing = "ClientProfileReplication"
		return nil
	} else if err != nil {
		return fmt.Errorf("listing ClientProfileReplications: %w", err)
	}
	name := Name(observed.Profile)
	for i := range list.Items {
		r := &list.Items[i]
		switch ours := r.Labels[kube.OwnedLabel] == "true"; {
		case r.Name == name && ours:
			observed.Replication = r
		case r.Name == name:
			observed.Taken = "ClientProfileReplication " + name
		}
		if r.Spec.LocalClientProfile == observed.Profile && r.Name != name {
			observed.Others = append(observed.Others, r.Name)
		}
	}
	m := &csiv1.ClientProfileMapping{}
	err := from.Get(ctx, types.NamespacedName{Namespace: observed.Namespace, Name: name}, m)
	switch {
	case meta.IsNoMatchError(err):
		observed.Missing = "ClientProfileMapping"
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("reading ClientProfileMapping %s: %w", name, err)
	case err == nil && m.Labels[kube.OwnedLabel] != "true":
		observed.Taken = "ClientProfileMapping " + name
	case err == nil:
		observed.Mapping = m
	}
	return nil
}

// local returns the ids of the cluster's own pools.
func (c *Controller) local(ctx context.Context, cl *cephv1.CephCluster) (ids map[string]int64, unreachable string, err error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return nil, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	list, err := pool.New(cluster.Ceph).List(ctx)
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
type peerPools struct {
	unreachable string
	ids         map[string]int64
}

// pool resolves a pool's profile and ID at each of its peers.
func (c *Controller) pool(ctx context.Context, obj *cephv1.CephBlockPool, local map[string]int64, asked map[string]*peerPools) ([]Pool, error) {
	var list []Pool
	for _, name := range obj.Spec.Mirroring.Peers.SecretNames {
		p := Pool{Name: obj.PoolName(), Local: local[obj.PoolName()], Profile: obj.Annotations[ProfileAnnotation]}
		secret, err := kube.Lookup[corev1.Secret](ctx, c.Live, types.NamespacedName{Namespace: obj.Namespace, Name: name})
		if err != nil {
			return nil, fmt.Errorf("reading the token of a peer of pool %s: %w", p.Name, err)
		}
		switch {
		case p.Local == 0:
			p.Reason, p.Problem = ReasonMonsNotReady, "it does not exist yet"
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
			c.queryPeer(ctx, peer, &p, asked)
		}
		if p.Problem == "" && p.Profile == "" {
			p.Reason, p.Problem = ReasonProfile, "the peer's client profile is unknown: annotate the CephBlockPool with "+ProfileAnnotation
		}
		list = append(list, p)
	}
	return list, nil
}

// queryPeer reads the ID of the peer's pool with the same name.
func (c *Controller) queryPeer(ctx context.Context, peer Peer, p *Pool, asked map[string]*peerPools) {
	a := asked[peer.FSID]
	if a == nil {
		a = &peerPools{ids: map[string]int64{}}
		asked[peer.FSID] = a
	}
	if _, known := a.ids[p.Name]; !known && a.unreachable == "" {
		id, err := c.poolID(ctx, peer, p.Name)
		if err != nil && !ceph.NotFound(err) {
			a.unreachable = err.Error()
		} else {
			a.ids[p.Name] = id
		}
	}
	switch p.Remote = a.ids[p.Name]; {
	case p.Remote != 0:
	case a.unreachable != "":
		p.Reason, p.Problem = ReasonPeerUnreachable, "peer is unreachable, keeping the last known mapping: "+a.unreachable
	default:
		p.Reason, p.Problem = ReasonPoolNotFound, "pool not found in the peer cluster"
	}
}

func (c *Controller) poolID(ctx context.Context, peer Peer, name string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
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
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	cond := kit.Condition{Type: Condition, Status: metav1.ConditionFalse}
	switch {
	case observed.Missing != "":
		cond.Reason, cond.Message = ReasonCRDsMissing, "kind "+observed.Missing+" of csi.ceph.io is not installed, so mirrored pools are not mapped"
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: retryInterval}
	case observed.Unreachable != "":
		cond.Reason, cond.Message = ReasonMonsNotReady, "cannot map mirrored pools while the mons are unreachable: "+observed.Unreachable
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: retryInterval}
	case observed.Taken != "":
		cond.Reason, cond.Message = ReasonNameTaken, observed.Taken+" in namespace "+observed.Namespace+" is not managed by the operator: rename it so that mirrored pools can be mapped"
		return kit.Plan{Conditions: []kit.Condition{cond}, Next: resyncInterval}
	}
	out := Decide(observed.Input)
	p := kit.Plan{Next: resyncInterval}
	if out.Mapping != nil {
		p.Apply = append(p.Apply, out.Mapping)
	}
	if out.Replication != nil {
		p.Apply = append(p.Apply, out.Replication)
	}
	if out.Remove {
		p.Delete = append(p.Delete, &csiv1.ClientProfileReplication{ObjectMeta: metav1.ObjectMeta{
			Namespace: observed.Namespace, Name: Name(observed.Profile), UID: observed.Replication.UID}})
	}
	switch {
	case len(observed.Pools) == 0:
		cond.Status = "" // omit the condition
		if cephv1.FindCondition(cl.Status.Conditions, Condition) == nil {
			return p
		}
	case out.Problem != "":
		cond.Reason, cond.Message = out.Reason, out.Problem
		p.Next = retryInterval
	default:
		cond.Status, cond.Reason = metav1.ConditionTrue, ReasonMapped
		cond.Message = fmt.Sprintf("%d mirrored pools are mapped", len(observed.Pools))
	}
	p.Conditions = []kit.Condition{cond}
	return p
}

// Teardown implements kit.Controller. Objects owned by the CephCluster are garbage-collected;
// others are retained, like the connection and profile.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
