package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// load prepares a run from the backup, which may be nil, and from what earlier runs have left in the namespace. It fails if the
// restore may not use a CephCluster that exists there. It changes nothing.
func load(ctx context.Context, env recovery.Env, archive *backup.Archive, opt plan.Options) (*run, error) {
	if err := checkFlags(opt, archive != nil); err != nil {
		return nil, err
	}

	restore := &run{plan: plan.Plan{Options: opt, Archive: archive, FromDisks: archive == nil}}
	if restore.plan.FromDisks {
		cluster, err := env.SelectedCluster(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w; without a backup file, the restore needs your CephCluster: see %s", err, disksGuide)
		}
		// An empty archive stands in for the backup, so that the later steps have one source. plan.UseCluster fills it in.
		archive = &backup.Archive{Namespace: cluster.Namespace, Cluster: cluster.Name}
		restore.sourceCluster = *cluster
		restore.plan.Archive = archive
		restore.plan.Mons = endpoints.Empty()
	}

	restore.Cluster = recovery.Cluster{Env: env, Namespace: archive.Namespace}
	return restore, restore.readState(ctx)
}

// readState reads the backup, the record, the identity and the CephCluster with its progress into r, and validates them.
func (r *run) readState(ctx context.Context) (err error) {
	if !r.plan.FromDisks {
		if err := r.readBackup(ctx); err != nil {
			return err
		}
	} else if err := refusal.DataDirectory(&r.sourceCluster.Spec); err != nil {
		return err
	}

	var existing cephv1.CephClusterList
	if err := r.Client.List(ctx, &existing, client.InNamespace(r.Namespace)); err != nil {
		return cli.Explain(err, "listing CephClusters")
	}

	r.record, r.storedRecord, err = recordMap.Read(ctx, r.Client, r.Namespace)
	if err != nil {
		return cli.Explain(err, "reading the record of an earlier restore")
	}

	secret, err := kube.Lookup[corev1.Secret](ctx, r.Client, r.Key(identity.Secret))
	if err != nil {
		return cli.Explain(err, "reading the cluster's identity")
	}
	if secret != nil {
		r.identityFSID = fsidOf(secret)
		r.unfinished = identity.RestoreOf(secret.Annotations)
	}

	// Normally there is at most one CephCluster. checkExisting refuses any that has another name than the one to restore.
	for i := range existing.Items {
		r.Object = &existing.Items[i]
		r.clusterUID = r.Object.UID
		r.readProgress()
		if err := r.checkExisting(); err != nil {
			return err
		}
	}
	return nil
}

// readBackup checks that the backup is for the selected namespace, and decodes it.
func (r *run) readBackup(ctx context.Context) error {
	namespace, err := r.SelectedNamespace(ctx)
	if err != nil {
		return err
	}

	// The file must not choose the namespace, because that decides whose image runs on the nodes.
	if namespace != r.Namespace {
		return fmt.Errorf("the backup is of a cluster in namespace %s, not %s: add -n %[1]s", r.Namespace, namespace)
	}

	if err := r.decodeBackup(); err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}
	return nil
}

// decodeBackup sets sourceCluster and plan.Mons. It fails unless the backup has a valid CephCluster, identity and list of mons.
func (r *run) decodeBackup() (err error) {
	var secret corev1.Secret
	var monEndpoints corev1.ConfigMap
	archive := r.plan.Archive
	required := map[struct{ kind, name string }]any{
		{clusterKind, archive.Cluster}:     &r.sourceCluster,
		{"Secret", identity.Secret}:        &secret,
		{"ConfigMap", endpoints.ConfigMap}: &monEndpoints,
	}

	for ref, into := range required {
		if u := archive.Find(ref.kind, archive.Namespace, ref.name); u == nil || backup.Decode(u, into) != nil {
			return fmt.Errorf("it has no valid %s %s", ref.kind, ref.name)
		}
	}

	if id, err := identity.Parse(secret.Data); err != nil || id.FSID != archive.FSID || r.sourceCluster.Spec.IsExternal() {
		return errors.New("it does not have the identity of cluster " + archive.FSID)
	}

	r.plan.Mons, err = endpoints.Parse(monEndpoints.Data)
	if err != nil {
		return err
	}
	return refusal.DataDirectory(&r.sourceCluster.Spec)
}

// readProgress decodes the progress annotation of the CephCluster. A repair of the mons uses the same annotation. Its
// progress leaves Restoring empty, as does text that is not JSON, and checkNewRestore refuses both.
func (r *run) readProgress() {
	_ = json.Unmarshal([]byte(r.Object.Annotations[names.MonRepairProgressAnnotation]), &r.progress)
}

