package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file has what only a restore without a backup needs: choosing the cluster on the disks, creating its identity, and removing
// a cluster that the CephCluster has started in its place.

// fromDisks is progress.Restoring in a restore without a backup.
const fromDisks = "disks"

// ConfirmReplace confirms a restore that stops a cluster which the CephCluster has started in place of the lost one.
const ConfirmReplace = "yes-really-replace-cluster"

const disksGuide = names.DocsURL + "operations/restore-without-backup.md"

// checkFlags refuses the flags that apply only with a backup if there is none, and the other way round.
func checkFlags(opt plan.Options, hasBackup bool) error {
	switch {
	case hasBackup && opt.FSID != "":
		return errors.New("--fsid applies only to a restore without a backup")
	case !hasBackup && (opt.Image != "" || len(opt.Nodes) > 0):
		return errors.New("--ceph-image and --node apply only to a backup: without one, edit the CephCluster")
	}
	return nil
}

// chooseCluster settles which of the clusters on the nodes is restored, and whether it replaces another.
func (r *run) chooseCluster(ctx context.Context) error {
	if len(r.sourceCluster.Spec.Storage.StorageClassDeviceSets) > 0 {
		return errors.New("spec.storage.storageClassDeviceSets: only a backup knows the volumes and keys of OSDs on PVCs: see " + disksGuide + "#what-can-go-wrong")
	}

	inUse, err := r.clustersInUse(ctx)
	if err != nil {
		return err
	}

	// A run that continues a restore stays with the cluster that it began with, also in a new CephCluster.
	r.plan.FSID = cmp.Or(r.plan.FSID, r.RestoringFSID)
	if r.unfinished.Ceph {
		r.plan.FSID = cmp.Or(r.plan.FSID, r.identityFSID)
	}
	fsid, err := r.plan.ChooseCluster(inUse)
	if err != nil {
		return err
	}

	// The OSDs of the replaced cluster are listed first, because UseCluster drops the disks of all other clusters.
	r.replacedFSID = r.runningCluster(inUse)
	for _, disk := range r.plan.Disks {
		if disk.FSID == r.replacedFSID {
			r.replacedOSDs = append(r.replacedOSDs, ceph.OSDName(disk.ID)+" on "+disk.Host)
		}
	}
	slices.Sort(r.replacedOSDs)
	r.plan.UseCluster(fsid)
	return r.checkReplaceable(ctx)
}

// runningCluster returns the fsid in inUse that belongs to this namespace, or "".
func (r *run) runningCluster(inUse map[string]string) string {
	for fsid, namespace := range inUse {
		if namespace == r.Namespace {
			return fsid
		}
	}
	return ""
}

// checkUnchanged repeats the checks of chooseCluster after the prompt. It fails if the CephCluster has started a cluster in the
// meantime, or if applications have got volumes or buckets in the cluster that is to be replaced.
func (r *run) checkUnchanged(ctx context.Context) error {
	// A CephCluster that does not exist starts nothing, and one with an unfinished restore is paused.
	if r.Object == nil || r.Step != "" {
		return nil
	}
	inUse, err := r.clustersInUse(ctx)
	if err != nil {
		return err
	}
	if fsid := r.runningCluster(inUse); fsid != r.replacedFSID {
		return fmt.Errorf("the CephCluster has just started cluster %s, and nothing was changed: run the command again", fsid)
	}
	return r.checkReplaceable(ctx)
}

