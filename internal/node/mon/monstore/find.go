package monstore

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Find lists what clusters have left in a dataDirHostPath. Unlike Survey, it needs none of Ceph's programs.
func Find(root string) (wire.DataDir, error) {
	ids, err := storeIDs(root)
	if err != nil {
		return wire.DataDir{}, err
	}
	found := wire.DataDir{Stores: map[string]string{}}
	for _, id := range ids {
		found.Stores[id] = searchFSID(filepath.Join(dataDir(root, id), storeDB))
	}

	// An OSD's directory is NAMESPACE/FSID_UUID.
	dirs, _ := fs.Glob(os.DirFS(root), "*/*_*") // the pattern is valid
	for _, dir := range dirs {
		fsid, _, _ := strings.Cut(filepath.Base(dir), "_")
		if uuid.Validate(fsid) == nil && !slices.Contains(found.OSDsOf, fsid) {
			found.OSDsOf = append(found.OSDsOf, fsid)
		}
	}
	return found, nil
}

func dataDir(root, id string) string { return filepath.Join(root, "mon-"+id, "data") }

// storeIDs returns the mons that have a store in a dataDirHostPath. A store that cannot be listed counts, and an empty one
// does not.
func storeIDs(root string) (ids []string, _ error) {
	entries, err := os.ReadDir(root)
	for _, entry := range entries {
		id, isMon := strings.CutPrefix(entry.Name(), "mon-")
		_, idErr := endpoints.Index(id)
		if !isMon || idErr != nil || !entry.IsDir() {
			continue
		}

		files, err := os.ReadDir(filepath.Join(dataDir(root, id), storeDB))
		unreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
		if len(files) > 0 || unreadable {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// searchFSID returns the fsid of a store, or "" if it is not found. It also works for a store that is in use or damaged.
//
// A mon saves its fsid as text under the key cluster_uuid, and does not compress its store, so the files can be searched.
func searchFSID(db string) string {
	files, _ := os.ReadDir(db) // an unreadable store has no fsid
	for _, file := range files {
		f, err := os.Open(filepath.Join(db, file.Name())) //nolint:gosec // in a mon's directory
		if err != nil {
			continue
		}
		fsid := searchFile(f)
		_ = f.Close()
		if fsid != "" {
			return fsid
		}
	}
	return ""
}

const (
	// keyEnd is the end of the key cluster_uuid. A table omits the bytes that a key shares with the previous one.
	keyEnd = "uuid"
	// Between the key and its value, RocksDB's log has the value's length, and a table has a sequence number.
	gapInLog   = 1
	gapInTable = 8

	fsidLength  = 36
	entryLength = len(keyEnd) + gapInTable + fsidLength + 1
	searchChunk = 1 << 20
)

func searchFile(r io.Reader) string {
	buffer := make([]byte, entryLength+searchChunk)
	kept := 0
	for {
		n, err := io.ReadFull(r, buffer[kept:])
		data := buffer[:kept+n]
		if fsid := searchBytes(data); fsid != "" || err != nil {
			return fsid
		}
		kept = copy(buffer, data[len(data)-entryLength:]) // an entry may span two reads
	}
}

func searchBytes(data []byte) string {
	for {
		var found bool
		_, data, found = bytes.Cut(data, []byte(keyEnd))
		if !found {
			return ""
		}

		// The gap is binary, which tells the entry from a line of text in the cluster's log.
		var value []byte
		switch {
		case len(data) > gapInLog && data[0] == fsidLength+1:
			value = data[gapInLog:]
		case len(data) > gapInTable && data[gapInTable-1] == 0:
			value = data[gapInTable:]
		}
		if len(value) > fsidLength && value[fsidLength] == '\n' && uuid.Validate(string(value[:fsidLength])) == nil {
			return string(value[:fsidLength])
		}
	}
}
