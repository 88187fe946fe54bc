package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// markerDomain ends the email address that says which object an RGW user was created for. RGW names
// have no namespace, and unlike a status, the address is written atomically with the user.
const markerDomain = ".castellan.invalid"

func markerEmail(u *cephv1.CephObjectStoreUser) string {
	return u.Name + "@" + u.Namespace + markerDomain
}

func statusOf(u *cephv1.CephObjectStoreUser) cephv1.ObjectStoreUserStatus {
	return ptr.Deref(u.Status, cephv1.ObjectStoreUserStatus{})
}

func storeOf(u *cephv1.CephObjectStoreUser) kit.Key {
	store, _ := child.StoreOfUser(u)
	return store
}

// established reports whether the status shows that the object has had an RGW user.
func established(u *cephv1.CephObjectStoreUser) bool {
	_, ok := child.StoreOfUser(u)
	return ok
}

type users struct {
	base[*cephv1.CephObjectStoreUser]
}

// Define returns the controller of CephObjectStoreUsers.
func Define(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	c := users{base[*cephv1.CephObjectStoreUser]{reader, stores, storeOf}}
	options := c.options(&cephv1.CephObjectStoreUserList{})
	options.PlanWhileBlocked = true
	options.IndexByName = true
	return child.Define(reader, c, options)
}

// userState is the observed state of a CephObjectStoreUser. Through login, it has User, which is the RGW user, and Published,
// which is the Secret.
type userState struct {
	login
	// conflict is why the object cannot have the RGW user of its name.
	conflict string
	// awaitedElsewhere means that an object of the same name in another namespace waits for the RGW user, as after a move. It is read
	// only during a deletion.
	awaitedElsewhere bool
	// claims are the bucket claims that publish this user's key. They are read only during a deletion.
	claims []string
	// site is the realm, zone group and zone for the command in conflictRemedy. It is set only if the RGW user was created for
	// another namespace.
	site *rgw.Site
	// shared means that Rook gave the same RGW user to an object in another namespace.
	shared bool
	// account is the ID of the account that spec.accountRef names, or "".
	account string
	// zone is read only if the user's default placement has to change.
	zone zone
	// sources are the Secrets of spec.keys. keyError is a terminal error about them.
	sources  []cephv1.SecretReference
	keyError error
}

// New implements child.Controller.
func (users) New() *cephv1.CephObjectStoreUser { return &cephv1.CephObjectStoreUser{} }

// Observe implements child.Controller.
func (c users) Observe(ctx context.Context, user *cephv1.CephObjectStoreUser, cluster access.Cluster) (observed userState, err error) {
	if storeOf(user).Name == "" {
		return observed, nil
	}

	deleting := !user.DeletionTimestamp.IsZero()
	store, err := c.open(ctx, user, cluster)
	_, unusable := errors.AsType[*kit.WaitError](err)
	if unusable && deleting && !established(user) {
		return observed, nil // a store that never worked and its user would block each other's deletion
	}
	if objectstore.NotFound(err) {
		return observed, kit.Waiting(kit.Wait{
			Reason:   objectstore.ReasonNotFound,
			Severity: cephv1.Blocked,
			Message:  fmt.Sprintf("spec.store: CephObjectStore %s does not exist", storeOf(user)),
			Remedy:   advice.Do("create it, or correct spec.store and spec.clusterNamespace"),
		})
	}
	if errors.Is(err, errStoreGone) {
		return observed, nil
	}
	if err != nil {
		return observed, err
	}

	// A namespace that the store no longer allows can still delete its users.
	if err := child.AwaitAllowed(store.Object, user.Namespace, "spec.clusterNamespace"); err != nil && !deleting {
		return observed, err
	}

	if observed.login, err = c.observeLogin(ctx, user, store, user.Name, user.SecretName(), user.Spec.KeyOverlap); err != nil {
		return observed, err
	}
	observed.ProviderOwnsAdmin = store.Object.Spec.IsExternal() || cluster.External()
	if err := c.observeOwner(ctx, user, store, &observed); err != nil {
		return observed, err
	}
	if observed.conflict != "" {
		return observed, nil
	}

	if deleting {
		err = c.observeDeletion(ctx, user, store, &observed)
		return observed, err
	}

	if observed.account, err = c.observeAccount(ctx, user); err != nil {
		return observed, err
	}
	if !placementOf(ptr.Deref(observed.User, admin.User{})).satisfies(desiredPlacement(user)) {
		if observed.zone, err = readZone(ctx, store); err != nil {
			return observed, err
		}
	}

	err = c.observeKeys(ctx, user, store, &observed)
	if _, invalid := kit.AsTerminal(err); invalid {
		observed.keyError = err
		err = nil
	}
	return observed, err
}

