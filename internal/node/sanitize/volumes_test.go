package sanitize

import (
	"os"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/pvc"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

func TestCleaningVolumesSparesTheHost(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(root+"/ns/log", 0o700); err != nil {
		t.Fatal(err)
	}
	h := Host{Root: root, Volumes: []pvc.Volume{{PVC: "data", Path: root + "/detached"}}}
	report, err := h.Clean(t.Context(), task.Request{FSID: "f", Namespace: "ns", Method: "quick", Source: "zero", Iterations: 1})
	if _, gone := os.Stat(root + "/ns/log"); err != nil || gone != nil || len(report.Items) != 1 {
		t.Errorf("%+v, %v, %v", report, err, gone)
	}
}
