package sanitize

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
)

const (
	// ourFSID is the cluster that is being cleaned up. osd1 and osd2 are the uuids of two OSDs.
	ourFSID   = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"
	otherFSID = "aaaaaaaa-5c80-4051-8f99-2b3d36e8fb05"
	osd1      = "5d358cd6-fd92-46c1-b670-f3fcd440f5b6"
	osd2      = "6e358cd6-fd92-46c1-b670-f3fcd440f5b6"
)

// dataLabel returns the BlueStore label of an OSD's data device.
func dataLabel(uuid, fsid string, id int) []byte { return encodeLabel(uuid, "main", fsid, id) }

// dbLabel returns the BlueStore label of an OSD's DB, which has neither an fsid nor an id.
func dbLabel(uuid string) []byte { return encodeLabel(uuid, "bluefs db", "", -1) }

// encodeLabel encodes a label as BlueStore does.
func encodeLabel(uuid, description, fsid string, id int) []byte {
	str := func(b []byte, s string) []byte {
		return append(binary.LittleEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	body := make([]byte, 16)
	body = binary.LittleEndian.AppendUint64(body, 6<<30)
	body = binary.LittleEndian.AppendUint64(body, 0)
	body = str(body, description)
	if fsid == "" {
		body = binary.LittleEndian.AppendUint32(body, 0)
	} else {
		body = binary.LittleEndian.AppendUint32(body, 2)
		body = str(str(body, "ceph_fsid"), fsid)
		body = str(str(body, "whoami"), fmt.Sprint(id))
	}
	b := []byte("bluestore block device\n" + uuid + "\n")
	b = append(b, 2, 1)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(body)))
	b = append(b, body...)
	return append(b, make([]byte, label.Size-len(b))...)
}

// host is a fake machine in a temporary directory. Its disks are sparse files in dev, and its dataDir is data. It is both
// the Scanner and the Runner of the Host under test.
type host struct {
	t   *testing.T
	dir string

	// found, devices and unreadable are the result of every scan. They need not agree with what is on the disks.
	found      []device.Found
	devices    []device.Device
	unreadable map[string]error
	// lvsAfterScan, if set, is what lvs reports instead of found, as if the LVs had changed since the scan.
	lvsAfterScan []device.Found
	// onRun, if set, is called for each program other than lvs.
	onRun func(name string, args []string) error
	// fails is a program that fails although it prints its output, or "scan 1" or "scan 2".
	fails string

	// runs records the command lines of all programs other than lvs, and scans counts the scans.
	runs  []string
	scans int
}

