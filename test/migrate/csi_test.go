package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/needs"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// Rook 1.17 and older run the CSI pods themselves, without a Driver. The takeover replaces those pods, the "old" ones, with the "new" ones
// of a Driver that has the same settings.

const rbdDriver = ns + ".rbd.csi.ceph.com"

// takeoverControllers are in the worst order: each runs before the one that it has to wait for.
var takeoverControllers = []string{"csi-takeover", "csi-driver", "csi-config"}

func oldNodePlugin() *appsv1.DaemonSet { return &appsv1.DaemonSet{ObjectMeta: meta("csi-rbdplugin")} }
func newNodePlugin() *appsv1.DaemonSet {
	return &appsv1.DaemonSet{ObjectMeta: meta(rbdDriver + "-nodeplugin")}
}

// withRooksPlugin returns Rook with the RBD plugin of 1.17, and no CephCluster. edits are pairs of old and new text for the plugin's
// manifest.
func withRooksPlugin(t *testing.T, edits ...string) *fixture {
	f := newFixture(t)
	f.install("operator")
	f.PluginConfig("10.0.0.1:6789")
	f.Plugin("rbd", edits...)
	return f
}

// has reports whether obj exists, and reads it into itself if so.
func (f *fixture) has(obj client.Object) bool {
	return must(kube.Get(f.T.Context(), f.Client, client.ObjectKeyFromObject(obj), obj))
}

func (f *fixture) heldLeases() int {
	return len(slices.DeleteFunc(f.list(&coordinationv1.Lease{}), func(l *coordinationv1.Lease) bool { return l.Spec.HolderIdentity == nil }))
}

func (f *fixture) expectText(what, got string, want ...string) {
	f.T.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			f.T.Errorf("%s is %s, want it to contain %q", what, got, text)
		}
	}
}

// rooksLeases is the number of Leases that the old pods of the RBD driver hold.
const rooksLeases = 4

// takeoverWorld runs only the controllers of a takeover, and checks its order after every effect.
func (f *fixture) takeoverWorld() *kittest.World {
	w := &kittest.World{Start: f.now, Time: f.store.Clock, Env: kit.Env{Client: operator.AsCached(f.Client, operator.Cache(f.T, ns)), Live: f.Client}}
	all := csi.Definitions(w.Env, store.Direct(f.Client, f.Client), csi.Options{OperatorNamespace: ns})
	for _, name := range takeoverControllers {
		d := all[slices.IndexFunc(all, func(d kit.Definition) bool { return d.Options.Name == name })]
		if d.Keyed {
			d.Options.Keys = func(context.Context, client.Reader) ([]kit.Key, error) {
				return []kit.Key{{Namespace: ns, Name: "ceph-csi-config"}}, nil
			}
		}
		w.Drivers = append(w.Drivers, func(env kit.Env) kittest.Runner { return kittest.RunnerOf(d, env) })
	}

	w.Check = func(context.Context, kit.Effect) error {
		switch oldRuns := f.has(oldNodePlugin()); {
		case oldRuns && f.has(newNodePlugin()):
			return errors.New("want one node plugin, and there are two")
		case oldRuns && f.heldLeases() < rooksLeases:
			return errors.New("want the Leases to stay while their holders run")
		case !oldRuns && !f.has(configMap("ceph-csi-config")):
			return errors.New("want the configuration to be copied before the old pods stop")
		}
		return nil
	}
	w.Digest = func(ctx context.Context) (string, error) {
		return kittest.Digest(ctx, f.Client, "", &appsv1.DaemonSetList{}, &appsv1.DeploymentList{}, &corev1.ConfigMapList{},
			&coordinationv1.LeaseList{}, &storagev1.CSIDriverList{})
	}
	return w
}

func takeoverScenario(world func() *kittest.World) kittest.Scenario {
	return kittest.Scenario{
		World:  func(testing.TB) *kittest.World { return world() },
		Settle: 6 * time.Second,
		Acts:   []kittest.Act{{Name: "start", Do: func(context.Context, *kittest.World) error { return nil }}},
	}
}

