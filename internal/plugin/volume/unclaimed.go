package volume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Deletion selects a volume that no PVC uses: that of a deleted PVC, one that is reserved for a PVC, or an orphan, which has
// no PersistentVolume. A volume that a restore has found is an orphan.
type Deletion struct {
	// PVC is the former PVC. In place of its name, the user may give the volume's name in Ceph, as in Row.StoredAs. Purge
	// takes only that.
	PVC client.ObjectKey
	// Volume names the PersistentVolume, or the volume in Ceph. Undelete needs it if several volumes had a PVC of this name.
	Volume string
	// Cluster is the name of the CephCluster whose orphans are searched, or "" for all.
	Cluster string
	// OwnerCreates makes an undelete wait for the PVC instead of creating it.
	OwnerCreates bool
	// intoPending lets an undelete give the volume to a PVC that exists and has no volume yet. --to and OwnerCreates set it.
	intoPending bool
}

// selects reports whether d selects the volume with this former PVC, PersistentVolume and UUID.
func (d Deletion) selects(claim, pv, uuid string) bool {
	hasUUID := func(text string) bool { return uuid != "" && usage.UUIDOf(text) == uuid }
	chosen := d.Volume == "" || d.Volume == pv || hasUUID(d.Volume)
	return chosen && (claim == d.PVC.String() || hasUUID(d.PVC.Name))
}

// matches reports whether d selects a PersistentVolume: one of Ceph that has no PVC now, and fits the names in d.
func (d Deletion) matches(pv *corev1.PersistentVolume) bool {
	_, ours := volumes.Of(pv)
	unclaimed := volumes.Deleted(pv) || volumes.Reserved(pv)
	return ours && unclaimed && d.selects(volumes.Claim(pv), pv.Name, usage.UUIDOf(pv.Spec.CSI.VolumeHandle))
}

// unclaimed is a volume that no PVC uses. It has either a PersistentVolume, or the record of an orphan.
type unclaimed struct {
	pv     *corev1.PersistentVolume
	orphan provisioned.Volume
	// inputs has what package attach needs to build a PersistentVolume for the orphan.
	inputs attach.Volumes
}

// claim returns the former PVC. For an orphan, its namespace or name is "" if Ceph has not recorded it.
func (u unclaimed) claim() client.ObjectKey {
	if u.pv == nil {
		return u.orphan.Claim()
	}
	return client.ObjectKey{Namespace: u.pv.Spec.ClaimRef.Namespace, Name: u.pv.Spec.ClaimRef.Name}
}

// created returns when the PersistentVolume, or else the orphan, was created.
func (u unclaimed) created() time.Time {
	if u.pv == nil {
		return u.orphan.Created
	}
	return u.pv.CreationTimestamp.Time
}

// String returns the value of --volume for the volume, and its time of creation.
func (u unclaimed) String() string {
	name := u.orphan.Name
	if u.pv != nil {
		name = u.pv.Name
	}
	return fmt.Sprintf("%s (created %s)", name, attach.FormatTime(u.created()))
}

// kept holds the volumes that a Deletion selects.
type kept struct {
	found []unclaimed
	// incomplete says why Ceph could not be searched for orphans, or is nil.
	incomplete error
}

// findKept returns the volumes that d selects.
func (d Deletion) findKept(ctx context.Context, p *plugin.Plugin) (kept, error) {
	var found []unclaimed
	var withPV []string
	if err := volumes.Each(ctx, p.Client, func(pv *corev1.PersistentVolume) {
		if d.matches(pv) {
			found = append(found, unclaimed{pv: pv})
		}
		if !attach.IsStatic(pv) {
			withPV = append(withPV, provisioned.UUIDOf(pv.Spec.CSI.VolumeHandle))
		}
	}); err != nil {
		return kept{}, err
	}

	orphans, err := d.findOrphans(ctx, p, withPV)
	return kept{found: append(found, orphans...), incomplete: err}, nil
}

