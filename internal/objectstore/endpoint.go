package objectstore

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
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
// Requests for a local store never go to the endpoint, so that the endpoint cannot replay them. Requests for an external
// store go to the endpoint, with that store's key. So do those for a store that does not exist, with the key in the
// Secret named AdminUser in the store's namespace.
func (o *Opener) OpenAt(ctx context.Context, key kit.Key, endpoint string) (s *Store, e Endpoint, err error) {
	if endpoint == "" {
		if s, err = o.Open(ctx, key); err != nil {
			return nil, e, err
		}
		return s, Advertised(s.Object), nil
	}
	if e, err = ParseEndpoint(endpoint); err != nil {
		return nil, e, err
	}
	var c Connection
	if key.Name != "" {
		s, err = o.Open(ctx, key)
		switch {
		case NotFound(err):
			// s is nil, so the key is read from the Secret below.
		case err != nil:
			return s, e, err
		case !s.Object.Spec.IsExternal():
			return s, e, nil
		default:
			c = s.connection
			e.TLS = e.TLS || e.Port == s.Object.Spec.Gateway.SecurePort
		}
	}
	if s == nil {
		if c, err = o.externalKey(ctx, key.Namespace, endpoint); err != nil {
			return nil, e, err
		}
	}
	// No object can have this name, so the endpoint gets an HTTP client of its own.
	at := &cephv1.CephObjectStore{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name + "@" + endpoint}}
	at.Spec.Gateway.ExternalRgwEndpoints = []cephv1.EndpointAddress{{Hostname: e.Host}}
	c.URL = e.URL()
	s, err = o.Connect(at, c)
	return s, e, err
}

// externalKey reads the key that an administrator has provided for external gateways.
func (o *Opener) externalKey(ctx context.Context, namespace, endpoint string) (c Connection, err error) {
	var secret corev1.Secret
	if _, err := kube.Get(ctx, o.Live, kit.Key{Namespace: namespace, Name: AdminUser}, &secret); err != nil {
		return c, err
	}
	field := func(name string) ceph.Secret { return ceph.NewSecret(string(bytes.TrimSpace(secret.Data[name]))) }
	c.AccessKey = field("accessKey")
	c.SecretKey = field("secretKey")
	if c.AccessKey.IsZero() || c.SecretKey.IsZero() {
		return c, kit.Waiting(kit.Wait{Reason: ReasonNotReady, Blocked: true, For: retryAfter, Message: fmt.Sprintf(
			"there is no key for the gateway at %s. Create Secret %s/%s with accessKey and secretKey, or the CephObjectStore that the StorageClass names",
			endpoint, namespace, AdminUser)})
	}
	return c, nil
}
