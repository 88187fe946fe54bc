package supportbundle

import (
	"encoding/json"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"
)

// PLANTED stands for a secret. The lines of the second list only resemble secrets.
func TestRedactText(t *testing.T) {
	for _, line := range []string{
		"ldap_default_authtok = PLANTED", "DB_PASS=PLANTED", "MYSQL_PWD: PLANTED", "https://PLANTED@hooks/x",
		"ceph config set client.rgw rgw_keystone_admin_password PLANTED",
		"saw DHHC-1:00:PLANTED+/=:", "saw NVMeTLSkey-1:01:PLANTED:", "saw hvs.PLANTED0123456789abcdef",
	} {
		if got := redactText(line); strings.Contains(got, "PLANTED") {
			t.Errorf("redactText(%q) = %q, want the secret removed", line, got)
		}
	}

	for _, line := range []string{"docker://quay.io/ceph/ceph@sha256:00", "ceph config set osd osd_max_scrubs 2", "bypass: true"} {
		if got := redactText(line); got != line {
			t.Errorf("redactText(%q) = %q, want it unchanged", line, got)
		}
	}
}

// Each text has the same secret. It must be removed both from a log and from a JSON file that has the text as a string.
func TestEscapedSecretIsRemoved(t *testing.T) {
	r := redactor{known: sets.New[string]()}
	r.learn(`PLANTED"<&\x`)
	replacer := r.literals()

	for name, text := range map[string]string{
		"plain text":           `saw PLANTED"<&\x`,
		"JSON from Go":         `{"saw":"PLANTED\"\u003c\u0026\\x"}`,
		"JSON from other code": `{"saw":"PLANTED\"<&\\x"}`,
	} {
		document, err := json.Marshal(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{text, string(document)} {
			if got := replacer.Replace(file); strings.Contains(got, "PLANTED") {
				t.Errorf("%s: got %s, want the secret removed", name, got)
			}
		}
	}
}
