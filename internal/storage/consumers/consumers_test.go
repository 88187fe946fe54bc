package consumers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// parse returns an object with a name and a spec, which is a YAML mapping without its braces.
func parse[T any](name, spec string) *T {
	obj := new(T)
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, "{metadata: {name: %s}, spec: {%s}}", name, spec), obj); err != nil {
		panic(err)
	}
	return obj
}

// volume returns a PersistentVolume of a Ceph CSI driver such as "rbd". attributes is a YAML mapping without its braces.
func volume(name, driver, attributes string) kit.Object {
	return parse[corev1.PersistentVolume](name, "csi: {driver: rook-ceph."+driver+".csi.ceph.com, volumeAttributes: {"+attributes+"}}")
}

// newResolver returns a Resolver for the cluster "rook-ceph", which has a consumer of every kind.
func newResolver(t *testing.T) (consumers.Resolver, *childtest.Fixture) {
	fixture := childtest.New(t)
	for _, obj := range []kit.Object{
		// The clusterID "tenant" leads to this cluster, and "theirs" to another one. "peer" is mapped to both.
		parse[csiv1.ClientProfile]("tenant", "cephConnectionRef: {name: rook-ceph}, rbd: {radosNamespace: a}, cephFs: {subVolumeGroup: g}"),
		parse[csiv1.ClientProfile]("theirs", "cephConnectionRef: {name: another}"),
		parse[csiv1.ClientProfileMapping]("dr", "mappings: [{localClientProfile: peer, remoteClientProfile: tenant}, "+
			"{localClientProfile: peer, remoteClientProfile: theirs}]"),

		// These resources have no ClientProfile of their own. "thief" claims the clusterID of the other cluster's profile.
		parse[cephv1.CephBlockPoolRadosNamespace]("lost", "blockPoolName: p, name: b, clusterID: lost-rbd"),
		parse[cephv1.CephBlockPoolRadosNamespace]("thief", "blockPoolName: p, clusterID: theirs"),
		parse[cephv1.CephFilesystemSubVolumeGroup]("lost", "filesystemName: fs2, name: h, clusterID: lost-fs"),

		// Volumes. All but "foreign" and "in-tree" reach this cluster through their clusterID.
		volume("ec", "rbd", "clusterID: rook-ceph, pool: meta, dataPool: ec"),
		volume("zonal", "rbd", `clusterID: rook-ceph, pool: east, journalPool: journal,
			topologyConstrainedPools: '[{"poolName":"east","dataPool":"east-ec"},{"poolName":"west","dataPool":"west-ec"}]'`),
		volume("mapped-rbd", "rbd", "clusterID: peer, pool: p"),
		volume("unprofiled-rbd", "rbd", "clusterID: lost-rbd, pool: p"),
		volume("explicit", "rbd", "clusterID: rook-ceph, pool: p, radosNamespace: c"),
		volume("foreign", "rbd", "clusterID: theirs, pool: p"),
		volume("plain-fs", "cephfs", "clusterID: rook-ceph, fsName: fs, pool: fs-fast"),
		volume("mapped-fs", "cephfs", "clusterID: peer, fsName: fs"),
		volume("unprofiled-fs", "cephfs", "clusterID: lost-fs, fsName: fs2"),
		volume("static", "cephfs", "clusterID: rook-ceph, staticVolume: 'true', rootPath: /volumes/manual/v"),
		volume("share", "nfs", "clusterID: rook-ceph, nfsCluster: my, fsName: fs3, server: '[fd00::1]'"),
		parse[corev1.PersistentVolume]("in-tree", "nfs: {server: rook-ceph-nfs-my-a.rook-ceph.svc, path: /}"),
		volume("nvme", "nvmeof", `clusterID: rook-ceph, pool: nvme, nvmeofGatewayAddress: gw-a.rook-ceph.svc, listeners: '[{"hostname":"gw-b"}]'`),

		// Resources that use pools or filesystems.
		parse[cephv1.CephObjectStore]("s3", "sharedPools: {poolPlacements: [{name: x, storageClasses: [{name: COLD, dataPoolName: cold}]}]}"),
		parse[cephv1.CephObjectStore]("member", "zone: {name: z}"),
		parse[cephv1.CephObjectStore]("external", "gateway: {externalRgwEndpoints: [{hostname: h}]}"),
		parse[cephv1.CephObjectZone]("z", "sharedPools: {dataPoolName: cold}"),
		parse[cephv1.CephObjectRealm]("r", ""),
		parse[cephv1.CephNFS]("my", "exports: [{pseudoPath: /a, filesystemName: fs3, path: /volumes/declared}]"),
		parse[cephv1.CephNVMeOFGateway]("gw", ""),
	} {
		fixture.Play(t, childtest.Create(obj))
	}

	// Two NFS exports exist only in Ceph: one of a directory, and one of a bucket.
	fixture.Play(t, childtest.ByHand(ceph.Change{Command: ceph.Cmd("osd pool create", "pool", ganesha.Pool, "yes_i_really_mean_it", true)}),
		childtest.ByHand(ganesha.Cluster("my").Write("export-1",
			[]byte(`EXPORT { FSAL { name = "CEPH"; filesystem = "fs3"; } path = "/volumes/exported/v"; pseudo = "/files"; }`))),
		childtest.ByHand(ganesha.Cluster("my").Write("export-2", []byte(`EXPORT { FSAL { name = "RGW"; } path = "b"; pseudo = "/bucket"; }`))))

	return consumers.Resolver{Live: fixture.Client, Namespace: childtest.Namespace, OperatorNamespace: childtest.Namespace, Objects: fixture.Ceph}, fixture
}

