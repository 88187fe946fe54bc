// Package objectstore opens a CephObjectStore for the controllers of its users, buckets and topics.
//
// The store's controller publishes a Connection in a Secret, for local and external gateways alike.
// Opening a store therefore takes two cached reads and no request.
package objectstore

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Internal RGW users, named as in Rook. No resource may claim them.
const (
	AdminUser     = "rgw-admin-ops-user"
	DashboardUser = "dashboard-admin"
)

// Reasons of the waits that Open and requests return.
const (
	ReasonNotFound    = "ObjectStoreNotFound"
	ReasonNotReady    = "ObjectStoreNotReady"
	ReasonNoAdminAPI  = "AdminAPIDisabled"
	ReasonUnreachable = "GatewayUnreachable"
)

// ReasonSharedWithZones is the reason of the wait that AwaitIntent returns.
const ReasonSharedWithZones = "SharedWithOtherZones"

const retryAfter = 5 * time.Second

// Endpoint is an address of a store.
type Endpoint struct {
	Host string
	Port int32
	TLS  bool
}

// URL returns "http[s]://host:port".
func (e Endpoint) URL() string {
	address := net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	if e.TLS {
		return "https://" + address
	}
	return "http://" + address
}

// Direct returns the store's Service or its first external gateway, with HTTPS if it is offered.
func Direct(store *cephv1.CephObjectStore) Endpoint {
	gateway := &store.Spec.Gateway
	endpoint := Endpoint{Host: store.ServiceDomainName(), Port: gateway.EffectivePort()}
	if store.Spec.IsExternal() {
		endpoint.Host = gateway.ExternalRgwEndpoints[0].Host()
	}
	if gateway.HasTLS() || endpoint.Port == 0 {
		endpoint.Port = gateway.SecurePort
		endpoint.TLS = true
	}
	return endpoint
}

// Advertised returns the address to give to applications.
func Advertised(store *cephv1.CephObjectStore) Endpoint {
	if h := store.Spec.Hosting; h != nil && h.AdvertiseEndpoint != nil {
		return Endpoint{Host: h.AdvertiseEndpoint.DnsName, Port: h.AdvertiseEndpoint.Port, TLS: h.AdvertiseEndpoint.UseTls}
	}
	return Direct(store)
}

// Connection is how the operator reaches a store's gateways.
type Connection struct {
	// URL bypasses any ingress in front of local gateways, unless the store was adopted from Rook.
	URL string
	// AccessKey and SecretKey are those of AdminUser.
	AccessKey, SecretKey ceph.Secret
	// Trust holds PEM certificates. A gateway must present one of them, or a certificate for the
	// advertised name that is signed by one of them or by a system CA.
	Trust              string
	InsecureSkipVerify bool
	// Secondary means that the store serves a CephObjectZone that is not the master of its realm.
	Secondary bool
	// LeavesRealm means that the store is being deleted, and is the last one of a secondary zone.
	LeavesRealm bool
}

// SecretName returns the name of the Secret that holds a store's Connection.
func SecretName(store string) string { return "rook-ceph-rgw-" + store + "-admin-ops" }

// Data returns the content of the Secret.
func (c Connection) Data() map[string][]byte {
	data := map[string][]byte{"endpoint": []byte(c.URL), "accessKey": []byte(c.AccessKey.Reveal()), "secretKey": []byte(c.SecretKey.Reveal())}
	if c.Trust != "" {
		data["ca.crt"] = []byte(c.Trust)
	}
	if c.InsecureSkipVerify {
		data["insecureSkipVerify"] = []byte("true")
	}
	if c.Secondary {
		data["secondary"] = []byte("true")
	}
	if c.LeavesRealm {
		data["leavesRealm"] = []byte("true")
	}
	return data
}

// ParseConnection is the inverse of Data.
func ParseConnection(data map[string][]byte) Connection {
	return Connection{
		URL:                string(data["endpoint"]),
		AccessKey:          ceph.NewSecret(string(data["accessKey"])),
		SecretKey:          ceph.NewSecret(string(data["secretKey"])),
		Trust:              string(data["ca.crt"]),
		InsecureSkipVerify: string(data["insecureSkipVerify"]) == "true",
		Secondary:          string(data["secondary"]) == "true",
		LeavesRealm:        string(data["leavesRealm"]) == "true",
	}
}

// Store is an opened store. A request that gets no response fails with a kit.WaitError for
// ReasonUnreachable, and may or may not have been executed.
type Store struct {
	Object *cephv1.CephObjectStore
	// Admin holds keys: do not print it.
	Admin *admin.API
	// URL and HTTP reach the gateways. HTTP returns error responses as they are.
	URL  string
	HTTP admin.HTTPClient

	connection Connection
	opener     *Opener
}

// LeavesRealm reports whether the store is the last one of a secondary zone, and is being deleted.
func (s *Store) LeavesRealm() bool { return s.connection.LeavesRealm }

// NeedsNoCleanup reports whether what a deleted user, account, topic or notification has in the store is to be left there. That
// is so if the store's cluster is nil or is being deleted with all data. It is also so if the store leaves its realm, unless
// obj is meant to go in the other zones too.
func (s *Store) NeedsNoCleanup(obj kit.Object, cluster *cephv1.CephCluster) bool {
	switch {
	case s.Object.Spec.IsExternal():
		return false
	case cluster == nil:
		return true
	case s.LeavesRealm():
		return !goesInAllZones(obj)
	}
	return !cluster.DeletionTimestamp.IsZero() && cluster.Spec.CleanupPolicy.HasDataDirCleanPolicy()
}

