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

// dataDir returns the directory of mon id in the dataDirHostPath root.
func dataDir(root, id string) string { return filepath.Join(root, "mon-"+id, "data") }

// storeIDs returns the IDs of the mons that have a store in a dataDirHostPath. A store.db that cannot be listed counts as
// a store, because it may hold data. An empty store.db does not.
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
	// keyEnd is the end of the key cluster_uuid. Only the end is searched for, because a RocksDB table file omits the leading
	// bytes that a key shares with the previous key.
	keyEnd = "uuid"
	// The gap is the number of bytes between the key and its value. RocksDB's write-ahead log has the value's length there,
	// and a table file has a sequence number.
	gapInLog   = 1
	gapInTable = 8

	// The value is the fsid and a newline. entryLength is the longest span from keyEnd to the end of the value, and
	// searchChunk is how many bytes are read at a time.
	fsidLength  = 36
	entryLength = len(keyEnd) + gapInTable + fsidLength + 1
	searchChunk = 1 << 20
)

// searchFile returns the first fsid that is stored under cluster_uuid in a file of the database, or "".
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

// searchBytes is searchFile for a part of a file.
func searchBytes(data []byte) string {
	for {
		var found bool
		_, data, found = bytes.Cut(data, []byte(keyEnd))
		if !found {
			return ""
		}

		// The store also holds the cluster's log, whose text can have "uuid" followed by some uuid. The real entry is recognized
		// by its binary gap: the value's length in the write-ahead log, or a sequence number whose highest byte is 0 in a table.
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
