package crash

import (
	"fmt"
	"reflect"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
)

// inventoryIsFresh compares the rows from the operator's parser with those of one that remembers nothing. They
// would also differ if a controller had modified a record.
func (s *simulation) inventoryIsFresh() error {
	secret, err := kube.Lookup[corev1.Secret](s.ctx, s.client, client.ObjectKey{Namespace: s.ns, Name: identity.Secret})
	if err != nil || secret == nil {
		return err
	}

	fsid := string(secret.Data["fsid"])
	objects, err := inventory.Read(s.ctx, s.client, s.ns)
	if err != nil {
		return err
	}

	var forgetful *inventory.Parser // a nil parser has no cache
	want, _ := forgetful.Join(objects, fsid)
	got, _ := s.parser.Join(objects, fsid)
	if !reflect.DeepEqual(want, got) {
		return fmt.Errorf("rule fresh-inventory: the inventory differs from a fresh one (-fresh +remembered):\n%s", cmp.Diff(want, got))
	}
	return nil
}
