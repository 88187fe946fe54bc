package decisiontest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Fault lets a row fail one request to its Reader or Ceph. Embed it in the state.
type Fault struct {
	// Fails is a kind, or a Ceph command with underscores for spaces. After is the number of such
	// requests that succeed first.
	Fails string
	After int
	// With is its error, or nil for any.
	With error
	// Gone makes that request to Reader find nothing instead, as after a concurrent deletion.
	Gone bool
}

// Check is called for each request, and returns the error of the one that fails.
func (f *Fault) Check(request string) error {
	if strings.ReplaceAll(request, " ", "_") != f.Fails {
		return nil
	}
	if f.After--; f.After != -1 {
		return nil
	}
	return cmp.Or(f.With, errors.New("injected"))
}

// Ceph answers each command with the JSON of its entry in replies, or of what that entry, a func() any,
// returns. A reply that is an error fails the command.
func (f *Fault) Ceph(replies map[string]any) ceph.Commander {
	return ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		reply, ok := replies[cmd.Prefix]
		if !ok {
			panic("no reply to " + cmd.Prefix)
		}
		if err := f.Check(cmd.Prefix); err != nil {
			return ceph.Reply{}, err
		}
		if next, ok := reply.(func() any); ok {
			reply = next()
		}
		if err, ok := reply.(error); ok {
			return ceph.Reply{}, err
		}
		out, err := json.Marshal(reply)
		return ceph.Reply{Out: out}, err
	})
}

// PGStat returns the reply to "pg stat" of a cluster with one PG.
func PGStat(state string) json.RawMessage {
	return fmt.Appendf(nil, `{"pg_ready":true,"pg_summary":{"num_pgs":1,"num_pg_by_state":[{"name":%q,"num":1}]}}`, state)
}

// Reader serves exactly the given objects, with their uids and status. It ignores nil pointers, and
// namespaces.
func (f *Fault) Reader(objects ...client.Object) client.Reader { return reader{f, objects} }

type reader struct {
	fault   *Fault
	objects []client.Object
}

func (r reader) ofKind(kind string) (found []client.Object, err error) {
	if err := r.fault.Check(kind); err != nil && r.fault.Gone {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, obj := range r.objects {
		if v := reflect.ValueOf(obj); !v.IsNil() && v.Elem().Type().Name() == kind {
			found = append(found, obj)
		}
	}
	return found, nil
}

func (r reader) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	target := reflect.ValueOf(into).Elem()
	objects, err := r.ofKind(target.Type().Name())
	if err != nil {
		return err
	}
	for _, obj := range objects {
		if obj.GetName() == key.Name {
			target.Set(reflect.ValueOf(obj.DeepCopyObject()).Elem())
			return nil
		}
	}
	return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
}

func (r reader) List(_ context.Context, list client.ObjectList, opts ...client.ListOption) error {
	objects, err := r.ofKind(strings.TrimSuffix(reflect.TypeOf(list).Elem().Name(), "List"))
	if err != nil {
		return err
	}
	selector := (&client.ListOptions{}).ApplyOptions(opts).LabelSelector
	var items []runtime.Object
	for _, obj := range objects {
		if selector == nil || selector.Matches(labels.Set(obj.GetLabels())) {
			items = append(items, obj.DeepCopyObject())
		}
	}
	return meta.SetList(list, items)
}
