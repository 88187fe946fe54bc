package crypt

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// listing answers lvs with one volume and records all other commands.
type listing struct{ ran []string }

func (l *listing) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	if name == "lvs" {
		return []byte(`{"report":[{"lv":[{"vg_name":"ceph-new","lv_name":"osd-block-1","lv_uuid":"u","lv_size":"5"}]}]}`), nil
	}
	l.ran = append(l.ran, name+" "+strings.Join(args, " "))
	return nil, nil
}

// Four LVs have no disk. Only dm-6 is removed: dm-7 has a mapping on it, LVM still lists dm-8, and dm-9 is not Ceph's.
func TestRemoveDead(t *testing.T) {
	sys := newSysfs(t) // its volumes have disks
	sys.add("dm-6", "ceph--pulled-osd--block--1", "LVM-6")
	sys.add("dm-7", "ceph--unlocked-osd--block--1", "LVM-7")
	sys.add("dm-8", "ceph--new-osd--block--1", "LVM-8")
	sys.add("dm-9", "home-data", "LVM-9")
	for _, link := range []string{"dm-6/slaves/sdc", "dm-7/holders/dm-10"} {
		if err := os.Symlink("../../gone", filepath.Join(sys.root, "sys/block", link)); err != nil {
			t.Fatal(err)
		}
	}
	var runner listing
	if err := (Host{Root: sys.root, Run: &runner}).RemoveDead(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"dmsetup remove ceph--pulled-osd--block--1"}, runner.ran); diff != "" {
		t.Error(diff)
	}
}