// Each entry has a place, and the names of its consumers among the objects of newResolver, sorted by kind and name.
func TestFind(t *testing.T) {
	resolver, _ := newResolver(t)
	for place, want := range map[consumers.Place]string{
		consumers.Cluster():                    "ec explicit mapped-fs mapped-rbd nvme plain-fs share static unprofiled-fs unprofiled-rbd zonal",
		consumers.Profile("tenant"):            "mapped-fs mapped-rbd",
		consumers.Pool("p"):                    "explicit mapped-rbd unprofiled-rbd",
		consumers.Pool("ec"):                   "ec",
		consumers.Pool("journal"):              "zonal",
		consumers.Pool("east-ec"):              "zonal",
		consumers.Pool("west-ec"):              "",
		consumers.Pool("fs-fast"):              "plain-fs",
		consumers.Pool("cold"):                 "s3 z",
		consumers.Pool("s3.rgw.buckets.index"): "s3",
		consumers.Pool("z.rgw.buckets.data"):   "z",
		consumers.Pool("member.rgw.meta"):      "",
		consumers.Pool(".rgw.root"):            "r member s3 z",
		consumers.Pool(".nfs"):                 "my",
		consumers.Pool(".nvmeof"):              "gw",
		consumers.RadosNamespace("p", "a"):     "mapped-rbd",
		consumers.RadosNamespace("p", "b"):     "unprofiled-rbd",
		consumers.RadosNamespace("p", "c"):     "explicit",
		consumers.RadosNamespace("meta", "a"):  "",
		consumers.Filesystem("fs"):             "mapped-fs plain-fs static",
		consumers.Filesystem("fs2"):            "lost static unprofiled-fs",
		consumers.Filesystem("fs3"):            "my my:/files share static",
		consumers.Group("fs", "csi"):           "plain-fs",
		consumers.Group("fs", "g"):             "mapped-fs",
		consumers.Group("fs", "manual"):        "static",
		consumers.Group("fs2", "g"):            "",
		consumers.Group("fs2", "h"):            "unprofiled-fs",
		consumers.Group("fs3", "declared"):     "my",
		consumers.Group("fs3", "exported"):     "my:/files",
		consumers.NFSCluster("my"):             "share",
		consumers.NFSHost("fd00::1"):           "share",
		consumers.Gateway("gw-a"):              "nvme",
		consumers.Gateway("gw-b"):              "nvme",

		consumers.NFSHost("rook-ceph-nfs-my-a.rook-ceph"): "in-tree",
	} {
		found, err := resolver.Find(t.Context(), place)
		var names []string
		for _, c := range found {
			names = append(names, strings.TrimPrefix(c.Name, childtest.Namespace+"/"))
		}
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("%v: got %q, %v; want %q", place, got, err, want)
		}
	}
}

func TestFailedReadIsAnError(t *testing.T) {
	resolver, fixture := newResolver(t)
	for _, failing := range []string{
		"PersistentVolume", "ClientProfile", "ClientProfileMapping", "CephBlockPoolRadosNamespace", "CephFilesystemSubVolumeGroup",
		"CephObjectStore", "CephObjectZone", "CephObjectRealm", "CephNFS", "CephNVMeOFGateway",
	} {
		fixture.Store.Fail(func(_, kind string, _ kit.Key) error {
			if strings.TrimSuffix(kind, "List") == failing {
				return errors.New("injected")
			}
			return nil
		})
		if _, err := resolver.Find(t.Context(), consumers.Pool("unused")); err == nil {
			t.Errorf("Find succeeds although listing kind %s fails, want an error", failing)
		}
	}
}

func TestUnreadableObjectMayUseAnything(t *testing.T) {
	resolver, fixture := newResolver(t)
	store := parse[cephv1.CephObjectStore]("broken", "")
	store.SetAnnotations(map[string]string{names.UnreadableAnnotation: "spec.sharedPools: must be an object"})
	fixture.Play(t, childtest.Create(store))
	if _, err := resolver.Find(t.Context(), consumers.Pool("unused")); err == nil {
		t.Error("Find succeeds although an object store is unreadable, want an error")
	}
}

// A volume that is kept for undelete blocks the deletion of its pool. The blocker names the deleted PVC, and says how to
// purge it.
func TestDeletedPVCNamesItsRemedy(t *testing.T) {
	const pvcUID = "a"
	resolver, fixture := newResolver(t)

	pv := volume("kept", "rbd", "clusterID: rook-ceph, pool: ec").(*corev1.PersistentVolume)
	pv.Labels = map[string]string{names.RetentionLabel: "1d", names.DeletedPVCLabel: pvcUID}
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: pvcUID}
	if err := fixture.Client.Create(t.Context(), pv); err != nil {
		t.Fatal(err)
	}
	pv.Status.Phase = corev1.VolumeReleased
	if err := fixture.Client.Status().Update(t.Context(), pv); err != nil {
		t.Fatal(err)
	}

	found, err := resolver.Find(t.Context(), consumers.Pool("ec"))
	if err != nil {
		t.Fatal(err)
	}

	if got, want := found.Blockers().String(), "PersistentVolume ec; deleted PVC shop/data"; got != want {
		t.Fatalf("the blockers are %q, want %q", got, want)
	}
	if got := found.Wait().Others[0].Hint(); !strings.HasPrefix(got, "first undelete") || !strings.Contains(got, "purge them; see "+names.DocsURL+"guides/undelete.md") {
		t.Errorf("the remedy of the deleted PVC is %q, want it to keep the data first, and to lead to the purge", got)
	}
}
