package spec

import (
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// Config is a store's gateway configuration with all Secrets resolved.
type Config struct {
	// Files are installed in filesDir.
	Files map[string][]byte
	// Flags are arguments of radosgw. Options that name a file are flags, so that each pod's options
	// match its files.
	Flags []string
	// Options belong in the mon config database.
	Options map[options.Option]options.Value
	// Mounted holds the content of the Secrets of additionalVolumeMounts, so that a change of one replaces the pods.
	Mounted []map[string][]byte
	// Connection has the fields that come from the user's Secrets.
	Connection objectstore.Connection
	// Certificates are the certificates in the user's Secrets whose expiry is watched.
	Certificates []certificate.Source
	// Vaults has the settings with which the operator can try the gateways' access to Vault, by field.
	Vaults map[string]kms.Config
	// Problems has a message for each invalid field or Secret. If there are any, the other fields are incomplete and must not
	// be used.
	Problems []string
	// Missing is the subset of Problems that are Secrets which do not exist yet.
	Missing sets.Set[string]
}

// Names in Config.Files.
const (
	CertificateFile      = "rgw-cert.pem"
	KeystonePasswordFile = "keystone-password"
	keyFile              = "rgw-key.pem"
	caBundleFile         = "ca-bundle.crt" // gateway.CABundle in castellan-node
)

// Secrets returns the data of a Secret and whether it exists.
type Secrets func(name string) (map[string][]byte, bool)

// resolver builds a Config. Each method that is named after a part of the spec validates that part, and adds its files, flags,
// options and problems.
type resolver struct {
	Config
	store   *cephv1.CephObjectStore
	zone    Zone
	secrets Secrets
	version release.Version
}

// Resolve validates a store and builds its configuration.
func Resolve(store *cephv1.CephObjectStore, zone Zone, version release.Version, secrets Secrets) Config {
	result := &resolver{
		store:   store,
		zone:    zone,
		secrets: secrets,
		version: version,
		Missing: sets.New[string](),
		Files:   map[string][]byte{},
		Options: map[options.Option]options.Value{},
		Vaults:  map[string]kms.Config{},
	}
	if store.Spec.IsExternal() {
		result.external()
		return result.Config
	}

	if port := store.Spec.Gateway.Port; port < 0 || port > math.MaxUint16 {
		result.problem("spec.gateway.port", "%d is not a port; use 1 to 65535, for example 80", port)
	}
	result.certificate()
	result.caBundle()
	result.protocols()
	result.keystone()
	if security := store.Spec.Security; security != nil {
		result.tlsSettings(security)
		result.vault("spec.security.kms", "rgw-crypt-s3-kms-backend", "rgw-crypt-vault-", security.KeyManagementService, "kv", "transit")
		result.vault("spec.security.s3", "rgw-crypt-sse-s3-backend", "rgw-crypt-sse-s3-vault-", security.ServerSideEncryptionS3, "transit")
	}
	result.hosting()
	result.readAffinity()
	result.mounts()
	if !store.Spec.IsMultisite() {
		result.placements(&store.Spec.SharedPools)
	}

	result.settings()

	slices.Sort(result.Problems)
	result.Problems = slices.Compact(result.Problems)
	return result.Config
}

func (r *resolver) problem(field, format string, args ...any) {
	r.Problems = append(r.Problems, field+": "+fmt.Sprintf(format, args...))
}

func (r *resolver) missing(field, secret string) {
	r.problem(field, "Secret %q does not exist", secret)
	r.Missing.Insert(r.Problems[len(r.Problems)-1])
}

func (r *resolver) flag(name, value string) { r.Flags = append(r.Flags, "--"+name+"="+value) }

// file adds a file, and the flag that gives its path to radosgw.
func (r *resolver) file(flag, name string, data []byte) {
	r.Files[name] = data
	r.flag(flag, filesDir+"/"+name)
}

// Option names an option of the store's gateways.
func Option(store *cephv1.CephObjectStore, name string) options.Option {
	return options.Option{Who: User(store).Entity, Name: options.Normalize(name)}
}

// set adds an option. field is the part of the spec that it comes from. A value of type []byte is the content of a Secret, and
// is marked as such.
func (r *resolver) set(field, name string, value any) {
	option := options.Value{Text: ceph.NewSecret(fmt.Sprint(value)), From: field}
	if data, ok := value.([]byte); ok {
		option.Text = ceph.NewSecret(usertext.Value(data))
		option.FromSecret = true
	}
	r.Options[Option(r.store, name)] = option
}

func (r *resolver) setIfPresent[T any](field, name string, value *T) {
	if value != nil {
		r.set(field, name, *value)
	}
}

// secret returns the text of the first of keys that the Secret has, or reports a problem. The gateways get a copy of that text,
// and do not mount the Secret.
func (r *resolver) secret(field, name string, keys ...string) []byte {
	data, found := r.secrets(name)
	for _, key := range keys {
		if len(data[key]) > 0 {
			return usertext.Decode(data[key])
		}
	}

	if found {
		r.problem(field, "Secret %q has no key %s", name, strings.Join(keys, " or "))
	} else {
		r.missing(field, name)
	}
	return nil
}

// external validates an external store, and reads its connection from the Secret named objectstore.AdminUser.
func (r *resolver) external() {
	const field = "spec.gateway.externalRgwEndpoints"
	for i, endpoint := range r.store.Spec.Gateway.ExternalRgwEndpoints {
		if net.ParseIP(endpoint.Host()) == nil && len(validation.IsDNS1123Subdomain(strings.ToLower(endpoint.Host()))) > 0 {
			r.problem(fmt.Sprintf("%s[%d]", field, i), "%q is neither an IP address nor a host name", endpoint.Host())
		}
	}

	key := func(name string) ceph.Secret {
		return ceph.NewSecret(usertext.Trimmed(r.secret(field, objectstore.AdminUser, name)))
	}
	r.Connection = objectstore.Connection{URL: objectstore.Advertised(r.store).URL(), AccessKey: key("accessKey"), SecretKey: key("secretKey")}

	if name := r.store.Spec.Gateway.SSLCertificateRef; name != "" {
		r.trust(name, r.secret(certificateField, name, corev1.TLSCertKey, "cert", "ca.crt"))
	}
	r.Problems = slices.Compact(r.Problems)
}

func (r *resolver) protocols() {
	var apis []string
	all := []cephv1.ObjectStoreAPI{"s3", "s3website", "swift", "swift_auth", "admin", "sts", "iam", "notifications"}
	for _, api := range all {
		// RGW turns S3 on if s3website is on. So without S3, s3website is left out too, unless enableAPIs lists it.
		implied := api == "s3website" && len(r.store.Spec.Protocols.EnableAPIs) == 0 && !objectstore.Serves(r.store, "s3")
		if objectstore.Serves(r.store, api) && !implied {
			apis = append(apis, string(api))
		}
	}
	if len(apis) < len(all) {
		r.flag("rgw-enable-apis", strings.Join(apis, ","))
	}

	if s3 := r.store.Spec.Protocols.S3; s3 != nil {
		r.setIfPresent("spec.protocols.s3.authUseKeystone", "rgw_s3_auth_use_keystone", s3.AuthUseKeystone)
	}
	if swift := r.store.Spec.Protocols.Swift; swift != nil {
		r.setIfPresent("spec.protocols.swift.accountInUrl", "rgw_swift_account_in_url", swift.AccountInUrl)
		r.setIfPresent("spec.protocols.swift.urlPrefix", "rgw_swift_url_prefix", swift.UrlPrefix)
		r.setIfPresent("spec.protocols.swift.versioningEnabled", "rgw_swift_versioning_enabled", swift.VersioningEnabled)
	}
}

// hosting sets the host names of the gateways. They include every name of the Service, because RGW takes a host that is not
// listed for the name of a bucket.
func (r *resolver) hosting() {
	hosting := r.store.Spec.Hosting
	if hosting == nil || (hosting.AdvertiseEndpoint == nil && len(hosting.DNSNames) == 0) {
		return
	}

	for i, name := range hosting.DNSNames {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			r.problem(fmt.Sprintf("spec.hosting.dnsNames[%d]", i), "%q must be a lowercase host name without wildcard", name)
		}
	}
	if endpoint := hosting.AdvertiseEndpoint; endpoint != nil && len(validation.IsDNS1123Subdomain(strings.ToLower(endpoint.DnsName))) > 0 {
		r.problem("spec.hosting.advertiseEndpoint.dnsName", "%q must be a host name without scheme, port or wildcard", endpoint.DnsName)
	}

	short := r.store.ServiceName()
	long := r.store.ServiceDomainName()
	advertised := objectstore.Advertised(r.store).Host
	others := sets.New(hosting.DNSNames...).Insert(short, short+"."+r.store.Namespace, long, long+".cluster.local")
	for _, endpoint := range r.zone.CustomEndpoints {
		if host := EndpointHost(endpoint); host != "" && net.ParseIP(host) == nil {
			others.Insert(host)
		}
	}

	others.Delete(advertised)
	r.flag("rgw-dns-name", advertised+","+strings.Join(sets.List(others), ","))
}

