package provider

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/castellan-storage/castellan/internal/kms"
)

// Vault answers a missing key with 404 and an empty list of errors. Any other 404 says nothing about the key.
func TestOnlyVaultsOwnAnswerMeansThatAKeyIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		gone bool
	}{
		"control: no such key":                  {body: `{"errors":[]}`, gone: true},
		"the engine was moved":                  {body: `{"errors":["no handler for route \"rook/data/key\". route entry not found."]}`},
		"a proxy has no route for the hostname": {body: ""},
		"a proxy answers in JSON":               {body: `{"message":"no Route matched with those values"}`},
		"a proxy answers in HTML":               {body: "<html>404</html>"},
		"the latest version is deleted":         {body: `{"data":{"data":null,"metadata":{"version":2}}}`},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusNotFound)
				_, _ = w.Write([]byte(c.body))
			}))
			defer server.Close()

			details := map[string]string{"VAULT_ADDR": server.URL, "VAULT_BACKEND_PATH": "rook", "VAULT_BACKEND": "v2"}
			store, err := dialVault(t.Context(), kms.Config{Details: details, Token: "token"}, "")
			if err == nil {
				_, _, err = store.Get(t.Context(), kms.Ref{Name: "set1-data-0"})
			}
			if err == nil || errors.Is(err, kms.ErrNotFound) != c.gone {
				t.Errorf("got %q; want ErrNotFound: %t", err, c.gone)
			}
		})
	}
}
