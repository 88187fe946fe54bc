package operator_test

import (
	"context"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

const ns = "rook-ceph"

// triggered returns the controllers that an update enqueues, evaluating their watches as
// kit.Register does.
func triggered(t *testing.T, c client.Client, cl *cephv1.CephCluster, old, now client.Object) []string {
	t.Helper()
	var names []string
	u := event.UpdateEvent{ObjectOld: old, ObjectNew: now}
	for _, ctl := range (operator.Parts{Operator: pods.Operator{Namespace: ns}, Settings: operator.DefaultSettings}).Controllers(kit.Env{}) {
		if triggers(t.Context(), c, ctl, cl, u) {
			names = append(names, ctl.Options.Name)
		}
	}
	slices.Sort(names)
	return names
}

// triggers reports whether an update enqueues a controller: as its primary resource, as an object that it owns, or through a watch.
func triggers(ctx context.Context, c client.Client, ctl kit.Definition, cl *cephv1.CephCluster, u event.UpdateEvent) bool {
	kind := kit.KindOf(u.ObjectNew)
	if kit.KindOf(ctl.Primary) == kind && !ctl.Keyed {
		when := ctl.Options.When
		if when == nil {
			when = kube.SpecChanged()
		}
		if when.Update(u) {
			return true
		}
	}
	for _, o := range ctl.Options.Owns {
		owned := slices.ContainsFunc(u.ObjectNew.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.UID == cl.UID && r.Kind == kit.KindOf(ctl.Primary) })
		ownerless := ctl.Options.OwnsNamed != nil && len(u.ObjectNew.GetOwnerReferences()) == 0
		if (owned || ownerless) && kit.KindOf(o) == kind && ctl.Options.OwnsWhen().Update(u) {
			return true
		}
	}

	for _, w := range ctl.Options.Watches {
		if kit.KindOf(w.Object) != kind || w.When != nil && !w.When.Update(u) {
			continue
		}
		if len(w.Map(ctx, c, u.ObjectNew)) > 0 {
			return true
		}
	}
	return false
}

