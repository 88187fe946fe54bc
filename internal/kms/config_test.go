package kms

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/saved"
)

// Each case gives connectionDetails as KEY=value pairs, in which a later pair wins, and the tokenSecretName. Every
// credential is the word "canary", which must appear in no error and no printed Config.
func TestResolve(t *testing.T) {
	const (
		vault = "KMS_PROVIDER=vault VAULT_ADDR=https://vault:8200 "
		kmip  = "KMS_PROVIDER=kmip KMIP_ENDPOINT=kmip:5696 "
		azure = "KMS_PROVIDER=azure-kv AZURE_VAULT_URL=https://a AZURE_CLIENT_ID=c AZURE_TENANT_ID=t "
	)
	secrets := map[string]map[string][]byte{"credentials": {}}
	for key := range strings.FieldsSeq("token cert key CA_CERT CLIENT_CERT CLIENT_KEY IBM_KP_SERVICE_API_KEY") {
		secrets["credentials"][key] = []byte("canary\n")
	}

	for _, c := range []struct{ details, tokenSecret, wantErr string }{
		{details: ""},
		{details: vault + "VAULT_CACERT=credentials VAULT_CLIENT_CERT=credentials VAULT_CLIENT_KEY=credentials", tokenSecret: "credentials"},
		{details: vault + "VAULT_AUTH_METHOD=kubernetes VAULT_AUTH_KUBERNETES_ROLE=r"},
		{details: kmip + "READ_TIMEOUT=255", tokenSecret: "credentials"},
		{details: azure + "AZURE_CERT_SECRET_NAME=credentials"},
		{details: "KMS_PROVIDER=ibmkeyprotect IBM_KP_SERVICE_INSTANCE_ID=i", tokenSecret: "credentials"},
		{details: "VAULT_ADDR=https://vault", tokenSecret: "credentials", wantErr: "KMS_PROVIDER: is required"},
		{details: "KMS_PROVIDER=aws", tokenSecret: "credentials", wantErr: "KMS_PROVIDER: must be"},
		{details: vault, wantErr: "tokenSecretName: is required"},
		{details: vault, tokenSecret: "absent", wantErr: `tokenSecretName: Secret "absent"`},
		{details: vault + "VAULT_ADDR=https://user:canary@vault", tokenSecret: "credentials", wantErr: "VAULT_ADDR"},
		{details: vault + "VAULT_AUTH_METHOD=kubernetes", wantErr: "VAULT_AUTH_KUBERNETES_ROLE"},
		{details: vault + "VAULT_SECRET_ENGINE=transit", tokenSecret: "credentials", wantErr: "VAULT_SECRET_ENGINE"},
		{details: vault + "VAULT_CAPATH=/ca", tokenSecret: "credentials", wantErr: "VAULT_CAPATH"},
		{details: vault + "VAULT_CACERT=absent", tokenSecret: "credentials", wantErr: "VAULT_CACERT"},
		{details: kmip + "KMIP_ENDPOINT=kmip", tokenSecret: "credentials", wantErr: "KMIP_ENDPOINT"},
		{details: kmip + "WRITE_TIMEOUT=256", tokenSecret: "credentials", wantErr: "WRITE_TIMEOUT"},
		{details: azure, wantErr: "AZURE_CERT_SECRET_NAME"},
	} {
		details := map[string]string{}
		for pair := range strings.FieldsSeq(c.details) {
			k, v, _ := strings.Cut(pair, "=")
			details[k] = v
		}
		before := maps.Clone(details)
		got, err := Resolve(details, c.tokenSecret, func(name string) (map[string][]byte, error) { return secrets[name], nil })
		if (err == nil) != (c.wantErr == "") || !strings.Contains(fmt.Sprint(err), c.wantErr) {
			t.Errorf("%q: error = %v, want %q", c.details, err, c.wantErr)
		}
		if strings.Contains(fmt.Sprint(err), "canary") {
			t.Errorf("%q: error = %v, want no credential in it", c.details, err)
		}
		if !maps.Equal(before, details) {
			t.Errorf("%q: Resolve changed its argument to %v", c.details, details)
		}
		if err != nil {
			continue
		}
		var stored Config
		if b, err := json.Marshal(got); err != nil || json.Unmarshal(b, &stored) != nil || !stored.Equal(got) {
			t.Errorf("%+v: the Config differs after a round trip through JSON", c)
		}
		if strings.Contains(fmt.Sprintf("%+v", got), "canary") || strings.HasSuffix(got.Token, "\n") {
			t.Errorf("%+v: prints as %+v, token %q; want no credential printed, and the token trimmed", c, got, got.Token)
		}
	}
}

func TestSavedCredentialsAreDecoded(t *testing.T) {
	details := map[string]string{"KMS_PROVIDER": "vault", "VAULT_ADDR": "https://vault", "VAULT_CACERT": "s"}
	for form, content := range saved.Forms("text\n") {
		got, err := Resolve(details, "s", func(string) (map[string][]byte, error) {
			return map[string][]byte{"token": content, "cert": content}, nil
		})
		if err != nil || got.Token != "text" || strings.TrimSpace(string(got.CA)) != "text" {
			t.Errorf("%s: got the token %q, the CA %q and the error %v, want %q twice", form, got.Token, got.CA, err, "text")
		}
	}
}
