// Package backup collects what a cluster's disks do not hold, and stores it in one file: JSON, compressed
// with gzip and encrypted with age. The plugin and the operator write the same file.
//
// Encryption does not prove who wrote a file: anyone with the public key can. Read therefore accepts only
// the kinds that Collect saves.
package backup

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
)

// Format is the version of the file that Write produces. It rises when an older reader would restore it wrongly.
const Format = 1

const (
	// maxSize bounds the decompressed file. 100,000 volumes with their PVCs take about 300 MB.
	maxSize = 1 << 30
	// maxCompressed bounds the file itself, and so the memory that it takes to refuse one.
	maxCompressed = 256 << 20
)

// Archive is the content of a backup. It holds every key of the cluster in plaintext.
type Archive struct {
	Format  int       `json:"format"`
	Created time.Time `json:"created"`
	FSID    string    `json:"fsid"`
	// Namespace and Cluster name the CephCluster. The CSI resources are in OperatorNamespace.
	Namespace         string `json:"namespace"`
	Cluster           string `json:"cluster"`
	OperatorNamespace string `json:"operatorNamespace"`
	// CephVersion is the CephCluster's status.version.version.
	CephVersion string `json:"cephVersion"`
	// State has the version of the operator's state in Objects and ConfigKeys. A backup without it has version 1.
	State state.Stamp `json:"state,omitzero"`

	// Objects are as the API server returned them, with status, UID and owners, but without resourceVersion. Their managed
	// fields may be missing. They are sorted by kind, namespace and name.
	Objects []*unstructured.Unstructured `json:"objects"`
	// Omitted names the kinds and Secrets that a scheduled backup could not read outside the cluster's namespace, and
	// the objects of applications that exceed lenient.MaxSize.
	Omitted []string `json:"omitted,omitempty"`

	// Auth is the auth database as a keyring, for auth.Import. A keyring cannot hold PendingKeys, which are the next
	// keys of an unfinished rotation, by entity.
	Auth        string            `json:"auth"`
	PendingKeys map[string]string `json:"pendingKeys,omitempty"`
	// ConfigKeys is the config-key store, without the history of the configuration.
	ConfigKeys map[string][]byte `json:"configKeys"`

	// OSDHosts has the hostname label of each OSD's node, by the OSD's uuid. It shows a restore which nodes were renamed.
	OSDHosts map[string]string `json:"osdHosts,omitempty"`

	MonMap mon.Map `json:"monMap"`
	OSDMap osd.Map `json:"osdMap"`
	FSMap  fs.Map  `json:"fsMap"`
}

// String names the backup, and keeps its keys out of formatted text.
func (a Archive) String() string {
	return fmt.Sprintf("backup of %s/%s (fsid %s) from %s", a.Namespace, a.Cluster, a.FSID, a.Created.UTC().Format(time.RFC3339))
}

// OfKind returns the objects of a kind.
func (a *Archive) OfKind(kind string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(a.Objects), func(u *unstructured.Unstructured) bool { return u.GetKind() != kind })
}

// Find returns an object, or nil.
func (a *Archive) Find(kind, namespace, name string) *unstructured.Unstructured {
	for _, u := range a.Objects {
		if u.GetKind() == kind && u.GetNamespace() == namespace && u.GetName() == name {
			return u
		}
	}
	return nil
}

// API groups that have no Go types here.
const (
	storageGroup = "storage.k8s.io"
	bucketGroup  = "objectbucket.io"
)

// mayHold reports whether a backup may hold an object. ServiceAccount token Secrets are refused, because the API server
// would fill a restored one with a valid token.
func mayHold(obj *unstructured.Unstructured) bool {
	switch kind := obj.GroupVersionKind().GroupKind(); kind.Group {
	case cephv1.SchemeGroupVersion.Group, csiv1.SchemeGroupVersion.Group, bucketGroup, names.SnapshotGroup:
		return true
	case "":
		savedKinds := []string{"Namespace", "Secret", "ConfigMap", "Service", "PersistentVolume", "PersistentVolumeClaim"}
		return slices.Contains(savedKinds, kind.Kind) && obj.Object["type"] != string(corev1.SecretTypeServiceAccountToken)
	default:
		return kind == schema.GroupKind{Group: storageGroup, Kind: "StorageClass"}
	}
}

