package provider

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/testing/needs"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

func TestRealVault(t *testing.T) {
	testlevel.Slow(t)
	ctx := t.Context()
	httpAddress := freeAddress()
	tlsAddress := freeAddress()
	base, dir := certificate(t)
	bin := needs.Download(t, "Vault", "../../../hack/conda-env", "vault=1.21.4")
	serve(t, bin+"/vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root", "-log-level=error", "-dev-listen-address="+httpAddress, "-config="+writeFile(dir, "config.hcl", fmt.Sprintf(`
listener "tcp" {
  address = %q
  tls_cert_file = "%[2]s/cert"
  tls_key_file = "%[2]s/key"
  tls_client_ca_file = "%[2]s/cert"
  tls_require_and_verify_client_cert = true
}`, tlsAddress, dir)))

	// The operator's tokens may only create and read keys, in the KV v2 engine "secret" and the KV v1 engine "rook".
	root := must(api.NewClient(&api.Config{Address: "http://" + httpAddress}))
	root.SetToken("root")
	eventually(t, func() error {
		_, err := root.Logical().Write("secret/config", map[string]any{"cas_required": true})
		return err
	})
	check(root.Sys().Mount("rook", &api.MountInput{Type: "kv"}))
	check(root.Sys().PutPolicy("osd", `
path "rook/*" { capabilities = ["create", "read"] }
path "secret/data/*" { capabilities = ["create", "read"] }`))
	issue := func(ttl string) string {
		return must(root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"osd"}, TTL: ttl})).Auth.ClientToken
	}

	token := issue("1h")
	shortLived := issue("1s")
	t.Setenv("VAULT_TOKEN", "root") // must never be used

	// dial connects over TLS. details are pairs of a setting and its value.
	dial := func(token string, details ...string) (kms.Store, error) {
		c := base
		c.Token = token
		c.Details = map[string]string{"VAULT_ADDR": "https://" + tlsAddress, "VAULT_TLS_SERVER_NAME": "kms"}
		for pair := range slices.Chunk(details, 2) {
			c.Details[pair[0]] = pair[1]
		}
		return dialVault(ctx, c, filepath.Join(dir, "jwt"))
	}

	// Each VAULT_BACKEND_PATH and VAULT_BACKEND must put the key at the expected API path.
	const name = "rook-ceph-osd-encryption-key-kept"

	for _, c := range []struct{ path, version, wantPrefix string }{
		{path: "", wantPrefix: "secret/data/"},
		{path: "secret/", version: "v2", wantPrefix: "secret/data/"},
		{path: "secret/a/b", wantPrefix: "secret/data/a/b/"},
		{path: "rook", wantPrefix: "rook/"},
		{path: "rook/a", version: "v1", wantPrefix: "rook/a/"},
	} {
		if c.version == "v2" { // the previous case has used these names
			must(root.Logical().Delete("secret/metadata/" + name))
			must(root.Logical().Delete("secret/metadata/" + kms.Prefix + "set1-data-0abcde"))
		}
		key := checkStoreContract(t, must(dial(token, "VAULT_BACKEND_PATH", c.path, "VAULT_BACKEND", c.version)))
		if got := fmt.Sprint(must(root.Logical().Read(c.wantPrefix + name)).Data); !strings.Contains(got, "map["+name+":"+key+"]") {
			t.Errorf("%+v: Vault holds %s, want the key in a field of the secret's name", c, got)
		}
	}
	if v := must(dial(token)).Validity(ctx); v.EndsSoon(time.Now()) || !v.EndsSoon(time.Now().Add(50*time.Minute)) {
		t.Errorf("a token for one hour is valid %+v, want EndsSoon in 50 minutes but not now", v)
	}

	// Log in with the Kubernetes auth method. Vault is real; the API server that reviews the token is not.
	reviews := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"status":{"authenticated":true,"user":{"username":"system:serviceaccount:ns:rook-ceph-osd","uid":"1"}}}`))
	}))
	defer reviews.Close()
	check(root.Sys().EnableAuthWithOptions("k8s", &api.EnableAuthOptions{Type: "kubernetes"}))
	must(root.Logical().Write("auth/k8s/config", map[string]any{"kubernetes_host": reviews.URL, "kubernetes_ca_cert": string(base.CA), "disable_local_ca_jwt": true}))
	must(root.Logical().Write("auth/k8s/role/osd", map[string]any{"bound_service_account_names": "rook-ceph-osd", "bound_service_account_namespaces": "ns", "policies": "osd"}))
	encode := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	writeFile(dir, "jwt", encode(`{"alg":"RS256"}`)+"."+encode(fmt.Sprintf(`{"iat":%d,"kubernetes.io":{"namespace":"ns","serviceaccount":{"name":"rook-ceph-osd","uid":"1"}}}`, time.Now().Unix()))+"."+encode("signature"))
	session := must(dial("", "VAULT_BACKEND_PATH", "secret/d", "VAULT_AUTH_MOUNT_PATH", "k8s", "VAULT_AUTH_KUBERNETES_ROLE", "osd"))
	checkStoreContract(t, session)
	session.Close(ctx)

	// readKeptKey takes the results of dial, and returns the error of dialing or of reading a key.
	readKeptKey := func(s kms.Store, err error) error {
		if err == nil {
			_, _, err = s.Get(ctx, kms.Ref{Name: "kept"})
		}
		return err
	}

	wantError(t, readKeptKey(session, nil), "permission denied") // Close has revoked the token
	wantError(t, readKeptKey(dial("", "VAULT_AUTH_MOUNT_PATH", "k8s", "VAULT_AUTH_KUBERNETES_ROLE", "other")), `role "other"`)
	time.Sleep(2 * time.Second)
	wantError(t, readKeptKey(dial(shortLived)), "expired")

	// For the transit engine of an object store, the connection itself is the test. It needs only the guide's policy.
	check(root.Sys().PutPolicy("gateways", string(must(os.ReadFile("../../../deploy/examples/object-store-vault.hcl")))))
	gateways := must(root.Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{"gateways"}, NoDefaultPolicy: true})).Auth.ClientToken
	transit := func(token string) error {
		_, err := dial(token, "VAULT_SECRET_ENGINE", "transit")
		return err
	}

	wantError(t, transit(gateways), "transit engine") // it is not enabled
	check(root.Sys().Mount("transit", &api.MountInput{Type: "transit"}))
	check(transit(gateways))
	wantError(t, transit(token), "lacks the policy")
	check(root.Auth().Token().RevokeTree(gateways))
	wantError(t, transit(gateways), "permission denied")

	// Each wrong setting, and each state of Vault, gives an error that names the cause.
	wantError(t, readKeptKey(dial(shortLived, "VAULT_BACKEND", "v2")), "expired")
	wantError(t, readKeptKey(dial(token, "VAULT_ADDR", "https://"+freeAddress())), "connection refused")
	wantError(t, readKeptKey(dial(token, "VAULT_TLS_SERVER_NAME", "other")), "certificate")
	check(readKeptKey(dial(token, "VAULT_TLS_SERVER_NAME", "other", "VAULT_SKIP_VERIFY", "true")))
	wantError(t, readKeptKey(dial(token, "VAULT_BACKEND_PATH", "cubbyhole")), "not in a KV")
	wantError(t, readKeptKey(dial("root", "VAULT_BACKEND", "v1")), "VAULT_BACKEND is wrong")
	must(root.Logical().Delete("secret/data/" + name))
	wantError(t, readKeptKey(dial(token)), "latest version is deleted")
	check(root.Sys().Seal())
	wantError(t, readKeptKey(dial(token)), "sealed")
}

func TestRealKMIP(t *testing.T) {
	testlevel.Slow(t)
	needs.Program(t, "pykmip-server")

	config, dir := certificate(t)
	ctx := t.Context()
	address := freeAddress()
	config.Details = map[string]string{"KMS_PROVIDER": kms.KMIP, "KMIP_ENDPOINT": address, "TLS_SERVER_NAME": "kms"}
	serve(t, "pykmip-server", "-l", dir+"/log", "-f", writeFile(dir, "server.conf", fmt.Sprintf(`[server]
