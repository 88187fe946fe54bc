// Package state stores each lab's record on disk and identifies the host resources that a lab
// owns: processes by PID, start time and an environment variable; loop devices and mounts by the
// lab's directory.
package state

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"time"
)

// EnvRoot names the environment variable that overrides the state directory.
const EnvRoot = "CASTELLAN_LAB_STATE"

// EnvName names the environment variable that sets the default for --name.
const EnvName = "CASTELLAN_LAB_NAME"

// EnvID marks the processes of a lab: its value is Lab.ID.
const EnvID = "CASTELLAN_LAB_ID"

// DefaultName is the default lab name.
const DefaultName = "lab"

// defaultRoot is the default state directory. It cannot be a tmpfs because images are hard-linked
// and disks are large.
const defaultRoot = "/var/lib/castellan-lab"

// Lab is the persisted record of a lab.
type Lab struct {
	ID      string    `json:"id"` // of this run; another run of the same name has another
	Name    string    `json:"name"`
	Boot    string    `json:"boot"` // the machine's boot that its processes belong to
	Pid     int       `json:"pid,omitempty"`
	Start   uint64    `json:"start,omitempty"` // clock ticks after boot at which the supervisor began
	Server  string    `json:"server,omitempty"`
	Created time.Time `json:"created"`
}

// Errors about a lab's state.
var (
	ErrNotUp = errors.New("not up")
	ErrInUse = errors.New("in use")
)

// CheckRoot returns an error unless the process runs as root.
func CheckRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("a lab needs root, for namespaces and loop devices: run this with sudo")
	}
	return nil
}

// Root returns the state directory of all labs.
func Root() (string, error) {
	d := os.Getenv(EnvRoot)
	if d == "" {
		return defaultRoot, nil
	}
	abs, err := filepath.Abs(d)
	if err != nil {
		return "", fmt.Errorf("resolving %s=%q: %w", EnvRoot, d, err)
	}
	return abs, nil
}

// CheckName validates a lab name for use in paths and cgroup names.
func CheckName(name string) error {
	if !regexp.MustCompile(`^[a-z][a-z0-9-]{0,29}$`).MatchString(name) {
		return fmt.Errorf("invalid lab name %q: use 1 to 30 lowercase letters, digits and hyphens, beginning with a letter", name)
	}
	return nil
}

// Dir returns the directory of the named lab.
func Dir(name string) (string, error) {
	if err := CheckName(name); err != nil {
		return "", err
	}
	root, err := Root()
	if err != nil {
		return "", err
	}
	return filepath.Join(root, name), nil
}

// Dir returns the lab's directory.
func (l Lab) Dir() (string, error) { return Dir(l.Name) }

// Create atomically records a new lab. It returns ErrInUse if a running or stale lab has the name.
func Create(name string, now time.Time) (Lab, error) {
	dir, err := Dir(name)
	if err != nil {
		return Lab{}, err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return Lab{}, fmt.Errorf("creating the state directory: %w", err)
	}
	boot, err := BootID()
	if err != nil {
		return Lab{}, err
	}
	if err := os.Mkdir(dir, 0o755); errors.Is(err, fs.ErrExist) {
		return Lab{}, inUse(name)
	} else if err != nil {
		return Lab{}, fmt.Errorf("creating the directory of the lab %s: %w", name, err)
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails: crypto/rand ends the program instead
	l := Lab{ID: hex.EncodeToString(id[:]), Name: name, Boot: boot, Created: now}
	if err := l.Save(); err != nil {
		return Lab{}, errors.Join(err, os.RemoveAll(dir))
	}
	return l, nil
}

func inUse(name string) error {
	l, err := Load(name)
	if err == nil && l.Alive() {
		return inUseError(fmt.Sprintf("the lab %s is up already: use it, or take it down with castellan-lab down --name %[1]s, or give this one another --name", name))
	}
	return inUseError(fmt.Sprintf("an earlier run left the lab %s behind: remove it with castellan-lab down --name %[1]s", name))
}

// inUseError is an ErrInUse with a remedy.
type inUseError string

func (e inUseError) Error() string        { return string(e) }
func (e inUseError) Is(target error) bool { return target == ErrInUse }

// stateFile is in the lab's directory.
const stateFile = "lab.json"

// Save writes the record atomically.
func (l Lab) Save() error {
	dir, err := l.Dir()
	if err != nil {
		return err
	}
	b, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("recording the lab %s: %w", l.Name, err)
	}
	tmp := filepath.Join(dir, stateFile+".new")
	if err := os.WriteFile(tmp, append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("recording the lab %s: %w", l.Name, err)
	}
	if err := os.Rename(tmp, filepath.Join(dir, stateFile)); err != nil {
		return fmt.Errorf("recording the lab %s: %w", l.Name, err)
	}
	return nil
}

// Load reads the record of a lab. It fails with ErrNotUp when there is no lab
// of that name.
func Load(name string) (Lab, error) {
	dir, err := Dir(name)
	if err != nil {
		return Lab{}, err
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return Lab{}, fmt.Errorf("the lab %s is %w: start it with castellan-lab up --name %s", name, ErrNotUp, name)
	}
	l := Lab{Name: name}
	b, err := os.ReadFile(filepath.Join(dir, stateFile))
	if err != nil {
		return l, fmt.Errorf("reading the record of the lab %s: %w", name, err)
	}
	if err := json.Unmarshal(b, &l); err != nil {
		return Lab{Name: name}, fmt.Errorf("reading the record of the lab %s: %w", name, err)
	}
	l.Name = name
	return l, nil
}

// Running is like Load, but also fails if the supervisor is not running.
func Running(name string) (Lab, error) {
	if err := CheckRoot(); err != nil {
		return Lab{}, err
	}
	l, err := Load(name)
	if err != nil {
		return l, err
	}
	if !l.Alive() {
		return l, fmt.Errorf("the lab %s has crashed or was killed: remove it with castellan-lab down --name %s", name, name)
	}
	return l, nil
}

// List returns the names of all labs, including stale ones.
func List() ([]string, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing labs: %w", err)
	}
	var out []string
	for _, e := range entries {
		if e.IsDir() && CheckName(e.Name()) == nil {
			out = append(out, e.Name())
		}
	}
	sort.Strings(out)
	return out, nil
}

// BootID returns the host's boot ID. Recorded PIDs are only valid within one boot.
func BootID() (string, error) {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("reading the machine's boot id: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}
