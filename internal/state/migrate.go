package state

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Object is a Kubernetes object as it is stored, whichever release has written it.
type Object = unstructured.Unstructured

// Migration brings one part of the stored state to its present form. It sets Objects and Kinds, or CephRecord.
//
// It must recognize the earlier form by itself, and leave the present form alone. That lets it continue after a crash, and
// lets it run on state of any age: after a rollback, in a backup, or in a namespace that the operator has not watched before.
type Migration struct {
	Name string
	// Retires has the beginnings of the lines of internal/state/testdata/shapes.txt that the migration makes obsolete.
	Retires []string

	// Kinds are those that Objects needs. In a backup, it gets the objects of other kinds too.
	Kinds []Kind
	// Objects edits the objects in place, and returns those that are to exist. It cannot change a status.
	// Its changes are written in any order, so a move takes two migrations: one that copies, and one that removes the original.
	Objects func(objects []*Object) []*Object

	// CephRecord converts the value of a config key, or of any key of the named RADOS object. It runs whenever a record is read,
	// because the operator must be able to start while Ceph is down. The value is empty if there is no record.
	CephRecord func(name string, value []byte) []byte
}

// Kind is a kind of object that a migration reads.
type Kind struct {
	APIVersion, Name string
	// Everywhere is true for a kind that has no namespace, or that the operator serves outside of its namespaces too.
	Everywhere bool
}

// UpgradeObjects applies the migrations to objects in memory, such as those of a backup.
func (f Format) UpgradeObjects(objects []*Object) []*Object {
	for _, m := range f.Migrations {
		if m.Objects != nil {
			objects = m.Objects(objects)
		}
	}
	return objects
}

// UpgradeCephRecord applies the migrations to a record that was read from Ceph; see Migration.CephRecord.
func (f Format) UpgradeCephRecord(name string, value []byte) []byte {
	for _, m := range f.Migrations {
		if m.CephRecord != nil {
			value = m.CephRecord(name, value)
		}
	}
	return value
}

// Operator is the operator whose state is migrated.
type Operator struct {
	// Client must not have a cache.
	Client client.Client
	// Namespace is the operator's own, and Release its version.
	Namespace, Release string
	// Watched are the namespaces that the operator manages. Empty means all.
	Watched []string
	// ID changes with the operator's build and with what it may read. The migrations run once for each.
	ID string
}

// Migrate runs all migrations, and then records that in the stamp. No controller may run meanwhile.
func (f Format) Migrate(ctx context.Context, op Operator) error {
	stamp, stored, err := read(ctx, op.Client, op.Namespace)
	if err != nil {
		return err
	}
	if err := f.CheckReadable(stamp); err != nil {
		return err
	}

	// The version rises before the first change, so that an earlier release refuses state that a crash has left half migrated.
	if stored == nil || stamp.Version < f.Version {
		stamp = Stamp{Version: f.Version, Release: op.Release, Migrating: stamp.Version < f.Version}
		stored, err = op.saveStamp(ctx, stored, stamp)
		if err != nil {
			return err
		}
	}

	// Others go on writing to the objects, so a migration that loses a race reads them again.
	tries := wait.Backoff{Steps: 10, Duration: 50 * time.Millisecond, Factor: 1.5}
	lostRace := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsNotFound(err) }
	for _, m := range f.Migrations {
		if err := retry.OnError(tries, lostRace, func() error { return op.run(ctx, m) }); err != nil {
			return fmt.Errorf("migration %q: %w", m.Name, err)
		}
	}

	stamp.Migrating = false
	stamp.MigratedFor = op.ID
	_, err = op.saveStamp(ctx, stored, stamp)
	return err
}

// saveStamp writes the stamp, and returns its ConfigMap. It fails if stored, which may be nil, is outdated.
func (op Operator) saveStamp(ctx context.Context, stored *corev1.ConfigMap, stamp Stamp) (*corev1.ConfigMap, error) {
	text, _ := json.Marshal(stamp) // plain values
	data := map[string]string{stampKey: string(text)}
	if stored == nil {
		// The label keeps the ConfigMap out of the backups of every release. They have the stamp in a field of their own.
		cm := &corev1.ConfigMap{Namespace: op.Namespace, Name: ConfigMap, Labels: map[string]string{"app": "rook-ceph-operator"}, Data: data}
		return cm, op.write(ctx, nil, cm)
	}

	cm := stored.DeepCopy()
	cm.Data = data
	return cm, op.write(ctx, stored, cm)
}

// parallelWrites keeps a migration of 3,000 objects under a minute if each write takes up to 300 ms.
const parallelWrites = 16

// run applies one migration to the live objects.
func (op Operator) run(ctx context.Context, m Migration) error {
	if m.Objects == nil {
		return nil
	}

	var objects []*Object
	stored := map[*Object]client.Object{}
	for _, kind := range m.Kinds {
		if err := op.each(ctx, kind, func(obj *Object) {
			objects = append(objects, obj)
			stored[obj] = obj.DeepCopy()
		}); err != nil {
			return fmt.Errorf("listing objects of kind %s: %w", kind.Name, err)
		}
	}

	var writes errgroup.Group
	writes.SetLimit(parallelWrites)
	for _, obj := range m.Objects(objects) {
		before := stored[obj]
		delete(stored, obj)
		writes.Go(func() error { return op.write(ctx, before, obj) })
	}
	for _, obj := range stored {
		writes.Go(func() error {
			return op.Client.Delete(ctx, obj, client.Preconditions{ResourceVersion: new(obj.GetResourceVersion())})
		})
	}
	return writes.Wait()
}

// each visits the objects of a kind that the operator manages.
func (op Operator) each(ctx context.Context, kind Kind, visit func(*Object)) error {
	namespaces := op.Watched
	if kind.Everywhere || len(namespaces) == 0 {
		namespaces = []string{metav1.NamespaceAll}
	}

	for _, namespace := range namespaces {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(schema.FromAPIVersionAndKind(kind.APIVersion, kind.Name+"List"))
		err := kube.Each(ctx, op.Client, list, visit, client.InNamespace(namespace))

		// No controller can run for a kind that the operator may not list. If it gets the role later, Operator.ID changes.
		unmanaged := meta.IsNoMatchError(err) || apierrors.IsForbidden(err)
		if err != nil && !unmanaged {
			return err
		}
	}
	return nil
}

// write creates an object if before is nil, and otherwise sends its changes. It fails if someone else has written meanwhile.
func (op Operator) write(ctx context.Context, before, after client.Object) error {
	switch {
	case before == nil:
		return op.Client.Create(ctx, after, client.FieldOwner(kube.FieldOwner))
	case reflect.DeepEqual(before, after):
		return nil
	}
	return op.Client.Patch(ctx, after, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner(kube.FieldOwner))
}
