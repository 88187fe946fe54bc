package label

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// WriteDir populates an OSD's directory from its data device's label, if own accepts the label. It
// writes the same files as `ceph-bluestore-tool prime-osd-dir`, which takes a second to start on a
// busy node and writes before ownership can be checked.
func WriteDir(dev io.ReaderAt, dir string, own func(Label) error) error {
	block, err := head(dev)
	if err != nil {
		return err
	}
	l, meta, err := parse(block)
	if err != nil {
		return err
	}
	if err := own(l); err != nil {
		return err
	}
	key := strings.TrimSpace(meta["osd_key"])
	if !l.Data() || key == "" {
		return fmt.Errorf("writing the OSD's directory: the label has type %q and no OSD key", l.Description)
	}
	meta["type"] = "bluestore"
	meta["fsid"] = l.UUID
	for _, name := range []string{"type", "fsid", "ceph_fsid", "whoami", "ready"} {
		if err := write(dir, name, strings.TrimSpace(meta[name])); err != nil {
			return err
		}
	}
	return WriteKeyring(dir, l.ID, key)
}

// WriteKeyring writes the keyring in an OSD's directory.
func WriteKeyring(dir string, id int, key string) error {
	return write(dir, "keyring", fmt.Sprintf("[osd.%d]\nkey = %s", id, key))
}

// write replaces a file atomically, without following a symlink at its path.
func write(dir, name, content string) error {
	f, err := os.CreateTemp(dir, name+".new-*") // only its owner may read it
	if err != nil {
		return fmt.Errorf("writing the OSD's directory: %w", err)
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = f.WriteString(content + "\n")
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = os.Rename(f.Name(), filepath.Join(dir, name))
	}
	if err != nil {
		return fmt.Errorf("writing the OSD's directory: %s: %w", name, err)
	}
	return nil
}
