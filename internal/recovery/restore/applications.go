package restore

import (
	"context"
	"errors"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// stepApplications follows the repair of the mons in a restore with a backup. From there on, the operator can take over.
const stepApplications = "applications"

// maxMissing limits restoreRecord.Missing, so that the record fits in a ConfigMap.
const maxMissing = 3000

// createApplications creates the objects of applications, and records those that it could not create. A later run tries
// only the recorded objects, so it does not bring back one that the user has deleted in the meantime.
func (r *run) createApplications(ctx context.Context) error {
	// A continued restore has not read the disks, so the hosts' new names come from the saved state.
	r.plan.Nodes = r.Hosts
	_, groups, err := r.plan.Split()
	if err != nil {
		return err
	}

	all := slices.Concat(groups...)
	live, obstacles, err := r.readExisting(ctx, all)
	if err != nil {
		return err
	}

	uids := liveUIDs(all, live)

	missing := sets.New(r.record.Missing...)
	onlyMissing := missing.Len() > 0

	// A refused object does not stop the others, so that one namespace's quota or policy does not keep all applications down.
	r.refused = map[string]error{}
	for _, group := range groups {
		var ready []*unstructured.Unstructured
		for _, obj := range group {
			name := plan.Describe(obj)
			if onlyMissing && !missing.Has(name) {
				continue
			}
			if err := obstacles[name]; err != nil {
				r.refused[name] = err
				continue
			}
			if err := r.checkOwnersCreated(obj); err != nil {
				r.refused[name] = err
				continue
			}
			ready = append(ready, obj)
		}

		maps.Copy(r.refused, r.createGroup(ctx, ready, uids))

		for _, obj := range group {
			// A bucket claim without its ObjectBucket would get a new, empty bucket. A PVC, in contrast, waits for the volume that it names.
			if obj.GetKind() == "ObjectBucket" && r.refused[plan.Describe(obj)] != nil {
				obstacles[plan.ClaimOf(obj)] = errors.New("it needs " + plan.Describe(obj))
			}
		}
	}

	r.record.Incomplete = len(r.refused) > 0
	r.record.Missing = slices.Sorted(maps.Keys(r.refused))

	// An empty list makes the next run try every object, so none is forgotten.
	if len(r.refused) > maxMissing {
		r.record.Missing = nil
	}
	return r.saveRecord(ctx)
}

// liveUIDs maps the UIDs of saved objects to those of the live ones with their names.
func liveUIDs(saved, live []*unstructured.Unstructured) map[types.UID]types.UID {
	byName := map[string]types.UID{}
	for _, obj := range live {
		byName[plan.Describe(obj)] = obj.GetUID()
	}

	uids := map[types.UID]types.UID{}
	for _, obj := range saved {
		uids[obj.GetUID()] = byName[plan.Describe(obj)]
	}
	return uids
}

// checkOwnersCreated fails if an owner of o was refused. This keeps credentials from being published without their bucket claim or user.
func (r *run) checkOwnersCreated(o *unstructured.Unstructured) error {
	for _, ref := range o.GetOwnerReferences() {
		if owner := ref.Kind + " " + o.GetNamespace() + "/" + ref.Name; r.refused[owner] != nil {
			return errors.New("it needs " + owner)
		}
	}
	return nil
}
