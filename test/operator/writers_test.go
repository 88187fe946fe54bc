package operator_test

import (
	"reflect"
	"slices"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
)

// kit sends every write, so that each is fenced, numbered for crash tests and shown by a dry run.
func TestNoControllerHoldsAWriteClient(t *testing.T) {
	for _, d := range slices.Concat(controller.Ceph(controller.Deps{}), controller.CSI(controller.Deps{}, store.Direct(nil, nil), csi.Options{})) {
		for _, field := range writeClients(reflect.ValueOf(d), map[uintptr]bool{}) {
			t.Errorf("%s can write to Kubernetes through %s; plan a kit action instead", d.Options.Name, field)
		}
	}

	// The search itself must find a write client behind an interface and a pointer.
	type nested struct{ write client.Writer }
	if found := writeClients(reflect.ValueOf(struct{ ctl any }{&nested{write: nil}}), map[uintptr]bool{}); len(found) != 1 {
		t.Errorf("the search finds %v in a controller with one write client", found)
	}
}

// writeClients returns the fields reachable from v whose types have a method of client.Writer.
func writeClients(v reflect.Value, seen map[uintptr]bool) (fields []string) {
	switch v.Kind() {
	case reflect.Pointer:
		if seen[v.Pointer()] {
			return nil
		}
		seen[v.Pointer()] = true
		return writeClients(v.Elem(), seen)
	case reflect.Interface:
		return writeClients(v.Elem(), seen)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if canWrite(field.Type) {
				fields = append(fields, v.Type().String()+"."+field.Name)
			}
			fields = append(fields, writeClients(value, seen)...)
		}
	}
	return fields
}

func canWrite(t reflect.Type) bool {
	for want := range reflect.TypeFor[client.Writer]().Methods() {
		if have, ok := t.MethodByName(want.Name); ok && have.Type == want.Type {
			return true
		}
	}
	return false
}
