package user

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

const (
	// asAdmin makes call use the admin user.
	asAdmin = ""
	// ns is the namespace of the store. All others belong to tenants.
	ns      = childtest.Namespace
	blocked = "DeletionIsBlocked"
	getAnn  = "GET /admin/user?uid=ann"
)

// The steps of a scenario. The controllers run after each step that changes something. The trailing arguments of shows,
// call and callAs are words that the object or the reply must have, or must lack if they begin with "!".
var (
	create = childtest.Create
	remove = childtest.Delete
	gone   = childtest.Gone
	expect = childtest.Expect
	patch  = objectstoretest.Patch
	shows  = objectstoretest.Shows
	// call sends a request to the gateway as the named RGW user, and callAs with the key in a Secret.
	call   = objectstoretest.Call
	callAs = objectstoretest.CallAs
)

var (
	newSecret = objectstoretest.Secret
	store     = objectstoretest.Store()
)

func fixture(t testing.TB) *objectstoretest.Fixture {
	return objectstoretest.New(t, Define, DefineAccounts)
}

func ready(obj kit.Object) kittest.Act { return expect(obj, "Ready", kit.ReasonSucceeded) }

// newUser returns a user of the fixture's store. fields are more fields of its spec, in YAML.
func newUser(namespace, name, fields string) *cephv1.CephObjectStoreUser {
	u := &cephv1.CephObjectStoreUser{Namespace: namespace, Name: name}
	u.Spec.Store = store.Name
	u.Spec.ClusterNamespace = ns
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), &u.Spec); err != nil {
		panic(err)
	}
	return u
}

func secretOf(u *cephv1.CephObjectStoreUser) *corev1.Secret {
	return newSecret(u.Namespace, u.SecretName())
}

// pair returns an entry of spec.keys that refers to two keys of the Secret "keys".
func pair(id, secret string) string {
	return fmt.Sprintf("{accessKeyRef: {name: keys, key: %s}, secretKeyRef: {name: keys, key: %s}}", id, secret)
}

func TestUserLifecycle(t *testing.T) {
	user := newUser(ns, "ann", `displayName: Ann+Bo 100%, quotas: {maxBuckets: 2, maxSize: 1.5Ki}, capabilities: {user: "read, write", usage: read}`)
	field := "userInfoWithoutKeys"
	capability := "user-info-without-keys"
	if fixture(t).Reef {
		field = "info"
		capability = "info"
	}
	objectstoretest.Lifecycle(t, fixture,
		create(user),
		ready(user),
		callAs(secretOf(user), "PUT /photos"),
		shows(secretOf(user), "Endpoint:http://rook-ceph-rgw-my-store.rook-ceph.svc:80", `"type":"kubernetes.io/rook"`),
		call(asAdmin, getAnn, "Ann+Bo 100%", `"max_buckets":2`, `"max_size":1536`, `[{"type":"usage","perm":"read"},{"type":"users","perm":"*"}]`),

		// Settings that are removed from the spec return to their defaults.
		patch(user, `spec: {quotas: null, opMask: [], capabilities: {user: read, usage: null, `+field+`: read}}`),
		ready(user),
		call(asAdmin, getAnn, `"max_buckets":1000`, `!"enabled":true`, "none", `[{"type":"`+capability+`","perm":"read"},{"type":"users","perm":"read"}]`),
		patch(user, `spec: {opMask: [delete, read]}`),
		call(asAdmin, getAnn, `"read, delete"`),

		// A deleted Secret is written again.
		remove(secretOf(user)),
		callAs(secretOf(user), "GET /"),

		// The user cannot move to another store.
		patch(user, `spec: {store: other}`),
		expect(user, "Ready", kit.ReasonInvalidSpec, "spec.store", "cannot move"),

		// The deletion waits for the gateway, and then for the user's bucket.
		objectstoretest.Reachable(false),
		remove(user),
		expect(user, blocked, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true),
		expect(user, blocked, kit.ReasonHasDependents, "photos"),
		call(asAdmin, "DELETE /admin/bucket?bucket=photos"),
		gone(user),
		gone(secretOf(user)),
		call(asAdmin, getAnn, "NoSuchUser"),
	)
}

