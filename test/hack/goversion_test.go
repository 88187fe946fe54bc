package hack

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goVersion finds a release of Go in a go.mod, an image's tag, a workflow or a sentence, and captures it without its patch.
var goVersion = regexp.MustCompile(`(?m)(?:^go |\bGo |golang:|go-version: "?)(1\.\d+)`)

// Most of these files cannot read the version from go.mod, so they repeat it.
func TestEveryFileNamesTheGoOfTheModule(t *testing.T) {
	repository := os.DirFS("../..")
	versionsIn := func(file string) (versions []string) {
		content, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range goVersion.FindAllSubmatch(content, -1) {
			versions = append(versions, string(match[1]))
		}
		return versions
	}
	want := versionsIn("go.mod")[0]

	// The changelog and the results describe earlier releases too. The directories hold what a build leaves behind.
	skipped := []string{"CHANGELOG.md", "docs/results.tsv", ".git", ".cache", "bin", "dist", "qualify", "site"}
	var naming []string
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		isSkipped := slices.Contains(skipped, file)
		switch {
		case err != nil:
			return err
		case isSkipped && entry.IsDir():
			return fs.SkipDir
		case isSkipped, !entry.Type().IsRegular(), strings.HasSuffix(file, ".test"), path.Ext(file) == ".out":
			return nil
		}

		for _, version := range versionsIn(file) {
			naming = append(naming, file)
			if version != want {
				t.Errorf("%s names Go %s, want %s as in go.mod", file, version, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	// There is one file for each form of the pattern.
	for _, file := range []string{"lab/go.mod", "deploy/Dockerfile", ".github/workflows/release.yaml", "README.md"} {
		if !slices.Contains(naming, file) {
			t.Errorf("found no version of Go in %s, want %s", file, want)
		}
	}
}
