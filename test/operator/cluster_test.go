package operator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/test/lib/rig"
)

// clusterRig adds the checks of these tests to the in-memory rig.
type clusterRig struct{ *rig.Memory }

func newRig(t *testing.T, nodes, disks int) *clusterRig {
	return &clusterRig{rig.InMemory(t, nodes, disks)}
}

// A steady cluster costs nothing, even after a restart: no write to Kubernetes, no change to Ceph.
func TestASteadyClusterIsLeftAlone(t *testing.T) {
	r := newRig(t, 3, 1)
	r.Create()
	r.Ready(3)
	r.Settle()
	r.Store.ResetWrites()
	r.Ceph.Reset()
	r.Settle()
	r.Restart()
	r.Settle()
	if writes := r.Store.Writes(); len(writes) > 0 {
		t.Errorf("writes to Kubernetes = %v, want none", writes)
	}
	if n := r.Ceph.Counters().Mutations; n > 0 {
		t.Errorf("%d changes to Ceph, want none", n)
	}
}

// The cluster comes up with a single identity despite repeated operator kills.
func TestKilledRepeatedlyDuringBringUp(t *testing.T) {
	r := newRig(t, 3, 1)
	r.Create()
	fsids := map[string]bool{}
	for i := range 24 {
		r.Operator.Crash(1+i/3, kittest.After)
		r.Step()
		var s corev1.Secret
		if r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &s) == nil {
			fsids[string(s.Data["fsid"])] = true
		}
	}
	r.Ready(3)
	if len(fsids) != 1 {
		t.Errorf("the cluster was bootstrapped %d times", len(fsids))
	}
	if r.Ceph.DataLost() != nil {
		t.Errorf("data lost: %v", r.Ceph.DataLost())
	}
}

func TestLostIdentityIsNotRecreated(t *testing.T) {
	r := newRig(t, 3, 1)
	r.Create()
	r.Ready(3)
	var s corev1.Secret
	if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &s); err != nil {
		t.Fatal(err)
	}
	saved := s.DeepCopy()
	s.Finalizers = nil
	if err := r.Client.Update(t.Context(), &s); err != nil {
		t.Fatal(err)
	}
	if err := r.Client.Delete(t.Context(), &s); err != nil {
		t.Fatal(err)
	}
	r.Restart()
	r.Condition("lifecycle", "False", "refusing to bootstrap a new cluster")
	if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(saved), &s); err == nil {
		t.Fatal("a new identity was made")
	}
	saved.ResourceVersion, saved.UID = "", ""
	if err := r.Client.Create(t.Context(), saved); err != nil {
		t.Fatal(err)
	}
	r.Ready(3)
}

func TestANodeThatHangsDelaysNoOther(t *testing.T) {
	r := newRig(t, 3, 1)
	r.Sim.Hold(r.Node(2), true)
	r.Create()
	r.Eventually(40*time.Second, "the other nodes' OSDs", func() error {
		if n := len(r.Ceph.RunningOSDs()); n != 2 {
			return fmt.Errorf("%d OSDs", n)
		}
		return nil
	})
	r.Condition("provisioning", "False", r.Node(2))
	if r.Get().Status.Phase == cephv1.ConditionReady {
		t.Error("Ready while a node's OSDs are missing")
	}
	r.Sim.Hold(r.Node(2), false)
	r.Ready(3)
}

func TestSpecEdits(t *testing.T) {
	r := newRig(t, 3, 1)
	r.Create()
	r.Ready(3)
	r.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
	r.Eventually(10*time.Second, "one mgr", func() error {
		var list appsv1.DeploymentList
		if err := r.Client.List(t.Context(), &list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": "rook-ceph-mgr"}); err != nil {
			return err
		}
		if len(list.Items) != 1 {
			return fmt.Errorf("%d mgrs", len(list.Items))
		}
		return nil
	})
	// A change of the pods' template rolls mons and OSDs one set at a time.
	r.Edit(func(cl *cephv1.CephCluster) {
		cl.Spec.Annotations = cephv1.AnnotationsSpec{"all": {"example.com/x": "1"}}
	})
	r.Eventually(60*time.Second, "all daemons restarted", func() error {
		var list appsv1.DeploymentList
		if err := r.Client.List(t.Context(), &list, client.InNamespace(r.Namespace)); err != nil {
			return err
		}
		for _, d := range list.Items {
			if d.Spec.Template.Annotations["example.com/x"] != "1" {
				return fmt.Errorf("%s is not updated; %+v", d.Name, r.Get().Status.BlockedBy)
			}
		}
		return nil
	})
	r.Ready(3)
	if lost := r.Ceph.DataLost(); lost != nil {
		t.Errorf("data lost: %v", lost)
	}
}

// An invalid or ambiguous spec yields a condition naming the field within seconds, and nothing is
// created for it.
func TestBadSpecsNameTheField(t *testing.T) {
	// App labels of the workloads that must not be created.
	const nothing, noOSDs = "rook-ceph-mon", "rook-ceph-osd-prepare"
	cases := []struct {
		name, condition, wantText string
		change                    func(*cephv1.CephCluster)
		absent                    string
	}{
		{"forbidden directory", "lifecycle", "spec.dataDirHostPath", func(cl *cephv1.CephCluster) { cl.Spec.DataDirHostPath = "/etc/ceph" }, nothing},
		{"no such node", "provisioning", "spec.storage.nodes[1].name", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: "nowhere"})
		}, ""},
		{"invalid setting", "provisioning", "spec.storage.config[osdsPerDevice]", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Config = map[string]string{"osdsPerDevice": "two"}
		}, noOSDs},
		{"invalid setting of a node", "provisioning", "spec.storage.nodes[0].config[encryptedDevice]", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.Nodes[0].Config = map[string]string{"encryptedDevice": "yes"}
		}, noOSDs},
		{"filter that is no regexp", "provisioning", "deviceFilter", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.UseAllDevices, cl.Spec.Storage.DeviceFilter = nil, "sd["
		}, noOSDs},
		{"path filter that is no regexp", "provisioning", "devicePathFilter", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.UseAllDevices, cl.Spec.Storage.DevicePathFilter = nil, "(/dev"
		}, noOSDs},
		{"no such device", "provisioning", "/dev/nowhere", func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.UseAllDevices, cl.Spec.Storage.Devices = nil, []cephv1.Device{{Name: "/dev/nowhere"}}
		}, "rook-ceph-osd"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 1, 1)
			r.Create(func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1; cl.Spec.Mgr.Count = 1 }, c.change)
			r.Condition(c.condition, "False", c.wantText)
			if c.absent == "" {
				return
			}
			r.Settle()
			for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &batchv1.JobList{}, &corev1.PodList{}} {
				if err := r.Client.List(t.Context(), list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": c.absent}); err != nil || meta.LenList(list) != 0 {
					t.Errorf("%d of %T with app %s: %v", meta.LenList(list), list, c.absent, err)
				}
			}
		})
	}
}

func TestASecondClusterInANamespaceIsRefused(t *testing.T) {
	r := newRig(t, 1, 1)
	r.Create(func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1; cl.Spec.Mgr.Count = 1 })
	r.Ready(1)
	second := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Name: "another", Namespace: r.Namespace}, Spec: *r.Get().Spec.DeepCopy()}
	if err := r.Client.Create(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	r.Eventually(20*time.Second, "refusal", func() error {
		var cl cephv1.CephCluster
		if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(second), &cl); err != nil {
			return err
		}
		c := statustest.Find(&cl, "lifecycle")
		if c == nil || c.Status != "False" || !strings.Contains(c.Message, "rook-ceph already exists") {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	r.Ready(1)
}