// observeDeletion finds what keeps the RGW user from being deleted: its buckets, an object of the same name in another
// namespace, and bucket claims.
func (c users) observeDeletion(ctx context.Context, user *cephv1.CephObjectStoreUser, store *objectstore.Store, observed *userState) (err error) {
	if observed.User == nil {
		return nil
	}

	if observed.User.AccountID == "" { // otherwise the account owns the buckets
		if observed.buckets, err = store.Admin.ListUsersBuckets(ctx, user.Name); err != nil {
			return err
		}
	}

	namesakes, err := c.inStore(ctx, &cephv1.CephObjectStoreUserList{}, storeOf(user), client.MatchingFields{metav1.ObjectNameField: user.Name})
	if err != nil {
		return err
	}
	for _, other := range namesakes {
		// A namespace that the store does not allow could never get the user.
		allowed := refusal.Namespace(store.Object, other.Namespace, "") == nil
		if allowed && other.Namespace != user.Namespace && other.DeletionTimestamp == nil {
			observed.awaitedElsewhere = true
		}
	}

	// Bucket claims that name the user as their bucketOwner have its key.
	records, err := kube.List(ctx, c.reader.Live, &bucketv1alpha1.ObjectBucketList{})
	if kube.IgnoreUninstalled(err) != nil {
		return err
	}
	for i := range records.Items {
		ob := &records.Items[i]
		binding := objectstore.BindingOf(ob)
		ref := ob.Spec.ClaimRef
		if ref != nil && binding.User == user.Name && binding.Store == storeOf(user) {
			observed.claims = append(observed.claims, ref.Namespace+"/"+ref.Name)
		}
	}
	return nil
}

// conflictRemedy says what to do about s.conflict. The other namespace may be another tenant's, so only an administrator
// can tell a move from a theft.
func (s userState) conflictRemedy(user *cephv1.CephObjectStoreUser) advice.Remedy {
	rename := advice.Do("choose another name")
	if s.site == nil {
		return rename
	}

	const check = "or have an administrator check that the user and its buckets are this namespace's, and then "
	email := advice.Format("%s@%s"+markerDomain, user.Name, user.Namespace)
	if s.store.Spec.IsExternal() {
		return rename.Then(check+"set its email address at the provider to %s", email)
	}
	return rename.Then(check+"hand it over").Plugin(s.store.Namespace,
		"radosgw-admin user modify --rgw-realm=%s --rgw-zonegroup=%s --rgw-zone=%s --uid=%s --email=%s",
		s.site.Realm, s.site.Group, s.site.Zone, user.Name, email)
}

// observeOwner decides whether the RGW user is the object's. As with Rook, an object in the store's
// own namespace adopts a user that was created by hand, unless the store or its cluster belongs to someone else.
func (c users) observeOwner(ctx context.Context, user *cephv1.CephObjectStoreUser, store *objectstore.Store, observed *userState) (err error) {
	newWithReservedName := refusal.UserName(user.Name) != nil && !established(user)
	if rgwuser.Internal(store, user.Name, observed.User) || newWithReservedName {
		observed.conflict = "the name is reserved for users that the operator or Ceph creates"
		return nil
	}
	if observed.User == nil || observed.User.Email == markerEmail(user) {
		return nil
	}

	createdForAnother := strings.HasSuffix(observed.User.Email, markerDomain)
	mayAdopt := established(user) || (user.Namespace == store.Object.Namespace && !observed.ProviderOwnsAdmin)
	if createdForAnother || !mayAdopt {
		observed.conflict = "the store already has a user " + user.Name + " that was not created for this object"
		if createdForAnother {
			observed.site, err = bucketnames.SiteOf(ctx, c.reader.Cache, store.Object)
		}
		return err
	}

	// Rook gave one RGW user to all objects of its name, in any namespace. Only one of them manages it.
	all, err := c.inStore(ctx, &cephv1.CephObjectStoreUserList{}, storeOf(user), client.MatchingFields{metav1.ObjectNameField: user.Name})
	for _, other := range all {
		if other.Namespace == user.Namespace || !established(other) {
			continue
		}
		observed.shared = true
		if child.Precedes(other, user, true, established(user)) {
			observed.conflict = "user " + user.Name + " belongs to " + kit.Name(other)
		}
	}
	return err
}

