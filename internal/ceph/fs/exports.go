package fs

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// exportPool holds the Ganesha EXPORT blocks of the mgr's nfs module, as objects "export-<id>" in
// one namespace per NFS cluster.
const exportPool = ".nfs"

var (
	exportFS     = regexp.MustCompile(`(?i)\bfilesystem\s*=\s*"?([^";\s]+)`)
	exportPseudo = regexp.MustCompile(`(?i)\bpseudo\s*=\s*"?([^";]+)`)
)

// Exports returns the NFS exports of a filesystem as "<cluster>:<pseudo path>". It reads RADOS, so
// it also works while the nfs module is off.
func Exports(ctx context.Context, objects ceph.Objects, name string) ([]string, error) {
	list, err := objects.ListObjects(ctx, exportPool, MaxEntries, func(object string) bool { return !strings.HasPrefix(object, "export-") })
	if err != nil && !ceph.NotFound(err) {
		return nil, err
	}
	var exports []string
	for _, object := range list {
		block, err := objects.ReadObject(ctx, object, 1<<20)
		if err != nil {
			return nil, err
		}
		if m := exportFS.FindSubmatch(block); m == nil || string(m[1]) != name {
			continue
		}
		if m := exportPseudo.FindSubmatch(block); m != nil {
			object.Name = string(m[1])
		}
		exports = append(exports, object.Namespace+":"+object.Name)
	}
	slices.Sort(exports)
	return exports, nil
}
