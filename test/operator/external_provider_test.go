package operator_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/controller/block"
	"github.com/castellan-storage/castellan/internal/controller/cephclient"
	"github.com/castellan-storage/castellan/internal/controller/filesystem"
	"github.com/castellan-storage/castellan/internal/controller/nfs"
	"github.com/castellan-storage/castellan/internal/controller/rbdmirror"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// consumerWithAdminKey is an external cluster whose provider has storage, an MDS and users that it has made by itself.
func consumerWithAdminKey(t testing.TB) *childtest.Fixture {
	f := childtest.New(t, block.DefinePool, filesystem.Define, filesystem.DefineMirrorDaemon, cephclient.Define, rbdmirror.DefineDaemons, nfs.Define)
	f.RunDeployments()
	runMDSs(f)

	f.Ceph.SetOption("global", "mon_allow_pool_delete", "true")
	f.Ceph.AddRBDPools("pve", "empty")
	f.Ceph.PutImage(cephtest.Image{Pool: "pve", Name: "vm-100-disk-0"})

	changes := []ceph.Change{
		pool.Create(pool.Spec{Name: "cephfs-metadata", Type: "replicated", PGNum: 1}),
		pool.Create(pool.Spec{Name: "cephfs-data0", Type: "replicated", PGNum: 1}),
		fs.Create("cephfs", "cephfs-metadata", "cephfs-data0"),
	}
	for _, user := range []string{"client.hypervisor", "client.rbd-mirror.a", "client.fs-mirror", "mds.taken-a", "client.nfs-ganesha.taken.a"} {
		changes = append(changes, auth.Create(user, auth.Caps{"mon": "allow r"}, ""))
	}

	for _, change := range changes {
		must(0, change.Do(t.Context(), f.Ceph))
	}

	f.Ceph.BootMDS("pve1", "")
	f.Ceph.Tick(5)

	must(0, childtest.External().Do(t.Context(), f.World))
	return f
}

// runMDSs makes Ceph see an MDS for as long as it has a Deployment.
func runMDSs(f *childtest.Fixture) {
	next := f.World.Step
	running := map[string]bool{}
	f.World.Step = func(ctx context.Context) (bool, error) {
		deployed := map[string]bool{}
		for _, d := range must(kube.List(ctx, f.Client, &appsv1.DeploymentList{})).Items {
			if id, isMDS := strings.CutPrefix(d.Name, "rook-ceph-mds-"); isMDS {
				deployed[id] = true
				if !running[id] {
					f.Ceph.BootMDS(id, d.Labels[names.FilesystemLabel])
				}
			}
		}
		for id := range running {
			if !deployed[id] {
				f.Ceph.StopMDS(id)
			}
		}
		running = deployed
		return next(ctx)
	}
}

// belongings describes the provider's pools, images, filesystem and users with their keys.
func belongings(ctx context.Context, f *childtest.Fixture) string {
	// The pools that the tests' own resources create are not the provider's.
	pools := slices.DeleteFunc(f.Ceph.Pools(), func(name string) bool { return name == ".nfs" || strings.HasPrefix(name, "taken-") })
	images := must(f.Ceph.ListObjects(ctx, "pve", 100, func(string) bool { return false }))
	images = slices.DeleteFunc(images, func(o ceph.Object) bool { return !strings.Contains(o.Name, "vm-100") })
	mdsMap := must(fs.New(f.Ceph).Get(ctx, "cephfs")).MDSMap

	text := fmt.Sprintf("pools %v, images %v, serving %v, offline %v", pools, images, mdsMap.Serving(), mdsMap.Offline())
	for _, user := range must(auth.New(f.Ceph).List(ctx)) {
		text += fmt.Sprintf("\n%s %v %s", user.Name, user.Caps, user.Key.Reveal())
	}
	return text
}

// resourceWithSpec gives obj a name in the cluster's namespace, and a spec, which is YAML without the outer braces.
func resourceWithSpec[T kit.Object](obj T, name, spec string) T {
	must(0, yaml.UnmarshalStrict([]byte("{spec: {"+spec+"}}"), obj))
	obj.SetNamespace(ns)
	obj.SetName(name)
	return obj
}

const filesystemSpec = `metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 1}`

