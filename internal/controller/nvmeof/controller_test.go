package nvmeof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

type gateway = cephv1.CephNVMeOFGateway

// The names of the gateways of newGateway, which has the first two.
const (
	gatewayA = "rook-ceph-nvmeof-gw-a"
	gatewayB = "rook-ceph-nvmeof-gw-b"
	gatewayC = "rook-ceph-nvmeof-gw-c"
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func newGateway() *gateway {
	return &gateway{ObjectMeta: named("gw"), Spec: cephv1.NVMeOFGatewaySpec{Group: "g", Instances: 2}}
}

// newFixture is a cluster that has the gateways' pool, and runs the pods of Deployments.
func newFixture(t testing.TB) *ct.Fixture {
	f := ct.New(t, Define).RunDeployments()
	if err := errors.Join(
		ceph.Discard(f.Ceph.Mon(t.Context(), ceph.Cmd("mon set", "name", "auth_allowed_ciphers", "value", "aes,aes256k"))),
		ceph.Discard(f.Ceph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", cephv1.NVMeOFPoolName, "pg_num", 1, "yes_i_really_mean_it", true))),
	); err != nil {
		t.Fatal(err)
	}
	f.Ceph.Tick(2)
	return f
}

func edit(change func(*cephv1.NVMeOFGatewaySpec)) kittest.Act {
	return ct.Edit(newGateway(), func(gw *gateway) { change(&gw.Spec) })
}

func setImage(image string) kittest.Act {
	return edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Image = image })
}

func expect(reason string, words ...string) kittest.Act {
	return ct.Expect(newGateway(), "Ready", reason, words...)
}

func ready() kittest.Act { return expect(kit.ReasonSucceeded) }

// beacon makes the named gateways report g to the mons.
func beacon(g cephtest.NVMeGateway, names ...string) kittest.Act {
	return kittest.Act{Name: fmt.Sprint("beacon ", names, g), Do: func(_ context.Context, w *kittest.World) error {
		for _, name := range names {
			ct.Of(w).Ceph.NVMeBeacon(name, g)
		}
		return nil
	}}
}

// become makes the named gateways report a state to the mons.
func become(state string, names ...string) kittest.Act {
	return beacon(cephtest.NVMeGateway{State: state}, names...)
}

// only verifies that exactly these gateways are registered and have a user or any object.
func only(names ...string) kittest.Act {
	return kittest.Act{Name: fmt.Sprint("only ", names), ReadOnly: true, Do: func(ctx context.Context, w *kittest.World) error {
		group, err := groupOf(newGateway()).Show(ctx, ct.Of(w).Ceph)
		everything, digestErr := w.Digest(ctx)
		for _, name := range []string{gatewayA, gatewayB, gatewayC} {
			if want := slices.Contains(names, name); group.Registered(name) != want || strings.Contains(everything, name) != want {
				return fmt.Errorf("%s is %q in Ceph, and mentioned %d times, want it to exist: %t", name, group.State(name), strings.Count(everything, name), want)
			}
		}
		return cmp.Or(err, digestErr)
	}}
}

// configured expects all words in one key of a gateway's ConfigMap.
func configured(name, key string, words ...string) kittest.Act {
	return ct.Verify(&corev1.ConfigMap{ObjectMeta: named(name + "-config")}, func(cm *corev1.ConfigMap) error {
		for _, word := range words {
			if !strings.Contains(cm.Data[key], word) {
				return fmt.Errorf("no %q in:\n%s", word, cm.Data[key])
			}
		}
		return nil
	})
}

// exposes expects a Service to have exactly these ports, each forwarded to the same number.
func exposes(name string, want ...int32) kittest.Act {
	return ct.Verify(&corev1.Service{ObjectMeta: named(name)}, func(s *corev1.Service) error {
		if !slices.EqualFunc(s.Spec.Ports, want, func(p corev1.ServicePort, n int32) bool { return p.Port == n && p.TargetPort.IntVal == n }) {
			return fmt.Errorf("ports = %v, want %v", s.Spec.Ports, want)
		}
		return nil
	})
}

