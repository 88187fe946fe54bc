// Package encryption creates, checks, rotates and deletes the keys of encrypted OSDs on PVCs. Its
// state is one Secret per OSD: see package osdkey. It also reports the OSDs on hosts whose keys the mons have lost.
//
// A rotation stores the next key beside the current one, has a Job install it on the volumes, and makes
// it the current key. Pods try both keys, so an OSD can start at any point. No key in a KMS is ever overwritten or
// deleted: see kms.Store.
//
// The replaced key opens the volumes until the next rotation, which waits for rotationInterval. So a
// backup of the Secret works for at least that long. Without a KMS, that rotation also waits for a newer backup.
//
// Terms used in this package:
//   - The record is a field of the Secret that says where the key is stored (osdkey.Record).
//   - A fingerprint is a hash of a key. It shows whether the store still returns the same key.
//   - A key is discarded when the operator has marked its Secret for deletion, just before deleting the PVC.
//   - A key is rejected when a check Job has found that it does not open the volumes.
//   - A move changes the KMS settings in the record to those in the spec. It copies no key: the user does that.
package encryption

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/recreate"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// Controller manages the keys of a cluster.
type Controller struct {
	access.Reader
	KMS kms.Dial
	// Random generates keys. Nil means crypto/rand.
	Random io.Reader
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	ifEncrypted := func(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
		if obj.GetLabels()["encrypted"] != "true" {
			return nil
		}
		return toAll(ctx, cache, obj)
	}

	return kit.Options{
		Name: "osd-encryption", When: access.When(), Report: kit.ComponentReport(names.ComponentEncryption),
		Gate: func(obj kit.Object) *kit.Plan {
			if !access.Serving(obj) {
				return nil // the controller runs on, because the cluster's deletion waits until discarded keys are deleted
			}
			return access.IfBootstrapped(obj)
		},
		Owns: []kit.Object{&corev1.Secret{}, &batchv1.Job{}}, OwnsNamed: kube.Named(kms.Prefix, spec.RotationApp+"-"),
		Watches: []kit.Watch{
			{Object: &corev1.PersistentVolumeClaim{}, Map: ifEncrypted, When: kube.Changed()},
			{Object: &appsv1.Deployment{}, Map: ifEncrypted, When: kube.SpecChanged()},
		},
	}
}

// key is the observed state of one OSD's key. Any of the objects may be nil.
type key struct {
	// PVC is the name of the OSD's data PVC, and Claim that PVC itself.
	PVC    string
	Claim  *corev1.PersistentVolumeClaim
	Secret *corev1.Secret
	OSD    *appsv1.Deployment
	// Record is nil unless the Secret has a valid one.
	Record *osdkey.Record
	// Stored is the result of reading the key with the KMS settings in Record.
	Stored reading
	// Moved is the result of reading it with the settings in the spec. It is nil unless those are valid and differ from the record's.
	Moved *reading
	// Outdated means that the volumes have rejected the recorded key, and that the KMS has a later one.
	Outdated bool
	// Proposed is the record with the spec's settings, as JSON. It is set only if a Job has to test them before pods depend on them.
	Proposed []byte
}

