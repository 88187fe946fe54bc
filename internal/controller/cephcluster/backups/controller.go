// Package backups writes the backups of a CephCluster to S3: on a schedule, and after its keys, mons, OSDs or specs
// have changed.
//
// It only ever adds objects to the bucket, and cannot read them: it has only the public key that encrypts them.
// It polls instead of watching, so that the
// many changes of a key rotation cause few backups.
package backups

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// Reasons of names.ConditionBackupCurrent.
const (
	ReasonWritten         = "BackupWritten"
	ReasonFailed          = "BackupFailed"
	ReasonInvalidSettings = "InvalidBackupSettings"
	// ReasonInsideCluster means that backups are written, but would be lost with this Kubernetes cluster.
	ReasonInsideCluster = "BackupInsideCluster"
)

// poll is how often changes are looked for, and the shortest time between two backups or attempts.
const poll = 30 * time.Second

// latest describes the latest backup that was written.
type latest struct {
	Time time.Time `json:"time"`
	// URL is s3://bucket/key.
	URL string `json:"url"`
	// Fingerprint is that of the state which the backup holds: see Controller.fingerprint.
	Fingerprint string `json:"fingerprint"`
}

const latestRecord = record.InConfigMap[latest](backup.RecordName)

// Controller writes scheduled backups.
type Controller struct {
	access.Reader
	// Transport replaces the network to S3 if it is set.
	Transport http.RoundTripper
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name: "backup", Gate: gate, WhileSkipped: whileSkipped,
		When: access.When(), Report: kit.SharedReport(names.ConditionBackupCurrent),
	}
}

// whileSkipped is the plan for a CephCluster with the do-not-reconcile label. No backups are written then, so the
// condition, and the alert that follows it, must not go on saying that the backup is current.
func whileSkipped(obj kit.Object) kit.Plan {
	if backupsOff := gate(obj); backupsOff != nil {
		return *backupsOff
	}
	return kit.Plan{Wait: &kit.Wait{
		Reason:   kit.ReasonSkipped,
		Message:  "no backup is written while the CephCluster has the label " + names.DoNotReconcileLabel,
		Remedy:   advice.Do("remove the label, or write backups with the plugin").Guide("operations/backup.md"),
		Severity: cephv1.Blocked,
	}}
}

// gate skips the reconcile, and removes the condition, unless the cluster is running and has spec.backup.
func gate(obj kit.Object) *kit.Plan {
	cl, ok := obj.(*cephv1.CephCluster)
	if !ok || cl.Spec.Backup == nil || access.WhileRunning(obj) != nil {
		return &kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionBackupCurrent}}}
	}
	return nil
}