// invariants checks that every pod's gateway is registered and has a user, and that at most one gateway restarts.
func invariants(ctx context.Context, f *ct.Fixture) error {
	pods, deployments := &corev1.PodList{}, &appsv1.DeploymentList{}
	group, err := groupOf(newGateway()).Show(ctx, f.Ceph)
	err = cmp.Or(err, f.Client.List(ctx, pods), f.Client.List(ctx, deployments))
	for _, pod := range pods.Items {
		if name := pod.Spec.Hostname; !group.Registered(name) || f.Ceph.Key("client.nvmeof."+name) == "" {
			return fmt.Errorf("%s runs without a registration or user", name)
		}
	}

	notRestarting := func(d appsv1.Deployment) bool {
		return d.Generation == 1 || kube.RolledOut(&d) || d.Annotations["castellan.ceph.io/rollout-stopped-at"] == ""
	}
	if n := len(slices.DeleteFunc(deployments.Items, notRestarting)); n > 1 {
		return fmt.Errorf("%d gateways restart at once, want at most one", n)
	}
	return err
}

// Gateways are created, get other ports and external Services, are scaled down and up, and are deleted, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World {
			f := newFixture(t)
			f.World.Check = func(ctx context.Context, _ kit.Effect) error { return invariants(ctx, f) }
			return f.World
		},
		Acts: []kittest.Act{
			ct.Create(newGateway()),
			ready(),
			only(gatewayA, gatewayB),
			ct.Runs(gatewayB, "nvmeof:1.7"),
			configured(gatewayB, configKey, "\nname = "+gatewayB+"\n", "\ngroup = g\n", "\nid = nvmeof."+gatewayB+"\n", "\npool = .nvmeof\n"),

			edit(func(s *cephv1.NVMeOFGatewaySpec) {
				s.Ports, s.ExternalServiceType = &cephv1.NVMeOFGatewayPorts{IOPort: 4421, GatewayPort: 5600, DiscoveryPort: 8010}, corev1.ServiceTypeLoadBalancer
			}),
			ready(),
			configured(gatewayB, configKey, "port = 5600", "port = 8010"),
			ct.Runs(gatewayB, "5600"),
			exposes(gatewayB, 4421, 8010, 5600, 5599),
			exposes(gatewayB+"-external", 4421, 8010),

			edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Instances, s.ExternalServiceType = 1, "" }),
			ready(),
			only(gatewayA),
			ct.Gone(&corev1.Service{ObjectMeta: named(gatewayA + "-external")}),

			edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Instances = 2 }),
			ready(),
			only(gatewayA, gatewayB),

			ct.Delete(newGateway()),
			ct.Gone(newGateway()),
			only(),
		},
	})
	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
}

// A gateway restarts only while the other one serves I/O. The image "broken" never becomes ready.
func TestUpdateKeepsAPath(t *testing.T) {
	f := newFixture(t)
	f.Play(t, ct.Create(newGateway()), become(nvmegw.Available, gatewayA, gatewayB))

	// As in Ceph, a restarted gateway is not Available until it has restored its listeners.
	step := f.World.Step
	f.World.Step = func(ctx context.Context) (bool, error) {
		changed, err := step(ctx)
		list := &appsv1.DeploymentList{}
		err = cmp.Or(err, f.Client.List(ctx, list))
		for _, d := range list.Items {
			if d.Status.ReadyReplicas == 0 {
				f.Ceph.NVMeBeacon(d.Name, cephtest.NVMeGateway{State: nvmegw.Created})
			}
		}
		return changed, err
	}
	f.Play(t,
		setImage("broken"),
		ct.Runs(gatewayA, "broken"),
		ct.Runs(gatewayB, "nvmeof:1.7"),

		setImage("gateway:2"),
		ct.Runs(gatewayA, "gateway:2"),
		ct.Runs(gatewayB, "nvmeof:1.7"),

		// Gateway a is Available, but is still taking its paths back, so b must wait.
		beacon(cephtest.NVMeGateway{State: nvmegw.Available, Paths: " 1: OWNER_WAIT_FAILBACK_PREPARED "}, gatewayA),
		expect(budget.ReasonSwitching, gatewayA),
		ct.Runs(gatewayB, "nvmeof:1.7"),

		become(nvmegw.Available, gatewayA),
		ct.Runs(gatewayB, "gateway:2"),

		become(nvmegw.Available, gatewayB),
		ready(),

		become(nvmegw.Unavailable, gatewayB),
		expect(ReasonUnavailable, gatewayB),

		// While b is down, a is the last path, and keeps its image.
		setImage("gateway:3"),
		ct.Runs(gatewayA, "gateway:2"),

		become(nvmegw.Available, gatewayB),
		become(nvmegw.Available, gatewayA),
		become(nvmegw.Available, gatewayB),
		ct.Runs(gatewayA, "gateway:3"),
		ready(),
	)
}

