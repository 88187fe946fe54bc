package release

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestKnownDefects(t *testing.T) {
	// Each constant is a phrase from the warning about one defect.
	const (
		blueStore = "regression in BlueStore"
		copied    = "copied onto itself"
		blobs     = "elastic_shared_blobs"
		affinity  = "read affinity"
		cves      = "CVEs"
		uploads   = "403 to S3 uploads"
	)

	for v, want := range map[Version][]string{
		{}:          nil,
		V(18, 2, 4): {cves},
		V(18, 2, 5): {blueStore, cves},
		V(18, 2, 6): {blueStore, cves},
		V(18, 2, 7): {cves},
		V(19, 2, 0): {blobs, cves},
		V(19, 2, 1): {copied, blobs, cves},
		V(19, 2, 2): {blobs, cves},
		V(19, 2, 3): {blobs, cves},
		V(19, 2, 4): {cves},
		V(19, 2, 5): {cves},
		V(19, 2, 6): {uploads},
		V(19, 2, 7): nil,
		V(20, 2, 0): {affinity, cves},
		V(20, 2, 3): {cves},
		V(20, 2, 4): {uploads},
		V(20, 2, 5): nil,
	} {
		got := KnownDefects(v)
		if len(got) != len(want) {
			t.Errorf("KnownDefects(%s) = %q, want %q", v, got, want)
			continue
		}
		for i := range want {
			if !strings.Contains(got[i], want[i]) || !strings.HasPrefix(got[i], "Ceph "+v.String()) {
				t.Errorf("KnownDefects(%s) has %q, want the version and %q", v, got[i], want[i])
			}
		}
	}

	if got := KnownDefects(V(20, 2, 5), V(19, 2, 5), V(19, 2, 4)); len(got) != 1 {
		t.Errorf("KnownDefects of several versions = %q, want their one defect once", got)
	}
}

func TestDefectsOfAnAreaAdviseNoDowngrade(t *testing.T) {
	if got := DefectsOf(Core, V(20, 2, 4)); len(got) > 0 {
		t.Errorf("DefectsOf(Core) = %q, want no defect of S3", got)
	}
	if got := DefectsOf(S3, V(20, 2, 4)); len(got) != 1 || !strings.Contains(got[0], "use 20.2.5 or newer") {
		t.Errorf("DefectsOf(S3) = %q, want one defect that advises only Ceph 20", got)
	}
}

// TestNoDefectiveReleaseIsAdvised covers the remedies, and the images that charts, examples and guides give to users.
func TestNoDefectiveReleaseIsAdvised(t *testing.T) {
	check := func(where, text string, pattern *regexp.Regexp) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			v, err := ParseLabel(match[1] + "-0")
			if defects := KnownDefects(v); err != nil || len(defects) > 0 {
				t.Errorf("%s advises %s, want a release without a known defect: %v %q", where, match[1], err, defects)
			}
		}
	}

	for _, d := range defects() {
		check("a remedy", d.remedy, regexp.MustCompile(`(\d+\.2\.\d+)`))
	}

	image := regexp.MustCompile(`(?:ceph/ceph:|tag: |default ")v((?:18|19|20)\.2\.\d+)`)
	repository := os.DirFS("../..")
	for _, root := range []string{"README.md", "deploy", "docs/getting-started", "docs/guides", "docs/operations", "docs/platforms"} {
		err := fs.WalkDir(repository, root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			text, err := fs.ReadFile(repository, path)
			check(path, string(text), image)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// String describes a span of stable releases as the documentation does.
func (s span) String() string {
	first, last := V(s.first.Major, 2, s.first.Patch), V(s.end.Major, 2, s.end.Patch-1)
	if first == last {
		return first.String()
	}
	return fmt.Sprintf("%s to %s", first, last)
}

func TestDefectsAreDocumented(t *testing.T) {
	const page = "../../docs/reference/ceph-versions.md"
	want := "\n| Releases | Defect | Remedy | An upgrade to it | Source |\n|---|---|---|---|---|\n"
	for _, d := range defects() {
		var releases []string
		for _, s := range d.in {
			releases = append(releases, s.String())
		}
		upgrade := "Gets a warning"
		if d.damagesData {
			upgrade = "**Needs `allowUnsupported`**"
		}
		want += fmt.Sprintf("| %s | It %s. | %s%s. | %s | %s |\n",
			strings.Join(releases, ", "), d.problem, strings.ToUpper(d.remedy[:1]), d.remedy[1:], upgrade, d.source)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), want+"\n") {
		t.Errorf("%s lacks exactly this table:\n%s", page, want)
	}
}
