package inspect

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/disk/label"
)

// host is a node whose devices are real loop devices under other names. Each has the label of an OSD
// whose uuid is its name, so a scan shows which ones were read.
type host struct {
	t    *testing.T
	root string
	loop map[string]string
}

// attachLoop returns a loop device that lasts until the test ends. The arguments are those of losetup.
func attachLoop(t testing.TB, args ...string) string {
	t.Helper()
	out, err := exec.Command("losetup", append([]string{"--find", "--show"}, args...)...).CombinedOutput()
	if err != nil {
		t.Skipf("needs losetup and root: %v: %s", err, out)
	}
	loop := strings.TrimSpace(string(out))
	t.Cleanup(func() { _ = exec.Command("losetup", "--detach", loop).Run() })
	return loop
}

func (h *host) link(name, target string) {
	h.t.Helper()
	path := filepath.Join(h.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := os.Symlink(target, path); err != nil {
		h.t.Fatal(err)
	}
}

// add creates a device with an OSD's label, and returns its JSON entry for lsblk. kind is its lsblk type, and fields are
// further JSON fields, each with a leading comma. below names the devices that it is stacked on.
func (h *host) add(name, kind, fields string, below ...string) string {
	h.t.Helper()
	body := append(binary.LittleEndian.AppendUint32(make([]byte, 32), 4), "main\x00\x00\x00\x00"...)
	head := binary.LittleEndian.AppendUint32(fmt.Appendf(nil, "bluestore block device\n%-36s\n\x02\x01", name), uint32(len(body)))
	backing := filepath.Join(h.t.TempDir(), "image")
	if err := os.WriteFile(backing, slices.Concat(head, body, make([]byte, label.Size))[:label.Size], 0o600); err != nil {
		h.t.Fatal(err)
	}
	for _, b := range below {
		if kind == "loop" {
			backing = h.loop[b]
			h.link("sys/class/block/"+name+"/loop", ".")
		} else {
			h.link("sys/class/block/"+name+"/slaves/"+b, "../../"+b)
		}
	}
	loop := attachLoop(h.t, backing)
	info, err := os.Stat(loop)
	if err != nil {
		h.t.Fatal(err)
	}
	number, _ := BlockNumber(info)
	h.loop[name] = loop
	h.link("dev/"+name, loop)
	h.link("sys/dev/block/"+number, "../../class/block/"+name)
	return fmt.Sprintf(`{"kname":%q,"type":%q,"maj:min":%q%s}`, name, kind, number, fields)
}

// node returns a Node on which lvs prints the given JSON rows, and lsblk the given results of add.
func (h *host) node(lvs string, devices ...string) Node {
	return Node{Root: h.root, Run: answers{
		"lsblk": {out: `{"blockdevices":[` + strings.Join(devices, ",") + `]}`},
		"lvs":   {out: `{"report":[{"lv":[` + lvs + `]}]}`},
	}}
}

// expectFound scans n, and checks that exactly the devices in want were read and found to hold an OSD.
func (h *host) expectFound(n Node, want ...string) {
	h.t.Helper()
	observed, err := n.Scan(h.t.Context())
	var got []string
	for _, f := range observed.Found {
		got = append(got, strings.TrimSpace(f.UUID))
	}
	if err != nil || len(observed.Unreadable) > 0 || !slices.Equal(got, want) {
		h.t.Errorf("found %q, want %q: %v, %v", got, want, err, observed.Unreadable)
	}
}

func newHost(t *testing.T) *host { return &host{t: t, root: t.TempDir(), loop: map[string]string{}} }
