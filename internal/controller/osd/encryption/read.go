package encryption

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// One key per KMS is read every probePeriod and the others every auditPeriod, because some services
// charge per request. After a failure all are read. Actions do not rely on these results.
const (
	probePeriod = 30 * time.Second
	auditPeriod = 10 * time.Minute
)

var errChanged = errors.New("the stored key is not the one that its Secret has recorded")

// reading is the result of reading an OSD's keys. Reason is empty on success.
type reading struct {
	Reason, Message string
	// Validity is the period for which the KMS credential is valid.
	Validity kms.Validity
	// Current is the fingerprint of the key that pods get as the current one, or "" if that is unknown.
	Current string
}

// getKey reads a key and checks its fingerprint, unless that is "".
func getKey(ctx context.Context, store kms.Store, ref kms.Ref, fingerprint string) (key, id string, err error) {
	key, id, err = store.Get(ctx, ref)
	if err == nil && fingerprint != "" && wire.Fingerprint(key) != fingerprint {
		return "", "", errChanged
	}
	return key, id, err
}

// verify reads every key that the volumes may depend on.
func verify(ctx context.Context, store kms.Store, secret *corev1.Secret, record osdkey.Record) (err error) {
	// Once the volumes accept the next key, they no longer depend on the current one.
	if !record.NextInstalled {
		_, _, err = getKey(ctx, store, record.Current, secret.Annotations[names.KeyFingerprintAnnotation])
	}

	// A next key without a fingerprint is only named, and may not be stored yet.
	if err == nil && record.Next != nil && record.NextFingerprint != "" {
		_, _, err = getKey(ctx, store, *record.Next, record.NextFingerprint)
	}
	return err
}

// session reads keys from one KMS during one reconcile. It connects on first use.
type session struct {
	config   kms.Config
	store    kms.Store
	validity kms.Validity
	// down is the connection or network error after which no further key is read.
	down error
	// probed is true once an existing key has been read, and failed once such a read has failed.
	probed, failed bool
}

// verify connects if necessary, and checks the keys of a record. The first call also reads the validity of the credential.
func (s *session) verify(ctx context.Context, dial kms.Dial, secret *corev1.Secret, record osdkey.Record) error {
	if s.down != nil {
		return s.down
	}

	first := s.store == nil
	if first {
		s.store, s.down = record.Open(ctx, dial, secret.Data)
		if s.down != nil {
			return s.down
		}
	}

	err := verify(ctx, s.store, secret, record)
	if _, network := errors.AsType[net.Error](err); network {
		s.down = err // the other keys would each wait for the same timeout
	} else if first {
		s.validity = s.store.Validity(ctx)
	}
	return err
}

// read verifies the keys of a record. A result is reused for probePeriod or auditPeriod, unless a read of
// this session has failed or the key is discarded. purpose is part of the cache key.
func (s *session) read(ctx context.Context, dial kms.Dial, purpose string, secret *corev1.Secret, record osdkey.Record) reading {
	// The first key of a session shows whether the KMS works, so it is read more often than the others.
	period := probePeriod
	if s.probed {
		period = auditPeriod
	}

	fresh := func() (kms.Validity, error) {
		err := s.verify(ctx, dial, secret, record)
		return s.validity, err
	}

	// After one failure, the remembered successes of the other keys cannot be trusted. A discarded key is read afresh because
	// the result decides whether it is deleted.
	var validity kms.Validity
	var err error
	if s.failed || osdkey.Discarded(secret) {
		validity, err = fresh()
	} else {
		validity, err = kit.Memo(ctx, purpose+secret.Name, []any{secret.ResourceVersion, record, kit.Now(ctx).Truncate(period).Unix()}, fresh)
	}

	if !record.New { // a key that is not generated yet says nothing about the others
		s.probed = true
		s.failed = s.failed || err != nil
	}

	if err == nil {
		if s.store == nil && period == probePeriod {
			// The result was remembered, and that of the first key is the most recent one. Its validity is used for all keys, so
			// that a renewed credential clears the warning for all of them at once.
			s.validity = validity
		}

		result := reading{Validity: s.validity}
		if !record.NextInstalled {
			result.Current = secret.Annotations[names.KeyFingerprintAnnotation]
		}
		return result
	}

	// The key that is stored may open the volumes although it is not the recorded one. A check Job needs its fingerprint to
	// find that out.
	result := failedReading(record.KMS, err)
	if result.Reason != reasonUnavailable && s.down == nil && !record.New {
		if key, _, err := s.store.Get(ctx, record.Current); err == nil {
			result.Current = wire.Fingerprint(key)
		}
	}
	return result
}

