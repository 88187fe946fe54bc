package migrate

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// origin has the versions of Rook and Ceph that a cluster runs. bornLongAgo adds what upgrades have left alone since Rook 1.2.
type origin struct {
	rook, ceph  string
	bornLongAgo bool
}

// ofRelease returns a running installation with two OSDs on each node.
func ofRelease(t *testing.T, o origin) *fixture {
	f := newFixtureOn(t, nil, o.ceph)
	f.Release = o.rook
	f.BornLongAgo = o.bornLongAgo
	if f.Before(19) {
		f.Cluster.Spec.Security = cephv1.ClusterSecuritySpec{}
		f.Cluster.Spec.HealthCheck.MuteHealthWarning = nil
	}
	f.check(yaml.Unmarshal([]byte("osd-ssd: {limits: {memory: 8Gi}}"), &f.Cluster.Spec.Resources))
	f.OSDResources = f.Cluster.Spec.Resources["osd-ssd"]
	for _, node := range f.Cluster.Spec.Storage.Nodes {
		f.Sim.AddDisk(node.Name, "sdc")
	}

	f.install("common", "operator")
	f.Accounts()
	f.Core("sdb", "sdc")
	f.Block()
	f.File()
	f.Object()
	f.S3()
	f.NFS()
	f.Mirrors()
	if !f.Before(19) {
		f.NVMeOF()
	}

	// Before 1.17, adding the finalizer rewrites a pool's spec after Rook has noted the generation.
	if f.Before(17) {
		f.patch(&cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}, `spec: {erasureCoded: {codingChunks: 0, dataChunks: 0}, quotas: {}, crushRoot: default}`)
	}
	f.Settle()
	return f
}

// A cluster of each release is adopted, and must then get through everyday operations without Rook's RBAC: a restart of all pods, a
// drain of each node, and the replacement of a disk.
func TestAdoptReleases(t *testing.T) {
	for name, o := range map[string]origin{
		"1.14":          {rook: "v1.14.12", ceph: "18.2.7"},
		"1.17":          {rook: "v1.17.9", ceph: "18.2.7"},
		"1.19":          {rook: "v1.19.9", ceph: "20.2.4"},
		"1.20":          {rook: "v1.20.6", ceph: "20.2.4"},
		"born long ago": {rook: "v1.16.9", ceph: "18.2.7", bornLongAgo: true},
	} {
		t.Run(name, func(t *testing.T) {
			if !o.bornLongAgo {
				testlevel.Slow(t)
			}
			f := ofRelease(t, o)
			f.allCSI = true
			f.writeCSI = true
			f.CSI()
			f.expectPodsRun()
			if r := f.report(); !r.Ready {
				t.Fatalf("want the check to pass:\n%s", r)
			}

			kept := f.keptCSIAccounts()
			f.replaceRBAC()
			for _, manifest := range kept {
				f.create(manifest)
			}
			f.adopt()
			f.expectTakenOver()
			f.expectCastellanPods("rook-ceph-mgr", f.Cluster.Spec.CephVersion.Image)

			f.restartPods()
			f.reconcile()
			f.expectPodsRun()
			for _, node := range f.Cluster.Spec.Storage.Nodes {
				f.drain(node.Name)
			}
			f.replaceOSD()

			// Removing the annotation asks for Castellan's pod.
			f.patch(daemon("osd-2"), `metadata: {annotations: {`+names.AdoptedAnnotation+`: null}}`)
			f.reconcile()
			f.expectCastellanPods("rook-ceph-osd-2", f.Cluster.Spec.CephVersion.Image)
			f.equal("resources of osd.2", f.OSDResources, f.get(daemon("osd-2")).Spec.Template.Spec.Containers[0].Resources)
			f.get(daemon("mds-myfs-b"))
			f.expectPodsRun()
			f.expectReady()
		})
	}
}

// replaceRBAC does what the upgrade of the chart does to the namespace's ServiceAccounts and Roles. From then on, a
// new pod that lacks anything does not become ready.
func (f *fixture) replaceRBAC() {
	for kind, obj := range map[string]client.Object{"ServiceAccount": &corev1.ServiceAccount{}, "Role": &rbacv1.Role{}, "RoleBinding": &rbacv1.RoleBinding{}} {
		for _, old := range f.list(obj) {
			f.check(f.Client.Delete(f.T.Context(), old))
		}
		for doc := range strings.SplitSeq(string(must(os.ReadFile("../../deploy/common.yaml"))), "\n---\n") {
			if strings.Contains(doc, "\nkind: "+kind+"\n") {
				f.create(doc)
			}
		}
	}

	f.Sim.ContainerFails = func(d *appsv1.Deployment) bool { return f.Lacks(&d.Spec.Template.Spec) != "" }
}

