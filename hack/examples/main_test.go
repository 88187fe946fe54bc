package main

import (
	"os"
	"strings"
	"testing"
)

const cluster = `kind: CephCluster
spec:
  # docs:start mon
  mon: {count: 3}
  # docs:end mon
  security:
    keyRotation: {}

# A comment is no enclosing key.
    # docs:start kms
    kms: {}
    # docs:end kms
`

// writeExamples changes to a temporary directory with three example files.
func writeExamples(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for file, content := range map[string]string{"cluster.yaml": cluster, "pool.yaml": "kind: CephBlockPool\n", "policy.hcl": "path {}\n"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// marked encloses text in the markers that declare it a copy of the sources.
func marked(sources, text string) string {
	return startPrefix + sources + startSuffix + text + endMarker
}

func TestStaleCopiesAreReplaced(t *testing.T) {
	writeExamples(t)
	for name, c := range map[string]struct{ sources, want string }{
		"the extension is the language": {
			sources: "policy.hcl",
			want:    "```hcl\npath {}\n```\n",
		},
		"an excerpt keeps the keys that enclose it": {
			sources: "cluster.yaml:kms",
			want:    "```yaml\nspec:\n  security:\n    kms: {}\n```\n",
		},
		"two excerpts share an enclosing key": {
			sources: "cluster.yaml:mon,kms",
			want:    "```yaml\nspec:\n  mon: {count: 3}\n  security:\n    kms: {}\n```\n",
		},
		"two files become two documents": {
			sources: "pool.yaml cluster.yaml:mon",
			want:    "```yaml\nkind: CephBlockPool\n---\nspec:\n  mon: {count: 3}\n```\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			page := "before\n" + marked(c.sources, "stale\n") + "between\n" + marked(c.sources, "") + "after\n"
			want := "before\n" + marked(c.sources, c.want) + "between\n" + marked(c.sources, c.want) + "after\n"

			got, err := fillPage(page)
			if err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Errorf("the page is\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestBrokenMarkersAreRefused(t *testing.T) {
	writeExamples(t)
	unended := startPrefix + "pool.yaml" + startSuffix + "a paragraph\n"
	for name, c := range map[string]struct{ page, want string }{
		"the rest of the page is not overwritten":       {page: unended, want: "is not enclosed"},
		"the text before the next example is preserved": {page: unended + marked("pool.yaml", ""), want: "is not enclosed"},
		"a missing file is named":                       {page: marked("gone.yaml", ""), want: "gone.yaml"},
		"a missing excerpt is named":                    {page: marked("cluster.yaml:gone", ""), want: "docs:start gone"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := fillPage(c.page)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("the error is %v, want it to contain %q", err, c.want)
			}
		})
	}
}