// clustersInUse returns the namespace of each cluster that has an identity in this Kubernetes, by fsid. In this namespace,
// a cluster counts only if it has mons, and is not one that an earlier run has begun to restore. In another namespace,
// it counts only beside a CephCluster, because any tenant can create a Secret with the identity's name.
func (r *run) clustersInUse(ctx context.Context) (map[string]string, error) {
	var secrets corev1.SecretList
	if err := r.Client.List(ctx, &secrets, client.MatchingFields{"metadata.name": identity.Secret}); err != nil {
		return nil, cli.Explain(err, "listing the identities of all clusters")
	}

	monEndpoints, err := kube.Lookup[corev1.ConfigMap](ctx, r.Client, r.Key(endpoints.ConfigMap))
	if err != nil {
		return nil, cli.Explain(err, "reading the mon endpoints")
	}

	var clusters cephv1.CephClusterList
	if err := r.Client.List(ctx, &clusters); err != nil {
		return nil, cli.Explain(err, "listing the CephClusters of all namespaces")
	}

	inUse := map[string]string{}
	for _, secret := range secrets.Items {
		fsid := fsidOf(&secret)
		imported := identity.Imported(secret.Annotations, secret.Data) // an external cluster, whose Secret has the fsid of its provider
		counts := slices.ContainsFunc(clusters.Items, func(c cephv1.CephCluster) bool { return c.Namespace == secret.Namespace })
		if secret.Namespace == r.Namespace {
			beingRestored := fsid == r.RestoringFSID || identity.RestoreOf(secret.Annotations).Ceph
			counts = monEndpoints != nil && !beingRestored
		}
		if !imported && counts {
			inUse[fsid] = secret.Namespace
		}
	}
	return inUse, nil
}

// checkReplaceable fails while applications have volumes or buckets in the cluster that is to be replaced.
func (r *run) checkReplaceable(ctx context.Context) error {
	if r.replacedFSID == "" {
		return nil
	}

	own, err := r.ClusterIDs(ctx, r.Namespace)
	if err != nil {
		return err
	}

	var users []string
	err = volumes.Each(ctx, r.Client, func(pv *corev1.PersistentVolume) {
		// A static volume is from the user's manifests, and names data of the lost cluster.
		if v, ok := volumes.Of(pv); ok && own.Has(v.ClusterID) && pv.Annotations[attach.ProvisionedBy] != "" {
			users = append(users, fmt.Sprintf("PersistentVolume %s (%s)", pv.Name, volumes.Claim(pv)))
		}
	})
	if err != nil {
		return err
	}

	var buckets bucketv1alpha1.ObjectBucketList
	if err := recovery.ListIfInstalled(ctx, r.Client, &buckets); err != nil {
		return err
	}
	for _, ob := range buckets.Items {
		if ob.Spec.AdditionalState[bucketnames.StateStoreNamespace] == r.Namespace {
			users = append(users, "ObjectBucket "+ob.Name)
		}
	}

	if len(users) == 0 {
		return nil
	}
	return fmt.Errorf("cluster %s, which the CephCluster runs now, may hold new data in %s: copy what you need, or set their reclaim policy to Retain; "+
		"then delete them with their claims, remove those named kept-... with `kubectl castellan -n %s bucket purge --all`, and run this again: "+
		"see %s#a-second-cluster-has-started", r.replacedFSID, kit.Few(users), r.Namespace, disksGuide)
}

// readVersion returns the version of the CephCluster's image, which the operator detects. store may be nil. Another major
// release than the store's is refused, because all daemons would change to it at once, without the checks of an upgrade.
func (r *run) readVersion(ctx context.Context, store *plan.Store) (version release.Version, _ error) {
	image := pods.DesiredImage(r.Object)
	err := r.Await(ctx, func(ctx context.Context) (string, error) {
		// There are three sources, and a later one takes precedence: the status, the saved progress, and the pod of the operator's
		// version Job. The progress is needed because the operator is paused, and detects nothing, during a restore.
		if v := r.Object.Status.CephVersion; v != nil && v.Image == image {
			version, _ = release.ParseLabel(v.Version)
		}
		if r.Version.Image == image {
			version, _ = release.ParseLabel(r.Version.Version)
		}

		found, err := r.Pods(ctx, r.Namespace, client.MatchingLabels{"app": names.VersionJob}, kube.WithEndedPods{})
		for _, pod := range found {
			line, _, _ := strings.Cut(strings.TrimSpace(jobs.Output(&pod)), "\n")
			if detected, err := release.Parse(line); err == nil && pod.Spec.Containers[0].Image == image {
				version = detected
			}
		}

		switch {
		case err != nil || !version.IsZero():
			return "", err
		case r.Step != "":
			return "", errors.New("spec.cephVersion.image has changed during the restore: set the old image again, or run `restore cancel`")
		}
		return "the operator to detect the Ceph version of " + image + " (see `kubectl castellan why cluster`)", r.Client.Get(ctx, r.Key(r.Object.Name), r.Object)
	})
	if err != nil {
		return version, err
	}

	if store != nil && store.Release != 0 && store.Release != version.Major {
		return version, fmt.Errorf("spec.cephVersion.image: %s is Ceph %s, but the cluster has run Ceph %d: "+
			"set an image of that release, and upgrade after the restore",
			image, version, store.Release)
	}
	return version, nil
}

