package supportbundle

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// minLiteral is the minimum length of a known secret that is removed wherever it occurs. A shorter one would
// match ordinary words and numbers.
const minLiteral = 6

// secretName matches the end of the name of a setting that holds a secret. A bare "key" does not, since
// selectors and tolerations have one.
const secretName = `(?i:passw(?:or)?d|passphrase|[_-]pass|[_-]pwd|bindpw|authtok|psk|secret|token|credentials?|signature|authorization|` +
	`[a-z0-9][_ -]key|(?:secret|access|api|private|user|admin)key|encryption_keys|(?:key|secret)[_-]?id)`

var (
	isSecretName = regexp.MustCompile(secretName + `$`)
	// mayHoldSecret lists words of which every match of an inText pattern has one. The patterns are slow, so they run only on
	// the lines with such a word.
	mayHoldSecret = []string{"pass", "pw", "authtok", "psk", "secret", "token", "credential", "signature", "authorization", "key", "bearer", "://"}
	// inText patterns match what precedes a secret as their first group, and then the secret.
	inText = []*regexp.Regexp{
		// The user and password in a URL.
		regexp.MustCompile(`(://)[^/\s@"]*(?::[^\s"]*)?@`),
		// A command in Ceph's audit log, which has the name and the value of a setting as separate JSON fields.
		regexp.MustCompile(`(` + secretName + `\\*",\s*\\*"val(?:ue)?\\*":).*`),
		// name=value, name: value, --name value, and a bearer token.
		regexp.MustCompile(`((?:` + secretName + `|--key|\.key)\\*["']?[ \t]*[=:]|--[\w-]*` + secretName + ` |(?i:bearer) ).*`),
		// The commands that store a value in Ceph's key-value store or configuration.
		regexp.MustCompile(`(config-key (?:set|put)|config set \S+ \S*` + secretName + ` ).*`),
	}
	// byShape patterns match cephx keys, base64-encoded JSON (peer tokens, JWTs), NVMe keys, Vault tokens
	// and private keys.
	byShape = []*regexp.Regexp{
		regexp.MustCompile(`A[Qg][A-Za-z0-9+/]{36,}=*`),
		regexp.MustCompile(`eyJ[\w+/.=-]{20,}`),
		regexp.MustCompile(`DHHC-1:[\w+/=:]+`),
		regexp.MustCompile(`NVMeTLSkey-1:[\w+/=:]+`),
		regexp.MustCompile(`hv[sb]\.[\w-]{20,}`),
		regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.*?)(?:-----END [A-Z ]*-----|$)`),
	}
)

// redactor removes secrets in three ways: by the name of their setting, by their shape, and by their value. known holds the
// values that it has learned from Secrets and from settings with a secret's name.
type redactor struct{ known sets.Set[string] }

// learnSecret learns a Secret's values, except those that the operator itself publishes.
func (r redactor) learnSecret(s *corev1.Secret) {
	public := []string{
		"fsid", "cluster-name", "ceph-username", "mon_host", "mon_initial_members", "userID", "adminID", "pool", "cluster", "fs", "namespace", "Endpoint",
	}
	for key, value := range s.Data {
		if !slices.Contains(public, key) {
			r.learn(string(value))
			r.learn(string(usertext.Decode(value))) // as the operator passes it on
		}
	}
}

// learn records a value and its lines, in the encodings that a log might use.
func (r redactor) learn(value string) {
	for _, v := range append(strings.Split(value, "\n"), value) {
		r.known.Insert(base64.StdEncoding.EncodeToString([]byte(v)))
		v = strings.TrimSpace(v)
		if v == "" {
			continue
		}
		r.known.Insert(v, url.QueryEscape(v))

		// A value is escaped twice if it is in JSON text, such as an annotation, that is itself a string in a JSON file.
		for _, once := range jsonEscapes(v) {
			r.known.Insert(once)
			r.known.Insert(jsonEscapes(once)...)
		}
	}
}

// jsonEscapes returns both forms that text can have inside a JSON string. Go's encoder escapes <, > and & by default, and
// most others do not.
func jsonEscapes(text string) (forms []string) {
	for _, escapeHTML := range []bool{true, false} {
		var quoted strings.Builder
		encoder := json.NewEncoder(&quoted)
		encoder.SetEscapeHTML(escapeHTML)
		_ = encoder.Encode(text) // a string always encodes

		form := strings.TrimPrefix(quoted.String(), `"`)
		forms = append(forms, strings.TrimSuffix(form, "\"\n"))
	}
	return forms
}

// literals returns a replacer of everything learned so far.
func (r redactor) literals() *strings.Replacer {
	values := r.known.UnsortedList()
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may begin with another

	var pairs []string
	for _, v := range values {
		if len(v) >= minLiteral {
			pairs = append(pairs, v, ceph.Redacted)
		}
	}
	return strings.NewReplacer(pairs...)
}

// redactText removes secrets by name and shape. After a name it drops the rest of the line, since
// nothing says where the value ends.
func redactText(text string) string {
	for _, pattern := range byShape {
		text = pattern.ReplaceAllString(text, ceph.Redacted)
	}

	var redacted strings.Builder
	for line := range strings.Lines(text) {
		lower := strings.ToLower(line)
		if slices.ContainsFunc(mayHoldSecret, func(word string) bool { return strings.Contains(lower, word) }) {
			for _, pattern := range inText {
				line = pattern.ReplaceAllString(line, "${1} "+ceph.Redacted+" ")
			}
		}
		redacted.WriteString(line)
	}
	return redacted.String()
}

// redact removes the secrets from decoded JSON in place, learns them, and returns the result. name is the key, setting or
// flag whose value v is, or "".
func (r redactor) redact(name string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		setting, _ := v["name"].(string) // an environment variable, or an option in Ceph's config dump
		for key, value := range v {
			text, _ := value.(string)
			switch {
			// The last applied manifest and binary data could hold a secret in a form that is not recognized.
			case key == "managedFields" || key == "binaryData" || strings.Contains(key, "last-applied"):
				delete(v, key)
			case key == "value" && text != "" && r.known.Has(text):
				v[key] = ceph.Redacted
			case key == "value":
				v[key] = r.redact(setting, value)
			default:
				v[key] = r.redact(key, value)
			}
		}
	case []any:
		// The value of a flag can be the next argument, so each item is redacted under the name of the flag before it.
		flag := ""
		for i, item := range v {
			v[i] = r.redact(flag, item)
			flag, _ = item.(string)
			if !strings.HasPrefix(flag, "--") || strings.Contains(flag, "=") {
				flag = ""
			}
		}
	case string:
		if v == "" || !isSecretName.MatchString(name) {
			return redactText(v)
		}
		r.learn(v)
		return ceph.Redacted
	}
	return v
}
