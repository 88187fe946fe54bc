package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// renamedCluster returns a plan in which mons a to c and OSDs 0 to 2 were on old0 to old2, and are now on new0 to new2.
func renamedCluster() *Plan {
	p := &Plan{
		Archive: &backup.Archive{FSID: "f", Namespace: "ns", Cluster: "c", CephVersion: "19.2.3-0", OSDMap: osd.Map{Epoch: 50}, OSDHosts: map[string]string{}},
		Mons:    endpoints.List{Mons: map[string]endpoints.Mon{}, MaxID: 2},
	}
	for i := range 3 {
		id, uuid := endpoints.ID(i), fmt.Sprint("u", i)
		old, now := fmt.Sprint("old", i), fmt.Sprint("new", i)

		// What the backup says.
		p.Mons.Mons[id] = endpoints.Mon{ID: id, Place: &endpoints.Place{Hostname: old}}
		p.Archive.OSDHosts[uuid] = old
		p.Archive.OSDMap.OSDs = append(p.Archive.OSDMap.OSDs, osd.OSD{ID: i, UUID: uuid, UpFrom: 1})

		// What the nodes have.
		p.Disks = append(p.Disks, reports.OnHost(wire.OSD{ID: i, UUID: uuid}, now))
		p.Stores = append(p.Stores, Store{Host: now, ID: id, FSID: "f", Members: []string{"a", "b", "c"}, Release: 19, Epoch: 60, Version: 900})
	}
	return p
}

// expect checks that the text of got contains each part. A part that begins with "!" must be absent instead.
func expect(t *testing.T, name string, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "!"); strings.Contains(fmt.Sprint(got), absent) == negated {
			t.Errorf("%s: want %q in %v", name, part, got)
		}
	}
}

// Each case changes renamedCluster, whose Stores[0] to Stores[2] are those of the mons a to c. want is a part of "STORE ERROR" as
// ChooseStore returns them, so "<nil> <nil>" is a rebuild.
func TestStore(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Plan)
		want   string
	}{
		"equal":                      {func(*Plan) {}, "mon a on new0 <nil>"},
		"one has a later commit":     {func(p *Plan) { p.Stores[2].Version++ }, "mon c on new2 <nil>"},
		"one was rebuilt since":      {func(p *Plan) { p.Stores[1].Version, p.Stores[1].Epoch = 5, 61 }, "mon b on new1 <nil>"},
		"one is missing":             {func(p *Plan) { p.Stores = p.Stores[1:] }, "mon b on new1 <nil>"},
		"two are missing":            {func(p *Plan) { p.Stores = p.Stores[2:] }, "mons a,b were not found"},
		"two are lost":               {func(p *Plan) { p.Stores, p.Minority = p.Stores[2:], true }, "mon c on new2 <nil>"},
		"two are of another cluster": {func(p *Plan) { p.Stores[0].FSID, p.Stores[1].FSID = "g", "g" }, "mons a,b were not found"},
		"failed over since":          {func(p *Plan) { p.Stores[0].Epoch, p.Stores[0].Members = 70, []string{"a", "d", "e"} }, "mons d,e were not found"},
		"none":                       {func(p *Plan) { p.Stores = nil }, "add --rebuild-mons"},
		"older than the backup":      {func(p *Plan) { p.Archive.OSDMap.Epoch = 61 }, "add --rebuild-mons"},
		"removed before the backup":  {func(p *Plan) { p.Mons.Former = map[string]endpoints.Place{"a": {}} }, "mon b on new1 <nil>"},
		"rebuild":                    {func(p *Plan) { p.Stores, p.Rebuild = nil, true }, "<nil> <nil>"},
		"rebuild beside a store":     {func(p *Plan) { p.Stores, p.Rebuild = p.Stores[2:], true }, "omit --rebuild-mons"},
		"rebuild without that store": {func(p *Plan) { p.Stores, p.Rebuild, p.Skip = p.Stores[2:], true, []string{"mon.c"} }, "<nil> <nil>"},
		"upgraded since":             {func(p *Plan) { p.Stores[0].Release = 20 }, "the backup is too old"},
		"upgraded, with an image":    {func(p *Plan) { p.Stores[0].Release, p.Image = 20, "new" }, "mon a on new0 <nil>"},
	} {
		p := renamedCluster()
		c.change(p)
		store, err := p.ChooseStore()
		expect(t, name, fmt.Sprint(store, " ", err), c.want)
	}

	// One store knows of a mon e, which has the index 4. Another is in use by a running mon d of an unknown cluster.
	p := renamedCluster()
	p.Stores[0].Members = []string{"a", "e"}
	p.Stores[1].FoundStore = wire.FoundStore{ID: "d", InUse: true}
	expect(t, "the last mon", p.MaxMonIndex(), "4")
	expect(t, "alive", p.CheckStopped(), "mon d on new1 is running")
}