func TestSuppliedKeys(t *testing.T) {
	user := newUser(ns, "ann", "keys: ["+pair("a", "s")+","+pair("b", "s")+"]")
	keys := newSecret(ns, "keys", "a", "SECOND", "b", "FIRST", "s", "x+y/z=")
	set := func(key, value string) kittest.Act {
		return childtest.Edit(keys, func(s *corev1.Secret) { s.Data[key] = []byte(value) })
	}
	objectstoretest.Lifecycle(t, fixture,
		// The user is created only once the Secret exists. The first key of spec.keys is published.
		create(user),
		expect(user, "Ready", child.ReasonNotFound, "spec.keys[0].accessKeyRef", "Secret keys"),
		call(asAdmin, getAnn, "NoSuchUser"),
		create(keys),
		ready(user),
		shows(secretOf(user), "AccessKey:SECOND", "SecretKey:x+y/z="),
		callAs(secretOf(user), "GET /"),

		// The user's keys follow the Secret, and stay if it is deleted.
		set("s", "changed"),
		set("b", "ANOTHER"),
		call(asAdmin, getAnn, "SECOND", "ANOTHER", "changed", "!FIRST", "!x+y"),
		remove(keys),
		expect(user, "Ready", child.ReasonNotFound),
		call(asAdmin, getAnn, "SECOND", "ANOTHER"),

		// Without spec.keys, only the published key remains.
		patch(user, `spec: {keys: null}`),
		ready(user),
		call(asAdmin, getAnn, "SECOND", "!ANOTHER"),
		shows(user, `!"keys"`),
	)
}

func TestRotation(t *testing.T) {
	user := newUser(ns, "ann", "")
	old := newSecret(ns, "old")
	objectstoretest.Lifecycle(t, fixture,
		create(user),
		objectstoretest.Copy(secretOf(user), old),

		// Both keys work during the overlap, and only the new one after it.
		patch(user, `metadata: {annotations: {`+names.RotateKeyAnnotation+`: first}}`),
		ready(user),
		callAs(old, "GET /"),
		callAs(secretOf(user), "GET /"),
		patch(user, `spec: {keyOverlap: soon}`),
		expect(user, "Ready", kit.ReasonInvalidSpec, "spec.keyOverlap"),
		patch(user, `spec: {keyOverlap: 1m}`),
		callAs(old, "GET /", "InvalidAccessKeyId"),
		callAs(secretOf(user), "GET /"),

		// A key that is added by hand after the rotation stays.
		call(asAdmin, "PUT /admin/user?key&uid=ann&access-key=BYHAND&secret-key=s"),
		call(asAdmin, getAnn, "BYHAND"),
	)
}

func TestNamespaces(t *testing.T) {
	first := newUser("team-a", "ann", "")
	second := newUser("team-b", "ann", "")
	admins := newUser(ns, "ann", "")
	fixture(t).Play(t,
		// A tenant's namespace must be allowed by the store.
		create(first),
		expect(first, "Ready", child.ReasonNotAllowed, "allowUsersInNamespaces"),
		objectstoretest.Untouched(),
		patch(store, `spec: {allowUsersInNamespaces: [team-a, team-b]}`),
		ready(first),

		// No other namespace can take the name, not even the store's own, or delete the RGW user.
		create(second),
		create(admins),
		expect(second, "Ready", child.ReasonConflict),
		expect(admins, "Ready", child.ReasonConflict),
		gone(secretOf(second)),
		objectstoretest.Copy(secretOf(first), newSecret(ns, "old")),
		remove(second),
		remove(admins),
		gone(second),
		callAs(newSecret(ns, "old"), "GET /"),

		// Capabilities need a permission of their own.
		patch(first, `spec: {capabilities: {users: read}}`),
		expect(first, "Ready", kit.ReasonInvalidSpec, "spec.capabilities"),
		call(asAdmin, getAnn, `!"perm"`),
		patch(store, `spec: {allowCapabilitiesInNamespaces: [team-c, team-a]}`),
		call(asAdmin, getAnn, `"perm"`),
	)
}

