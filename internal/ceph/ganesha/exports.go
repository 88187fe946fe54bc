package ganesha

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
)

// Export is an export as the mgr shows and accepts it.
type Export struct {
	// ID is part of the clients' file handles, from 1 to 65535.
	ID        int       `json:"export_id"`
	Cluster   Cluster   `json:"cluster_id"`
	Pseudo    string    `json:"pseudo"`
	Path      string    `json:"path"`
	Access    string    `json:"access_type"`
	Squash    string    `json:"squash"`
	Protocols []int     `json:"protocols"`
	SecType   SecTypes  `json:"sectype,omitempty"`
	Clients   []Clients `json:"clients"`
	FSAL      FSAL      `json:"fsal"`
}

// SecTypes are the security flavors of an export, such as sys and krb5.
type SecTypes []string

// UnmarshalJSON also accepts a string, which Ceph 18 can print for a single flavor.
func (s *SecTypes) UnmarshalJSON(b []byte) error {
	if !bytes.HasPrefix(b, []byte(`"`)) {
		return json.Unmarshal(b, (*[]string)(s))
	}
	var text string
	err := json.Unmarshal(b, &text)
	*s = strings.Fields(strings.ReplaceAll(text, ",", " "))
	return err
}

// Overlaps reports whether the pseudo paths are equal or nested. A server cannot attach the inner export
// unless the outer one happens to have that directory.
func (e Export) Overlaps(other Export) bool { return fs.Nested(e.Pseudo, other.Pseudo) }

// Clients overrides the access of some clients.
type Clients struct {
	Addresses []string `json:"addresses"`
	Access    string   `json:"access_type"`
	Squash    string   `json:"squash"`
}

// FSAL is the storage behind an export. Name is CEPH or RGW.
type FSAL struct {
	Name       string `json:"name"`
	Filesystem string `json:"fs_name"`
	// User is the Ceph user that the mgr has chosen.
	User string `json:"user_id,omitempty"`
}

// HasOwnUser reports whether a listed export has the kind of user that Ceph 18 creates. Applying
// such an export again replaces that user, and does not notify the servers.
func (e Export) HasOwnUser() bool { return e.FSAL.User == fmt.Sprintf("nfs.%s.%d", e.Cluster, e.ID) }

// Exports asks the mgr for the cluster's exports. ENOENT: there is no Index.
func (c Cluster) Exports(ctx context.Context, commander ceph.Commander) ([]Export, error) {
	return ceph.MgrJSON[[]Export](ctx, commander, ceph.Query("nfs export ls", "cluster_id", string(c), "detailed", true).WithTimeout(5*time.Second))
}

// PseudoPaths asks the mgr for the pseudo paths of the cluster's exports. ENOENT: there is no Index.
func (c Cluster) PseudoPaths(ctx context.Context, commander ceph.Commander) ([]string, error) {
	return ceph.MgrJSON[[]string](ctx, commander, ceph.Query("nfs export ls", "cluster_id", string(c)))
}

// Apply creates or updates the export and notifies the servers. It hangs unless the filesystem has
// active ranks. EINVAL: an export with another ID has the pseudo path; ENOENT: no such filesystem or,
// except in Ceph 18, directory.
func (e Export) Apply() ceph.Change {
	in, _ := json.Marshal(e) // strings and numbers always encode
	return ceph.Change{What: "applying export " + e.Pseudo, To: ceph.ToMgr, Command: ceph.Cmd("nfs export apply", "cluster_id", string(e.Cluster)).WithIn(in)}
}

// MaxIndexForRemoval is the size in bytes to which the mgr of Ceph 20.2.4 truncates the Index when it
// removes an export.
const MaxIndexForRemoval = 8192

// Remove removes the export, and its Ceph user unless another export shares it. It is idempotent.
func (e Export) Remove() ceph.Change {
	return ceph.Change{
		What:    "removing export " + e.Pseudo,
		To:      ceph.ToMgr,
		Command: ceph.Cmd("nfs export rm", "cluster_id", string(e.Cluster), "pseudo_path", e.Pseudo),
	}
}

var (
	// These find the settings in an export's block of Ganesha configuration.
	exportFS     = regexp.MustCompile(`(?i)\bfilesystem\s*=\s*"?([^";\s]+)`)
	exportPath   = regexp.MustCompile(`(?i)\bpath\s*=\s*"?([^";]+)`)
	exportPseudo = regexp.MustCompile(`(?i)\bpseudo\s*=\s*"?([^";]+)`)
)

// StoredExports returns the ID, cluster, pseudo path, filesystem and path of the exports of all clusters.
// It reads RADOS, so it also works while the mgr module is off.
func StoredExports(ctx context.Context, objects ceph.Objects) ([]Export, error) {
	const prefix = "export-"
	all, err := list(ctx, objects, prefix)
	if err != nil {
		return nil, err
	}

	var exports []Export
	for _, object := range all {
		block, err := objects.ReadObject(ctx, object, maxObjectSize)
		if err != nil {
			return nil, err
		}

		export := Export{Cluster: Cluster(object.Namespace), Path: valueOf(exportPath, block), Pseudo: cmp.Or(valueOf(exportPseudo, block), object.Name)}
		export.ID, _ = strconv.Atoi(strings.TrimPrefix(object.Name, prefix))
		export.FSAL.Filesystem = valueOf(exportFS, block)
		exports = append(exports, export)
	}
	slices.SortFunc(exports, func(a, b Export) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Pseudo, b.Pseudo))
	})
	return exports, nil
}

// valueOf returns the value of an option in an export's block. It is empty if the option is not set.
func valueOf(option *regexp.Regexp, block []byte) string {
	if match := option.FindSubmatch(block); match != nil {
		return string(match[1])
	}
	return ""
}
