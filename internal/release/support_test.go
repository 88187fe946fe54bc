package release

import (
	"strings"
	"testing"
)

func TestSupported(t *testing.T) {
	for _, tc := range []struct {
		v                Version
		allowUnsupported bool
		refusal          string // a part of the refusal; empty if the version is supported
		warning          string // a part of the only warning; empty if there is none
	}{
		{v: V(19, 2, 0), warning: "no longer gets security fixes"},
		{v: V(19, 2, 3), warning: "no longer gets security fixes"},
		{v: V(20, 2, 4)},
		{v: V(20, 2, 1)},
		{v: V(20, 2, 0)}, // see TestKnownDefects
		{v: V(20, 1, 0), warning: "release candidate"},
		{v: V(20, 0, 1), warning: "development build"},
		{v: Version{Major: 19, Minor: 2, Patch: 3, Build: 45}, warning: "no longer gets security fixes"},
		{v: V(21, 2, 0), refusal: "not supported yet"},
		{v: V(21, 2, 0), allowUnsupported: true, warning: "because of cephVersion.allowUnsupported"},
		{v: V(22, 2, 0), refusal: "newer than this operator knows"},
		{v: V(22, 2, 0), allowUnsupported: true, refusal: "newer than this operator knows"},
		{v: V(18, 2, 0), warning: "is old"},
		{v: V(18, 2, 7), warning: "upgrade to Ceph 20"},
		{v: V(18, 1, 9), refusal: "older than 18.2.0"},
		{v: V(17, 2, 9), allowUnsupported: true, refusal: "older than 18.2.0"},
		{v: Version{}, allowUnsupported: true, refusal: "not known"},
	} {
		checkVerdict(t, "Supported "+tc.v.String(), Supported(tc.v, tc.allowUnsupported), tc.refusal, tc.warning)
	}
}

// checkVerdict checks that the refusal and the only warning contain the given texts. An empty text means that there must be none.
func checkVerdict(t *testing.T, what string, got Verdict, refusal, warning string) {
	t.Helper()
	if got.OK() != (refusal == "") || !strings.Contains(got.Refusal, refusal) {
		t.Errorf("%s: refusal %q, want one with %q (none if empty)", what, got.Refusal, refusal)
	}
	switch {
	case warning == "" && len(got.Warnings) > 0:
		t.Errorf("%s: unwanted warnings %q", what, got.Warnings)
	case warning != "" && (len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], warning)):
		t.Errorf("%s: warnings %q, want one with %q", what, got.Warnings, warning)
	}
}

func TestChange(t *testing.T) {
	for _, tc := range []struct {
		from, to         Version
		allowUnsupported bool
		refusal, warning string
	}{
		{from: Version{}, to: V(20, 2, 4)},
		{from: Version{}, to: V(18, 2, 0), warning: "is old"},
		{from: V(18, 2, 7), to: V(19, 2, 3), warning: "no longer gets security fixes"},
		{from: V(20, 2, 4), to: V(20, 2, 4)},
		{from: V(20, 2, 4), to: V(20, 2, 5)},
		{from: V(19, 2, 3), to: V(20, 2, 4)},
		{from: V(18, 2, 7), to: V(20, 2, 4)}, // a cluster of an older Rook
		{from: V(17, 2, 7), to: V(20, 2, 4), refusal: "use an image of Ceph 19 first"},
		{from: V(17, 2, 7), to: V(20, 2, 4), allowUnsupported: true, refusal: "use an image of Ceph 19 first"},
		{from: V(20, 2, 5), to: V(20, 2, 4), warning: "is being downgraded from 20.2.5 to 20.2.4"},
		{from: V(20, 2, 4), to: V(20, 2, 3), refusal: "lacks the cephx cipher aes256k"},
		{from: V(19, 2, 6), to: V(20, 2, 3), refusal: "lacks the cephx cipher aes256k"},
		{from: Version{Major: 20, Minor: 2, Patch: 4, Build: 7}, to: V(20, 2, 4), warning: "is being downgraded from 20.2.4-7 to 20.2.4"},
		{from: V(20, 2, 4), to: V(19, 2, 3), refusal: "cannot be downgraded from 20.2.4 to 19.2.3"},
		{from: V(21, 2, 0), to: V(20, 2, 5), allowUnsupported: true, warning: "because of cephVersion.allowUnsupported"},
		{from: V(20, 2, 4), to: V(17, 2, 7), allowUnsupported: true, refusal: "older than 18.2.0"},
		{from: V(20, 2, 4), to: V(21, 2, 0), refusal: "not supported yet"},
		{from: V(19, 2, 3), to: V(21, 2, 0), allowUnsupported: true, warning: "not supported yet"},
	} {
		checkVerdict(t, tc.from.String()+" to "+tc.to.String(), Change(tc.from, tc.to, tc.allowUnsupported), tc.refusal, tc.warning)
	}
}

func TestHas(t *testing.T) {
	for _, tc := range []struct {
		feature Feature
		have    []Version
		lack    []Version
	}{
		{feature: AuthRotate, have: []Version{V(19, 2, 3), V(20, 2, 0)}, lack: []Version{{}, V(18, 2, 7), V(19, 2, 2)}},
		{feature: AES256K, have: []Version{V(19, 2, 6), V(20, 2, 4), V(21, 2, 0)}, lack: []Version{{}, V(19, 2, 5), V(20, 2, 3)}},
		{feature: CABundleByEnvironment, have: []Version{V(20, 2, 0)}, lack: []Version{{}, V(19, 2, 3)}},
		{feature: StretchWeightTolerance, have: []Version{V(19, 2, 7), V(20, 2, 2)}, lack: []Version{{}, V(20, 2, 1), V(19, 2, 6)}},
		{feature: ReadBalancer, have: []Version{V(19, 2, 0)}, lack: []Version{{}, V(18, 2, 8)}},
		{feature: ScheduleUnits, have: []Version{V(18, 2, 5), V(19, 2, 0)}, lack: []Version{{}, V(18, 2, 4)}},
		{feature: MirrorDirectoryList, have: []Version{V(18, 2, 5), V(19, 2, 4), V(20, 2, 0)}, lack: []Version{{}, V(18, 2, 4), V(19, 2, 0), V(19, 2, 3)}},
		{feature: "no such feature", lack: []Version{{}, V(20, 2, 4)}},
	} {
		for _, v := range tc.have {
			if !v.Has(tc.feature) {
				t.Errorf("%s should have %s", v, tc.feature)
			}
		}
		for _, v := range tc.lack {
			if v.Has(tc.feature) {
				t.Errorf("%s should not have %s", v, tc.feature)
			}
		}
	}
}
