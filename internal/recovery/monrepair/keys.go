package monrepair

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// RecoverKeys repairs an identity Secret that was overwritten with an old copy: it writes Ceph's current admin and mon
// keys into the Secret. The admin key is saved only after a successful login with it. The operator then repairs the
// other Secrets.
func RecoverKeys(ctx context.Context, cluster recovery.Cluster) (none cli.Outcome, _ error) {
	if err := cluster.Require(ctx, cluster.Namespace, "list pods", "create pods/exec", "get,create configmaps", "get,patch secrets"); err != nil {
		return none, err
	}

	stored, secret, err := cluster.ReadIdentity(ctx)
	if err != nil {
		return none, err
	}

	recovered, err := findKeys(ctx, cluster, stored)
	if err != nil {
		return none, fmt.Errorf("no key was recovered, and nothing was changed; a majority of the mons must run: %w", err)
	}

	done := cli.Done("Secret %s already has Ceph's keys.", identity.Secret)
	if !recovered.Key.Equal(stored.Key) || !recovered.Mon.Equal(stored.Mon) {
		if err := saveKeys(ctx, cluster, secret, recovered); err != nil {
			return none, err
		}
		done = cli.Done("Secret %s has Ceph's keys again. The operator now repairs the other Secrets and restarts their daemons.", identity.Secret)
	}

	// This also runs if the keys were right, so that the user can repeat it. A failure only delays the OSDs, so it is a note.
	if err := markStoppedOSDsDown(ctx, cluster); err != nil {
		done.Notes = append(done.Notes, fmt.Sprintf("Stopped OSDs may wait 15 minutes for their restart, unless you run this again: %v", err))
	}
	return done, nil
}

// saveKeys writes the keys of id into the identity Secret.
func saveKeys(ctx context.Context, cluster recovery.Cluster, secret *corev1.Secret, id identity.Identity) error {
	// Without a rotation record, the operator assumes that no key was ever rotated and trusts some Secrets.
	// A backup from before the first rotation has no such record, so create one.
	record := &corev1.ConfigMap{ObjectMeta: cluster.Meta(cephx.RotationRecord.Name()), Data: cephx.RotationRecord.Data(cephx.Rotation{})}
	record.Labels = map[string]string{names.OwnedLabel: "true"}
	record.OwnerReferences = []metav1.OwnerReference{pods.Owner(cluster.Object)}
	if err := cluster.Client.Create(ctx, record); client.IgnoreAlreadyExists(err) != nil {
		return err
	}

	// The lock keeps this from overwriting a key that the operator has saved since the Secret was read.
	before := secret.DeepCopy()
	maps.Copy(secret.Data, id.Data())
	return cluster.Client.Patch(ctx, secret, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// markStoppedOSDsDown runs `ceph osd down` for the OSDs whose containers are not ready. If all OSDs have stopped at once,
// none is left to report the others as down, and the operator would not restart OSDs that Ceph believes to be up.
func markStoppedOSDsDown(ctx context.Context, cluster recovery.Cluster) error {
	list, err := cluster.Pods(ctx, cluster.Namespace, client.MatchingLabels{"app": osdspec.App})
	if err != nil {
		return err
	}

	var ids []string
	for _, pod := range list {
		// Unlike the pod's Ready condition, the container's status does not change when a node is merely unreachable.
		stopped := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == "osd" && !s.Ready })
		if stopped {
			ids = append(ids, pod.Labels[names.OSDIDLabel])
		}
	}

	if len(ids) == 0 {
		return nil
	}
	_, err = cluster.ToolOutput(ctx, cluster.Namespace, append([]string{"ceph", "osd", "down"}, ids...)...)
	return err
}

// findKeys returns id with Ceph's current keys. It tries one mon after another, because a mon may be down or have an outdated store.
func findKeys(ctx context.Context, cluster recovery.Cluster, id identity.Identity) (identity.Identity, error) {
	list, err := cluster.ReadEndpoints(ctx)
	if err != nil {
		return id, err
	}

	var failures []string
	for _, name := range list.IDs() {
		found, err := findKeysInMon(ctx, cluster, name, list.MonHost(), id)
		if err == nil {
			return found, nil
		}
		failures = append(failures, fmt.Sprintf("mon %s: %v", name, err))
	}

	if len(failures) == 0 {
		return id, errors.New("there are no mons")
	}
	return id, errors.New(strings.Join(failures, "; "))
}

// maxLogins limits the keys that are tried from one store.
const maxLogins = 5

