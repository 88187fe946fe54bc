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

// Ledger is the ConfigMap with the grants. It is never deleted, so that its resourceVersion orders them.
const Ledger = "rook-ceph-disruption-budget"

const ledgerKey = "grants"

// grantTimeout is the timeout of a reconcile. A holder that has not stopped its daemon by then never will.
const grantTimeout = 2 * time.Minute

// grant is the permission to stop one daemon. The daemon counts as stopping until its Deployment shows the
// stop. From then on, the grant only names the holder in messages.
type grant struct {
	Holder    string    `json:"holder"`
	Since     time.Time `json:"since"`
	Permanent bool      `json:"permanent,omitempty"`
	ScaleDown bool      `json:"scaleDown,omitempty"`
	// Instance is instanceOf the daemon's Deployment at the time of the grant.
	Instance string `json:"instance"`
}

// pending reports whether the holder may still stop the daemon, whose Deployment now has this instance.
func (g grant) pending(instance string, now time.Time) bool {
	return instance == g.Instance && now.Sub(g.Since).Abs() < grantTimeout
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
	g := Grants{byDaemon: map[string]grant{}, version: kube.Absent}
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, from, b.key(Ledger))
	if err != nil {
		return Grants{}, fmt.Errorf("reading ConfigMap %s: %w", Ledger, err)
	}
	if cm == nil {
		return g, nil
	}
	// Damaged content counts as none, and is overwritten: a grant matters for seconds only.
	g.version = cm.ResourceVersion
	err = json.Unmarshal([]byte(cm.Data[ledgerKey]), &g.byDaemon)
	damaged := err != nil || g.byDaemon == nil
	if damaged {
		g.byDaemon = map[string]grant{}
	}
	return g, nil
}

// Grants returns from the cache the grants whose daemon is yet to stop or is not back. It is for reports.
func (b Budget) Grants(ctx context.Context) (Grants, error) {
	g, err := b.readLedger(ctx, b.Cache)
	if err != nil {
		return Grants{}, err
	}
	for name, grant := range g.byDaemon {
		d, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(b.Cache, b.Live), b.key(deploymentOf(name)))
		if err != nil {
			return Grants{}, err
		}
		awaited := !grant.Permanent && d != nil && !kube.RolledOut(d)
		if !awaited && !grant.pending(instanceOf(d), b.Now) {
			delete(g.byDaemon, name)
		}
	}
	return g, nil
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

// Save returns the Ledger to apply, or nothing if there has never been a grant.
func (b Budget) Save(g Grants) []kit.Object {
	if g.version == kube.Absent && len(g.byDaemon) == 0 {
		return nil
	}
	data, _ := json.Marshal(g.byDaemon) // strings and times always encode
	return []kit.Object{&corev1.ConfigMap{ObjectMeta: b.meta(Ledger, g.version), Data: map[string]string{ledgerKey: string(data)}}}
}

func (b Budget) meta(name, version string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: b.Cluster.Namespace, Name: name, ResourceVersion: version, OwnerReferences: []metav1.OwnerReference{pods.Owner(b.Cluster)},
	}
}

// claim returns the writes that grant a request. The Ledger is written before the PDB and read after it, so
// whoever sees the closed PDB also sees the grant, and does not reopen the PDB.
func (s *State) claim(r Request) []kit.Object {
	now := s.budget.Now.UTC()
	g := Grants{byDaemon: maps.Clone(s.grants.byDaemon), version: s.grants.version}
	for _, d := range s.question(r).asked {
		g.byDaemon[d.name] = grant{
			Holder:    r.Holder,
			Since:     now,
			Permanent: r.Permanent,
			ScaleDown: r.ScaleDown,
			Instance:  instanceOf(s.deployments[deploymentOf(d.name)]),
		}
	}
	claim := s.budget.Save(g)
	if s.pdb == nil {
		return claim
	}
	exempt := where(s.daemons, func(d daemon) bool {
		scaledDownNow := r.ScaleDown && slices.Contains(r.Daemons, d.name)
		return d.needsNoPDB() || scaledDownNow
	})
	pdb := s.desiredPDB(0, exempt)
	// The annotation forces a write, and so a conflict, even if the PDB is closed already.
	metav1.SetMetaDataAnnotation(&pdb.ObjectMeta, names.DisruptionGrantAnnotation,
		fmt.Sprintf("%s (%s) at %s", r.Holder, kit.Few(r.Daemons), now.Format(time.RFC3339Nano)))
	return append(claim, pdb)
}
