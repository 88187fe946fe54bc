package state_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/state"
)

// This file opens what earlier builds have stored. hack/state-samples makes the files.

// sample is a Kubernetes object, a config key, or with Omap a key of that RADOS object.
type sample struct {
	Object           *state.Object
	Omap, Key, Value string
}

func readSamples(t *testing.T) (objects []*state.Object, inCeph []sample) {
	t.Helper()
	for _, file := range must(filepath.Glob("testdata/*.jsonl")) {
		for line := range strings.Lines(string(must(os.ReadFile(file)))) {
			var s sample
			if err := json.Unmarshal([]byte(line), &s); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			if s.Object != nil {
				objects = append(objects, s.Object)
			} else {
				inCeph = append(inCeph, s)
			}
		}
	}
	return objects, inCeph
}

// dataOf returns the data of a ConfigMap or Secret.
func dataOf(obj *state.Object) map[string]string {
	data, _, _ := unstructured.NestedStringMap(obj.Object, "data")
	if obj.GetKind() == "Secret" {
		for key, value := range data {
			data[key] = string(must(base64.StdEncoding.DecodeString(value)))
		}
	}
	return data
}

// ownKey matches the annotations, labels and finalizers that only Castellan's controllers give a meaning or remove.
var ownKey = regexp.MustCompile(`^castellan\.ceph\.io/|^[a-z]+\.(ceph\.rook|csi\.ceph)\.io$`)

// openSamples migrates all samples, and describes whatever the build with the current shapes would not read of them. It also
// returns the places that have a sample.
func openSamples(t *testing.T, format state.Format, pinned, current sets.Set[string]) (problems, opened sets.Set[string]) {
	t.Helper()
	problems, opened = sets.New[string](), sets.New[string]()
	places := placesOf(pinned.Union(current))

	open := func(location, text string) {
		place := places.find(location)
		if place == "" {
			return // it is not the operator's
		}
		opened.Insert(place)

		var value any
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			t.Fatalf("the sample of %s is not JSON: %v", location, err)
		}
		problems.Insert(unread(current, place, "", value)...)
	}

	objects, inCeph := readSamples(t)
	for _, s := range inCeph {
		name, store := s.Key, "Ceph "
		if s.Omap != "" {
			name, store = s.Omap, "RADOS "
		}
		open(store+name, string(format.UpgradeCephRecord(name, []byte(s.Value))))
	}

	for _, obj := range format.UpgradeObjects(objects) {
		for key, text := range dataOf(obj) {
			open(obj.GetKind()+" "+obj.GetName()+":"+key, text)
		}
		for key, text := range obj.GetAnnotations() {
			if strings.HasPrefix(text, `{"restoring"`) || strings.Contains(text, `,"restoring"`) {
				key += "(restore)" // a restore shares its annotation with the repairs of the mons
			}
			open("annotation "+key, text)
		}

		for key := range sets.KeySet(obj.GetAnnotations()).Union(sets.KeySet(obj.GetLabels())).Insert(obj.GetFinalizers()...) {
			onKind := "key " + key + " on " + obj.GetKind()
			moved := pinned.Has(onKind) && !current.Has(onKind)
			if moved || (ownKey.MatchString(key) && !current.Has("key "+key)) {
				problems.Insert(onKind)
			}
		}
	}
	return problems, opened
}

// places has a pattern for each place of a document.
type places map[string]*regexp.Regexp

func placesOf(shapes sets.Set[string]) places {
	all := places{}
	for line := range shapes {
		if words := strings.Fields(line); len(words) > 3 && words[2] == "." {
			place := words[0] + " " + words[1]
			all[place] = regexp.MustCompile("^" + regexp.MustCompile(`<[a-z-]+>`).ReplaceAllString(regexp.QuoteMeta(place), ".+") + "$")
		}
	}
	return all
}

// find returns the most specific place that matches a location, or "".
func (p places) find(location string) (found string) {
	for place, pattern := range p {
		if pattern.MatchString(location) && len(place) > len(found) {
			found = place
		}
	}
	return found
}

// unread returns the fields of a decoded document that its shape does not have, or has with another type.
func unread(shapes sets.Set[string], place, path string, value any) (fields []string) {
	at := place + " " + path
	if path == "" {
		at += "."
	}
	is := func(what string) bool { return shapes.Has(at + " " + what) }

	switch v := value.(type) {
	case nil:
		return nil
	case map[string]any:
		for key, field := range v {
			if is("object") {
				fields = append(fields, unread(shapes, place, path+"."+key, field)...)
			} else if is("map") {
				fields = append(fields, unread(shapes, place, path+"{}", field)...)
			}
		}
		if is("object") || is("map") {
			return fields
		}
	case []any:
		if is("list") {
			for _, item := range v {
				fields = append(fields, unread(shapes, place, path+"[]", item)...)
			}
			return fields
		}
	case string:
		if is("string") {
			return nil
		}
	case bool:
		if is("boolean") {
			return nil
		}
	case float64:
		if is("number") || (is("integer") && v == float64(int64(v))) {
			return nil
		}
	}

	for line := range shapes {
		if strings.HasPrefix(line, at+" opaque") {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s (%T)", at, value)}
}