// Only the surplus gateway b serves I/O, so it stays until a does.
func TestScalingDownKeepsAPath(t *testing.T) {
	newFixture(t).Play(t,
		ct.Create(newGateway()),
		become(nvmegw.Available, gatewayB),
		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Instances = 1 }),
		expect(budget.ReasonLastPath, "cannot remove gateway gw-b"),
		only(gatewayA, gatewayB),

		become(nvmegw.Available, gatewayA),
		ready(),
		only(gatewayA),
	)
}

func TestScalingDownWaitsForVolumes(t *testing.T) {
	pv := &corev1.PersistentVolume{ObjectMeta: named("database")}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "x.nvmeof.csi.ceph.com", VolumeAttributes: map[string]string{
		"clusterID": ct.Namespace, "listeners": `[{"hostname":"` + gatewayB + `"}]`,
	}}

	newFixture(t).Play(t,
		ct.Create(newGateway()),
		become(nvmegw.Available, gatewayA, gatewayB),
		ct.Create(pv),
		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Instances = 1 }),
		expect("InUse", "spec.instances", "PersistentVolume database"),
		ct.Runs(gatewayB, ""),

		ct.Delete(pv),
		ready(),
		only(gatewayA),
	)
}

// The deletion is blocked by a volume that names a gateway, and by NVMe namespaces, whether the mons count them or only RADOS
// has them. Force overrides only the namespaces. The volume "theirs" names a gateway of another resource, and never blocks.
func TestDeletionIsBlockedWhileInUse(t *testing.T) {
	volume := func(name, host string) *corev1.PersistentVolume {
		pv := &corev1.PersistentVolume{ObjectMeta: named(name)}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "x.nvmeof.csi.ceph.com", VolumeAttributes: map[string]string{
			"clusterID": ct.Namespace, "listeners": `[{"hostname":"` + host + `"}]`,
		}}
		return pv
	}
	blocked := func(words string) kittest.Act {
		return ct.Expect(newGateway(), "DeletionIsBlocked", kit.ReasonHasDependents, words)
	}
	newFixture(t).Play(t,
		ct.Create(newGateway()),
		ct.Create(volume("ours", gatewayB)),
		ct.Create(volume("theirs", gatewayA+"-a")),
		ct.Delete(newGateway()),
		blocked("PersistentVolume ours ("),

		beacon(cephtest.NVMeGateway{State: nvmegw.Available, Namespaces: 3}, gatewayA),
		ct.Delete(volume("ours", "")),
		blocked("3 NVMe namespaces"),

		ct.Delete(volume("theirs", "")),
		ct.Delete(&appsv1.Deployment{ObjectMeta: named(gatewayB)}),
		ct.Runs(gatewayB, "nvmeof:1.7"),

		ct.Step("store", func(ctx context.Context, f *ct.Fixture) error {
			state := ceph.Object{Pool: ".nvmeof", Name: "nvmeof.g.state"}
			return errors.Join(f.Ceph.WriteObject(ctx, state, nil), f.Ceph.SetOmap(ctx, state, map[string][]byte{"subsystem_n": {1}, "namespace_n_1": {1}, "namespace_n_2": {1}}))
		}),
		become(nvmegw.Unavailable, gatewayA),
		blocked("2 NVMe namespaces"),

		ct.Create(volume("ours", gatewayB)),
		blocked("PersistentVolume ours; 2 NVMe namespaces"),

		ct.Edit(newGateway(), func(gw *gateway) { gw.Annotations = map[string]string{names.ForceDeletionAnnotation: "true"} }),
		blocked("PersistentVolume ours ("),

		ct.Delete(volume("ours", "")),
		ct.Gone(newGateway()),
		only(),
	)
}

