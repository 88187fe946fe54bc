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

func TestRemoveDead(t *testing.T) {
	s := newSysfs(t) // its volumes have disks
	s.add("dm-6", "ceph--pulled-osd--block--1", "LVM-6")
	s.add("dm-7", "ceph--unlocked-osd--block--1", "LVM-7")
	s.add("dm-8", "ceph--new-osd--block--1", "LVM-8")
	s.add("dm-9", "home-data", "LVM-9")
	for _, link := range []string{"dm-6/slaves/sdc", "dm-7/holders/dm-10"} {
		if err := os.Symlink("../../gone", filepath.Join(s.root, "sys/block", link)); err != nil {
			t.Fatal(err)
		}
	}
	var l listing
	if err := (Host{Root: s.root, Run: &l}).RemoveDead(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"dmsetup remove ceph--pulled-osd--block--1"}, l.ran); diff != "" {
		t.Error(diff)
	}
}