// Each change must trigger the affected controllers and no others. A missing watch delays a
// controller until its next resync.
func TestWiring(t *testing.T) {
	const exitStoreGone = 87 // as monmap.ExitStoreGone

	cl := &cephv1.CephCluster{Name: "rook-ceph", Namespace: ns}
	store, err := kittest.NewStore(operator.Scheme(t), cl)
	if err != nil {
		t.Fatal(err)
	}
	c := store.Client()
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
		t.Fatal(err)
	}

	// These are the objects that the cases change.
	owner := []metav1.OwnerReference{pods.Owner(cl)}
	meta := func(name string, labels map[string]string, owner []metav1.OwnerReference) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, Namespace: ns, UID: types.UID(name), ResourceVersion: "1", Generation: 1, Labels: labels, OwnerReferences: owner}
	}

	osd := &appsv1.Deployment{ObjectMeta: meta("rook-ceph-osd-3", map[string]string{"app": "rook-ceph-osd", "ceph-osd-id": "3"}, owner)}
	job := &batchv1.Job{ObjectMeta: meta("rook-ceph-osd-prepare-n1", map[string]string{"app": "rook-ceph-osd-prepare"}, owner)}
	node := &corev1.Node{Name: "n1", UID: "n1", ResourceVersion: "1", Labels: map[string]string{corev1.LabelHostname: "n1"}}
	monPod := &corev1.Pod{ObjectMeta: meta("rook-ceph-mon-a-1", map[string]string{"app": "rook-ceph-mon", "mon": "a", "rook_cluster": ns, "ceph_daemon_type": "mon", "ceph_daemon_id": "a"}, nil)}
	endpoints := &corev1.ConfigMap{ObjectMeta: meta("rook-ceph-mon-endpoints", nil, nil)}
	report := &corev1.ConfigMap{ObjectMeta: meta("rook-ceph-osd-n1-status", map[string]string{"app": "rook-ceph-osd", "node": "n1", "rook_cluster": ns}, nil)}
	mgrDeployment := &appsv1.Deployment{ObjectMeta: meta("rook-ceph-mgr-a", map[string]string{"app": "rook-ceph-mgr", "mgr": "a"}, owner)}
	monDeployment := &appsv1.Deployment{ObjectMeta: meta("rook-ceph-mon-a", map[string]string{"app": "rook-ceph-mon", "mon": "a"}, owner)}
	mgrPod := &corev1.Pod{ObjectMeta: meta("rook-ceph-mgr-a-1", map[string]string{"app": "rook-ceph-mgr", "mgr": "a", "mgr_role": "active", "rook_cluster": ns}, nil)}

	secret := func(name string) *corev1.Secret { return &corev1.Secret{ObjectMeta: meta(name, nil, owner)} }
	mgrKey := secret("rook-ceph-mgr-a-keyring")
	password := secret("rook-ceph-dashboard-password")
	csiKey := secret("rook-csi-rbd-node")
	bootstrap := secret("rook-ceph-bootstrap-osd-keyring")
	record := secret("rook-ceph-config-record")
	crashKey := secret("rook-ceph-crash-collector-keyring")
	monKey := secret("rook-ceph-mons-keyring")
	clients := secret("rook-ceph-config")
	identity := secret("rook-ceph-mon")
	identity.OwnerReferences = nil // it outlives the CephCluster
	monService := &corev1.Service{ObjectMeta: meta("rook-ceph-mon-a", map[string]string{"app": "rook-ceph-mon", "mon": "a"}, nil)}
	editData := func(o client.Object) { o.(*corev1.Secret).Data = map[string][]byte{"key": []byte("x")} }
	foreign := &corev1.ConfigMap{ObjectMeta: meta("of-a-user", nil, nil)}

	for _, e := range []struct {
		name   string
		old    client.Object
		change func(client.Object)
		// These are the names of the controllers that must, and must not, be triggered.
		must, mustNot []string
	}{
		{
			name:    "the spec",
			old:     cl,
			change:  func(o client.Object) { o.SetGeneration(o.GetGeneration() + 1) },
			must:    []string{"cluster", "config", "csi-pool-mapping", "csi-users", "disruption", "mgr", "mon", "nodedaemon", "osd", "osd-provision", "osd-replacements", "osd-settings", "status"},
			mustNot: []string{"discover"},
		},
		{
			name:    "the status",
			old:     cl,
			change:  func(o client.Object) { o.(*cephv1.CephCluster).Status.Message = "x" },
			mustNot: []string{"osd-provision", "osd-replacements", "config", "disruption", "osd-settings"},
		},
		{
			name: "OSDs begin to restart",
			old:  cl,
			change: func(o client.Object) {
				o.(*cephv1.CephCluster).Status.Components = map[string]cephv1.ComponentStatus{"osd": {Reason: "RollingOut"}}
			},
			must:    []string{"config"},
			mustNot: []string{"osd-provision", "osd-settings"},
		},
		{
			name: "an OSD is asked to be replaced",
			old:  osd,
			change: func(o client.Object) {
				o.SetAnnotations(map[string]string{"osd.rook.io/replace": "yes-really-replace-osd-3"})
			},
			must:    []string{"osd", "osd-replace", "osd-replacements"},
			mustNot: []string{"disruption", "config", "csi-users"},
		},
		{
			name: "an OSD comes up",
			old:  osd,
			change: func(o client.Object) {
				o.(*appsv1.Deployment).Status = appsv1.DeploymentStatus{ObservedGeneration: 1, ReadyReplicas: 1}
			},
			must:    []string{"osd", "disruption", "osd-settings"},
			mustNot: []string{"osd-replace", "osd-replacements", "mon", "mgr", "nodedaemon", "cluster"},
		},
		{
			name:    "a mgr comes up",
			old:     mgrDeployment,
			change:  func(o client.Object) { o.(*appsv1.Deployment).Status.ReadyReplicas = 1 },
			must:    []string{"mgr"},
			mustNot: []string{"mon", "osd", "nodedaemon", "cluster"},
		},
		{
			name:    "a mon comes up",
			old:     monDeployment,
			change:  func(o client.Object) { o.(*appsv1.Deployment).Status.ReadyReplicas = 1 },
			must:    []string{"mon"},
			mustNot: []string{"mgr", "osd", "nodedaemon", "cluster"},
		},
		{
			name: "a mon's pod is initialized",
			old:  monPod,
			change: func(o client.Object) {
				o.(*corev1.Pod).Status.Conditions = []corev1.PodCondition{{Type: corev1.PodInitialized, Status: corev1.ConditionTrue}}
			},
			mustNot: []string{"mon", "mgr"},
		},
		{
			name: "a mon's pod is ready",
			old:  monPod,
			change: func(o client.Object) {
				o.(*corev1.Pod).Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			},
			must:    []string{"mon"},
			mustNot: []string{"mgr"},
		},
		{
			name: "a mon's store is gone",
			old:  monPod,
			change: func(o client.Object) {
				o.(*corev1.Pod).Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "init-mon-fs", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: exitStoreGone}}}}
			},
			must:    []string{"mon"},
			mustNot: []string{"mgr"},
		},
		{
			name: "a mon has no place",
			old:  monPod,
			change: func(o client.Object) {
				o.(*corev1.Pod).Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "0/3 nodes"}}
			},
			must: []string{"mon"},
		},
		{
			name: "a mgr is ready",
			old:  mgrPod,
			change: func(o client.Object) {
				o.(*corev1.Pod).Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			},
			mustNot: []string{"mon", "mgr"},
		},
		{
			name:    "a mgr's label is lost",
			old:     mgrPod,
			change:  func(o client.Object) { delete(o.GetLabels(), "mgr_role") },
			must:    []string{"mgr"},
			mustNot: []string{"mon"},
		},
		// Restoring the identity triggers every controller that needs it to connect to Ceph.
		{
			name:   "the identity of the cluster",
			old:    identity,
			change: editData,
			must:   []string{"cluster", "mon", "mgr", "osd", "osd-provision", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "the key of a mgr",
			old:     mgrKey,
			change:  editData,
			must:    []string{"mgr"},
			mustNot: []string{"mon", "osd", "osd-provision", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "the dashboard's password",
			old:     password,
			change:  editData,
			must:    []string{"mgr"},
			mustNot: []string{"mon", "osd-provision", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "the key of a CSI user",
			old:     csiKey,
			change:  editData,
			must:    []string{"csi-users"},
			mustNot: []string{"mon", "mgr", "osd-provision", "config", "nodedaemon"},
		},
		{
			name:    "the key that OSDs are made with",
			old:     bootstrap,
			change:  editData,
			must:    []string{"osd-provision"},
			mustNot: []string{"mon", "mgr", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "the record of settings",
			old:     record,
			change:  editData,
			must:    []string{"config"},
			mustNot: []string{"mon", "mgr", "osd-provision", "csi-users", "nodedaemon"},
		},
		{
			name:    "the key of crash collectors",
			old:     crashKey,
			change:  editData,
			must:    []string{"nodedaemon"},
			mustNot: []string{"mon", "mgr", "osd-provision", "config", "csi-users"},
		},
		{
			name:    "the mons' keyring",
			old:     monKey,
			change:  editData,
			must:    []string{"cluster", "mon"},
			mustNot: []string{"mgr", "osd-provision", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "the clients' mon endpoints",
			old:     clients,
			change:  editData,
			must:    []string{"mon"},
			mustNot: []string{"mgr", "osd-provision", "config", "csi-users", "nodedaemon"},
		},
		{
			name:    "a prepare Job ends",
			old:     job,
			change:  func(o client.Object) { o.(*batchv1.Job).Status.Succeeded = 1 },
			must:    []string{"osd-provision"},
			mustNot: []string{"mon", "disruption"},
		},
		{
			name:    "a node is cordoned",
			old:     node,
			change:  func(o client.Object) { o.(*corev1.Node).Spec.Unschedulable = true },
			must:    []string{"disruption"},
			mustNot: []string{"osd-settings", "config", "csi-users"},
		},
		{
			name: "a node's kubelet reports",
			old:  node,
			change: func(o client.Object) {
				o.(*corev1.Node).Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, LastHeartbeatTime: metav1.Now()}}
			},
			mustNot: []string{"disruption", "osd-settings", "osd-provision", "nodedaemon", "config", "csi-users"},
		},
		{
			name:    "a mon's pod moves",
			old:     monPod,
			change:  func(o client.Object) { o.(*corev1.Pod).Spec.NodeName = "n2" },
			must:    []string{"mon", "nodedaemon"},
			mustNot: []string{"csi-users", "config", "osd-settings"},
		},
		{
			name:    "a mon's pod starts",
			old:     monPod,
			change:  func(o client.Object) { o.(*corev1.Pod).Status.Phase = corev1.PodRunning },
			mustNot: []string{"nodedaemon"},
		},
		{
			name:   "a mon's pod is evicted",
			old:    monPod,
			change: func(o client.Object) { o.(*corev1.Pod).Status.Phase = corev1.PodFailed },
			must:   []string{"nodedaemon"},
		},
		{
			name:    "a mon's address",
			old:     monService,
			change:  func(o client.Object) { o.(*corev1.Service).Spec.ClusterIP = "10.96.0.1" },
			must:    []string{"mon"},
			mustNot: []string{"mgr", "osd", "csi-users"},
		},
		{
			name:    "the list of mons",
			old:     endpoints,
			change:  func(o client.Object) { o.(*corev1.ConfigMap).Data = map[string]string{"data": "a=1"} },
			must:    []string{"csi-users", "mon"},
			mustNot: []string{"osd-settings"},
		},
		{
			name:    "a node's report",
			old:     report,
			change:  func(o client.Object) { o.(*corev1.ConfigMap).Data = map[string]string{"status": "x"} },
			must:    []string{"osd", "osd-provision", "osd-replacements"},
			mustNot: []string{"mon", "csi-users"},
		},
		{
			name:    "a ConfigMap of a user",
			old:     foreign,
			change:  func(o client.Object) { o.(*corev1.ConfigMap).Data = map[string]string{"a": "b"} },
			mustNot: []string{"mon", "osd", "csi-users", "osd-replacements"},
		},
	} {
		t.Run(e.name, func(t *testing.T) {
			now, ok := e.old.DeepCopyObject().(client.Object)
			if !ok {
				t.Fatal("not an object")
			}
			now.SetResourceVersion("2")
			e.change(now)

			if _, deployment := now.(*appsv1.Deployment); deployment {
				// Some watches list the Deployments, so this one must be in the store.
				stored, ok := now.DeepCopyObject().(client.Object)
				if !ok {
					t.Fatal("not an object")
				}
				stored.SetResourceVersion("")
				if err := client.IgnoreAlreadyExists(c.Create(t.Context(), stored)); err != nil {
					t.Fatal(err)
				}
			}

			got := triggered(t, c, cl, e.old, now)
			t.Logf("wakes %v", got)
			var missing, wrong []string
			for _, n := range e.must {
				if !slices.Contains(got, n) {
					missing = append(missing, n)
				}
			}
			for _, n := range e.mustNot {
				if slices.Contains(got, n) {
					wrong = append(wrong, n)
				}
			}
			if len(missing) > 0 || len(wrong) > 0 {
				t.Errorf("triggered %v, want also %v, and not %v", got, missing, wrong)
			}
		})
	}
}