// createIdentity gives the paused CephCluster the identity of the cluster to restore. store is nil for a rebuild.
//
// The key of the admin is a random one for now. The repair reads the real key once the mon runs, and a rebuild
// puts the random one into its new store.
func (r *run) createIdentity(ctx context.Context, store *plan.Store, version release.Version) error {
	// This annotation lets the operator start an empty cluster. After an abort of the restore, it would start yet another one.
	if metav1.HasAnnotation(r.Object.ObjectMeta, names.StartEmptyAnnotation) {
		if err := cli.Edit(ctx, r.Client, r.Object, func(c *cephv1.CephCluster) error {
			delete(c.Annotations, names.StartEmptyAnnotation)
			return nil
		}); err != nil {
			return err
		}
	}

	fsid := r.plan.Archive.FSID
	existing, err := kube.Lookup[corev1.Secret](ctx, r.Client, r.Key(identity.Secret))
	if err != nil {
		return err
	}
	if existing != nil && fsidOf(existing) == fsid {
		return nil // an earlier run has created it
	}

	// The operator has derived keys and daemons from the other identity, and none of them fits the restored cluster.
	if existing != nil {
		r.Progress("Stopping the cluster that the CephCluster has started")
		if err := r.forgetCluster(ctx); err != nil {
			return err
		}
	}

	cipher := identity.AES
	if version.Has(release.AES256K) {
		cipher = identity.AES256K
	}
	id, err := identity.New(rand.Reader, cipher, r.Now())
	if err != nil {
		return err
	}
	id.FSID = fsid

	// The mons' key need not be random, because the survey has read the real one beside the store.
	if store != nil && cephx.TypeOf(store.MonKey) != "" {
		id.Mon = store.MonKey
	}

	// Without BootstrappedForAnnotation, the cluster counts as adopted: no disk is formatted or wiped without consent.
	secret := &corev1.Secret{ObjectMeta: r.Meta(identity.Secret), Type: identity.SecretType, Data: id.Data()}
	// No daemon runs yet, so the safe defaults restart none.
	secret.Annotations = nothingRestoredYet.Annotate(map[string]string{names.SafeDefaultsAnnotation: "true"})
	return r.Client.Create(ctx, secret)
}

// awaitFilesystemResources waits until each filesystem has its CephFilesystem, which a GitOps tool may hold back until the
// CephCluster is ready. A rebuild recovers no filesystem without one, and neither does any later step or run.
func (r *run) awaitFilesystemResources(ctx context.Context) error {
	if !r.plan.FromDisks {
		return nil // the backup names the filesystems
	}

	pools, err := pool.New(r.ceph).List(ctx)
	if err != nil {
		return err
	}

	return r.awaitWhileClusterExists(ctx, func(ctx context.Context) (string, error) {
		var missing []string
		for _, p := range pools {
			// A rebuilt store has no filesystems, so only the tags of the metadata pools show which ones there were.
			name := p.Applications[fs.Application]["metadata"]
			if name == "" || r.plan.Skipped(name) {
				continue
			}
			resource, err := kube.Lookup[cephv1.CephFilesystem](ctx, r.Client, r.Key(name))
			if err != nil {
				return "", cli.Explain(err, "reading CephFilesystem "+name)
			}
			if resource == nil {
				missing = append(missing, name)
			}
		}
		return recovery.Pending("a CephFilesystem (apply it, or give the filesystem up with --skip)", missing), nil
	})
}

