package kms

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/usertext"
)

// Config is everything needed to connect to a service. The zero value means Kubernetes Secrets.
type Config struct {
	// Details is spec.security.kms.connectionDetails.
	Details map[string]string `json:"details,omitempty"`
	// Token is a Vault token or an IBM API key.
	Token string `json:"token,omitempty"`
	// CA, Cert and Key are PEM. For Azure, Cert includes the key and may be PKCS #12.
	CA   []byte `json:"ca,omitempty"`
	Cert []byte `json:"cert,omitempty"`
	Key  []byte `json:"key,omitempty"`
}

// Provider returns one of the provider constants.
func (c Config) Provider() string { return cmp.Or(c.Details["KMS_PROVIDER"], Secrets) }

// String names the service and omits the credentials.
func (c Config) String() string {
	addressKeys := map[string]string{Vault: "VAULT_ADDR", KMIP: "KMIP_ENDPOINT", Azure: "AZURE_VAULT_URL", IBM: "IBM_KP_SERVICE_INSTANCE_ID"}
	address, ok := addressKeys[c.Provider()]
	if !ok {
		return "Kubernetes Secrets"
	}
	return c.Provider() + " " + c.Details[address]
}

// localAddress matches the source in a network error, as in "read tcp 10.0.0.1:54321->10.0.0.2:8200". Its port differs in
// every error, and would cause a status write each time.
var localAddress = regexp.MustCompile(`\S+:\d+->`)

// Failure describes an error of the service for a status.
func (c Config) Failure(err error) string {
	return c.String() + ": " + localAddress.ReplaceAllString(err.Error(), "")
}

// Equal reports whether the settings and the credentials are the same.
func (c Config) Equal(o Config) bool { return reflect.DeepEqual(c, o) }

// Resolve validates spec.security.kms and adds the credentials. secret returns the data of a Secret,
// or nil if it does not exist. If secret is nil, only the settings are checked. Errors name the field.
func Resolve(details map[string]string, tokenSecret string, secret func(name string) (map[string][]byte, error)) (Config, error) {
	if len(details) == 0 {
		return Config{}, nil
	}

	config := Config{Details: maps.Clone(details)}
	for k, v := range config.Details {
		config.Details[k] = strings.TrimSpace(v)
	}

	checker := resolver{details: config.Details, secret: secret}
	fromTokenSecret := func(key string) []byte { return checker.readSecret("tokenSecretName", tokenSecret, key) }
	checker.require("KMS_PROVIDER")
	checker.oneOf("KMS_PROVIDER", Vault, KMIP, Azure, IBM)

	switch config.Provider() {
	case Vault:
		checker.require("VAULT_ADDR")
		checker.url("VAULT_ADDR")
		checker.oneOf("VAULT_SECRET_ENGINE", "kv")
		checker.oneOf("VAULT_BACKEND", "v1", "v2")
		checker.oneOf("VAULT_AUTH_METHOD", "token", "kubernetes")
		checker.check("VAULT_CAPATH", "is not supported; use VAULT_CACERT", func(string) bool { return false })
		checker.check("VAULT_SKIP_VERIFY", "must be true or false", isBool)

		// A token Secret takes precedence over the Kubernetes auth method.
		if config.Details["VAULT_AUTH_METHOD"] == "kubernetes" && tokenSecret == "" {
			checker.require("VAULT_AUTH_KUBERNETES_ROLE")
		} else {
			config.Token = usertext.Trimmed(fromTokenSecret("token"))
		}
		config.CA = checker.readOptionalSecret("VAULT_CACERT", "cert")
		config.Cert = checker.readOptionalSecret("VAULT_CLIENT_CERT", "cert")
		config.Key = checker.readOptionalSecret("VAULT_CLIENT_KEY", "key")
	case KMIP:
		checker.require("KMIP_ENDPOINT")
		checker.check("KMIP_ENDPOINT", "must be host:port", isHostPort)
		for _, key := range []string{"READ_TIMEOUT", "WRITE_TIMEOUT"} {
			checker.check(key, "must be 1 to 255 seconds", isTimeout)
		}
		config.CA = fromTokenSecret("CA_CERT")
		config.Cert = fromTokenSecret("CLIENT_CERT")
		config.Key = fromTokenSecret("CLIENT_KEY")
	case Azure:
		checker.require("AZURE_VAULT_URL", "AZURE_CLIENT_ID", "AZURE_TENANT_ID", "AZURE_CERT_SECRET_NAME")
		checker.url("AZURE_VAULT_URL")
		config.Cert = checker.readOptionalSecret("AZURE_CERT_SECRET_NAME", "CLIENT_CERT")
	case IBM:
		checker.require("IBM_KP_SERVICE_INSTANCE_ID")
		checker.url("IBM_KP_BASE_URL")
		checker.url("IBM_KP_TOKEN_URL")
		config.Token = usertext.Trimmed(fromTokenSecret("IBM_KP_SERVICE_API_KEY"))
	}
	return config, checker.err
}

func isBool(value string) bool {
	_, err := strconv.ParseBool(value)
	return err == nil
}

func isHostPort(value string) bool {
	_, _, err := net.SplitHostPort(value)
	return err == nil
}

// isTimeout reports whether value is a number of seconds from 1 to 255.
func isTimeout(value string) bool {
	seconds, err := strconv.ParseUint(value, 10, 8)
	return err == nil && seconds > 0
}

// resolver validates settings and reads Secrets. It keeps the first error in err, so that its callers need not check each
// step.
type resolver struct {
	details map[string]string
	secret  func(string) (map[string][]byte, error)
	err     error
}

func (r *resolver) fail(field, problem string) {
	r.err = cmp.Or(r.err, fmt.Errorf("spec.security.kms.%s: %s", field, problem))
}

func (r *resolver) require(keys ...string) {
	for _, key := range keys {
		if r.details[key] == "" {
			r.fail("connectionDetails."+key, "is required")
		}
	}
}

// check validates a setting if it is present.
func (r *resolver) check(key, problem string, valid func(string) bool) {
	if v := r.details[key]; v != "" && !valid(v) {
		r.fail("connectionDetails."+key, problem)
	}
}

func (r *resolver) oneOf(key string, allowed ...string) {
	r.check(key, "must be "+strings.Join(allowed, " or "), func(v string) bool { return slices.Contains(allowed, v) })
}

func (r *resolver) url(key string) {
	r.check(key, "must be an http or https URL without a password", func(v string) bool {
		u, err := url.Parse(v)
		return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
	})
}

// readOptionalSecret returns a key of the Secret that a setting names, or nil if the setting is absent.
func (r *resolver) readOptionalSecret(setting, key string) []byte {
	if r.details[setting] == "" {
		return nil
	}
	return r.readSecret("connectionDetails."+setting, r.details[setting], key)
}

// readSecret returns a key of the Secret with the given name. field is where the spec names that Secret, for errors.
func (r *resolver) readSecret(field, name, key string) []byte {
	if name == "" {
		r.fail(field, "is required")
		return nil
	}
	if r.secret == nil {
		return nil
	}

	data, err := r.secret(name)
	if err != nil {
		r.fail(field, err.Error())
	} else if usertext.Trimmed(data[key]) == "" {
		r.fail(field, fmt.Sprintf("Secret %q does not exist or has no key %q", name, key))
	}
	return usertext.Decode(data[key])
}