// checkExisting fails unless the restore may use the CephCluster that exists.
func (r *run) checkExisting() error {
	if r.Object.Name != r.plan.Archive.Cluster {
		return errClusterExists(r.Object)
	}
	if err := r.checkSameSource(); err != nil {
		return err
	}

	if r.Restoring != "" {
		return nil // this run continues or cancels the unfinished restore
	}
	return r.checkNewRestore()
}

// checkSameSource fails if an unfinished restore began with another backup or cluster than this run was given.
func (r *run) checkSameSource() error {
	switch {
	// It began without a backup, and this run has one. The next case would match too, but would ask for a file.
	case r.Restoring == fromDisks && !r.plan.FromDisks:
		return errors.New("a restore without a backup is unfinished: run `restore` without a file to continue it, or `restore cancel` to give it up")

	// It began with a backup, and this run has another one or none.
	case r.Restoring != "" && r.Restoring != r.source():
		return fmt.Errorf("the restore of the %s is unfinished: pass that file to `restore` to continue it, or to `restore cancel` to give it up", r.Restoring)

	// It has chosen a cluster on the disks, and --fsid names another.
	case r.RestoringFSID != "" && r.plan.FSID != "" && r.RestoringFSID != r.plan.FSID:
		return fmt.Errorf("--fsid: the restore of cluster %s is unfinished: continue it, or give it up with `restore cancel`", r.RestoringFSID)
	}
	return nil
}

// checkNewRestore fails unless a restore may use a CephCluster that has no progress of a restore.
func (r *run) checkNewRestore() error {
	cluster := r.Object

	// Any progress is then that of a repair of the mons. The last step of a rebuild runs without the pause that NoRepair looks for.
	if cluster.Annotations[names.MonRepairProgressAnnotation] != "" {
		return cmp.Or(recovery.NoRepair(cluster), errors.New("a rebuild of the mons is unfinished: run `mons rebuild` again, or run `mons cancel`"))
	}
	if cluster.DeletionTimestamp != nil {
		return errDeleted
	}

	// Without a backup, the CephCluster is the user's own. chooseCluster later checks whether it runs another cluster.
	if r.plan.FromDisks {
		if cluster.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
			return errors.New("spec.cleanupPolicy.confirmation is set, so deleting the CephCluster would destroy the restored data: remove that field")
		}
		return nil
	}

	// An earlier run has restored the cluster from this backup, and has left objects or volumes to this run.
	if r.cephIsBack() {
		return nil
	}

	// A backup may take over a CephCluster that a GitOps tool has applied, as long as that has started no cluster. An identity
	// that an unfinished restore has created does not count as a started cluster.
	hasStartedCluster := cluster.Status.CephStatus != nil || (r.identityFSID != "" && !r.unfinished.Ceph)
	if hasStartedCluster {
		return errClusterExists(cluster)
	}
	return nil
}

func errClusterExists(cluster *cephv1.CephCluster) error {
	return fmt.Errorf("the CephCluster %s/%s exists, and a restore never replaces one: see %s",
		cluster.Namespace, cluster.Name, names.DocsURL+"operations/backup.md#what-can-go-wrong")
}

func fsidOf(secret *corev1.Secret) string {
	return strings.ToLower(strings.TrimSpace(string(secret.Data["fsid"])))
}

// findOperator sets r.operator from the operator's running pod.
func (r *run) findOperator(ctx context.Context) error {
	archive := r.plan.Archive
	pod, err := r.OperatorPod(ctx, archive.Namespace)
	if err != nil {
		return err
	}

	// The backup's CSI resources are restored into their old namespace, which is where the operator must look for them.
	if !r.plan.FromDisks && pod.Namespace != archive.OperatorNamespace {
		return fmt.Errorf("the operator is in namespace %s, but the backup's volumes need it in %s: install it there", pod.Namespace, archive.OperatorNamespace)
	}

	container, err := recovery.OperatorContainer(pod)
	if err != nil {
		return err
	}
	r.operator = pods.Operator{Namespace: pod.Namespace, Image: container.Image, PullPolicy: container.ImagePullPolicy}

	// A pod can use only the pull secrets of its own namespace.
	if pod.Namespace == archive.Namespace {
		r.operator.PullSecrets = pod.Spec.ImagePullSecrets
	}
	return nil
}