hostname=127.0.0.1
port=%s
certificate_path=%[2]s/cert
key_path=%[2]s/key
ca_path=%[2]s/cert
auth_suite=TLS1.2
policy_path=%[2]s
database_path=%[2]s/db
`, strings.TrimPrefix(address, "127.0.0.1:"), dir)))
	var store kms.Store
	eventually(t, func() (err error) { store, err = Dial(ctx, config); return err })
	defer store.Close(ctx)
	key := checkStoreContract(t, store)
	_, id, err := store.Get(ctx, kms.Ref{Name: "kept"})
	check(err)
	if got, _, err := store.Get(ctx, kms.Ref{Name: "unnamed", ID: id}); got != key {
		t.Errorf("Get by ID alone, as for Rook's keys = %q, %v; want %q", got, err, key)
	}

	must(store.(*kmipStore).client.Destroy(id).Exec())
	if _, _, err := store.Get(ctx, kms.Ref{ID: id}); !errors.Is(err, kms.ErrNotFound) {
		t.Errorf("a destroyed key gives %v, want ErrNotFound", err)
	}
}

func TestKMIPServerHangs(t *testing.T) {
	config, _ := certificate(t)
	listener := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(config.Cert, config.Key))}}))
	defer func() { _ = listener.Close() }()

	// The server completes the handshake, and then reads nothing.
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
			<-t.Context().Done()
			_ = conn.Close()
		}
	}()
	config.Details = map[string]string{"KMIP_ENDPOINT": listener.Addr().String(), "TLS_SERVER_NAME": "kms", "READ_TIMEOUT": "1", "WRITE_TIMEOUT": "1"}
	store := must(dialKMIP(t.Context(), config))
	defer store.Close(t.Context())

	// The request is too large for the socket buffers, so its write blocks.
	wantError(t, store.Put(t.Context(), "a", newKey(16<<20)), "deadline")
}

// A service may return one of Rook's keys as its base64 text or as the decoded bytes. Both must give the same passphrase.
func TestPassphraseOfRookKey(t *testing.T) {
	key := newKey(128)

	for _, material := range [][]byte{[]byte(key), must(base64.StdEncoding.DecodeString(key))} {
		if got := passphrase(material); got != key {
			t.Errorf("passphrase of %d bytes = %q, want %q", len(material), got, key)
		}
	}
}

// fakeService answers requests to any host in memory, with a status and a JSON body.
type fakeService func(r *http.Request) (int, string)

func (f fakeService) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := f(r)
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer authorization="https://login.microsoftonline.com/tenant", resource="https://vault.azure.net"`)
	}

	w.WriteHeader(status)
	_, _ = w.WriteString(body)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

