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

// The host has a stopped OSD of our cluster, and one admin socket. The OSD is wiped only if the socket shows that no
// daemon of our cluster runs.
func TestUnconfirmedCleanupSparesARunningCluster(t *testing.T) {
	// These replies stand for a socket without a listener, and for a daemon that hangs up without answering.
	const stale, noReply = "stale", "silent"
	for _, c := range []struct {
		daemon, reply string
		wantCleaned   bool
	}{
		{daemon: "mon.a", reply: `{"monmap":{"fsid":"` + ourFSID + `"}}`},
		{daemon: "osd.2", reply: `{"cluster_fsid":"` + ourFSID + `"}`},
		{daemon: "osd.2", reply: noReply},
		{daemon: "mon.a", reply: `{"monmap":{"fsid":"` + otherFSID + `"}}`, wantCleaned: true},
		{daemon: "osd.2", reply: stale, wantCleaned: true},
	} {
		h := newHost(t)
		stoppedOSD := h.rawDisk("sdb", osd1, ourFSID)
		h.finds("inactive", "lvm", osd2, ourFSID, 2, device.RoleBlock)
		host := h.host()
		t.Chdir(host.Root) // a socket's path is short
		host.Root, host.Unconfirmed = ".", true
		h.must(os.Mkdir("exporter", 0o700))

		listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: "exporter/ceph-" + c.daemon + ".asok"})
		h.must(err)
		listener.SetUnlinkOnClose(false)
		if c.reply == stale {
			h.must(listener.Close())
		}
		go func() {
			if conn, err := listener.Accept(); err == nil {
				_, _ = bufio.NewReader(conn).ReadBytes(0)
				if c.reply != noReply {
					_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(c.reply))), c.reply...))
				}
				_ = conn.Close()
			}
		}()

		if _, err := host.Clean(t.Context(), request()); (err == nil) != c.wantCleaned || h.isWiped(stoppedOSD) != c.wantCleaned {
			t.Errorf("%s replies %s: error = %v, want the host cleaned: %t", c.daemon, c.reply, err, c.wantCleaned)
		}
		_ = listener.Close()
	}

	h := newHost(t)
	h.fails = "scan 1"
	if h.host().checkStopped(t.Context(), request()) == nil {
		t.Error("a host that cannot be scanned counts as stopped")
	}
}

// The mapping of an encrypted OSD holds its volume even after the OSD has stopped.
func TestEncryptedOSDRunsOnlyWhileItsMappingIsHeld(t *testing.T) {
	holder, _ := heldDevice(t)

	// vg-data is the LV, and uuid-data its dm-crypt mapping.
	for held, want := range map[string]error{"vg-data": nil, "uuid-data": errHeld} {
		h := newHost(t)
		h.volume("data", osd1, ourFSID, device.RoleBlock).Encrypted = true
		path := filepath.Join(h.dir, "dev/mapper", held)
		h.must(os.RemoveAll(path))
		h.must(os.Symlink(holder.Name(), path))
		if err := h.host().checkStopped(t.Context(), request()); !errors.Is(err, want) {
			t.Errorf("with %s held, checkStopped() = %v, want %v", held, err, want)
		}
	}
}