// ReadAffinityWorks reports whether gateways can read from replicas. Squid lacks the option, and
// with 20.2.0 such reads corrupt data (rook#16839).
func ReadAffinityWorks(version release.Version) bool { return version.AtLeast(release.V(20, 2, 1)) }

// CipherSuitesWork reports whether gateways know ssl_ciphersuites (ceph#69179 and its backports).
func CipherSuitesWork(version release.Version) bool {
	if version.Major == 19 {
		return version.AtLeast(release.V(19, 2, 5))
	}
	return version.AtLeast(release.V(20, 2, 3))
}

func (r *resolver) readAffinity() {
	if a := r.store.Spec.Gateway.ReadAffinity; a != nil && ReadAffinityWorks(r.version) {
		r.flag("rados-replica-read-policy", a.Type)
	}
}

// mounts validates additionalVolumeMounts, and reads their Secrets.
func (r *resolver) mounts() {
	used := sets.New(".")
	for i, mount := range r.store.Spec.Gateway.AdditionalVolumeMounts {
		field := fmt.Sprintf("spec.gateway.additionalVolumeMounts[%d]", i)
		dir := path.Join(".", mount.SubPath)
		if used.Has(dir) || !fs.ValidPath(dir) {
			r.problem(field+".subPath", "%q must be a directory of its own below %s", mount.SubPath, additionalDir)
		}
		used.Insert(dir)

		if mount.VolumeSource == nil || mount.VolumeSource.IsEmpty() {
			r.problem(field+".volumeSource", "set one source")
		} else if secret := mount.VolumeSource.Secret; secret != nil {
			data, found := r.secrets(secret.SecretName)
			r.Mounted = append(r.Mounted, data)
			if !found && !ptr.Deref(secret.Optional, false) {
				r.missing(field, secret.SecretName)
			}
		}
	}
}

