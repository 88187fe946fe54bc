package unhandled

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Every map of the spec that is not inside a list reports a misspelled key.
func TestUnknownKeys(t *testing.T) {
	var spec cephv1.ClusterSpec
	// These are validated elsewhere or have free-form keys.
	exempt := []string{"spec.cephConfig", "spec.cephConfigFromSecret", "spec.security.kms.connectionDetails"}

	// walk puts the misspelled key "osds" into each map below v, and expects Fields to report it.
	var walk func(v reflect.Value, path string)
	walk = func(v reflect.Value, path string) {
		switch {
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
				walk(v.Field(i), strings.TrimSuffix(path+"."+name, "."))
			}
		case v.Kind() == reflect.Map && !slices.Contains(exempt, path):
			value := reflect.New(v.Type().Elem()).Elem()
			if value.Kind() == reflect.String {
				value.SetString("x")
			}
			v.Set(reflect.MakeMap(v.Type()))
			v.SetMapIndex(reflect.ValueOf("osds").Convert(v.Type().Key()), value)
			if !strings.Contains(Join(Fields(&spec)), path+"[osds]") {
				t.Errorf("%s[osds] is not reported", path)
			}
		}
	}
	walk(reflect.ValueOf(&spec).Elem(), "spec")

	if got := Fields(&cephv1.ClusterSpec{Resources: cephv1.ResourceSpec{"osd-nvme": {}, "mon": {}}}); len(got) > 0 {
		t.Errorf("Fields = %v for valid keys, want none", got)
	}
}