func failedReading(config kms.Config, err error) reading {
	result := reading{Reason: reasonUnavailable, Message: config.Failure(err)}
	if errors.Is(err, kms.ErrNotFound) {
		result.Reason = reasonNotFound
	} else if errors.Is(err, errChanged) {
		result.Reason = reasonChanged
	}
	return result
}

// readKeys completes observed.Probe, and sets Record, Stored and Moved of each key.
func (c *Controller) readKeys(ctx context.Context, observed *Observed) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // to leave time for the report
	defer cancel()

	// Keys with the same KMS settings share a connection. Without a KMS, each Secret is a store of its own.
	var sessions []*session
	read := func(purpose string, secret *corev1.Secret, record osdkey.Record) reading {
		kmsSession := &session{config: record.KMS}
		i := slices.IndexFunc(sessions, func(s *session) bool { return s.config.Equal(record.KMS) })
		if i >= 0 {
			kmsSession = sessions[i]
		} else if record.KMS.Provider() != kms.Secrets {
			sessions = append(sessions, kmsSession)
		}
		return kmsSession.read(ctx, c.KMS, purpose, secret, record)
	}

	// The probe asks for a key that need not exist. "Not found" shows just as well that the KMS answers.
	if observed.Probe != nil && observed.Invalid == "" {
		*observed.Probe = read("probe", &corev1.Secret{}, osdkey.Record{KMS: observed.Desired, Current: kms.Ref{Name: "probe"}, New: true})
	}

	for _, key := range observed.Keys {
		if key.Secret == nil {
			continue
		}
		record, err := osdkey.Parse(key.Secret.Data)
		if err != nil {
			continue
		}

		key.Record = &record
		key.Stored = read("stored ", key.Secret, record)

		// A Secret from an old backup names a key that later rotations have revoked. The keys of those rotations are still in the KMS,
		// so the next one is looked for.
		if record.KMS.Provider() != kms.Secrets && key.recordedKeyRejected() {
			later := osdkey.Record{KMS: record.KMS, Current: osdkey.After(record.Current), New: true}
			key.Outdated = read("later "+key.PVC, &corev1.Secret{}, later).Reason == ""
		}

		// The key is also read with the spec's settings if those differ. A change of provider waits until a running rotation has ended.
		rotationPinsProvider := record.Next != nil && record.KMS.Provider() != observed.Desired.Provider()
		if observed.Invalid == "" && !record.KMS.Equal(observed.Desired) && !rotationPinsProvider {
			key.Moved = new(read("moved ", key.Secret, key.movedTo(observed.Desired)))

			// The move would remove the key from the Secret, which is the only place where Rook's pod looks for it.
			if record.KMS.Provider() == kms.Secrets && key.hasRookPod() {
				key.Moved = &reading{Reason: reasonRefused, Message: rookPodMessage}
			}
		}
	}

	for _, kmsSession := range sessions {
		if kmsSession.store != nil {
			kmsSession.store.Close(ctx)
		}
	}
}

// movedTo returns the key's record with other KMS settings.
func (k *key) movedTo(config kms.Config) osdkey.Record {
	record := *k.Record

	// The user copies only the current key to another provider, under the name of the first key.
	if record.KMS.Provider() != config.Provider() {
		record.Current = kms.Ref{Name: k.PVC}
	}

	record.KMS = config
	return record
}

// needsTest reports whether a Job must test new KMS settings on the OSD's node before they are applied. Settings that work for
// the operator could fail for the OSD, which has another ServiceAccount and network.
//
// No test is needed if only the credential was renewed, or if the OSD is down already because it cannot get its key.
func (k *key) needsTest(config kms.Config) bool {
	if k.Moved == nil || k.Moved.Reason != "" || k.OSD == nil || config.Provider() == kms.Secrets {
		return false
	}

	renewed := maps.Equal(k.Record.KMS.Details, config.Details) && (k.Record.KMS.Token == "") == (config.Token == "")
	downForLackOfKey := !k.readable() && k.OSD.Status.ReadyReplicas == 0
	return !renewed && !downForLackOfKey
}
