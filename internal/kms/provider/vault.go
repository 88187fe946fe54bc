package provider

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/castellan-storage/castellan/internal/kms"
)

// vault keeps each key in a KV secret with one field of the same name.
type vault struct {
	client *api.Client
	// mount and dir together are VAULT_BACKEND_PATH.
	mount, dir string
	// v2 is true for version 2 of the KV secrets engine.
	v2 bool
	// loggedIn is true if the token is from this session's own login, and not the user's. Close revokes such a token.
	loggedIn bool
	// certificate is the validity of the TLS client certificate, or zero if there is none.
	certificate kms.Validity
}

func dialVault(ctx context.Context, settings kms.Config, jwtFile string) (kms.Store, error) {
	details := settings.Details
	config, certificate, err := tlsConfig(settings, details["VAULT_TLS_SERVER_NAME"])
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify, _ = strconv.ParseBool(details["VAULT_SKIP_VERIFY"]) //nolint:gosec // only if the user asks for it

	client, err := api.NewClient(&api.Config{
		Address: details["VAULT_ADDR"], HttpClient: httpClient(config),
		// A performance standby answers 412 until it has caught up with this session's writes.
		ReadYourWrites: true, MaxRetries: 2,
		CheckRetry: func(_ context.Context, resp *http.Response, _ error) (bool, error) {
			return resp != nil && resp.StatusCode == http.StatusPreconditionFailed, nil
		},
	})
	if err != nil {
		return nil, err
	}

	// NewClient has taken a token and a namespace from the environment. Both are replaced, even with empty values.
	client.SetToken(settings.Token)
	client = client.WithNamespace(details["VAULT_NAMESPACE"])
	session := &vault{
		client:      client,
		mount:       strings.Trim(cmp.Or(details["VAULT_BACKEND_PATH"], "secret"), "/"),
		v2:          details["VAULT_BACKEND"] == "v2",
		certificate: certificate,
	}
	if settings.Token == "" {
		if err := session.login(ctx, details, jwtFile); err != nil {
			return nil, fmt.Errorf("logging in with role %q: %w", details["VAULT_AUTH_KUBERNETES_ROLE"], vaultError(err))
		}
	}

	// Only the gateways of object stores use the transit engine. The operator connects just to check that their token works.
	if details["VAULT_SECRET_ENGINE"] == "transit" {
		if _, err := session.lookUpMount(ctx, "transit"); err != nil {
			session.Close(ctx)
			return nil, fmt.Errorf("looking up the transit engine: %w", vaultError(err))
		}
	} else if details["VAULT_BACKEND"] == "" {
		if err := session.findMount(ctx); err != nil {
			session.Close(ctx)
			return nil, fmt.Errorf("looking up VAULT_BACKEND_PATH %q: %w", session.mount, vaultError(err))
		}
	}
	return session, nil
}

func (v *vault) login(ctx context.Context, details map[string]string, jwtFile string) error {
	jwt, err := os.ReadFile(jwtFile) //nolint:gosec // the pod's ServiceAccount token
	if err != nil {
		return err
	}

	reply, err := v.client.Logical().WriteWithContext(ctx, path.Join("auth", cmp.Or(details["VAULT_AUTH_MOUNT_PATH"], "kubernetes"), "login"),
		map[string]any{"role": details["VAULT_AUTH_KUBERNETES_ROLE"], "jwt": string(jwt)})
	if err != nil || reply == nil || reply.Auth == nil {
		return cmp.Or(err, errors.New("the reply has no token"))
	}

	v.client.SetToken(reply.Auth.ClientToken)
	v.loggedIn = true
	return nil
}

// lookUpMount describes the engine at a path, as Vault's CLI does. Vault answers any token that has a permission within that engine.
func (v *vault) lookUpMount(ctx context.Context, mount string) (*api.Secret, error) {
	s, err := v.client.Logical().ReadWithContext(ctx, "sys/internal/ui/mounts/"+mount)
	if err == nil && s == nil {
		return nil, errors.New("no secrets engine is mounted there")
	}
	return s, err
}

