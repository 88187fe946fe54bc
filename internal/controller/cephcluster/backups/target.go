package backups

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// target holds the settings in the Secret that spec.backup.secretName names.
type target struct {
	// Endpoint is the URL of the S3 service, and Host is its host name in lower case.
	Endpoint, Host         string
	Region, Bucket, Prefix string
	// Key holds the S3 credentials.
	Key rgw.Key
	// CA is in PEM format, and replaces the system's roots.
	CA string
	// Recipients are the age public keys that backups are encrypted to, one on each line.
	Recipients string
	// Interval is the longest time between two backups.
	Interval time.Duration
}

// parseTarget reads a Secret, which is nil if it does not exist. An error's text is meant to follow "Secret NAME", and quotes no value.
func parseTarget(secret *corev1.Secret) (parsed target, err error) {
	if secret == nil {
		return parsed, errors.New("does not exist")
	}

	get := func(key string) string { return usertext.Trimmed(secret.Data[key]) }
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
	if err != nil || !isPlainHTTPURL(endpoint) {
		return target{}, errors.New("must have an endpoint such as https://s3.example.com")
	}
	parsed.Host = strings.ToLower(strings.TrimSuffix(endpoint.Hostname(), "."))

	parsed.Interval, err = time.ParseDuration(cmp.Or(get("interval"), "1h"))
	if err != nil || parsed.Interval < time.Minute {
		return target{}, errors.New("must have an interval of at least a minute, such as 6h")
	}

	if _, err := backup.ParseRecipients(parsed.Recipients); err != nil {
		return target{}, fmt.Errorf("must have only public keys in recipients, and each line %w", err)
	}
	if parsed.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(parsed.CA)) {
		return target{}, errors.New("has no PEM certificate in ca.crt")
	}
	return parsed, nil
}

// isPlainHTTPURL reports whether u is an http or https URL with a host, and with neither credentials nor a query.
func isPlainHTTPURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Hostname() != "" && u.User == nil && u.RawQuery == ""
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

	isShortName := strings.HasPrefix(service+".", t.Host+".") // NAME, NAME.NAMESPACE or NAME.NAMESPACE.svc
	isQualifiedName := strings.HasPrefix(t.Host, service+".") // followed by the cluster's domain
	return slices.Contains(hosts, t.Host) || isShortName || isQualifiedName
}

// serviceHost matches the names under which a pod finds a Service: NAME, NAME.NAMESPACE, and NAME.NAMESPACE.svc with any
// cluster domain. Before the last form may come the name of one of the Service's pods.
var serviceHost = regexp.MustCompile(`^([a-z0-9-]+)(?:\.([a-z0-9-]{1,63}))?$|([a-z0-9-]+)\.([a-z0-9-]{1,63})\.svc(?:\.|$)`)

// service returns the Service that the host would name for a pod in the given namespace, and whether it can name one at all.
func (t target) service(namespace string) (kit.Key, bool) {
	match := serviceHost.FindStringSubmatch(t.Host)
	if match == nil {
		return kit.Key{}, false
	}
	return kit.Key{Name: cmp.Or(match[1], match[3]), Namespace: cmp.Or(match[2], match[4], namespace)}, true
}
