// Package osdkey defines the Secret that tracks the key of an encrypted OSD on PVCs, and delivers
// the key to the OSD's pods. Package controller/osd/encryption maintains the Secret.
//
// The Secret holds either the key or the last KMS settings that returned it. Pods use only the
// Secret, so an edit of spec.security.kms neither restarts an OSD nor separates it from its key.
package osdkey

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Fields of the Secret.
const (
	// KeyField holds the key, or its ID in a KMIP server. It must stay compatible with Rook.
	KeyField = "dmcrypt-key"
	// NextField holds the next key during a rotation without a KMS.
	NextField = "dmcrypt-key-next"
	// RecordField holds the Record as JSON.
	RecordField = "castellan-record"
	// ProposedField holds the Record with new KMS settings while a Job tests them.
	ProposedField = "castellan-proposed"
)

// PVCLabel on the Secret names the data PVC. UnknownOwner is the value of names.KeyOwnerAnnotation for a key that may belong
// to another cluster.
const (
	PVCLabel     = "pvc_name"
	UnknownOwner = "unknown"
)

// Values of names.KeyStateLabel.
const (
	Pending  = "Pending"  // the key has no record yet, or is still to be generated
	Ready    = "Ready"    // the key could be read, and its volumes have not rejected it
	Rotating = "Rotating" // as Ready, with a rotation under way
	Orphaned = "Orphaned" // nothing uses the key
)

// SecretName returns the name of the Secret for an OSD's data PVC.
func SecretName(pvc string) string { return kms.Prefix + pvc }

// Record says where the keys of an OSD are. A key's name is recorded here before the key is stored, so that a crash in
// between loses no key. Earlier releases must be able to read the record, because a pod keeps the operator image with which
// it fetches the key when the operator is updated.
type Record struct {
	KMS     kms.Config `json:"kms,omitzero"`
	Current kms.Ref    `json:"current"`
	// New permits generating the current key, because no volume depends on it yet.
	New bool `json:"new,omitempty"`
	// Next is the key that a rotation introduces. NextFingerprint is set once it is stored, and
	// NextInstalled once the volumes accept it.
	Next            *kms.Ref `json:"next,omitempty"`
	NextFingerprint string   `json:"nextFingerprint,omitempty"`
	NextInstalled   bool     `json:"nextInstalled,omitempty"`
	// Since is when the latest rotation began, or else when the record was created.
	Since time.Time `json:"since"`
	// Rotated is when the latest rotation ended, or zero if there was none.
	Rotated time.Time `json:"rotated,omitzero"`
}

// Parse returns the Record in a Secret's data.
func Parse(data map[string][]byte) (Record, error) {
	var record Record
	err := json.Unmarshal(data[RecordField], &record)
	if err != nil || record.Current.Name == "" {
		return Record{}, fmt.Errorf("the field %s is missing or invalid", RecordField) // the cause may quote credentials
	}
	return record, nil
}

// Open connects to the store of a record's keys. data is the data of the Secret. Without a KMS, the keys are in data itself,
// and the returned store reads and modifies that map.
func (r Record) Open(ctx context.Context, dial kms.Dial, data map[string][]byte) (kms.Store, error) {
	if r.KMS.Provider() == kms.Secrets {
		return inline{data, r.Current.Name}, nil
	}
	return dial(ctx, r.KMS)
}

// inline keeps keys in the data of the Secret itself.
type inline struct {
	data    map[string][]byte
	current string
}

func (s inline) field(name string) string {
	if name == s.current {
		return KeyField
	}
	return NextField
}

func (s inline) Get(_ context.Context, ref kms.Ref) (key, id string, err error) {
	key = string(s.data[s.field(ref.Name)])
	if key == "" {
		err = kms.ErrNotFound
	}
	return key, "", err
}

func (s inline) Put(_ context.Context, name, key string) error {
	s.data[s.field(name)] = []byte(key)
	return nil
}

func (inline) Validity(context.Context) kms.Validity { return kms.Validity{} }

func (inline) Close(context.Context) {}

// ReasonKMSUnavailable is a reason of names.ComponentEncryption.
const ReasonKMSUnavailable = "KMSUnavailable"

// KMSFailing reports whether the latest check found a KMS unusable, or its settings invalid.
func KMSFailing(cl *cephv1.CephCluster) bool {
	reason := cl.Status.Components[names.ComponentEncryption].Reason
	return reason == ReasonKMSUnavailable || reason == kit.ReasonInvalidSpec
}

// Unavailable is the message for an OSD that waits for its key.
const Unavailable = "its encryption key is not available (see status.components.encryption)"

// Available returns the data PVCs whose keys could be read at the latest check, and were not rejected by their volumes. An
// encrypted PVC that is not among them must not be formatted, and its OSD must not be restarted.
func Available(ctx context.Context, from client.Reader, namespace string) (sets.Set[string], error) {
	secrets, err := kube.List(ctx, from, &corev1.SecretList{}, client.InNamespace(namespace), client.HasLabels{names.KeyStateLabel})
	pvcs := sets.New[string]()
	for _, secret := range secrets.Items {
		state := secret.Labels[names.KeyStateLabel]
		usable := state == Ready || state == Rotating
		if usable && !Discarded(&secret) {
			pvcs.Insert(strings.TrimPrefix(secret.Name, kms.Prefix))
		}
	}
	return pvcs, err
}

// RotationInterval is the least time between two rotations of a key. Each rotation removes the key that
// the previous one replaced, and by then yesterday's backup must no longer need that key.
const RotationInterval = 48 * time.Hour

// Untested returns the data PVCs whose keys were last tested on their volumes at least RotationInterval ago. Their Secrets may
// come from a backup so old that rotations have removed their keys since, so their running OSDs must not stop before the next
// check.
func Untested(ctx context.Context, from client.Reader, namespace string, now time.Time) (sets.Set[string], error) {
	secrets, err := kube.List(ctx, from, &corev1.SecretList{}, client.InNamespace(namespace), client.HasLabels{names.KeyStateLabel})
	pvcs := sets.New[string]()
	for _, secret := range secrets.Items {
		checkedAt, parseErr := time.Parse(time.RFC3339, secret.Annotations[names.KeyCheckedAnnotation])
		if parseErr == nil && now.Sub(checkedAt) >= RotationInterval {
			pvcs.Insert(strings.TrimPrefix(secret.Name, kms.Prefix))
		}
	}
	return pvcs, err
}
