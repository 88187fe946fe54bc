package repair

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/volume"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

const (
	uuid      = "11111111-2222-3333-4444-555555555555"
	snapUUID  = "22222222-2222-3333-4444-555555555555"
	subvolume = "prefix-" + uuid
	snapshot  = "csi-snap-" + snapUUID
)

// pv returns the CephFS PersistentVolume "pv" of a subvolume in filesystem f, whose ID is 7. attributes are added to its own.
func pv(uuid string, attributes map[string]string) *corev1.PersistentVolume {
	v := &corev1.PersistentVolume{Name: "pv"}
	v.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "x.cephfs.csi.ceph.com", VolumeHandle: "0001-0009-rook-ceph-0000000000000007-" + uuid,
		VolumeAttributes: map[string]string{"clusterID": ns, "fsName": "f"}}
	maps.Copy(v.Spec.CSI.VolumeAttributes, attributes)
	return v
}

// withMounts adds to the scripted Ceph what the operator reads to see whether a subvolume is used.
type withMounts struct {
	ceph.Commander
	ceph.Objects
	ceph.Tree
	w *world
}

func (c withMounts) Omap(_ context.Context, object ceph.Object) (map[string][]byte, error) {
	if object.Name == "cephfs_mirror" {
		return map[string][]byte{"dir_map_" + cmp.Or(c.w.answers["mirrored directory"], "/other"): nil}, nil
	}
	entry := map[string][]byte{}
	for key := range strings.FieldsSeq(c.w.answers[object.Name]) {
		entry[key] = []byte(cmp.Or(c.w.answers[object.Name+" "+key+" -"], c.w.answers[key+" -"]))
	}
	return entry, nil
}

func (c withMounts) Mount(_ context.Context, _ string, read func(ceph.Tree) error) error {
	return read(c)
}

func (c withMounts) Clients() ([]ceph.MountedClient, error) { return c.w.mounts, nil }

// mount makes a client mount a directory in the subvolume.
func (w *world) mount(host, user string) {
	w.mounts = append(w.mounts, ceph.MountedClient{Hostname: host, User: user, Root: "/volumes/csi/" + subvolume + "/x"})
}

// withLeftovers has a stale NFS subvolume with an orphaned snapshot.
func withLeftovers(t *testing.T) *world {
	w := newWorld(t)
	w.quorum = true
	w.mounts = []ceph.MountedClient{}
	w.answers = map[string]string{
		"fs ls":                    `[{"name":"f","metadata_pool":"m"}]`,
		"fs get":                   `{"mirror_info":{"peers":{"1":{"remote":{"cluster_name":"west","fs_name":"g"}}}}}`,
		"fs subvolumegroup ls":     `[{"name":"csi"}]`,
		"fs subvolume ls":          `[{"name":"` + subvolume + `"},{"name":"mine"}]`,
		"fs subvolume snapshot ls": `[{"name":"` + snapshot + `"}]`,

		// The CSI journal's entry of the subvolume: its keys, and then their values.
		"csi.volume." + uuid:                      "csi.volname csi.imagename csi.nfs.cluster csi.volume.backingsnapshotid",
		"csi.volname -":                           "pvc-1",
		"csi.volume." + uuid + " csi.imagename -": subvolume,
		"csi.nfs.cluster -":                       "n",
		"nfs export ls":                           `["/other","/0001-` + uuid + `"]`,
		"csi.volume.backingsnapshotid -":          "0001-" + snapUUID,

		// The entry of the snapshot.
		"csi.snap." + snapUUID:                      "csi.snapname csi.imagename csi.source",
		"csi.snapname -":                            "snapshot-1",
		"csi.snap." + snapUUID + " csi.imagename -": snapshot,
		"csi.source -":                              subvolume,
	}
	return w
}

func (w *world) cephFS(consumers ...*plugin.Plugin) *volume.CephFS {
	p := *w.plugin
	p.OtherClusters = consumers
	fs, err := volume.OpenCephFS(w.t.Context(), &p, plugintest.ClusterIn(w.t, &p, ns), volume.Scope{Group: "csi", RadosNamespace: "csi"})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(fs.Close)
	return fs
}

// remove returns the confirmed deletion of a subvolume or, unless snapshot is "", of its snapshot. consumers are other Kubernetes
// clusters that use this Ceph cluster.
func remove(subvolume, snapshot string, consumers ...*plugin.Plugin) command {
	return func(w *world) (plugin.Outcome, error) {
		return w.cephFS(consumers...).Delete(w.t.Context(), subvolume, snapshot, "yes-really-delete")
	}
}

func TestListingNeverWrites(t *testing.T) {
	const all, onlyLeftovers = false, true
	w := withLeftovers(t)
	list := func(entries volume.Entries, err error) volume.Entries { w.must(err); return entries }

	w.contains(list(w.cephFS().Subvolumes(t.Context(), all)), "stale-with-snapshot", "mine  unmanaged")
	w.contains(list(w.cephFS().Snapshots(t.Context(), onlyLeftovers)), snapshot+" orphaned")
	w.add(pv(uuid, nil))
	w.contains(list(w.cephFS().Subvolumes(t.Context(), onlyLeftovers)), "[]")
	if w.writesLeft != unlimitedWrites {
		t.Errorf("want no write, got %v", w.changes)
	}
}

// A ReadOnlyMany restore keeps its snapshot after the VolumeSnapshot is deleted.
func TestBackingSnapshotIsNotOrphaned(t *testing.T) {
	w := withLeftovers(t)
	backed := pv(uuid, nil)
	backed.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}
	w.add(backed)
	list, err := w.cephFS().Snapshots(t.Context(), false)
	w.must(err)
	w.contains(list, snapshot+" bound PersistentVolume pv")
}

