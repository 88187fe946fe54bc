package encryption

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// Key sizes in bytes. keySize is Rook's; KMIP servers accept only sizes that AES has.
const (
	keySize        = 128
	encodedKeySize = (keySize + 2) / 3 * 4
	kmipKeySize    = 32
)

// change is the action that runs op, if any, and then writes the Secret. It does nothing if the
// Secret has changed since it was observed.
type change struct {
	what, pvc string
	secret    *corev1.Secret
	record    osdkey.Record
	op        operation
}

func (a change) String() string { return a.what + " the key of PVC " + a.pvc }

// erase returns the action that deletes the Secret of a discarded key, after saving update.
func erase(update change) kit.Action {
	update.what = "deleting"

	// The change removes the finalizer, which would otherwise keep the deleted Secret.
	update.secret = update.secret.DeepCopy()
	controllerutil.RemoveFinalizer(update.secret, names.DisasterProtectionFinalizer)

	// The Secret may hold the only copy of the key, so the API server must confirm first that its PVC and OSD are gone.
	secret := &corev1.Secret{Namespace: update.secret.Namespace, Name: update.secret.Name, UID: update.secret.UID}
	steps := []kit.Action{update, kit.Delete{Object: secret, IgnoreSkipLabel: true}}
	return kit.Confirmed{Check: volumeGone(update.pvc), Then: kit.Sequence{What: update.String(), Steps: steps}}
}

// volumeGone checks that neither the PVC of this name nor a Deployment that uses it exists.
type volumeGone string

func (v volumeGone) String() string { return "PVC " + string(v) + " and its Deployments are deleted" }

// operation changes the store, and then the record in memory. It must be idempotent.
type operation func(ctx context.Context, tx *transaction) error

// transaction is what an operation works on.
type transaction struct {
	// change provides the fields secret and record. The operation edits them in memory, and Do saves them if it succeeds.
	*change
	store  kms.Store
	random io.Reader
	now    time.Time
}

// put stores a key and reads it back.
func (t *transaction) put(ctx context.Context, ref kms.Ref, key string) (id string, err error) {
	err = kit.Step(ctx, "kms", "storing "+ref.Name, func(ctx context.Context) error { return t.store.Put(ctx, ref.Name, key) })
	if err != nil {
		return "", err
	}

	// No volume may depend on a key that the store does not return. The read also yields the ID that a KMIP server has
	// assigned.
	_, id, err = getKey(ctx, t.store, ref, wire.Fingerprint(key))
	return id, err
}

// ensure returns the fingerprint of the key at ref, and sets ref.ID. If generate is true and there is no such key, it creates
// one. An existing key is never replaced.
func (t *transaction) ensure(ctx context.Context, ref *kms.Ref, generate bool) (fingerprint string, err error) {
	key, id, err := t.store.Get(ctx, *ref)

	// Only a definite "not found" leads to a new key. A key that exists may come from an attempt that crashed before it saved
	// the record.
	if generate && errors.Is(err, kms.ErrNotFound) {
		raw := make([]byte, keySize)
		if t.record.KMS.Provider() == kms.KMIP {
			raw = raw[:kmipKeySize]
		}
		if _, err := io.ReadFull(t.random, raw); err != nil {
			return "", err
		}

		key = base64.StdEncoding.EncodeToString(raw)
		id, err = t.put(ctx, *ref, key)
	}

	ref.ID = id
	return wire.Fingerprint(key), err
}

// setCurrent records the fingerprint of the current key, and its ID where Rook looks for it.
func (t *transaction) setCurrent(fingerprint string) {
	// A new key needs no check. If an existing key has changed, its last check no longer applies, and removing the annotation
	// makes a new one due at once.
	if t.record.New {
		setChecked(&t.secret.ObjectMeta, t.now) // the volumes will be formatted with it
	} else if t.secret.Annotations[names.KeyFingerprintAnnotation] != fingerprint {
		delete(t.secret.Annotations, names.KeyCheckedAnnotation)
	}

	// From now on a volume may depend on the key, so it must never be generated again.
	t.record.New = false
	metav1.SetMetaDataAnnotation(&t.secret.ObjectMeta, names.KeyFingerprintAnnotation, fingerprint)

	if id := t.record.Current.ID; id != "" {
		t.secret.Data[osdkey.KeyField] = []byte(id)
	}
}

// storeCurrent records the fingerprint of the current key. It generates the key first if the record is new and the store has
// none.
func storeCurrent(ctx context.Context, tx *transaction) error {
	fingerprint, err := tx.ensure(ctx, &tx.record.Current, tx.record.New)
	tx.setCurrent(fingerprint)
	return err
}

// move checks that the record's new settings return the same keys, and drops the Secret's own copy.
func move(ctx context.Context, tx *transaction) error {
	if err := verify(ctx, tx.store, tx.secret, tx.record); err != nil {
		return err
	}
	if tx.record.Next != nil {
		return nil // a rotation is under way
	}

	fingerprint, err := tx.ensure(ctx, &tx.record.Current, false)

	// The Secret gives up its copy only if the KMS has just returned the very same key.
	inKMS := tx.record.KMS.Provider() != kms.Secrets
	if inKMS && wire.Fingerprint(string(tx.secret.Data[osdkey.KeyField])) == fingerprint {
		delete(tx.secret.Data, osdkey.KeyField)
	}

	tx.setCurrent(fingerprint)
	return err
}

