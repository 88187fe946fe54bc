package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The tests of this package are scenarios: lists of acts, each of which changes or verifies a fake cluster. The
// controllers run between the acts. This file has the fake MDS pods and the acts that several files use.

const (
	ns = childtest.Namespace
	// brokenImage is an image whose pods never start.
	brokenImage = "ceph:broken"
)

type (
	filesystem = cephv1.CephFilesystem
	fixture    = childtest.Fixture
	acts       = []kittest.Act
)

var (
	step         = childtest.Step
	together     = childtest.Together
	byHand       = childtest.ByHand
	shows        = childtest.Shows
	sent         = childtest.Sent
	reconcileFor = childtest.ReconcileFor
)

// replicated returns a replicated pool. A data pool without a name is named after its position.
func replicated(name string, size uint) cephv1.NamedPoolSpec {
	return cephv1.NamedPoolSpec{Name: name, Replicated: cephv1.ReplicatedSpec{Size: size}}
}

// myfs returns a CephFilesystem with one data pool, one rank and a standby-replay daemon, changed by edits.
func myfs(edits ...func(*filesystem)) *filesystem {
	f := &filesystem{Namespace: ns, Name: "myfs", Spec: cephv1.FilesystemSpec{
		MetadataPool: replicated("", 3), DataPools: []cephv1.NamedPoolSpec{replicated("", 3)},
		MetadataServer: cephv1.MetadataServerSpec{ActiveCount: 1, ActiveStandby: true},
	}}
	for _, edit := range edits {
		edit(f)
	}
	return f
}

// mdsCounts is the part of spec.metadataServer that decides which daemons run.
type mdsCounts struct {
	ranks, standbys int32
	replay          bool
}

func servers(counts mdsCounts) func(*filesystem) {
	return func(f *filesystem) {
		server := &f.Spec.MetadataServer
		server.ActiveCount = counts.ranks
		server.StandbyCount = &counts.standbys
		server.ActiveStandby = counts.replay
	}
}

// singleMDS leaves the filesystem one rank and no standby.
var singleMDS = servers(mdsCounts{ranks: 1})

func memory(limit string) func(*filesystem) {
	return func(f *filesystem) {
		f.Spec.MetadataServer.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(limit)}
	}
}

func dataPools(list ...cephv1.NamedPoolSpec) func(*filesystem) {
	return func(f *filesystem) { f.Spec.DataPools = list }
}

func preserve(f *filesystem) { f.Spec.PreserveFilesystemOnDelete = true }

// pv returns the PersistentVolume "pv-CLUSTERID" of a CSI volume in myfs.
func pv(clusterID string) *corev1.PersistentVolume {
	v := &corev1.PersistentVolume{Name: "pv-" + clusterID}
	v.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rook-ceph.cephfs.csi.ceph.com", VolumeAttributes: map[string]string{"clusterID": clusterID, "fsName": "myfs"}}
	return v
}

// newFixture runs a filesystem's controllers and the MDS pods. A scenario fails if a pod stops while it holds a
// rank, or if a filesystem's ranks and followers ever run different versions.
func newFixture(t testing.TB) *fixture {
	return runMDSs(t, childtest.New(t, Define, DefineGroups, DefineMirroring))
}

// newFixtureOn is newFixture with a version of Ceph.
func newFixtureOn(t testing.TB, version string) *fixture {
	return runMDSs(t, childtest.New(t, Define, DefineGroups, DefineMirroring).RunRelease(t, version))
}

// runMDSs adds the fake MDS pods and their checks to a fixture.
func runMDSs(t testing.TB, f *fixture) *fixture {
	if err := config.Set("mon", "mon_allow_pool_delete", "true", false).Do(t.Context(), f.Ceph); err != nil {
		t.Fatal(err)
	}

	running := map[string]corev1.PodTemplateSpec{}
	f.World.Step = func(ctx context.Context) (bool, error) { return runPods(ctx, f, running) }
	f.World.Check = func(ctx context.Context, _ kit.Effect) error { return checkVersions(ctx, f) }

	// A run with crashes must end with the same daemons and pools in Ceph, not only with the same objects.
	digest := f.World.Digest
	f.World.Digest = func(ctx context.Context) (string, error) {
		objects, err := digest(ctx)
		return objects + layout(ctx, f), err
	}
	return f
}

