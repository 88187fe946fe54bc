package main

import (
	"strings"
	"testing"
)

func TestOnlyFeaturesWithALimitGetARow(t *testing.T) {
	var c comparison
	c.add("stretch clusters", works)
	c.add("volumes; with a stand-in", works)
	c.add("floating mon", "Not implemented")
	c.add("NFS", works)

	want := `These features pass their tests on real Ceph: stretch clusters, NFS.

| Feature with a limit | State |
|---|---|
| Volumes | Works; with a stand-in |
| Floating mon | Not implemented |
`
	if got := c.String(); got != want {
		t.Errorf("the comparison is\n%s\nwant\n%s", got, want)
	}
}

func TestAFeatureThatPassedEarlierIsNotNamed(t *testing.T) {
	var c comparison
	c.add("stretch clusters", passedEarlier)
	c.add("volumes; with a stand-in", passedEarlier)

	got := c.String()
	if strings.Contains(got, "stretch") || strings.Contains(got, "olumes") || !strings.Contains(got, "have not run on the release candidate") {
		t.Errorf("the comparison is\n%s\nwant it to name no feature, and to say that some have not run", got)
	}
}
