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

// load reads the backup, which may be nil, and how far the restore has come.
func load(ctx context.Context, env recovery.Env, archive *backup.Archive, opt plan.Options) (*run, error) {
	if err := checkFlags(opt, archive != nil); err != nil {
		return nil, err
	}

	restore := &run{plan: plan.Plan{Options: opt, Archive: archive, FromDisks: archive == nil}}
	if restore.plan.FromDisks {
		cluster, err := env.LocalCluster(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w; without a backup file, the restore needs your CephCluster: see %s", err, disksGuide)
		}
		archive = &backup.Archive{Namespace: cluster.Namespace, Cluster: cluster.Name}
		restore.saved = *cluster
		restore.plan.Archive = archive
		restore.plan.Mons = endpoints.Empty()
	}

	env.SelectedCluster = func(ctx context.Context) (*cephv1.CephCluster, error) {
		cluster := &cephv1.CephCluster{}
		return cluster, env.Client.Get(ctx, client.ObjectKey{Namespace: archive.Namespace, Name: archive.Cluster}, cluster)
	}
	restore.Cluster = recovery.Cluster{Env: env, Namespace: archive.Namespace}
	return restore, restore.check(ctx)
}

// check reads the source and any unfinished restore.
func (r *run) check(ctx context.Context) (err error) {
	if !r.plan.FromDisks {
		if err := r.readBackup(ctx); err != nil {
			return err
		}
	} else if err := refusal.DataDirectory(&r.saved.Spec); err != nil {
		return err
	}

	var existing cephv1.CephClusterList
	if err := r.Client.List(ctx, &existing, client.InNamespace(r.Namespace)); err != nil {
		return cli.Explain(err, "listing CephClusters")
	}

	r.record, _, err = recordMap.Read(ctx, r.Client, r.Namespace)
	if err != nil {
		return cli.Explain(err, "reading the record of an earlier restore")
	}

	secret, err := kube.Lookup[corev1.Secret](ctx, r.Client, r.Key(identity.Secret))
	if err != nil {
		return cli.Explain(err, "reading the cluster's identity")
	}
	if secret != nil {
		r.fsid = fsidOf(secret)
		r.unfinished = identity.RestoreOf(secret.Annotations)
	}

	for i := range existing.Items {
		r.Object = &existing.Items[i]
		r.uid = r.Object.UID
		if err := r.checkExisting(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) readBackup(ctx context.Context) error {
	namespace, err := r.SelectedNamespace(ctx)
	if err != nil {
		return err
	}

	// The file must not choose the namespace, because that decides whose image runs on the nodes.
	if namespace != r.Namespace {
		return fmt.Errorf("the backup is of a cluster in namespace %s, not %s: add -n %[1]s", r.Namespace, namespace)
	}

	if err := r.parse(); err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}
	return nil
}

func (r *run) parse() (err error) {
	var secret corev1.Secret
	var list corev1.ConfigMap
	archive := r.plan.Archive
	required := map[[2]string]any{{clusterKind, archive.Cluster}: &r.saved, {"Secret", identity.Secret}: &secret, {"ConfigMap", endpoints.ConfigMap}: &list}

	for kind, into := range required {
		if u := archive.Find(kind[0], archive.Namespace, kind[1]); u == nil || backup.Decode(u, into) != nil {
			return fmt.Errorf("it has no valid %s %s", kind[0], kind[1])
		}
	}

	if id, err := identity.Parse(secret.Data); err != nil || id.FSID != archive.FSID || r.saved.Spec.IsExternal() {
		return errors.New("it does not have the identity of cluster " + archive.FSID)
	}

	r.plan.Mons, err = endpoints.Parse(list.Data)
	if err != nil {
		return err
	}
	return refusal.DataDirectory(&r.saved.Spec)
}

// checkExisting reads the progress from a CephCluster that exists, and fails unless the restore may use that object.
func (r *run) checkExisting() error {
	cluster := r.Object
	saved := cluster.Annotations[names.MonRepairProgressAnnotation]
	_ = json.Unmarshal([]byte(saved), &r.progress) // anything else is no restore
	exists := fmt.Errorf("the CephCluster %s/%s exists, and a restore never replaces one: see %s",
		cluster.Namespace, cluster.Name, names.DocsURL+"operations/backup.md#what-can-go-wrong")

	// The order of the cases matters. An unfinished restore continues only from the source that it began with.
	switch {
	case cluster.Name != r.plan.Archive.Cluster:
		return exists
	case r.Restoring == fromDisks && !r.plan.FromDisks:
		return errors.New("a restore without a backup is unfinished: run `restore` without a file to continue it, or `restore cancel` to give it up")
	case r.Restoring != "" && r.Restoring != r.source():
		return fmt.Errorf("the restore of the %s is unfinished: pass that file to `restore` to continue it, or to `restore cancel` to give it up", r.Restoring)
	case r.FSID != "" && r.plan.FSID != "" && r.FSID != r.plan.FSID:
		return fmt.Errorf("--fsid: the restore of cluster %s is unfinished: continue it, or give it up with `restore cancel`", r.FSID)
	case r.Restoring != "":
		return nil

	// From here on, no restore is unfinished, so any saved progress is that of a repair of the mons.
	case saved != "":
		return cmp.Or(recovery.NoRepair(cluster), errors.New("a rebuild of the mons is unfinished: run `mons rebuild` again, or run `mons cancel`"))
	case cluster.DeletionTimestamp != nil:
		return errDeleted
	case r.plan.FromDisks && cluster.Spec.CleanupPolicy.HasDataDirCleanPolicy():
		return errors.New("spec.cleanupPolicy.confirmation is set, so deleting the CephCluster would destroy the restored data: remove that field")

	// Without a backup, the CephCluster is the user's own, and chooseCluster checks what it runs.
	case r.plan.FromDisks || r.cephIsBack():
		return nil

	// A backup may take over a CephCluster that a GitOps tool has applied, as long as that has started no cluster.
	case cluster.Status.CephStatus != nil || (r.fsid != "" && !r.unfinished.Ceph):
		return exists
	}
	return nil
}

func fsidOf(secret *corev1.Secret) string {
	return strings.ToLower(strings.TrimSpace(string(secret.Data["fsid"])))
}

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

	for _, container := range pod.Spec.Containers {
		if container.Name == cli.OperatorName {
			r.operator = pods.Operator{Namespace: pod.Namespace, Image: container.Image, PullPolicy: container.ImagePullPolicy}
		}
	}

	// A pod can use only the pull secrets of its own namespace.
	if pod.Namespace == archive.Namespace {
		r.operator.PullSecrets = pod.Spec.ImagePullSecrets
	}
	return nil
}
