package why

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A remedy must not contain text from tenants or nodes. The type advice.Text enforces that, unless code builds a step by hand
// or converts a string. Only finding.go may assign a remedy, so that its steps and its line agree.
func TestRemediesAreBuiltInOneFile(t *testing.T) {
	bypass := regexp.MustCompile(`\.(Remedy|Steps|Tip|TipSteps) \+?= |Steps: |Step\{|advice\.Text\(`)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, file := range files {
		if file == "finding.go" || strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if found := bypass.Find(source); found != nil {
			t.Errorf("%s has %q, want suggest or replaceRemedy with a constant format", file, found)
		}
	}
}
