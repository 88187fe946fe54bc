package migrate

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	nodespec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// cephChanges are the only commands with which adoption may change Ceph. The key is a part of the command, and the value is the text
// with which docs/reference/migration.md explains it.
var cephChanges = map[string]string{
	"client.bootstrap-osd":                                  "`client.bootstrap-osd` is created",
	"client.crash":                                          "`client.crash` may",
	"client.nvmeof.":                                        "NVMe-oF gateway gets a user",
	"name=mgr/dashboard/RGW_API_":                           "`RGW_API_ACCESS_KEY`",
	"name=osd_mon_shutdown_timeout":                         "`osd_mon_shutdown_timeout` becomes 20",
	"name=osd_fast_shutdown_timeout":                        "`osd_fast_shutdown_timeout` 0",
	"name=rbd_mirroring_delete_delay":                       "`rbd_mirroring_delete_delay` is set",
	"config-key set key=castellan/":                         "under `castellan/`",
	"val=true var=nodelete":                                 "Pools get the `nodelete` flag",
	"pin group_name=csi pin_setting=1 pin_type=distributed": "pinning is set again, to the same value",
}

// adopt starts the operator and checks that it replaces only the mgrs, and the CSI pods that Rook runs itself.
// It also checks that nothing changes for clients, that Ceph gets only cephChanges, and that every other workload is marked as
// adopted.
func (f *fixture) adopt() {
	f.T.Helper()
	workloads := f.workloads()
	view := f.clientView()
	restarts := "mgr-a mgr-b"
	if f.has(oldNodePlugin()) {
		restarts = "csi-cephfsplugin csi-cephfsplugin-provisioner csi-rbdplugin csi-rbdplugin-provisioner mgr-a mgr-b " +
			"rook-ceph.cephfs.csi.ceph.com-ctrlplugin rook-ceph.cephfs.csi.ceph.com-nodeplugin " + rbdDriver + "-ctrlplugin " + rbdDriver + "-nodeplugin"
		delete(view, "ConfigMap rook-ceph/rook-ceph-csi-config csi-cluster-config-json") // see TestOldAndNewPodsFollowTheMons
	}

	f.ceph.takeChanges()
	f.reconcile()

	f.expectReady()
	f.equal("restarted", restarts, f.restarted(workloads))
	now := f.clientView()
	for name, was := range view {
		f.equal(name, was, now[name])
	}

	for _, change := range f.ceph.takeChanges() {
		if strings.HasPrefix(change, "mgr fail") {
			continue // part of the restart
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(cephChanges)), func(allowed string) bool { return strings.Contains(change, allowed) }) {
			f.T.Errorf("adoption has run %s, want only the commands in cephChanges", change)
		}
	}

	for _, kind := range []kit.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}} {
		for _, obj := range f.list(kind) {
			kept := workloads[obj.GetName()] != "" && obj.GetLabels()["app"] != "rook-ceph-mgr"
			if kept && obj.GetAnnotations()[names.AdoptedAnnotation] == "" {
				f.T.Errorf("%s was not adopted", kit.Name(obj))
			}
		}
	}
}

// expectCastellanPods checks the Deployments of daemons whose names begin with prefix. Their pod templates must have nothing of
// Rook's, and must contain text, such as an image or an argument.
func (f *fixture) expectCastellanPods(prefix, text string) {
	f.T.Helper()
	for _, d := range f.list(&appsv1.Deployment{}) {
		if d.Labels["app"] == "rook-ceph-nvmeof" {
			continue // it does not run Ceph's image
		}
		pod := d.Spec.Template.String()
		selected := d.Labels["rook_cluster"] != "" && strings.HasPrefix(d.Name, prefix)
		isRooks := strings.Contains(pod, rook.InitContainer) || strings.Contains(pod, "rook/ceph:")
		if selected && (isRooks || !strings.Contains(pod, text)) {
			f.T.Errorf("%s was not replaced by Castellan's pod with %s", d.Name, text)
		}
	}
}

