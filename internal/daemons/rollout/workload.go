package rollout

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
)

// KeepPods changes want so that applying it does not restart the pods of live for nothing. It is for a workload that is not
// a Ceph daemon and that Kubernetes rolls by itself, such as a CSI driver. The pods are kept in two cases: only nodeImage is
// new, or they are a former operator's and compatible accepts them. live may be nil and is not modified.
func KeepPods[W *appsv1.Deployment | *appsv1.DaemonSet](want, live W, nodeImage string, compatible func(want, live corev1.PodTemplateSpec) bool) {
	wantMeta, wantTemplate := partsOf(want)
	hash := pods.Hash(*wantTemplate, nodeImage)
	metav1.SetMetaDataAnnotation(wantMeta, names.TemplateHashAnnotation, hash)
	if live == nil {
		return
	}

	liveMeta, liveTemplate := partsOf(live)
	wantMeta.ResourceVersion = liveMeta.ResourceVersion

	unchanged := liveMeta.Annotations[names.TemplateHashAnnotation] == hash
	foreign := liveMeta.Annotations[names.AppliedHashAnnotation] == ""
	staysAdopted := unchanged && liveMeta.Annotations[names.AdoptedAnnotation] != ""
	adoptable := foreign && compatible(*wantTemplate, *liveTemplate)
	if staysAdopted || adoptable {
		*wantTemplate = *liveTemplate.DeepCopy()
		wantMeta.Annotations[names.AdoptedAnnotation] = "true"
	} else if unchanged {
		pods.KeepNodeImage(&wantTemplate.Spec, &liveTemplate.Spec, nodeImage)
	}
}

// partsOf returns the metadata and the pod template of a Deployment or DaemonSet.
func partsOf(workload any) (*metav1.ObjectMeta, *corev1.PodTemplateSpec) {
	if d, ok := workload.(*appsv1.Deployment); ok {
		return &d.ObjectMeta, &d.Spec.Template
	}
	d := workload.(*appsv1.DaemonSet)
	return &d.ObjectMeta, &d.Spec.Template
}