// find returns the one volume that d selects for an undelete, or nil if there is none.
func (d Deletion) find(ctx context.Context, p *plugin.Plugin) (*unclaimed, error) {
	candidates, err := d.findKept(ctx, p)
	if err != nil {
		return nil, err
	}

	// A failure to search Ceph is fatal only if no PersistentVolume was found, so that a deleted PVC can be undeleted while
	// Ceph is down.
	found := candidates.found
	if candidates.incomplete != nil {
		if len(found) == 0 {
			return nil, fmt.Errorf("no PersistentVolume is kept for a deleted PVC %s, and Ceph could not be searched for an orphan: %w", d.PVC, candidates.incomplete)
		}
		p.Progress("Ceph could not be searched for other volumes of this PVC: %v", candidates.incomplete)
	}

	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return &found[0], nil
	}

	var list []string
	for _, u := range found {
		list = append(list, u.String())
	}
	return nil, fmt.Errorf("several deleted PVCs had the name %s; choose one with --volume: %s", d.PVC, kit.Few(list))
}

// findOrphans returns the orphans that d selects. withPV has the UUIDs of the volumes that have a PersistentVolume.
func (d Deletion) findOrphans(ctx context.Context, p *plugin.Plugin, withPV []string) (found []unclaimed, _ error) {
	query := d.query()
	query.Except = withPV
	if query.Claim.Name == "" && slices.Contains(withPV, query.UUIDs[0]) {
		return nil, nil // the one volume that d can mean is no orphan
	}

	clusters, err := d.clusters(ctx, p)
	if err != nil {
		return nil, err
	}

	ctx = p.ShowProgress(ctx, "Searched %d of %d volumes without a PersistentVolume")
	for _, cluster := range clusters {
		inputs, err := readOrphans(ctx, p, cluster.Namespace, query)
		if err != nil {
			return nil, err
		}
		for _, orphan := range inputs.WithoutPV() {
			if d.selects(orphan.Claim().String(), orphan.Name, usage.UUIDOf(orphan.Name)) {
				found = append(found, unclaimed{orphan: orphan, inputs: inputs})
			}
		}
	}
	return found, nil
}

// query returns the query for the orphans that d may select. It has exactly one UUID. Only a search for a PVC reads the records
// of other volumes.
func (d Deletion) query() provisioned.Query {
	query := provisioned.Query{UUIDs: []string{provisioned.UUIDOf(cmp.Or(d.Volume, d.PVC.Name))}, NoSample: true}

	isDriversName := strings.HasPrefix(d.PVC.Name, "csi-vol-") && usage.UUIDOf(d.PVC.Name) != ""
	if d.Volume == "" && names.ValidKey(d.PVC) && !isDriversName {
		query.Claim = d.PVC
	}
	return query
}

// clusters returns the selected CephClusters. -n cannot choose one, because it names the namespace of the PVC.
func (d Deletion) clusters(ctx context.Context, p *plugin.Plugin) ([]cephv1.CephCluster, error) {
	var list cephv1.CephClusterList
	if err := p.Client.List(ctx, &list); err != nil {
		return nil, plugin.Explain(err, "listing CephClusters")
	}
	return slices.DeleteFunc(list.Items, func(c cephv1.CephCluster) bool { return d.Cluster != "" && c.Name != d.Cluster }), nil
}

// readOrphans returns the inputs of package attach, with the volumes that a query selects in the cluster of a namespace. They are
// empty if it selects none.
func readOrphans(ctx context.Context, p *plugin.Plugin, namespace string, query provisioned.Query) (none attach.Volumes, _ error) {
	resolver, err := p.Consumers(ctx, namespace)
	if err != nil {
		return none, err
	}
	operator, err := p.Connect(ctx, namespace)
	if err != nil {
		return none, err
	}
	defer operator.Close()

	found, err := readRecords(ctx, operator, resolver, query)
	if err != nil || len(found) == 0 {
		return none, err
	}

	// Kubernetes is read last, so that a new volume does not look orphaned.
	in, err := attach.ReadWithoutBuckets(ctx, p.Client, namespace, resolver.OperatorNamespace)
	in.Volumes.Found = found
	return in.Volumes, err
}

// readRecords reads what Ceph has recorded about the volumes that a query selects in the resolver's cluster.
func readRecords(ctx context.Context, operator *remote.Client, resolver consumers.Resolver, query provisioned.Query) (_ []provisioned.Volume, err error) {
	query.IgnoreDeleted = true
	query.JournalNamespaces, err = resolver.JournalNamespaces(ctx)
	if err != nil {
		return nil, err
	}
	return operator.Volumes(ctx, resolver.Namespace, query)
}