// Each case changes renamedCluster, whose Disks[0] to Disks[2] are those of osd.0 to osd.2. want is a part of "[ID@HOST ...]
// ERROR" for the OSDs to start.
func TestOSDs(t *testing.T) {
	withoutOSD2 := func(p *Plan) []reports.Record { return p.Disks[:2] }
	secondDiskOfOSD1 := reports.OnHost(wire.OSD{ID: 1, UUID: "other"}, "new2")
	for name, c := range map[string]struct {
		change func(*Plan)
		want   string
	}{
		"all":             {func(*Plan) {}, "[0@new0 1@new1 2@new2] <nil>"},
		"added since":     {func(p *Plan) { p.Archive.OSDMap.OSDs = p.Archive.OSDMap.OSDs[:1] }, "[0@new0 1@new1 2@new2] <nil>"},
		"missing":         {func(p *Plan) { p.Disks = withoutOSD2(p) }, "no node has osd.2"},
		"booted since":    {func(p *Plan) { p.Disks, p.Archive.OSDMap.OSDs[2].UpFrom = withoutOSD2(p), 0 }, "no node has osd.2"},
		"never deployed":  {func(p *Plan) { p.Disks, p.Archive.OSDMap.OSDs[2] = withoutOSD2(p), osd.OSD{ID: 2, UUID: "x"} }, "[0@new0 1@new1] <nil>"},
		"skipped":         {func(p *Plan) { p.Disks, p.Skip = withoutOSD2(p), []string{"osd.2", "osd.0"} }, "[1@new1] <nil>"},
		"destroyed":       {func(p *Plan) { p.Disks, p.Archive.OSDMap.OSDs[2].State = withoutOSD2(p), []string{"destroyed"} }, "[0@new0 1@new1] <nil>"},
		"another cluster": {func(p *Plan) { p.Disks, p.Archive.FSID = nil, "g" }, "the backup is of another cluster"},
		"twice":           {func(p *Plan) { p.Disks = append(p.Disks, secondDiskOfOSD1) }, "[0@new0 2@new2] <nil>"},
		"twice, rebuild":  {func(p *Plan) { p.Disks, p.Rebuild = append(p.Disks, secondDiskOfOSD1), true }, "osd.1 is both on new1 and on new2"},
		"key in the mons": {func(p *Plan) { p.Disks[1].Encrypted = true }, "[0@new0 1@new1 2@new2] <nil>"},
		"key nowhere":     {func(p *Plan) { p.Disks[1].Encrypted, p.Rebuild = true, true }, "lacks the dm-crypt key of osd.1"},
		"key in the backup": {func(p *Plan) {
			p.Disks[1].Encrypted, p.Rebuild, p.Archive.ConfigKeys = true, true, map[string][]byte{"dm-crypt/osd/u1/luks": {1}}
		}, "[0@new0 1@new1 2@new2] <nil>"},
		"on a PVC": {func(p *Plan) { p.Archive.Objects = objects(t, osdPVC) }, "[0@new0 1@new1 2@new2 root=default host=new2 zone=z] <nil>"},
	} {
		p := renamedCluster()
		c.change(p)
		osds, err := p.OSDs()
		var got []string
		for _, o := range osds {
			got = append(got, fmt.Sprint(o.ID, "@", o.Host))
			if o.Volumes != nil {
				got = append(got, o.Volumes.Location)
			}
		}
		expect(t, name, fmt.Sprint(got, " ", err), c.want)
	}
}

