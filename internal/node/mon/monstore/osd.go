package monstore

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// OSD is the activated directory of a stopped OSD.
type OSD struct {
	Dir string
	run.Runner
}

// objectstoreTool runs one operation of ceph-objectstore-tool while it holds the lock on the OSD's directory.
func (o OSD) objectstoreTool(ctx context.Context, args ...string) ([]byte, error) {
	unlock, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return o.Run(ctx, "ceph-objectstore-tool", append([]string{"--no-mon-config", "--data-path", o.Dir, "--op"}, args...)...)
}

// Inspect reads the OSD's superblock and key.
func (o OSD) Inspect(ctx context.Context) (stopped wire.StoppedOSD, _ error) {
	// On success, 20.2.4 exits with an arbitrary code. So only the output decides whether the tool has failed.
	out, err := o.objectstoreTool(ctx, "dump-super")
	decodeErr := json.Unmarshal(ceph.StandardJSON(out), &stopped)
	if decodeErr != nil {
		return stopped, fmt.Errorf("reading the superblock: %w", cmp.Or(err, decodeErr))
	}

	keyring, err := os.ReadFile(filepath.Join(o.Dir, "keyring"))
	stopped.Keyring = string(keyring)
	return stopped, err
}

// Map returns the OSD's newest map in the format of `ceph osd dump`.
func (o OSD) Map(ctx context.Context) (json.RawMessage, error) {
	dir, err := os.MkdirTemp("", "mon-store")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	file := filepath.Join(dir, "osdmap")
	if _, err := o.objectstoreTool(ctx, "get-osdmap", "--file", file); err != nil {
		return nil, err
	}
	dump, err := o.Run(ctx, "osdmaptool", file, "--dump", "json")
	return ceph.StandardJSON(dump), err
}

// endMark names the empty file that ends an archive. It shows that the archive is complete, because a tar reader does not
// notice if the stream ends between two files.
const endMark = "complete"

// Export writes a tar archive of a mon database with the OSD's maps.
func (o OSD) Export(ctx context.Context, out io.Writer) error {
	dir, err := os.MkdirTemp("", "mon-store")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	// The tool runs twice. After the first run, the database claims that its OSD maps begin at epoch 1. The second run
	// corrects that.
	for range 2 {
		if _, err := o.objectstoreTool(ctx, "update-mon-db", "--mon-store-path", dir); err != nil {
			return err
		}
	}

	archive := tar.NewWriter(out)
	if err := archive.AddFS(os.DirFS(filepath.Join(dir, storeDB))); err != nil {
		return err
	}
	return errors.Join(archive.WriteHeader(&tar.Header{Name: endMark}), archive.Close())
}

// extractArchive unpacks the output of Export into dir. It fails if the archive ends before endMark.
func extractArchive(archive io.Reader, dir string) error {
	reader := tar.NewReader(archive)
	for {
		header, err := reader.Next()
		if err != nil {
			return fmt.Errorf("the OSD maps are incomplete: %w", err)
		}

		if header.Name == endMark {
			_, err := reader.Next() // let the sender finish
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}

		if err := writeNewFile(filepath.Join(dir, filepath.Base(header.Name)), reader); err != nil {
			return err
		}
	}
}