// AwaitIntent returns the wait of a deleted user, account, topic or notification in a secondary zone, or nil.
//
// The deletion would reach every zone. It may also be the first step in removing this site, and no delay tells the two apart,
// because a prune can take any time. So it waits until the store leaves its realm, or obj says that all zones are meant.
func (s *Store) AwaitIntent(obj kit.Object) *kit.Wait {
	if !s.connection.Secondary || goesInAllZones(obj) {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonSharedWithZones, Severity: cephv1.Blocked, BlocksDeletion: true, For: 10 * time.Second,
		Message: "it still works, because its deletion would reach every zone of the realm, and not only zone " + s.Object.Spec.Zone.Name,
		Remedy: advice.Do("to remove only this site, delete the zone's stores too").Then("to delete it in all zones").
			Kubectl(obj.GetNamespace(), "annotate %s %s %s=true", strings.ToLower(kit.KindOf(obj)), obj.GetName(), names.DeleteInAllZonesAnnotation),
	}
}

func goesInAllZones(obj kit.Object) bool {
	return obj.GetAnnotations()[names.DeleteInAllZonesAnnotation] == "true"
}

// Opener opens stores and keeps their HTTP connections. Controllers share one.
type Opener struct {
	// Cache may be stale. Live is the API server.
	Cache, Live client.Reader
	// Transport replaces the network if it is set.
	Transport http.RoundTripper
	// Wrap, if set, wraps the transport of every store.
	Wrap func(http.RoundTripper) http.RoundTripper
	// KMS connects to the Vault of a store that encrypts objects. With nil, no Vault is tried.
	KMS kms.Dial

	mu      sync.Mutex
	clients map[kit.Key]*httpClient
}

// Open opens a store, or returns a kit.WaitError that says why it cannot. It also opens a store that
// is being deleted, because that deletion waits for its users and buckets.
func (o *Opener) Open(ctx context.Context, key kit.Key) (*Store, error) {
	// A store that the cache lacks is read live, because callers release their finalizers if it does not exist.
	store, err := kube.Lookup[cephv1.CephObjectStore](ctx, kube.CacheFirst(o.Cache, o.Live), key)
	if err != nil {
		return nil, err
	}

	if store == nil {
		return nil, waiting(key, ReasonNotFound, "does not exist", cephv1.Blocked, advice.Do("create it, or correct the name that refers to it"))
	}
	if !Serves(store, "admin") {
		return nil, waiting(key, ReasonNoAdminAPI, "does not list admin in spec.protocols.enableAPIs", cephv1.Blocked, advice.Do("add admin to that list"))
	}

	// The gateways of a paused cluster are not asked. If the cluster cannot be read, the store is opened anyway.
	cluster, _ := access.Active(ctx, o.Cache, key.Namespace)
	if paused := downtime.Paused(cluster); paused != nil && !store.Spec.IsExternal() {
		return nil, kit.Waiting(*paused)
	}

	var secret corev1.Secret
	if _, err := kube.Get(ctx, o.Cache, kit.Key{Namespace: key.Namespace, Name: SecretName(key.Name)}, &secret); err != nil {
		return nil, err
	}
	return o.Connect(store, ParseConnection(secret.Data))
}

// Connect opens a store with the given connection.
func (o *Opener) Connect(store *cephv1.CephObjectStore, connection Connection) (*Store, error) {
	if connection.URL == "" || connection.AccessKey.IsZero() || connection.SecretKey.IsZero() {
		return nil, waiting(client.ObjectKeyFromObject(store), ReasonNotReady, "is not ready", cephv1.Waiting, nil)
	}

	httpClient := o.client(store, connection)
	api, err := admin.New(connection.URL, connection.AccessKey.Reveal(), connection.SecretKey.Reveal(), checked{httpClient})
	return &Store{Object: store, Admin: api, URL: connection.URL, HTTP: httpClient, connection: connection, opener: o}, err
}

// NotFound reports whether Open failed because the API server says that the store does not exist.
func NotFound(err error) bool {
	return kit.WaitsFor(err, ReasonNotFound)
}

// waiting returns the wait "CephObjectStore <key> <problem>".
func waiting(key kit.Key, reason, problem string, severity cephv1.Severity, remedy advice.Remedy) error {
	name := fmt.Sprintf("CephObjectStore %s", key)
	return kit.Waiting(kit.Wait{Reason: reason, Message: name + " " + problem, Severity: severity, Remedy: remedy, Subject: name, For: retryAfter})
}

// Serves reports whether the store's gateways offer an API.
func Serves(store *cephv1.CephObjectStore, api cephv1.ObjectStoreAPI) bool {
	protocols := &store.Spec.Protocols
	if api == "s3" {
		// RGW cannot serve S3 if Swift has the root of the URL space.
		return protocols.IsS3Enabled() && swiftPrefix(store) != "/"
	}
	return len(protocols.EnableAPIs) == 0 || slices.Contains(protocols.EnableAPIs, api)
}

// swiftPrefix returns the path below which the gateways serve Swift.
func swiftPrefix(store *cephv1.CephObjectStore) string {
	swift := ptr.Deref(store.Spec.Protocols.Swift, cephv1.SwiftSpec{})
	return ptr.Deref(swift.UrlPrefix, "swift")
}
