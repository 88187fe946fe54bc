package volume

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// uuid is a UUID without its last digit, which each test appends. In image names and in the expected output, # stands for it.
const uuid = "11111111-2222-3333-4444-55555555555"

// The pool has images in every state. The test lists them with each kind of query, and then in a cluster that is nearly full,
// exported, or down.
func TestList(t *testing.T) {
	fakeCeph := cephtest.Healthy(t, 3, 1)
	must(t, pool.Create(pool.Spec{Name: "p", Type: "replicated", PGNum: 1}).Do(t.Context(), fakeCeph))
	must(t, pool.EnableApplication("p", "rbd", true).Do(t.Context(), fakeCeph))
	for _, name := range []string{
		"old",             // of the deleted PVC shop/data
		"live",            // of the PVC web/live, and the only one with data
		"logs",            // of the PVC web/logs
		"csi-vol-#1",      // an orphan
		"csi-vol-#1-temp", // the intermediate image of a clone, which is not listed
		"csi-snap-#2",     // a snapshot, which is not listed
		"csi-vol-#3",      // used by a PersistentVolume with another clusterID
		"csi-vol-#4",      // mirrored
		"by-hand",         // not created by CSI
		"volume-#5",       // ends with a UUID, but is not created by CSI either
	} {
		image := cephtest.Image{Pool: "p", Name: strings.ReplaceAll(name, "#", uuid), Size: 1 << 20, Mirrored: name == "csi-vol-#4"}
		if id := fakeCeph.PutImage(image); name == "live" {
			must(t, fakeCeph.WriteObject(t.Context(), ceph.Object{Pool: "p", Name: "rbd_data." + id + ".0"}, nil))
		}
	}

	// The numbers are writes and reads per second, bytes written and read per second, and the latencies of writes and reads
	// in ns.
	fakeCeph.SetImageLoads("p", map[string][6]float64{"live": {30, 0, 1024, 0, 1e6, 0}, "logs": {10, 5, 1024, 512, 5e6, 2e6}})

	// The image of each of these volumes has the name of the PersistentVolume.
	named := func(pv *corev1.PersistentVolume) { pv.Spec.CSI.VolumeAttributes["imageName"] = pv.Name }
	claimed := func(name string) *corev1.PersistentVolume {
		return keptVolume(name, named, bound, func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name = "web", name })
	}
	foreign := keptVolume("csi-vol-"+uuid+"3", named, func(pv *corev1.PersistentVolume) { pv.Spec.CSI.VolumeAttributes["clusterID"] = "theirs" })
	operator := &corev1.Pod{Namespace: "rook-ceph", Name: "o", Labels: map[string]string{"app": plugin.OperatorName}}
	operator.Status.Phase = corev1.PodRunning
	cluster := &cephv1.CephCluster{Namespace: "rook-ceph", Name: "c"}
	p, _ := newPlugin(t, cluster, operator, keptVolume("old", named), claimed("live"), claimed("logs"), foreign)

	// Once down is set, the connection to Ceph fails with it.
	var down error
	p.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return fakeCeph, down }}.Serve(ctx, s.In, s.Out)
		return nil
	}

	// list returns the output of -o wide without its header, and with one space between columns.
	list := func(q Query) string {
		t.Helper()
		listing, err := List(t.Context(), p, q)
		var out strings.Builder
		wide := plugin.Format("wide")
		must(t, errors.Join(err, wide.Print(&out, listing)))
		var lines []string
		for line := range strings.Lines(strings.ReplaceAll(out.String(), uuid, "#")) {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
		return strings.Join(lines[1:], "\n")
	}
	expect := func(q Query, lines ...string) {
		t.Helper()
		if diff := cmp.Diff(strings.Join(lines, "\n"), list(q)); diff != "" {
			t.Errorf("the listing for %+v differs (-want +got):\n%s", q, diff)
		}
	}

	// The columns are NAMESPACE, PVC, STATE, SIZE, USED and STORED AS.
	const (
		old  = "shop data deleted, expires in 2d 1 GiB 0 B p/old"
		live = "web live bound 1 GiB 1 MiB p/live"
		logs = "web logs bound 1 GiB 0 B p/logs"
	)
	expect(Query{}, old, live, logs,
		"- - unmanaged 1 MiB 0 B p/by-hand",
		"- - orphaned 1 MiB 0 B p/csi-vol-#1",
		"- - used-elsewhere 1 MiB 0 B p/csi-vol-#3",
		"- - mirrored 1 MiB 0 B p/csi-vol-#4",
		"- - unmanaged 1 MiB 0 B p/volume-#5")
	expect(Query{Namespace: "web", Explicit: true}, live, logs)
	if got, want := list(Query{Namespace: "web", Explicit: true, AllNamespaces: true}), list(Query{}); got != want {
		t.Errorf("-A lists:\n%s\nwant all namespaces:\n%s", got, want)
	}
	expect(Query{OnlyDeleted: true}, old, "- - orphaned 1 MiB 0 B p/csi-vol-#1")

	// The columns are NAMESPACE, VOLUMES, SIZE and USED.
	expect(Query{ByNamespace: true}, "shop 1 1 GiB 0 B", "web 2 2 GiB 1 MiB", "- 5 5 MiB 0 B")

	// Top adds the reads and writes per second, their bytes, and their latencies.
	expect(Query{Top: true}, "web live 1 GiB 1 MiB 0 30 0 B 1 KiB 0.0 ms 1.0 ms", "web logs 1 GiB 0 B 5 10 512 B 1 KiB 2.0 ms 5.0 ms")
	expect(Query{Top: true, ByNamespace: true}, "web 2 2 GiB 1 MiB 5 40 512 B 2 KiB 2.0 ms 2.0 ms")

	// A nearly full pool adds a note on how to free space.
	cluster.Status.CephStatus = &cephv1.CephStatus{Details: map[string]cephv1.CephHealthMessage{"POOL_NEARFULL": {}}}
	cluster.ResourceVersion = ""
	nearlyFull, _ := newPlugin(t, cluster)
	if listing, err := List(t.Context(), nearlyFull, Query{}); err != nil || !strings.Contains(strings.Join(listing.Notes, "\n"), "guides/reclaim-space.md") {
		t.Errorf("notes = %q, error %v; want a nearly full pool to lead to the guide", listing.Notes, err)
	}

	// The user healthchecker shows that the cluster is exported. No image is an orphan then, until the consumers are searched
	// too.
	_, err := fakeCeph.Mon(t.Context(), ceph.Cmd("auth get-or-create", "entity", "client.healthchecker", "caps", []string{"mon", "allow r"}))
	must(t, err)
	if got := list(Query{}); strings.Contains(got, Orphaned) || !strings.Contains(got, "--consumer-context") {
		t.Errorf("an exported cluster lists:\n%s\nwant no orphan, and a note about --consumer-context", got)
	}
	consumer, _ := newPlugin(t, keptVolume("csi-vol-"+uuid+"1", named))
	p.OtherClusters = []*plugin.Plugin{consumer}
	if got := list(Query{}); !strings.Contains(got, "used-elsewhere 1 MiB 0 B p/csi-vol-#1") {
		t.Errorf("with a consumer, the listing is:\n%s\nwant csi-vol-#1 to be used elsewhere", got)
	}
	p.OtherClusters = nil

	// While Ceph is down, the deleted volumes are still listed.
	down = errors.New("no quorum")
	expect(Query{OnlyDeleted: true}, strings.Replace(old, "0 B", "?", 1), "Note: use and orphans may be missing: no quorum")
}

