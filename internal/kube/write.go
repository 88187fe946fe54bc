package kube

import (
	"context"
	"encoding/json"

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
