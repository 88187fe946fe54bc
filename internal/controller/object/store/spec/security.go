package spec

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// This file resolves a store's TLS, Keystone and Vault settings.

const certificateField = "spec.gateway.sslCertificateRef"

// Certificates returns the valid certificates of a PEM file, without any key.
func Certificates(file []byte) string {
	var out []byte
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			out = append(out, pem.EncodeToMemory(block)...)
		}
	}
	return string(out)
}

// trust makes the operator's connection accept the certificates in chain, and the CA in the Secret that chain comes from.
func (r *resolver) trust(secret string, chain []byte) {
	if chain != nil && Certificates(chain) == "" {
		r.problem(certificateField, "Secret %q holds no valid PEM certificate", secret)
	}
	r.watchExpiry(certificateField, secret, chain)

	data, _ := r.secrets(secret)
	r.Connection.Trust = Certificates(chain) + Certificates(usertext.Decode(data["ca.crt"]))
	r.Connection.InsecureSkipVerify = string(data["insecureSkipVerify"]) == "true"
}

func (r *resolver) watchExpiry(field, secret string, content []byte) {
	r.Certificates = append(r.Certificates, certificate.Source{
		Field: field, Secret: kit.Key{Namespace: r.store.Namespace, Name: secret}, PEM: content, Bundle: field == caBundleField,
	})
}

// certificate resolves the gateways' HTTPS certificate. Its Secret has tls.crt and tls.key, or both in the single key "cert".
func (r *resolver) certificate() {
	gateway := &r.store.Spec.Gateway
	switch {
	case gateway.SecurePort == 0:
		return
	case !gateway.HasTLS():
		r.problem("spec.gateway.securePort", "HTTPS needs a certificate; set %s", certificateField)
		return
	case gateway.SecurePort == gateway.Port:
		r.problem("spec.gateway.securePort", "must differ from spec.gateway.port")
	}

	name := cmp.Or(gateway.SSLCertificateRef, gateway.ServingCertificateSecret())
	chain := r.secret(certificateField, name, corev1.TLSCertKey, "cert")
	key := r.secret(certificateField, name, corev1.TLSPrivateKeyKey, "cert")
	if _, err := tls.X509KeyPair(chain, key); err == nil {
		r.Files[CertificateFile] = chain
		r.Files[keyFile] = key
		r.trust(name, chain)
	} else if chain != nil && key != nil {
		r.problem(certificateField, "Secret %q is not a usable certificate and key: %v", name, err)
	}
}

const caBundleField = "spec.gateway.caBundleRef"

func (r *resolver) caBundle() {
	const field = caBundleField
	if name := r.store.Spec.Gateway.CaBundleRef; name != "" {
		bundle := r.secret(field, name, "cabundle")
		r.Files[caBundleFile] = bundle
		r.watchExpiry(field, name, bundle)
		if bundle != nil && Certificates(bundle) == "" {
			r.problem(field, "Secret %q holds no valid PEM certificate", name)
		}
	}
}

func (r *resolver) tlsSettings(security *cephv1.ObjectStoreSecuritySpec) {
	for field, names := range map[string][]string{"ciphers": security.Ciphers, "cipherSuites": security.CipherSuites, "tlsGroups": security.TLSGroups} {
		// These characters would start another frontend or setting.
		if strings.ContainsAny(strings.Join(names, ""), ", \t\n$") {
			r.problem("spec.security."+field, "names cannot contain commas, spaces or dollar signs")
		}
	}

	ssl := security.SSLOptions
	onlyTLS13 := ssl != nil && !ptr.Deref(ssl.TLSv1_2, true) && !ptr.Deref(ssl.TLSv1_1, false) && !ptr.Deref(ssl.TLSv1_0, false)
	if onlyTLS13 && len(security.Ciphers) > 0 {
		r.problem("spec.security.ciphers", "they apply up to TLS 1.2, which sslOptions disables; use cipherSuites")
	}
}