// nameNext begins a rotation. It skips the names that are taken, whose keys may have been revoked.
func nameNext(ctx context.Context, tx *transaction) error {
	_, unused, err := tx.record.Later(ctx, tx.store)
	if err != nil {
		return err
	}

	tx.record.Next = &unused
	tx.record.Since = tx.now.UTC()
	delete(tx.secret.Data, osdkey.NextField)
	return nil
}

// storeNext generates the key that nameNext has named, unless it is stored already, and records its fingerprint.
func storeNext(ctx context.Context, tx *transaction) (err error) {
	// The Ref is copied because ensure writes to it, and the observed record points to it too.
	tx.record.Next = new(*tx.record.Next)
	tx.record.NextFingerprint, err = tx.ensure(ctx, tx.record.Next, true)
	return err
}

// promote makes the next key the current one. In a KMS, the replaced key stays as it is.
func promote(ctx context.Context, tx *transaction) error {
	record := &tx.record

	// The record is about to forget the current key, so the next key must still be the one that the Job has installed.
	key, _, err := getKey(ctx, tx.store, *record.Next, record.NextFingerprint)
	if err != nil {
		return err
	}

	if record.KMS.Provider() == kms.Secrets {
		tx.secret.Data[osdkey.KeyField] = []byte(key)
		delete(tx.secret.Data, osdkey.NextField)
	} else {
		record.Current = *record.Next
	}
	tx.setCurrent(record.NextFingerprint)
	setChecked(&tx.secret.ObjectMeta, record.Since) // the rotation's Job has opened the volumes with this key

	record.Next = nil
	record.NextFingerprint = ""
	record.NextInstalled = false
	record.Rotated = tx.now.UTC()
	return nil
}

// Confirm implements kit.Confirmer for volumeGone.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	pvc := string(check.(volumeGone))
	claim, claimErr := c.livePVC(ctx, cl.Namespace, pvc)
	osds, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{names.PVCLabel: pvc})
	if err := errors.Join(claimErr, err); err != nil {
		return nil, err
	}

	if claim == nil && len(osds.Items) == 0 {
		return nil, nil
	}

	message := "the key of PVC " + pvc + " is kept until that PVC and its Deployments are deleted"
	return &kit.Wait{Reason: kit.ReasonTerminating, Message: message, For: probePeriod}, nil
}

// Do implements kit.Doer for change. It patches instead of applying, so that no field ownership can
// ever remove a key.
func (c *Controller) Do(ctx context.Context, _ *cephv1.CephCluster, action kit.Action) error {
	update := action.(change)

	// A stale record could lead to a key that has been replaced since. The comparison comes before the operation, because a
	// write to the KMS cannot be taken back when the patch conflicts.
	var live corev1.Secret
	found, err := kube.Get(ctx, c.Live, client.ObjectKeyFromObject(update.secret), &live)
	if err != nil {
		return err
	}
	if live.ResourceVersion != update.secret.ResourceVersion {
		return apierrors.NewConflict(corev1.Resource("secrets"), update.secret.Name, errors.New("it has changed since it was read"))
	}

	// The patch is the difference from the live Secret, and must not touch the fields that a cached copy may lack.
	update.secret = update.secret.DeepCopy()
	update.secret.TypeMeta = live.TypeMeta
	update.secret.ManagedFields = live.ManagedFields
	if update.secret.Data == nil {
		update.secret.Data = map[string][]byte{}
	}

	// An operation that fails may leave the record half changed, so nothing is saved then.
	if err := c.operate(ctx, &update); err != nil {
		if _, crashed := errors.AsType[*kit.CrashError](err); crashed {
			return err
		}

		failure := failedReading(update.record.KMS, err)
		wait := problem{failure.Reason, failure.Message}.wait(update.pvc)
		wait.Remedy = advice.Do("the credential must permit creating and reading keys")
		return kit.Waiting(*wait)
	}

	// The record and the keys in the Secret change in one write, so that a crash cannot separate them.
	update.secret.Data[osdkey.RecordField] = record.Encode(update.secret.Data[osdkey.RecordField], update.record)

	patch := kit.Patch{To: update.secret}
	if found {
		patch.From = &live
	}
	return kit.Write(ctx, patch)
}

// operate runs the change's operation, if it has one, on the store that its record names.
func (c *Controller) operate(ctx context.Context, update *change) error {
	if update.op == nil {
		return nil
	}

	store, err := update.record.Open(ctx, c.KMS, update.secret.Data)
	if err != nil {
		return err
	}
	defer store.Close(ctx)

	return update.op(ctx, &transaction{update, store, cmp.Or(c.Random, rand.Reader), kit.Now(ctx)})
}
