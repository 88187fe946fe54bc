package sanitize

import (
	"bufio"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
)

func TestUnconfirmedCleanupSparesARunningCluster(t *testing.T) {
	const stale, silent = "stale", "silent"
	for _, c := range []struct {
		daemon, reply string
		stopped       bool
	}{
		{"mon.a", `{"monmap":{"fsid":"` + ours + `"}}`, false},
		{"osd.2", `{"cluster_fsid":"` + ours + `"}`, false},
		{"osd.2", silent, false},
		{"mon.a", `{"monmap":{"fsid":"` + theirs + `"}}`, true},
		{"osd.2", stale, true},
	} {
		h := newHost(t)
		idle := h.rawDisk("sdb", osd1, ours)
		h.finds("inactive", "lvm", osd2, ours, 2, device.RoleBlock)
		host := h.host()
		t.Chdir(host.Root) // a socket's path is short
		host.Root, host.Unconfirmed = ".", true
		h.must(os.Mkdir("exporter", 0o700))
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "exporter/ceph-" + c.daemon + ".asok"})
		h.must(err)
		if l.SetUnlinkOnClose(false); c.reply == stale {
			h.must(l.Close())
		}
		go func() {
			if conn, err := l.Accept(); err == nil {
				if _, _ = bufio.NewReader(conn).ReadBytes(0); c.reply != silent {
					_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(c.reply))), c.reply...))
				}
				_ = conn.Close()
			}
		}()
		if _, err := host.Clean(t.Context(), request()); (err == nil) != c.stopped || zero(h.read(idle, 0, 64)) != c.stopped {
			t.Errorf("%s, %s: %v", c.daemon, c.reply, err)
		}
		_ = l.Close()
	}
	h := newHost(t)
	if h.fails = "scan 1"; h.host().checkStopped(t.Context(), request()) == nil {
		t.Error("a host that cannot be scanned counts as stopped")
	}
}

// The mapping of an encrypted OSD holds its volume even after the OSD has stopped.
func TestEncryptedOSDRunsOnlyWhileItsMappingIsHeld(t *testing.T) {
	holder, _ := heldDevice(t)
	for held, want := range map[string]error{"vg-data": nil, "uuid-data": errHeld} {
		h := newHost(t)
		h.volume("data", osd1, ours, device.RoleBlock).Encrypted = true
		path := filepath.Join(h.dir, "dev/mapper", held)
		h.must(os.RemoveAll(path))
		h.must(os.Symlink(holder.Name(), path))
		if err := h.host().checkStopped(t.Context(), request()); !errors.Is(err, want) {
			t.Errorf("with %s held, checkStopped() = %v, want %v", held, err, want)
		}
	}
}
