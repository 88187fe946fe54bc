package statusmap

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Each OSD has its own key and field manager, so results do not overwrite each other. Successes
// are trimmed to fit the 1 MiB ConfigMap limit.
func TestEachOSDHasAKeyOfItsOwn(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("t"), 0o600); err != nil {
		t.Fatal(err)
	}
	managers := map[string]string{}
	stored := map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		var m struct {
			Data map[string]string `json:"data"`
		}
		if err := json.Unmarshal(b, &m); err != nil {
			t.Error(err)
		}
		for k, v := range m.Data {
			manager := r.URL.Query().Get("fieldManager")
			if of := managers[k]; of != "" && of != manager {
				t.Errorf("%s is of %s and of %s", k, of, manager)
			}
			managers[k], stored[k] = manager, v
		}
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	c, err := New(rest.Config{Host: server.URL, BearerTokenFile: token})
	if err != nil {
		t.Fatal(err)
	}
	target := Target{Namespace: "ns", Name: "m", Node: "n1"}
	siblings := make([]wire.SiblingLV, 100)
	for osd, result := range map[int]wire.Result{5: wire.Failed, 6: wire.Done} {
		if err := c.StoreReplaced(t.Context(), target, wire.Replaced{OSD: osd, OldUUID: "u", Result: result, Siblings: siblings}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if managers["replace-5"] == managers["replace-6"] || !strings.Contains(stored["replace-5"], `"osd":5`) || !strings.Contains(stored["replace-6"], `"osd":6`) || stored["replace"] == "" {
		t.Errorf("%v, %v", managers, stored)
	}
	if len(stored["replace-6"]) > 200 || !strings.Contains(stored["replace-5"], "siblings") {
		t.Errorf("%d bytes of one that went well, of one that failed: %s", len(stored["replace-6"]), stored["replace-5"])
	}
}

func TestApplyReportsTheServersMessage(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") != "application/apply-patch+yaml" || r.URL.Query().Get("force") != "true" {
			t.Errorf("not a forced apply: %s %v", r.URL, r.Header)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"exceeded quota","code":403}`)
	}))
	defer server.Close()
	c, err := New(rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Apply(t.Context(), "ns", "m", FieldManager, nil); err == nil || err.Error() != "applying ConfigMap m: exceeded quota" {
		t.Errorf("got %v", err)
	}
}