func TestHosts(t *testing.T) {
	p := renamedCluster()

	// Node old0 has kept its name. The disk of old1 is now on another node than its mon store. So only old2 counts as renamed.
	p.Disks[1].Host = "new2"
	p.Disks[0].Host, p.Stores[0].Host = "old0", "old0"
	expect(t, "inferred", p.RenamedHosts(), "map[old2:new2]")

	// The node affinity of a local volume follows the rename.
	p.Archive.Objects = objects(t, osdPVC, `kind: PersistentVolume, metadata: {name: local}, spec: {nodeAffinity: [{key: kubernetes.io/hostname, values: [old2]}]}`)
	expect(t, "a local volume", p.HostsOf("set-0"), "[new2]")

	// --node takes precedence over what the disks show.
	p.Nodes = map[string]string{"old1": "new1", "old2": "x"}
	expect(t, "given", p.RenamedHosts(), "map[old1:new1 old2:x]")
}

// The CRUSH host a has osd.0 and osd.1, and host b has osd.2. Each key lists the present hosts of these three OSDs, and each value
// the renames as [old new].
func TestRenames(t *testing.T) {
	tree := osd.Tree{Nodes: []osd.Node{
		{Name: "default", Type: "root", Children: []int{-2, -3}}, {Name: "a", Type: "host", Children: []int{0, 1}}, {Name: "b", Type: "host", Children: []int{2}},
	}}
	for hosts, want := range map[string]string{
		"a a b":       "[]",
		"x x y":       "[[a x] [b y]]",
		"b b a":       "[[b b-old] [a b] [b-old a]]",
		"b b ":        "[[b b-old] [a b]]", // b is lost, and its name reused
		"x y z":       "[[b z]]",           // a's disks were split up
		"x x x":       "[]",                // two hosts became one, which may hold only one replica
		"a a default": "[]",
	} {
		hostOf := map[int]string{}
		for id, host := range strings.Split(hosts, " ") {
			hostOf[id] = host
		}
		if got := fmt.Sprint(BucketRenames(tree, hostOf)); got != want {
			t.Errorf("%q: want %s, got %s", hosts, want, got)
		}
	}
}

// objects parses objects from the inside of YAML flow mappings. The apiVersion is v1 unless a text has one.
func objects(t *testing.T, texts ...string) (all []*unstructured.Unstructured) {
	for _, text := range texts {
		u := &unstructured.Unstructured{}
		if !strings.Contains(text, "apiVersion") {
			text = "apiVersion: v1, " + text
		}
		if err := yaml.Unmarshal([]byte("{"+strings.Join(strings.Fields(text), " ")+"}"), u); err != nil {
			t.Fatal(text, err)
		}
		all = append(all, u)
	}
	return all
}

const (
	// osdPVC is the data PVC of osd.2 on old2. volume and claim are bound to each other, and bucket to a claim app/data.
	osdPVC = `kind: PersistentVolumeClaim, spec: {volumeName: local}, metadata: {namespace: ns, name: set-0, annotations: {castellan.ceph.io/pvc-record:
		'{"id":2,"uuid":"u2","fsid":"f","template":"t","volumes":{"data":"set-0","host":"old2","location":"root=default host=old2 zone=z"}}'}}`
	volume = `kind: PersistentVolume, metadata: {name: pv, labels: {castellan.ceph.io/retention: 1d}, annotations: {castellan.ceph.io/expires-at: x}},
		spec: {csi: {driver: d, volumeHandle: h}, persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: app, name: data, uid: old-uid}}`
	claim  = `kind: PersistentVolumeClaim, metadata: {namespace: app, name: data, ownerReferences: [{uid: x}]}, spec: {volumeName: pv}`
	bucket = `apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucket, metadata: {name: ob}, spec: {claimRef: {namespace: app, name: data, uid: old-uid}, endpoint: {bucketName: b}},
		status: {phase: Bound}`
	cephCluster = `apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {namespace: ns, name: c, annotations: {castellan.ceph.io/stop: "true"}},
		spec: {cleanupPolicy: {confirmation: yes-really, wipeDevicesFromOtherClusters: true}, storage: {nodes: [{name: old1}, {name: other}]},
			placement: {all: [{key: kubernetes.io/hostname, values: [old0]}, {key: rack, values: [old2]}]}},
		status: {phase: Ready, ceph: {health: HEALTH_OK}, cephx: {admin: 2}, version: {image: old}}`
	snapshots      = `apiVersion: snapshot.storage.k8s.io/v1, metadata: {name: s}, `
	identitySecret = `kind: Secret, metadata: {namespace: ns, name: rook-ceph-mon}, data: {fsid: Zg==}`
)

