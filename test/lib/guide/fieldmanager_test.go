package guide

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// setsAField matches a kubectl command that changes an object of a kind which users keep in Git.
var setsAField = regexp.MustCompile(`kubectl [^|;\x60]*\b(annotate|label|patch) (--overwrite )?` +
	`(ceph\w+|obc|objectbucketclaims?|storageclass|drivers\.csi\S*|volumereplication|configmap rook-\S*)\b.*`)

// needsNoManager matches the commands whose effect need not survive a sync: those that remove a field or request a scan, and
// the confirmation of cleanupPolicy, which should not survive one.
var needsNoManager = regexp.MustCompile(`[\w\]]-($|[ "\x60])|%s-|:null}|[Rr]escan|cleanupPolicy`)

// continued matches a line break after which a command, or the arguments of its format, go on.
var continued = regexp.MustCompile(`(\\|["\x60],|\+)\n\s*`)

// At each sync, a Flux Kustomization removes the fields of kubectl's own field managers. So each command that the docs or a
// message recommend for setting a field must name the plugin's field manager.
func TestCommandsSurviveASync(t *testing.T) {
	const root = "../../.."
	found := 0
	for _, dir := range []string{"docs", "internal", "cmd"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			isAdvice := strings.HasSuffix(path, ".md") || (strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"))
			if err != nil || !isAdvice || strings.Contains(path, "docs/development") {
				return err
			}

			text, err := os.ReadFile(path)
			if !strings.Contains(string(text), "kubectl ") {
				return err
			}

			joined := continued.ReplaceAllString(string(text), " ")
			for _, command := range setsAField.FindAllString(joined, -1) {
				found++
				hasManager := strings.Contains(command, "--field-manager=castellan-plugin") || strings.Contains(command, "names.FieldManagerFlag")
				if !hasManager && !needsNoManager.MatchString(command) {
					t.Errorf("%s: want the flag --field-manager=castellan-plugin (names.FieldManagerFlag) in: %s", path, command)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if found == 0 {
		t.Error("no command was found, want those of the guides")
	}
}