// A refused user changes nothing in the gateway, not even when it is deleted.
func TestRefusedUsers(t *testing.T) {
	acts := []kittest.Act{
		patch(store, `spec: {allowUsersInNamespaces: ["*"]}`),
		call(asAdmin, "PUT /admin/user?uid=manual&display-name=m&access-key=TAKEN&secret-key=s"),
		create(newSecret(ns, "keys", "taken", "TAKEN", "free", "FREE", "line", "s\n")),
		create(secretOf(newUser(ns, "occupied", ""))),
	}
	for _, c := range []struct {
		user         *cephv1.CephObjectStoreUser
		reason, word string
	}{
		{user: newUser(ns, objectstore.AdminUser, ""), reason: child.ReasonConflict, word: "reserved"},
		{user: newUser(ns, objectstore.DashboardUser, ""), reason: child.ReasonConflict, word: "reserved"},
		{user: newUser(ns, "realm-system-user", ""), reason: child.ReasonConflict, word: "reserved"},
		{user: newUser(ns, "obc-team-app-1", ""), reason: child.ReasonConflict, word: "reserved"},
		{user: newUser("team-a", "manual", ""), reason: child.ReasonConflict, word: "not created for this object"},
		{user: newUser(ns, "occupied", ""), reason: child.ReasonConflict, word: "Secret"},
		{user: newUser(ns, strings.Repeat("x", 250), ""), reason: kit.ReasonInvalidSpec, word: "metadata.name"},
		{user: newUser(ns, "ann", `store: ""`), reason: kit.ReasonInvalidSpec, word: "spec.store"},
		{user: newUser(ns, "ann", "store: missing"), reason: objectstore.ReasonNotFound, word: "spec.store"},
		{user: newUser(ns, "manual", "quotas: {maxSize: 100m}"), reason: kit.ReasonInvalidSpec, word: "spec.quotas.maxSize"},
		{user: newUser(ns, "ann", "keys: ["+pair("taken", "free")+"]"), reason: kit.ReasonInvalidSpec, word: "already in use"},
		{user: newUser(ns, "ann", "keys: ["+pair("free", "line")+"]"), reason: kit.ReasonInvalidSpec, word: "spec.keys[0].secretKeyRef"},
		{user: newUser("team-a", "ann", "accountRef: {name: team}"), reason: kit.ReasonInvalidSpec, word: "spec.accountRef"},
	} {
		acts = append(acts,
			create(c.user),
			expect(c.user, "Ready", c.reason, c.word),
			remove(c.user),
			gone(c.user),
		)
	}
	fixture(t).Play(t, append(acts, objectstoretest.Untouched())...)
}

// Two objects from Rook share one RGW user. The older one manages it, and the other takes over when that is deleted. Nothing
// changes in the gateway.
func TestAdoptUser(t *testing.T) {
	f := fixture(t)
	f.Play(t,
		patch(store, `spec: {allowUsersInNamespaces: ["*"]}`),
		call(asAdmin, "PUT /admin/user?uid=ann&display-name=ann&access-key=ROOK&secret-key=s&user-caps=usage%3D*"),
		call(asAdmin, "PUT /admin/user?key&uid=ann&access-key=BYHAND&secret-key=t"),
	)
	// Rook gives one RGW user to all objects of the same name.
	user := newUser("team-a", "ann", `capabilities: {usage: "read, write"}`)
	twin := newUser("team-b", "ann", `capabilities: {usage: "*"}`)
	for _, user := range []*cephv1.CephObjectStoreUser{user, twin} {
		user.Status = &cephv1.ObjectStoreUserStatus{Phase: "Ready", Info: map[string]string{"secretName": user.SecretName()}}
		secret := newSecret(user.Namespace, user.SecretName(), "AccessKey", "ROOK", "SecretKey", "s")
		secret.OwnerReferences = []metav1.OwnerReference{{Kind: "CephObjectStoreUser", Name: user.Name, UID: f.Restore(t, user), Controller: new(true)}}
		f.Restore(t, secret)
	}
	f.Play(t,
		objectstoretest.Reachable(true),
		ready(user),
		shows(secretOf(user), "AccessKey:ROOK"),
		expect(twin, "Ready", child.ReasonConflict, "team-a"),
		remove(user),
		gone(user),
		ready(twin),
		objectstoretest.Untouched(),
	)
}

