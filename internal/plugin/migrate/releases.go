package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/version"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

const oldestKubernetes = "1.32"

// versionedDaemons returns the Deployments that every upgrade of Rook rewrites.
func (in *Installation) versionedDaemons() (list []*appsv1.Deployment) {
	types := []names.DaemonType{names.Mon, names.Mgr, names.OSD, names.MDS, names.RGW}
	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		for _, d := range in.objectsOf[*appsv1.Deployment](cl.Namespace) {
			if slices.Contains(types, names.DaemonOfApp(d.Labels["app"]).Type) {
				list = append(list, d)
			}
		}
	}
	return list
}

// rookRelease returns the newest release of Rook that has written a daemon's Deployment. An external cluster has no
// daemons, so the operator's image decides.
func (in *Installation) rookRelease() former.Release {
	var newest former.Release
	for _, d := range in.versionedDaemons() {
		newest = max(newest, former.ReleaseOf(d))
	}
	return cmp.Or(newest, former.ReleaseOfImage(in.operators[0].Image))
}

// checkRelease refuses a release that is not adopted, and an upgrade of Rook that is under way.
func (in *Installation) checkRelease(r *Report) {
	operator := in.operators[0]
	running := in.rookRelease()                     // of the daemons, or 0 if it is unknown
	tagged := former.ReleaseOfImage(operator.Image) // of the operator
	switch {
	case running == 0:
		r.Unsupported.warn(operator.Object, "neither the daemons nor its image name a release; make sure that it is Rook %s to %s",
			former.Oldest, former.Newest)
	case running < tagged && tagged <= former.Newest:
		r.Unfinished.block(operator.Object, "it is Rook %s, and the daemons are still those of %s; let Rook finish its upgrade", tagged, running)
	case running.Refusal() != "":
		r.Unsupported.block(operator.Object, "%s", running.Refusal())
	}

	for _, d := range in.versionedDaemons() {
		// A daemon that is not ready does not block, because Rook never updates an OSD whose node is gone.
		if own := former.ReleaseOf(d); own.Before(running) && d.Status.ReadyReplicas > 0 {
			r.Unfinished.block(d, "Rook has not updated it from %s to %s; let Rook finish, or remove its label %s if Rook skips it",
				own, running, former.VersionLabel)
		}
	}
}

// checkAdoptable adds the reasons for which Castellan's operator would refuse to adopt the mons, as for a cluster that was
// stopped long ago. It leaves out the refusals of checkRelease and checkSupport, which judge the same versions.
func (in *Installation) checkAdoptable(f *findings) {
	for _, namespace := range slices.Sorted(maps.Keys(in.unadoptable)) {
		why := in.unadoptable[namespace]
		oldCeph := slices.ContainsFunc(in.objectsOf[*cephv1.CephCluster](namespace), func(cl *cephv1.CephCluster) bool {
			return former.CephRefusal(pods.Accepted(cl).Version) != ""
		})
		reported := oldCeph || in.rookRelease().Refusal() != ""
		if why != "" && !reported {
			*f = append(*f, Finding{Object: "the mon Deployments in namespace " + namespace, Blocking: true, Message: why})
		}
	}
}

// checkKubernetes blocks if Kubernetes is too old. It goes by the newest kubelet, which is never newer than the API server.
func (in *Installation) checkKubernetes(f *findings) {
	var newest *version.Version
	for i := range in.nodes {
		v, err := version.ParseGeneric(in.nodes[i].Status.NodeInfo.KubeletVersion)
		if err != nil {
			continue
		}
		if newest == nil || newest.LessThan(v) {
			newest = v
		}
	}

	if newest != nil && newest.LessThan(version.MustParseGeneric(oldestKubernetes)) {
		f.block(in.operators[0].Object, "the nodes run Kubernetes %s; upgrade to %s or newer first, which needs Rook 1.16 or newer", newest, oldestKubernetes)
	}
}

// checkBucketClaims finds the keys that Rook's bucket claims may no longer use. Tenants write claims, so none blocks.
func (in *Installation) checkBucketClaims(f *findings) {
	allowed := bucketconfig.ParseAllowed(in.parsedSettings().Claims.AllowedConfig)
	for _, claim := range in.objectsOf[*bucketv1alpha1.ObjectBucketClaim]("") {
		if !strings.HasSuffix(claim.Labels["bucket-provisioner"], "ceph.rook.io-bucket") {
			continue
		}
		for _, key := range bucketconfig.Known() {
			if claim.Spec.AdditionalConfig[key] != "" && !slices.Contains(allowed, key) {
				f.warn(claim, "spec.additionalConfig.%s: the bucket stays as it is; to have the key applied, add it to %s", key, bucketconfig.AllowSetting)
			}
		}
	}
}
