package budget

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// An encrypted OSD whose key is lost stays readable only while its volumes are open. So whatever stops an OSD, and means
// to start it again, first asks whether its key still exists. Redundancy does not help: keys are usually lost together.

// keyPoll is how soon a stop that waits for a key asks again.
const keyPoll = 10 * time.Second

// MissingHostKey is an encrypted OSD on a host that could not fetch its key from the mons.
type MissingHostKey struct {
	ID int
	// Lacks names what the mons lack: the key in the config-key store, or the user that may read it.
	Lacks string
}

// KeyInMons reports whether a Deployment runs an OSD whose dm-crypt key only the mons have. A replacement scales an OSD
// to zero before it destroys the key, so such an OSD does not count.
func KeyInMons(d *appsv1.Deployment) bool {
	encryptedOnHost := d.Labels[osdspec.EncryptedLabel] == "true" && d.Labels[names.PVCLabel] == ""
	return encryptedOnHost && ptr.Deref(d.Spec.Replicas, 1) > 0
}

// MissingHostKeys returns the OSDs among the Deployments whose keys the mons cannot deliver, sorted by ID. It asks Ceph only
// if KeyInMons is true for one of them.
func MissingHostKeys(ctx context.Context, commander ceph.Commander, deployments []*appsv1.Deployment) ([]MissingHostKey, error) {
	uuids := map[int]string{}
	for _, d := range deployments {
		if !KeyInMons(d) {
			continue
		}
		if record, ok := osdspec.RookRecord(d); ok {
			uuids[record.ID] = record.UUID
		}
	}
	if len(uuids) == 0 {
		return nil, nil
	}

	recent := ceph.Recently(commander)
	keys, err := config.RecentKeys(ctx, recent, "dm-crypt/")
	if err != nil {
		return nil, err
	}
	entities, err := auth.Recent(ctx, recent)
	if err != nil {
		return nil, err
	}
	osdMap, err := cephosd.Recent(ctx, recent)
	if err != nil {
		return nil, err
	}

	users := sets.New[string]()
	for _, e := range entities {
		users.Insert(e.Name)
	}

	var missing []MissingHostKey
	for _, osd := range osdMap.OSDs {
		uuid, encrypted := uuids[osd.ID]
		key := "dm-crypt/osd/" + uuid + "/luks"
		lockbox := "client.osd-lockbox." + uuid

		switch {
		case !encrypted || osd.UUID != uuid || osd.Destroyed():
			continue // Ceph removes the key of an OSD that is destroyed
		case keys[key] == "":
			missing = append(missing, MissingHostKey{ID: osd.ID, Lacks: "the key " + key})
		case !users.Has(lockbox):
			missing = append(missing, MissingHostKey{ID: osd.ID, Lacks: "the user " + lockbox})
		}
	}
	return missing, nil
}

// KeysInDoubt names the OSDs that Ceph needs, and that might not open their volumes again after a stop. It is for stops
// that make no Request, such as the stop of the whole cluster.
func (b Budget) KeysInDoubt(ctx context.Context) ([]string, error) {
	state, err := b.readKubernetes(ctx, names.OSD, b.Cache)
	if err != nil {
		return nil, err
	}

	// A cluster whose keys are all known to be good needs no answer about its OSDs from Ceph.
	if err := state.readKeys(ctx); err != nil {
		return nil, err
	}
	if len(state.keyMissing)+len(state.keyUntested) == 0 {
		return nil, nil
	}

	if err := state.readOSDs(ctx); err != nil {
		return nil, err
	}
	return namesOf(where(state.daemons, func(d daemon) bool { return d.keyInDoubt })), nil
}

// KeyRefusal returns why all OSDs must not stop at once, or nil. It also refuses if the keys cannot be checked.
func (b Budget) KeyRefusal(ctx context.Context) *kit.Wait {
	inDoubt, err := b.KeysInDoubt(ctx)
	if err == nil {
		return KeysLost(inDoubt)
	}
	return &kit.Wait{
		Reason:   ReasonKey,
		Message:  "cannot check that the encrypted OSDs could start again: " + err.Error(),
		Remedy:   advice.Do("keep the OSDs and their nodes running, and bring the mons back first"),
		Severity: cephv1.Blocked,
		For:      keyPoll,
	}
}

// KeysLost returns the wait for the result of KeysInDoubt, or nil if that is empty.
func KeysLost(inDoubt []string) *kit.Wait {
	if len(inDoubt) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason:   ReasonKey,
		Message:  "the data of " + kit.Few(inDoubt) + " is readable only while they run, and would be lost unless their encryption keys come back",
		Remedy:   advice.Do("keep these OSDs and their nodes running, and bring the keys back first"),
		Severity: cephv1.Blocked,
		For:      keyPoll,
	}
}

// readKeys fills keyMissing and keyUntested.
func (s *State) readKeys(ctx context.Context) error {
	// An OSD on a host has its key in the mons.
	missing, err := MissingHostKeys(ctx, s.budget.Ceph, slices.Collect(maps.Values(s.deployments)))
	if err != nil {
		return fmt.Errorf("reading the encryption keys in the mons: %w", err)
	}
	for _, key := range missing {
		s.keyMissing.Insert(osdspec.Name(key.ID))
	}

	// An OSD on a PVC has a Secret that records the state of its key.
	var available, untested sets.Set[string]
	for name, deployment := range s.deployments {
		pvc := osdkey.Needed(deployment.Labels)
		if pvc == "" {
			continue
		}

		// The states of the keys are read once, and only if an OSD is encrypted.
		if available == nil {
			var err error
			available, untested, err = s.budget.readKeyStates(ctx)
			if err != nil {
				return fmt.Errorf("reading the state of the encryption keys: %w", err)
			}
		}

		if !available.Has(pvc) {
			s.keyMissing.Insert(name)
		} else if untested.Has(pvc) {
			s.keyUntested.Insert(name)
		}
	}
	return nil
}

// readKeyStates returns the PVCs whose key is available, and those whose key is untested.
func (b Budget) readKeyStates(ctx context.Context) (available, untested sets.Set[string], err error) {
	available, err = osdkey.Available(ctx, b.Cache, b.Cluster.Namespace)
	if err != nil {
		return nil, nil, err
	}
	untested, err = osdkey.Untested(ctx, b.Cache, b.Cluster.Namespace, b.Now)
	return available, untested, err
}