func (f *fixture) expectPodsRun() {
	f.T.Helper()
	for _, d := range f.list(&appsv1.Deployment{}) {
		if lacks := f.Lacks(&d.Spec.Template.Spec); lacks != "" || !kube.RolledOut(d) {
			f.T.Fatalf("%s has %d ready pods and lacks %q, want it to run and be able to start", d.Name, d.Status.ReadyReplicas, lacks)
		}
	}

	for _, d := range f.list(&appsv1.DaemonSet{}) {
		f.equal("what "+d.Name+" lacks", "", f.Lacks(&d.Spec.Template.Spec))
	}
}

// restartPods replaces all pods at once, without an operator.
func (f *fixture) restartPods() {
	for _, pod := range f.list(&corev1.Pod{}) {
		f.check(f.Client.Delete(f.T.Context(), pod))
	}

	f.Settle()
}

// reconcileUntil lets up to ten minutes pass.
func (f *fixture) reconcileUntil(what string, done func() bool) {
	f.T.Helper()
	for range 10 {
		if done() {
			return
		}
		f.now = f.now.Add(time.Minute)
		f.reconcile()
	}

	f.T.Fatalf("want %s; the cluster's status is:\n%s", what, must(yaml.Marshal(f.get(cluster()).Status)))
}

// drain evicts the daemons of a node as the PodDisruptionBudgets allow, and then uncordons it.
func (f *fixture) drain(name string) {
	f.T.Helper()
	node := &corev1.Node{Name: name}
	f.patch(node, `spec: {unschedulable: true}`)
	f.reconcileUntil(name+" to be drained", func() bool {
		must(f.Sim.Evict(f.T.Context(), name))
		return !slices.ContainsFunc(f.list(&corev1.Pod{}), func(p *corev1.Pod) bool {
			return p.Spec.NodeName == name && p.Labels["ceph_daemon_type"] != ""
		})
	})
	f.patch(node, `spec: {unschedulable: false}`)
	f.reconcile()
	f.expectPodsRun()
}

// replaceOSD swaps the disk of osd.0.
func (f *fixture) replaceOSD() {
	f.T.Helper()
	uuid := func() string { return must(osd.New(f.ceph).Dump(f.T.Context())).OSDs[0].UUID }
	node, disk := f.Sim.DiskOfOSD(uuid())
	f.patch(daemon("osd-0"), `metadata: {annotations: {osd.rook.io/replace: yes-really-replace-osd-0}}`)
	f.reconcileUntil("osd.0 to be ready for the swap", func() bool {
		return f.get(daemon("osd-0")).Annotations["osd.rook.io/replace-ready-for-swap"] != ""
	})
	f.Sim.Pull(node, disk.Name)
	blank := f.Sim.AddDisk(node, disk.Name)
	f.reconcileUntil("osd.0 to run on the new disk", func() bool {
		_, now := f.Sim.DiskOfOSD(uuid())
		return now == blank && slices.Contains(f.ceph.RunningOSDs(), 0)
	})
	f.expectCastellanPods("rook-ceph-osd-0", uuid())
}

// If the switch is interrupted and the pods restart, no mgr pod is ready when Castellan starts.
func TestMgrsAreReplacedStandbyFirst(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		f := newFixture(t)
		f.Accounts()
		f.Core("sdb")
		f.replaceRBAC()
		if interrupted {
			f.restartPods()
			f.equal("ready pods of mgr a", int32(0), f.get(daemon("mgr-a")).Status.ReadyReplicas)
		}
		f.equal("active mgr", "a", must(mgr.New(f.ceph).Stat(t.Context())).Active)
		f.adopt()
		f.expectPodsRun()
		f.equal("active mgr after one failover", "b", must(mgr.New(f.ceph).Stat(t.Context())).Active)
	}
}

// Rook 1.18 runs a standby MDS that the spec does not mention. Adoption keeps it until standbyCount says otherwise.
func TestImpliedStandbysStayUntilTheSpecCountsThem(t *testing.T) {
	f := newFixture(t)
	f.Release = "v1.18.8"
	f.Core("sdb")
	f.File()
	f.adopt()
	before := f.workloads()
	f.patch(&cephv1.CephFilesystem{ObjectMeta: meta("myfs")}, `spec: {metadataServer: {standbyCount: 0}}`)
	f.reconcile()
	f.equal("removed", "mds-myfs-b", f.restarted(before))
}