// Observed holds the inputs of one reconcile.
type Observed struct {
	Now     time.Time
	Cluster podspec.Cluster
	// Desired is spec.security.kms, unless Invalid says what is wrong with that.
	Desired kms.Config
	Invalid string
	Keys    []*key
	// Recreate brings back the deleted Secret of a key. If it is set, Keys is incomplete.
	Recreate kit.Action
	// Probe is the result of reading from a KMS that is about to get its first key; otherwise nil.
	Probe *reading
	// Jobs and their Pods rotate and check keys, and test KMS settings.
	Jobs []batchv1.Job
	Pods []corev1.Pod
	// CronJobs are those with which Rook rotates keys. They are deleted.
	CronJobs []batchv1.CronJob
	// Hosts describes the keys of the OSDs that are not on PVCs.
	Hosts hostKeys
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. The keys of OSDs on PVCs do not depend on Ceph.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx)}

	// The keys belong to the namespace's active CephCluster. Any other must not touch them.
	active, err := access.Active(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return observed, err
	}
	if active == nil || active.UID != cl.UID {
		return observed, nil
	}

	if err := c.findKeys(ctx, cl, &observed); err != nil {
		return observed, err
	}

	// A deleted Secret is brought back before any other step, because only its finalizer still keeps it.
	observed.Recreate, err = c.recreateDeletedSecret(ctx, cl, observed.Keys)
	if err != nil {
		return observed, err
	}
	if observed.Recreate != nil {
		return observed, nil
	}

	observed.Hosts, err = c.observeHostKeys(ctx, cl)
	if err != nil {
		return observed, err
	}

	// A KMS is probed before it has a key, so that a migration to encryption can wait instead of destroying an OSD whose
	// successor would get no key. The empty reading tells readKeys to make the probe.
	if kmsAwaitsFirstKey(cl, observed.Keys) {
		observed.Probe = &reading{}
	} else if len(observed.Keys) == 0 {
		return observed, nil
	}

	// Invalid settings do not end the reconcile: each key is still read with the settings in its own record.
	settings := cl.Spec.Security.KeyManagementService
	desired, err := kit.Unwatched(ctx, "credentials", func() (kms.Config, error) {
		return kms.Resolve(settings.ConnectionDetails, settings.TokenSecretName, func(name string) (map[string][]byte, error) {
			var secret corev1.Secret
			_, err := kube.Get(ctx, c.Live, kit.Key{Namespace: cl.Namespace, Name: name}, &secret)
			return secret.Data, err
		})
	})
	observed.Desired = desired
	if err != nil {
		observed.Invalid = err.Error()
	}

	c.readKeys(ctx, &observed)
	for _, key := range observed.Keys {
		if key.needsTest(observed.Desired) {
			key.Proposed, _ = json.Marshal(key.movedTo(observed.Desired)) // plain data always encodes
		}
	}

	// The rest is needed only for Jobs, and a cluster that is stopping starts none.
	if access.Stopping(cl) {
		return observed, nil
	}

	rotations := []client.ListOption{client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.RotationApp}}
	jobs, jobsErr := kube.List(ctx, c.Cache, &batchv1.JobList{}, rotations...)
	pods, podsErr := kube.List(ctx, c.Cache, &corev1.PodList{}, append(rotations, kube.WithEndedPods{})...)
	cluster, err := c.Open(ctx, cl)
	observed.Jobs = jobs.Items
	observed.Pods = pods.Items
	observed.Cluster = cluster.Pods
	return observed, errors.Join(jobsErr, podsErr, err)
}

// kmsAwaitsFirstKey reports whether the spec has a KMS and an encrypted device set, but no key is in use yet.
func kmsAwaitsFirstKey(cl *cephv1.CephCluster, keys []*key) bool {
	hasKMS := len(cl.Spec.Security.KeyManagementService.ConnectionDetails) > 0
	encrypts := slices.ContainsFunc(cl.Spec.Storage.StorageClassDeviceSets, func(s cephv1.StorageClassDeviceSet) bool { return s.Encrypted })
	return hasKMS && encrypts && !access.Stopping(cl) && !slices.ContainsFunc(keys, (*key).inUse)
}

// recreateDeletedSecret returns the action that recreates the Secret of a key that is in use, or nil.
func (c *Controller) recreateDeletedSecret(ctx context.Context, cl *cephv1.CephCluster, keys []*key) (kit.Action, error) {
	var secrets []kit.Object
	for _, key := range keys {
		if cl.DeletionTimestamp == nil && key.Secret != nil && key.inUse() && !osdkey.Discarded(key.Secret) {
			secrets = append(secrets, key.Secret)
		}
	}

	return recreate.Objects{Cache: c.Cache, Live: c.Live, Namespace: cl.Namespace, Controller: "osd-encryption"}.Next(ctx, secrets...)
}

// inventory holds the objects that refer to keys.
type inventory struct {
	secrets     corev1.SecretList
	deployments appsv1.DeploymentList
	cronJobs    batchv1.CronJobList
}

