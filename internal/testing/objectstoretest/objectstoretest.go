// Package objectstoretest is the fixture for controllers that use a running CephObjectStore.
//
// Its gateway is a fake, unless CASTELLAN_CONTRACT_RGW is the URL of a real one with the keys of
// an admin user: http://ACCESS:SECRET@host:port. Use a gateway that nothing else uses, because each
// test deletes the buckets, users and accounts that appeared while it ran. Run go test with -p 1.
// `make smoke-ceph` does all that.
package objectstoretest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// StoreName is the fixture's CephObjectStore, in childtest.Namespace.
const StoreName = "my-store"

// Define returns a controller under test.
type Define func(access.Reader, *objectstore.Opener) kit.Definition

// Fixture is a ready cluster with a ready store.
type Fixture struct {
	*childtest.Fixture
	// Gateway is nil if the gateway is real.
	Gateway *rgwtest.Gateway
	// Reef is true if the gateway is, or behaves as, that of Ceph 18.
	Reef bool
	// RGW is the test's own connection to the gateway.
	RGW *objectstore.Store
	// Intercept, if set, sees the controllers' requests. An error is a network failure.
	Intercept func(*http.Request) error
	// Peers are the gateways of other zones, by host.
	Peers map[string]http.RoundTripper
	// Requests are the controllers' requests so far, as "PUT /admin/user".
	Requests []string
	// Settings are the operator's settings.
	Settings settings.Settings

	transport http.RoundTripper
}

// Store returns the fixture's initial CephObjectStore.
func Store() *cephv1.CephObjectStore {
	return &cephv1.CephObjectStore{Namespace: childtest.Namespace, Name: StoreName}
}

// New returns a fixture that runs the given controllers.
func New(t testing.TB, controllers ...Define) *Fixture {
	t.Helper()
	f := &Fixture{Settings: settings.Default(), transport: http.DefaultTransport}
	var defines []func(access.Reader) kit.Definition
	for _, define := range controllers {
		defines = append(defines, func(r access.Reader) kit.Definition {
			r.Settings = func(context.Context) (settings.Settings, error) { return f.Settings, nil }
			return define(r, &objectstore.Opener{Cache: r.Cache, Live: r.Live, Transport: f})
		})
	}
	f.Fixture = childtest.New(t, defines...)
	f.World.KeyReader = carrier{f.Client, f}
	f.World.Digest = func(context.Context) (string, error) {
		objects, err := kittest.DigestOf(childtest.Namespace, f.Store.All()...)
		if g := f.Gateway; g != nil {
			state, encodeErr := yaml.Marshal([]any{g.Users, g.Buckets, g.Accounts})
			return objects + string(state), cmp.Or(err, encodeErr)
		}
		return objects, err
	}

	address := os.Getenv("CASTELLAN_CONTRACT_RGW")
	if address == "" {
		f.Gateway = rgwtest.NewGateway(objectstore.AdminUser, "admin", "canary")
		address, f.transport = "http://admin:canary@127.0.0.1:1", f.Gateway
	}
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	password, _ := u.User.Password()
	c := objectstore.Connection{URL: u.Scheme + "://" + u.Host, AccessKey: ceph.NewSecret(u.User.Username()), SecretKey: ceph.NewSecret(password)}
	secret := &corev1.Secret{Namespace: childtest.Namespace, Name: objectstore.SecretName(StoreName), Data: c.Data()}
	f.RGW, err = (&objectstore.Opener{Transport: f.transport}).Connect(Store(), c)
	if err := errors.Join(err, f.Client.Create(t.Context(), Store()), f.Client.Create(t.Context(), secret)); err != nil {
		t.Fatal(err)
	}
	if f.Gateway == nil {
		_, err := f.Call(t.Context(), "", "GET /admin/metadata/account")
		if f.Reef = objectstore.HasCode(err, "NoSuchKey"); !f.Reef {
			f.removeNew(t, "metadata/account", "account?id=")
		}
		f.removeNew(t, "metadata/user", "user?uid=")
		f.removeNew(t, "bucket", "bucket?purge-objects=true&bucket=")
	}
	return f
}

// OnReef makes a fake gateway behave as that of Ceph 18. It skips the test on a real one of another release.
func (f *Fixture) OnReef(t testing.TB) *Fixture {
	t.Helper()
	if f.Gateway != nil {
		f.Reef, f.Gateway.Reef = true, true
	} else if !f.Reef {
		t.Skip("needs Ceph 18")
	}
	return f
}

