package objectstore

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// ParseEndpoint parses host:port. Port 443 means HTTPS.
func ParseEndpoint(address string) (Endpoint, error) {
	host, number, _ := net.SplitHostPort(address) // both are empty after an error
	port, err := strconv.ParseUint(number, 10, 16)
	validPort := err == nil && port != 0
	isIP := net.ParseIP(host) != nil
	isDNSName := len(validation.IsDNS1123Subdomain(strings.ToLower(strings.TrimSuffix(host, ".")))) == 0
	validHost := isIP || isDNSName
	if !validHost || !validPort {
		return Endpoint{}, fmt.Errorf("%q is not host:port", address)
	}
	return Endpoint{Host: host, Port: int32(port), TLS: port == 443}, nil
}

// OpenAt is Open for a StorageClass with the parameter endpoint, which may be "". It also returns the
// address for applications.
//
// Where admin requests go depends on the CephObjectStore:
//   - A local store is reached directly, so that the endpoint cannot replay its requests.
//   - An external store is reached at the endpoint, with the store's credentials.
//   - Without a store, the endpoint gets the credentials in the Secret named AdminUser.
func (o *Opener) OpenAt(ctx context.Context, storeName kit.Key, endpoint string) (*Store, Endpoint, error) {
	if endpoint == "" {
		store, err := o.Open(ctx, storeName)
		if err != nil {
			return nil, Endpoint{}, err
		}
		return store, Advertised(store.Object), nil
	}

	address, err := ParseEndpoint(endpoint)
	if err != nil {
		return nil, address, err
	}
	if storeName.Name == "" {
		return o.openWithoutStore(ctx, storeName, endpoint, address)
	}

	store, err := o.Open(ctx, storeName)
	if NotFound(err) {
		return o.openWithoutStore(ctx, storeName, endpoint, address)
	}
	if err != nil {
		return store, address, err
	}
	if !store.Object.Spec.IsExternal() {
		return store, address, nil
	}

	address.TLS = address.TLS || address.Port == store.Object.Spec.Gateway.SecurePort
	return o.connectAt(storeName, endpoint, address, store.connection)
}

// openWithoutStore opens a gateway that has no CephObjectStore, with the keys in the Secret named AdminUser.
func (o *Opener) openWithoutStore(ctx context.Context, storeName kit.Key, endpoint string, address Endpoint) (*Store, Endpoint, error) {
	credentials, err := o.readAdminCredentials(ctx, storeName.Namespace, endpoint)
	if err != nil {
		return nil, address, err
	}
	return o.connectAt(storeName, endpoint, address, credentials)
}

// connectAt connects to address, which is the parsed form of endpoint. It uses the keys and the TLS settings of credentials,
// but not its URL.
func (o *Opener) connectAt(storeName kit.Key, endpoint string, address Endpoint, credentials Connection) (*Store, Endpoint, error) {
	// Connect needs a CephObjectStore, and keeps one HTTP client for each name. No real object has "@" in its name, so the
	// endpoint gets a client of its own.
	synthetic := &cephv1.CephObjectStore{Namespace: storeName.Namespace, Name: storeName.Name + "@" + endpoint}
	synthetic.Spec.Gateway.ExternalRgwEndpoints = []cephv1.EndpointAddress{{Hostname: address.Host}}

	credentials.URL = address.URL()
	store, err := o.Connect(synthetic, credentials)
	return store, address, err
}

// readAdminCredentials reads the S3 keys that an administrator has provided for external gateways.
func (o *Opener) readAdminCredentials(ctx context.Context, namespace, endpoint string) (credentials Connection, err error) {
	var secret corev1.Secret
	if _, err := kube.Get(ctx, o.Live, kit.Key{Namespace: namespace, Name: AdminUser}, &secret); err != nil {
		return credentials, err
	}

	field := func(name string) ceph.Secret { return ceph.NewSecret(usertext.Trimmed(secret.Data[name])) }
	credentials.AccessKey = field("accessKey")
	credentials.SecretKey = field("secretKey")
	if credentials.AccessKey.IsZero() || credentials.SecretKey.IsZero() {
		return credentials, kit.Waiting(kit.Wait{Reason: ReasonNotReady, Severity: cephv1.Blocked, For: retryAfter,
			Message: "there is no key for the gateway at " + endpoint,
			Remedy:  advice.Do("create Secret %s/%s with accessKey and secretKey, or the CephObjectStore that the StorageClass names", namespace, AdminUser),
		})
	}
	return credentials, nil
}