// takeOver runs the controllers of a takeover until they have nothing left to do.
func (f *fixture) takeOver() {
	f.T.Helper()
	_, err := kittest.Play(f.T, takeoverScenario(f.takeoverWorld), 0, kittest.Before)
	f.check(err)
}

func (f *fixture) expectTakenOver() {
	f.T.Helper()
	f.equal("Rook's plugins", 0, len(must(former.ReadPlugins(f.T.Context(), f.Client, ns)).List))
	f.equal("Leases of Rook's pods", 0, f.heldLeases())
	f.equal("what the new node plugin lacks", "", f.Lacks(&f.get(newNodePlugin()).Spec.Template.Spec))
}

// kittest.Run repeats the takeover with a crash at every effect.
func TestInterruptedTakeoverContinues(t *testing.T) {
	var f *fixture
	kittest.Run(t, takeoverScenario(func() *kittest.World {
		f = withRooksPlugin(t)
		return f.takeoverWorld()
	}))
	f.expectTakenOver()
}

// Every setting of Rook's plugin is changed from its default, and must reach the Driver.
func TestTakeoverKeepsTheSettings(t *testing.T) {
	const name = "east.rbd.csi.ceph.com"
	f := withRooksPlugin(t,
		// Each line has a text of the plugin's manifest, and its replacement.
		rbdDriver, name,
		"/var/lib/kubelet", "/var/lib/k0s/kubelet",
		"2m30s", "1m", // the gRPC timeout
		"2m17s", "3m", // the lease duration
		"v5.2.0", "v4.0.1", // the provisioner's image
		"attachRequired: true, fsGroupPolicy: File", "attachRequired: false, fsGroupPolicy: None",
		"[--v=0,", "[--v=3,",
		"contains:", "team: a, contains:", // a label
		"{path: /lib/modules}", "{path: /run/modules}",
		"{type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}", "{type: OnDelete}",
		"--feature-gates=CSIVolumeGroupSnapshot", "--enable-volume-group-snapshots",
		"DataSource=false", "DataSource=true",
		"- --nodeserver=true", "- --nodeserver=true\n            - --domainlabels=zone,rack",
		"- --controllerserver=true", "- --controllerserver=true\n            - --setmetadata=true\n            - --clustername=prod",
		"- name: driver-registrar", "- {name: liveness-prometheus, args: [--metricsport=9080]}\n        - name: driver-registrar",
		"- {name: socket-dir, mountPath", "- {name: conf, mountPath: /etc/ceph}\n            - {name: socket-dir, mountPath",
		"- {name: socket-dir, emptyDir", "- {name: conf, configMap: {name: csi-ceph-conf-override}}\n        - {name: socket-dir, emptyDir",
		"- {name: registration-dir, hostPath", "- {name: kms, configMap: {name: rook-ceph-csi-kms-config}}\n        - {name: registration-dir, hostPath")
	f.Plugin("cephfs", "v5.2.0", "v4.0.1")
	f.Plugin("nfs", "v5.2.0", "v4.0.1")
	f.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: rook-ceph-csi-kms-config, namespace: rook-ceph}, data: {config.json: "{}"}}`)
	f.patch(configMap("rook-ceph-csi-mapping-config"), `data: {csi-mapping-config-json: '[{"ClusterIDMapping":{"west":"rook-ceph"},"RBDPoolIDMapping":[{"7":"2"}]}]'}`)
	registered := f.get(&storagev1.CSIDriver{Name: name})
	f.takeOver()

	var want csiv1.DriverSpec
	f.check(yaml.UnmarshalStrict([]byte(`{imageSet: {name: rook-csi-images}, log: {}, clusterName: prod, grpcTimeout: 60, snapshotPolicy: volumeSnapshot,
  generateOMapInfo: false, deployCsiAddons: false, fsGroupPolicy: None, attachRequired: false, cephFsClientType: autodetect, liveness: {metricsPort: 9080},
  encryption: {configMapName: {name: rook-ceph-csi-kms-config}}, leaderElection: {leaseDuration: 180, renewDeadline: 107, retryPeriod: 26},
  nodePlugin: {serviceAccountName: rook-csi-rbd-plugin-sa, priorityClassName: system-node-critical, labels: {team: a}, imagePullPolicy: IfNotPresent,
    tolerations: [{key: dedicated, operator: Exists}], updateStrategy: {type: OnDelete}, kubeletDirPath: /var/lib/k0s/kubelet,
    enableSeLinuxHostMount: false, topology: {domainLabels: [zone, rack]}, containerExtraArgs: {driver-registrar: [--v=3]},
    volumes: [&modules {volume: {name: lib-modules, hostPath: {path: /run/modules}}, mount: {name: lib-modules, mountPath: /lib/modules, readOnly: true}}],
    resources: {plugin: &large {limits: {memory: 1Gi}, requests: {cpu: 10m, memory: 512Mi}},
      registrar: &small {limits: {memory: 256Mi}, requests: {cpu: 10m, memory: 128Mi}}}},
  controllerPlugin: {serviceAccountName: rook-csi-rbd-provisioner-sa, priorityClassName: system-cluster-critical, labels: {team: a},
    imagePullPolicy: IfNotPresent, replicas: 1, hostNetwork: false,
    volumes: [{volume: {name: conf, configMap: {name: csi-ceph-conf-override}}, mount: {name: conf, mountPath: /etc/ceph}}, *modules],
    resources: {plugin: *large, provisioner: *small, attacher: *small, resizer: *small, snapshotter: *small},
    containerExtraArgs: {csi-rbdplugin: [--setmetadata=true], csi-snapshotter: [--enable-volume-group-snapshots=true],
      csi-provisioner: [--feature-gates=HonorPVReclaimPolicy=true, --feature-gates=CrossNamespaceVolumeDataSource=true]}}}`), &want))
	f.equal("the Driver", want, f.get(&csiv1.Driver{ObjectMeta: meta(name)}).Spec)

	cephfs := f.get(&csiv1.Driver{ObjectMeta: meta(ns + ".cephfs.csi.ceph.com")}).Spec
	f.equal("CephFS", "kernel volumeGroupSnapshot", fmt.Sprintf("%s %s", cephfs.CephFsClientType, cephfs.SnapshotPolicy))
	f.get(&appsv1.DaemonSet{ObjectMeta: meta(ns + ".nfs.csi.ceph.com-nodeplugin")})
	f.expectText("the controller", f.get(&appsv1.Deployment{ObjectMeta: meta(name + "-ctrlplugin")}).String(), "cephcsi:v3.14.2", "provisioner:v4.0.1")

	now := f.get(registered.DeepCopy())
	registered.Spec.PodInfoOnMount = new(true) // as on a new cluster, now that the pods are no longer Rook's
	f.equal("the CSIDriver", []any{registered.UID, registered.Spec}, []any{now.UID, now.Spec})
	f.equal("the peer's pools", "[{rook-ceph west [[2 7]]}]", fmt.Sprint(f.list(&csiv1.ClientProfileMapping{})[0].Spec.Mappings))
}

func TestTakeoverUsesTheChartsImagesIfTheyAreTheSame(t *testing.T) {
	f := withRooksPlugin(t)
	images := must(former.ReadPlugins(t.Context(), f.Client, ns)).Images()
	f.check(f.Client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: meta(former.ChartImageSet), Data: images}))
	f.takeOver()
	f.equal("the image set", former.ChartImageSet, f.get(&csiv1.Driver{ObjectMeta: meta(rbdDriver)}).Spec.ImageSet.Name)
}

// If the user has created the Driver, the takeover uses it as it is.
func TestUsersDriverTakesOver(t *testing.T) {
	f := withRooksPlugin(t)
	f.create(`{apiVersion: v1, kind: ServiceAccount, metadata: {name: mine, namespace: rook-ceph}}`)
	f.create(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: ` + rbdDriver + `, namespace: rook-ceph},
  spec: {nodePlugin: {serviceAccountName: mine}, controllerPlugin: {serviceAccountName: mine}}}`)
	f.takeOver()
	f.expectTakenOver()
	f.equal("the ServiceAccount", "mine", f.get(newNodePlugin()).Spec.Template.Spec.ServiceAccountName)

	// A later run leaves the Lease of a new pod alone.
	f.create(`{apiVersion: v1, kind: Pod, metadata: {name: new, namespace: rook-ceph, labels: {app: ` + rbdDriver + `-ctrlplugin}}}`)
	f.patch(&coordinationv1.Lease{ObjectMeta: meta("rook-ceph-rbd-csi-ceph-com")}, "spec: {holderIdentity: new}")
	f.check(f.Client.Delete(t.Context(), newNodePlugin()))
	f.takeOver()
	f.equal("Leases of the new pods", 1, f.heldLeases())
}