// Each resource is created and then deleted by force. Most have the name of something that the provider owns, which must stay as it
// is.
func TestDeletionsSpareTheProvider(t *testing.T) {
	const ready = kit.ReasonSucceeded
	for name, c := range map[string]struct {
		object kit.Object
		// reason is the reason of Ready before the deletion.
		reason string
		// kept is what an event must name as left with the provider, or "" if there must be no such event.
		kept string
	}{
		"a pool with a hypervisor's disk": {object: resourceWithSpec(&cephv1.CephBlockPool{}, "pve", "replicated: {size: 3}"), reason: ready, kept: "pool pve"},
		"an empty pool":                   {object: resourceWithSpec(&cephv1.CephBlockPool{}, "empty", "replicated: {size: 3}"), reason: ready, kept: "pool empty"},
		"a preserved filesystem": {
			object: resourceWithSpec(&cephv1.CephFilesystem{}, "cephfs", filesystemSpec+", preserveFilesystemOnDelete: true"), reason: ready, kept: "filesystem cephfs",
		},
		"an empty filesystem": {object: resourceWithSpec(&cephv1.CephFilesystem{}, "cephfs", filesystemSpec), reason: ready, kept: "filesystem cephfs"},
		"a refused filesystem": {
			object: resourceWithSpec(&cephv1.CephFilesystem{}, "cephfs", "metadataServer: {activeCount: 2, activeStandby: true, standbyCount: 1}"),
			reason: kit.ReasonInvalidSpec, kept: "filesystem cephfs",
		},
		"an MDS with the provider's name": {object: resourceWithSpec(&cephv1.CephFilesystem{}, "taken", filesystemSpec), reason: child.ReasonConflict, kept: "filesystem taken"},
		"the provider's user with other caps": {
			object: resourceWithSpec(&cephv1.CephClient{}, "hypervisor", "caps: {mon: allow *}"), reason: child.ReasonConflict, kept: "the user client.hypervisor",
		},
		"the provider's user with its caps": {object: resourceWithSpec(&cephv1.CephClient{}, "hypervisor", "caps: {mon: allow r}"), reason: ready, kept: "the user client.hypervisor"},
		"a rotation of the provider's user": {
			object: resourceWithSpec(&cephv1.CephClient{}, "hypervisor", "caps: {mon: allow r}, security: {cephx: {keyRotationPolicy: KeyGeneration, keyType: aes}}"),
			reason: child.ReasonConflict, kept: "the user client.hypervisor",
		},
		"a user of our own":               {object: resourceWithSpec(&cephv1.CephClient{}, "app", "caps: {mon: allow r}"), reason: ready},
		"the provider's rbd-mirror":       {object: resourceWithSpec(&cephv1.CephRBDMirror{}, "mirror", "count: 1"), reason: child.ReasonConflict},
		"the provider's cephfs-mirror":    {object: resourceWithSpec(&cephv1.CephFilesystemMirror{}, "mirror", ""), reason: child.ReasonConflict},
		"an NFS server of the provider's": {object: resourceWithSpec(&cephv1.CephNFS{}, "taken", "server: {active: 1}"), reason: child.ReasonConflict, kept: "NFS cluster taken"},
		"an NFS server of our own":        {object: resourceWithSpec(&cephv1.CephNFS{}, "own", "server: {active: 1}"), reason: ready, kept: "NFS cluster own"},
	} {
		t.Run(name, func(t *testing.T) {
			f := consumerWithAdminKey(t)
			before := belongings(t.Context(), f)
			c.object.SetAnnotations(map[string]string{names.ForceDeletionAnnotation: "true"})

			f.Play(t, childtest.Create(c.object), childtest.Expect(c.object, "Ready", c.reason), childtest.Delete(c.object), childtest.Gone(c.object))

			if after := belongings(t.Context(), f); after != before {
				t.Errorf("the provider has\n%s\nwant it unchanged:\n%s", after, before)
			}
			if left := must(kube.List(t.Context(), f.Client, &appsv1.DeploymentList{})).Items; len(left) > 0 {
				t.Errorf("Deployment %s is left, want the daemons here to stop", left[0].Name)
			}

			events := slices.DeleteFunc(f.Events.Take(), func(e string) bool { return !strings.Contains(e, child.ReasonKeptByProvider) })
			if c.kept == "" && len(events) > 0 {
				t.Errorf("events = %q, want none about the provider", events)
			}
			if c.kept != "" && (len(events) != 1 || !strings.Contains(events[0], c.kept)) {
				t.Errorf("events = %q, want one that names %s", events, c.kept)
			}
		})
	}
}

// A crash between the creation of a user and of its Secret must not make the user look like the provider's.
func TestOwnUsersOfAnExternalClusterSurviveCrashes(t *testing.T) {
	mirror := resourceWithSpec(&cephv1.CephRBDMirror{}, "mirror", "count: 1")
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return consumerWithAdminKey(t).World }, Acts: []kittest.Act{
		childtest.ByHand(auth.Remove("client.rbd-mirror.a")),
		childtest.Create(mirror),
		childtest.Expect(mirror, "Ready", kit.ReasonSucceeded),
		childtest.Delete(mirror),
		childtest.Gone(mirror),
		childtest.Step("the user is gone", func(_ context.Context, f *childtest.Fixture) error {
			if f.Ceph.Key("client.rbd-mirror.a") != "" {
				return errors.New("client.rbd-mirror.a is left, want it removed with its resource")
			}
			return nil
		}),
	}})
}