// Each key is the only object in a backup. Its value lists what the restored object, or the error, must contain, as in expect.
func TestObjects(t *testing.T) {
	for text, want := range map[string][]string{
		volume + ", status: {phase: Bound}":    {"name:data", "Delete", "!retention", "!old-uid", "!expires-at", "!Bound"},
		volume + ", status: {phase: Released}": {"old-uid", "Retain", "!retention", "!expires-at"},
		claim:                                  {"volumeName:pv", "!ownerReferences"},
		osdPVC:                                 {`"host":"new2"`, "host=new2 zone", `"template":"t"`},
		bucket:                                 {"Bound", "old-uid"},
		cephCluster:                            {"fsid:f", "admin:2", "image:old", "name:new1", "name:other", "[new0]", "[old2]", "!yes-really", "!wipe", "!Ready", "!HEALTH", "!stop"},

		`kind: PersistentVolumeClaim, metadata: {namespace: app, name: pending}`: {"!pending"},
		`kind: Secret, metadata: {namespace: kube-system, name: passphrase}`:     {"name:passphrase"},
		`kind: ConfigMap, metadata: {namespace: kube-prometheus, name: bucket}`:  {"name:bucket"},
		`kind: ConfigMap, metadata: {namespace: kube-system, name: aws-auth}`:    {"<nil>", "!aws-auth"},
		`kind: PersistentVolume, spec: {hostPath: {path: /}}`:                    {"not written by Castellan"},
		strings.Replace(cephCluster, "name: c", "name: second", 1):               {"not written by Castellan"},

		`kind: Secret, type: bootstrap.kubernetes.io/token, metadata: {namespace: kube-system, name: t}`: {"not written by Castellan"},

		`apiVersion: ceph.rook.io/v1, kind: CephBlockPool, status: {poolID: 3, phase: Ready, conditions: []},
			metadata: {name: p, deletionTimestamp: "2020-01-01T00:00:00Z", annotations: {rook.io/force-deletion: "true"}}`: {"poolID:3", "!Ready", "!conditions", "!eletion"},

		snapshots + `kind: VolumeSnapshotContent, spec: {source: {volumeHandle: h}, volumeSnapshotRef: {uid: old-uid}}, status: {snapshotHandle: taken}`: {
			"source:map[snapshotHandle:taken]", "!old-uid",
		},
		snapshots + `kind: VolumeSnapshot, status: {boundVolumeSnapshotContentName: c}`: {"source:map[volumeSnapshotContentName:c]"},
		snapshots + `kind: VolumeSnapshot`:                                              {"!VolumeSnapshot"},
	} {
		p := renamedCluster()
		p.Archive.Objects = objects(t, text)
		groups, err := p.Objects()
		got := fmt.Sprint(err)
		for _, o := range slices.Concat(groups...) {
			got += fmt.Sprint(o.Object)
		}
		expect(t, text, got, want...)
	}
}

func TestOrder(t *testing.T) {
	p := renamedCluster()
	p.Archive.Objects = objects(t, `kind: Secret, metadata: {name: s, ownerReferences: [{uid: x}]}`, `apiVersion: storage.k8s.io/v1, kind: StorageClass`,
		claim, volume, bucket, cephCluster, identitySecret, `kind: Namespace`)
	groups, _ := p.Objects()
	var got []string
	for _, o := range slices.Concat(groups...) {
		got = append(got, o.GetKind())
	}
	expect(t, "order", got, "[Namespace Secret CephCluster PersistentVolume ObjectBucket PersistentVolumeClaim StorageClass Secret]")
}