// Write encrypts an archive so that each of the recipients can read it.
func Write(w io.Writer, a *Archive, recipients ...age.Recipient) error {
	return encrypt(w, a, maxSize, recipients)
}

// encrypt writes an archive whose JSON has at most limit bytes. It fails for a larger one, which decrypt would refuse.
func encrypt(w io.Writer, archive *Archive, limit int, recipients []age.Recipient) error {
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return fmt.Errorf("encrypting the backup: %w", err)
	}

	compressed := gzip.NewWriter(&limitedWriter{encrypted, maxCompressed})
	return errors.Join(json.NewEncoder(&limitedWriter{compressed, limit}).Encode(archive), compressed.Close(), encrypted.Close())
}

var errTooLarge = errors.New("the backup would be too large to restore: look for a namespace with very many large PVCs or other objects")

// limitedWriter fails with errTooLarge once more than left bytes have been written.
type limitedWriter struct {
	to   io.Writer
	left int
}

// Write implements io.Writer.
func (w *limitedWriter) Write(p []byte) (int, error) {
	w.left -= len(p)
	if w.left < 0 {
		return 0, errTooLarge
	}
	return w.to.Write(p)
}

// Errors of Read. None quotes the file, which may hold keys.
var (
	ErrWrongKey  = errors.New("the backup was not encrypted for this key")
	ErrDamaged   = errors.New("the file is damaged or is not a backup")
	ErrOversized = errors.New("the file is above the limit of a backup, which is 256 MiB, and 1 GiB when unpacked")
)

// Read decrypts and checks a whole file, and migrates its objects.
func Read(r io.Reader, identities ...age.Identity) (*Archive, error) {
	data, err := decrypt(r, maxSize, identities)
	if err != nil {
		return nil, err
	}

	// The format is checked first, so that a newer file is not reported as damaged.
	var version struct{ Format int }
	if json.Unmarshal(data, &version) == nil && version.Format > Format {
		return nil, fmt.Errorf("the backup has format %d, and this plugin reads up to %d: update the plugin", version.Format, Format)
	}

	archive := &Archive{}
	if json.Unmarshal(data, archive) != nil || slices.Contains(archive.Objects, nil) {
		return nil, ErrDamaged
	}
	if archive.Format < 1 || archive.FSID == "" || archive.Find("CephCluster", archive.Namespace, archive.Cluster) == nil {
		return nil, ErrDamaged
	}

	// Anyone with the public key can write a file, and the restore creates its objects with an administrator's permissions.
	for _, obj := range archive.Objects {
		if !mayHold(obj) {
			return nil, fmt.Errorf("the file was not written by Castellan: it holds %q %q", obj.GetKind(), obj.GetName())
		}
	}

	if err := state.Current().CheckReadable(archive.State); err != nil {
		return nil, fmt.Errorf("%w: upgrade the plugin and the operator", err)
	}
	archive.Objects = state.Current().UpgradeObjects(archive.Objects)
	return archive, nil
}

// decrypt returns the JSON of a file, if it has at most limit bytes.
func decrypt(r io.Reader, limit int, identities []age.Identity) ([]byte, error) {
	decrypted, err := age.Decrypt(r, identities...)
	if err != nil {
		return nil, whyUnreadable(err)
	}

	// A small file can unpack to any size. So it is first unpacked only to be measured, and just its compressed form is kept.
	var compressed bytes.Buffer
	size, err := unpack(&limitedWriter{io.Discard, limit}, io.TeeReader(decrypted, &limitedWriter{&compressed, min(limit, maxCompressed)}))
	if err != nil {
		return nil, whyUnreadable(err)
	}

	data := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // with less room, the buffer would double to look for the end
	_, err = unpack(data, &compressed)
	return data.Bytes(), err
}

func unpack(to io.Writer, compressed io.Reader) (size int64, _ error) {
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		return 0, err
	}
	return io.Copy(to, plain) // decrypt limits the size
}

// whyUnreadable replaces an error that might quote the file.
func whyUnreadable(err error) error {
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return ErrWrongKey
	}
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		return failed.Err
	}
	if errors.Is(err, errTooLarge) {
		return ErrOversized
	}
	return ErrDamaged
}
