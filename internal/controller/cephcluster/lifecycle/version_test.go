package lifecycle

import (
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// During adoption there is no status and no running daemon, so the previous Ceph version comes
// from the mon endpoints.
func TestAdoptedClusterVersion(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, detected, status string
		refusal                    string // "" where it is accepted
	}{
		"the same":                 {recorded: "20.2.4-0", detected: "20.2.4"},
		"a newer one":              {recorded: "19.2.3-0", detected: "20.2.4"},
		"an older release":         {recorded: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
		"over too many releases":   {recorded: "17.2.7-0", detected: "20.2.4", refusal: "cannot be upgraded from 17.2.7"},
		"no recorded version":      {detected: "19.2.3"},
		"invalid recorded version": {recorded: "squid", detected: "20.2.4", refusal: "cephVersion of ConfigMap rook-ceph-mon-endpoints"},
		"the status knows better":  {recorded: "19.2.3-0", status: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
	} {
		t.Run(name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			cl.Spec.CephVersion.Image = "wanted"
			if c.status != "" {
				cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "before", Version: c.status}
			}
			observed := Observed{JobOutput: "ceph version " + c.detected + " (0123456789abcdef0123456789abcdef01234567) squid (stable)"}
			observed.Stored.Bootstrapped, observed.Stored.HasEndpoints, observed.Stored.List.CephVersion = true, true, c.recorded
			var p kit.Plan
			v, ok := planVersion(cl, observed, &p)
			if c.refusal == "" {
				if !ok || p.Err != nil || p.Status == nil {
					t.Errorf("it is not accepted: %s", p)
				}
				return
			}
			if running := c.status != ""; ok != running || (running && v.Label() != c.status) {
				t.Errorf("it goes on: %v, with %s; want that only with the accepted version %q", ok, v, c.status)
			}
			if p.Err == nil || !strings.Contains(p.Err.Error(), c.refusal) || p.Status != nil {
				t.Errorf("it is not refused: %s", p)
			}
		})
	}
}

