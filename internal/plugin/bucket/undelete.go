package bucket

import (
	"context"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// Undelete gives a kept bucket to a claim that is pending, or that it creates with the settings of the deleted one. name is
// the name of the bucket's record. to is NAME or NAMESPACE/NAME of the claim, or "" for the deleted one.
func Undelete(ctx context.Context, p *plugin.Plugin, target plugin.Target, name, to string) (none plugin.Outcome, _ error) {
	record, err := find(ctx, p, target, "undelete", name)
	if err != nil {
		return none, err
	}
	if record.Purging() {
		return none, fmt.Errorf("the retention of %s has ended, so bucket %s cannot be given back", name, record.Bucket())
	}

	key := plugin.Recipient(to, record.Claim())
	if !names.ValidKey(key) {
		return none, fmt.Errorf("--to %s: expected NAME or NAMESPACE/NAME", to)
	}

	// The claim comes first, because the bucket does not expire while a claim names it.
	claim := &bucketv1alpha1.ObjectBucketClaim{Namespace: key.Namespace, Name: key.Name}
	if _, err := controllerutil.CreateOrUpdate(ctx, p.Client, claim, func() error { return askFor(record, claim) }); err != nil {
		return none, plugin.Explain(err, "giving the bucket to ObjectBucketClaim "+key.String())
	}

	// Any claim of the record's namespace gets the bucket by naming it, and may have it already.
	if key.Namespace != record.Claim().Namespace {
		if err := patch(ctx, p, record, func(r keptbuckets.Record) { r.KeepFor(key) }); err != nil {
			return none, err
		}
	}

	err = p.Await(ctx, func(ctx context.Context) (string, error) {
		if err := p.Client.Get(ctx, key, claim); err != nil {
			return "", err
		}
		if claim.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound {
			return "", nil
		}
		ready := ptr.Deref(meta.FindStatusCondition(claim.Status.Conditions, names.ConditionReady), metav1.Condition{Message: "it has no status yet"})
		return "ObjectBucketClaim " + key.String() + " to be bound: " + ready.Message, nil
	})
	if err != nil {
		return none, err
	}
	return plugin.Done("ObjectBucketClaim %s has bucket %s. Restart the pods that use it, so that they read its Secret.", key, record.Bucket()), nil
}

// askFor makes a new or pending claim name the kept bucket.
func askFor(record keptbuckets.Record, claim *bucketv1alpha1.ObjectBucketClaim) error {
	if claim.ResourceVersion == "" {
		claim.Spec.StorageClassName = record.Spec.StorageClassName
		claim.Spec.AdditionalConfig = record.Spec.Endpoint.AdditionalConfig
	}

	switch {
	case claim.DeletionTimestamp != nil:
		return errors.New("it is being deleted: wait until it is gone")
	case claim.Spec.BucketName != "" && claim.Spec.BucketName != record.Bucket():
		return fmt.Errorf("it has another bucket, %s: choose another claim with --to, or delete that one first, which keeps its objects too",
			claim.Spec.BucketName)
	// Another class may lead to another store, in which the claim would get a new, empty bucket of that name.
	case claim.Spec.StorageClassName != record.Spec.StorageClassName:
		return fmt.Errorf("it has another StorageClass: set its spec.storageClassName to %s", record.Spec.StorageClassName)
	}
	claim.Spec.BucketName = record.Bucket()
	return nil
}
