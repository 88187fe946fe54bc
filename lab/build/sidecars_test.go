package build

import (
	"encoding/json"
	"os/exec"
	"testing"
)

// One differing version is enough to compile client-go twice in "make up".
func TestSidecarsShareTheOperatorsDependencies(t *testing.T) {
	versions := func(path string) map[string]string {
		var mod struct {
			Require []struct{ Path, Version string }
		}
		out, err := exec.CommandContext(t.Context(), goCommand(), "mod", "edit", "-json", path).Output()
		if err == nil {
			err = json.Unmarshal(out, &mod)
		}
		if err != nil {
			t.Fatalf("reading %s: %v", path, err)
		}
		byPath := map[string]string{}
		for _, r := range mod.Require {
			byPath[r.Path] = r.Version
		}
		return byPath
	}
	operator := versions("../../go.mod")
	for path, got := range versions("../modules/sidecars/go.mod") {
		if want, shared := operator[path]; shared && got != want {
			t.Errorf("the sidecars use %s %s, the operator %s: run hack/pin-sidecars", path, got, want)
		}
	}
}
