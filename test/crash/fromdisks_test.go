package crash

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// These tests cover nodes that still hold a cluster of which Kubernetes knows nothing: the refusal to create a new cluster
// there, and the restore of the old one without a backup.

// earlierFSID is that of a former cluster whose mon stores are still on the nodes.
const earlierFSID = "11111111-2222-4333-8444-555555555555"

// refusesToBootstrap fails unless the CephCluster waits for the user because of the cluster with this fsid.
func (f *fixture) refusesToBootstrap(ctx context.Context, fsid string) error {
	cl, err := f.getCluster(ctx)
	if err != nil {
		return err
	}
	if status := fmt.Sprint(cl.Status.Components); !strings.Contains(status, earlier.ReasonFound) || !strings.Contains(status, fsid) {
		return fmt.Errorf("want a wait for the stores of %s, got %s", fsid, status)
	}
	if status := fmt.Sprint(cl.Status); strings.Contains(status, "exit code") {
		return fmt.Errorf("the pods that check the nodes count as failing: %s", status)
	}
	if pods, err := f.daemonPods(ctx); err != nil || len(pods) > 0 {
		return errors.Join(err, fmt.Errorf("want no daemons, got %v", pods))
	}
	return nil
}

// A node still has the store of mon b of an earlier cluster. The operator creates no identity until the user has
// either agreed to start empty or deleted that store.
func TestCreateOnTheNodesOfAnEarlierCluster(t *testing.T) {
	apply := act("apply beside an old store", func(ctx context.Context, f *fixture) error {
		f.sim.LeaveStore(f.node(2), "b", earlierFSID)
		return f.client.Create(ctx, f.cluster(3))
	})
	waitsWithoutIdentity := func(next func(context.Context, *fixture) error) kittest.Act {
		return act("decide", func(ctx context.Context, f *fixture) error {
			if _, err := f.identity(ctx); err == nil {
				return errors.New("an identity was generated")
			}
			return errors.Join(f.refusesToBootstrap(ctx, earlierFSID), next(ctx, f))
		})
	}

	hasMons := func(ids ...string) kittest.Act {
		return act("check the mons", func(_ context.Context, f *fixture) error {
			if got := f.ceph.RunningMons(); fmt.Sprint(got) != fmt.Sprint(ids) {
				return fmt.Errorf("the mons are %v, want %v", got, ids)
			}
			return nil
		})
	}

	t.Run("start empty", func(t *testing.T) {
		run(t, options{nodes: 3, disks: 1},
			apply,
			waitsWithoutIdentity(func(ctx context.Context, f *fixture) error {
				return f.editCluster(ctx, func(cl *cephv1.CephCluster) {
					cl.Annotations = map[string]string{names.StartEmptyAnnotation: string(cl.UID)}
				})
			}),
			expectReady(counts{osds: 3, mons: 3}),
			hasMons("c", "d", "e"),
		)
	})
	t.Run("the store is deleted", func(t *testing.T) {
		testlevel.Slow(t)
		run(t, options{nodes: 3, disks: 1},
			apply,
			waitsWithoutIdentity(func(_ context.Context, f *fixture) error {
				f.sim.LeaveStore(f.node(2), "b", "")
				return nil
			}),
			expectReady(counts{osds: 3, mons: 3}),
			hasMons("a", "b", "c"),
		)
	})
}

// The first node of a new Kubernetes cluster may be one that has never had a mon. The operator must still find the stores
// on the nodes that join later, and refuse to create a new cluster.
func TestNodesWithStoresJoinLate(t *testing.T) {
	run(t, options{nodes: 1, disks: 0},
		act("apply", func(ctx context.Context, f *fixture) error {
			return f.client.Create(ctx, f.cluster(3))
		}),
		act("the nodes join", func(_ context.Context, f *fixture) error {
			for i := 2; i <= 3; i++ {
				f.sim.LeaveStore(f.node(i), "e", earlierFSID)
				f.addNode(i, options{})
			}
			return nil
		}),
		act("check", func(ctx context.Context, f *fixture) error { return f.refusesToBootstrap(ctx, earlierFSID) }),
	)
}

// identity reads the cluster's fsid and keys from its Secret.
func (f *fixture) identity(ctx context.Context) (identity.Identity, error) {
	var secret corev1.Secret
	if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: identity.Secret}, &secret); err != nil {
		return identity.Identity{}, err
	}
	return identity.Parse(secret.Data)
}

// logIn is Env.Connect for a restore that must first find the admin's key.
func (a *administrator) logIn(context.Context, string) (ceph.Commander, func(), error) {
	return ceph.Func(func(ctx context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if id, err := a.s.identity(ctx); err != nil || !id.Key.Equal(a.keys.Key) {
			return ceph.Reply{}, errors.New("authentication failed")
		}
		return a.s.ceph.Mon(ctx, cmd)
	}), func() {}, nil
}

// revealKey simulates tar, which reads a store with the admin's key, and ceph, which prints the key of the mons.
func (a *administrator) revealKey(program string, out io.Writer) error {
	text := a.keys.Mon.Reveal()
	if program == "tar" {
		raw, _ := base64.StdEncoding.DecodeString(a.keys.Key.Reveal())
		text = "\x08\x00\x00\x00\x05\x00\x00\x00admin\x03\xff\xff\xff\xff\xff\xff\xff\xff" + string(raw)
	}
	_, err := io.WriteString(out, text)
	return err
}

