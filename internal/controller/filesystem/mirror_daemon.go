package filesystem

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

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

const (
	mirrorID  = "fs-mirror"
	mirrorApp = "rook-ceph-" + mirrorID
)

// DefineMirrorDaemon returns the CephFilesystemMirror controller.
func DefineMirrorDaemon(r access.Reader) kit.Definition {
	all := &cephv1.CephFilesystemMirrorList{}
	return child.Define(r, &mirrorDaemon{r}, kit.Options{Watches: daemons.Watches(names.CephFSMirror, all, kube.ToAll(all))})
}

type mirrorDaemon struct{ reader access.Reader }

type mirrorDaemonState struct {
	// rival names an older CephFilesystemMirror, if there is one. A cluster has only one daemon, which the oldest object runs.
	rival  string
	daemon daemons.State
}

func (*mirrorDaemon) New() *cephv1.CephFilesystemMirror { return &cephv1.CephFilesystemMirror{} }

func (c *mirrorDaemon) Observe(ctx context.Context, mirror *cephv1.CephFilesystemMirror, cluster access.Cluster) (observed mirrorDaemonState, err error) {
	observed.rival, err = child.Rival(ctx, c.reader.Live, mirror)
	if err != nil || observed.rival != "" {
		return observed, err
	}

	observed.daemon, err = daemons.Observe(ctx, c.reader, cluster, daemons.Set{
		Type:           names.CephFSMirror,
		Owner:          mirror,
		IDs:            []string{mirrorID},
		Remove:         deleting(mirror),
		DeleteLostPods: true,
		User:           mirrorUser,
		Deployment: func(id, keyVersion string) *appsv1.Deployment {
			return mirrorDeployment(mirror, cluster, id, keyVersion)
		},
	})
	return observed, err
}

func mirrorUser(id string) cephx.User {
	return cephx.User{Entity: "client." + id, Secret: "rook-ceph-" + id + "-keyring", Caps: auth.Caps{
		"mon": "allow profile cephfs-mirror",
		"mgr": "allow r",
		"mds": "allow r",
		"osd": "allow rw tag cephfs metadata=*, allow r tag cephfs data=*",
	}}
}

// mirrorDeployment builds the Deployment of cephfs-mirror, with a sidecar that stores the daemon's progress for the status.
func mirrorDeployment(mirror *cephv1.CephFilesystemMirror, cluster access.Cluster, id, keyVersion string) *appsv1.Deployment {
	deployment := daemons.Mirror(cluster,
		podspec.Daemon{Type: names.CephFSMirror, ID: id, Name: "rook-ceph-" + id, KeyringVersion: keyVersion, PartOf: names.LabelValue(mirror.Name)},
		mirrorUser(id),
		podspec.UserOfChild(mirror),
		"cephfs-mirror")

	pod := &deployment.Spec.Template.Spec
	sidecar := pod.Containers[0].DeepCopy()
	sidecar.Name = "progress"
	sidecar.Env = podspec.MonEnv()
	sidecar.Args = []string{"mirror-progress", id, "--", "--mon-host=$(ROOK_CEPH_MON_HOST)", "--keyring=/etc/ceph/keyring-store/keyring"}
	// The sidecar keeps the daemon's limits, which a ResourceQuota may require, but requests little.
	sidecar.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("5m"), corev1.ResourceMemory: resource.MustParse("32Mi")}
	pod.Containers = append(pod.Containers, *sidecar)
	return deployment
}

func (*mirrorDaemon) Plan(mirror *cephv1.CephFilesystemMirror, _ access.Cluster, observed mirrorDaemonState) kit.Plan {
	if observed.rival != "" {
		return child.Conflict("metadata.name", "CephFilesystemMirror %s already runs the daemon, which serves all filesystems", observed.rival)
	}

	plan := observed.daemon.Plan()
	updated := mirror.DeepCopy()
	updated.Status.Cephx.Daemon = observed.daemon.KeyStatus(mirror.Status.Cephx.Daemon)
	plan.Status = updated
	return plan
}

func (*mirrorDaemon) Teardown(_ *cephv1.CephFilesystemMirror, _ access.Cluster, s mirrorDaemonState) kit.Plan {
	return s.daemon.Plan()
}

// TeardownSparesProvider implements child.SparesProvider.
func (*mirrorDaemon) TeardownSparesProvider() {}