// findMount asks Vault which engine serves VAULT_BACKEND_PATH. It sets v2, and splits the path into mount and dir.
func (v *vault) findMount(ctx context.Context) error {
	engine, err := v.lookUpMount(ctx, v.mount)
	if err != nil {
		return err
	}

	// Other engines are refused: a cubbyhole, for one, would accept keys and lose them when the token expires.
	if engine.Data["type"] != "kv" && engine.Data["type"] != "generic" {
		return errors.New("it is not in a KV secrets engine")
	}

	options, _ := engine.Data["options"].(map[string]any)
	v.v2 = options["version"] == "2"

	mount, _ := engine.Data["path"].(string)
	if dir, ok := strings.CutPrefix(v.mount, mount); ok && mount != "" {
		v.mount = mount
		v.dir = dir
	}
	return nil
}

// vaultError shortens the library's multi-line errors.
func vaultError(err error) error {
	response, ok := errors.AsType[*api.ResponseError](err)
	if !ok {
		return err
	}
	if response.StatusCode == http.StatusForbidden {
		return errors.New("permission denied: the token has expired, is invalid or lacks the policy")
	}
	return fmt.Errorf("HTTP %d: %.200s", response.StatusCode, strings.Join(strings.Fields(strings.Join(response.Errors, "; ")), " "))
}

// path returns the API path of a key.
func (v *vault) path(name string) string {
	endpoint := "data"
	if !v.v2 {
		endpoint = ""
	}
	return path.Join(v.mount, endpoint, v.dir, kms.Prefix+name)
}

func (v *vault) Get(ctx context.Context, ref kms.Ref) (key, id string, err error) {
	// The library's own Read returns neither a secret nor an error for any 404, also for that of a proxy or a moved engine.
	reply, readErr := v.client.Logical().ReadRawWithContext(ctx, v.path(ref.Name))
	secret, err := v.client.Logical().ParseRawResponseAndCloseBody(reply, readErr)
	if isMissingSecret(readErr) {
		return "", "", kms.ErrNotFound
	}
	if err != nil || secret == nil {
		return "", "", cmp.Or(vaultError(readErr), err, errors.New("the reply is empty"))
	}

	data := secret.Data
	if v.v2 {
		data, _ = data["data"].(map[string]any)
	}
	key, _ = data[kms.Prefix+ref.Name].(string)
	if key == "" {
		return "", "", errors.New("the secret has no field of its own name: its latest version is deleted, or VAULT_BACKEND is wrong")
	}
	return key, "", nil
}

// isMissingSecret reports whether an error is Vault's own answer for a missing secret: 404 with an empty list of errors.
// The list is nil if the body has none.
func isMissingSecret(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.StatusCode == http.StatusNotFound && response.Errors != nil && len(response.Errors) == 0
}

func (v *vault) Put(ctx context.Context, name, key string) error {
	body := map[string]any{kms.Prefix + name: key}
	if v.v2 {
		// With check-and-set, a request that timed out cannot overwrite a later one.
		body = map[string]any{"data": body, "options": map[string]any{"cas": 0}}
	}
	_, err := v.client.Logical().WriteWithContext(ctx, v.path(name), body)
	return vaultError(err)
}

// Validity returns the lifetime of the token or of the client certificate, whichever ends first.
func (v *vault) Validity(ctx context.Context) kms.Validity {
	if v.loggedIn {
		return v.certificate // each session logs in again, so the token's lifetime does not matter
	}

	token, err := v.client.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil || token == nil {
		return v.certificate // a token without the default policy cannot look itself up
	}
	until, err := time.Parse(time.RFC3339, fmt.Sprint(token.Data["expire_time"]))
	if err != nil {
		return v.certificate // the token does not expire
	}
	certificateEndsFirst := !v.certificate.Until.IsZero() && v.certificate.Until.Before(until)
	if certificateEndsFirst {
		return v.certificate
	}

	ttl, _ := time.ParseDuration(fmt.Sprint(token.Data["creation_ttl"]) + "s")
	return kms.Validity{From: until.Add(-ttl), Until: until}
}

func (v *vault) Close(ctx context.Context) {
	if v.loggedIn {
		_ = v.client.Auth().Token().RevokeSelfWithContext(ctx, "") // otherwise it expires
	}
}
