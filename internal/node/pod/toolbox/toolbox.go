// Package toolbox keeps /etc/ceph/ceph.conf and /etc/ceph/keyring in sync with the cluster's
// Secret and mon endpoints, so that `ceph`, `rbd` and `rados` keep working in the toolbox pod
// after mon failover or key rotation.
//
// It only copies mounted files, which the kubelet refreshes. It never contacts Ceph or Kubernetes,
// or prints a key.
package toolbox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
)

// Files holds the input and output paths.
type Files struct {
	// Secret is where the Secret rook-ceph-mon is mounted: fsid, ceph-username and
	// ceph-secret (or secret.keyring, as older manifests name it).
	Secret string
	// User is used if Secret has no ceph-username. The default is client.admin.
	User string
	// Endpoints is the file with the key "data" of the ConfigMap
	// rook-ceph-mon-endpoints.
	Endpoints string
	// Override is the user's ceph.conf; it may be missing.
	Override string
	// Out is the directory to write to.
	Out string
}

// Default returns the paths used by the toolbox manifest.
func Default() Files {
	return Files{
		Secret: "/var/lib/rook-ceph-mon", Endpoints: "/etc/rook/mon-endpoints",
		Override: "/etc/castellan/override/ceph.conf", Out: "/etc/ceph",
	}
}

// Run syncs the files at startup and at each tick until ctx ends. It logs each change and each new
// error.
func (f Files) Run(ctx context.Context, ticks <-chan time.Time, log func(string)) {
	lastError := ""
	for {
		changed, err := f.Sync()
		switch {
		case err != nil && err.Error() != lastError:
			lastError = err.Error()
			log(lastError)
		case err == nil && (changed || lastError != ""):
			lastError = ""
			log("the configuration of Ceph's tools is up to date in " + f.Out)
		}

		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}

// Sync updates the files and reports whether any changed.
func (f Files) Sync() (changed bool, err error) {
	conf, keyring, err := f.desired()
	if err != nil {
		return false, err
	}

	// Write the key first, so a client that sees the new mons has a valid key.
	for _, file := range []struct {
		name string
		data string
		mode fs.FileMode
	}{{"keyring", keyring, 0o600}, {"ceph.conf", conf, 0o644}} {
		replaced, err := replace(filepath.Join(f.Out, file.name), []byte(file.data), file.mode)
		if err != nil {
			return changed, err
		}
		changed = changed || replaced
	}
	return changed, nil
}

// desired returns the contents of ceph.conf and of the keyring, which is a secret.
func (f Files) desired() (conf, keyring string, err error) {
	data, err := read(f.Endpoints, required)
	if err != nil {
		return "", "", err
	}
	list, err := endpoints.ParseImported(data)
	if err != nil {
		return "", "", fmt.Errorf("reading the mon endpoints from %s: %w", f.Endpoints, err)
	}

	user, err := read(filepath.Join(f.Secret, "ceph-username"), optional)
	if err != nil {
		return "", "", err
	}
	key, err := read(filepath.Join(f.Secret, "ceph-secret"), optional)
	if err == nil && key == "" {
		key, err = read(filepath.Join(f.Secret, "secret.keyring"), required)
	}
	if err != nil {
		return "", "", err
	}

	fsid, err := read(filepath.Join(f.Secret, "fsid"), optional)
	if err != nil {
		return "", "", err
	}
	override, err := read(f.Override, optional)
	if err != nil {
		return "", "", err
	}

	user = cmp.Or(user, f.User, "client.admin")

	// A line break or a bracket would add a line or a section to the files.
	for what, value := range map[string]string{"user": user, "key": key, "fsid": fsid} {
		if strings.ContainsAny(value, "\n[]") {
			return "", "", fmt.Errorf("the %s in %s is not one word", what, f.Secret)
		}
	}

	conf = cephconf.Compose(override, fsid, list.MonHost()) + fmt.Sprintf("[%s]\nkeyring = %s\n", user, filepath.Join(f.Out, "keyring"))
	// Older manifests mount only the key, so the fsid may be unknown.
	if fsid == "" {
		conf = strings.Replace(conf, "fsid = \n", "", 1)
	}
	return conf, cephconf.Keyring(user, key), nil
}

// need says whether a mounted file must exist and have content.
type need bool

const (
	required need = true
	optional need = false
)

// read returns the trimmed content of a file. A missing optional file reads as "".
func read(path string, needed need) (string, error) {
	content, err := os.ReadFile(path) //nolint:gosec // mounted by the pod's spec
	if errors.Is(err, fs.ErrNotExist) && needed == optional {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the cluster's connection settings: %w", err)
	}

	text := strings.TrimSpace(string(content))
	if text == "" && needed == required {
		return "", fmt.Errorf("reading the cluster's connection settings: %s is empty", path)
	}
	return text, nil
}

// replace writes a file atomically if its content differs, and reports whether it did.
func replace(path string, data []byte, mode fs.FileMode) (bool, error) {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) { //nolint:gosec // as above
		return false, nil
	}

	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return false, fmt.Errorf("writing %s: %w", path, err)
	}
	_, err = tmp.Write(data)
	err = errors.Join(err, tmp.Chmod(mode), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		_ = os.Remove(tmp.Name())
		return false, fmt.Errorf("writing %s: %w", path, err)
	}
	return true, nil
}