func TestKeyOfTheProviderWithOtherCapsIsNotPublished(t *testing.T) {
	client := resourceWithSpec(&cephv1.CephClient{}, "hypervisor", "caps: {mon: profile rbd}")
	secret := &corev1.Secret{ObjectMeta: objectMeta(client.SecretName())}

	consumerWithAdminKey(t).Play(
		t,
		childtest.Create(client),
		childtest.Expect(client, "Ready", child.ReasonConflict, "client.hypervisor", "provider's administrator"),
		childtest.Gone(secret),

		// If the user is left from an earlier installation, the remedy is to remove it. The resource then creates a user of its own,
		// and removes that when it is deleted.
		childtest.ByHand(auth.Remove("client.hypervisor")),
		childtest.Expect(client, "Ready", kit.ReasonSucceeded),
		contains(secret),
		childtest.Delete(client),
		childtest.Gone(client),
		childtest.Sent("auth rm", 2),
	)
}

// While the provider's MDS is down, the MDSs of this cluster serve its mounts, so the deletion must not stop them.
func TestDeletionWaitsWhileMountsNeedTheMDSsHere(t *testing.T) {
	filesystem := resourceWithSpec(&cephv1.CephFilesystem{}, "cephfs", filesystemSpec)

	consumerWithAdminKey(t).Play(
		t,
		childtest.Create(filesystem),
		childtest.Step("the provider's MDS stops", func(_ context.Context, f *childtest.Fixture) error {
			f.Ceph.StopMDS("pve1")
			f.Ceph.SetClients("cephfs", "pve2")
			return nil
		}),
		childtest.Delete(filesystem),
		childtest.Expect(filesystem, "DeletionIsBlocked", kit.ReasonHasDependents, "pve2", "start an MDS"),
		childtest.Step("it starts again", func(_ context.Context, f *childtest.Fixture) error {
			f.Ceph.BootMDS("pve1", "")
			return nil
		}),
		childtest.Gone(filesystem),
		childtest.Shows(belongings, "serving true, offline false"),
	)
}

// A CephClient is replaced by one with another name for the same Ceph user. The user "app", which the first resource created, still
// belongs to this cluster. The user "hypervisor" still belongs to the provider.
func TestRenamedClientOfAnExternalClusterKeepsItsOwner(t *testing.T) {
	named := func(name, user string) *cephv1.CephClient {
		return resourceWithSpec(&cephv1.CephClient{}, name, "name: "+user+", caps: {mon: allow r}")
	}

	widen := func(c *cephv1.CephClient) { c.Spec.Caps["mon"] = "allow rw" }

	for user, c := range map[string]struct {
		// afterEdit is the reason of Ready once the caps differ from those in Ceph.
		afterEdit string
		removals  int
	}{
		"app":        {afterEdit: kit.ReasonSucceeded, removals: 1},
		"hypervisor": {afterEdit: child.ReasonConflict},
	} {
		t.Run(user, func(t *testing.T) {
			old := named("old", user)
			renamed := named("renamed", user)

			consumerWithAdminKey(t).Play(
				t,
				childtest.Create(old),
				childtest.Create(renamed),
				childtest.Expect(renamed, "Ready", child.ReasonConflict),
				childtest.Delete(old),
				childtest.Gone(old),
				childtest.Expect(renamed, "Ready", kit.ReasonSucceeded),
				childtest.Sent("auth rm", 0),

				childtest.Edit(renamed, widen),
				childtest.Expect(renamed, "Ready", c.afterEdit),
				childtest.Delete(renamed),
				childtest.Gone(renamed),
				childtest.Sent("auth rm", c.removals),
			)
		})
	}
}

// The provider's administrator takes a filesystem offline to repair it, and an MDS must not replay its journal meanwhile.
func TestOfflineFilesystemOfTheProviderStaysOffline(t *testing.T) {
	resource := resourceWithSpec(&cephv1.CephFilesystem{}, "cephfs", filesystemSpec)

	consumerWithAdminKey(t).Play(
		t,
		childtest.ByHand(fs.Fail("cephfs")),
		childtest.Create(resource),
		childtest.Expect(resource, "Ready", filesystem.ReasonOffline),
		childtest.Delete(resource),
		childtest.Gone(resource),
		childtest.Shows(belongings, "offline true"),
	)
}

func TestStandbyOfAnotherFilesystemCannotTakeOver(t *testing.T) {
	resource := resourceWithSpec(&cephv1.CephFilesystem{}, "own", filesystemSpec)

	consumerWithAdminKey(t).Play(
		t,
		childtest.Step("the provider has a standby for its filesystem", func(_ context.Context, f *childtest.Fixture) error {
			f.Ceph.BootMDS("pve2", "cephfs")
			return nil
		}),
		childtest.Create(resource),
		childtest.Expect(resource, "Ready", kit.ReasonSucceeded),
		childtest.Step("a client mounts", func(_ context.Context, f *childtest.Fixture) error {
			f.Ceph.SetClients("own", "worker1")
			return nil
		}),
		childtest.Delete(resource),
		childtest.Expect(resource, "DeletionIsBlocked", kit.ReasonHasDependents, "worker1", "start an MDS"),
	)
}
