package rbdmirror

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const app = "rook-ceph-rbd-mirror"

// DefineDaemons returns the CephRBDMirror controller.
func DefineDaemons(r access.Reader) kit.Definition {
	all := &cephv1.CephRBDMirrorList{}
	return child.Define(r, daemonController{r}, kit.Options{Watches: daemons.Watches(names.RBDMirror, all, kube.ToAll(all))})
}

type daemonController struct{ reader access.Reader }

type daemonState struct {
	daemons.State
	// Rival is the older CephRBDMirror that runs the daemons, if there is one.
	Rival string
}

func (daemonController) New() *cephv1.CephRBDMirror { return &cephv1.CephRBDMirror{} }

func (c daemonController) Observe(ctx context.Context, obj *cephv1.CephRBDMirror, cluster access.Cluster) (observed daemonState, err error) {
	observed.Rival, err = child.Rival(ctx, c.reader.Cache, obj)
	if err != nil || observed.Rival != "" {
		return observed, err
	}

	observed.State, err = daemons.Observe(ctx, c.reader, cluster, daemons.Set{
		Type:  names.RBDMirror,
		Owner: obj,
		// There is one Deployment, "a", with spec.count replicas.
		IDs:            daemons.Letters(1),
		Remove:         obj.DeletionTimestamp != nil,
		DeleteLostPods: true,
		User:           daemonUser,
		Deployment:     func(id, keyVersion string) *appsv1.Deployment { return deployment(obj, cluster, id, keyVersion) },
	})
	return observed, err
}

func daemonUser(id string) cephx.User {
	return cephx.User{Entity: "client.rbd-mirror." + id, Secret: app + "-" + id + "-keyring", Caps: auth.Caps{"mon": "profile rbd-mirror", "osd": "profile rbd"}}
}

func deployment(obj *cephv1.CephRBDMirror, cluster access.Cluster, id, keyVersion string) *appsv1.Deployment {
	spec := &obj.Spec
	mirror := daemons.Mirror(cluster,
		podspec.Daemon{Type: names.RBDMirror, ID: id, Name: app + "-" + id, KeyringVersion: keyVersion, PartOf: obj.Name},
		daemonUser(id),
		podspec.UserOfChild(obj),
		"rbd-mirror")
	mirror.Spec.Replicas = new(int32(spec.Count))

	// An update must not start an extra pod: ceph-csi considers an image to be in use if it has more watchers than spec.count.
	mirror.Spec.Strategy = appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{
		MaxSurge: new(intstr.FromInt32(0)), MaxUnavailable: new(intstr.FromInt32(1)),
	}}
	return mirror
}

func (daemonController) Plan(obj *cephv1.CephRBDMirror, _ access.Cluster, observed daemonState) kit.Plan {
	if observed.Rival != "" {
		return child.Conflict("metadata.name",
			"CephRBDMirror %s already runs this cluster's daemons; delete this one and raise spec.count there", observed.Rival)
	}

	plan := observed.Plan()
	updated := obj.DeepCopy()
	updated.Status.Cephx.Daemon = observed.KeyStatus(obj.Status.Cephx.Daemon)
	plan.Status = updated
	return plan
}

// TeardownSparesProvider implements child.SparesProvider.
func (daemonController) TeardownSparesProvider() {}

func (daemonController) Teardown(_ *cephv1.CephRBDMirror, _ access.Cluster, s daemonState) kit.Plan {
	return s.Plan()
}
