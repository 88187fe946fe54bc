// Package rawosd creates an OSD on a whole blank device. It runs the same programs as `ceph-volume
// raw prepare`, without Python, in a fifth of the CPU time.
//
// The OSD's uuid is journaled before it is registered with Ceph, until mkfs has finished. After a
// crash the attempt is rolled back: the id is purged, which Ceph allows only for an OSD that never
// booted, and the partial store is wiped.
// The same journal covers the volume groups that a failed ceph-volume leaves behind.
//
// A replacement (Renew) is neither journaled nor rolled back, which would lose its id, CRUSH
// weight and location. Package renew recognizes its attempts by uuid.
//
// Callers select the devices, verify that they are blank and hold them open. Allocating an id can
// take arbitrarily long, so the check is repeated just before mkfs. Keys never appear in
// arguments, the environment or logs.
package rawosd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/disk/label"
	"github.com/castellan-storage/castellan/internal/node/run"
)

const (
	// BootstrapKeyring is where the pod mounts the key of client.bootstrap-osd.
	BootstrapKeyring = "/var/lib/ceph/bootstrap-osd/ceph.keyring"
	// Dir is where the directories of OSDs are.
	Dir = "/var/lib/ceph/osd"
	// lockTries is the number of ceph-osd attempts while another process, such as udevd, locks the
	// device. It matches ceph-volume.
	lockTries = 5
	lockPause = time.Second
	// undoTimeout is the timeout for rollback.
	undoTimeout = time.Minute
	// anyID requests the lowest free OSD id.
	anyID = -1
)

// Runner runs Ceph's programs.
type Runner interface {
	Run(ctx context.Context, name string, args ...string) ([]byte, error)
	Feed(ctx context.Context, in []byte, name string, args ...string) ([]byte, error)
}

// Attempt records an OSD creation that is not known to have finished.
type Attempt struct {
	UUID string `json:"uuid"`
	// Path, ByID and Size identify the device.
	Path string `json:"path"`
	ByID string `json:"byID,omitempty"`
	Size uint64 `json:"size"`
	// LVM is true if ceph-volume writes the device. UUID then identifies only the attempt.
	LVM bool `json:"lvm,omitempty"`
}

// isOn reports whether dev is the device that the attempt was made on.
func (a Attempt) isOn(dev device.Device) bool {
	if dev.Size != a.Size {
		return false
	}
	if a.ByID != "" {
		return slices.Contains(dev.Links, a.ByID)
	}
	return dev.Path == a.Path
}

// Journal persists unfinished attempts. Set durably replaces the whole list.
type Journal interface {
	Get(ctx context.Context) ([]Attempt, error)
	Set(ctx context.Context, unfinished []Attempt) error
}

// Maker creates OSDs. It may be used by several goroutines.
type Maker struct {
	Run     Runner
	Journal Journal
	// Root is "/" except in tests.
	Root string
	// FSID of the cluster.
	FSID string
	// UID and GID identify the ceph user in this image.
	UID, GID int
	// CheckBlank verifies that a device is still blank and unused.
	CheckBlank func(ctx context.Context, d device.Device) error
	// Random generates uuids; crypto/rand's reader except in tests.
	Random io.Reader

	// mu guards the cached copy of the journal, which is unfinished once journalLoaded is true.
	mu            sync.Mutex
	journalLoaded bool
	unfinished    []Attempt
}

// Make creates an OSD on a blank device. If class is empty, Ceph detects the device class.
func (m *Maker) Make(ctx context.Context, dev device.Device, class string) error {
	uuid, err := newUUID(m.Random)
	if err != nil {
		return err
	}

	// The journal is written before Ceph or the disk changes, so that Recover can undo a crash at any later point.
	attempt := Attempt{UUID: uuid, Path: dev.Path, ByID: dev.ByID(), Size: dev.Size}
	if err := m.updateJournal(ctx, func(list []Attempt) []Attempt { return append(list, attempt) }); err != nil {
		return err
	}

	err = m.createWithNewKey(ctx, dev, anyID, attempt.UUID, class)
	if err == nil {
		return m.removeFromJournal(ctx, attempt)
	}

	// The failure may be that the Job is terminating, so the rollback gets a context of its own.
	undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	if _, ok := errors.AsType[*NotBlankError](err); ok {
		// Nothing was written, so the device's contents are irrelevant to the rollback.
		return errors.Join(err, m.undoRegistration(undo, attempt))
	}
	return errors.Join(err, m.undo(undo, attempt, dev.Path))
}

// NotBlankError means that a device could not be verified blank after the OSD id was allocated.
// Nothing was written to it.
type NotBlankError struct {
	Path string
	Err  error
}

func (e *NotBlankError) Error() string {
	return fmt.Sprintf("nothing is written to %s, which was blank when it was chosen: %v", e.Path, e.Err)
}