// Each key is a live object, and its value a part of the conflict with the backup's objects, or "<nil>" for no conflict.
func TestConflicts(t *testing.T) {
	edited := func(text, from, to string) string { return strings.Replace(text, from, to, 1) }
	saved := objects(t, volume, claim, bucket, identitySecret)
	for live, message := range map[string]string{
		volume: "<nil>", claim: "<nil>", bucket: "<nil>", identitySecret: "<nil>",

		edited(claim, "volumeName: pv", ""):                                                  "<nil>",
		edited(claim, "volumeName: pv", "volumeName: empty"):                                 "app/data exists with another volume, empty",
		edited(claim, "name: data", `name: data, deletionTimestamp: "2020-01-01T00:00:00Z"`): "is being deleted",
		edited(volume, "volumeHandle: h", "volumeHandle: i"):                                 "exists for another volume",
		edited(volume, "name: data", "name: other"):                                          "is reserved for another PVC",
		edited(volume, "name: pv", "name: twin"):                                             "twin already has the volume",
		edited(volume, "namespace: app", "namespace: other"):                                 "is reserved for another PVC",
		edited(volume, "namespace: app, name: data, uid: old-uid", ""):                       "<nil>",
		volume + ", status: {phase: Released}":                                               "<nil>",
		edited(bucket, "name: data", "name: other"):                                          "<nil>",
		edited(bucket, "name: ob", `name: ob, deletionTimestamp: "2020-01-01T00:00:00Z"`):    "is being deleted: the restore needs its name, so save what it holds",
		`kind: Secret, metadata: {name: unrelated}`:                                          "<nil>",
		edited(bucket, "bucketName: b", "bucketName: empty"):                                 "exists for another bucket",
		edited(identitySecret, "Zg==", "Zw=="):                                               "belongs to another Ceph cluster",
	} {
		expect(t, live, errors.Join(slices.Collect(maps.Values(Conflicts(saved, objects(t, live))))...), message)
	}
}

// The backup has a PVC and two PersistentVolumes with one handle. blocked lists those that a live object keeps from being created.
func TestConflictsBetweenVolumesAndClaims(t *testing.T) {
	want := objects(t, volume, claim, strings.Replace(volume, "name: pv", "name: shared", 1))
	blocked := func(live string) []string { return slices.Sorted(maps.Keys(Conflicts(want, objects(t, live)))) }
	expect(t, "a PVC that is being deleted", blocked(strings.Replace(claim, "name: data", `name: data, deletionTimestamp: "2020-01-01T00:00:00Z"`, 1)), "PersistentVolume pv")
	expect(t, "another volume of that name", blocked(strings.Replace(volume, "volumeHandle: h", "volumeHandle: i", 1)), "PersistentVolumeClaim app/data")
	expect(t, "two saved volumes with one handle", blocked(volume), "[]")
}

// The live object is the saved one with the text from replaced by to. "map[]" stands for no conflict.
func TestConflictsOfSingleObjects(t *testing.T) {
	unbound := strings.NewReplacer(", uid: old-uid", "")
	for _, c := range []struct{ saved, from, to, want string }{
		{saved: unbound.Replace(volume) + ", status: {phase: Bound}", from: "Bound", to: "Available", want: "map[]"},
		{saved: unbound.Replace(volume) + ", status: {phase: Bound}", from: "Bound", to: "Released", want: "has been deleted: the restore needs its name, so set its reclaim policy to Retain"},
		{saved: unbound.Replace(bucket), from: "Bound", to: "Released", want: "map[]"},
		{saved: volume, from: "volumeHandle: h", to: "volumeHandle: i", want: "!PersistentVolumeClaim"},
		{saved: strings.Replace(identitySecret, "rook-ceph-mon", "other", 1), from: "Zg==", to: "Zw==", want: "map[]"},
		{saved: strings.Replace(identitySecret, "Secret", "ConfigMap", 1), from: "Zg==", to: "Zw==", want: "map[]"},
	} {
		live := strings.Replace(c.saved, c.from, c.to, 1)
		expect(t, live, Conflicts(objects(t, c.saved), objects(t, live)), c.want)
	}
}

// Each key is a saved object, and its value says whether an abort may delete the live one. That is equal to the saved one, except
// that an "outdated" key has been rotated since.
func TestAbortRemovesOnlyWhatTheBackupCanRecreate(t *testing.T) {
	const owned = `metadata: {namespace: ns, name: x, labels: {castellan.ceph.io/owned: "true"}}, `
	const key = `kind: Secret, metadata: {namespace: ns, name: rook-ceph-osd-encryption-key-x}, `
	for saved, want := range map[string]bool{
		owned + `kind: Secret`:                                       true,
		owned + `kind: PersistentVolumeClaim`:                        false,
		owned + `kind: CephBlockPool, apiVersion: ceph.rook.io/v1`:   true,
		owned + `kind: CephCOSIDriver, apiVersion: ceph.rook.io/v1`:  false,
		owned + `kind: Driver, apiVersion: csi.ceph.io/v1`:           false,
		key + `data: {key: same}`:                                    true,
		key + `data: {key: outdated}`:                                false,
		`kind: Secret, metadata: {namespace: ns, name: of-the-user}`: false,
		strings.Replace(key, "ns", "other", 1):                       false,
	} {
		inBackup := objects(t, saved)[0]
		live := objects(t, strings.Replace(saved, "outdated", "rotated", 1))[0]
		expect(t, saved, renamedCluster().Removable(inBackup, live), fmt.Sprint(want))
	}
}