// manifests returns the Ceph resources as their user has written them.
func (s *simulation) manifests() (all []*unstructured.Unstructured) {
	for _, u := range s.store.All() {
		if u.GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group {
			manifest := &unstructured.Unstructured{Object: map[string]any{"apiVersion": u.GetAPIVersion(), "kind": u.GetKind(), "spec": u.DeepCopy().Object["spec"]}}
			manifest.SetNamespace(u.GetNamespace())
			manifest.SetName(u.GetName())
			all = append(all, manifest)
		}
	}
	return all
}

// loseKubernetesAndApply erases Kubernetes, applies the manifests again, and returns the administrator who can restore them.
func (s *simulation) loseKubernetesAndApply() (*administrator, error) {
	manifests := s.manifests()
	keys, keysErr := s.identity(s.ctx)
	osds, osdErr := cephosd.New(s.ceph).Dump(s.ctx)
	admin := &administrator{Plugin: &plugin.Plugin{Client: s.client}, s: s, keys: keys}
	admin.store = wire.FoundStore{FSID: keys.FSID, Members: s.ceph.RunningMons(), Epoch: uint64(osds.Epoch), Version: 100}
	if err := errors.Join(keysErr, osdErr, s.eraseKubernetes()); err != nil {
		return nil, err
	}

	for _, manifest := range manifests {
		if err := s.client.Create(s.ctx, manifest); err != nil {
			return nil, err
		}
	}
	return admin, errors.Join(s.wait(settle), s.refusesToBootstrap(s.ctx, keys.FSID))
}

// restoreFromDisks erases Kubernetes, and restores the cluster without a backup. For pick, see administrator.restore.
func (s *simulation) restoreFromDisks(pick int) error {
	before, err := s.survivors()
	if err != nil {
		return err
	}

	admin, err := s.loseKubernetesAndApply()
	if err != nil {
		return err
	}

	// With this Secret, the driver would provision the pending PVCs.
	admin.onProgress = func(line string) {
		if strings.HasPrefix(line, "No volume or bucket") {
			err := errors.Join(s.wait(settle), s.idle())
			if s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: "rook-csi-rbd-provisioner"}, &corev1.Secret{}) == nil || err != nil {
				s.t.Errorf("want the CSI drivers to get no key before the volumes are attached: %v", err)
			}
		}
	}

	if err := admin.restore(nil, pick); err != nil {
		return err
	}

	// The simulation's volumes have no image.
	return s.checkRestored(regexp.MustCompile(`(?m)^PersistentVolume .*\n`).ReplaceAllString(before, ""))
}

// After the loss of Kubernetes, the manifests and the disks are enough to get the same OSDs, pools and resources back.
// An odd pick interrupts and aborts the first attempt.
func TestRestoreFromDisks(t *testing.T) {
	for name, tc := range map[string]struct {
		shape shape
		pick  int
	}{
		"aborted":      {shape: shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}, pick: 3},
		"encrypted":    {shape: shape{Nodes: 4, OSDs: "encrypted", Pool: "filesystem"}, pick: 0},
		"object store": {shape: shape{Nodes: 3, OSDs: "raw", Pool: "object store"}, pick: 5},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "aborted" {
				testlevel.Slow(t)
			}
			s, err := history{shape: tc.shape, Order: 1}.begin(t)
			if err != nil {
				t.Fatal(err)
			}
			if err := s.restoreFromDisks(tc.pick); err != nil {
				t.Errorf("%v\n%s\n%s", err, s.conditions(), &s.log)
			}
		})
	}
}

// Flux uninstalls a release that is not ready in time, and installs it again. If that happens during a restore, the CSI
// driver must get no key until a second run has finished the restore.
func TestRestoreSurvivesTheLossOfItsCephCluster(t *testing.T) {
	// at begins the line of progress at which the resources are deleted.
	for name, tc := range map[string]struct{ at, reason string }{
		"before the mon answers":         {at: "[4/", reason: "RestoreUnfinished"},
		"before the claims are released": {at: "No volume or bucket", reason: access.ReasonRestoring},
	} {
		t.Run(name, func(t *testing.T) {
			s := storyOf(t, shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"})
			manifests := s.manifests()
			admin, err := s.loseKubernetesAndApply()
			s.must(err)

			// Nothing blocks the deletion of a cluster whose other resources the tool has held back.
			admin.onProgress = func(line string) {
				if strings.HasPrefix(line, tc.at) {
					s.must(s.removeAtOnce(manifests), s.wait(settle))
				}
			}
			if err := admin.restore(nil, 0); err == nil || !strings.Contains(err.Error(), "apply the CephCluster again") {
				t.Fatalf("got %v, want the restore to stop because of the deletion", err)
			}

			for _, manifest := range manifests {
				s.must(s.client.Create(s.ctx, manifest))
			}
			s.runMinutes(10)
			driverHasKey := s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: "rook-csi-rbd-provisioner"}, &corev1.Secret{}) == nil
			if driverHasKey || !strings.Contains(s.conditions(), tc.reason) {
				t.Errorf("want the reason %s, and no key for the CSI driver (it has one: %t):\n%s", tc.reason, driverHasKey, s.conditions())
			}

			admin.onProgress = nil
			s.must(admin.restore(nil, 0))
			s.runMinutes(30)
			s.must(s.healthy(), s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: "rook-csi-rbd-provisioner"}, &corev1.Secret{}))
		})
	}
}

// removeAtOnce deletes objects without waiting for their finalizers.
func (s *simulation) removeAtOnce(objects []*unstructured.Unstructured) (err error) {
	for _, o := range objects {
		unblock := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))
		err = errors.Join(err, s.client.Patch(s.ctx, o.DeepCopy(), unblock), s.client.Delete(s.ctx, o.DeepCopy()))
	}
	return err
}