// Unwrap returns the cause.
func (e *NotBlankError) Unwrap() error { return e.Err }

// Renew creates an OSD on a blank device with a destroyed OSD's id and the caller's uuid. It does
// not roll back: after an error the id may be claimed and the device may hold a partial store.
func (m *Maker) Renew(ctx context.Context, d device.Device, id int, uuid, class string) error {
	if id < 0 {
		return fmt.Errorf("recreating an OSD: invalid id %d", id)
	}
	return m.createWithNewKey(ctx, d, id, uuid, class)
}

// newUUID returns a random uuid (RFC 9562, version 4).
func newUUID(random io.Reader) (string, error) {
	id, err := uuid.NewRandomFromReader(random)
	if err != nil {
		return "", fmt.Errorf("generating a uuid: %w", err)
	}
	return id.String(), nil
}

// createWithNewKey creates the OSD with the id wantID, or with a newly allocated id for anyID.
func (m *Maker) createWithNewKey(ctx context.Context, dev device.Device, wantID int, uuid, class string) error {
	out, err := m.Run.Run(ctx, "ceph-authtool", "--gen-print-key")
	if err != nil {
		return fmt.Errorf("generating a key: %w", err)
	}
	return m.create(ctx, Store{
		ID:      wantID,
		UUID:    uuid,
		Key:     strings.TrimSpace(string(out)),
		Class:   class,
		Devices: map[device.Role]device.Device{device.RoleBlock: dev},
	})
}

// create registers the OSD, writes its store and verifies that.
func (m *Maker) create(ctx context.Context, store Store) error {
	dev := store.Devices[device.RoleBlock]
	wantID := store.ID
	uuid := store.UUID
	key := store.Key
	id, err := m.register(ctx, uuid, wantID, key, store.Class)
	if err != nil {
		return err
	}

	dir, err := m.createDirectory(dev, id, key)
	defer func() { _ = os.RemoveAll(dir) }() // it holds the key
	if err != nil {
		return err
	}
	if err := m.linkMetadata(ctx, store, dir); err != nil {
		return err
	}

	isReplacement := wantID != anyID
	if err := m.mkfs(ctx, dev, id, uuid, key, isReplacement); err != nil {
		return err
	}

	// Success is judged by the label on the disk, not by the exit code of mkfs.
	osdLabel, err := m.readLabel(dev.Path)
	if err != nil {
		return fmt.Errorf("verifying the new OSD: %w", err)
	}
	if osdLabel.UUID != uuid || osdLabel.ID != id || osdLabel.FSID != m.FSID || !osdLabel.Ready {
		return fmt.Errorf("verifying the new OSD: the label belongs to osd.%d, uuid %s, cluster %s, finished %v",
			osdLabel.ID, osdLabel.UUID, osdLabel.FSID, osdLabel.Ready)
	}
	return nil
}

// runCeph runs a Ceph command as client.bootstrap-osd.
func (m *Maker) runCeph(ctx context.Context, in []byte, args ...string) ([]byte, error) {
	base := []string{"--name", "client.bootstrap-osd", "--keyring", BootstrapKeyring}
	if in != nil {
		base = append(base, "-i", "-")
	}
	return m.Run.Feed(ctx, in, "ceph", append(base, args...)...)
}

// register runs `osd new` and returns the id, which equals wantID unless that is anyID. It is
// idempotent per uuid. key may be empty.
func (m *Maker) register(ctx context.Context, uuid string, wantID int, key, class string) (int, error) {
	var in []byte
	if key != "" {
		secrets := map[string]string{"cephx_secret": key}
		if class != "" {
			secrets["crush_device_class"] = class
		}
		in, _ = json.Marshal(secrets) // strings always encode
	}

	args := []string{"osd", "new", uuid}
	if wantID != anyID {
		args = append(args, strconv.Itoa(wantID))
	}
	out, err := m.runCeph(ctx, in, args...)
	if err != nil {
		return 0, fmt.Errorf("registering OSD %s: %w", uuid, err)
	}

	id, err := strconv.Atoi(strings.TrimSpace(string(out)))
	if err != nil || id < 0 {
		return 0, fmt.Errorf("registering OSD %s: the reply is not an OSD id", uuid)
	}
	if wantID != anyID && id != wantID {
		return 0, fmt.Errorf("registering OSD %s: Ceph gave it the id %d, not %d", uuid, id, wantID)
	}
	return id, nil
}

