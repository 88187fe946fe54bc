package rgwuser

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file decides which S3 keys a user has, and which of them its Secret publishes. A rotation has three steps: add the new
// key, publish it, and remove the old keys after the overlap, which gives applications time to switch.

// ReasonAdminLacksCapability is the reason of the wait for a provider that has to grant the store's admin user a capability.
const ReasonAdminLacksCapability = "AdminUserLacksCapability"

// Credentials is the observed state of a user's keys and of the Secret that publishes one of them.
type Credentials struct {
	User *admin.User
	// Published is the Secret as the API server has it now, or nil if it does not exist.
	Published *corev1.Secret
	// AccessField and SecretField are the entries of the Secret that hold the access key and the secret key.
	AccessField, SecretField string
	// Supplied are the keys from spec.keys. If there are any, they replace all other keys.
	Supplied []rgw.Key
	// ProviderOwnsAdmin means that the store's admin user belongs to the provider of an external store or cluster.
	ProviderOwnsAdmin bool
	// Preferred, if set, is the one of the user's keys to publish.
	Preferred *rgw.Key
	// Exclusive removes all keys but the published one.
	Exclusive bool
	// Generated means that the operator has created all keys of the user, and only for this Secret or its predecessor.
	Generated bool
	// Annotations are those of the user's resource or claim. names.RotateKeyAnnotation requests a rotation.
	Annotations map[string]string
	// Overlap is spec.keyOverlap: how long the old keys stay valid after a rotation. It defaults to one hour.
	Overlap string
	Now     time.Time
}

// Plan creates the desired keys that the user lacks. Once none is missing, it writes the first one into secret, applies
// secret, and then removes the surplus keys that are due. settled means that no key changes.
func (c Credentials) Plan(secret *corev1.Secret) (plan kit.Plan, settled bool) {
	overlap, err := time.ParseDuration(cmp.Or(c.Overlap, "1h"))
	if err != nil || overlap < 0 {
		return kit.Plan{Err: kit.Terminal("spec.keyOverlap", "must be a duration such as 10m or 24h")}, false
	}

	have := objectstore.Keys(c.User)
	old := ptr.Deref(c.Published, corev1.Secret{})
	if len(c.Supplied) == 0 {
		// The key that Revoke leaves is never published, because it would outlast the next revocation.
		have = slices.DeleteFunc(have, func(key rgw.Key) bool { return key.Access.Equal(revocationKey(c.User).Access) })
	}
	publishedKey := string(old.Data[c.AccessField])

	// Several keys without a Secret mean that the Secret was lost during a rotation, as when a claim is renamed. Nothing says
	// which key was to be revoked, so all are, and the next reconcile creates a new one.
	if c.Generated && publishedKey == "" && len(have) > 1 && !c.rotating() {
		return kit.Plan{Do: Revoke(c.User)}, false
	}

	want := c.desiredKeys(have, publishedKey)
	plan.Do = c.addKeys(want)
	if len(plan.Do) > 0 {
		return plan, false
	}

	key := find(have, want[0].Access.Reveal())
	surplus := c.removeKeys(want)
	secret.Data[c.AccessField] = []byte(key.Access.Reveal())
	secret.Data[c.SecretField] = []byte(key.Secret.Reveal())
	plan.Do = []kit.Action{kit.ApplyOver(secret, c.Published)}

	// Surplus keys are removed at once only if the keys are supplied or exclusive. Otherwise they stay until the end of a
	// rotation, because an administrator may have added them by hand.
	revoke := len(c.Supplied) > 0 || c.Exclusive
	since, err := time.Parse(time.RFC3339, old.Annotations[names.KeyRotatedAtAnnotation])
	overlapRecorded := err == nil
	secretChanges := publishedKey != key.Access.Reveal()

	// Once the Secret records the overlap, the rotation is finished even if a sync has removed the request for it.
	overlapUnderWay := overlapRecorded && !secretChanges && len(c.Supplied) == 0
	rotationBegins := c.rotating() && secretChanges
	if len(surplus) > 0 && (overlapUnderWay || rotationBegins) {
		if secretChanges {
			since = c.Now
		}
		secret.Annotations = map[string]string{names.KeyRotatedAtAnnotation: since.UTC().Format(time.RFC3339)}
		left := overlap - c.Now.Sub(since)
		overlapOver := !secretChanges && left <= 0
		revoke = revoke || overlapOver
		plan.Next = min(max(left, time.Second), time.Minute)
	}

	if revoke {
		plan.Do = append(plan.Do, surplus...)
	}
	return plan, len(plan.Do) == 1 // only the Secret is applied
}

// rotating reports whether the annotations request a rotation. Supplied keys are never rotated.
func (c Credentials) rotating() bool {
	return len(c.Supplied) == 0 && c.Annotations[names.RotateKeyAnnotation] != ""
}

// desiredKeys returns the keys that the user must have. The first one is to be published. publishedKey is the access key
// that the Secret has now.
func (c Credentials) desiredKeys(have []rgw.Key, publishedKey string) []rgw.Key {
	current := cmp.Or(c.Preferred, find(have, publishedKey))
	switch {
	case len(c.Supplied) > 0:
		return c.Supplied
	case c.rotating():
		return []rgw.Key{rotationKey(c.User, c.Annotations)}
	case current != nil:
		return []rgw.Key{*current}
	case len(have) > 0:
		return have[:1]
	}
	return []rgw.Key{{}} // for a zero key, the gateway generates one
}