// untouched fails if acts change Ceph or a Deployment.
func untouched(t *testing.T, f *ct.Fixture, acts ...kittest.Act) {
	t.Helper()
	f.Store.ResetWrites()
	f.Ceph.Reset()
	f.Play(t, acts...)
	if writes := strings.Join(f.Store.Writes(), "\n"); strings.Contains(writes, "Deployment") || f.Ceph.Counters().Mutations > 0 {
		t.Errorf("%d changes in Ceph, and:\n%s", f.Ceph.Counters().Mutations, writes)
	}
}

// Each edit is refused with a message that contains the key of its case, and changes neither Ceph nor a Deployment.
func TestBadInputLeavesGatewaysRunning(t *testing.T) {
	type spec = cephv1.NVMeOFGatewaySpec
	option := func(section, key, value string) func(*spec) {
		return func(s *spec) { s.NVMeOFConfig = options{section: {key: value}} }
	}
	f := newFixture(t)
	f.Play(t, ct.Create(newGateway()))
	for want, change := range map[string]func(*spec){
		"spec.pool: cannot change":                   func(s *spec) { s.Pool = ".mgr" },
		"spec.instances":                             func(s *spec) { s.Instances = 17 },
		"spec.ports: ports.ioPort":                   func(s *spec) { s.Ports = &cephv1.NVMeOFGatewayPorts{GatewayPort: 4421} },
		"spec.configMapRef: the operator overwrites": func(s *spec) { s.ConfigMapRef = gatewayA + "-config" },
		"spec.nvmeofConfig: spdk.x contains":         option("spdk", "x", "1\n[ceph]"),
		"spec.nvmeofConfig: spdk.y contains":         option("spdk", "y", "100%"),
		`spec.nvmeofConfig: section "a]"`:            option("a]", "x", "1"),
		"spec.nvmeofConfig: ceph.POOL must be":       option("ceph", "POOL", "other"),
		"spec.nvmeofConfig: gateway-logs.log_level":  option("gateway-logs", "log_level", "loud"),
	} {
		untouched(t, f, edit(func(s *spec) { *s = newGateway().Spec; change(s) }), expect("InvalidSpec", want))
	}
	untouched(t, f, edit(func(s *spec) { s.Group = "other" }), expect("InvalidSpec", "spec.group"))

	// A second resource is refused for an invalid name, or for using the same group.
	for name, want := range map[string]struct{ reason, text string }{
		strings.Repeat("x", 70): {reason: "InvalidSpec", text: "44 characters"},
		"a.b":                   {reason: "InvalidSpec", text: "metadata.name"},
		"another":               {reason: child.ReasonConflict, text: "spec.group"},
	} {
		gw := newGateway()
		gw.Name = name
		untouched(t, f,
			ct.Create(gw),
			ct.Expect(gw, "Ready", want.reason, want.text),

			ct.Delete(gw),
			ct.Gone(gw),
		)
	}
	f.Play(t, ct.Delete(newGateway()), only())
}

// spec.ports.monitorPort has no effect, and neither has spec.nvmeofConfig beside spec.configMapRef. Rook ignores both too.
func TestSettingsWithoutEffect(t *testing.T) {
	gw := newGateway()
	gw.Spec.Ports, gw.Spec.ConfigMapRef, gw.Spec.NVMeOFConfig = &cephv1.NVMeOFGatewayPorts{MonitorPort: 7}, "own", options{"spdk": {"x": "1"}}
	newFixture(t).Play(t,
		ct.Create(&corev1.ConfigMap{ObjectMeta: named("own"), Data: map[string]string{configKey: "[spdk]\nx = 2"}}),
		ct.Create(gw),
		ready(),
		configured(gatewayA, configKey, "x = 2"),
		ct.Expect(gw, "SettingsIgnored", "NoEffect", "spec.ports.monitorPort", "spec.nvmeofConfig"),
	)
}