// A read-only CephFS volume has no subvolume, and is listed with the snapshot that CSI's journal names for it. The volume
// "tenant" has its journal in another RADOS namespace, and "lost" is in no journal.
func TestListNamesBackingSnapshot(t *testing.T) {
	ctx := t.Context()
	fakeCeph := cephtest.Healthy(t, 3, 1)
	for _, name := range []string{"meta", "data"} {
		must(t, pool.Create(pool.Spec{Name: name, Type: "replicated", PGNum: 1}).Do(ctx, fakeCeph))
	}
	must(t, fs.Create("myfs", "meta", "data").Do(ctx, fakeCeph))
	fakeCeph.BootMDS("myfs-a", "myfs")

	// In both journals, the volume with the UUID #1 is served from the snapshot with the UUID #2.
	for _, namespace := range []string{"csi", "own"} {
		snapshot := map[string][]byte{"csi.imagename": []byte("snap-in-" + namespace), "csi.source": []byte("source")}
		must(t, fakeCeph.SetOmap(ctx, ceph.Object{Pool: "meta", Namespace: namespace, Name: "csi.snap." + uuid + "2"}, snapshot))
		volume := map[string][]byte{"csi.volume.backingsnapshotid": []byte("0001-0009-rook-ceph-0000000000000001-" + uuid + "2")}
		must(t, fakeCeph.SetOmap(ctx, ceph.Object{Pool: "meta", Namespace: namespace, Name: "csi.volume." + uuid + "1"}, volume))
	}

	readOnly := func(name, clusterID, subvolume string) *corev1.PersistentVolume {
		return keptVolume(name, bound, func(pv *corev1.PersistentVolume) {
			pv.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}
			pv.Spec.CSI.Driver = "x.cephfs.csi.ceph.com"
			pv.Spec.CSI.VolumeAttributes = map[string]string{"clusterID": clusterID, "fsName": "myfs", "subvolumeName": subvolume}
		})
	}
	profile := &csiv1.ClientProfile{Namespace: "rook-ceph", Name: "tenant"}
	profile.Spec.CephConnectionRef.Name = "rook-ceph"
	profile.Spec.CephFs = &csiv1.CephFsConfigSpec{SubVolumeGroup: "tenant", RadosNamespace: new("own")}
	operator := &corev1.Pod{Namespace: "rook-ceph", Name: "o", Labels: map[string]string{"app": plugin.OperatorName}}
	operator.Status.Phase = corev1.PodRunning
	cluster := &cephv1.CephCluster{Namespace: "rook-ceph", Name: "c"}
	p, _ := newPlugin(t, cluster, operator, profile, readOnly("backed", "rook-ceph", "csi-vol-"+uuid+"1"),
		readOnly("tenant", "tenant", "csi-vol-"+uuid+"1"), readOnly("lost", "rook-ceph", "csi-vol-"+uuid+"3"))
	p.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, s plugin.Streams) error {
		remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return fakeCeph, nil }}.Serve(ctx, s.In, s.Out)
		return nil
	}

	listing, err := List(ctx, p, Query{})
	must(t, err)

	type shown struct {
		StoredAs string
		Used     *uint64
	}
	got := map[string]shown{}
	for _, r := range listing.Volumes {
		got[r.Volume] = shown{r.StoredAs, r.Used}
	}
	want := map[string]shown{
		"backed": {"myfs:csi/source@snap-in-csi", new(uint64(0))},
		"tenant": {"myfs:tenant/source@snap-in-own", new(uint64(0))},
		"lost":   {"myfs:csi/csi-vol-" + uuid + "3", nil},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("volumes (-want +got):\n%s\nnotes: %q", diff, listing.Notes)
	}
}
