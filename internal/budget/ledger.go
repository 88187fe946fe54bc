package budget

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Ledger names the ConfigMap that holds the grants. It is never deleted, so that its resourceVersion always makes one of two
// concurrent grants fail.
const Ledger = "rook-ceph-disruption-budget"

const ledgerKey = "grants"

// grantTimeout equals the timeout of a reconcile. A holder that has not stopped its daemon by then never will.
const grantTimeout = 2 * time.Minute

// grant is the permission to stop one daemon. The daemon counts as stopping until its Deployment shows the
// stop. From then on, the grant only names the holder in messages.
type grant struct {
	Holder    string    `json:"holder"`
	Since     time.Time `json:"since"`
	Permanent bool      `json:"permanent,omitempty"`
	ScaleDown bool      `json:"scaleDown,omitempty"`
	// Instance and Generation describe the daemon's Deployment at the time of the grant. Once instanceOf returns another
	// value than Instance, the holder has carried out the stop.
	Instance   string `json:"instance"`
	Generation int64  `json:"generation,omitempty"`
}

// pending reports whether the holder may still stop the daemon. d is the daemon's Deployment, or nil.
func (g grant) pending(d *appsv1.Deployment, now time.Time) bool {
	// If the Deployment was changed and changed back, instanceOf is as before, but the generation has grown by two.
	reverted := d != nil && d.Generation >= g.Generation+2
	return instanceOf(d) == g.Instance && !reverted && now.Sub(g.Since).Abs() < grantTimeout
}

// instanceOf returns a value that changes when a Deployment, which may be nil, is told to stop its pods.
func instanceOf(d *appsv1.Deployment) string {
	if d == nil {
		return ""
	}
	return fmt.Sprintf("%s-%d", pods.Hash(d.Spec.Template, ""), ptr.Deref(d.Spec.Replicas, 1))
}

// Grants is the content of the Ledger.
type Grants struct {
	byDaemon map[string]grant
	// version is the Ledger's resourceVersion, or kube.Absent.
	version string
}

func (b Budget) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: b.Cluster.Namespace, Name: name}
}

func (b Budget) readLedger(ctx context.Context, from client.Reader) (Grants, error) {
	grants := Grants{byDaemon: map[string]grant{}, version: kube.Absent}
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, from, b.key(Ledger))
	if err != nil {
		return Grants{}, fmt.Errorf("reading ConfigMap %s: %w", Ledger, err)
	}
	if cm == nil {
		return grants, nil
	}

	// Damaged content counts as no grants and is overwritten, because a grant matters only for seconds.
	grants.version = cm.ResourceVersion
	err = json.Unmarshal([]byte(cm.Data[ledgerKey]), &grants.byDaemon)
	damaged := err != nil || grants.byDaemon == nil
	if damaged {
		grants.byDaemon = map[string]grant{}
	}
	return grants, nil
}

// Grants returns, from the cache, the grants whose daemon is yet to stop or is not back. It is for reports.
func (b Budget) Grants(ctx context.Context) (Grants, error) {
	grants, err := b.readLedger(ctx, b.Cache)
	if err != nil {
		return Grants{}, err
	}

	for name, grant := range grants.byDaemon {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(b.Cache, b.Live), b.key(deploymentOf(name)))
		if err != nil {
			return Grants{}, err
		}
		notBackYet := !grant.Permanent && deployment != nil && !kube.RolledOut(deployment)
		if !notBackYet && !grant.pending(deployment, b.Now) {
			delete(grants.byDaemon, name)
		}
	}
	return grants, nil
}

// Holders describes the grants: "the rollout (osd.2, osd.3)".
func (g Grants) Holders() []string {
	held := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(g.byDaemon)) {
		holder := g.byDaemon[name].Holder
		held[holder] = append(held[holder], name)
	}

	var list []string
	for _, holder := range slices.Sorted(maps.Keys(held)) {
		list = append(list, holder+" ("+kit.Few(held[holder])+")")
	}
	return list
}

// DesiredLedger returns the Ledger to apply, or nothing if there has never been a grant.
func (b Budget) DesiredLedger(grants Grants) []kit.Object {
	if grants.version == kube.Absent && len(grants.byDaemon) == 0 {
		return nil
	}
	data, _ := json.Marshal(grants.byDaemon) // strings and times always encode
	return []kit.Object{&corev1.ConfigMap{ObjectMeta: b.meta(Ledger, grants.version), Data: map[string]string{ledgerKey: string(data)}}}
}

func (b Budget) meta(name, version string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: b.Cluster.Namespace, Name: name, ResourceVersion: version, OwnerReferences: []metav1.OwnerReference{pods.Owner(b.Cluster)},
	}
}

// claim returns the writes that grant a request. The Ledger is written before the PDB and read after it, so
// whoever sees the closed PDB also sees the grant, and does not reopen the PDB.
func (s *State) claim(request Request) []kit.Object {
	now := s.budget.Now.UTC()
	grants := Grants{byDaemon: maps.Clone(s.grants.byDaemon), version: s.grants.version}
	for _, d := range s.question(request).asked {
		deployment := s.deployments[deploymentOf(d.name)]
		grants.byDaemon[d.name] = grant{
			Holder:     request.Holder,
			Since:      now,
			Permanent:  request.Permanent,
			ScaleDown:  request.ScaleDown,
			Instance:   instanceOf(deployment),
			Generation: ptr.Deref(deployment, appsv1.Deployment{}).Generation,
		}
	}

	writes := s.budget.DesiredLedger(grants)
	if s.pdb == nil {
		return writes
	}

	// A daemon that this request scales down is left out of the PDB in the same write. See needsNoPDB for why.
	exempt := where(s.daemons, func(d daemon) bool {
		scaledDownNow := request.ScaleDown && slices.Contains(request.Daemons, d.name)
		return d.needsNoPDB() || scaledDownNow
	})
	pdb := s.desiredPDB(0, exempt)

	// The annotation forces a write even if the PDB is closed already, so that a concurrent eviction or claim causes a conflict.
	metav1.SetMetaDataAnnotation(&pdb.ObjectMeta, names.DisruptionGrantAnnotation,
		fmt.Sprintf("%s (%s) at %s", request.Holder, kit.Few(request.Daemons), now.Format(time.RFC3339Nano)))
	return append(writes, pdb)
}