// Each case changes the versions in a copy of a cluster of Rook 1.16.
func TestCheckReleases(t *testing.T) {
	f := ofRelease(t, origin{rook: "v1.16.9", ceph: "18.2.7"})
	f.equal("deleteUnusedCrushRules", false, f.installation().Values()["deleteUnusedCrushRules"])
	image := func(image string) {
		f.patch(daemon("operator"), `spec: {template: {spec: {containers: [{name: o, image: "`+image+`", args: [ceph, operator]}]}}}`)
	}

	// label sets a label on the Deployments whose names begin with "rook-ceph-" and prefix.
	label := func(prefix, label string) {
		for _, d := range f.list(&appsv1.Deployment{}) {
			if strings.HasPrefix(d.Name, "rook-ceph-"+prefix) {
				f.patch(d, `metadata: {labels: {`+label+`}}`)
			}
		}
	}

	kubelet := func(node, version string) {
		f.patch(&corev1.Node{Name: node}, `status: {nodeInfo: {kubeletVersion: `+version+`}}`)
	}

	// Without a tag, only the daemons' labels show Rook's version.
	image("rook/ceph@sha256:1234")
	for name, c := range map[string]struct {
		change func()
		// blocked is whether the check fails.
		blocked bool
		// standsBy is whether the operator, if it were started anyway, would leave the cluster to Rook.
		standsBy bool
		// want is a part of the check's output.
		want string
	}{
		"too old": {change: func() { label("", "rook-version: v1.13.10") }, blocked: true, standsBy: true, want: "upgrade to Rook 1.14 first"},
		"too new": {change: func() { label("", "rook-version: v1.22.0") }, blocked: true, standsBy: true, want: "use a newer Castellan"},
		"a pool is two generations behind": {
			change: func() {
				f.patch(&cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}, `spec: {deviceClass: ssd}`)
			},
			blocked: true,
			want:    "has not finished applying generation 3",
		},
		"newest": {change: func() {
			label("", "rook-version: v1.21.0")
			f.patch(&cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}, `status: {observedGeneration: 2}`)
		}},
		"unknown":            {change: func() { label("", "rook-version: 0.0.0") }, want: "Rook 1.14 to 1.21"},
		"a mirror's own tag": {change: func() { image("mirror:5000/storage:v1.2.3") }},
		"upgrade not begun":  {change: func() { image("rook/ceph:v1.17.0") }, blocked: true, want: "let Rook finish its upgrade"},
		"upgrade half done":  {change: func() { label("mon", "rook-version: v1.17.0") }, blocked: true, want: "from 1.16 to 1.17"},
		"a dead daemon stayed behind": {change: func() {
			label("mon-c", "rook-version: v1.9.0")
			f.patch(daemon("mon-c"), `status: {readyReplicas: 0}`)
		}},
		"all mons stayed behind": {
			change: func() {
				label("mon", "rook-version: v1.9.0")
				for _, id := range []string{"a", "b", "c"} {
					f.patch(daemon("mon-"+id), `status: {readyReplicas: 0}`)
				}
			},
			blocked:  true,
			standsBy: true,
			want:     "Rook 1.9 is too old",
		},
		"Ceph 17": {
			change: func() {
				label("", "ceph-version: 17.2.7-0")
				f.patch(cluster(), `status: {version: {version: 17.2.7-0}}`)
			},
			blocked:  true,
			standsBy: true,
			want:     "have Rook upgrade it",
		},
		"old Kubernetes": {change: func() { kubelet("node1", "v1.31.4+k3s1") }, blocked: true, want: "upgrade to 1.32"},
		"one old node": {change: func() {
			kubelet("node1", "v1.31.4")
			kubelet("node2", "v1.32.0")
		}},
		"old strategy": {change: func() { f.patch(daemon("operator"), `spec: {strategy: {type: RollingUpdate}}`) }, want: `"rollingUpdate":null`},
		"old claim":    {change: func() {}, want: "spec.additionalConfig.bucketMaxSize"},
	} {
		f.useFreshCopy()
		c.change()
		if r := f.report(); r.Ready == c.blocked || !strings.Contains(r.String(), c.want) {
			t.Errorf("%s: want blocked=%t and %q:\n%s", name, c.blocked, c.want, r)
		}
		f.equal(name+": the operator stands by", c.standsBy, must(former.Unadoptable(t.Context(), f.Client, ns)) != "")
	}
}
