package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
)

func jobObject() *batchv1.Job { return &batchv1.Job{} }

func TestScopeOf(t *testing.T) {
	tests := []struct {
		name      string
		data, env map[string]string
		want      []string
	}{
		{"unset", nil, nil, nil},
		{"own by environment", nil, map[string]string{envCurrentOnly: "true"}, []string{"own"}},
		{"own by ConfigMap", map[string]string{envCurrentOnly: "true"}, map[string]string{envCurrentOnly: "false"}, []string{"own"}},
		{"all by ConfigMap", map[string]string{envCurrentOnly: "false"}, map[string]string{envCurrentOnly: "true"}, nil},
		{"a word that is no bool", map[string]string{envCurrentOnly: "yes please"}, map[string]string{envCurrentOnly: "true"}, []string{"own"}},
		{"a list", nil, map[string]string{envWatch: " b ,a,,own"}, []string{"a", "b", "own"}},
		{"own before a list", map[string]string{envCurrentOnly: "1"}, map[string]string{envWatch: "a"}, []string{"own"}},
		{"a list of nothing", nil, map[string]string{envWatch: " , "}, nil},
		{"only the own in the list", nil, map[string]string{envWatch: "own"}, []string{"own"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := scopeOf("own", tt.data, func(k string) string { return tt.env[k] })
			if diff := cmp.Diff(tt.want, got.namespaces); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestSelectControllers(t *testing.T) {
	list := []entry{{name: "a", group: groupCeph}, {name: "b", group: groupCeph}, {name: "c", group: groupCSI}}
	tests := map[string]string{
		"all": "a b c", "ceph": "a b", "csi": "c", "b,c": "b c", " a , csi ": "a c", "a,a": "a",
		"": "error", "x": "error", "a,x": "error",
	}
	for words, want := range tests {
		got, err := selectControllers(list, words)
		s := strings.Join(controllerNames(got), " ")
		if err != nil {
			s = "error"
		}
		if s != want {
			t.Errorf("selectControllers(%q) = %q (%v), want %q", words, s, err, want)
		}
	}
}

// Controller names are unique and differ from group names.
func TestControllerNames(t *testing.T) {
	seen := map[string]bool{"all": true, groupCeph: true, groupCSI: true}
	for _, e := range controllers(controller.Deps{}, store.Direct(nil, nil)) {
		if seen[e.name] {
			t.Errorf("the name %q is taken", e.name)
		}
		seen[e.name] = true
		if e.group != groupCeph && e.group != groupCSI {
			t.Errorf("%s is of group %q", e.name, e.group)
		}
	}
}

type fakeLock struct {
	resourcelock.Interface
	err error
}

func (f *fakeLock) Create(context.Context, resourcelock.LeaderElectionRecord) error { return f.err }
func (f *fakeLock) Update(context.Context, resourcelock.LeaderElectionRecord) error { return f.err }

func TestFence(t *testing.T) {
	now := time.Now()
	lock := &fakeLock{}
	l := &lease{Interface: lock, identity: "me", now: func() time.Time { return now }}
	ctx := t.Context()
	mine, none := resourcelock.LeaderElectionRecord{HolderIdentity: "me"}, resourcelock.LeaderElectionRecord{}
	check := func(when string, open bool) {
		t.Helper()
		if err := l.Fence(ctx); (err == nil) != open {
			t.Errorf("%s: Fence() = %v, want open %v", when, err, open)
		}
	}
	check("before the lease", false)
	if err := l.Create(ctx, mine); err != nil {
		t.Fatal(err)
	}
	check("at once after taking it", true)
	now = now.Add(renewDeadline)
	check("at the deadline", true)
	now = now.Add(time.Second)
	check("after the deadline", false)
	lock.err = errors.New("cut off")
	if err := l.Update(ctx, mine); err == nil {
		t.Error("the lock's error is lost")
	}
	check("after a failed renewal", false)
	lock.err = nil
	if err := l.Update(ctx, mine); err != nil {
		t.Fatal(err)
	}
	check("renewed", true)
	if err := l.Update(ctx, none); err != nil {
		t.Fatal(err)
	}
	check("given up", false)
}

func TestLogs(t *testing.T) {
	var out bytes.Buffer
	level := new(slog.LevelVar)
	log := startLogging(&out, level)
	log.V(1).Info("detail")
	log.Info("a name\n{\"level\":\"error\"}\x1b[31m", "cluster", "x\ny")
	log.Error(errors.New("no"), "broken")
	log.WithName("x").WithValues("controller", "mon").Info("Starting EventSource")
	level.Set(levelOf("DEBUG"))
	log.V(4).Info("debug")
	log.V(5).Info("trace")
	level.Set(levelOf("ERROR"))
	log.Info("quiet")
	level.Set(levelOf("TRACE"))
	log.V(10).Info("all")
	var got []string
	for _, line := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		var m map[string]any
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			t.Fatalf("%q is not one JSON object: %v", line, err)
		}
		if strings.Contains(line, "\x1b") {
			t.Errorf("%q holds a control character", line)
		}
		got = append(got, m["level"].(string)+" "+strings.SplitN(m["msg"].(string), "\n", 2)[0])
	}
	want := []string{"info a name", "error broken", "debug debug", "trace all"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
