package recreate

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
)

// onlyName is the set of fields that the creator of an object keeps. It shows who has created the object, and conflicts with no
// change, because a name never changes.
const onlyName = `{"f:metadata":{"f:name":{}}}`

// Create creates an object again as it was, so that Helm, Flux and Argo CD can go on changing it. It returns the live object,
// and whether that existed already. It changes no object that somebody else has created, and a second call finishes an
// interrupted one. Every command that creates a user's object again must use it: restore, restore-deleted, volume undelete and
// volume swap do.
//
// creator is a field manager that writes nothing else. If was has no managedFields, the fields belong to nobody until a tool
// applies them.
func Create(ctx context.Context, c client.Client, was *unstructured.Unstructured, creator string) (live *unstructured.Unstructured, existed bool, _ error) {
	live = successor(was)
	if err := c.Create(ctx, live, client.FieldOwner(creator)); err != nil {
		// The object is looked up after any error, not only AlreadyExists: validation, policies and quotas run before the API
		// server notices that the name is taken.
		if c.Get(ctx, client.ObjectKeyFromObject(was), live) != nil {
			return nil, false, err
		}
		existed = true
	}

	hasAllFields := func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == creator && entry.FieldsV1.GetRawString() != onlyName
	}
	if !slices.ContainsFunc(live.GetManagedFields(), hasAllFields) {
		return live, existed, nil
	}

	err := cli.Edit(ctx, c, live, func(live *unstructured.Unstructured) error {
		entries := live.GetManagedFields()
		if i := slices.IndexFunc(entries, hasAllFields); i >= 0 {
			entries[i].FieldsV1 = metav1.NewFieldsV1(onlyName)
			live.SetManagedFields(entries)
			returnFields(live, was)
		}
		return nil
	})
	return live, existed, err
}

// DryRun returns why the API server would refuse Create, although the old object may still have the name. The API server checks
// the name last, so AlreadyExists means that all other checks have passed.
func DryRun(ctx context.Context, c client.Client, was *unstructured.Unstructured) error {
	return client.IgnoreAlreadyExists(c.Create(ctx, successor(was), client.DryRunAll))
}

// OverQuota reports whether a ResourceQuota has refused an object. In a DryRun, the quota counts the old object too.
func OverQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota") // only the text identifies this refusal
}

// successor returns the object to create in place of was. Once it exists, returnFields must be applied to it.
func successor(was *unstructured.Unstructured) *unstructured.Unstructured {
	next := was.DeepCopy()
	for _, name := range []string{"uid", "resourceVersion", "generation", "creationTimestamp",
		"deletionTimestamp", "deletionGracePeriodSeconds", "managedFields"} {
		unstructured.RemoveNestedField(next.Object, "metadata", name)
	}
	if was.GetAnnotations()[names.KeyOwnerAnnotation] == string(was.GetUID()) {
		// The annotation holds the old object's UID, which the successor will not have. Without it, the successor becomes the owner.
		unstructured.RemoveNestedField(next.Object, "metadata", "annotations", names.KeyOwnerAnnotation)
	}
	return next
}

// returnFields gives each field of a created successor back to the manager that had it in was. Otherwise the user's tool
// would conflict with the creator when it changes a field, and could not remove one. It must be a write of its own,
// because a creation assigns every field to the creator. A manager that has written the successor meanwhile keeps what it has.
func returnFields(created, was *unstructured.Unstructured) {
	entries := created.GetManagedFields()
	for _, old := range was.GetManagedFields() {
		hasWritten := slices.ContainsFunc(entries, func(entry metav1.ManagedFieldsEntry) bool {
			return entry.Manager == old.Manager && entry.Operation == old.Operation && entry.Subresource == old.Subresource
		})
		if !hasWritten {
			entries = append(entries, old)
		}
	}
	created.SetManagedFields(entries)
}