// removeNew deletes, when the test ends, what was added to an Admin Ops list.
func (f *Fixture) removeNew(t testing.TB, list, remove string) {
	read := func() (names []string) {
		body, err := f.Call(context.Background(), "", "GET /admin/"+list)
		if err := cmp.Or(err, json.Unmarshal([]byte(body), &names)); err != nil {
			t.Fatal(err)
		}
		return names
	}
	before := sets.New(read()...)
	t.Cleanup(func() {
		for _, name := range slices.DeleteFunc(read(), before.Has) {
			if _, err := f.Call(context.Background(), "", "DELETE /admin/"+remove+name); err != nil {
				t.Errorf("deleting %s: %v", name, err)
			}
		}
	})
}

// RoundTrip carries the controllers' requests.
func (f *Fixture) RoundTrip(req *http.Request) (*http.Response, error) {
	f.Requests = append(f.Requests, req.Method+" "+req.URL.Path)
	if req.URL.Query().Has("secret-key") {
		return nil, errors.New("the URL has a secret key, which the gateway would log")
	}
	if f.Intercept != nil {
		if err := f.Intercept(req); err != nil {
			return nil, err
		}
	}
	return cmp.Or(f.Peers[req.URL.Host], f.transport).RoundTrip(req)
}

// Call sends "METHOD /path?query[ body]" as a user, or as the admin user for "".
func (f *Fixture) Call(ctx context.Context, user, request string) (_ string, err error) {
	key := f.RGW.AdminKey()
	if user != "" {
		if key, err = f.RGW.OwnerKey(ctx, &admin.Bucket{Owner: user}); err != nil {
			return "", err
		}
	}
	return f.CallWith(ctx, key, request)
}

// CallWith is Call with a key.
func (f *Fixture) CallWith(ctx context.Context, key rgw.Key, request string) (string, error) {
	parts := append(strings.SplitN(request, " ", 3), "")
	body, err := f.RGW.Request(ctx, key, parts[0], parts[1], []byte(parts[2]))
	return string(body), err
}

// carrier lets acts find the fixture of a world, whose Data belongs to childtest.
type carrier struct {
	client.Reader
	f *Fixture
}

// Do returns an act on the fixture.
func Do(name string, act func(context.Context, *Fixture) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return act(ctx, w.KeyReader.(carrier).f) }}
}

// Match verifies that a reply has each word, and lacks those that begin with "!". An error is
// expected only if its code is among the words.
func Match(reply string, err error, words ...string) error {
	if objectstore.HasCode(err, words...) {
		reply = err.Error()
	} else if err != nil {
		return err
	}
	for _, w := range words {
		if word, absent := strings.CutPrefix(w, "!"); strings.Contains(reply, word) == absent {
			return fmt.Errorf("want %s in %q", w, reply)
		}
	}
	return nil
}

// Call is an act that passes the result of Fixture.Call to Match.
func Call(user, request string, words ...string) kittest.Act {
	a := Do(request, func(ctx context.Context, f *Fixture) error {
		reply, err := f.Call(ctx, user, request)
		return Match(reply, err, words...)
	})
	a.ReadOnly = strings.HasPrefix(request, http.MethodGet)
	return a
}

// Reachable connects the controllers to the gateway, or disconnects them.
func Reachable(reachable bool) kittest.Act {
	return Do(fmt.Sprint("gateway reachable: ", reachable), func(_ context.Context, f *Fixture) error {
		if f.Intercept = nil; !reachable {
			f.Intercept = func(*http.Request) error { return syscall.ECONNREFUSED }
		}
		return nil
	})
}

// BecomeSecondary publishes what the store's controller does in a secondary zone.
func BecomeSecondary() kittest.Act {
	return editConnection(func(c *objectstore.Connection) { c.Secondary = true })
}

// LeaveRealm publishes what the store's controller does once the last store of a secondary zone is deleted.
func LeaveRealm() kittest.Act {
	return editConnection(func(c *objectstore.Connection) { c.LeavesRealm = true })
}

func editConnection(edit func(*objectstore.Connection)) kittest.Act {
	return childtest.Edit(Secret(childtest.Namespace, objectstore.SecretName(StoreName)), func(secret *corev1.Secret) {
		connection := objectstore.ParseConnection(secret.Data)
		edit(&connection)
		secret.Data = connection.Data()
	})
}