// Revoke replaces a user's keys with one that is never published. The operator needs that key to
// grant access to the user's buckets.
func Revoke(u *admin.User) []kit.Action {
	want := []rgw.Key{revocationKey(u)}
	c := Credentials{User: u}
	return append(c.addKeys(want), c.removeKeys(want)...)
}

// revocationKey returns the key that Revoke leaves, without its secret.
func revocationKey(u *admin.User) rgw.Key { return derivedKey(u.ID, "revoke") }

// RotatedKey returns the key that the annotations of a user's resource request, or nil if the user
// does not have it.
func RotatedKey(u *admin.User, annotations map[string]string) *rgw.Key {
	return find(objectstore.Keys(u), rotationKey(u, annotations).Access.Reveal())
}

// rotationKey returns the key that the rotation annotation requests, without its secret. Each value names another key.
func rotationKey(u *admin.User, annotations map[string]string) rgw.Key {
	return derivedKey(u.ID, "rotate "+annotations[names.RotateKeyAnnotation])
}

// derivedKey returns a key whose access key is a hash of its arguments, so that a retry finds the key and creates no second
// one. The gateway generates the secret.
func derivedKey(user, purpose string) rgw.Key {
	return rgw.Key{Access: ceph.NewSecret(strings.ToUpper(names.Hash(user + " " + purpose)[:20]))}
}

func find(keys []rgw.Key, accessKey string) *rgw.Key {
	if i := slices.IndexFunc(keys, func(k rgw.Key) bool { return k.Access.Reveal() == accessKey }); i >= 0 {
		return &keys[i]
	}
	return nil
}

// addKeys returns the actions that create the keys which the user lacks, or has with another secret. A key without a
// secret gets a generated one.
func (c Credentials) addKeys(want []rgw.Key) (do []kit.Action) {
	for _, key := range want {
		have := find(objectstore.Keys(c.User), key.Access.Reveal())
		switch {
		case key.Secret.IsZero() && have == nil:
			do = append(do, generateKey(c.User.ID, key))
		case !key.Secret.IsZero() && (have == nil || !have.Equal(key)):
			do = append(do, c.supplyKey(key))
		}
	}
	return do
}

// generateKey returns the action that creates a key whose secret the gateway chooses, as well as its access key if that is zero.
func generateKey(user string, key rgw.Key) kit.Action {
	return objectstore.Change{What: "setting a key of user " + user, Run: func(ctx context.Context, store *objectstore.Store) error {
		_, err := store.Admin.CreateKey(ctx, admin.UserKeySpec{UID: user, KeyType: "s3", AccessKey: key.Access.Reveal(), GenerateKey: new(true)})
		return err
	}}
}

// supplyKey returns the action that stores a key from spec.keys, without putting its secret into a URL.
func (c Credentials) supplyKey(key rgw.Key) kit.Action {
	set := objectstore.Change{What: "setting a key of user " + c.User.ID, Run: func(ctx context.Context, store *objectstore.Store) error {
		return store.As(store.AdminKey()).SetUserKey(ctx, c.User.ID, key)
	}}

	return objectstore.Change{What: set.What, Run: func(ctx context.Context, store *objectstore.Store) error {
		// The admin user gets this capability only in a store that needs it. A secondary zone forwards the grant.
		if !c.ProviderOwnsAdmin {
			if _, err := store.Admin.AddUserCap(ctx, objectstore.AdminUser, "metadata=*"); err != nil {
				return err
			}
		}

		err := set.InMasterFirst().Run(ctx, store)
		if objectstore.HasCode(err, "AccessDenied") {
			return kit.Waiting(kit.Wait{Reason: ReasonAdminLacksCapability, Severity: cephv1.Blocked, For: time.Minute,
				Message: "spec.keys: the store's admin user may not write metadata, which keeps a secret key out of the gateway's log",
				Remedy:  advice.Do("have the store's provider give that user the capabilities metadata=* and zone=read")})
		}
		return err
	}}
}

// removeKeys returns the actions that remove the user's keys other than those in keep.
func (c Credentials) removeKeys(keep []rgw.Key) (do []kit.Action) {
	for _, key := range objectstore.Keys(c.User) {
		if find(keep, key.Access.Reveal()) != nil {
			continue
		}

		remove := objectstore.Change{What: "removing a key of user " + c.User.ID, Run: func(ctx context.Context, store *objectstore.Store) error {
			// Only one of two zones may have the key. The code for a missing key cannot be ignored, because it also rejects the admin's key.
			user, err := store.User(ctx, c.User.ID)
			if find(objectstore.Keys(user), key.Access.Reveal()) == nil {
				return err
			}
			return store.Admin.RemoveKey(ctx, admin.UserKeySpec{UID: c.User.ID, KeyType: "s3", AccessKey: key.Access.Reveal()})
		}}
		// Supplied keys are set in the master zone, whose next change would bring back a key that is removed only here.
		if len(c.Supplied) > 0 {
			remove = remove.InMasterFirst()
		}
		do = append(do, remove)
	}
	return do
}

// Taken reports whether an access key belongs to another user than u, which may be nil.
func Taken(ctx context.Context, store *objectstore.Store, u *admin.User, key rgw.Key) (bool, error) {
	if find(objectstore.Keys(u), key.Access.Reveal()) != nil {
		return false, nil
	}
	_, err := store.Admin.GetUser(ctx, admin.User{Keys: []admin.UserKeySpec{{AccessKey: key.Access.Reveal()}}})
	return err == nil, objectstore.Ignore(err, "InvalidArgument", "InvalidAccessKeyId", "NoSuchUser")
}