// tlsFrontend returns the HTTPS settings of the beast frontend.
func tlsFrontend(security *cephv1.ObjectStoreSecuritySpec) string {
	frontend := " ssl_certificate=" + filesDir + "/" + CertificateFile + " ssl_private_key=" + filesDir + "/" + keyFile
	if security == nil {
		return frontend
	}

	add := func(name string, values []string) {
		if len(values) > 0 {
			frontend += " " + name + "=" + strings.Join(values, ":")
		}
	}

	if ssl := security.SSLOptions; ssl != nil {
		on := map[string]bool{
			"default_workarounds": ptr.Deref(ssl.DefaultWorkarounds, false),
			"no_compression":      ptr.Deref(ssl.NoCompression, false),
			"single_dh_use":       ptr.Deref(ssl.SingleDiffieHellmanUse, false),
			"no_sslv2":            !ptr.Deref(ssl.SSLv2, false),
			"no_sslv3":            !ptr.Deref(ssl.SSLv3, false),
			"no_tlsv1":            !ptr.Deref(ssl.TLSv1_0, false),
			"no_tlsv1_1":          !ptr.Deref(ssl.TLSv1_1, false),
			"no_tlsv1_2":          !ptr.Deref(ssl.TLSv1_2, true),
		}
		maps.DeleteFunc(on, func(_ string, set bool) bool { return !set })
		add("ssl_options", slices.Sorted(maps.Keys(on)))
	}

	add("ssl_ciphers", security.Ciphers)
	add("ssl_ciphersuites", security.CipherSuites)
	add("tls_groups", security.TLSGroups)
	return frontend
}

func (r *resolver) keystone() {
	keystone := r.store.Spec.Auth.Keystone
	if keystone == nil {
		return
	}

	const prefix = "spec.auth.keystone."
	address := keystone.Url
	if base, ok := strings.CutSuffix(strings.TrimRight(address, "/"), "/v3"); ok { // as in OS_AUTH_URL; RGW appends it
		address = base
	}
	r.set(prefix+"url", "rgw_keystone_url", address)
	r.set(prefix+"acceptedRoles", "rgw_keystone_accepted_roles", strings.Join(keystone.AcceptedRoles, ","))
	r.setIfPresent(prefix+"tokenCacheSize", "rgw_keystone_token_cache_size", keystone.TokenCacheSize)

	tenants := strings.ToLower(string(keystone.ImplicitTenants))
	if slices.Contains([]string{"true", "false", "swift", "s3"}, tenants) {
		r.set(prefix+"implicitTenants", "rgw_keystone_implicit_tenants", tenants)
	} else if tenants != "" {
		r.problem(prefix+"implicitTenants", "must be true, false, swift or s3")
	}

	field := prefix + "serviceUserSecretName"
	name := keystone.ServiceUserSecretName
	domain := r.secret(field, name, "OS_USER_DOMAIN_NAME")
	r.set(field, "rgw_keystone_admin_domain", domain)
	r.set(field, "rgw_keystone_admin_project", r.secret(field, name, "OS_PROJECT_NAME"))
	r.set(field, "rgw_keystone_admin_user", r.secret(field, name, "OS_USERNAME"))
	r.file("rgw-keystone-admin-password-path", KeystonePasswordFile, r.secret(field, name, "OS_PASSWORD"))
	if !r.version.AtLeast(release.V(20, 0, 0)) { // Tentacle dropped version 2 and the option
		r.flag("rgw-keystone-api-version", "3")
	}

	data, _ := r.secrets(name)
	for key, want := range map[string]string{"OS_AUTH_TYPE": "password", "OS_IDENTITY_API_VERSION": "3", "OS_PROJECT_DOMAIN_NAME": usertext.Value(domain)} {
		if have := usertext.Value(data[key]); have != "" && have != want {
			r.problem(field, "%s of Secret %q is not supported: RGW needs password authentication, API version 3, and the user and project in one domain",
				key, name)
		}
	}
}