// A deletion is refused while anything may use the subvolume, or if that cannot be checked. Each key is a part of the refusal.
func TestDeletionKnowsEveryUser(t *testing.T) {
	for want, arrange := range map[string]func(*world){
		"is used by PersistentVolume pv": func(w *world) { w.add(pv(uuid, nil)) },
		"used by PersistentVolume pv":    func(w *world) { w.add(pv("static", map[string]string{"rootPath": "/volumes/csi/"})) },
		"--consumer-context":             func(w *world) { w.answers["auth ls"] = `{"auth_dump":[{"entity":"client.healthchecker"}]}` },
		"forbidden":                      func(w *world) { w.denied = "VolumeSnapshotContent" },
		"not in CSI's journal":           func(w *world) { delete(w.answers, "csi.volume."+uuid) },
		"is in group other":              func(w *world) { w.answers["fs subvolumegroup ls"] = `[{"name":"other"}]` },
		"mounted on ganesha":             func(w *world) { w.mount("ganesha", "nfs.by-hand.1") },
		"mounted on far":                 func(w *world) { w.mount("far", "") },
	} {
		w := withLeftovers(t)
		arrange(w)
		w.refuses(want, remove(subvolume, ""))
	}

	w := withLeftovers(t)
	w.refuses("not in CSI's journal", remove("typo-"+uuid, snapshot))
	w.refuses("confirm it with", func(w *world) (plugin.Outcome, error) { return w.cephFS().Delete(t.Context(), subvolume, "", "") })

	// Another Kubernetes cluster has a volume that the snapshot backs.
	consumer := newWorld(t)
	backed := pv(uuid, nil)
	backed.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}
	consumer.add(backed)
	w.refuses("used by PersistentVolume", remove(subvolume, "", consumer.plugin))
	w.refuses("used by PersistentVolume", remove(subvolume, snapshot, consumer.plugin))

	w.answers["VolumeSnapshotContentList"] = `{"kind":"VolumeSnapshotContentList","items":[{"spec":{"source":{"snapshotHandle":"0001-` + snapUUID + `"}}}]}`
	w.refuses("used by VolumeSnapshotContent", remove(subvolume, snapshot))
}

func TestDeletionRemovesTheJournalEntryLast(t *testing.T) {
	w := withLeftovers(t)
	w.mount("own server", "nfs.n.1")
	w.succeeds(remove(subvolume, ""))
	w.succeeds(remove(subvolume, snapshot))
	want := []string{`"pseudo_path":"/0001-` + uuid, `"retain_snapshots":true`, "csi.volumes.default csi.volume.pvc-1", "rm csi.volume." + uuid,
		"snapshot rm", "csi.snaps.default csi.snap.snapshot-1", "rm csi.snap." + snapUUID}
	if len(w.changes) != len(want) {
		t.Fatalf("got the changes %v, want %v", w.changes, want)
	}
	for i := range want {
		w.contains(w.changes[i], want[i])
	}
}

func TestDeletionNamesTheCopyAtAnotherSite(t *testing.T) {
	for directory, want := range map[string]string{"/volumes/csi": "its copy in g@west", "/volumes/other": "!copy"} {
		for _, snapshot := range []string{"", snapshot} {
			w := withLeftovers(t)
			w.answers["mirrored directory"] = directory
			var printed strings.Builder
			w.plugin.Err = &printed
			w.succeeds(remove(subvolume, snapshot))
			w.contains(strings.Join(strings.Fields(printed.String()), " "), "f:csi/"+subvolume, snapshot, want)
		}
	}
}

func TestSnapshotOfAnotherClusterIsNotOrphaned(t *testing.T) {
	w := withLeftovers(t)
	w.answers["auth ls"] = `{"auth_dump":[{"entity":"client.healthchecker"}]}`
	list, err := w.cephFS().Snapshots(t.Context(), true)
	w.must(err)
	w.contains(list, snapshot+" unknown")
}

// The PVC has the image i in pool p and RADOS namespace n. Each paragraph removes the last obstacle to flattening it.
func TestFlatten(t *testing.T) {
	w := newWorld(t)
	v := pv(uuid, map[string]string{"pool": "p", "imageName": "i"})
	profile := &csiv1.ClientProfile{ObjectMeta: named(ns)}
	flatten := func(w *world) (plugin.Outcome, error) {
		return volume.Flatten(t.Context(), w.plugin, client.ObjectKey{Namespace: ns, Name: "pvc"}, false)
	}
	w.add(v, profile, &corev1.PersistentVolumeClaim{ObjectMeta: named("pvc"), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}, Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound}})
	w.refuses("not provisioned by the RBD driver", flatten)

	w.patch(v, `{"spec":{"csi":{"driver":"rbd.csi.ceph.com"}}}`)
	w.patch(profile, `{"spec":{"cephConnectionRef":{"name":"rook-ceph"},"rbd":{"radosNamespace":"n"}}}`)
	w.answers = map[string]string{"info p/n/i": `{"parent":{}}`, "ls p/n": `["i"]`, "status p/n/i": `{"watchers":[{"address":"node"}]}`}
	w.refuses("in use by node", flatten)

	w.answers["info p/n/i"] = "{}"
	w.refuses("not a clone", flatten)

	// An interrupted run has left the intermediate image, and the mgr is still copying.
	w.answers["ls p/n"] = `["i","i-temp"]`
	w.answers["task list"] = `[{"message": "Flattening image p/n/i"}]`
	w.plugin.Timeout = 10 * time.Millisecond
	w.refuses("timed out", flatten)

	w.answers["task list"] = "[]"
	w.plugin.Timeout = time.Minute
	w.succeeds(flatten)
	w.contains(w.changes, "rm --no-progress p/n/i-temp", "!task")
}
