// Package decisiontest checks a decision against a table in a text file. It is for tests only.
//
//	let stopped = Requested Saved.Drain !Replicas
//	stopped Safety=Safe            => Destroy
//	stopped Safety=Safe Pods=old   => Wait PodsTerminating | terminate: old
//
// A row has facts, which are applied in order to a new state, and the expected outcome. An outcome is a
// summary, which must be equal, and after " | " a detail, of which the row gives any part. In that part, ^
// and $ stand for the start and the end.
//
// A fact is a path to a field, such as Mons[a,b].Ready, which may be unexported.
//
//	Path=value   sets a number, text, duration, time relative to Now, or an entry of Table.Names.
//	             A slice gets one more element for each comma-separated value.
//	Path         sets true, 1, Now, the field's name as text, a new struct, or one more element.
//	!Path        sets the zero value, or deletes a map entry.
//	name         applies the facts of a "let" line, or a function in Table.Names.
//	Path.name    applies the facts of a "let" line to a part of the state.
package decisiontest

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Now is the time that the times in a table are relative to.
var Now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// Table describes a decision about a state S.
type Table[S any] struct {
	// New returns the state before any fact. Nil means the zero value.
	New func() *S
	// Names holds values, functions that return a new value, and changes of type func(*S).
	Names  map[string]any
	Decide func(*S) string
}

// Run checks every row of a file.
func Run[S any](t *testing.T, file string, table Table[S]) {
	t.Helper()
	text, err := os.ReadFile(file) //nolint:gosec // a test names its own table
	if err != nil {
		t.Fatal(err)
	}
	lets := map[string][]string{}
	for i, line := range strings.Split(string(text), "\n") {
		facts, want, isRow := strings.Cut(line, " => ")
		switch words := strings.Fields(facts); {
		case len(words) == 0 || words[0] == "#":
		case words[0] == "let":
			lets[words[1]] = words[3:]
		case !isRow:
			t.Fatalf("%s:%d: the row has no outcome", file, i+1)
		default:
			if got := table.outcome(lets, words); !matches(got, want) {
				t.Errorf("%s:%d: %s\n got: %s\nwant: %s", file, i+1, strings.TrimSpace(facts), got, want)
			}
		}
	}
}

func matches(got, want string) bool {
	summary, detail, _ := strings.Cut(got, " | ")
	wantSummary, part, _ := strings.Cut(want, " | ")
	return summary == wantSummary && strings.Contains("^"+detail+"$", part)
}

func (table Table[S]) outcome(lets map[string][]string, facts []string) string {
	s := new(S)
	if table.New != nil {
		s = table.New()
	}
	setter{lets, table.Names}.apply(reflect.ValueOf(s).Elem(), facts)
	return table.Decide(s)
}

// setter applies facts. It panics on one that does not fit the state.
type setter struct {
	lets  map[string][]string
	names map[string]any
}

type fact struct {
	text, name, value string
	zero              bool
}

func (s setter) apply(v reflect.Value, facts []string) {
	for _, text := range facts {
		path, value, _ := strings.Cut(text, "=")
		path, zero := strings.CutPrefix(path, "!")
		s.walk(v, path, fact{text: text, value: value, zero: zero})
	}
}

func (s setter) walk(v reflect.Value, path string, f fact) {
	path = strings.TrimPrefix(path, ".")
	switch change := reflect.ValueOf(s.names[path]); {
	case path == "":
		s.set(v, f)
	case s.lets[path] != nil && f.value == "" && !f.zero:
		s.apply(v, s.lets[path])
	case change.Kind() == reflect.Func && change.Type().NumIn() == 1:
		change.Call([]reflect.Value{v.Addr()})
	case v.Kind() == reflect.Pointer:
		s.walk(allocated(v), path, f)
	case path[0] == '[':
		keys, rest, _ := strings.Cut(path[1:], "]")
		for key := range strings.SplitSeq(keys, ",") {
			s.element(v, key, rest, f)
		}
	default:
		end := strings.IndexAny(path+".", ".[")
		f.name = path[:end]
		field := v.FieldByName(f.name)
		if !field.IsValid() {
			panic(fmt.Sprintf("%s: %s has no field %s", f.text, v.Type(), f.name))
		}
		s.walk(reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem(), path[end:], f)
	}
}

func (s setter) element(v reflect.Value, key, rest string, f fact) {
	if v.Kind() == reflect.Slice {
		i := must(strconv.Atoi(key))
		for v.Len() <= i {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		}
		s.walk(v.Index(i), rest, f)
		return
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	k, e := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	s.set(k, fact{text: f.text, value: key})
	if old := v.MapIndex(k); old.IsValid() {
		e.Set(old)
	}
	if s.walk(e, rest, f); f.zero && rest == "" {
		e = reflect.Value{}
	}
	v.SetMapIndex(k, e)
}

func allocated(pointer reflect.Value) reflect.Value {
	if pointer.IsNil() {
		pointer.Set(reflect.New(pointer.Type().Elem()))
	}
	return pointer.Elem()
}

func (s setter) set(v reflect.Value, f fact) {
	named := reflect.ValueOf(s.names[f.value])
	if named.Kind() == reflect.Func && named.Type().NumIn() == 0 {
		named = named.Call(nil)[0]
	}
	switch {
	case f.zero:
		v.SetZero()
	case named.IsValid() && (named.Type().AssignableTo(v.Type()) || named.Kind() == reflect.String && v.Kind() == reflect.String):
		v.Set(named.Convert(v.Type()))
	case v.Kind() == reflect.Pointer:
		s.set(allocated(v), f)
	case v.Type() == reflect.TypeFor[[]byte]():
		v.SetBytes([]byte(cmp.Or(f.value, f.name)))
	case v.Kind() == reflect.Slice:
		for value := range strings.SplitSeq(f.value, ",") {
			s.element(v, strconv.Itoa(v.Len()), "", fact{text: f.text, name: f.name, value: value})
		}
	case v.Kind() == reflect.Map && f.value == "":
		v.Set(reflect.MakeMap(v.Type()))
	case v.Kind() == reflect.Bool && f.value == "":
		v.SetBool(true)
	case v.Type() == reflect.TypeFor[any]():
		v.Set(reflect.ValueOf(f.value))
	case v.Kind() == reflect.String:
		v.SetString(cmp.Or(f.value, f.name))
	default:
		if err := parse(v.Addr().Interface(), f.value); err != nil {
			panic(f.text + ": " + err.Error())
		}
	}
}

func parse(target any, value string) (err error) {
	switch t := target.(type) {
	case *time.Duration:
		*t, err = time.ParseDuration(cmp.Or(value, "1s"))
	case *time.Time:
		*t = Now.Add(must(time.ParseDuration(cmp.Or(value, "0s"))))
	case *metav1.Time:
		return parse(&t.Time, value)
	case *error:
		*t = errors.New(cmp.Or(value, "failed"))
	case encoding.TextUnmarshaler:
		err = t.UnmarshalText([]byte(value))
	default:
		if reflect.TypeOf(t).Elem().Kind() != reflect.Struct || value != "" {
			_, err = fmt.Sscan(cmp.Or(value, "1"), t)
		}
	}
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