// Observed is the input to Plan.
type Observed struct {
	Now  time.Time
	FSID string
	// Fingerprint is that of the current state. A backup is due if it differs from Latest.Fingerprint.
	Fingerprint string
	Target      target
	// InsideCluster means that pods of this Kubernetes cluster serve Target.
	InsideCluster bool
	// Latest is zero, and its ConfigMap Stored is nil, if there has been no backup.
	Latest latest
	Stored *corev1.ConfigMap
	// Sources holds the ConfigMap that Latest was read from, so that a plan from a stale read is not carried out.
	Sources []kit.Object
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. It asks neither Ceph nor S3.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	if wait := cluster.StartupWait(); wait != nil {
		return Observed{}, kit.Waiting(*wait)
	}

	observed := Observed{Now: kit.Now(ctx), FSID: cluster.Identity.FSID}
	secretName := cl.Spec.Backup.SecretName
	secret, err := kube.Lookup[corev1.Secret](ctx, c.Live, client.ObjectKey{Namespace: cl.Namespace, Name: secretName})
	if err != nil {
		return Observed{}, err
	}
	observed.Target, err = parseTarget(secret)
	if err != nil {
		return Observed{}, kit.Waiting(invalidSettings(secretName, err))
	}

	// A backup inside the cluster would be lost together with the cluster.
	store, err := c.ownStore(ctx, cl.Namespace, observed.Target)
	if err != nil {
		return Observed{}, err
	}
	if store != "" {
		problem := fmt.Errorf("has the endpoint of CephObjectStore %s, which is down when a backup is needed", store)
		return Observed{}, kit.Waiting(invalidSettings(secretName, problem))
	}

	observed.InsideCluster, err = c.isInsideCluster(ctx, observed.Target)
	if err != nil {
		return Observed{}, err
	}

	observed.Latest, observed.Stored, err = latestRecord.Read(ctx, kube.CacheFirst(c.Cache, c.Live), cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	if observed.Stored != nil {
		observed.Sources = []kit.Object{observed.Stored}
	}

	observed.Fingerprint, err = c.fingerprint(ctx, cluster, secret)
	return observed, err
}

func invalidSettings(secret string, err error) kit.Wait {
	return kit.Wait{
		Reason: ReasonInvalidSettings, Severity: cephv1.Blocked, For: poll,
		Message: fmt.Sprintf("no backup is written: Secret %s %v", secret, err),
		Remedy:  advice.Do("correct it, or remove spec.backup"),
	}
}

// ownStore returns the name of the cluster's object store that the target points to, or "".
func (c *Controller) ownStore(ctx context.Context, namespace string, destination target) (string, error) {
	stores, err := kube.List(ctx, c.Cache, &cephv1.CephObjectStoreList{}, client.InNamespace(namespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return "", err
	}
	services, err := kube.List(ctx, c.Cache, &corev1.ServiceList{}, client.InNamespace(namespace), client.MatchingLabels{"app": names.RGW.App()})
	if err != nil {
		return "", err
	}

	for i := range stores.Items {
		if destination.servedBy(&stores.Items[i], services.Items) {
			return stores.Items[i].Name, nil
		}
	}
	return "", nil
}

// isInsideCluster reports whether the target's host names a Service that selects pods. One without a selector leads elsewhere.
func (c *Controller) isInsideCluster(ctx context.Context, destination target) (bool, error) {
	key, possible := destination.service(c.Operator.Namespace)
	if !possible {
		return false, nil
	}

	service, err := kube.Lookup[corev1.Service](ctx, c.Live, key)
	if !apierrors.IsForbidden(err) {
		return service != nil && len(service.Spec.Selector) > 0, err
	}

	// The operator may read Services only in its own namespaces. Elsewhere, the namespace tells minio.storage from nas.lan.
	namespaces, err := kube.List(ctx, c.Live, &corev1.NamespaceList{}, client.MatchingLabels{corev1.LabelMetadataName: key.Namespace})
	return err == nil && len(namespaces.Items) > 0, err
}

// fingerprint hashes the settings, the specs, the mons, the OSDs' UUIDs, the operator's Secrets and the progress of a key rotation.
func (c *Controller) fingerprint(ctx context.Context, cluster access.Cluster, settings *corev1.Secret) (string, error) {
	namespace := cluster.Object.Namespace
	secrets, secretErr := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(namespace), client.HasLabels{names.OwnedLabel})
	osds, osdErr := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.MatchingLabels{"app": osdspec.App})
	rotation, _, rotationErr := cephx.RotationRecord.Read(ctx, c.Cache, namespace)
	specs, specErr := backup.Generations(ctx, c.Cache, namespace)
	if err := cmp.Or(secretErr, osdErr, rotationErr, specErr); err != nil {
		return "", err
	}

	keys := map[string]map[string][]byte{}
	for i := range secrets.Items {
		keys[secrets.Items[i].Name] = secrets.Items[i].Data
	}

	uuids := map[int]string{}
	for i := range osds.Items {
		if osd, ok := osdspec.RookRecord(&osds.Items[i]); ok {
			uuids[osd.ID] = osd.UUID
		}
	}

	// A new mon is in the endpoints before it is in the monmap. The backup holds the monmap too, so the mon's joining
	// has to change the fingerprint once more.
	mons := []any{cluster.List.MonHost(), cluster.List.Joined}
	hash := sha256.New()
	err := json.NewEncoder(hash).Encode([]any{settings.Data, cluster.Identity.Data(), mons, uuids, keys, rotation, specs})
	return hex.EncodeToString(hash.Sum(nil)), err
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	age := observed.Now.Sub(observed.Latest.Time).Abs() // a clock that was wrong must not postpone the next backup
	isCurrent := age < observed.Target.Interval && observed.Fingerprint == observed.Latest.Fingerprint
	// Even an outdated backup is not replaced before poll has passed, so that a burst of changes causes few backups.
	if age < poll || isCurrent {
		return kit.Plan{Next: poll, Conditions: []kit.Condition{writtenCondition(cl, observed)}}
	}

	// With the fsid and the time in its name, a backup replaces neither an earlier one nor that of another cluster.
	key := path.Join(observed.Target.Prefix, cl.Namespace, observed.FSID, observed.Now.UTC().Format("20060102T150405Z")+".age")
	next := latest{Time: observed.Now.UTC(), URL: "s3://" + observed.Target.Bucket + "/" + key, Fingerprint: observed.Fingerprint}
	return kit.Plan{IfUnchanged: observed.Sources, Next: poll, Do: []kit.Action{
		upload{Target: observed.Target, Key: key, Previous: observed.Latest.Time},
		kit.Apply{Object: &corev1.ConfigMap{
			Namespace: cl.Namespace, Name: latestRecord.Name(), OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)},
			Data: latestRecord.DataOver(observed.Stored, next),
		}},
	}}
}

// writtenCondition returns BackupCurrent for a recent backup. A backup inside the cluster is still written, because it helps
// after a deletion by mistake, but it does not count as current.
func writtenCondition(cl *cephv1.CephCluster, observed Observed) kit.Condition {
	if observed.InsideCluster {
		return kit.Reporting(names.ConditionBackupCurrent, cephv1.Problem{
			Reason: ReasonInsideCluster, Severity: cephv1.Warning,
			Message: observed.Target.Host + " is a Service of this Kubernetes cluster, so the backups would be lost with it; the latest is " + observed.Latest.URL,
			Remedy:  advice.Do("set the endpoint in Secret %s to an S3 service outside the cluster", cl.Spec.Backup.SecretName),
		})
	}
	return kit.Condition{
		Type: names.ConditionBackupCurrent, Status: metav1.ConditionTrue, Reason: ReasonWritten,
		Message: "Secrets in other namespaces, such as volumes' passphrases, are not backed up; the latest backup is " + observed.Latest.URL,
	}
}

// Teardown implements kit.Controller. Backups outlive their cluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