// runPods plays the kubelet: it stops outdated pods in one step and starts their successors in the next. running holds the
// template of each running pod by daemon ID.
func runPods(ctx context.Context, f *fixture, running map[string]corev1.PodTemplateSpec) (changed bool, err error) {
	list, listErr := kube.List(ctx, f.Client, &appsv1.DeploymentList{})
	fsmap, err := fs.New(f.Ceph).Dump(ctx)
	if err = cmp.Or(err, listErr); err != nil {
		return false, err
	}

	// Stop each pod whose template no Deployment has any more.
	for _, id := range slices.Sorted(maps.Keys(running)) {
		if !slices.ContainsFunc(list.Items, func(d appsv1.Deployment) bool { return reflect.DeepEqual(d.Spec.Template, running[id]) }) {
			if fsmap.Daemons()[id].HoldsRank() {
				return false, fmt.Errorf("outage: mds.%s was stopped while it held a rank", id)
			}
			f.Ceph.StopMDS(id)
			delete(running, id)
			changed = true
		}
	}

	// Start the missing pods, unless one has just stopped, and update the status of the Deployments.
	stopped := changed
	for i := range list.Items {
		d := list.Items[i].DeepCopy()
		id := d.Labels[mdsIDLabel]
		want := appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: 1, UpdatedReplicas: 1}
		if _, ok := running[id]; ok {
			want.ReadyReplicas = 1
		} else if !stopped && d.Spec.Template.Spec.Containers[0].Image != brokenImage {
			f.Ceph.BootMDS(id, d.Labels[names.FilesystemLabel], cephtest.Version(strings.TrimSuffix(d.Labels["ceph-version"], "-0")))
			running[id] = *d.Spec.Template.DeepCopy()
			want.ReadyReplicas = 1
			changed = true
		}
		if !reflect.DeepEqual(d.Status, want) {
			d.Status, changed = want, true
			err = cmp.Or(err, f.Client.Status().Update(ctx, d))
		}
	}
	return changed, cmp.Or(err, checkVersions(ctx, f))
}

// checkVersions fails if the ranks and standby-replay daemons of a filesystem run different Ceph versions.
func checkVersions(ctx context.Context, f *fixture) error {
	fsmap, err := fs.New(f.Ceph).Dump(ctx)
	versions, versionsErr := fs.New(f.Ceph).Versions(ctx)
	versionOfFS := map[string]string{}
	for id, d := range fsmap.Daemons() {
		versionOfFS[d.FS] = cmp.Or(versionOfFS[d.FS], versions[id])
		if d.FS != "" && versionOfFS[d.FS] != versions[id] {
			return fmt.Errorf("filesystem %s runs mixed versions: %v", d.FS, versions)
		}
	}
	return cmp.Or(err, versionsErr)
}

// layout summarizes Ceph's filesystems, pools, MDS users and daemon states.
func layout(ctx context.Context, f *fixture) string {
	list, err1 := fs.New(f.Ceph).List(ctx)
	fsmap, err2 := fs.New(f.Ceph).Dump(ctx)
	names, err3 := pool.New(f.Ceph).Names(ctx)
	entities, err4 := auth.New(f.Ceph).List(ctx)
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return err.Error()
	}

	states, attached := map[string]int{}, []string{}
	for _, d := range fsmap.Daemons() {
		states[d.State]++
	}
	for _, l := range list {
		attached = append(attached, l.DataPools...)
	}
	slices.Sort(names)
	userPools := slices.DeleteFunc(names, func(n string) bool { return n[0] == '.' })
	mdsUsers := slices.DeleteFunc(entities, func(e auth.Entity) bool { return !strings.HasPrefix(e.Name, "mds.") })

	return fmt.Sprintf("filesystems=%d attached=%v pools=%v users=%d active=%d replay=%d standby=%d",
		len(list), attached, userPools, len(mdsUsers),
		states[fs.Active], states[fs.StandbyReplay], states[fs.Standby])
}