func TestVersionChangeOfAnUnhealthyCluster(t *testing.T) {
	squid, tentacle := release.V(19, 2, 3), release.V(20, 2, 5)
	for name, c := range map[string]struct {
		detected string
		mons     []release.Version
		// code is a health error; "" means no quorum. refusal is "" if the version is accepted.
		code, refusal string
	}{
		"revert a patch release":          {detected: "20.2.4"},
		"revert the canary of a major":    {detected: "19.2.3", mons: []release.Version{tentacle, squid, squid}},
		"revert a major after the canary": {detected: "19.2.3", mons: []release.Version{tentacle, tentacle, squid}, refusal: "cannot be downgraded"},
		"upgrade without quorum":          {detected: "20.2.6", refusal: "unreachable"},
		"an error that it cures":          {detected: "20.2.6", code: "AUTH_INSECURE_SERVICE_TICKETS"},
		"another error":                   {detected: "20.2.6", code: "OSD_FULL", refusal: "OSD_FULL"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.CephVersion.Image, cl.Status.CephVersion = "desired", &cephv1.ClusterVersion{Image: "accepted", Version: tentacle.Label()}
		observed := Observed{JobOutput: "ceph version " + c.detected, MonVersions: c.mons}
		if observed.Stored.Bootstrapped = true; c.code != "" {
			observed.Health = status.Health{Status: status.HealthErr, Checks: map[string]status.Check{c.code: {Severity: status.HealthErr}}}
		}
		var p kit.Plan
		if planVersion(cl, observed, &p); (p.Status != nil) != (c.refusal == "") || !strings.Contains(p.String(), c.refusal) {
			t.Errorf("%s: %s", name, p)
		}
	}
}

func TestReleasesThatDamageData(t *testing.T) {
	for name, c := range map[string]struct {
		// accepted, mon and osd are the versions in the status, in a mon's Deployment and of the running OSDs, if any.
		accepted, mon, osd, to string
		allow, refused         bool
	}{
		"an upgrade to it":               {accepted: "19.2.0", mon: "19.2.0", osd: "19.2.0", to: "19.2.1", refused: true},
		"an upgrade to a broken Reef":    {accepted: "18.2.4", osd: "18.2.4", to: "18.2.6", refused: true},
		"a downgrade to it":              {accepted: "19.2.2", osd: "19.2.2", to: "19.2.1", refused: true},
		"from another defect":            {accepted: "18.2.6", osd: "18.2.6", to: "19.2.1", refused: true},
		"with allowUnsupported":          {accepted: "19.2.0", osd: "19.2.0", to: "19.2.1", allow: true},
		"a new cluster":                  {to: "19.2.1"},
		"an adoption":                    {osd: "19.2.1", to: "19.2.1"},
		"another image of the release":   {accepted: "19.2.1", to: "19.2.1"},
		"within the defect":              {accepted: "18.2.5", osd: "18.2.5", to: "18.2.6"},
		"leaving it":                     {accepted: "19.2.1", osd: "19.2.1", to: "19.2.2"},
		"a revert while OSDs run it":     {accepted: "19.2.2", mon: "19.2.2", osd: "19.2.1", to: "19.2.1"},
		"a revert without a quorum":      {accepted: "19.2.2", mon: "19.2.1", to: "19.2.1"},
		"an upgrade that Rook has begun": {mon: "19.2.1", osd: "18.2.7", to: "19.2.1"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.CephVersion = cephv1.CephVersionSpec{Image: "desired", AllowUnsupported: c.allow}
		observed := Observed{JobOutput: "ceph version " + c.to, Health: status.Health{Status: status.HealthOK}, Running: release.Running{}}
		observed.Stored.Bootstrapped = true
		if c.accepted != "" {
			cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "accepted", Version: c.accepted + "-0"}
		}
		if v, err := release.ParseLabel(c.mon + "-0"); err == nil {
			observed.MonVersions = []release.Version{v}
		}
		if v, err := release.ParseLabel(c.osd + "-0"); err == nil {
			observed.Running[names.OSD] = map[release.Version]int{v: 3}
		}
		if c.mon != "" && c.osd != "" {
			observed.Running[names.Mon] = map[release.Version]int{observed.MonVersions[0]: 3}
		}
		var p kit.Plan
		if _, goesOn := planVersion(cl, observed, &p); !goesOn {
			t.Errorf("%s: the cluster's keyrings are no longer maintained", name)
		}
		refused := p.Err != nil && strings.Contains(p.Err.Error(), "allowUnsupported to accept the risk")
		if refused != c.refused || (p.Status == nil) != c.refused {
			t.Errorf("%s: want refused=%t, got %s", name, c.refused, p)
		}
		if warned := slices.ContainsFunc(p.Events, func(e kit.Event) bool { return strings.Contains(e.Message, "CVEs") }); warned == c.refused {
			t.Errorf("%s: the events are %v, want the known defects of each accepted version", name, p.Events)
		}
	}
}

// The accepted version is 20.2.4 throughout. The decision needs nothing that a restart of the operator loses.
func TestPointOfNoReturn(t *testing.T) {
	quincy, reef, squid, tentacle := release.V(17, 2, 7), release.V(18, 2, 7), release.V(19, 2, 3), release.V(20, 2, 4)
	type versions = []release.Version
	const refused = "cannot be downgraded from 20.2.4 to 18.2.7"
	for name, c := range map[string]struct {
		// deployments are those of the mons. mons and osds are what Ceph reports, if it answers.
		deployments, mons, osds versions
		to                      release.Version
		refusal                 string
	}{
		"the canary never started":       {versions{tentacle, reef, reef}, versions{reef}, versions{reef}, reef, ""},
		"the canary runs":                {versions{tentacle, reef, reef}, versions{tentacle, reef}, versions{reef}, reef, ""},
		"one mon is left":                {versions{tentacle, tentacle, reef}, versions{tentacle, reef}, versions{reef}, reef, ""},
		"the last mon is restarting":     {versions{tentacle, tentacle, tentacle}, versions{tentacle, reef}, versions{reef}, reef, refused},
		"the old mon has been replaced":  {versions{tentacle, tentacle, tentacle, reef}, versions{tentacle}, versions{reef}, reef, refused},
		"an OSD was upgraded by hand":    {versions{tentacle, reef, reef}, versions{tentacle, reef}, versions{tentacle, reef}, reef, refused},
		"the only mon is down":           {versions{tentacle}, nil, nil, reef, refused},
		"to a version that no mon has":   {versions{tentacle, reef, reef}, versions{tentacle, reef}, versions{reef}, squid, "revert to Ceph 18.2.7 first"},
		"a floating tag has moved":       {versions{tentacle, release.V(18, 2, 4)}, versions{tentacle, reef}, versions{reef}, release.V(18, 2, 8), ""},
		"without aes256k":                {versions{tentacle, release.V(19, 2, 6)}, versions{tentacle, release.V(19, 2, 6)}, nil, squid, "revert to Ceph 19.2.6"},
		"the mons miss a query":          {versions{tentacle, tentacle, reef}, nil, nil, reef, "while the mons are unreachable"},
		"three releases from the oldest": {versions{squid}, versions{squid}, versions{quincy}, tentacle, "cannot be upgraded from 17.2.7"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.CephVersion.Image, cl.Status.CephVersion = "desired", &cephv1.ClusterVersion{Image: "accepted", Version: tentacle.Label()}
		observed := Observed{JobOutput: "ceph version " + c.to.String(), MonVersions: c.deployments, Running: release.Running{}}
		observed.Stored.Bootstrapped = true
		for kind, list := range map[names.DaemonType]versions{names.Mon: c.mons, names.OSD: c.osds} {
			for _, v := range list {
				if observed.Running[kind] == nil {
					observed.Running[kind] = map[release.Version]int{}
				}
				observed.Running[kind][v]++
			}
		}
		var p kit.Plan
		if planVersion(cl, observed, &p); (p.Status != nil) != (c.refusal == "") || !strings.Contains(p.String(), c.refusal) {
			t.Errorf("%s: %s", name, p)
		}
		if c.mons == nil && (p.Err != nil || p.Wait == nil || p.Wait.For == 0) {
			t.Errorf("%s: Ceph is not asked again: %s", name, p)
		}
	}
}
