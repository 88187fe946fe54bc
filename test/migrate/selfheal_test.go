package migrate

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// selfHealing is a client that creates the manifest from Git just before the plugin creates its own copy of the resource, as Argo CD
// does once the commit is reverted.
type selfHealing struct {
	asAdmin
	manifest *unstructured.Unstructured
}

func (s selfHealing) Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error {
	isDryRun := len(opts) > 0
	if obj.GetObjectKind().GroupVersionKind() == s.manifest.GroupVersionKind() && !isDryRun {
		if err := s.Client.Create(ctx, s.manifest.DeepCopy()); err != nil {
			return err
		}
	}
	return s.asAdmin.Create(ctx, obj, opts...)
}

// Argo CD recreates a deleted account first, without its status. restore-deleted must still give it back its account ID.
func TestRestoreDeletedWhileGitOpsRecreates(t *testing.T) {
	testlevel.Slow(t)
	g := inUse(t)
	g.onlyKind = "CephObjectStoreAccount"
	account := g.resource("CephObjectStoreAccount", "team")
	id, _, _ := unstructured.NestedString(account.Object, "status", "accountID")
	manifest := manifestOf(account)

	g.check(g.Client.Delete(t.Context(), account))
	g.reconcile()

	p := &plugin.Plugin{
		Client: selfHealing{asAdmin{g.Client}, manifest}, Out: io.Discard, Now: time.Now, PollInterval: time.Millisecond, Timeout: time.Minute, OperatorNamespace: ns,
	}
	_, err := restoredeleted.Run(t.Context(), p, plugin.Target{Namespace: ns, Explicit: true}, "", "", restoredeleted.Confirmation)
	g.check(err)
	g.reconcile()

	g.expectText("the status of the restored account", fmt.Sprint(g.resource("CephObjectStoreAccount", "team").Object["status"]), "accountID:"+id)
}
