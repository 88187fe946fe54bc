package recovery

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// RecoverKeys puts the admin and mon keys that Ceph has into the identity Secret, which an old backup
// has replaced. It saves no key that it has not logged in with. The operator then repairs the other
// Secrets.
func RecoverKeys(ctx context.Context, env Env) (none cli.Outcome, _ error) {
	c, err := open(ctx, env)
	if err != nil {
		return none, err
	}
	if err := env.Require(ctx, c.namespace, "list pods", "create pods/exec", "get,create configmaps", "get,patch secrets"); err != nil {
		return none, err
	}
	stored, secret, err := c.readIdentity(ctx)
	if err != nil {
		return none, err
	}
	id, err := c.findKeys(ctx, stored)
	if err != nil {
		return none, fmt.Errorf("no key was recovered, and nothing was changed; a majority of the mons must run: %w", err)
	}
	done := cli.Done("Secret %s already has Ceph's keys.", identity.Secret)
	if !id.Key.Equal(stored.Key) || !id.Mon.Equal(stored.Mon) {
		if err := c.saveKeys(ctx, secret, id); err != nil {
			return none, err
		}
		done = cli.Done("Secret %s has Ceph's keys again. The operator now repairs the other Secrets and restarts their daemons.", identity.Secret)
	}
	if err := c.markStoppedOSDsDown(ctx); err != nil {
		done.Notes = append(done.Notes, fmt.Sprintf("Stopped OSDs may wait 15 minutes for their restart, unless you run this again: %v", err))
	}
	return done, nil
}

func (c cluster) saveKeys(ctx context.Context, secret *corev1.Secret, id identity.Identity) error {
	// The backup may predate the first rotation, until which the operator trusts some Secrets.
	record := &corev1.ConfigMap{ObjectMeta: c.meta(cephx.RotationRecord.Name()), Data: cephx.RotationRecord.Data(cephx.Rotation{})}
	record.Labels = map[string]string{names.OwnedLabel: "true"}
	record.OwnerReferences = []metav1.OwnerReference{pods.Owner(c.object)}
	if err := c.Client.Create(ctx, record); client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	before := secret.DeepCopy()
	maps.Copy(secret.Data, id.Data())
	return c.Client.Patch(ctx, secret, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// markStoppedOSDsDown tells Ceph about the OSDs whose containers are not ready. If all have stopped at once,
// none is left to report the others, and the operator would not restart OSDs that Ceph counts on.
func (c cluster) markStoppedOSDsDown(ctx context.Context) error {
	list, err := c.Pods(ctx, c.namespace, client.MatchingLabels{"app": osdspec.App})
	if err != nil {
		return err
	}
	var ids []string
	for _, pod := range list {
		// Unlike the pod's condition, this does not change when a node is merely unreachable.
		stopped := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == "osd" && !s.Ready })
		if stopped && !kube.PodEnded(&pod) {
			ids = append(ids, pod.Labels[names.OSDIDLabel])
		}
	}
	if len(ids) == 0 {
		return nil
	}
	_, err = c.ToolOutput(ctx, c.namespace, append([]string{"ceph", "osd", "down"}, ids...)...)
	return err
}

// findKeys tries one mon after another, because one may be down or have an outdated store.
func (c cluster) findKeys(ctx context.Context, id identity.Identity) (identity.Identity, error) {
	list, err := readEndpoints(ctx, c.Env, c.object)
	if err != nil {
		return id, err
	}
	var failures []string
	for _, name := range list.IDs() {
		found, err := c.keysFrom(ctx, name, list.MonHost(), id)
		if err == nil {
			return found, nil
		}
		failures = append(failures, fmt.Sprintf("mon %s: %v", name, err))
	}
	return id, errors.New(cmp.Or(strings.Join(failures, "; "), "there are no mons"))
}

// maxLogins limits the keys that are tried from one store.
const maxLogins = 5

func (c cluster) keysFrom(ctx context.Context, mon, monHost string, id identity.Identity) (identity.Identity, error) {
	pod, err := c.DaemonPod(ctx, c.namespace, "mon."+mon)
	if err != nil {
		return id, err
	}
	c.Progress("Searching the store of mon %s", mon)
	scanner := newKeyScanner(id.User)
	// tar fails if the mon writes meanwhile, which matters only if no key was found.
	err = c.Run(ctx, pod, nil, scanner, "tar", "--create", "--file=-", "--directory=/var/lib/ceph/mon/ceph-"+mon, "store.db")
	keys := scanner.newestFirst()
	err = cmp.Or(err, fmt.Errorf("its store has no key of %s", id.User))
	for _, key := range keys[:min(len(keys), maxLogins)] {
		var out bytes.Buffer
		err = c.Run(ctx, pod, strings.NewReader(key.Reveal()), &out,
			"ceph", "--name", id.User, "--keyfile", "-", "--mon-host", monHost, "--connect-timeout", "20", "auth", "get-key", "mon.")
		if err != nil {
			continue
		}
		id.Key = key
		id.Mon = ceph.NewSecret(strings.TrimSpace(out.String()))
		if cephx.TypeOf(id.Mon) == "" {
			return id, errors.New("`ceph auth get-key mon.` returned no key")
		}
		break
	}
	return id, err
}

// keyScanner is a Writer that finds a client's past and present keys in the files of a mon's store.
// Ceph's tools cannot open the store of a running mon, but it is not compressed, and a login shows
// whether a match is right.
type keyScanner struct {
	// name is the encoded EntityName, which precedes an EntityAuth in the auth database.
	name, tail []byte
	keys       map[string]bool
}

// An EntityAuth begins with a version (1 byte) and an auid of -1 (8 bytes). The CryptoKey follows, as
// in identity.NewKey.
const (
	authHeader = 1 + 8
	keyHeader  = 2 + 8 + 2
	maxSecret  = 32
)

func newKeyScanner(user string) *keyScanner {
	const clientType = 8 // CEPH_ENTITY_TYPE_CLIENT
	id := strings.TrimPrefix(user, "client.")
	le := binary.LittleEndian
	return &keyScanner{name: append(le.AppendUint32(le.AppendUint32(nil, clientType), uint32(len(id))), id...), keys: map[string]bool{}}
}

func (s *keyScanner) Write(p []byte) (int, error) {
	data := slices.Concat(s.tail, p)
	for _, rest, found := bytes.Cut(data, s.name); found; _, rest, found = bytes.Cut(rest, s.name) {
		if len(rest) < authHeader+keyHeader || bytes.Count(rest[1:authHeader], []byte{0xff}) != authHeader-1 {
			continue
		}
		key := rest[authHeader:]
		if size := int(binary.LittleEndian.Uint16(key[keyHeader-2:])); size <= maxSecret && keyHeader+size <= len(key) {
			s.keys[base64.StdEncoding.EncodeToString(key[:keyHeader+size])] = true
		}
	}
	s.tail = data[max(0, len(data)-len(s.name)-authHeader-keyHeader-maxSecret):]
	return len(p), nil
}

func (s *keyScanner) newestFirst() (keys []ceph.Secret) {
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		keys = append(keys, ceph.NewSecret(key))
	}
	slices.SortStableFunc(keys, func(a, b ceph.Secret) int { return cephx.Created(b).Compare(cephx.Created(a)) })
	return keys
}