// A Rook cluster with a resource of every kind is adopted and then upgraded. After each step, Rook could still take it back.
func TestAdoptEveryKind(t *testing.T) {
	f := withEveryKind(t)
	for _, kind := range child.Kinds() {
		if len(f.list(kind)) == 0 {
			t.Errorf("package rook creates no %s", kit.KindOf(kind))
		}
	}

	before := must(config.New(f.ceph).Dump(t.Context()))
	f.adopt()
	options := must(config.New(f.ceph).Dump(t.Context()))
	before = append(before, config.Option{Section: "global", Name: "rbd_mirroring_delete_delay", Value: "86400"}) // for the CephRBDMirror
	f.expectSameOptions(before, options)
	f.expectRookCanRead()

	crash := nodespec.CrashUser()
	f.equal("caps of the crash key", crash.Caps, must(auth.New(f.ceph).Get(t.Context(), crash.Entity)).Caps)

	t.Run("then upgrade", func(t *testing.T) {
		testlevel.Slow(t)
		f.T = t
		f.patch(cluster(), `spec: {cephVersion: {image: "`+newImage+`"}}`)
		f.reconcile()
		f.expectReady()
		f.expectCastellanPods("rook-ceph-", newImage)
		f.expectRookCanRead()
		f.now = f.now.Add(time.Minute) // the rollout's paxos_propose_interval outlasts it by 30 s
		f.reconcile()
		want := optionValues(options)
		want["global mon_target_pg_per_osd"] = "250" // or the new release's autoscaler would let no pool grow
		f.equal("settings in the mons' database", want, optionValues(must(config.New(f.ceph).Dump(t.Context()))))
	})
}

// An edit that Rook has missed restarts the daemons that it concerns, and no others.
func TestEditBetweenOperators(t *testing.T) {
	for spec, want := range map[string]string{
		`resources: {osd: {limits: {memory: 6Gi}}}`:                        "mgr-a mgr-b osd-0 osd-1 osd-2",
		`priorityClassNames: {mgr: high}, annotations: {mon: {team: red}}`: "mgr-a mgr-b mon-a mon-b mon-c",
	} {
		f := newFixture(t)
		f.Manager = "restored-from-backup"
		f.Core("sdb")
		before := f.workloads()
		f.patch(cluster(), "spec: {"+spec+"}")
		f.reconcile()
		f.equal(spec, want, f.restarted(before))
		for name := range strings.FieldsSeq(want) {
			f.expectCastellanPods("rook-ceph-"+name, oldImage)
		}
	}
}

// An upgrade that Rook has left unfinished continues only when the user says so.
func TestMixedVersionsAtAdoption(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")

	// Rook has upgraded only mon a.
	f.patch(cluster(), `spec: {cephVersion: {image: "`+newImage+`"}}`)
	f.patch(cluster(), `status: {version: {image: "`+newImage+`", version: 20.2.5-0}}`)
	mon := f.get(daemon("mon-a"))
	mon.Labels[names.CephVersionLabel] = "20.2.5-0"
	mon.Spec.Template.Spec.Containers[0].Image = newImage
	f.check(f.Client.Update(t.Context(), mon))

	before := f.workloads()
	f.reconcile()
	f.equal("restarts", "", f.restarted(before))
	if c := statustest.Find(f.get(cluster()), names.ComponentMon); !strings.Contains(c.Message, "mixed Ceph versions, 20.2.4 and 20.2.5") {
		t.Errorf("status.components.mon = %+v, want it to name both versions", c)
	}

	// The user lets the upgrade continue.
	f.patch(cluster(), `metadata: {annotations: {`+names.PauseRolloutAnnotation+`: "false"}}`)
	f.reconcile()
	f.expectReady()
	f.expectCastellanPods("rook-ceph-osd", newImage)
}

// An OSD is managed before its node is scanned. Neither the scan, a renamed disk nor a new topology
// label then restarts or moves it.
func TestOSDWithoutScan(t *testing.T) {
	f := newFixture(t)
	disk := f.Sim.AddDisk("node3", "sdc")
	f.Sim.AddDisk("node1", "sdc")
	f.Sim.AddDisk("node2", "sdc")
	f.Core("sdb", "sdc")

	// node3, which has osd.4 and osd.5, gets a zone and leaves the spec, so it is not scanned.
	f.patch(&corev1.Node{Name: "node3"}, `metadata: {labels: {topology.kubernetes.io/zone: new}}`)
	f.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2}]}}`)
	f.adopt()
	f.equal("record", "", f.get(daemon("osd-5")).Annotations[names.OSDRecordAnnotation])

	// node3 returns to the spec, and the disk of osd.5 has another name.
	before := f.workloads()
	disk.Name = "sdx"
	disk.Path = "/dev/sdx"
	f.patch(cluster(), `spec: {storage: {nodes: [{name: node1}, {name: node2}, {name: node3}]}}`)
	f.patch(daemon("osd-4"), `metadata: {annotations: {`+names.AdoptedAnnotation+`: null}}`) // asks for Castellan's pod
	f.reconcile()
	f.equal("restarted", "osd-4", f.restarted(before))
	f.expectCastellanPods("rook-ceph-osd-4", "--crush-location=root=default host=node3 --")
	if record := f.get(daemon("osd-5")).Annotations[names.OSDRecordAnnotation]; !strings.Contains(record, "/dev/sdx") {
		t.Errorf("the record of osd.5 after the scan is %s, want it to have /dev/sdx", record)
	}
}