// DeleteInAllZones gives a resource the annotation that lets its deletion reach the other zones.
func DeleteInAllZones(obj kit.Object) kittest.Act {
	return Patch(obj, "metadata: {annotations: {"+names.DeleteInAllZonesAnnotation+`: "true"}}`)
}

// Untouched verifies that the controllers have sent only GET requests so far.
func Untouched() kittest.Act {
	return Do("the gateway is untouched", func(_ context.Context, f *Fixture) error {
		return Match(strings.Join(f.Requests, ", "), nil, "!PUT ", "!POST ", "!DELETE ")
	})
}

// Lifecycle runs acts with crashes on the fake gateway, or once on the real one.
func Lifecycle(t *testing.T, fixture func(testing.TB) *Fixture, acts ...kittest.Act) {
	t.Helper()
	if f := fixture(t); f.Gateway == nil {
		f.Play(t, acts...)
		return
	}
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return fixture(t).World }, Acts: acts})
}

// Secret returns a Secret with the given keys and values.
func Secret(namespace, name string, pairs ...string) *corev1.Secret {
	s := &corev1.Secret{Namespace: namespace, Name: name, Data: map[string][]byte{}}
	for pair := range slices.Chunk(pairs, 2) {
		s.Data[pair[0]] = []byte(pair[1])
	}
	return s
}

// CallAs is Call with the key that the Secret of a user or a claim has at that moment.
func CallAs(secret *corev1.Secret, request string, words ...string) kittest.Act {
	return Do(request+" as "+secret.Name, func(ctx context.Context, f *Fixture) error {
		var s corev1.Secret
		if err := f.Client.Get(ctx, client.ObjectKeyFromObject(secret), &s); err != nil {
			return err
		}
		value := func(a, b string) ceph.Secret { return ceph.NewSecret(string(s.Data[a]) + string(s.Data[b])) }
		reply, err := f.CallWith(ctx, rgw.Key{Access: value("AccessKey", "AWS_ACCESS_KEY_ID"), Secret: value("SecretKey", "AWS_SECRET_ACCESS_KEY")}, request)
		return Match(reply, err, words...)
	})
}

// Copy saves the current data of a Secret in a new one, as an application would in its environment.
func Copy(from, to *corev1.Secret) kittest.Act {
	return Do("copy "+from.Name, func(ctx context.Context, f *Fixture) error {
		var s corev1.Secret
		err := f.Client.Get(ctx, client.ObjectKeyFromObject(from), &s)
		return cmp.Or(err, f.Client.Create(ctx, &corev1.Secret{ObjectMeta: to.ObjectMeta, Data: s.Data}))
	})
}

// Patch applies a merge patch, written in YAML, to the stored object that has obj's name.
func Patch(obj kit.Object, patch string) kittest.Act {
	return Do("patch "+kit.Name(obj)+" with "+patch, func(ctx context.Context, f *Fixture) error {
		body, err := yaml.YAMLToJSON([]byte(patch))
		return cmp.Or(err, f.Client.Patch(ctx, obj.DeepCopyObject().(kit.Object), client.RawPatch(types.MergePatchType, body)))
	})
}

// Shows passes the stored object that has obj's name to Match, as JSON. For a Secret, the decoded
// data follows as key:value.
func Shows(obj kit.Object, words ...string) kittest.Act {
	return childtest.Verify(obj, func(obj kit.Object) error {
		text, err := json.Marshal(obj)
		if s, ok := obj.(*corev1.Secret); ok {
			text = fmt.Appendf(text, "%s", s.Data)
		}
		return Match(string(text), err, words...)
	})
}

// Restore creates an object with its status, as a former operator left it, and returns its UID.
func (f *Fixture) Restore(t testing.TB, obj kit.Object) types.UID {
	t.Helper()
	created, withStatus := obj.DeepCopyObject().(kit.Object), obj.DeepCopyObject().(kit.Object)
	err := f.Client.Create(t.Context(), created)
	withStatus.SetResourceVersion(created.GetResourceVersion())
	if err := cmp.Or(err, f.Client.Status().Update(t.Context(), withStatus)); err != nil {
		t.Fatal(err)
	}
	return created.GetUID()
}
