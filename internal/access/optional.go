package access

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Optional says whether an object's kind is installed, and whether the operator has applied the object.
type Optional struct{ Installed, Ours bool }

// LookupOptional reads an unwatched object of a third party's kind into obj. A missing CRD is not an error.
//
// wanted says whether the caller is going to apply the object. If not, Forbidden is no error either: an operator that
// lacks the RBAC for a kind is taken to own no such object.
func (r Reader) LookupOptional(ctx context.Context, obj kit.Object, wanted bool) (Optional, error) {
	return kit.Unwatched(ctx, kit.Name(obj), func() (Optional, error) {
		found, err := kube.Get(ctx, r.Live, client.ObjectKeyFromObject(obj), obj)
		if meta.IsNoMatchError(err) || (apierrors.IsForbidden(err) && !wanted) {
			return Optional{}, nil
		}
		return Optional{Installed: true, Ours: found && obj.GetLabels()[names.OwnedLabel] == "true"}, err
	})
}
