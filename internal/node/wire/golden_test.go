package wire

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "update the golden file")

// fill gives every field a value, so that none is omitted.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

// Reports and records outlive a release, so no JSON field may be renamed by accident.
func TestFieldNamesAreStable(t *testing.T) {
	var all struct {
		Provision  Provision
		Activate   Activate
		Watch      Watch
		Replace    Replace
		Close      Close
		Zap        Zap
		OSD        OSD
		Device     Device
		Outcome    Outcome
		Replaced   Replaced
		PreparePVC PreparePVC
	}
	fill(reflect.ValueOf(&all).Elem())
	got, err := json.MarshalIndent(all, "", " ")
	if err == nil && *update {
		err = os.WriteFile("testdata/wire.json", got, 0o644)
	}
	want, readErr := os.ReadFile("testdata/wire.json")
	if diff := cmp.Diff(string(want), string(got)); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", errors.Join(err, readErr), diff)
	}
}
