package commands

import (
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/state"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

func TestReadOnlyCommandsExist(t *testing.T) {
	for _, path := range readOnlyCommands() {
		if cmd, rest, err := Root(testVersion, Connect).Find(strings.Fields(path)); err != nil || len(rest) > 0 || !isReadOnly(cmd) {
			t.Errorf("there is no command %q: %v", path, err)
		}
	}
}

// The operator is in a namespace of its own, and a later release has migrated its state.
func TestNewerStateStopsOnlyCommandsThatChange(t *testing.T) {
	for line, wantRefused := range map[string]bool{
		"osd remove 1 --confirm 1":           true,
		"restore":                            true,
		"restore-deleted":                    true,
		"mons cancel":                        true,
		"cluster stop":                       true,
		"operator set ROOK_LOG_LEVEL DEBUG":  true,
		"-n shop volume undelete data":       true,
		"-n shop bucket purge photos":        true,
		"dr peer p --peer-namespace storage": true,
		"status":                             false,
		"why cluster":                        false,
		"osd ls":                             false,
		"osd replace status":                 false,
		"bucket ls":                          false,
		"ceph status":                        false,
	} {
		store, err := kittest.NewStore(operator.Scheme(t),
			&cephv1.CephCluster{Namespace: "storage", Name: "c"},
			&corev1.Pod{Namespace: "storage", Name: "mon", Labels: map[string]string{names.OperatorNamespaceLabel: "system"}},
			&corev1.ConfigMap{Namespace: "system", Name: state.ConfigMap, Data: map[string]string{"stamp": `{"version":99,"release":"v9.0.0"}`}},
		)
		if err != nil {
			t.Fatal(err)
		}
		store.ResetWrites()

		cmd := Root(testVersion, func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
			return &plugin.Plugin{Client: store.Client(), Now: time.Now}, "default", nil
		})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(strings.Fields(line))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // a command that is not refused may wait
		err = cmd.ExecuteContext(ctx)
		cancel()

		refused := err != nil && strings.Contains(err.Error(), "needs Castellan v9.0.0 or later")
		if refused != wantRefused || len(store.Writes()) > 0 {
			t.Errorf("%s: got %v and the writes %v; want refused: %t, and no write", line, err, store.Writes(), wantRefused)
		}
	}
}

// The connection fails just while the version is read.
func TestUncheckedStateIsNotChanged(t *testing.T) {
	store, err := kittest.NewStore(operator.Scheme(t), &cephv1.CephCluster{Namespace: "default", Name: "c"})
	if err != nil {
		t.Fatal(err)
	}
	store.ResetWrites()
	flaky := store.Failing(func(_, _ string, key types.NamespacedName) error {
		if key.Name == state.ConfigMap {
			return &url.Error{Op: "Get", Err: io.EOF}
		}
		return nil
	})

	cmd := Root(testVersion, func(clientcmd.ClientConfig, string) (*plugin.Plugin, string, error) {
		return &plugin.Plugin{Client: flaky, Now: time.Now}, "default", nil
	})
	cmd.SetOut(io.Discard)
	cmd.SetArgs([]string{"cluster", "stop", "--timeout=1s"})
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, io.EOF) || len(store.Writes()) > 0 {
		t.Errorf("got %v and the writes %v, want the failed read and no write", err, store.Writes())
	}
}
