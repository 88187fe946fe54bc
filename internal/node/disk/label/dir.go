package label

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// WriteDir populates an OSD's directory from its data device's label. It writes nothing if checkOwner returns an error for
// the label.
//
// It writes the same files as `ceph-bluestore-tool prime-osd-dir`, which takes a second to start on a busy node and writes
// before ownership can be checked.
func WriteDir(dev io.ReaderAt, dir string, checkOwner func(Label) error) error {
	block, err := readHead(dev)
	if err != nil {
		return err
	}
	osdLabel, meta, err := parse(block)
	if err != nil {
		return err
	}

	if err := checkOwner(osdLabel); err != nil {
		return err
	}
	key := strings.TrimSpace(meta["osd_key"])
	if !osdLabel.Data() || key == "" {
		return fmt.Errorf("writing the OSD's directory: the label has type %q and no OSD key", osdLabel.Description)
	}

	meta["type"] = "bluestore"
	meta["fsid"] = osdLabel.UUID
	for _, name := range []string{"type", "fsid", "ceph_fsid", "whoami", "ready"} {
		if err := writeFile(dir, name, strings.TrimSpace(meta[name])); err != nil {
			return err
		}
	}
	return WriteKeyring(dir, osdLabel.ID, key)
}

// WriteKeyring writes the keyring in an OSD's directory.
func WriteKeyring(dir string, id int, key string) error {
	return writeFile(dir, "keyring", fmt.Sprintf("[osd.%d]\nkey = %s", id, key))
}

// writeFile replaces a file atomically, without following a symlink at its path.
func writeFile(dir, name, content string) error {
	tmp, err := os.CreateTemp(dir, name+".new-*") // only its owner may read it
	if err != nil {
		return fmt.Errorf("writing the OSD's directory: %w", err)
	}
	defer func() { _ = os.Remove(tmp.Name()) }()

	_, err = tmp.WriteString(content + "\n")
	err = errors.Join(err, tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), filepath.Join(dir, name))
	}
	if err != nil {
		return fmt.Errorf("writing the OSD's directory: %s: %w", name, err)
	}
	return nil
}