// observeAccount returns the ID of the account that spec.accountRef names, or "" if it names none. The error is a wait
// until that account has been ready.
func (c users) observeAccount(ctx context.Context, user *cephv1.CephObjectStoreUser) (id string, err error) {
	if user.Spec.AccountRef == nil {
		return "", nil
	}
	if user.Namespace != storeOf(user).Namespace {
		return "", kit.Terminal("spec.accountRef", "only users in the store's namespace can join an account")
	}

	account, err := kube.Lookup[cephv1.CephObjectStoreAccount](ctx, c.reader.Cache, kit.Key{Namespace: user.Namespace, Name: user.Spec.AccountRef.Name})
	if err != nil {
		return "", err
	}

	field := "spec.accountRef: CephObjectStoreAccount " + user.Spec.AccountRef.Name
	switch {
	case account == nil:
		return "", kit.Waiting(kit.Wait{Reason: ReasonNoAccount, Severity: cephv1.Blocked, For: 5 * time.Second,
			Message: field + " does not exist", Remedy: advice.Do("create it, or correct the field")})
	case accountStore(account) != storeOf(user):
		return "", kit.Waiting(kit.Wait{Reason: ReasonNoAccount, Severity: cephv1.Blocked, For: 5 * time.Second,
			Message: field + " belongs to another store", Remedy: advice.Do("correct the field, or spec.store")})
	case recordedID(account) != "" && account.Status.ObservedGeneration > 0: // it has been ready
		return recordedID(account), nil
	}
	return "", kit.Waiting(kit.Wait{Reason: ReasonNoAccount, Message: field + " is not ready", For: 5 * time.Second})
}

// observeKeys reads the keys that spec.keys supplies, and checks that no other user has them.
func (c users) observeKeys(ctx context.Context, user *cephv1.CephObjectStoreUser, store *objectstore.Store, observed *userState) error {
	// Each Secret is read once, so that both halves of a key are of the same version.
	secrets := map[string]*corev1.Secret{}
	// read returns the value that ref selects, which must have none of the forbidden characters. It adds each Secret to
	// observed.sources.
	read := func(field string, ref *corev1.SecretKeySelector, forbidden string) (ceph.Secret, error) {
		if ref == nil || len(validation.IsDNS1123Subdomain(ref.Name)) > 0 {
			return ceph.Secret{}, kit.Terminal(field, "must name a Secret")
		}

		if secrets[ref.Name] == nil {
			secret, err := kube.Lookup[corev1.Secret](ctx, c.reader.Live, kit.Key{Namespace: user.Namespace, Name: ref.Name})
			if err != nil {
				return ceph.Secret{}, err
			}
			if secret == nil {
				return ceph.Secret{}, child.NotFound(field, "Secret %s does not exist", ref.Name)
			}
			secrets[ref.Name] = secret
			observed.sources = append(observed.sources, cephv1.SecretReference{
				Namespace: user.Namespace, Name: ref.Name,
				UID:             string(secret.UID),
				ResourceVersion: secret.ResourceVersion,
			})
		}

		value := string(secrets[ref.Name].Data[ref.Key])
		printableASCII := !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' })
		if value == "" || strings.ContainsAny(value, forbidden) || !printableASCII {
			return ceph.Secret{}, kit.Terminal(field, "key %q of Secret %s is missing, or has a line break or another character that S3 keys cannot have",
				ref.Key, ref.Name)
		}
		return ceph.NewSecret(value), nil
	}

	for i, pair := range user.Spec.Keys {
		field := fmt.Sprintf("spec.keys[%d]", i)
		id, idErr := read(field+".accessKeyRef", pair.AccessKeyRef, "/, +%") // these do not survive the Authorization header or the query
		secret, secretErr := read(field+".secretKeyRef", pair.SecretKeyRef, "")
		if err := cmp.Or(idErr, secretErr); err != nil {
			return err
		}

		key := rgw.Key{Access: id, Secret: secret}
		taken, err := rgwuser.Taken(ctx, store, observed.User, key)
		if err != nil {
			return err
		}
		listedTwice := slices.ContainsFunc(observed.Supplied, func(k rgw.Key) bool { return k.Access.Equal(id) })
		if taken || listedTwice {
			return kit.Terminal(field+".accessKeyRef", "this access key is already in use")
		}
		observed.Supplied = append(observed.Supplied, key)
	}

	// The status lists supplied keys until they have been revoked, even after spec.keys was removed.
	observed.Exclusive = len(statusOf(user).Keys) > 0
	return nil
}

