package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

func (r *clusterRig) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// podsOf returns the pods of a type of daemon, terminating ones included.
func (r *clusterRig) podsOf(t names.DaemonType) []corev1.Pod {
	r.T.Helper()
	var list corev1.PodList
	r.must(r.Client.List(r.T.Context(), &list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": t.App()}))
	return list.Items
}

// allRun waits until a type of daemon has Deployments, each with a ready pod. If except is not "", no pod may be on that node.
func (r *clusterRig) allRun(t names.DaemonType, except string, limit time.Duration) {
	r.T.Helper()
	r.Eventually(limit, "the daemons of type "+string(t), func() error {
		var list appsv1.DeploymentList
		r.must(r.Client.List(r.T.Context(), &list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": t.App()}))
		if len(list.Items) == 0 {
			return fmt.Errorf("there is no Deployment")
		}
		for _, d := range list.Items {
			if d.Status.ReadyReplicas == 0 {
				return fmt.Errorf("%s is not ready", d.Name)
			}
		}
		for _, p := range r.podsOf(t) {
			if p.Spec.NodeName == except && except != "" {
				return fmt.Errorf("pod %s is on %s", p.Name, except)
			}
		}
		return nil
	})
}

// lose cuts a node's power, and lets the short tolerations expire.
func (r *clusterRig) lose(node string) {
	r.T.Helper()
	r.Sim.Kill(node)
	r.Step()
	r.must(r.Sim.EvictFromDeadNodes(r.T.Context()))
}

// Each daemon that is not tied to a node must move when its node loses power. The old pod must go too: it would hold up the next
// update for ever.
func TestDaemonsLeaveALostNode(t *testing.T) {
	named := metav1.ObjectMeta{Namespace: "rook-ceph", Name: "my"}
	pool := cephv1.PoolSpec{Replicated: cephv1.ReplicatedSpec{Size: 3}}
	fs := &cephv1.CephFilesystem{ObjectMeta: named}
	fs.Spec.MetadataPool.Replicated.Size = 3
	fs.Spec.MetadataServer.ActiveCount = 1
	fs.Spec.DataPools = []cephv1.NamedPoolSpec{{PoolSpec: pool}}
	store := &cephv1.CephObjectStore{ObjectMeta: named}
	store.Spec.MetadataPool = pool
	store.Spec.DataPool = pool
	store.Spec.Gateway.Port = 80
	block := &cephv1.CephBlockPool{ObjectMeta: named}
	block.Spec.Replicated.Size = 3
	nvme := &cephv1.CephNVMeOFGateway{ObjectMeta: named, Spec: cephv1.NVMeOFGatewaySpec{Image: "nvmeof:1", Pool: "my", Group: "g", Instances: 1}}

	for daemon, objects := range map[names.DaemonType][]client.Object{
		names.Mgr:          nil,
		names.MDS:          {fs},
		names.RGW:          {store},
		names.NVMeOF:       {block, nvme},
		names.NFS:          {&cephv1.CephNFS{ObjectMeta: named, Spec: cephv1.NFSGaneshaSpec{Server: cephv1.GaneshaServerSpec{Active: 1}}}},
		names.RBDMirror:    {&cephv1.CephRBDMirror{ObjectMeta: named, Spec: cephv1.RBDMirroringSpec{Count: 1}}},
		names.CephFSMirror: {&cephv1.CephFilesystemMirror{ObjectMeta: named}},
	} {
		t.Run(string(daemon), func(t *testing.T) {
			r := newRig(t, rigSize{nodes: 4, disksPerNode: 1})
			r.ObjectStores = true
			r.Create()
			r.Ready(4)
			for _, o := range objects {
				r.must(r.Client.Create(t.Context(), o))
			}
			r.allRun(daemon, "", 2*time.Minute)

			node := r.podsOf(daemon)[0].Spec.NodeName
			r.lose(node)
			r.allRun(daemon, node, 2*time.Minute)
		})
	}
}

// A mon and an OSD on PVCs are on a node that stops answering. The node may still write to their volumes, so they move only after
// the user has tainted it as out of service.
func TestPortableDaemonsWaitForTheTaint(t *testing.T) {
	for name, tolerations := range map[string][]corev1.Toleration{"default": nil, "OSDs tolerate all taints": {{Operator: corev1.TolerationOpExists}}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, rigSize{nodes: 4, disksPerNode: 0})
			r.Create(func(cl *cephv1.CephCluster) {
				volume := cephv1.VolumeClaimTemplate{Name: "data", Spec: corev1.PersistentVolumeClaimSpec{
					StorageClassName: new("fast"), AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
					Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}},
				}}
				cl.Spec.Mon.VolumeClaimTemplate = volume.DeepCopy()
				volume.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
				cl.Spec.Storage = cephv1.StorageScopeSpec{StorageClassDeviceSets: []cephv1.StorageClassDeviceSet{{
					Name: "set", Count: 4, Portable: true, VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{volume},
					Placement: cephv1.Placement{Tolerations: tolerations},
				}}}
			})
			r.Ready(4)

			mon := r.podsOf(names.Mon)[0]
			node := mon.Spec.NodeName
			osds := slices.DeleteFunc(r.podsOf(names.OSD), func(p corev1.Pod) bool { return p.Spec.NodeName != node })
			osd := osds[0]
			degraded := func() string {
				return cephv1.FindCondition(r.Get().Status.Conditions, names.ConditionDegraded).Message
			}

			r.lose(node)
			for end := r.Operator.Now().Add(4 * time.Minute); r.Operator.Now().Before(end); {
				r.Step()
			}
			for _, p := range []*corev1.Pod{&mon, &osd} {
				if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(p), p); err != nil {
					t.Fatalf("want pod %s to keep its volume: %v", p.Name, err)
				}
			}
			for _, want := range []string{
				"mon." + mon.Labels["mon"], "osd." + osd.Labels[names.OSDIDLabel], "cannot leave unreachable node " + node,
				"make sure that the machine is off, then run: kubectl taint node " + node + " node.kubernetes.io/out-of-service=nodeshutdown:NoExecute",
			} {
				if !strings.Contains(degraded(), want) {
					t.Errorf("Degraded says %q, want it to contain %q", degraded(), want)
				}
			}
			mustDelete := strings.Contains(degraded(), "kubectl -n rook-ceph delete pod "+osd.Name)
			if mustDelete != (tolerations != nil) {
				t.Errorf("Degraded says %q, want it to name the pod only if that tolerates the taint", degraded())
			}

			// The user follows the advice.
			var n corev1.Node
			r.must(r.Client.Get(t.Context(), client.ObjectKey{Name: node}, &n))
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute})
			r.must(r.Client.Update(t.Context(), &n))
			if mustDelete {
				for i := range osds {
					r.must(r.Client.Delete(t.Context(), &osds[i]))
				}
			}
			r.allRun(names.Mon, node, time.Minute)
			r.allRun(names.OSD, node, time.Minute)
			r.Ready(4)
			r.Eventually(2*time.Minute, "the advice to go", func() error {
				if strings.Contains(degraded(), "cannot leave") {
					return fmt.Errorf("Degraded says %q", degraded())
				}
				return nil
			})
		})
	}
}
