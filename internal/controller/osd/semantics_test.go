package osd

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// TestRookSemantics checks the behavior that users of Rook rely on, and the deliberate differences from Rook.
func TestRookSemantics(t *testing.T) {
	checkDeploymentAfterChanges(t)
	checkUpdateSettings(t)
}

// checkDeploymentAfterChanges starts each case with osd.0 of the class hdd on node n1. The case changes the spec or the
// observed state, and checks the Deployment that the operator then wants.
func checkDeploymentAfterChanges(t *testing.T) {
	// outcome is what the cases check of the desired Deployment.
	type outcome struct {
		class, memoryLimit, location string
		restarts                     bool
	}

	// The node had no topology labels when the Deployment was created, while Ceph has the host in a zone and a rack.
	asCreated := outcome{class: "hdd", memoryLimit: "4Gi", location: "root=default host=n1"}
	asInCeph := outcome{class: "hdd", memoryLimit: "4Gi", location: "root=default host=n1 zone=east rack=rack1"}

	limit := func(memory string) corev1.ResourceRequirements {
		return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}}
	}
	setClassInCeph := func(observed *DaemonObserved, class string) { observed.treeNode("osd.0").DeviceClass = class }

	for _, c := range []struct {
		name         string
		noDeployment bool
		change       func(*cephv1.ClusterSpec, *DaemonObserved)
		want         outcome
	}{
		{
			name:   "an OSD keeps running when its node leaves the spec",
			change: func(cl *cephv1.ClusterSpec, _ *DaemonObserved) { cl.Storage.Nodes = nil },
			want:   asCreated,
		},
		{
			name: "an OSD keeps its location when its node's topology labels change",
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) {
				observed.Nodes = nodesOf(nodeAt("n1", topology{zone: "west"}))
			},
			want: asCreated,
		},
		{
			name:         "a deleted Deployment returns with its location in Ceph despite invalid labels and config",
			noDeployment: true,
			change: func(cl *cephv1.ClusterSpec, observed *DaemonObserved) {
				observed.Nodes = nodesOf(nodeAt("n1", topology{zone: "same", rack: "same"})) // CRUSH names must be unique
				cl.Storage.Config = map[string]string{"osdsPerDevice": "many"}
			},
			want: asInCeph,
		},
		{
			name:         "a new OSD joins its neighbour's CRUSH host despite a custom hostname label",
			noDeployment: true,
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) {
				// The zone label serves as the custom label, and would name the CRUSH host h1.
				observed.HostLabel = corev1.LabelTopologyZone
				observed.Nodes = nodesOf(nodeAt("n1", topology{zone: "h1"}))

				// Only the neighbor osd.1 has booted, in the CRUSH host n1.
				observed.Tree = treeWith("n1", 1)
				observed.OSDs = inventory.Rows{1: {Ceph: inventory.State{Exists: true, Booted: true}}}
				observed.Decisions = append(observed.Decisions, plan.Decision{ID: 1, Action: plan.Keep, Record: reports.Record{Host: "n1"}})
			},
			want: asInCeph,
		},
		{
			name:         "a disk that was moved from another node gets the location of its new node",
			noDeployment: true,
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) {
				observed.Nodes = nodesOf(nodeAt("n1", topology{}), nodeAt("n2", topology{}))
				observed.treeNode("n1").Name = "n2" // Ceph still has the OSD on n2
			},
			want: asCreated,
		},
		{
			name:   "an OSD whose class changes restarts with the label and resources of the new class",
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) { setClassInCeph(observed, "nvme") },
			want:   outcome{class: "nvme", memoryLimit: "8Gi", location: asCreated.location, restarts: true},
		},
		{
			name:   "an OSD is not restarted while it is between two classes",
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) { setClassInCeph(observed, "") },
			want:   asCreated,
		},
		{
			name: "a stale class in an LV tag does not restart an OSD",
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) {
				observed.Decisions[0].Record.DeviceClass = "nvme"
			},
			want: asCreated,
		},
		{
			name:   "a corrected encryption label does not restart an OSD",
			change: func(_ *cephv1.ClusterSpec, observed *DaemonObserved) { observed.Decisions[0].Record.Encrypted = true },
			want:   asCreated,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			cl.Spec.Storage.Nodes = []cephv1.Node{{Name: "n1"}}
			cl.Spec.Resources = cephv1.ResourceSpec{"osd-hdd": limit("4Gi"), "osd-nvme": limit("8Gi")}

			var live *appsv1.Deployment
			if !c.noDeployment {
				live, _ = desiredDeployment(t, cl, newOSD())
			}
			observed := bootedOSD(live)
			setClassInCeph(&observed, "hdd")

			c.change(&cl.Spec, &observed)

			desired, restarts := desiredDeployment(t, cl, observed)
			pod := desired.Spec.Template
			got := outcome{
				class:       pod.Labels[names.DeviceClassLabel],
				memoryLimit: pod.Spec.Containers[0].Resources.Limits.Memory().String(),
				location:    spec.LocationOf(desired),
				restarts:    restarts,
			}
			if got != c.want {
				t.Errorf("Deployment = %+v, want %+v", got, c.want)
			}
		})
	}
}

// checkUpdateSettings checks the spec fields that govern OSD updates. Each row has a spec in YAML, a function that
// derives a value from it, and that value as text.
func checkUpdateSettings(t *testing.T) {
	maintenanceTimeout := func(cl *cephv1.CephCluster) any { return cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout() }
	maxParallel := func(cl *cephv1.CephCluster) any { return cl.Spec.Storage.EffectiveOSDMaxUpdatesInParallel() }

	// continuesAfter tells whether an update continues after ok-to-stop has been failing for the given time.
	continuesAfter := func(wait time.Duration) func(*cephv1.CephCluster) any {
		return func(cl *cephv1.CephCluster) any {
			since := metav1.Unix(1, 0)
			cl.Status.Components = map[string]cephv1.ComponentStatus{names.ComponentOSD: {Reason: budget.ReasonOSD, Since: since}}
			return continueAfterTimeout(cl, since.Add(wait))
		}
	}

	spectest.Row(t, "the OSD maintenance timeout is 30 minutes by default",
		``, maintenanceTimeout, "30m0s")
	spectest.Row(t, "osdMaintenanceTimeout is in minutes",
		`disruptionManagement: {osdMaintenanceTimeout: 5}`, maintenanceTimeout, "5m0s")
	spectest.Row(t, "up to 20 OSDs are updated at once by default",
		``, maxParallel, "20")
	spectest.Row(t, "continuing an unhealthy upgrade does not restart an OSD at once, unlike in Rook",
		`continueUpgradeAfterChecksEvenIfNotHealthy: true`, continuesAfter(0), "false")
	spectest.Row(t, "an unhealthy upgrade continues after the timeout if the spec allows it",
		`continueUpgradeAfterChecksEvenIfNotHealthy: true`, continuesAfter(10*time.Minute), "true")
}

// A new OSD gets no Deployment while the storage config is invalid, because it might join the wrong CRUSH root.
func TestInvalidConfigHoldsAFirstBoot(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Storage.Config = map[string]string{"crushRoot": "not valid"}
	observed := newOSD()
	observed.buildDesired(cl)
	if len(observed.Desired) > 0 || len(observed.Problems) != 1 {
		t.Errorf("Desired = %v, Problems = %v; want only a problem", observed.Desired, observed.Problems)
	}
}