// A rollback without hack/prepare-rollback, such as Flux's, leaves both node plugins running.
func TestTakeoverAfterRookHasRunAgain(t *testing.T) {
	for name, annotations := range map[string]string{"CSIDriver kept": "{}", "CSIDriver rewritten": "null"} {
		t.Run(name, func(t *testing.T) {
			f := withRooksPlugin(t)
			again := oldNodePlugin()
			again.Spec = f.get(oldNodePlugin()).Spec
			f.takeOver()
			first := f.get(newNodePlugin()).UID

			// Rook creates its node plugin again.
			f.check(f.Client.Create(t.Context(), again))
			f.patch(&storagev1.CSIDriver{Name: rbdDriver}, "metadata: {annotations: "+annotations+"}")

			w := f.takeoverWorld()
			w.Check = func(context.Context, kit.Effect) error {
				if ours := newNodePlugin(); !f.has(oldNodePlugin()) && f.has(ours) && ours.UID == first {
					return errors.New("want our node plugin to start after Rook's has removed the socket")
				}
				return nil
			}
			_, err := kittest.Play(t, takeoverScenario(func() *kittest.World { return w }), 0, kittest.Before)
			f.check(err)
			f.expectTakenOver()
		})
	}
}

// A plugin with Rook's names that mounts another ConfigMap than Rook's was installed by someone else.
func TestCephCSIOfTheSameNameIsLeftAlone(t *testing.T) {
	f := withRooksPlugin(t, "rook-ceph-csi-config", "upstream-config")
	f.takeOver()
	f.get(oldNodePlugin())
	f.equal("Drivers", 0, len(f.list(&csiv1.Driver{})))
}

