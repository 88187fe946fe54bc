package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestPagesMayHaveNoHashOrSeed(t *testing.T) {
	// The values are what the check must print after the page's name, or empty if it must pass.
	for text, want := range map[string]string{
		"It passed on `206d06e1`.":                              ":1:206d06e1",
		"make test-upgrade FROM=86fdde05":                       ":1:86fdde05",
		"It passed on commit `68772075`.":                       ":1:commit `68772075",
		"make soak SEED=96":                                     ":1:SEED=96",
		"It fails with seed 8900001.":                           ":1:seed 8900001",
		"## Format versions\n`86fdde05`\n## Next\n`206d06e1`\n": ":4:206d06e1",
		"## Format versions\n`86fdde05`\n":                      "",
		"Maximum: 4.294967295e+09":                              "",
		"make simulate SEED=n SEEDS=20":                         "",
		"cluster d168edd0-bfa9-4c4c-af5f-ef337d65e520":          "",
		"kept-3f9a1c07be52 has 1073741824 bytes, defaced":       "",
	} {
		page := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		output, err := exec.CommandContext(t.Context(), "../../hack/check-pages", page).CombinedOutput()
		if passed := err == nil; passed != (want == "") || !strings.Contains(string(output), want) {
			t.Errorf("%q: got %v and %q, want %q", text, err, output, want)
		}
	}
}
