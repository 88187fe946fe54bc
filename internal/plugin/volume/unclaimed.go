package volume

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Deletion selects a volume that no PVC uses: that of a deleted PVC, one that is reserved for a PVC, or an orphan, which has
// no PersistentVolume. A volume that a restore has found is an orphan.
type Deletion struct {
	// PVC is the former PVC. In place of its name, the user may give the volume's name in Ceph, as in Row.StoredAs.
	PVC client.ObjectKey
	// Volume names the PersistentVolume, or the volume in Ceph. It is needed only if several volumes had a PVC of this name.
	Volume string
	// Cluster is the name of the CephCluster whose orphans are searched, or "" for all.
	Cluster string
	// Consumers are further Kubernetes clusters that use the storage.
	Consumers []*plugin.Plugin
	// intoPending lets an undelete give the volume to a PVC that exists and has no volume yet. --to sets it.
	intoPending bool
}

// selects reports whether d selects the volume with this former PVC, PersistentVolume and UUID.
func (d Deletion) selects(claim, pv, uuid string) bool {
	hasUUID := func(text string) bool { return uuid != "" && uuidOf(text) == uuid }
	chosen := d.Volume == "" || d.Volume == pv || hasUUID(d.Volume)
	return chosen && (claim == d.PVC.String() || hasUUID(d.PVC.Name))
}

// matches reports whether d selects a PersistentVolume: one of Ceph that has no PVC now, and fits the names in d.
func (d Deletion) matches(pv *corev1.PersistentVolume) bool {
	_, ours := volumes.Of(pv)
	unclaimed := volumes.Deleted(pv) || volumes.Reserved(pv)
	return ours && unclaimed && d.selects(volumes.Claim(pv), pv.Name, uuidOf(pv.Spec.CSI.VolumeHandle))
}

func (d Deletion) notFound() error {
	return fmt.Errorf("no volume is kept for a deleted PVC %s: see kubectl castellan volume ls --deleted", d.PVC)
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

// String returns the value of --volume for the volume, and its time of creation.
func (u unclaimed) String() string {
	if u.pv == nil {
		return fmt.Sprintf("%s (created %s)", u.orphan.Name, attach.FormatTime(u.orphan.Created))
	}
	return fmt.Sprintf("%s (created %s)", u.pv.Name, attach.FormatTime(u.pv.CreationTimestamp.Time))
}

// find returns the one volume that d selects, or nil if there is none.
func (d Deletion) find(ctx context.Context, p *plugin.Plugin) (*unclaimed, error) {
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
		return nil, err
	}

	// A failure to search Ceph is fatal only if no PersistentVolume was found, so that a deleted PVC can be undeleted while
	// Ceph is down.
	orphans, err := d.findOrphans(ctx, p, withPV)
	if err != nil && len(found) == 0 {
		return nil, fmt.Errorf("no PersistentVolume is kept for a deleted PVC %s, and Ceph could not be searched for an orphan: %w", d.PVC, err)
	}
	if err != nil {
		p.Progress("Ceph could not be searched for other volumes of this PVC: %v", err)
	}
	found = append(found, orphans...)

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
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()

	clusters, err := d.clusters(ctx, p)
	if err != nil {
		return nil, err
	}

	for _, cluster := range clusters {
		inputs, err := readRecords(ctx, p, cluster.Namespace, withPV)
		if err != nil {
			return nil, err
		}
		for _, orphan := range inputs.WithoutPV() {
			if d.selects(orphan.Claim().String(), orphan.Name, uuidOf(orphan.Name)) {
				found = append(found, unclaimed{orphan: orphan, inputs: inputs})
			}
		}
	}
	return found, nil
}

// clusters returns the selected CephClusters. -n cannot choose one, because it names the namespace of the PVC.
func (d Deletion) clusters(ctx context.Context, p *plugin.Plugin) ([]cephv1.CephCluster, error) {
	var list cephv1.CephClusterList
	if err := p.Client.List(ctx, &list); err != nil {
		return nil, plugin.Explain(err, "listing CephClusters")
	}
	return slices.DeleteFunc(list.Items, func(c cephv1.CephCluster) bool { return d.Cluster != "" && c.Name != d.Cluster }), nil
}

// readRecords reads what Ceph has recorded about the volumes of the cluster in a namespace, except those with these UUIDs.
func readRecords(ctx context.Context, p *plugin.Plugin, namespace string, except []string) (attach.Volumes, error) {
	operatorNamespace, err := p.OperatorNamespaceOf(ctx, namespace)
	if err != nil {
		return attach.Volumes{}, err
	}
	in, err := attach.Read(ctx, p.Client, namespace, operatorNamespace)
	if err != nil {
		return attach.Volumes{}, err
	}

	operator, err := p.Connect(ctx, namespace)
	if err != nil {
		return attach.Volumes{}, err
	}
	defer operator.Close()

	in.Volumes.Found, err = operator.Volumes(ctx, namespace, provisioned.Query{Except: except, IgnoreDeleted: true, JournalNamespaces: in.JournalNamespaces})
	return in.Volumes, err
}

// usageCheck checks whether anything uses the data of a PersistentVolume, which need not exist yet.
type usageCheck struct {
	Deletion
	p  *plugin.Plugin
	pv *corev1.PersistentVolume
	// orphan is true if the PersistentVolume does not exist, so that the volume may be another Kubernetes cluster's.
	orphan  bool
	cluster *cephv1.CephCluster
	// at is where in Ceph the data is stored.
	at consumers.Location
}

