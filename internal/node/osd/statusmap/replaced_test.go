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

	// The fake API server records the field manager and the value of each data key.
	managers := map[string]string{}
	stored := map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var configMap struct {
			Data map[string]string `json:"data"`
		}
		if err := json.Unmarshal(body, &configMap); err != nil {
			t.Error(err)
		}
		for key, value := range configMap.Data {
			manager := r.URL.Query().Get("fieldManager")
			if earlier := managers[key]; earlier != "" && earlier != manager {
				t.Errorf("%s is written by the managers %s and %s, want one", key, earlier, manager)
			}
			managers[key], stored[key] = manager, value
		}
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	client, err := New(rest.Config{Host: server.URL, BearerTokenFile: token})
	if err != nil {
		t.Fatal(err)
	}

	// The replacement of osd.5 fails, and that of osd.6 succeeds.
	target := Target{Namespace: "ns", Name: "m", Node: "n1"}
	siblings := make([]wire.SiblingLV, 100)
	for osd, result := range map[int]wire.Result{5: wire.Failed, 6: wire.Done} {
		if err := client.StoreReplaced(t.Context(), target, wire.Replaced{OSD: osd, OldUUID: "u", Result: result, Siblings: siblings}, nil); err != nil {
			t.Fatal(err)
		}
	}

	if managers["replace-5"] == managers["replace-6"] || !strings.Contains(stored["replace-5"], `"osd":5`) || !strings.Contains(stored["replace-6"], `"osd":6`) || stored["replace"] == "" {
		t.Errorf("got %v, %v; want a key and a manager for each OSD, and the node's key", managers, stored)
	}
	if len(stored["replace-6"]) > 200 || !strings.Contains(stored["replace-5"], "siblings") {
		t.Errorf("the success has %d bytes, want at most 200; the failure is %s, want its siblings in it", len(stored["replace-6"]), stored["replace-5"])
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
		t.Errorf("got %v; want the server's message", err)
	}
}