func TestProvidersUserIsNotAdopted(t *testing.T) {
	user := newUser(ns, "ann", "displayName: changed")
	for name, external := range map[string]kittest.Act{
		"an external store":   patch(store, `spec: {gateway: {port: 81, externalRgwEndpoints: [{ip: 127.0.0.1}]}}`),
		"an external cluster": childtest.External(),
	} {
		t.Run(name, func(t *testing.T) {
			fixture(t).Play(t,
				external,
				call(asAdmin, "PUT /admin/user?uid=ann&display-name=theirs"),
				create(user),
				expect(user, "Ready", child.ReasonConflict, "not created for this object"),
				gone(secretOf(user)),
				remove(user),
				gone(user),
				objectstoretest.Untouched(),
			)
		})
	}
}

// Without a CephCluster, the user of a local store is released without the gateway. The user of an external store is still
// deleted in RGW.
func TestUserOfRemovedCluster(t *testing.T) {
	local := newUser(ns, "bo", "")
	external := newUser(ns, "ann", "")
	fixture(t).Play(t,
		create(local),
		remove(childtest.Cluster()),
		objectstoretest.Reachable(false),
		remove(local),
		gone(local),
		objectstoretest.Reachable(true),
		patch(store, `spec: {gateway: {port: 81, externalRgwEndpoints: [{ip: 127.0.0.1}]}}`),
		create(external),
		shows(secretOf(external), "http://127.0.0.1:81"),
		remove(external),
		call(asAdmin, getAnn, "NoSuchUser"),
	)
}

// A new user with capabilities takes a single write to the gateway.
func TestUserCost(t *testing.T) {
	f := fixture(t)
	f.Play(t, create(newUser(ns, "ann", "capabilities: {usage: read}")))
	writes := slices.DeleteFunc(f.Requests, func(r string) bool { return r == "GET /admin/user" })
	if !slices.Equal(writes, []string{"PUT /admin/user"}) {
		t.Errorf("requests other than reading the user = %q, want only one PUT /admin/user", writes)
	}
}

// A tenant's namespace gets no anchor, because the operator could not delete it there. A foreground deletion therefore removes
// the Secret at once. While a bucket blocks the deletion, the Secret must return with the same key.
func TestBlockedUserOfATenantKeepsItsKey(t *testing.T) {
	user := newUser("team-a", "ann", "")
	anchor := &corev1.ConfigMap{Namespace: user.Namespace, Name: names.Anchor("CephObjectStoreUser", user.Name)}
	foreground := kittest.Act{Name: "delete in the foreground", Do: func(ctx context.Context, w *kittest.World) error {
		return w.Env.Client.Delete(ctx, user.DeepCopy(), client.PropagationPolicy(metav1.DeletePropagationForeground))
	}}
	fixture(t).Play(t,
		patch(store, `spec: {allowUsersInNamespaces: [team-a]}`),
		create(user),
		callAs(secretOf(user), "PUT /photos"),
		gone(anchor),
		objectstoretest.Copy(secretOf(user), newSecret(ns, "old")),
		foreground,
		expect(user, blocked, kit.ReasonHasDependents, "photos"),
		callAs(secretOf(user), "GET /"),
		callAs(newSecret(ns, "old"), "GET /"),
		call(asAdmin, "DELETE /admin/bucket?bucket=photos"),
		gone(user),
		gone(secretOf(user)),
	)
}