// Each case breaks one prerequisite. The resource reports that reason, creates nothing, and can be deleted.
func TestPrerequisites(t *testing.T) {
	for reason, breakPrerequisite := range map[string]func(*ct.Fixture){
		ReasonPoolNotFound: func(f *ct.Fixture) {
			f.Ceph.SetOption("global", "mon_allow_pool_delete", "true")
			if err := pool.Delete(cephv1.NVMeOFPoolName).Do(t.Context(), f.Ceph); err != nil {
				t.Fatal(err)
			}
		},
		kit.ReasonCephTooOld: func(f *ct.Fixture) {
			f.Play(t, ct.Verify(ct.Cluster(), func(cl *cephv1.CephCluster) error {
				cl.Status.CephVersion.Version = "19.2.3-0"
				return f.Client.Status().Update(t.Context(), cl)
			}))
		},
		child.ReasonConflict: func(f *ct.Fixture) {
			f.Play(t, ct.Create(ct.FormerDeployment(gatewayA, "x", map[string]string{"app": "x"})))
		},
	} {
		f := newFixture(t)
		breakPrerequisite(f)
		untouched(t, f,
			ct.Create(newGateway()),
			expect(reason),

			ct.Delete(newGateway()),
			ct.Gone(newGateway()),
		)
	}
}

func TestCustomConfigMap(t *testing.T) {
	f, gw, cm := newFixture(t), newGateway(), &corev1.ConfigMap{ObjectMeta: named("own")}
	gw.Spec.ConfigMapRef = cm.Name
	write := func(text string) kittest.Act {
		return ct.Edit(cm, func(cm *corev1.ConfigMap) { cm.Data = map[string]string{configKey: text} })
	}
	f.Play(t,
		ct.Create(gw),
		expect(ReasonConfigUnusable, "spec.configMapRef"),

		ct.Create(cm),
		write("# comment\n[gateway]\nname = @@POD_NAME@@\ngroup = @@ANA_GROUP@@\n[ceph]\nid = admin\n[spdk]\nx = {\"a\": 1,\n  \"b\": \"#\"}\n"),
		ready(),
		configured(gatewayA, configKey, "\nid = nvmeof."+gatewayA+"\n", "\ngroup = g\n", `x = {"a": 1, "b": "#"}`),
	)
	untouched(t, f, write("nonsense"), expect(ReasonConfigUnusable, "spec.configMapRef", "INI"))
	f.Play(t,
		write("[spdk]\nx = 2"),
		ready(),
		configured(gatewayB, configKey, "x = 2"),
	)
	if !strings.Contains(strings.Join(f.Store.Writes(), "\n"), "Deployment") {
		t.Error("the gateways were not restarted")
	}
}

func TestMonChangeRestartsNothing(t *testing.T) {
	f, gw := newFixture(t), newGateway()
	gw.Spec.NVMeOFConfig = options{"spdk": {"z3": "3", "z1": "1", "z2": "2", "MEM_SIZE": "8192"}}
	f.Play(t, ct.Create(gw), configured(gatewayA, configKey, "z1 = 1\nz2 = 2\nz3 = 3\n", "mem_size = 8192"))
	untouched(t, f, ct.Edit(&corev1.ConfigMap{ObjectMeta: named(endpoints.ConfigMap)}, func(cm *corev1.ConfigMap) { cm.Data["data"] = "a=192.0.2.9:3300" }),
		configured(gatewayA, "ceph.conf", "192.0.2.9"))
}