// An old node plugin's pod is on a lost node, so it never ends. The takeover waits for it until its deletion is overdue.
func TestTakeoverWaitsForTheOldPods(t *testing.T) {
	f := withRooksPlugin(t)
	template := f.get(oldNodePlugin()).Spec.Template
	pod := &corev1.Pod{ObjectMeta: meta("old"), Spec: template.Spec}
	pod.Labels = template.Labels
	pod.Finalizers = []string{"example.com/lost-node"}
	f.check(f.Client.Create(t.Context(), pod))
	f.takeOver()
	f.equal("a new plugin beside an orphaned pod", false, f.has(newNodePlugin()))

	f.check(f.Client.Delete(t.Context(), pod))
	f.now = f.get(pod).DeletionTimestamp.Add(-time.Hour)
	f.takeOver()
	f.equal("a new plugin beside a stopping pod", false, f.has(newNodePlugin()))
	f.equal("Leases", rooksLeases, f.heldLeases())

	f.now = f.now.Add(time.Hour + time.Minute)
	f.takeOver()
	f.expectTakenOver()
}

// attachVolume creates the attached PersistentVolume "data" of the RBD driver.
func (f *fixture) attachVolume(attribute string) {
	f.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: data},
  spec: {claimRef: {namespace: shop, name: data}, csi: {driver: ` + rbdDriver + `, volumeHandle: h, volumeAttributes: {` + attribute + `}}}}`)
	f.create(`{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: data}, spec: {source: {persistentVolumeName: data}}}`)
}

func (f *fixture) detachVolume() {
	f.check(f.Client.Delete(f.T.Context(), &storagev1.VolumeAttachment{Name: "data"}))
}

// Each case blocks the takeover. The check and the Driver must name the blocker, and the takeover must finish once it is resolved.
func TestTakeoverBlockers(t *testing.T) {
	type step = func(*fixture)
	attach := func(attribute string) step { return func(f *fixture) { f.attachVolume(attribute) } }
	create := func(obj client.Object) step { return func(f *fixture) { f.check(f.Client.Create(t.Context(), obj)) } }
	remove := func(obj client.Object) step { return func(f *fixture) { f.check(f.Client.Delete(t.Context(), obj)) } }
	patch := func(obj client.Object, fields string) step { return func(f *fixture) { f.patch(obj, fields) } }
	allow := func(app string) step {
		selector := metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}
		return create(&networkingv1.NetworkPolicy{ObjectMeta: meta("allow-" + app), Spec: networkingv1.NetworkPolicySpec{PodSelector: selector}})
	}

	holder := &appsv1.DaemonSet{ObjectMeta: meta("csi-rbdplugin-holder-rook-ceph")}
	account := &corev1.ServiceAccount{ObjectMeta: meta("rook-csi-rbd-plugin-sa")}
	for name, c := range map[string]struct {
		block, resolve step
		named          string
	}{
		"nbd":             {block: attach("mounter: rbd-nbd"), resolve: (*fixture).detachVolume, named: "PersistentVolume data"},
		"FUSE":            {block: attach("mounter: fuse"), resolve: (*fixture).detachVolume, named: "PersistentVolume data"},
		"fallback to nbd": {block: attach(`tryOtherMounters: "true"`), resolve: remove(oldNodePlugin()), named: "PersistentVolume data"},
		"without attachments": {
			block: func(f *fixture) {
				f.attachVolume("mounter: fuse")
				f.detachVolume()
				f.patch(&storagev1.CSIDriver{Name: rbdDriver}, "spec: {attachRequired: false}")
				f.create(`{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: app}, spec: {volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}`)
			},
			resolve: remove(&corev1.Pod{Namespace: "shop", Name: "app"}),
			named:   "PersistentVolume data",
		},
		"pod network": {
			block: func(f *fixture) {
				template := f.get(oldNodePlugin()).Spec.Template
				pod := &corev1.Pod{ObjectMeta: meta("outdated"), Spec: template.Spec}
				pod.Labels = template.Labels
				pod.Spec.HostNetwork = false
				create(pod)(f)
			},
			resolve: remove(&corev1.Pod{ObjectMeta: meta("outdated")}),
			named:   "not on the host network",
		},
		"holder": {block: create(holder), resolve: remove(holder), named: holder.Name},
		"NetworkPolicy": {
			block:   allow("csi-rbdplugin-provisioner"),
			resolve: allow(rbdDriver + "-ctrlplugin"),
			named:   "allow-csi-rbdplugin-provisioner",
		},
		"ServiceAccount": {block: remove(account), resolve: create(account), named: account.Name},
		"paused": {
			block:   patch(oldNodePlugin(), `metadata: {labels: {ceph.rook.io/do-not-reconcile: "true"}}`),
			resolve: patch(oldNodePlugin(), `metadata: {labels: null}`),
			named:   "do-not-reconcile",
		},
		"broken records": {
			block:   patch(configMap(former.PluginConfigMap), `data: {csi-cluster-config-json: "["}`),
			resolve: patch(configMap(former.PluginConfigMap), `data: {csi-cluster-config-json: "[]"}`),
			named:   former.PluginConfigMap,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := withRooksPlugin(t)
			c.block(f)
			f.equal("the check passes", false, f.report().Ready)
			f.expectText("the check", fmt.Sprintf("%#v", f.report()), c.named)

			before := f.workloads()
			f.takeOver()
			f.equal("replaced", "", f.restarted(before))
			f.expectText("the Driver's message", f.get(&csiv1.Driver{ObjectMeta: meta(rbdDriver)}).Status.Message, c.named)

			c.resolve(f)
			f.takeOver()
			f.expectTakenOver()
		})
	}
}

// A failed read must be an error, and not count as "no blocker".
func TestTakeoverNeedsEveryRead(t *testing.T) {
	f := withRooksPlugin(t)
	f.attachVolume("mounter: rbd-nbd")
	failure := errors.New("unavailable")
	for _, unreadable := range []string{"ConfigMap", "DaemonSet", "Deployment", "CSIDriver", "Pod", "NetworkPolicy", "PersistentVolume", "VolumeAttachment"} {
		c := f.store.Failing(func(_, kind string, _ types.NamespacedName) error { return map[string]error{unreadable: failure}[kind] })
		if _, err := former.ReadTakeover(t.Context(), c, kit.Key{Namespace: ns, Name: rbdDriver}, false); !errors.Is(err, failure) {
			t.Errorf("with unreadable %s the error is %v, want %v", unreadable, err, failure)
		}
	}
}

// The old and the new pods read different ConfigMaps. The one in use must follow the mons, also in a record that a user has written
// by hand for the same cluster.
func TestOldAndNewPodsFollowTheMons(t *testing.T) {
	f := withRooksPlugin(t)

	// records describes each record of a ConfigMap as "clusterID/radosNamespace[mons] ".
	records := func(name, key string) (summary string) {
		file := must(clusterconfig.Parse(f.get(configMap(name)).Data[key]))
		for _, id := range file.IDs() {
			record, _, err := file.Get(id)
			f.check(err)
			summary += fmt.Sprintf("%s/%s%v ", id, record.RBD.RadosNamespace, record.Monitors)
		}
		return summary
	}

	// The nbd volume blocks the takeover.
	f.attachVolume("mounter: rbd-nbd")
	f.create(`{apiVersion: csi.ceph.io/v1, kind: CephConnection, metadata: {name: rook-ceph, namespace: rook-ceph}, spec: {monitors: [b]}}`)
	for _, name := range []string{ns, "new"} {
		f.create(`{apiVersion: csi.ceph.io/v1, kind: ClientProfile, spec: {cephConnectionRef: {name: rook-ceph}},
  metadata: {name: ` + name + `, namespace: rook-ceph, finalizers: [` + csiv1.ClientProfileFinalizer + `]}}`)
	}

	f.takeOver()
	f.equal("the old pods' records", "rook-ceph/[b] by-hand/team[b] elsewhere/[192.0.2.1:6789] new/[b] ", records(former.PluginConfigMap, "csi-cluster-config-json"))

	f.detachVolume()
	f.takeOver()
	f.patch(&csiv1.CephConnection{ObjectMeta: meta(ns)}, "spec: {monitors: [c]}")
	f.takeOver()
	f.equal("the new pods' records", "rook-ceph/[c] by-hand/team[c] elsewhere/[192.0.2.1:6789] new/[c] ", records("ceph-csi-config", "config.json"))
}

func TestCheckAndValuesOfRooksPlugins(t *testing.T) {
	f := withRooksPlugin(t)
	f.attachVolume("mounter: rbd")
	f.patch(configMap("rook-ceph-operator-config"),
		`data: {CSI_LOG_LEVEL: "0", ROOK_CSI_ENABLE_RBD: "true", ROOK_CSIADDONS_IMAGE: a, CSI_CEPHFS_KERNEL_MOUNT_OPTIONS: ms_mode=crc}`)
	values := func(chart string) string {
		return fmt.Sprint(must(f.installation().ValuesOf(chart)))
	}

	f.equal("workloads that restart", 2, len(f.report().Restarts))
	f.expectText("the check", f.report().String(), "3 CSI_* and ROOK_CSI* keys")
	f.expectText("the operator's values", values("rook-ceph"), "plugin:quay.io/cephcsi/cephcsi:v3.14.2", "cephFSKernelMountOptions:ms_mode=crc",
		"checked:true", "csiServiceAccounts:[rook-csi-rbd-plugin-sa rook-csi-rbd-provisioner-sa]")
	f.expectText("the drivers' values", values("ceph-csi-drivers"), "name:"+rbdDriver, "key:dedicated", "memory:512Mi", "cephfs:map[enabled:false]")

	drivers := must(f.installation().ValuesOf("ceph-csi-drivers"))
	file := t.TempDir() + "/values.yaml"
	f.check(os.WriteFile(file, must(yaml.Marshal(drivers)), 0o600))
	f.equal("what the chart says about them", "[]", fmt.Sprint(must(must(migrate.ReadValues([]string{file})).Check(t.Context(), ns)).Values))

	// A CRD that still stores v1alpha1 is reported.
	crd := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}}
	crd.SetName("drivers.csi.ceph.io")
	f.check(f.Client.Create(t.Context(), crd))
	f.patch(crd, "status: {storedVersions: [v1alpha1, v1]}")
	f.expectText("the check", f.report().String(), "stored v1alpha1")
	f.expectText("the operator's values", values("rook-ceph"), "checked:false")
}

func TestAdoptedDriver(t *testing.T) {
	f := newFixture(t)
	f.install("operator")
	f.CSI()

	// A restart of the node plugin would break this mount.
	f.attachVolume("mounter: rbd-nbd")
	f.equal("the check passes while the node plugin stays", true, f.report().Ready)
	f.patch(configMap(former.ChartImageSet), `data: {registrar: "mirror/registrar:v1"}`)
	f.equal("the check passes if it restarts", false, f.report().Ready)

	// The controller's NetworkPolicy restricts only ingress, but keeps a rule for egress that the user adds.
	policy := &networkingv1.NetworkPolicy{ObjectMeta: meta(rbdDriver + "-ctrlplugin")}
	f.reconcile()
	f.equal("a new policy", "[Ingress]", fmt.Sprint(f.get(policy).Spec.PolicyTypes))
	f.patch(policy, `spec: {policyTypes: [Ingress, Egress], egress: [{}]}`)
	f.reconcile()
	f.equal("a policy that allows egress", "[Ingress Egress]", fmt.Sprint(f.get(policy).Spec.PolicyTypes))
}

// keptCSIAccounts returns the manifests that the operator's chart renders for the output of "migrate values".
func (f *fixture) keptCSIAccounts() []string {
	needs.Download(f.T, "Helm", "../../hack/helm", "version")

	values := f.installation().Values()
	helm := exec.CommandContext(f.T.Context(), "../../hack/helm", "template", "../../deploy/charts/rook-ceph", "--namespace", ns, "--values=-",
		"--set=crds.enabled=false,crds.csi=false,image.repository=castellan", "--api-versions=ceph.rook.io/v1/CephCluster", "--show-only=templates/rook-csi.yaml")
	helm.Stdin = bytes.NewReader(must(yaml.Marshal(values)))
	var stderr strings.Builder
	helm.Stderr = &stderr
	out, err := helm.Output()
	if err != nil {
		f.T.Fatalf("want the chart to accept the values: %v\n%s", err, &stderr)
	}
	return strings.Split(string(out), "\n---\n")
}

// The operator's setting is the default. After the first round, the CephCluster's spec overrides it.
func TestKernelMountOptionsOfTheOperator(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.File()
	f.operatorSettings = map[string]string{"CSI_CEPHFS_KERNEL_MOUNT_OPTIONS": "noatime"}
	for _, want := range []string{"noatime", "nowsync"} {
		f.reconcile()
		var got []string
		for _, p := range f.list(&csiv1.ClientProfile{}) {
			got = append(got, clusterconfig.MountOptions(p.Spec.CephFs.KernelMountOptions))
		}
		f.equal("the options of the cluster and its subvolume group", []string{want, want}, got)
		f.patch(cluster(), "spec: {csi: {cephfs: {kernelMountOptions: nowsync}}}")
	}
}
