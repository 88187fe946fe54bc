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
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
)

func TestScopeOf(t *testing.T) {
	tests := []struct {
		name           string
		configMap, env map[string]string
		// want is nil for all namespaces.
		want []string
	}{
		{name: "unset"},
		{name: "the environment limits it to its own namespace", env: map[string]string{envCurrentOnly: "true"}, want: []string{"own"}},
		{
			name:      "the ConfigMap limits it against the environment",
			configMap: map[string]string{envCurrentOnly: "true"},
			env:       map[string]string{envCurrentOnly: "false"},
			want:      []string{"own"},
		},
		{name: "the ConfigMap widens it against the environment", configMap: map[string]string{envCurrentOnly: "false"}, env: map[string]string{envCurrentOnly: "true"}},
		{
			name:      "an invalid value in the ConfigMap is ignored",
			configMap: map[string]string{envCurrentOnly: "yes please"},
			env:       map[string]string{envCurrentOnly: "true"},
			want:      []string{"own"},
		},
		{name: "a list", env: map[string]string{envWatch: " b ,a,,own"}, want: []string{"a", "b", "own"}},
		{name: "the limit to its own namespace overrides a list", configMap: map[string]string{envCurrentOnly: "1"}, env: map[string]string{envWatch: "a"}, want: []string{"own"}},
		{name: "an empty list", env: map[string]string{envWatch: " , "}},
		{name: "a list with only its own namespace", env: map[string]string{envWatch: "own"}, want: []string{"own"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := scopeOf("own", tt.configMap, func(k string) string { return tt.env[k] })
			if diff := cmp.Diff(tt.want, got.namespaces); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestSelectControllers(t *testing.T) {
	list := []entry{{name: "a", group: groupCeph}, {name: "b", group: groupCeph}, {name: "c", group: groupCSI}}
	// The table maps a value of --controllers to the names of the selected controllers, or to "error".
	tests := map[string]string{
		"all": "a b c", "ceph": "a b", "csi": "c", "b,c": "b c", " a , csi ": "a c", "a,a": "a",
		"": "error", "x": "error", "a,x": "error",
	}
	for words, want := range tests {
		got, err := selectControllers(list, words)
		result := strings.Join(controllerNames(got), " ")
		if err != nil {
			result = "error"
		}
		if result != want {
			t.Errorf("selectControllers(%q) = %q (%v), want %q", words, result, err, want)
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

// fakeLock is a lock whose writes return err.
type fakeLock struct {
	resourcelock.Interface
	err error
}

func (f *fakeLock) Create(context.Context, resourcelock.LeaderElectionRecord) error { return f.err }
func (f *fakeLock) Update(context.Context, resourcelock.LeaderElectionRecord) error { return f.err }

func TestFence(t *testing.T) {
	now := time.Now()
	lock := &fakeLock{}
	underTest := &lease{Interface: lock, identity: "me", now: func() time.Time { return now }}
	ctx := t.Context()
	mine, released := resourcelock.LeaderElectionRecord{HolderIdentity: "me"}, resourcelock.LeaderElectionRecord{}
	const allowed, fenced = true, false
	check := func(when string, wantAllowed bool) {
		t.Helper()
		if err := underTest.Fence(ctx); (err == nil) != wantAllowed {
			t.Errorf("%s: Fence() = %v, want effects allowed: %t", when, err, wantAllowed)
		}
	}

	check("before the lease", fenced)
	if err := underTest.Create(ctx, mine); err != nil {
		t.Fatal(err)
	}
	check("at once after taking it", allowed)

	now = now.Add(renewDeadline)
	check("at the deadline", allowed)
	now = now.Add(time.Second)
	check("after the deadline", fenced)

	lock.err = errors.New("cut off")
	if err := underTest.Update(ctx, mine); err == nil {
		t.Error("the lock's error is lost")
	}
	check("after a failed renewal", fenced)

	lock.err = nil
	if err := underTest.Update(ctx, mine); err != nil {
		t.Fatal(err)
	}
	check("renewed", allowed)

	if err := underTest.Update(ctx, released); err != nil {
		t.Fatal(err)
	}
	check("given up", fenced)
}

// Each log line is one JSON object, whatever its message holds, and a change of the level takes effect at once.
func TestLogs(t *testing.T) {
	var out bytes.Buffer
	level := new(slog.LevelVar)
	log := startLogging(&out, level)

	log.V(1).Info("detail") // dropped
	log.Info("a name\n{\"level\":\"error\"}\x1b[31m", "cluster", "x\ny")
	log.Error(errors.New("no"), "broken")
	log.WithName("x").WithValues("controller", "mon").Info("Starting EventSource") // dropped, as one of noisyMessages

	level.Set(levelOf("DEBUG"))
	log.V(4).Info("debug")
	log.V(5).Info("trace") // dropped

	level.Set(levelOf("ERROR"))
	log.Info("quiet") // dropped

	level.Set(levelOf("TRACE"))
	log.V(10).Info("all")

	var got []string
	for line := range strings.SplitSeq(strings.TrimSpace(out.String()), "\n") {
		var record map[string]any
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Fatalf("%q is not one JSON object: %v", line, err)
		}
		if strings.Contains(line, "\x1b") {
			t.Errorf("%q holds a control character", line)
		}
		got = append(got, record["level"].(string)+" "+strings.SplitN(record["msg"].(string), "\n", 2)[0])
	}
	want := []string{"info a name", "error broken", "debug debug", "trace all"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