// settle can be short, because every act and every change of a pod triggers a reconcile.
const settle = 200 * time.Millisecond

func scenario(list acts) kittest.Scenario {
	return kittest.Scenario{World: func(t testing.TB) *kittest.World { return newFixture(t).World }, Acts: list, Settle: settle}
}

// play runs a scenario once, without crashes.
func play(t *testing.T, list ...kittest.Act) {
	t.Helper()
	if _, err := kittest.Play(t, scenario(list), 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// withCrashes runs a scenario, and repeats it with crashes of the operator at its writes.
func withCrashes(t *testing.T, list ...kittest.Act) {
	t.Helper()
	kittest.Run(t, scenario(list))
}

// setup marks an act as preparation: no crash is injected up to and including it.
func setup(a kittest.Act) kittest.Act {
	a.Setup = true
	return a
}

func inCeph(do func(*cephtest.Cluster)) kittest.Act {
	return step("change Ceph", func(_ context.Context, f *fixture) error {
		do(f.Ceph)
		return nil
	})
}

func createPool(name string) kittest.Act {
	return byHand(ceph.Change{Command: ceph.Cmd("osd pool create", "pool", name, "yes_i_really_mean_it", true)})
}

func putObject(at ceph.Object, content string) kittest.Act {
	return step("write "+at.Name, func(ctx context.Context, f *fixture) error { return f.Ceph.WriteObject(ctx, at, []byte(content)) })
}

// write creates a file of 4 MiB in myfs.
func write(path string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.WriteFile("myfs", path, 4<<20) })
}

func remove(path string) kittest.Act {
	return inCeph(func(c *cephtest.Cluster) { c.RemoveFiles("myfs", path) })
}

// cephHas expects all words in the summary that layout returns.
func cephHas(words ...string) kittest.Act { return shows(layout, words...) }

func ready(obj kit.Object) kittest.Act { return childtest.Expect(obj, "Ready", "ReconcileSucceeded") }

func refused(obj kit.Object, words ...string) kittest.Act {
	return childtest.Expect(obj, "Ready", kit.ReasonInvalidSpec, words...)
}

// deletionBlocked expects that the deletion of obj is blocked by dependents, with all words in the message.
func deletionBlocked(obj kit.Object, words ...string) kittest.Act {
	return childtest.Expect(obj, "DeletionIsBlocked", kit.ReasonHasDependents, words...)
}

// accept changes the cluster's Ceph image, and brings the cluster to the point at which it is the turn of the MDSs.
func accept(image, version string) kittest.Act {
	cl := childtest.Cluster()
	return together(childtest.Edit(cl, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = image }),
		step("accept", func(ctx context.Context, f *fixture) error {
			stored, err := access.Active(ctx, f.Client, ns)
			if err != nil {
				return err
			}
			// The mons, mgrs and OSDs have been upgraded already.
			versions := fmt.Appendf(nil, `{"mon":%[1]s,"mgr":%[1]s,"osd":%[1]s}`, `{"ceph version `+version+` (7f793731f1b39eb4f465e960113d2363c311b964) tentacle (stable)":3}`)
			f.Ceph.OnCommand(func(_ ceph.Target, cmd ceph.Command) {
				if cmd.Prefix == "versions" {
					f.Ceph.Inject(cephtest.Fault{Prefix: cmd.Prefix, Times: 1, Answer: versions})
				}
			})
			stored = stored.DeepCopy()
			stored.Status.CephVersion = &cephv1.ClusterVersion{Image: image, Version: version + "-0"}
			return f.Client.Status().Update(ctx, stored)
		}))
}

// everyPod expects text in the pod template of every daemon.
func everyPod(text string) kittest.Act {
	return shows(func(ctx context.Context, f *fixture) string {
		list, err := kube.List(ctx, f.Client, &appsv1.DeploymentList{})
		for _, d := range list.Items {
			if !strings.Contains(d.Spec.Template.String(), text) {
				return d.Name + " without " + text
			}
		}
		return fmt.Sprint(len(list.Items) > 0, err)
	}, "true <nil>")
}
