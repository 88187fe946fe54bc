package integration

import (
	"context"
	"strings"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// OpenShift requires the permission endpointslices/restricted for an EndpointSlice with Service or pod addresses. The
// operator has it. As a control, the ServiceAccount "slices" may only create EndpointSlices, and is refused.
func TestOperatorMayPublishTheMonsOnOpenShift(t *testing.T) {
	admin := install(t, "common.yaml", "operator.yaml")
	for _, obj := range []client.Object{
		&rbacv1.Role{ObjectMeta: metaInRookCeph("slices"), Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{discoveryv1.GroupName}, Resources: []string{"endpointslices"}, Verbs: []string{"create"}},
		}},
		&rbacv1.RoleBinding{
			ObjectMeta: metaInRookCeph("slices"), RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "slices"},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: rookNamespace, Name: "slices"}},
		},
	} {
		if err := admin.Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}

	// createSliceUntil retries, because RBAC and the policy take effect a moment after they are created.
	createSliceUntil := func(account string, isExpected func(error) bool) {
		t.Helper()
		var last error
		c := clientAs(t, account)
		if wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 30*time.Second, true, func(ctx context.Context) (bool, error) {
			last = c.Create(ctx, &discoveryv1.EndpointSlice{
				ObjectMeta: metaInRookCeph("mons"), AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.96.0.7"}}},
			}, client.DryRunAll)
			return isExpected(last), nil
		}) != nil {
			t.Errorf("creating the EndpointSlice as %s still returns %v, which is not the expected result", account, last)
		}
	}

	createSliceUntil("slices", func(err error) bool {
		return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "endpointslices/restricted")
	})
	createSliceUntil("rook-ceph-system", func(err error) bool { return err == nil })
}
