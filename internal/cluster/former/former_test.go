package former

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"
)

// Each case is a Deployment with one container in the namespace "operators". The test checks which operator that is,
// whether it runs, and whether it watches the namespace "storage".
func TestIdentify(t *testing.T) {
	for _, tc := range []struct {
		deployment string
		// container is a YAML mapping without its braces.
		container string
		// replicas is spec.replicas, and pods is status.replicas.
		replicas, pods int32
		// want is "" for a Deployment of no former operator.
		want                     Product
		wantRunning, wantWatches bool
	}{
		{
			deployment: RookDeployment, container: `args: [ceph, operator]`,
			replicas: 1, pods: 0, want: Rook, wantRunning: true, wantWatches: true,
		},
		{
			deployment: RookDeployment, container: `args: [ceph, operator]`,
			replicas: 0, pods: 1, want: Rook, wantRunning: true, wantWatches: true,
		},
		{
			deployment: RookDeployment, container: `command: [rook, ceph, operator]`,
			replicas: 0, pods: 0, want: Rook, wantWatches: true,
		},
		{
			deployment: RookDeployment, container: `args: [ceph, operator], env: [{name: ROOK_CURRENT_NAMESPACE_ONLY, value: "true"}]`,
			replicas: 1, pods: 1, want: Rook, wantRunning: true,
		},

		// Castellan is recognized by its command or by the name of its image, but not by the registry or the path.
		{deployment: RookDeployment, container: `command: [castellan], args: [operator]`, replicas: 1, pods: 1},
		{deployment: RookDeployment, container: `image: "registry:5000/castellan:v1", args: [ceph, operator]`, replicas: 1, pods: 1},
		{
			deployment: RookDeployment, container: `image: "castellan:5000/castellan/ceph:v1", args: [ceph, operator]`,
			replicas: 1, pods: 1, want: Rook, wantRunning: true, wantWatches: true,
		},

		// ceph-csi-operator is recognized by the name of its Deployment or by its image.
		{
			deployment: "ceph-csi-controller-manager", container: `env: [{name: WATCH_NAMESPACE, value: "a,storage"}]`,
			replicas: 1, pods: 1, want: CSI, wantRunning: true, wantWatches: true,
		},
		{
			deployment: "ceph-csi-operator-controller-manager", container: `image: manager`,
			replicas: 1, pods: 1, want: CSI, wantRunning: true,
		},
		{
			deployment: "renamed", container: `image: "quay.io/cephcsi/ceph-csi-operator:v1", env: [{name: WATCH_NAMESPACE, value: a}]`,
			replicas: 1, pods: 1, want: CSI, wantRunning: true,
		},
		{deployment: "csi-addons-controller-manager", container: `image: csiaddons`, replicas: 1, pods: 1},
	} {
		deployment := &appsv1.Deployment{}
		deployment.Namespace = "operators"
		deployment.Name = tc.deployment
		deployment.Spec.Replicas = &tc.replicas
		deployment.Status.Replicas = tc.pods
		if err := yaml.UnmarshalStrict([]byte("[{"+tc.container+"}]"), &deployment.Spec.Template.Spec.Containers); err != nil {
			t.Fatal(err)
		}

		operator, found := Identify(deployment)
		if operator.Product != tc.want || operator.Running != tc.wantRunning {
			t.Errorf("%+v: got %q and running %t, want %q and %t", tc, operator.Product, operator.Running, tc.want, tc.wantRunning)
		}
		if found && operator.Watches([]string{"storage"}) != tc.wantWatches {
			t.Errorf("%+v: Watches = %t, want %t", tc, !tc.wantWatches, tc.wantWatches)
		}
	}
}