func TestPodSettings(t *testing.T) {
	gw := newGateway()
	gw.Spec.HostNetwork, gw.Spec.LivenessProbe, gw.Spec.PriorityClassName = new(true), &cephv1.ProbeSpec{}, "high"
	gw.Spec.Labels, gw.Spec.Annotations, gw.Spec.Placement.Tolerations = cephv1.Labels{"l": "label"}, cephv1.Annotations{"a": "note"}, []corev1.Toleration{{Key: "taint"}}
	headless := ct.Verify(&corev1.Service{ObjectMeta: named(gatewayA)}, func(s *corev1.Service) error {
		if s.Spec.ClusterIP != corev1.ClusterIPNone {
			return errors.New("the Service has a cluster IP, want it headless")
		}
		return nil
	})
	newFixture(t).Play(t,
		ct.Create(gw),
		ct.Runs(gatewayA, "HostNetwork:true", "LivenessProbe:&Probe", "PriorityClassName:high", "l:label", "a:note", "Key:taint"),
		headless,

		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.HostNetwork, s.LivenessProbe = nil, nil }),
		ct.Runs(gatewayA, "HostNetwork:false", "LivenessProbe:nil"),
		headless,
	)
}

func TestHostNetworkIsNotInherited(t *testing.T) {
	setHostNetwork := func(on *bool) kittest.Act { return edit(func(s *cephv1.NVMeOFGatewaySpec) { s.HostNetwork = on }) }
	refused := expect(kit.ReasonInvalidSpec, "spec.hostNetwork", "5500")
	onHost := ct.Edit(ct.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.Network.Provider = "host" })

	newFixture(t).Play(t,
		onHost,
		ct.Create(newGateway()),
		refused,
		only(),

		setHostNetwork(new(false)),
		ct.Runs(gatewayA, "HostNetwork:false"),

		setHostNetwork(nil),
		refused,
		ct.Runs(gatewayA, "HostNetwork:false"),
	)

	// Gateways that are already on the host network are still reconciled.
	newFixture(t).Play(t,
		onHost,
		ct.Create(newGateway()),
		setHostNetwork(new(true)),
		setHostNetwork(nil),
		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Instances = 3 }),
		ct.Runs(gatewayC, "HostNetwork:true"),
	)
}

// Rook runs the gateways a and b, and has left c registered. Each gateway keeps Rook's pod and configuration until its own update.
func TestAdoptGateways(t *testing.T) {
	f := newFixture(t)
	for _, id := range idsOf(newGateway(), 3) {
		if err := groupOf(newGateway()).Register(nameOf(id)).Do(t.Context(), f.Ceph); err != nil {
			t.Fatal(err)
		}
		d := ct.FormerDeployment(nameOf(id), container, map[string]string{"app": app, ownerLabel: "gw", "ceph_daemon_id": id})
		d.Spec.Template.Spec.Containers[0].Image = "gateway:1"
		if d.Name != gatewayC { // Rook has removed c
			f.Play(t, ct.Create(d), ct.Create(&corev1.ConfigMap{ObjectMeta: named(configName(id)), Data: map[string]string{configKey: "id = admin"}}))
		}
	}
	f.Play(t,
		become(nvmegw.Available, gatewayA, gatewayB),
		ct.Create(newGateway()),
		ready(),
		only(gatewayA, gatewayB),
		ct.Runs(gatewayA, "former"),
		ct.Runs(gatewayB, "former"),
		configured(gatewayA, configKey, "id = admin"),

		setImage("broken"),
		configured(gatewayA, configKey, "id = nvmeof."),
		configured(gatewayB, configKey, "id = admin"),

		setImage("gateway:2"),
		ready(),
		ct.Runs(gatewayB, gatewayB+"-keyring"),
		configured(gatewayB, configKey, "id = nvmeof."),
	)
}

func TestOwnPool(t *testing.T) {
	gw := newGateway()
	gw.Spec.Pool = ".mgr"
	newFixture(t).Play(t,
		ct.Create(gw),
		ready(),
		configured(gatewayA, configKey, "pool = .mgr"),
	)
}

func TestGatewayThatIsDownIsAnOutage(t *testing.T) {
	single := newGateway()
	single.Spec.Instances = 1
	newFixture(t).Play(t, ct.Create(single), ready(), ct.Strand(), ct.ExpectOutage(single, gatewayA+" serves no clients", "is unschedulable"))
}
