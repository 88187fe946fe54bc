// Package rgwuser plans what the RGW users of CephObjectStoreUsers, accounts and bucket claims have
// in common: their names, quotas and keys.
package rgwuser

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// Workers is the concurrency per namespace. It leaves workers free while three stores hang.
const Workers = 4 * objectstore.MaxRequests

// PollGap is the kit.Options.PollGap of the kinds that live in a gateway. Up to 1,500 objects of a kind are
// checked every five minutes, and more take longer.
const PollGap = 200 * time.Millisecond

// Internal reports whether Ceph or the operator uses a user for itself. u is nil if the user does
// not exist. The admin user of an external store can have any name.
func Internal(store *objectstore.Store, id string, u *admin.User) bool {
	return refusal.IsInternalUser(id) || find(objectstore.Keys(u), store.Admin.AccessKey) != nil
}

// Create creates a user. It gets a generated key unless user.GenerateKey is false.
func Create(user admin.User) kit.Action {
	return objectstore.Change{What: "creating user " + user.ID, Run: func(ctx context.Context, store *objectstore.Store) error {
		return verbatim(user.DisplayName, func(name string) (bool, error) {
			request := user
			request.DisplayName = name
			_, err := store.Admin.CreateUser(ctx, request)
			// A user can be created only once, so any success counts as stored. The next reconcile corrects the name.
			return err == nil, err
		})
	}}
}

// Modify sets the fields of a user that are set in user.
func Modify(user admin.User) kit.Action {
	return objectstore.Change{What: "updating user " + user.ID, Run: func(ctx context.Context, store *objectstore.Store) error {
		return verbatim(user.DisplayName, func(name string) (bool, error) {
			request := user
			request.DisplayName = name
			stored, err := store.Admin.ModifyUser(ctx, request)
			return stored.DisplayName == user.DisplayName, err
		})
	}}
}

// verbatim gets a value that may contain '+' or '%' stored unchanged. Ceph 20.2.4 decodes the parameters of Admin Ops requests
// twice, so such a value is first sent escaped. If send reports that the gateway has not stored the intended value, it is sent
// again as it is.
func verbatim(value string, send func(string) (stored bool, err error)) error {
	escaped := strings.NewReplacer("%", "%25", "+", "%2B").Replace(value)
	if escaped != value {
		stored, err := send(escaped)
		if stored || objectstore.Ignore(err, "InvalidArgument") != nil {
			return err
		}
	}

	_, err := send(value)
	return err
}

// Remove deletes a user. The gateway refuses if it owns a bucket.
func Remove(id string) kit.Action {
	return objectstore.Change{What: "deleting user " + id, Run: func(ctx context.Context, s *objectstore.Store) error {
		return objectstore.Ignore(s.Admin.RemoveUser(ctx, admin.User{ID: id}), "NoSuchUser")
	}}
}

// Unlimited is the value of a limit that is not set.
const Unlimited = -1

// Quota limits a user or a bucket.
type Quota struct{ Bytes, Objects int64 }

// QuotaOf returns the limits that are in force.
func QuotaOf(q admin.QuotaSpec) Quota {
	if !ptr.Deref(q.Enabled, false) {
		return Quota{Unlimited, Unlimited}
	}
	return Quota{max(Unlimited, ptr.Deref(q.MaxSize, Unlimited)), max(Unlimited, ptr.Deref(q.MaxObjects, Unlimited))}
}

// Set returns the action, if any is needed, that replaces the quota of a user or, if bucket is
// given, of that bucket.
func (q Quota) Set(have admin.QuotaSpec, user, bucket string) []kit.Action {
	if q == QuotaOf(have) {
		return nil
	}

	want := admin.QuotaSpec{UID: user, Bucket: bucket, Enabled: new(q != Quota{Unlimited, Unlimited}), MaxSize: &q.Bytes, MaxObjects: &q.Objects}
	run := func(ctx context.Context, store *objectstore.Store) error {
		if bucket != "" {
			return store.Admin.SetIndividualBucketQuota(ctx, want)
		}
		return store.Admin.SetUserQuota(ctx, want)
	}
	return []kit.Action{objectstore.Change{What: "setting the quota of " + cmp.Or(bucket, user), Run: run}}
}

// MayOverwrite reports whether an existing Secret or ConfigMap was written for owner. The label
// identifies one that was restored from a backup without its owner reference.
func MayOverwrite(existing, owner kit.Object, label string) bool {
	if ref := metav1.GetControllerOfNoCopy(existing); ref != nil {
		return ref.Kind == kit.KindOf(owner) && ref.Name == owner.GetName()
	}
	return existing.GetLabels()[label] != ""
}