// createDirectory creates the OSD directory that mkfs expects.
func (m *Maker) createDirectory(dev device.Device, id int, key string) (string, error) {
	name := "osd." + strconv.Itoa(id)
	dir := filepath.Join(m.Root, Dir, "ceph-"+strconv.Itoa(id))
	if err := os.RemoveAll(dir); err != nil {
		return dir, fmt.Errorf("creating the directory of %s: %w", name, err)
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return dir, fmt.Errorf("creating the directory of %s: %w", name, err)
	}

	keyring := filepath.Join(dir, "keyring")
	block := filepath.Join(dir, "block")
	if err := os.WriteFile(keyring, []byte(cephconf.Keyring(name, key)), 0o600); err != nil {
		return dir, fmt.Errorf("writing the key of %s: %w", name, err)
	}
	if err := os.Symlink(dev.Path, block); err != nil {
		return dir, fmt.Errorf("linking the device of %s: %w", name, err)
	}
	return dir, m.chown(dir, keyring)
}

// chown makes the ceph user own paths.
func (m *Maker) chown(paths ...string) error {
	for _, p := range paths {
		if err := os.Chown(p, m.UID, m.GID); err != nil {
			return fmt.Errorf("changing the owner of %s to ceph: %w", p, err)
		}
	}
	return nil
}

// acquire verifies that the device is blank and chowns it to the ceph user. It runs just before
// mkfs, which overwrites unconditionally.
func (m *Maker) acquire(ctx context.Context, dev device.Device) error {
	if m.CheckBlank == nil {
		return &NotBlankError{dev.Path, errors.New("no blank check is configured")}
	}
	if err := m.CheckBlank(ctx, dev); err != nil {
		return &NotBlankError{dev.Path, err}
	}
	return m.chown(filepath.Join(m.Root, dev.Path))
}

// mkfs writes the store. Callers ask for Ceph's default fsck only for a replacement. The fsck is two thirds of the cost,
// which adds up when a node creates all its new OSDs together, and a new OSD with a bad store merely fails to start.
func (m *Maker) mkfs(ctx context.Context, dev device.Device, id int, uuid, key string, fsck bool) error {
	idText := strconv.Itoa(id)
	args := []string{
		"--cluster", "ceph", "--osd-objectstore", "bluestore", "--mkfs", "-i", idText, "--keyfile", "-",
		"--osd-data", Dir + "/ceph-" + idText + "/", "--osd-uuid", uuid, "--setuser", "ceph", "--setgroup", "ceph",
	}
	if !fsck {
		args = append(args, "--bluestore-fsck-on-mkfs=false")
	}

	// The device is verified to be blank before every try, because another process had it locked in between.
	for try := 1; ; try++ {
		if err := m.acquire(ctx, dev); err != nil {
			return fmt.Errorf("creating the store of osd.%d: %w", id, err)
		}
		_, err := m.Run.Feed(ctx, []byte(key), "ceph-osd", args...)
		if err == nil {
			return nil
		}
		if run.Exit(err) != int(syscall.EWOULDBLOCK) || try == lockTries {
			return fmt.Errorf("creating the store of osd.%d: %w", id, err)
		}

		select {
		case <-time.After(lockPause):
		case <-ctx.Done():
			return fmt.Errorf("creating the store of osd.%d: %w", id, ctx.Err())
		}
	}
}

func (m *Maker) readLabel(path string) (label.Label, error) {
	f, err := os.Open(filepath.Join(m.Root, path)) //nolint:gosec // a device that the kernel lists
	if err != nil {
		return label.Label{}, err
	}
	defer func() { _ = f.Close() }()
	return label.Read(f)
}

// Recover cleans up unfinished attempts, given the node's current devices. Attempts that cannot be
// cleaned up stay in the journal and are returned as problems.
func (m *Maker) Recover(ctx context.Context, devices []device.Device) []string {
	unfinished, err := m.attempts(ctx)
	if err != nil {
		return []string{err.Error()}
	}

	var problems []string
	for _, attempt := range unfinished {
		i := slices.IndexFunc(devices, attempt.isOn)
		if i < 0 {
			problems = append(problems, fmt.Sprintf("cannot clean up unfinished OSD %s: device %s is not there", attempt.UUID, attempt.Path))
			continue
		}

		if attempt.LVM {
			err = m.undoGroup(ctx, attempt, devices[i])
		} else {
			err = m.undo(ctx, attempt, devices[i].Path)
		}
		if err != nil {
			problems = append(problems, err.Error())
		}
	}
	return problems
}

// NeedsRecovery reports whether the journal has unfinished attempts.
func (m *Maker) NeedsRecovery(ctx context.Context) (bool, error) {
	unfinished, err := m.attempts(ctx)
	return len(unfinished) > 0, err
}

