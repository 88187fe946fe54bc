package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
)

// monPVCs are the PVCs of mons, by mon ID. This controller protects them, because it also runs while the cluster is stopped.
type monPVCs map[string]*corev1.PersistentVolumeClaim

func listMonPVCs(ctx context.Context, from client.Reader, namespace string) (monPVCs, error) {
	list, err := kube.List(ctx, from, &corev1.PersistentVolumeClaimList{}, client.InNamespace(namespace), client.MatchingLabels{"app": monspec.App})
	if err != nil {
		return nil, fmt.Errorf("listing the mons' PVCs: %w", err)
	}

	pvcs := monPVCs{}
	for _, pvc := range list.Items {
		if isMonVolume(&pvc) {
			pvcs[pvc.Labels["mon"]] = &pvc
		}
	}
	return pvcs, nil
}

// isSpare reports whether the cluster can do without the deleted PVC of a mon. It can if the PVC has no store of this cluster,
// or if the mons whose stores are not deleted have a quorum by themselves, and so hold every commit.
func (pvcs monPVCs) isSpare(ctx context.Context, cluster access.Cluster, id string) bool {
	if cluster.List.NeverJoined(id) {
		return true
	}

	quorum, err := cephmon.New(cluster.Ceph).QuorumStatus(ctx)
	if err != nil {
		return false
	}
	intact := slices.DeleteFunc(quorum.Names, func(other string) bool { return pvcs[other] != nil && pvcs[other].DeletionTimestamp != nil })
	return 2*len(intact) > len(quorum.Monmap.Mons)
}

// observeMonPVCs sets observed.MonPVCs and observed.SpareMons.
func (c *Controller) observeMonPVCs(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	// Removing the owner changes a PVC, so a patch in the same reconcile would conflict.
	if !observed.Stored.HasMons() || len(observed.StillOwned) > 0 {
		return nil
	}

	pvcs, err := listMonPVCs(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}

	// A previous operator's PVCs are not cached until they are protected.
	uncached := func(mon endpoints.Mon) bool { return mon.Place != nil && mon.Place.OnPVC && pvcs[mon.ID] == nil }
	if slices.ContainsFunc(slices.Collect(maps.Values(observed.Stored.List.Mons)), uncached) {
		pvcs, err = kit.Unwatched(ctx, "mon PVCs", func() (monPVCs, error) { return listMonPVCs(ctx, c.Live, cl.Namespace) })
	}

	observed.MonPVCs = pvcs
	for id, pvc := range pvcs {
		if pvcguard.Held(pvc) && pvcs.isSpare(ctx, observed.Stored, id) {
			observed.SpareMons = append(observed.SpareMons, id)
		}
	}
	return err
}

// planMonPVCs protects the PVCs of the cluster's mons, lets the deleted ones go that are spare, and reports the deleted PVCs
// of mons that are still in the cluster.
func planMonPVCs(cl *cephv1.CephCluster, observed Observed) (plan kit.Plan) {
	var deleted []cephv1.Problem
	for _, id := range slices.Sorted(maps.Keys(observed.MonPVCs)) {
		pvc := observed.MonPVCs[id]
		if slices.Contains(observed.SpareMons, id) {
			plan.Do = append(plan.Do, kit.Confirmed{Check: MonPVCSpare{ID: id}, Then: pvcguard.GiveUp(pvc)})
		}

		switch {
		case observed.Stored.List.NeverJoined(id):
			continue
		case pvc.DeletionTimestamp != nil:
			move := advice.Do("before any mon restarts, move mon %s", id).Plugin(cl.Namespace, "mons move %s", id)
			problem := pvcguard.Report([]string{pvc.Name}, move)
			problem.Reason = "HeldByFinalizer"
			deleted = append(deleted, problem)
			plan.Next = 10 * time.Second // a change of the quorum causes no event
		case pvcguard.Unprotected(pvc):
			protect := pvcguard.Protect(pvc)
			protect.To.SetLabels(labels.Merge(pvc.Labels, labels.Set{names.OwnedLabel: "true"})) // brings the PVC into the cache
			plan.Do = append(plan.Do, protect)
		}
	}

	plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionMonPVCDeleted, deleted...)}
	return plan
}

// MonPVCSpare checks that the cluster can do without a mon's deleted PVC, and that the namespace is not being deleted, which
// would take the other PVCs next.
type MonPVCSpare struct{ ID string }

// String implements kit.Check.
func (m MonPVCSpare) String() string { return "the other mons do not need the PVC of mon " + m.ID }

func (c *Controller) confirmMonPVCSpare(ctx context.Context, cl *cephv1.CephCluster, check MonPVCSpare) (*kit.Wait, error) {
	cluster, err := c.OpenLive(ctx, cl)
	if err != nil {
		return nil, err
	}
	pvcs, err := listMonPVCs(ctx, c.Live, cl.Namespace)
	if err != nil {
		return nil, err
	}

	if !pvcs.isSpare(ctx, cluster, check.ID) {
		return &kit.Wait{Reason: reasonRetainedDeleted, Message: "the deleted PVC of mon " + check.ID + " is still needed", For: time.Second}, nil
	}
	return nil, probeNamespace(ctx, cl.Namespace)
}