const accessToken = `{"access_token":"access","token_type":"Bearer","expires_in":3600}`

func TestFakeAzure(t *testing.T) {
	secrets := map[string]string{}

	// The fake plays both the login service and the key service.
	client := &http.Client{Transport: fakeService(func(r *http.Request) (int, string) {
		name := strings.Trim(strings.TrimPrefix(r.URL.Path, "/secrets/"), "/")
		switch login := r.URL.Host == "login.microsoftonline.com"; {
		case login && r.Method == http.MethodGet:
			return 200, strings.ReplaceAll(`{"tenant_discovery_endpoint":"@/v2.0/.well-known/openid-configuration","issuer":"@/v2.0",
"token_endpoint":"@/oauth2/v2.0/token","authorization_endpoint":"@/oauth2/v2.0/authorize"}`, "@", "https://login.microsoftonline.com/tenant")
		case login && r.FormValue("client_id") == "app" && r.FormValue("client_assertion") != "":
			return 200, accessToken
		case login:
			return 400, `{"error":"unauthorized_client","error_description":"AADSTS700016: Application not found. Trace ID: 1"}`
		case r.Header.Get("Authorization") != "Bearer access":
			return 401, "{}"
		case r.Method == http.MethodPut:
			var body struct{ Value string }
			check(json.NewDecoder(r.Body).Decode(&body))
			secrets[name] = body.Value
		case secrets[name] == "":
			return 404, `{"error":{"code":"SecretNotFound"}}`
		}
		return 200, fmt.Sprintf(`{"value":%q}`, secrets[name])
	})}
	config, _ := certificateFor(t, must(rsa.GenerateKey(rand.Reader, 2048)))
	config.Cert = slices.Concat(config.Cert, config.Key)
	config.Details = map[string]string{"AZURE_VAULT_URL": "https://ceph.vault.azure.net", "AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "app"}
	if key := checkStoreContract(t, must(dialAzure(config, client))); secrets["rook-ceph-osd-encryption-key-kept"] != key || len(secrets) != 2 {
		t.Errorf("the vault holds %v, want two secrets, with the kept key under its prefixed name", secrets)
	}

	// A secret may be a JSON object. The key is then in the field of the secret's own name.
	wrapped := `{"rook-ceph-osd-encryption-key-rook":"a+b/c="}`
	secrets[kms.Prefix+"rook"] = wrapped
	secrets[kms.Prefix+"misnamed"] = wrapped
	if key, _, err := must(dialAzure(config, client)).Get(t.Context(), kms.Ref{Name: "rook"}); key != "a+b/c=" {
		t.Errorf("Get of a key in JSON = %q, %v; want a+b/c=", key, err)
	}

	_, _, err := must(dialAzure(config, client)).Get(t.Context(), kms.Ref{Name: "misnamed"})
	wantError(t, err, "its own name")

	// A failed login reports Entra's error code.
	config.Details["AZURE_CLIENT_ID"] = "other"
	_, _, err = must(dialAzure(config, client)).Get(t.Context(), kms.Ref{Name: "kept"})
	wantError(t, err, "AADSTS700016")
}

func TestFakeIBM(t *testing.T) {
	payloads := map[string]string{}

	// The fake plays both the login service and the key service.
	client := &http.Client{Transport: fakeService(func(r *http.Request) (int, string) {
		name := strings.TrimPrefix(r.URL.Path, "/api/v2/keys/")
		switch {
		case r.URL.Host == "iam.cloud.ibm.com" && r.FormValue("apikey") == "sesame" && r.FormValue("grant_type") == "urn:ibm:params:oauth:grant-type:apikey":
			return 200, accessToken
		case r.Header.Get("Authorization") != "Bearer access" || r.Header.Get("Bluemix-Instance") != "instance":
			return 401, "{}"
		case r.Method == http.MethodPost:
			var body struct {
				Resources [1]struct {
					Aliases     [1]string
					Payload     string
					Extractable bool
				}
			}
			check(json.NewDecoder(r.Body).Decode(&body))
			k := body.Resources[0]
			if payloads[k.Aliases[0]] != "" || !k.Extractable {
				return 409, "{}"
			}
			payloads[k.Aliases[0]] = k.Payload
			return 201, "{}"
		case r.URL.Host == "proxy":
			return 404, `{"message":"no route"}`
		case payloads[name] == "":
			return 404, `{"resources":[{"errorMsg":"Not Found"}]}`
		}
		return 200, fmt.Sprintf(`{"resources":[{"id":"id-%s","state":1,"payload":%q}]}`, name, payloads[name])
	})}
	config := kms.Config{Token: "sesame", Details: map[string]string{"IBM_KP_SERVICE_INSTANCE_ID": "instance"}}
	if key := checkStoreContract(t, must(dialIBM(t.Context(), config, client))); payloads["kept"] != key || len(payloads) != 2 {
		t.Errorf("the instance holds %v, want two keys, with the kept key under its plain name", payloads)
	}

	// Another server's 404 says nothing about the key.
	config.Details["IBM_KP_BASE_URL"] = "https://proxy"
	_, _, proxyErr := must(dialIBM(t.Context(), config, client)).Get(t.Context(), kms.Ref{Name: "kept"})
	wantError(t, proxyErr, "HTTP")

	// A wrong instance fails the request, and a wrong API key fails the login.
	config.Details["IBM_KP_SERVICE_INSTANCE_ID"] = "other"
	wantError(t, must(dialIBM(t.Context(), config, client)).Put(t.Context(), "new", newKey(32)), "401")
	config.Token = "wrong"
	_, err := dialIBM(t.Context(), config, client)
	wantError(t, err, "IBM_KP_SERVICE_API_KEY")
}
