package settings

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestDefaultsAndEmptyValues(t *testing.T) {
	for _, data := range []map[string]string{nil, {}, {"ROOK_LOG_LEVEL": "", "ROOK_REVISION_HISTORY_LIMIT": " "}} {
		s, problems := Parse(data)
		if diff := cmp.Diff(Default(), s); diff != "" || len(problems) != 0 {
			t.Errorf("Parse(%v) has the problems %v, want none and the defaults (-want +got):\n%s", data, problems, diff)
		}
	}
}

func TestValues(t *testing.T) {
	s, problems := Parse(map[string]string{
		"ROOK_LOG_LEVEL":                           "debug",
		"ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS":       "30",
		"ROOK_CEPH_ALLOW_LOOP_DEVICES":             "true",
		"ROOK_DISCOVER_DEVICES_INTERVAL":           "90m",
		"ROOK_MON_OUT_TIMEOUT":                     "600",
		"ROOK_REVISION_HISTORY_LIMIT":              "3",
		"ROOK_UNREACHABLE_NODE_TOLERATION_SECONDS": "20",
		"ROOK_SKIP_OSD_TOPOLOGY_CHECK":             "true",
		"CASTELLAN_ROLLOUT_SOAK_SECONDS":           "10",
	})
	if len(problems) != 0 {
		t.Fatalf("problems = %v, want none", problems)
	}

	want := Default()
	want.RolloutSoak = 10 * time.Second
	want.LogLevel = "DEBUG"
	want.CommandTimeout = 30 * time.Second
	want.AllowLoopDevices = true
	want.DiscoverInterval = 90 * time.Minute
	want.MonOutTimeout = new(600 * time.Second)
	want.RevisionHistoryLimit = new(int32(3))
	want.UnreachableSeconds = 20
	want.SkipTopologyCheck = true
	if diff := cmp.Diff(want, s); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestProblemsNameTheKeyAndKeepTheDefault(t *testing.T) {
	for key, value := range map[string]string{
		"ROOK_LOG_LEVEL":                     "loud",
		"ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS": "soon",
		"ROOK_CEPH_ALLOW_LOOP_DEVICES":       "perhaps",
		"ROOK_MON_OUT_TIMEOUT":               "-5m",
		"ROOK_REVISION_HISTORY_LIMIT":        "-1",
		"ROOK_NO_SUCH_KEY":                   "x",
		"ROOK_RECONCILE_CONCURRENT_CLUSTERS": "4",
		"ROOK_DELETE_UNUSED_CRUSH_RULES":     "sometimes",
		"CASTELLAN_ROLLOUT_SOAK_SECONDS":     "0",
	} {
		s, problems := Parse(map[string]string{key: value})
		if len(problems) != 1 || problems[0].Key != key || problems[0].Message == "" {
			t.Errorf("%s=%s: problems = %v, want one with that key and a message", key, value, problems)
		}
		if diff := cmp.Diff(Default(), s); diff != "" {
			t.Errorf("%s=%s: want the defaults (-want +got):\n%s", key, value, diff)
		}
	}

	// The value of an unknown key may be a secret.
	_, problems := Parse(map[string]string{"B": "canary-secret", "A": "canary-secret"})
	if len(problems) != 2 || problems[0].Key != "A" || strings.Contains(problems[0].Message+problems[1].Message, "canary") {
		t.Errorf("problems must be sorted and must not repeat the value of a key that is not known: %v", problems)
	}
}

func TestRookDefaultsAreNoProblem(t *testing.T) {
	data := map[string]string{
		"ROOK_CEPH_MON_RUN_AS_ROOT":          "false",
		"ROOK_OPERATOR_METRICS_BIND_ADDRESS": "0",
		"ROOK_RECONCILE_CONCURRENT_CLUSTERS": "1",
		"ROOK_USE_CSI_OPERATOR":              "true",
		"CSI_CEPHFS_KERNEL_MOUNT_OPTIONS":    "",
	}
	if _, problems := Parse(data); len(problems) != 0 {
		t.Errorf("with Rook's defaults, problems = %v, want none", problems)
	}

	data["ROOK_CEPH_MON_RUN_AS_ROOT"] = "true"
	if _, problems := Parse(data); len(problems) != 1 {
		t.Errorf("with a value other than Rook's default, problems = %v, want one", problems)
	}
}

func TestNumbersAboveTheLimitGetTheLimit(t *testing.T) {
	s, problems := Parse(map[string]string{
		"ROOK_CEPH_COMMANDS_TIMEOUT_SECONDS":       "120",
		"ROOK_REVISION_HISTORY_LIMIT":              "5000",
		"ROOK_UNREACHABLE_NODE_TOLERATION_SECONDS": "604800",
	})
	want := Default()
	want.CommandTimeout = time.Minute
	want.RevisionHistoryLimit = new(int32(1000))
	want.UnreachableSeconds = 86400
	if diff := cmp.Diff(want, s); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if len(problems) != 3 || problems[0].Message != "the maximum is 60, which is used instead" {
		t.Errorf("problems = %v, want three, the first of which says that the maximum of 60 is used", problems)
	}
}

// A setting that is parsed but never used would silently have no effect. Fields are matched by
// name only.
func TestEverySettingIsUsed(t *testing.T) {
	used := map[string]bool{}
	root := filepath.Join("..", "..")
	for _, dir := range []string{"internal", "cmd"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if d.IsDir() && d.Name() == "settings" {
				return fs.SkipDir
			}
			if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return nil
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					used[s.Sel.Name] = true
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, typ := range []reflect.Type{reflect.TypeFor[Settings](), reflect.TypeFor[Discover]()} {
		for field := range typ.Fields() {
			if name := field.Name; !used[name] {
				t.Errorf("%s.%s is read from the ConfigMap and used nowhere", typ.Name(), name)
			}
		}
	}
}

func TestMerge(t *testing.T) {
	configMap := map[string]string{"ROOK_LOG_LEVEL": "DEBUG"}
	env := map[string]string{"ROOK_LOG_LEVEL": "ERROR", "ROOK_ENFORCE_HOST_NETWORK": "true", "PATH": "/bin"}

	s, problems := Parse(Merge(configMap, env))
	if s.LogLevel != "DEBUG" || !s.EnforceHostNetwork || len(problems) > 0 {
		t.Errorf("got %+v and %v, want the ConfigMap's log level, the environment's host network, and no problem with PATH", s, problems)
	}
}