// newUsageCheck finds the cluster and the location of a PersistentVolume, and returns the check for it. orphan is as in usageCheck.
func (d Deletion) newUsageCheck(ctx context.Context, p *plugin.Plugin, pv *corev1.PersistentVolume, orphan bool) (usageCheck, error) {
	clusters, err := d.clusters(ctx, p)
	if err != nil {
		return usageCheck{}, err
	}

	for i := range clusters {
		cluster := &clusters[i]
		operatorNamespace, err := p.OperatorNamespaceOf(ctx, cluster.Namespace)
		if err != nil {
			return usageCheck{}, err
		}
		locate, err := consumers.Resolver{Live: p.Client, Namespace: cluster.Namespace, OperatorNamespace: operatorNamespace}.Locator(ctx)
		if err != nil {
			return usageCheck{}, err
		}
		if at, ours := locate(pv); ours {
			return usageCheck{Deletion: d, p: p, pv: pv, orphan: orphan, cluster: cluster, at: at}, nil
		}
	}
	return usageCheck{}, fmt.Errorf("PersistentVolume %s leads to no CephCluster, so nothing shows that it is unused", pv.Name)
}

// storedAs returns the volume's name in Ceph, as in Row.StoredAs.
func (u usageCheck) storedAs() string { return storedAs(u.at) }

// checkNoObject fails if an object in Kubernetes uses the volume. For an orphan, it also fails if a Kubernetes cluster that
// was not searched may use it.
func (u usageCheck) checkNoObject(ctx context.Context) error {
	refs, err := readReferences(ctx, append([]*plugin.Plugin{u.p}, u.Consumers...), u.pv.UID)
	if err != nil {
		return err
	}

	user := refs.byUUID[uuidOf(u.pv.Spec.CSI.VolumeHandle)]
	if u.at.Filesystem != "" {
		user = refs.userOf(fs.Group{FS: u.at.Filesystem, Name: u.at.Group}, u.at.Subvolume)
	}
	if user != "" {
		return fmt.Errorf("%s is used by %s", u.storedAs(), user)
	}

	if !u.orphan {
		return checkNotAwaited(ctx, u.p.Client, u.pv)
	}

	operator, err := u.p.Connect(ctx, u.cluster.Namespace)
	if err != nil {
		return err
	}
	defer operator.Close()
	return checkConsumers(ctx, u.cluster, operator.Ceph(u.cluster.Namespace), u.Consumers)
}

// checkNotAwaited fails if a PersistentVolume is reserved for a PVC that is about to bind it.
func checkNotAwaited(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) error {
	if !volumes.Reserved(pv) {
		return nil
	}

	key := unclaimed{pv: pv}.claim()
	pvc, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c, key)
	if err != nil {
		return plugin.Explain(err, "reading PVC "+key.String())
	}
	if pvc != nil && (pvc.Spec.VolumeName == "" || pvc.Spec.VolumeName == pv.Name) {
		return fmt.Errorf("PVC %s is about to bind PersistentVolume %s", key, pv.Name)
	}
	return nil
}

// checkNoClient fails if a client has the volume open. It asks Ceph, which also knows the clients outside Kubernetes. It also
// fails for an orphaned image that is mirrored, because the other site may use it.
func (u usageCheck) checkNoClient(ctx context.Context) error {
	if u.at.Filesystem != "" {
		scope := Scope{Filesystem: u.at.Filesystem, Group: u.at.Group, RadosNamespace: u.at.JournalNamespace}
		c, err := OpenCephFS(ctx, u.p, plugin.Target{Namespace: u.cluster.Namespace, Name: u.cluster.Name, Explicit: true}, scope)
		if err != nil {
			return err
		}
		defer c.Close()
		return c.checkUnmounted(ctx, Entry{Filesystem: u.at.Filesystem, Group: u.at.Group, Subvolume: u.at.Subvolume})
	}

	// A node can name an image as it likes, so each value is joined to its flag, and cannot be taken for a flag itself.
	// --namespace is left out if it is empty, which rbd refuses.
	image := []string{"--pool=" + u.at.Pool, "--image=" + u.at.Image}
	if u.at.RadosNamespace != "" {
		image = append(image, "--namespace="+u.at.RadosNamespace)
	}

	status, err := rbd[imageStatus](ctx, u.p, u.cluster.Namespace, append([]string{"status"}, image...)...)
	switch {
	case plugin.ToolNotFound(err) && !u.orphan:
		return nil // the image is gone, and only the PersistentVolume is left
	case err != nil:
		return err
	case len(status.Watchers) > 0:
		return fmt.Errorf("%s is open on %s", u.storedAs(), status.Watchers[0].Address)
	case !u.orphan:
		return nil
	}

	// An image that is not mirrored has no state or, if it has the feature journaling, the state "disabled".
	info, err := rbd[struct{ Mirroring struct{ State string } }](ctx, u.p, u.cluster.Namespace, append([]string{"info"}, image...)...)
	if err == nil && info.Mirroring.State != "" && info.Mirroring.State != "disabled" {
		return fmt.Errorf("%s is mirrored, so a PVC of the other site may use it; to keep the data there, fail over to that site. "+
			"If neither site needs the data, disable the image's mirroring where it is primary, which deletes the other site's copy: "+
			names.DocsURL+"guides/disaster-recovery.md#retire-a-site", u.storedAs())
	}
	return err
}
