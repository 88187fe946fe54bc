package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The sockets of an OSD and of a gateway get links. What else a gateway puts into its directory gets none: a socket with the
// name of an OSD, or a symlink to another daemon's socket.
func TestLinkSockets(t *testing.T) {
	t.Chdir(t.TempDir())
	var err error
	for _, dir := range []string{"daemons", "gateways/a", "gateways/empty", "links"} {
		err = errors.Join(err, os.MkdirAll(dir, 0o700))
	}
	const osd = "daemons/ceph-osd.0.asok"
	const gateway = "gateways/a/ceph-client.rgw.a.a.1.2.asok"
	for _, socket := range []string{osd, gateway, "gateways/a/ceph-osd.1.asok"} {
		err = errors.Join(err, syscall.Mknod(socket, syscall.S_IFSOCK|0o600, 0))
	}
	if err = errors.Join(err, os.Symlink("../../"+osd, "gateways/a/ceph-client.rgw.link.asok")); err != nil {
		t.Fatal(err)
	}

	// syncAndExpect updates the links and compares their targets. Only the link to a gateway may differ from its target in name.
	syncAndExpect := func(want ...string) {
		t.Helper()
		if err := linkSockets("daemons", "gateways", "links"); err != nil {
			t.Fatal(err)
		}
		var got []string
		links, _ := filepath.Glob("links/*")
		for _, link := range links {
			if target, _ := os.Readlink(link); strings.HasSuffix(target, filepath.Base(link)) || strings.HasPrefix(link, "links/ceph-client.rgw.") {
				got = append(got, target)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("targets of the links (-want +got):\n%s", diff)
		}
	}

	syncAndExpect(gateway, osd)
	syncAndExpect(gateway, osd) // a second run changes nothing

	if err := os.Remove(gateway); err != nil {
		t.Fatal(err)
	}
	syncAndExpect(osd)
}

func TestGatewaysGetDistinctInstanceIDs(t *testing.T) {
	t.Chdir(t.TempDir())
	sockets := map[string]string{ // from the path of a socket to the prefix that its instance_id must have
		"gateways/my-store/ceph-client.rgw.my.store.a.7.100.asok":       "my-store-",
		"gateways/my-store/ceph-client.rgw.my.store.a.7.200.asok":       "my-store-",
		"gateways/other.store/ceph-client.rgw.other.store.a.7.100.asok": "other-store-",
		"daemons/ceph-client.rgw.old.store.a.1.100.asok":                "adopted-",
	}
	err := os.Mkdir("links", 0o700)
	for socket := range sockets {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(socket), 0o700), syscall.Mknod(socket, syscall.S_IFSOCK|0o600, 0))
	}
	if err = errors.Join(err, linkSockets("daemons", "gateways", "links")); err != nil {
		t.Fatal(err)
	}

	ids := map[string]bool{}
	links, _ := filepath.Glob("links/*")
	for _, link := range links {
		target, _ := os.Readlink(link)
		id := strings.Split(strings.TrimPrefix(link, "links/ceph-client."), ".")[3] // as ceph-exporter does
		if !strings.HasPrefix(id, sockets[target]) {
			t.Errorf("%s has the instance_id %q, want it to begin with %q", target, id, sockets[target])
		}
		ids[id] = true
	}
	if len(ids) != len(sockets) {
		t.Errorf("the instance_ids are %v, want %d different ones", ids, len(sockets))
	}
}
