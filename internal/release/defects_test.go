package release

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestKnownDefects(t *testing.T) {
	const blueStore, copied, blobs, affinity, cves = "regression in BlueStore", "copied onto itself", "elastic_shared_blobs", "read affinity", "CVEs"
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
		V(19, 2, 6): nil,
		V(20, 2, 0): {affinity, cves},
		V(20, 2, 3): {cves},
		V(20, 2, 4): nil,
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
	if got := KnownDefects(V(20, 2, 4), V(19, 2, 5), V(19, 2, 4)); len(got) != 1 {
		t.Errorf("KnownDefects of several versions = %q, want their one defect once", got)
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
