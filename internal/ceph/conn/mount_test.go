package conn

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// This test binary does not call ServeChild, so its child exits like one that crashed.
func TestDeadChildIsNotAnEmptyFilesystem(t *testing.T) {
	p := New()
	defer p.Close()
	err := p.Cluster("c", Config{}).Mount(t.Context(), "myfs", func(tree ceph.Tree) error {
		if _, err := tree.ReadDir("/", 1); err == nil {
			t.Error("ReadDir succeeded, want an error from a dead child")
		}
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "exit status") {
		t.Errorf("got %v, want the child's exit status", err)
	}
}
