package kms

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestResolve(t *testing.T) {
	const (
		vault = "KMS_PROVIDER=vault VAULT_ADDR=https://vault:8200 "
		kmip  = "KMS_PROVIDER=kmip KMIP_ENDPOINT=kmip:5696 "
		azure = "KMS_PROVIDER=azure-kv AZURE_VAULT_URL=https://a AZURE_CLIENT_ID=c AZURE_TENANT_ID=t "
	)
	secrets := map[string]map[string][]byte{"s": {}}
	for _, key := range strings.Fields("token cert key CA_CERT CLIENT_CERT CLIENT_KEY IBM_KP_SERVICE_API_KEY") {
		secrets["s"][key] = []byte("canary\n")
	}
	for _, c := range []struct{ details, secret, problem string }{
		{"", "", ""},
		{vault + "VAULT_CACERT=s VAULT_CLIENT_CERT=s VAULT_CLIENT_KEY=s", "s", ""},
		{vault + "VAULT_AUTH_METHOD=kubernetes VAULT_AUTH_KUBERNETES_ROLE=r", "", ""},
		{kmip + "READ_TIMEOUT=255", "s", ""},
		{azure + "AZURE_CERT_SECRET_NAME=s", "", ""},
		{"KMS_PROVIDER=ibmkeyprotect IBM_KP_SERVICE_INSTANCE_ID=i", "s", ""},
		{"VAULT_ADDR=https://vault", "s", "KMS_PROVIDER: is required"},
		{"KMS_PROVIDER=aws", "s", "KMS_PROVIDER: must be"},
		{vault, "", "tokenSecretName: is required"},
		{vault, "absent", `tokenSecretName: Secret "absent"`},
		{vault + "VAULT_ADDR=https://user:canary@vault", "s", "VAULT_ADDR"},
		{vault + "VAULT_AUTH_METHOD=kubernetes", "", "VAULT_AUTH_KUBERNETES_ROLE"},
		{vault + "VAULT_SECRET_ENGINE=transit", "s", "VAULT_SECRET_ENGINE"},
		{vault + "VAULT_CAPATH=/ca", "s", "VAULT_CAPATH"},
		{vault + "VAULT_CACERT=absent", "s", "VAULT_CACERT"},
		{kmip + "KMIP_ENDPOINT=kmip", "s", "KMIP_ENDPOINT"},
		{kmip + "WRITE_TIMEOUT=256", "s", "WRITE_TIMEOUT"},
		{azure, "", "AZURE_CERT_SECRET_NAME"},
	} {
		details := map[string]string{}
		for _, pair := range strings.Fields(c.details) {
			k, v, _ := strings.Cut(pair, "=")
			details[k] = v
		}
		before := maps.Clone(details)
		got, err := Resolve(details, c.secret, func(name string) (map[string][]byte, error) { return secrets[name], nil })
		if (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) || strings.Contains(fmt.Sprint(err), "canary") || !maps.Equal(before, details) {
			t.Errorf("%+v: %v, details %v", c, err, details)
		}
		if err != nil {
			continue
		}
		var stored Config
		if b, err := json.Marshal(got); err != nil || json.Unmarshal(b, &stored) != nil || !stored.Equal(got) {
			t.Errorf("%+v changes when it is stored", c)
		}
		if strings.Contains(fmt.Sprintf("%+v", got), "canary") || strings.HasSuffix(got.Token, "\n") {
			t.Errorf("%+v: prints as %+v, token %q", c, got, got.Token)
		}
	}
}
