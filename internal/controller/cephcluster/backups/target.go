package backups

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// target holds the settings in the Secret that spec.backup.secretName names.
type target struct {
	Endpoint, Host, Region, Bucket, Prefix string
	Key                                    rgw.Key
	// CA is in PEM format, and replaces the system's roots.
	CA string
	// Recipients are public keys, one on each line.
	Recipients string
	Interval   time.Duration
}

// parseTarget reads a Secret, which is nil if it does not exist. An error's text is meant to follow "Secret NAME", and quotes no value.
func parseTarget(secret *corev1.Secret) (parsed target, err error) {
	if secret == nil {
		return parsed, errors.New("does not exist")
	}

	get := func(key string) string { return strings.TrimSpace(string(secret.Data[key])) }
	for _, key := range []string{"endpoint", "bucket", "recipients", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		if get(key) == "" {
			return parsed, fmt.Errorf("lacks the key %s", key)
		}
	}

	parsed = target{
		Endpoint: get("endpoint"), Region: cmp.Or(get("region"), "us-east-1"), Bucket: get("bucket"), Prefix: strings.Trim(get("prefix"), "/"),
		Key: rgw.Key{Access: ceph.NewSecret(get("AWS_ACCESS_KEY_ID")), Secret: ceph.NewSecret(get("AWS_SECRET_ACCESS_KEY"))},
		CA:  get("ca.crt"), Recipients: get("recipients"),
	}

	endpoint, err := url.Parse(parsed.Endpoint)
	if err != nil || (endpoint.Scheme != "http" && endpoint.Scheme != "https") || endpoint.Hostname() == "" || endpoint.User != nil || endpoint.RawQuery != "" {
		return target{}, errors.New("must have an endpoint such as https://s3.example.com")
	}
	parsed.Host = strings.ToLower(strings.TrimSuffix(endpoint.Hostname(), "."))

	parsed.Interval, err = time.ParseDuration(cmp.Or(get("interval"), "1h"))
	if err != nil || parsed.Interval < time.Minute {
		return target{}, errors.New("must have an interval of at least a minute, such as 6h")
	}

	if _, err := age.ParseRecipients(strings.NewReader(parsed.Recipients)); err != nil {
		return target{}, errors.New("must have only public keys (age1...) in recipients, one on each line")
	}
	if parsed.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(parsed.CA)) {
		return target{}, errors.New("has no PEM certificate in ca.crt")
	}
	return parsed, nil
}

// servedBy reports whether the endpoint is a known address of a store whose data is in this cluster. An Ingress in
// front of it is recognized only if the store's spec.hosting names it.
func (t target) servedBy(store *cephv1.CephObjectStore, services []corev1.Service) bool {
	if store.Spec.IsExternal() {
		return false
	}

	service := store.ServiceDomainName() // NAME.NAMESPACE.svc
	hosts := []string{objectstore.Advertised(store).Host}
	if h := store.Spec.Hosting; h != nil {
		hosts = append(hosts, h.DNSNames...)
	}
	for i := range services {
		if s := &services[i]; strings.HasPrefix(service, s.Name+".") {
			hosts = slices.Concat(hosts, s.Spec.ClusterIPs, s.Spec.ExternalIPs, []string{s.Spec.ClusterIP})
			for _, balancer := range s.Status.LoadBalancer.Ingress {
				hosts = append(hosts, balancer.IP, balancer.Hostname)
			}
		}
	}

	isShortName := strings.HasPrefix(service+".", t.Host+".")
	isQualifiedName := strings.HasPrefix(t.Host, service+".")
	return slices.Contains(hosts, t.Host) || isShortName || isQualifiedName
}