// A volume or bucket was bound to the claim with the UID old-uid. If the backup has that claim, the UID is removed, so that the
// restored claim binds. If the backup has a later claim of the same name, the UID stays, and the data is retained.
func TestOnlyTheSavedClaimIsBound(t *testing.T) {
	for kind, volumeOrBucket := range map[string]string{pvcKind: volume, bucketClaimKind: bucket} {
		for uid, want := range map[string][]string{"old-uid": {"!old-uid"}, "later": {"old-uid", "!Delete"}} {
			p := renamedCluster()
			p.Archive.Objects = objects(t, volumeOrBucket, "kind: "+kind+", metadata: {namespace: app, name: data, uid: "+uid+"}")
			groups, _ := p.Objects()
			expect(t, kind+" "+uid, groups[volumeWave][0], want...)
		}
	}
}

// The pools in Ceph have at least 3 replicas, a min_size of 2, and a rule that spreads them over zones. Each case is a resource x
// from the backup, with the edits that keep the operator from lowering any of that.
func TestKeepRedundancy(t *testing.T) {
	var state pools.State
	state.Root = "default"
	state.Crush.Rules = []crush.Rule{{Name: "zones", Type: crush.TypeReplicated, Steps: []crush.Step{
		{Op: "take", ItemName: "default"}, {Op: "chooseleaf_firstn", Type: "zone"}, {Op: "emit"},
	}}}
	state.Pools = map[string]pool.Detail{}
	for name, size := range map[string]int{"x": 3, "x-data1": 3, "x.rgw.control": 4, "x.rgw.meta": 3, "x.rgw.buckets.data": 3} {
		state.Pools[name] = pool.Detail{Name: name, Size: size, MinSize: 2}
	}
	const twoReplicas = "{replicated: {size: 2}}"
	for _, c := range []struct{ kind, spec, wantEdits string }{
		{kind: "CephBlockPool", spec: twoReplicas, wantEdits: "[spec.replicated.size: 3]"},
		{kind: "CephBlockPool", spec: "{replicated: {size: 4}}", wantEdits: "[]"},
		{kind: "CephBlockPool", spec: "{replicated: {size: 3}, parameters: {min_size: 1}}", wantEdits: "[spec.parameters.min_size: 2]"},
		{kind: "CephBlockPool", spec: "{replicated: {size: 3}, parameters: {crush_rule: hosts}}", wantEdits: "[spec.parameters.crush_rule: zones]"},
		{kind: "CephBlockPool", spec: "{replicated: {size: 3}, failureDomain: host, enableCrushUpdates: true}", wantEdits: "[spec.enableCrushUpdates: false]"},
		{kind: "CephBlockPool", spec: "{replicated: {size: 3}, failureDomain: zone, enableCrushUpdates: true}", wantEdits: "[]"},
		{kind: "CephFilesystem", spec: "{dataPools: [" + twoReplicas + ", " + twoReplicas + "]}", wantEdits: "[spec.dataPools[1].replicated.size: 3]"},
		{kind: "CephObjectStore", spec: "{metadataPool: " + twoReplicas + "}", wantEdits: "spec.metadataPool.replicated.size: 4"},
		{kind: "CephObjectZone", spec: "{dataPool: " + twoReplicas + "}", wantEdits: "[spec.dataPool.replicated.size: 3]"},
	} {
		o := objects(t, "apiVersion: ceph.rook.io/v1, metadata: {name: x}, kind: "+c.kind+", spec: "+c.spec)[0]

		// A second call finds nothing left to edit.
		for _, want := range []string{c.wantEdits, "[]"} {
			edits, err := KeepRedundancy(o, state)
			expect(t, c.kind+" "+c.spec, fmt.Sprint(edits, err), want, "<nil>")
		}
	}
}