func newHost(t *testing.T) *host {
	h := &host{t: t, dir: t.TempDir()}
	for _, d := range []string{"dev/mapper", "data"} {
		if err := os.MkdirAll(filepath.Join(h.dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func (h *host) Scan(context.Context) (inspect.Result, error) {
	h.scans++
	return inspect.Result{Devices: h.devices, Found: h.found, Unreadable: h.unreadable}, h.failure(fmt.Sprint("scan ", h.scans))
}

func (h *host) failure(of string) error {
	if of == h.fails {
		return errors.New(of + " has failed")
	}
	return nil
}

func (h *host) Run(_ context.Context, name string, args ...string) ([]byte, error) {
	out, err := h.run(name, args)
	return out, errors.Join(err, h.failure(name))
}

// run fakes a program. A fake mon store has its cluster's fsid as the only content of its table file. ceph-mon copies that
// to the monmap, and monmaptool prints it.
func (h *host) run(name string, args []string) ([]byte, error) {
	if name == "lvs" {
		return h.lvs(), nil
	}
	h.runs = append(h.runs, strings.Join(append([]string{name}, args...), " "))
	if h.onRun != nil {
		if err := h.onRun(name, args); err != nil {
			return nil, err
		}
	}
	value := func(flag string) string {
		for _, a := range args {
			if v, ok := strings.CutPrefix(a, flag+"="); ok {
				return v
			}
		}
		return ""
	}
	switch name {
	case "ceph-mon":
		store := filepath.Join(value("--mon-data"), "store.db/000008.sst")
		fsid, err := os.ReadFile(store)
		if err != nil {
			return nil, err
		}
		// Like the real ceph-mon, the fake writes to the store that it opens.
		if err := os.WriteFile(filepath.Join(filepath.Dir(store), "CURRENT"), []byte("changed"), 0o600); err != nil {
			return nil, err
		}
		return nil, os.WriteFile(value("--extract-monmap"), fsid, 0o600)
	case "monmaptool":
		fsid, err := os.ReadFile(args[1])
		return []byte("monmaptool: monmap file\nepoch 1\nfsid " + string(fsid) + "\nlast_changed x\n"), err
	}
	return nil, nil
}

// lvs returns the output of lvs for the LVs in found, or in lvsAfterScan if that is set.
func (h *host) lvs() []byte {
	found := h.found
	if h.lvsAfterScan != nil {
		found = h.lvsAfterScan
	}
	var lines []string
	for _, f := range found {
		if f.Mode == "lvm" {
			tags := fmt.Sprintf("ceph.osd_fsid=%s,ceph.osd_id=%d,ceph.cluster_fsid=%s,ceph.type=%s", f.UUID, f.ID, f.FSID, f.Role)
			lines = append(lines, fmt.Sprintf(`{"vg_name":%q,"lv_name":%q,"lv_uuid":%q,"lv_size":"5","lv_tags":%q,"lv_path":%q,"devices":""}`, f.VG, f.LV, f.LVUUID, tags, f.Path))
		}
	}
	return []byte(`{"report":[{"lv":[` + strings.Join(lines, ",") + `]}]}`)
}

// clean runs Clean, and fails the test if the request is refused.
func (h *host) clean(req task.Request) task.Report {
	h.t.Helper()
	r, err := h.host().Clean(h.t.Context(), req)
	if err != nil {
		h.t.Fatal(err)
	}
	return r
}

func (h *host) host() Host {
	return Host{Root: filepath.Join(h.dir, "data"), Dev: h.dir, Node: h, Run: h}
}

// request returns a request for a quick wipe of our cluster, which expects the given OSDs on the host.
func request(osds ...task.OSD) task.Request {
	return task.Request{FSID: ourFSID, Namespace: "rook-ceph", DataDir: "/var/lib/rook", OSDs: osds, Method: task.Quick, Source: task.Zero, Iterations: 1}
}

// disk adds a sparse disk with the given bytes at the given offsets, and returns the path of its file.
func (h *host) disk(name string, size int64, blocks map[int64][]byte) string {
	h.t.Helper()
	p := filepath.Join(h.dir, "dev", name)
	f, err := os.Create(p)
	if err != nil {
		h.t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if err := f.Truncate(size); err != nil {
		h.t.Skipf("no sparse file of %d bytes here: %v", size, err)
	}
	for at, b := range blocks {
		if _, err := f.WriteAt(b, at); err != nil {
			h.t.Fatal(err)
		}
	}
	h.devices = append(h.devices, device.Device{Name: name, Path: "/dev/" + name, Type: device.Disk, Size: uint64(size), HasNode: true})
	return p
}

// finds makes the scan report a part of an OSD on /dev/name. It returns the entry, for further changes.
func (h *host) finds(name, mode, uuid, fsid string, id int, role device.Role) *device.Found {
	h.found = append(h.found, device.Found{ID: id, UUID: uuid, FSID: fsid, Role: role, Path: "/dev/" + name, Mode: mode})
	return &h.found[len(h.found)-1]
}

// findsRawData makes the scan report the data of a raw OSD on /dev/name.
func (h *host) findsRawData(name, uuid, fsid string, id int) *device.Found {
	return h.finds(name, "raw", uuid, fsid, id, device.RoleBlock)
}

// findsRawDB makes the scan report the DB of a raw OSD on /dev/name, without an fsid or an id.
func (h *host) findsRawDB(name, uuid string) { h.finds(name, "raw", uuid, "", -1, device.RoleDB) }

// isWiped reports whether the start of a disk, where its label was, is zeros.
func (h *host) isWiped(path string) bool { return allZero(h.read(path, 0, 64)) }

func (h *host) read(p string, at int64, n int) []byte {
	h.t.Helper()
	f, err := os.Open(p)
	if err != nil {
		h.t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	b := make([]byte, n)
	if _, err := f.ReadAt(b, at); err != nil {
		h.t.Fatal(err)
	}
	return b
}

// outcomes maps "What Where" of each item to its outcome.
func outcomes(r task.Report) map[string]task.Outcome {
	m := map[string]task.Outcome{}
	for _, i := range r.Items {
		m[i.What+" "+i.Where] = i.Outcome
	}
	return m
}

func allZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }
