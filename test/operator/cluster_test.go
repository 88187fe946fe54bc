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
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/test/lib/rig"
)

// clusterRig adds the checks of these tests to the in-memory rig.
type clusterRig struct{ *rig.Memory }

// rigSize is the number of simulated nodes, and of blank disks on each. By default, each disk becomes one OSD.
type rigSize struct{ nodes, disksPerNode int }

// newRig returns an operator and nodes without a CephCluster. Create adds the cluster, and Ready(n) waits for n OSDs.
func newRig(t *testing.T, size rigSize) *clusterRig {
	return &clusterRig{rig.InMemory(t, size.nodes, size.disksPerNode)}
}

// A steady cluster costs nothing, even after a restart: no write to Kubernetes, no change to Ceph.
func TestASteadyClusterIsLeftAlone(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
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
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
	r.Create()

	// Each operator process is killed after a few effects, and later ones get further.
	fsids := map[string]bool{}
	for i := range 24 {
		r.Operator.Crash(1+i/3, kittest.After)
		r.Step()
		var secret corev1.Secret
		if r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &secret) == nil {
			fsids[string(secret.Data["fsid"])] = true
		}
	}

	r.Ready(3)
	if len(fsids) != 1 {
		t.Errorf("the cluster was bootstrapped %d times, want once", len(fsids))
	}
	if r.Ceph.DataLost() != nil {
		t.Errorf("data lost: %v", r.Ceph.DataLost())
	}
}

// The Secret rook-ceph-mon is the cluster's identity: its fsid and first keys. Once it is deleted, the operator must wait for the
// user to restore it, and not bootstrap a new cluster.
func TestLostIdentityIsNotRecreated(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
	r.Create()
	r.Ready(3)

	var secret corev1.Secret
	if err := r.Client.Get(t.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "rook-ceph-mon"}, &secret); err != nil {
		t.Fatal(err)
	}
	saved := secret.DeepCopy()
	secret.Finalizers = nil
	if err := r.Client.Update(t.Context(), &secret); err != nil {
		t.Fatal(err)
	}
	if err := r.Client.Delete(t.Context(), &secret); err != nil {
		t.Fatal(err)
	}

	r.Restart()
	r.Condition("lifecycle", "False", "refusing to bootstrap a new cluster")
	if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(saved), &secret); err == nil {
		t.Fatal("Secret rook-ceph-mon exists again, want no new identity")
	}

	// The user restores the Secret from a backup.
	saved.ResourceVersion = ""
	saved.UID = ""
	if err := r.Client.Create(t.Context(), saved); err != nil {
		t.Fatal(err)
	}
	r.Ready(3)
}

// The prepare Job of node 2 does not end. The other nodes get their OSDs, but the cluster is not Ready until that Job ends.
func TestANodeThatHangsDelaysNoOther(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
	r.Sim.Hold(r.Node(2), true)
	r.Create()

	r.Eventually(40*time.Second, "the other nodes' OSDs", func() error {
		if n := len(r.Ceph.RunningOSDs()); n != 2 {
			return fmt.Errorf("%d OSDs run, want 2", n)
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

// Edits of a running cluster reach its daemons: first a lower mgr count, then an annotation for all pods.
func TestSpecEdits(t *testing.T) {
	r := newRig(t, rigSize{nodes: 3, disksPerNode: 1})
	r.Create()
	r.Ready(3)

	r.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Mgr.Count = 1 })
	r.Eventually(10*time.Second, "one mgr", func() error {
		var list appsv1.DeploymentList
		if err := r.Client.List(t.Context(), &list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": "rook-ceph-mgr"}); err != nil {
			return err
		}
		if len(list.Items) != 1 {
			return fmt.Errorf("%d mgrs, want 1", len(list.Items))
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
	// These are the app labels of the first workload of a cluster, and of the first workload of an OSD.
	const monApp, prepareApp = "rook-ceph-mon", "rook-ceph-osd-prepare"
	cases := []struct {
		name   string
		change func(*cephv1.CephCluster)
		// condition must become False, with wantText in its message.
		condition, wantText string
		// absentApp, if set, is the app label of the workloads that must not be created.
		absentApp string
	}{
		{
			name:      "forbidden directory",
			condition: "lifecycle",
			wantText:  "spec.dataDirHostPath",
			change:    func(cl *cephv1.CephCluster) { cl.Spec.DataDirHostPath = "/etc/ceph" },
			absentApp: monApp,
		},
		{
			name:      "no such node",
			condition: "provisioning",
			wantText:  "spec.storage.nodes[1].name",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: "nowhere"})
			},
		},
		{
			name:      "invalid setting",
			condition: "provisioning",
			wantText:  "spec.storage.config[osdsPerDevice]",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.Config = map[string]string{"osdsPerDevice": "two"}
			},
			absentApp: prepareApp,
		},
		{
			name:      "invalid setting of a node",
			condition: "provisioning",
			wantText:  "spec.storage.nodes[0].config[encryptedDevice]",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.Nodes[0].Config = map[string]string{"encryptedDevice": "yes"}
			},
			absentApp: prepareApp,
		},
		{
			name:      "filter that is no regexp",
			condition: "provisioning",
			wantText:  "deviceFilter",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DeviceFilter = "sd["
			},
			absentApp: prepareApp,
		},
		{
			name:      "path filter that is no regexp",
			condition: "provisioning",
			wantText:  "devicePathFilter",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.DevicePathFilter = "(/dev"
			},
			absentApp: prepareApp,
		},
		{
			name:      "no such device",
			condition: "provisioning",
			wantText:  "/dev/nowhere",
			change: func(cl *cephv1.CephCluster) {
				cl.Spec.Storage.UseAllDevices = nil
				cl.Spec.Storage.Devices = []cephv1.Device{{Name: "/dev/nowhere"}}
			},
			absentApp: "rook-ceph-osd",
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
			r.Create(oneMonAndMgr, c.change)
			r.Condition(c.condition, "False", c.wantText)
			if c.absentApp == "" {
				return
			}
			r.Settle()
			for _, list := range []client.ObjectList{&appsv1.DeploymentList{}, &batchv1.JobList{}, &corev1.PodList{}} {
				if err := r.Client.List(t.Context(), list, client.InNamespace(r.Namespace), client.MatchingLabels{"app": c.absentApp}); err != nil || meta.LenList(list) != 0 {
					t.Errorf("%d items in %T with app %s, error %v; want none", meta.LenList(list), list, c.absentApp, err)
				}
			}
		})
	}
}

func TestASecondClusterInANamespaceIsRefused(t *testing.T) {
	r := newRig(t, rigSize{nodes: 1, disksPerNode: 1})
	r.Create(oneMonAndMgr)
	r.Ready(1)

	second := &cephv1.CephCluster{Name: "another", Namespace: r.Namespace, Spec: *r.Get().Spec.DeepCopy()}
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
			return fmt.Errorf("lifecycle = %+v, want it to be False and name the first cluster", c)
		}
		return nil
	})

	// The first cluster is not affected.
	r.Ready(1)
}
