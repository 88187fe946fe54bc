package kube

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Absent is a pseudo resourceVersion. An object that is applied with it is created, which fails if it exists already.
const Absent = "absent"

// ServerSideApply applies u (from ToApply) as FieldOwner, forcing conflicts. u is overwritten with
// the response.
func ServerSideApply(ctx context.Context, c client.Client, u *unstructured.Unstructured) error {
	if u.GetResourceVersion() == Absent {
		u.SetResourceVersion("")
		return c.Create(ctx, u, client.FieldOwner(FieldOwner))
	}
	return c.Apply(ctx, client.ApplyConfigurationFromUnstructured(u), client.FieldOwner(FieldOwner), client.ForceOwnership)
}

// Apply is ServerSideApply for a caller that does not need the response. For a built-in kind, the response then
// comes as protobuf, which is much cheaper than JSON for both the API server and the operator.
func Apply(ctx context.Context, c client.Client, u *unstructured.Unstructured) error {
	if u.GetResourceVersion() == Absent || !scheme.Scheme.Recognizes(u.GroupVersionKind()) {
		return ServerSideApply(ctx, c, u)
	}

	response, err := NewLike(c.Scheme(), u)
	if err != nil {
		return err
	}
	body, err := json.Marshal(u.Object)
	if err != nil {
		return err
	}

	response.SetNamespace(u.GetNamespace())
	response.SetName(u.GetName())
	return c.Patch(ctx, response, client.RawPatch(types.ApplyPatchType, body), client.FieldOwner(FieldOwner), client.ForceOwnership)
}

// immutableFields returns, by kind, the fields that cannot be changed once an object
// exists, from the validation of Kubernetes. An entry covers what is below it.
func immutableFields(kind string) []string {
	switch kind {
	case "Deployment", "DaemonSet":
		return []string{"spec.selector"}
	case "StatefulSet":
		return []string{"spec"} // all but a few fields; the server names just "spec"
	case "Job":
		return []string{"spec.selector", "spec.template", "spec.completions", "spec.completionMode", "spec.podFailurePolicy"}
	case "PersistentVolumeClaim":
		return []string{"spec"}
	case "PersistentVolume":
		return []string{"spec.persistentvolumesource", "spec.persistentVolumeSource", "spec.nodeAffinity"}
	case "Service":
		return []string{"spec.clusterIP", "spec.clusterIPs"}
	case "Secret", "ConfigMap":
		return []string{"data", "stringData", "binaryData", "immutable", "type"}
	case "StorageClass", "VolumeSnapshotClass":
		return []string{"provisioner", "parameters", "reclaimPolicy", "volumeBindingMode", "driver", "deletionPolicy"}
	case "CSIDriver":
		return []string{"spec"}
	case "RoleBinding", "ClusterRoleBinding":
		return []string{"roleRef"}
	case "EndpointSlice":
		return []string{"addressType"}
	}
	return nil
}

// ImmutableField returns the field path if err rejects a change to an immutable field of kind. It
// uses the error's reason and field, not its text.
func ImmutableField(err error, kind string) (field string, ok bool) {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || status.Status().Reason != metav1.StatusReasonInvalid || status.Status().Details == nil {
		return "", false
	}

	for _, cause := range status.Status().Details.Causes {
		for _, path := range immutableFields(kind) {
			if cause.Field == path || strings.HasPrefix(cause.Field, path+".") {
				return cause.Field, true
			}
		}
	}
	return "", false
}
