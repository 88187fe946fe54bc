package encryption

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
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
	"github.com/castellan-storage/castellan/internal/kit"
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

// erase returns the action that runs a change and then deletes the Secret of a discarded key.
func erase(a change) kit.Action {
	a.what = "deleting"
	a.secret = a.secret.DeepCopy()
	controllerutil.RemoveFinalizer(a.secret, names.DisasterProtectionFinalizer)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: a.secret.Namespace, Name: a.secret.Name, UID: a.secret.UID}}
	steps := []kit.Action{a, kit.Delete{Object: secret, IgnoreSkipLabel: true}}
	return kit.Confirmed{Check: volumeGone(a.pvc), Then: kit.Sequence{What: a.String(), Steps: steps}}
}

// volumeGone checks that neither the PVC of this name nor a Deployment that uses it exists.
type volumeGone string

func (v volumeGone) String() string { return "PVC " + string(v) + " and its Deployments are deleted" }

// operation changes the store, and then the record in memory. It must be idempotent.
type operation func(ctx context.Context, t *transaction) error

type transaction struct {
	*change
	store  kms.Store
	random io.Reader
	now    time.Time
}

// put stores a key and reads it back.
func (t *transaction) put(ctx context.Context, ref kms.Ref, key string) (id string, err error) {
	if err := kit.Step(ctx, "kms", "storing "+ref.Name, func(ctx context.Context) error { return t.store.Put(ctx, ref.Name, key) }); err != nil {
		return "", err
	}
	_, id, err = getKey(ctx, t.store, ref, wire.Fingerprint(key))
	return id, err
}

// ensure returns a stored key's fingerprint and completes its ref. An existing key is never replaced.
func (t *transaction) ensure(ctx context.Context, ref *kms.Ref, generate bool) (fingerprint string, err error) {
	key, id, err := t.store.Get(ctx, *ref)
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
	if t.record.New {
		setChecked(&t.secret.ObjectMeta, t.now) // the volumes will be formatted with it
	} else if t.secret.Annotations[names.KeyFingerprintAnnotation] != fingerprint {
		delete(t.secret.Annotations, names.KeyCheckedAnnotation)
	}
	t.record.New = false
	metav1.SetMetaDataAnnotation(&t.secret.ObjectMeta, names.KeyFingerprintAnnotation, fingerprint)
	if id := t.record.Current.ID; id != "" {
		t.secret.Data[osdkey.KeyField] = []byte(id)
	}
}

func storeCurrent(ctx context.Context, t *transaction) error {
	fingerprint, err := t.ensure(ctx, &t.record.Current, t.record.New)
	t.setCurrent(fingerprint)
	return err
}

// move checks that the record's new settings return the same keys, and drops the Secret's own copy.
func move(ctx context.Context, t *transaction) error {
	if err := verify(ctx, t.store, t.secret, t.record); err != nil {
		return err
	}
	if t.record.Next != nil {
		return nil // a rotation is under way
	}
	fingerprint, err := t.ensure(ctx, &t.record.Current, false)
	if t.record.KMS.Provider() != kms.Secrets && wire.Fingerprint(string(t.secret.Data[osdkey.KeyField])) == fingerprint {
		delete(t.secret.Data, osdkey.KeyField)
	}
	t.setCurrent(fingerprint)
	return err
}

// nameNext begins a rotation. It skips the names that are taken, whose keys may have been revoked.
func nameNext(ctx context.Context, t *transaction) error {
	_, unused, err := t.record.Later(ctx, t.store)
	if err != nil {
		return err
	}
	t.record.Next = &unused
	t.record.Since = t.now.UTC()
	delete(t.secret.Data, osdkey.NextField)
	return nil
}

func storeNext(ctx context.Context, t *transaction) (err error) {
	t.record.Next = new(*t.record.Next)
	t.record.NextFingerprint, err = t.ensure(ctx, t.record.Next, true)
	return err
}

// promote makes the next key the current one. In a KMS, the replaced key stays as it is.
func promote(ctx context.Context, t *transaction) error {
	r := &t.record
	key, _, err := getKey(ctx, t.store, *r.Next, r.NextFingerprint)
	if err != nil {
		return err
	}
	if r.KMS.Provider() == kms.Secrets {
		t.secret.Data[osdkey.KeyField] = []byte(key)
		delete(t.secret.Data, osdkey.NextField)
	} else {
		r.Current = *r.Next
	}
	t.setCurrent(r.NextFingerprint)
	setChecked(&t.secret.ObjectMeta, r.Since) // by the rotation's Job
	r.Next = nil
	r.NextFingerprint = ""
	r.NextInstalled = false
	r.Rotated = t.now.UTC()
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
	a := action.(change)
	var live corev1.Secret
	found, err := kube.Get(ctx, c.Live, client.ObjectKeyFromObject(a.secret), &live)
	if err != nil {
		return err
	}
	if live.ResourceVersion != a.secret.ResourceVersion {
		return apierrors.NewConflict(corev1.Resource("secrets"), a.secret.Name, errors.New("it has changed since it was read"))
	}
	a.secret = a.secret.DeepCopy()
	a.secret.TypeMeta = live.TypeMeta
	a.secret.ManagedFields = live.ManagedFields
	if a.secret.Data == nil {
		a.secret.Data = map[string][]byte{}
	}
	if err := c.operate(ctx, &a); err != nil {
		if _, crashed := errors.AsType[*kit.CrashError](err); crashed {
			return err
		}
		f := failedReading(a.record.KMS, err)
		w := problem{f.Reason, f.Message}.wait(a.pvc)
		w.Hint = "the credential must permit creating and reading keys"
		return kit.Waiting(*w)
	}
	if a.secret.Data[osdkey.RecordField], err = json.Marshal(a.record); err != nil {
		return err
	}
	patch := kit.Patch{To: a.secret}
	if found {
		patch.From = &live
	}
	return kit.Write(ctx, patch)
}

func (c *Controller) operate(ctx context.Context, a *change) error {
	if a.op == nil {
		return nil
	}
	store, err := a.record.Open(ctx, c.KMS, a.secret.Data)
	if err != nil {
		return err
	}
	defer store.Close(ctx)
	return a.op(ctx, &transaction{a, store, cmp.Or(c.Random, rand.Reader), kit.Now(ctx)})
}