// vault configures one kind of server-side encryption from the settings in field. backendFlag is the flag that selects Vault,
// prefix begins the names of the other flags, and engines are the secret engines that RGW supports for this kind.
func (r *resolver) vault(field, backendFlag, prefix string, settings cephv1.KeyManagementServiceSpec, engines ...string) {
	if !settings.IsEnabled() {
		return
	}

	details := settings.ConnectionDetails
	detailsField := field + ".connectionDetails."
	// oneOf returns a connection detail, or fallback if it is not set. It reports a problem unless the result is allowed.
	oneOf := func(key, fallback string, allowed ...string) string {
		value := cmp.Or(details[key], fallback)
		if !slices.Contains(allowed, value) {
			r.problem(detailsField+key, "must be %s", strings.Join(allowed, " or "))
		}
		return value
	}

	r.flag(backendFlag, oneOf("KMS_PROVIDER", "", "vault"))
	r.flag(prefix+"addr", details["VAULT_ADDR"])
	if details["VAULT_ADDR"] == "" {
		r.problem(detailsField+"VAULT_ADDR", "is required")
	}

	engine := oneOf("VAULT_SECRET_ENGINE", "", engines...)
	r.flag(prefix+"secret-engine", engine)
	if engine == "kv" {
		oneOf("VAULT_BACKEND", "v2", "v2")
		r.flag(prefix+"prefix", path.Join("/v1", cmp.Or(details["VAULT_BACKEND_PATH"], "secret"), "data"))
	} else {
		r.flag(prefix+"prefix", "/v1/transit")
	}

	method := oneOf("VAULT_AUTH_METHOD", "token", "token", "agent")
	r.flag(prefix+"auth", method)
	if method == "token" {
		r.file(prefix+"token-file", prefix+"token", r.secret(field+".tokenSecretName", settings.TokenSecretName, "token"))
	}

	if skip, _ := strconv.ParseBool(details["VAULT_SKIP_VERIFY"]); skip {
		r.flag(prefix+"verify-ssl", "false")
	}
	for _, file := range []struct{ detail, key, flag string }{
		{"VAULT_CACERT", "cert", "ssl-cacert"},
		{"VAULT_CLIENT_CERT", "cert", "ssl-clientcert"},
		{"VAULT_CLIENT_KEY", "key", "ssl-clientkey"},
	} {
		if name := details[file.detail]; name != "" {
			r.file(prefix+file.flag, prefix+file.flag, r.secret(detailsField+file.detail, name, file.key))
		}
	}

	// The operator can try the gateways' access to Vault only if it knows how they log in. It does not with a Vault agent,
	// which adds its own token, or if the user overrides Vault options by hand.
	if method == "token" && !r.overrides(prefix) {
		r.Vaults[field] = r.vaultAsGateways(prefix, engine, details)
	}
}

// overrides reports whether the store sets a gateway option by hand whose name begins with prefix.
func (r *resolver) overrides(prefix string) bool {
	gateway := &r.store.Spec.Gateway
	set := slices.Concat(
		slices.Collect(maps.Keys(gateway.RgwConfig)),
		slices.Collect(maps.Keys(gateway.RgwConfigFromSecret)),
		slices.Collect(maps.Keys(gateway.RgwCommandFlags)),
	)
	return slices.ContainsFunc(set, func(name string) bool {
		return strings.HasPrefix(options.Normalize(strings.TrimLeft(name, "-")), options.Normalize(prefix))
	})
}

// vaultAsGateways returns the Vault settings that take effect in the gateways, with the credentials from their files.
func (r *resolver) vaultAsGateways(prefix, engine string, details map[string]string) kms.Config {
	return kms.Config{
		Details: map[string]string{
			"KMS_PROVIDER":        kms.Vault,
			"VAULT_ADDR":          details["VAULT_ADDR"],
			"VAULT_SECRET_ENGINE": engine,
			"VAULT_BACKEND_PATH":  details["VAULT_BACKEND_PATH"],
			"VAULT_SKIP_VERIFY":   details["VAULT_SKIP_VERIFY"],
		},
		// A token of only whitespace must not become empty, because package kms would then log in with the operator's
		// ServiceAccount.
		Token: cmp.Or(usertext.Trimmed(r.Files[prefix+"token"]), "blank"),
		CA:    r.Files[prefix+"ssl-cacert"],
		Cert:  r.Files[prefix+"ssl-clientcert"],
		Key:   r.Files[prefix+"ssl-clientkey"],
	}
}