// forgetCluster stops the daemons of the paused CephCluster, and removes what the operator keeps in Kubernetes about their
// Ceph cluster. It changes no disk, so a restore can bring that cluster back. The identity goes last, because
// createIdentity repeats an interrupted call only while the identity exists.
func (r *run) forgetCluster(ctx context.Context) error {
	// A reconcile that began before the pause may create an object again, so they are deleted until none is left.
	if err := r.Await(ctx, func(ctx context.Context) (string, error) {
		derived, err := r.derivedObjects(ctx)
		if err != nil {
			return "", err
		}
		if err := cli.Each(derived, func(obj client.Object) error {
			return client.IgnoreNotFound(r.Client.Delete(ctx, obj, client.PropagationPolicy(metav1.DeletePropagationBackground)))
		}); err != nil {
			return "", err
		}

		daemons, err := maintenance.PodsByDeployment(ctx, r.Cluster)
		left := slices.Sorted(maps.Keys(daemons))
		for _, obj := range derived {
			left = append(left, kit.Name(obj))
		}
		return recovery.Pending("the daemons to stop", left), err
	}); err != nil {
		return err
	}

	if err := r.clearStatuses(ctx); err != nil {
		return err
	}

	for _, ref := range []struct{ kind, name string }{{"ConfigMap", endpoints.ConfigMap}, {"Secret", identity.Secret}} {
		obj := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": ref.kind}}
		obj.SetNamespace(r.Namespace)
		obj.SetName(ref.name)
		if err := r.removeIf(ctx, obj, func(*unstructured.Unstructured) bool { return true }); err != nil {
			return err
		}
	}
	return nil
}

// derivedObjects returns the objects that the operator has derived from the namespace's Ceph cluster and its resources.
func (r *run) derivedObjects(ctx context.Context) (derived []client.Object, _ error) {
	for _, list := range []client.ObjectList{
		&appsv1.DeploymentList{}, &batchv1.JobList{}, &corev1.PodList{}, &corev1.SecretList{}, &corev1.ConfigMapList{}, &corev1.ServiceList{},
	} {
		err := kube.Each(ctx, r.Client, list, func(o client.Object) {
			if isDerived(o) && o.GetDeletionTimestamp() == nil {
				derived = append(derived, o)
			}
		}, client.InNamespace(r.Namespace), kube.WithEndedPods{})
		if err != nil {
			return nil, cli.Explain(err, "listing the cluster's objects")
		}
	}
	return derived, nil
}

// isDerived reports whether an object belongs to one particular Ceph cluster, and the operator creates it again for another. These
// are the mons' Services, the nodes' reports of their OSDs, and most of what a Ceph resource owns.
func isDerived(obj client.Object) bool {
	name := obj.GetName()
	switch obj.(type) {
	case *corev1.Service:
		return obj.GetLabels()["app"] == monspec.App // clients outside Kubernetes may know the addresses of the other Services
	case *corev1.ConfigMap:
		if reports.WrittenByNode(name) {
			return obj.GetLabels()["app"] == osdspec.App
		}
	}

	// Three things must stay: what the operator has protected with a finalizer because it cannot derive it again, the user's
	// settings in the override, and the OSDs' encryption keys.
	irreplaceable := len(obj.GetFinalizers()) > 0 || name == podspec.ConfigOverride || strings.HasPrefix(name, kms.Prefix)
	ofResource := slices.ContainsFunc(obj.GetOwnerReferences(), func(ref metav1.OwnerReference) bool {
		return ref.APIVersion == cephv1.SchemeGroupVersion.String() && ref.Kind != "CephCOSIDriver"
	})
	return ofResource && !irreplaceable
}

// clearStatuses removes what the Ceph resources remember of their cluster, such as its fsid and the IDs of pools. Only
// status.network stays, which records the network settings that the operator has put into effect.
func (r *run) clearStatuses(ctx context.Context) error {
	for _, kind := range backup.CephKinds() {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(cephv1.SchemeGroupVersion.WithKind(kind + "List"))
		if err := recovery.ListIfInstalled(ctx, r.Client, list, client.InNamespace(r.Namespace)); err != nil {
			return err
		}

		for _, resource := range list.Items {
			status, _ := resource.Object["status"].(map[string]any)
			removed := map[string]any{}
			for field := range status {
				if field != "network" {
					removed[field] = nil
				}
			}
			patch, _ := json.Marshal(map[string]any{"status": removed}) // plain values
			if err := r.Client.Status().Patch(ctx, &resource, client.RawPatch(types.MergePatchType, patch)); client.IgnoreNotFound(err) != nil {
				return cli.Explain(err, "clearing the status of "+plan.Describe(&resource))
			}
		}
	}
	return r.Client.Get(ctx, r.Key(r.Object.Name), r.Object)
}
