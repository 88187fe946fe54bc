package bucket

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// confirmPurge is the word with which the user confirms the deletion of data.
const confirmPurge = "yes-really-delete"

// Purge makes the operator delete a kept bucket now, even one with the policy Retain. name is the name of its record, and
// confirm the value of --confirm, or "" to prompt.
func Purge(ctx context.Context, p *plugin.Plugin, target plugin.Target, name, confirm string) (none plugin.Outcome, _ error) {
	record, err := find(ctx, p, target, "purge", name)
	if err != nil {
		return none, err
	}
	return purge(ctx, p, []keptbuckets.Record{record}, confirm, func(r keptbuckets.Record) {
		r.Spec.ReclaimPolicy = new(corev1.PersistentVolumeReclaimDelete)
		r.BeginPurge()
	})
}

// PurgeAll ends the retention of all kept buckets now, as their expiry would. So those with the policy Retain stay.
func PurgeAll(ctx context.Context, p *plugin.Plugin, target plugin.Target, confirm string) (none plugin.Outcome, _ error) {
	records, err := read(ctx, p, target)
	if err != nil {
		return none, err
	}
	if len(records) == 0 {
		return plugin.Done("No bucket is kept."), nil
	}
	return purge(ctx, p, records, confirm, keptbuckets.Record.BeginPurge)
}

// purge shows what a change of the records destroys, asks for the confirmation, and makes the change.
func purge(
	ctx context.Context, p *plugin.Plugin, records []keptbuckets.Record, confirm string, change func(keptbuckets.Record),
) (none plugin.Outcome, _ error) {
	var lines []string
	var doomed []keptbuckets.Record
	for _, record := range records {
		changed := keptbuckets.Record{ObjectBucket: record.DeepCopy()}
		change(changed)
		if changed.Retained() {
			lines = append(lines, record.Name+": only the record goes, and the policy Retain leaves "+describe(record))
			continue
		}

		sites, err := describeSites(ctx, p, record)
		if err != nil {
			return none, err
		}
		lines = append(lines, record.Name+": deletes "+describe(record)+sites)
		doomed = append(doomed, record)
	}

	if err := checkUnused(ctx, p, doomed); err != nil {
		return none, err
	}
	if err := display.WriteLines(cmp.Or(p.Err, p.Out), strings.Join(lines, "\n")); err != nil {
		return none, err
	}
	if err := p.Confirm(fmt.Sprintf("%d bucket(s) will be deleted with all their objects", len(doomed)), confirmPurge, confirm); err != nil {
		return none, err
	}

	// The prompt may have been open for long, and a claim may have asked for a bucket meanwhile.
	if err := checkUnused(ctx, p, doomed); err != nil {
		return none, err
	}
	for _, record := range records {
		// The operator keeps changing the record of a purge that is under way.
		if record.Purging() && !record.Retained() {
			continue
		}
		if err := patch(ctx, p, record, change); err != nil {
			return none, err
		}
	}
	return plugin.Done("The operator deletes %d bucket(s). To see what is left, run `kubectl castellan bucket ls`", len(doomed)), nil
}

// describeSites returns the end of a sentence that says where else the deletion of a bucket takes effect.
func describeSites(ctx context.Context, p *plugin.Plugin, record keptbuckets.Record) (string, error) {
	const unknown = ", and in every zone that replicates it"
	if record.Store().Name == "" {
		return unknown, nil // its StorageClass has only an endpoint
	}

	store, err := kube.Lookup[cephv1.CephObjectStore](ctx, p.Client, record.Store())
	switch {
	case err != nil:
		return "", plugin.Explain(err, "reading CephObjectStore "+record.Store().String())
	case store == nil || store.Spec.IsExternal():
		return unknown, nil
	case store.Spec.IsMultisite():
		return ", and at every other site that replicates zone " + store.Spec.Zone.Name, nil
	}
	return "", nil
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
	before := record.DeepCopy()
	change(record)

	err := p.Client.Patch(ctx, record.ObjectBucket, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	if apierrors.IsConflict(err) {
		return fmt.Errorf("%s has changed meanwhile: run the command again", record.Name)
	}
	if err != nil {
		return plugin.Explain(err, "changing ObjectBucket "+record.Name)
	}
	return nil
}