// findKeysInMon searches one mon's store for admin keys, and logs in with them, newest first. It returns id with the first
// key that works, and with the mon key that Ceph reports to that login.
func findKeysInMon(ctx context.Context, cluster recovery.Cluster, mon, monHost string, id identity.Identity) (identity.Identity, error) {
	pod, err := cluster.DaemonPod(ctx, cluster.Namespace, "mon."+mon)
	if err != nil {
		return id, err
	}

	cluster.Progress("Searching the store of mon %s", mon)
	scanner := newKeyScanner(id.User)

	// tar fails if the mon writes meanwhile, which matters only if no key was found.
	err = cluster.Run(ctx, pod, nil, scanner, "tar", "--create", "--file=-", "--directory=/var/lib/ceph/mon/ceph-"+mon, "store.db")
	keys := scanner.newestFirst()
	if len(keys) == 0 {
		return id, cmp.Or(err, fmt.Errorf("its store has no key of %s", id.User))
	}

	// The store also holds revoked keys, and only a login shows which key is valid.
	for _, key := range keys[:min(len(keys), maxLogins)] {
		var out bytes.Buffer
		err = cluster.Run(ctx, pod, strings.NewReader(key.Reveal()), &out,
			"ceph", "--name", id.User, "--keyfile", "-", "--mon-host", monHost, "--connect-timeout", "20", "auth", "get-key", "mon.")
		if err != nil {
			continue
		}

		id.Key = key
		id.Mon = ceph.NewSecret(strings.TrimSpace(out.String()))
		if cephx.TypeOf(id.Mon) == "" {
			return id, errors.New("`ceph auth get-key mon.` returned no key")
		}
		return id, nil
	}
	return id, err // of the last login
}

// keyScanner is a Writer that finds a client's past and present keys in the files of a mon's store.
// Ceph's tools cannot open the store of a running mon, but the store is not compressed, so its bytes can be
// searched. A false match does no harm, because the login with it fails.
type keyScanner struct {
	// entityName is the client's encoded EntityName, which precedes its EntityAuth in the auth database.
	entityName []byte
	// tail is the end of the previous write, since an entry may span two writes.
	tail []byte
	// keys holds the keys found so far, in base64.
	keys map[string]bool
}

// Sizes in bytes. An EntityAuth begins with a version and an auid with all bits set. A CryptoKey follows, which has a cipher,
// a creation time, the length of the secret, and the secret; see identity.NewKey.
const (
	versionSize    = 1
	auidSize       = 8
	authHeaderSize = versionSize + auidSize

	cipherSize    = 2
	createdSize   = 8
	lengthSize    = 2
	keyHeaderSize = cipherSize + createdSize + lengthSize
	maxSecretSize = 32
)

func newKeyScanner(user string) *keyScanner {
	const clientType = 8 // CEPH_ENTITY_TYPE_CLIENT
	id := strings.TrimPrefix(user, "client.")
	name := binary.LittleEndian.AppendUint32(nil, clientType)
	name = binary.LittleEndian.AppendUint32(name, uint32(len(id)))
	name = append(name, id...)
	return &keyScanner{entityName: name, keys: map[string]bool{}}
}

func (s *keyScanner) Write(p []byte) (int, error) {
	data := slices.Concat(s.tail, p)

	_, rest, found := bytes.Cut(data, s.entityName)
	for found {
		if key, ok := keyOfEntityAuth(rest); ok {
			s.keys[base64.StdEncoding.EncodeToString(key)] = true
		}
		_, rest, found = bytes.Cut(rest, s.entityName)
	}

	longestEntry := len(s.entityName) + authHeaderSize + keyHeaderSize + maxSecretSize
	s.tail = data[max(0, len(data)-longestEntry):]
	return len(p), nil
}

// keyOfEntityAuth returns the encoded CryptoKey, if data begins with an EntityAuth and holds its whole key.
func keyOfEntityAuth(data []byte) ([]byte, bool) {
	if len(data) < authHeaderSize+keyHeaderSize {
		return nil, false
	}
	if auid := binary.LittleEndian.Uint64(data[versionSize:]); auid != math.MaxUint64 {
		return nil, false
	}

	key := data[authHeaderSize:]
	secretSize := int(binary.LittleEndian.Uint16(key[cipherSize+createdSize:]))
	if secretSize > maxSecretSize || keyHeaderSize+secretSize > len(key) {
		return nil, false
	}
	return key[:keyHeaderSize+secretSize], true
}

func (s *keyScanner) newestFirst() (keys []ceph.Secret) {
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		keys = append(keys, ceph.NewSecret(key))
	}
	slices.SortStableFunc(keys, func(a, b ceph.Secret) int { return cephx.Created(b).Compare(cephx.Created(a)) })
	return keys
}