// Plan implements child.Controller. It also runs while a deletion is blocked, and then only keeps the Secret in place.
func (users) Plan(user *cephv1.CephObjectStoreUser, _ access.Cluster, observed userState) kit.Plan {
	store := storeOf(user)
	switch {
	case user.DeletionTimestamp != nil && observed.Published != nil:
		return kit.Plan{}
	// In a tenant's namespace, no anchor protects the Secret from a foreground deletion. It is written again, so that the
	// tenant can still empty the buckets that block the deletion.
	case user.DeletionTimestamp != nil:
		keys, _ := observed.Plan(observed.secret(user, "user"))
		return kit.Plan{Do: keys.Do}
	case user.Spec.Store == "":
		return kit.Plan{Err: kit.Terminal("spec.store", "must name a CephObjectStore")}
	case store != kit.Key{Namespace: user.StoreNamespace(), Name: user.Spec.Store}:
		return kit.Plan{Err: kit.Terminal("spec.store", "the user exists in CephObjectStore %s and cannot move; create another user", store)}
	case observed.conflict != "":
		conflict := child.Conflict("metadata.name", "%s", observed.conflict)
		conflict.Wait.Remedy = observed.conflictRemedy(user)
		return conflict
	}
	if refusal := observed.checkSecret(user); refusal != nil {
		return *refusal
	}

	plan := observed.planSettings(user)
	if err := cmp.Or(plan.Err, observed.keyError); err != nil {
		return child.Invalid(err)
	}
	if observed.User == nil {
		return plan
	}

	keys, settled := observed.Plan(observed.secret(user, "user"))
	status := statusOf(user)
	status.Info = map[string]string{child.InfoSecret: user.SecretName(), child.InfoStore: user.Spec.Store, child.InfoStoreNamespace: user.StoreNamespace()}
	placementOf(*observed.User).addTo(status.Info)
	if len(observed.sources) > 0 {
		status.Keys = observed.sources
		plan.Next = poll
	} else if settled {
		status.Keys = nil
	}

	plan.Status = &cephv1.CephObjectStoreUser{Status: &status}
	return kit.Join(plan, keys)
}

// Teardown implements child.Controller.
func (users) Teardown(user *cephv1.CephObjectStoreUser, _ access.Cluster, observed userState) kit.Plan {
	switch {
	case observed.User == nil || observed.conflict != "" || observed.shared:
		return kit.Plan{}
	case !established(user) && observed.User.Email != markerEmail(user):
		return kit.Plan{} // it was never adopted
	// This wait comes before the advice to delete buckets or claims, which would reach the other zones too.
	case observed.zonesWait != nil:
		return kit.Plan{Wait: observed.zonesWait}
	case len(observed.buckets) > 0:
		return observed.awaitBuckets("link them to another user, or copy out their data", advice.Do("delete those that are left"))
	case len(observed.claims) > 0:
		claims := kit.Blockers{{Kind: "ObjectBucketClaim", Names: observed.claims, Keep: kit.CopyOutOrRetain}}
		return kit.Plan{Wait: claims.Wait(advice.Do("delete them, because they have this user's key"))}
	case observed.awaitedElsewhere:
		// Policies may name the user, so it stays until an administrator hands it over. Its keys must not, or any tenant
		// could prevent their revocation.
		return kit.Plan{Do: rgwuser.Revoke(observed.User)}
	}
	return kit.Plan{Do: []kit.Action{rgwuser.Remove(user.Name)}}
}
