package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/progress"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// Purge makes the operator delete a kept bucket now, even one with the policy Retain. name is the name of its record, and
// confirm the value of --confirm, or "" to prompt.
func Purge(ctx context.Context, p *plugin.Plugin, target plugin.Target, name, confirm string) (none plugin.Outcome, _ error) {
	record, err := find(ctx, p, target, "purge", name)
	if err != nil {
		return none, err
	}
	if err := kit.CheckDestruction(record.ObjectBucket); err != nil {
		return none, err
	}
	return purge(ctx, p, []keptbuckets.Record{record}, confirm, overrideRetain)
}

// PurgeAll ends the retention of all kept buckets now, as their expiry would. So those with the policy Retain stay.
func PurgeAll(ctx context.Context, p *plugin.Plugin, target plugin.Target, confirm string) (none plugin.Outcome, _ error) {
	records, err := read(ctx, p, target)
	if err != nil {
		return none, err
	}

	// An unknown key may be a tenant's, so it holds only its own bucket. The command fails after it has done the rest.
	var held error
	records = slices.DeleteFunc(records, func(record keptbuckets.Record) bool {
		err := kit.CheckDestruction(record.ObjectBucket)
		held = errors.Join(held, err)
		return err != nil
	})
	if len(records) == 0 {
		return plugin.Done("No bucket is kept."), held
	}

	outcome, err := purge(ctx, p, records, confirm, respectRetain)
	return outcome, errors.Join(err, held)
}

// Arguments of purge.
const (
	respectRetain  = false
	overrideRetain = true
)

// purge shows what the end of the records' retention destroys, asks for the confirmation, and ends it.
func purge(ctx context.Context, p *plugin.Plugin, records []keptbuckets.Record, confirm string, evenIfRetained bool) (none plugin.Outcome, _ error) {
	var lines []string
	var doomed []keptbuckets.Record
	shown := p.ShowProgress(ctx, "Read %d of %d kept buckets")
	for i, record := range records {
		progress.Report(shown, progress.Count{Done: i, Total: len(records)})
		store, err := findStore(ctx, p, record)
		if err != nil {
			return none, err
		}

		switch {
		case record.Retained() && !evenIfRetained:
			lines = append(lines, record.Name+": only the record goes, and the policy Retain leaves "+describe(record))
		case store == nil && record.Endpoint() == "":
			lines = append(lines, record.Name+": only the record goes, because the store is gone; any pools or zones that remain keep "+describe(record))
		default:
			lines = append(lines, record.Name+": deletes "+describe(record)+describeSites(store))
			doomed = append(doomed, record)
		}
	}

	if err := checkUnused(ctx, p, doomed); err != nil {
		return none, err
	}
	if err := display.WriteLines(cmp.Or(p.Err, p.Out), strings.Join(lines, "\n")); err != nil {
		return none, err
	}
	if err := p.Confirm(fmt.Sprintf("%d bucket(s) will be deleted with all their objects", len(doomed)), plugin.ConfirmDelete, confirm); err != nil {
		return none, err
	}

	// The prompt may have been open for long, and a claim may have asked for a bucket meanwhile.
	if err := checkUnused(ctx, p, doomed); err != nil {
		return none, err
	}
	shown = p.ShowProgress(ctx, "Handed %d of %d buckets to the operator")
	for i, record := range records {
		progress.Report(shown, progress.Count{Done: i, Total: len(records)})

		// The policy holds the operator to what was confirmed, even if a store that was gone is created again.
		policy := corev1.PersistentVolumeReclaimRetain
		if slices.Contains(doomed, record) {
			policy = corev1.PersistentVolumeReclaimDelete
		}

		// The operator keeps changing the record of a purge that is under way.
		if record.Purging() && ptr.Equal(record.Spec.ReclaimPolicy, &policy) {
			continue
		}
		err := patch(ctx, p, record, func(r keptbuckets.Record) {
			r.Spec.ReclaimPolicy = &policy
			r.BeginPurge()
		})
		if err != nil {
			return none, err
		}
	}
	return plugin.Done("The operator deletes %d bucket(s). To see what is left, run `kubectl castellan bucket ls`", len(doomed)), nil
}

// findStore returns the store of a kept bucket, or nil if it has none.
func findStore(ctx context.Context, p *plugin.Plugin, record keptbuckets.Record) (*cephv1.CephObjectStore, error) {
	if record.Store().Name == "" {
		return nil, nil // its StorageClass has only an endpoint
	}
	store, err := kube.Lookup[cephv1.CephObjectStore](ctx, p.Client, record.Store())
	return store, plugin.Explain(err, "reading CephObjectStore "+record.Store().String())
}

// describeSites returns the end of a sentence that says where else the deletion of a bucket takes effect. store may be nil.
func describeSites(store *cephv1.CephObjectStore) string {
	switch {
	case store == nil || store.Spec.IsExternal():
		return ", and in every zone that replicates it"
	case !store.Spec.IsMultisite():
		return ""
	}

	sites := ", and at every other site that replicates zone " + store.Spec.Zone.Name
	if store.DeletionTimestamp != nil {
		sites += "; but if the store is the last one of a secondary zone, only the record goes"
	}
	return sites
}

// checkUnused fails if a claim uses one of the buckets, or waits for it. An expiry makes the same check.
func checkUnused(ctx context.Context, p *plugin.Plugin, records []keptbuckets.Record) error {
	claims, err := keptbuckets.ReadClaims(ctx, p.Client)
	if err != nil {
		return plugin.Explain(err, "looking for the claims that use kept buckets")
	}

	for _, record := range records {
		users, err := claims.Users(ctx, record)
		if err != nil {
			return err
		}
		if len(users) > 0 {
			return fmt.Errorf("nothing was purged, because %s (bucket %s) is used or asked for by ObjectBucketClaim %s: "+
				"if they do not need its objects, delete them first", record.Name, record.Bucket(), kit.Few(users))
		}
	}
	return nil
}

// patch changes a record. It fails if the record has changed since it was read, because a claim may be taking the bucket over.
func patch(ctx context.Context, p *plugin.Plugin, record keptbuckets.Record, change func(keptbuckets.Record)) error {
	err := cli.Patch(ctx, p.Client, record.ObjectBucket, func(*bucketv1alpha1.ObjectBucket) { change(record) })
	if apierrors.IsConflict(err) {
		return fmt.Errorf("%s has changed meanwhile: run the command again", record.Name)
	}
	return plugin.Explain(err, "changing ObjectBucket "+record.Name)
}