// undo rolls back the attempt on the device at path, unless it finished.
func (m *Maker) undo(ctx context.Context, attempt Attempt, path string) error {
	fail := func(err error) error {
		return fmt.Errorf("rolling back the unfinished OSD on %s (OSD %s): %w", path, attempt.UUID, err)
	}

	osdLabel, err := m.readLabel(path)
	if err != nil && !errors.Is(err, label.ErrNone) {
		return fail(err)
	}

	hasOwnLabel := err == nil && osdLabel.UUID == attempt.UUID
	if hasOwnLabel && osdLabel.Ready {
		return m.removeFromJournal(ctx, attempt) // mkfs has finished, so the OSD is kept
	}

	// The id is purged before the disk is wiped. Ceph refuses the purge for an OSD that has ever booted, which protects
	// its data. A label of any other OSD is left alone.
	if err := m.unregister(ctx, attempt); err != nil {
		return fail(err)
	}
	if hasOwnLabel {
		if err := m.wipe(path, attempt); err != nil {
			return fail(err)
		}
	}
	return m.removeFromJournal(ctx, attempt)
}

// undoRegistration rolls back an attempt that wrote nothing to the device.
func (m *Maker) undoRegistration(ctx context.Context, attempt Attempt) error {
	if err := m.unregister(ctx, attempt); err != nil {
		return fmt.Errorf("rolling back the unfinished OSD (OSD %s): %w", attempt.UUID, err)
	}
	return m.removeFromJournal(ctx, attempt)
}

// unregister purges the OSD id, which Ceph allows only for an OSD that never booted.
func (m *Maker) unregister(ctx context.Context, attempt Attempt) error {
	// `osd new` returns the id that the uuid has, or allocates one if it has none.
	id, err := m.register(ctx, attempt.UUID, anyID, "", "")
	if err != nil {
		return err
	}
	_, err = m.runCeph(ctx, nil, "osd", "purge-new", "osd."+strconv.Itoa(id), "--yes-i-really-mean-it")
	return err
}

// wipe erases an unfinished OSD's label and its copies. It opens the device exclusively and checks
// each label before overwriting it.
func (m *Maker) wipe(path string, attempt Attempt) error {
	f, err := os.OpenFile(filepath.Join(m.Root, path), os.O_RDWR|unix.O_EXCL, 0) //nolint:gosec // the device recorded for this attempt
	if err != nil {
		return fmt.Errorf("opening it exclusively: %w", err)
	}
	defer func() { _ = f.Close() }()
	return inspect.EraseUnlessPartitionInUse(f, func() error { return eraseLabels(f, attempt) })
}

// eraseLabels zeroes each copy of the label that has the attempt's uuid.
func eraseLabels(file *os.File, attempt Attempt) error {
	block := make([]byte, label.Size)

	// Erase the primary label last, so that the next scan detects an interrupted wipe.
	offsets := append([]int64{0}, label.Copies()...)
	for _, offset := range slices.Backward(offsets) {
		if uint64(offset)+label.Size > attempt.Size {
			continue
		}

		if _, err := file.ReadAt(block, offset); err != nil {
			return fmt.Errorf("reading its label at %d: %w", offset, err)
		}
		osdLabel, err := label.Parse(block)
		if errors.Is(err, label.ErrNone) {
			continue
		}
		if err != nil {
			return fmt.Errorf("reading its label at %d: %w", offset, err)
		}
		if osdLabel.UUID != attempt.UUID {
			continue
		}

		if _, err := file.WriteAt(make([]byte, label.Size), offset); err != nil {
			return fmt.Errorf("wiping its label at %d: %w", offset, err)
		}
	}

	if err := file.Sync(); err != nil && !errors.Is(err, fs.ErrInvalid) {
		return fmt.Errorf("wiping its label: %w", err)
	}
	return nil
}

// attempts returns the journal's entries, loading them on first use.
func (m *Maker) attempts(ctx context.Context) ([]Attempt, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.loadJournal(ctx); err != nil {
		return nil, err
	}
	return slices.Clone(m.unfinished), nil
}

// loadJournal reads the journal unless it is cached. The caller holds m.mu.
func (m *Maker) loadJournal(ctx context.Context) error {
	if m.journalLoaded {
		return nil
	}
	unfinished, err := m.Journal.Get(ctx)
	if err != nil {
		return fmt.Errorf("reading the journal of unfinished OSDs: %w", err)
	}
	m.unfinished = unfinished
	m.journalLoaded = true
	return nil
}

// updateJournal applies change to the journal and persists it.
func (m *Maker) updateJournal(ctx context.Context, change func([]Attempt) []Attempt) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.loadJournal(ctx); err != nil {
		return err
	}

	next := change(slices.Clone(m.unfinished))
	if err := m.Journal.Set(ctx, next); err != nil {
		return fmt.Errorf("writing the journal of unfinished OSDs: %w", err)
	}
	m.unfinished = next
	return nil
}

// removeFromJournal removes an attempt from the journal.
func (m *Maker) removeFromJournal(ctx context.Context, attempt Attempt) error {
	return m.updateJournal(ctx, func(list []Attempt) []Attempt {
		return slices.DeleteFunc(list, func(o Attempt) bool { return o.UUID == attempt.UUID })
	})
}