// listInventory reads the operator's own objects if owned is true, and otherwise those without names.OwnedLabel, which are Rook's.
func listInventory(ctx context.Context, from client.Reader, namespace string, owned bool) (found inventory, err error) {
	ownership := names.OwnedLabel
	if !owned {
		ownership = "!" + ownership
	}

	read := func(into client.ObjectList, requirements string) error {
		selector, err := labels.Parse(ownership + requirements)
		if err == nil {
			_, err = kube.List(ctx, from, into, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
		}
		return err
	}

	// Only Rook rotates keys with CronJobs, so none is listed among the operator's own objects.
	err = errors.Join(read(&found.secrets, ","+osdkey.PVCLabel), read(&found.deployments, ",app="+spec.App+","+names.PVCLabel))
	if err == nil && !owned {
		err = read(&found.cronJobs, "")
	}
	return found, err
}

// livePVC returns a PVC, or nil if it is absent or being deleted. A finished pod can delay the
// deletion indefinitely.
func (c *Controller) livePVC(ctx context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	claim, err := kube.Lookup[corev1.PersistentVolumeClaim](ctx, c.Live, kit.Key{Namespace: namespace, Name: name})
	if claim == nil || claim.DeletionTimestamp != nil {
		return nil, err
	}
	return claim, nil
}

// findKeys sets observed.Keys from the Secrets, PVCs and Deployments of both operators, and observed.CronJobs.
func (c *Controller) findKeys(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	claims, claimsErr := kube.List(ctx, c.Cache, &corev1.PersistentVolumeClaimList{},
		client.InNamespace(cl.Namespace), client.HasLabels{names.DeviceSetPVCIDLabel})
	own, err := listInventory(ctx, c.Cache, cl.Namespace, true)
	if err := errors.Join(claimsErr, err); err != nil {
		return err
	}

	// Rook's objects are not in the cache. A cluster without any sign of OSDs on PVCs is spared the requests for them.
	if len(cl.Spec.Storage.StorageClassDeviceSets)+len(claims.Items)+len(own.secrets.Items) == 0 {
		return nil
	}

	rook, err := kit.Unwatched(ctx, "Rook's objects", func() (inventory, error) { return listInventory(ctx, c.Live, cl.Namespace, false) })
	if err != nil {
		return err
	}

	// A key may be known from its Secret, its PVC or its Deployment. They are joined by the name of the PVC.
	keys := map[string]*key{}
	keyOf := func(pvc string) *key {
		if keys[pvc] == nil {
			keys[pvc] = &key{PVC: pvc}
		}
		return keys[pvc]
	}

	for _, secret := range slices.Concat(rook.secrets.Items, own.secrets.Items) {
		if pvc, ok := strings.CutPrefix(secret.Name, kms.Prefix); ok {
			keyOf(pvc).Secret = &secret
		}
	}

	for _, claim := range claims.Items {
		if record, ok := deviceset.RecordOf(&claim); ok && record.Encrypted {
			keyOf(claim.Name).Claim = &claim
		}
	}

	for _, deployment := range slices.Concat(rook.deployments.Items, own.deployments.Items) {
		if _, err := spec.IDOf(&deployment); err != nil {
			continue // not an OSD's own Deployment
		}

		pvc := deployment.Labels[names.PVCLabel]
		if deployment.Labels["encrypted"] == "true" || keys[pvc] != nil {
			keyOf(pvc).OSD = &deployment
		}
	}

	for _, pvc := range slices.Sorted(maps.Keys(keys)) {
		key := keys[pvc]
		if key.Secret == nil { // it may have been restored without labels
			key.Secret, err = kube.Lookup[corev1.Secret](ctx, c.Live, kit.Key{Namespace: cl.Namespace, Name: osdkey.SecretName(pvc)})
			if err != nil {
				return err
			}
		}

		// A missing Secret may lead to a new key, and a discarded one to a deletion. Neither decision may rest on a cached PVC.
		if key.Secret == nil || osdkey.Discarded(key.Secret) {
			key.Claim, err = c.livePVC(ctx, cl.Namespace, pvc)
			if err != nil {
				return err
			}
		}

		if key.Secret != nil || key.Claim != nil {
			observed.Keys = append(observed.Keys, key)
		}
	}

	for _, cron := range rook.cronJobs.Items {
		if strings.HasPrefix(cron.Name, spec.RotationApp+"-") {
			observed.CronJobs = append(observed.CronJobs, cron)
		}
	}
	return nil
}