// settings adds Rook's defaults and then the user's settings, which override everything else.
func (r *resolver) settings() {
	gateway := &r.store.Spec.Gateway
	for _, name := range []string{"rgw_log_nonexistent_bucket", "rgw_log_object_name_utc", "rgw_enable_usage_log"} {
		r.Options[Option(r.store, name)] = options.Default("true")
	}
	r.set("spec.gateway.disableMultisiteSyncTraffic", "rgw_run_sync_thread", !gateway.DisableMultisiteSyncTraffic)
	r.set("", "rgw_zone", r.zone.Site.Zone)
	r.set("", "rgw_zonegroup", r.zone.Site.Group)

	for _, name := range slices.Sorted(maps.Keys(gateway.RgwConfig)) {
		r.set(UserOptionField+name+"]", name, gateway.RgwConfig[name])
	}
	for _, name := range slices.Sorted(maps.Keys(gateway.RgwConfigFromSecret)) {
		field := "spec.gateway.rgwConfigFromSecret[" + name + "]"
		ref := gateway.RgwConfigFromSecret[name]
		data, _ := r.secrets(ref.Name)
		if len(data[ref.Key]) > 0 || !ptr.Deref(ref.Optional, false) {
			r.set(field, name, r.secret(field, ref.Name, ref.Key))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(gateway.RgwCommandFlags)) {
		r.flag(strings.ReplaceAll(options.Normalize(strings.TrimLeft(name, "-")), "_", "-"), gateway.RgwCommandFlags[name])
	}
}

// UserOptionField is the prefix of options.Value.From for an option from spec.gateway.rgwConfig.
const UserOptionField = "spec.gateway.rgwConfig["
