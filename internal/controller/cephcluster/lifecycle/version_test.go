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
		// These are the versions in the mon endpoints, in the desired image and in the status.
		recorded, detected, status string
		refusal                    string // "" if the image is accepted
	}{
		"the same":                    {recorded: "20.2.4-0", detected: "20.2.4"},
		"a newer one":                 {recorded: "19.2.3-0", detected: "20.2.4"},
		"an older release":            {recorded: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
		"over too many releases":      {recorded: "17.2.7-0", detected: "20.2.4", refusal: "cannot be upgraded from 17.2.7"},
		"no recorded version":         {detected: "19.2.3"},
		"invalid recorded version":    {recorded: "squid", detected: "20.2.4", refusal: "cephVersion of ConfigMap rook-ceph-mon-endpoints"},
		"the status takes precedence": {recorded: "19.2.3-0", status: "20.2.4-0", detected: "19.2.3", refusal: "cannot be downgraded from 20.2.4"},
	} {
		t.Run(name, func(t *testing.T) {
			cl := &cephv1.CephCluster{}
			cl.Spec.CephVersion.Image = "wanted"
			if c.status != "" {
				cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "before", Version: c.status}
			}
			observed := Observed{JobOutput: "ceph version " + c.detected + " (0123456789abcdef0123456789abcdef01234567) squid (stable)"}
			observed.Stored.Bootstrapped, observed.Stored.HasEndpoints, observed.Stored.List.CephVersion = true, true, c.recorded

			var plan kit.Plan
			v, ok := planVersion(cl, observed, &plan)
			if c.refusal == "" {
				if !ok || plan.Err != nil || plan.Status == nil {
					t.Errorf("plan = %s, want the image accepted", plan)
				}
				return
			}
			if running := c.status != ""; ok != running || (running && v.Label() != c.status) {
				t.Errorf("planning continues: %v, with %s; want that only with the accepted version %q", ok, v, c.status)
			}
			if plan.Err == nil || !strings.Contains(plan.Err.Error(), c.refusal) || plan.Status != nil {
				t.Errorf("plan = %s, want a refusal with %q", plan, c.refusal)
			}
		})
	}
}

// The accepted version is 20.2.5. Bad health blocks an upgrade, but neither a safe revert nor an upgrade that cures it.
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
		"an error that the upgrade cures": {detected: "20.2.6", code: "AUTH_INSECURE_SERVICE_TICKETS"},
		"another error":                   {detected: "20.2.6", code: "OSD_FULL", refusal: "OSD_FULL"},
	} {
		cl := &cephv1.CephCluster{}
		cl.Spec.CephVersion.Image, cl.Status.CephVersion = "desired", &cephv1.ClusterVersion{Image: "accepted", Version: tentacle.Label()}
		observed := Observed{JobOutput: "ceph version " + c.detected, MonVersions: c.mons}
		observed.Stored.Bootstrapped = true
		if c.code != "" {
			observed.Health = status.Health{Status: status.HealthErr, Checks: map[string]status.Check{c.code: {Severity: status.HealthErr}}}
		}

		var plan kit.Plan
		planVersion(cl, observed, &plan)

		accepted := plan.Status != nil
		if accepted != (c.refusal == "") || !strings.Contains(plan.String(), c.refusal) {
			t.Errorf("%s: plan = %s, want refusal %q (accepted if empty)", name, plan, c.refusal)
		}
	}
}

// Ceph 18.2.5, 18.2.6 and 19.2.1 have defects that damage data. A change is refused only if it exposes an existing
// cluster to a defect that it does not have yet.
func TestReleasesThatDamageData(t *testing.T) {
	for name, c := range map[string]struct {
		// accepted, mon and osd are the versions in the status, in a mon's Deployment and of the running OSDs, if any.
		accepted, mon, osd, to string
		allow, refused         bool
	}{
		"an upgrade to a defective release":  {accepted: "19.2.0", mon: "19.2.0", osd: "19.2.0", to: "19.2.1", refused: true},
		"an upgrade to a broken Reef":        {accepted: "18.2.4", osd: "18.2.4", to: "18.2.6", refused: true},
		"a downgrade to a defective release": {accepted: "19.2.2", osd: "19.2.2", to: "19.2.1", refused: true},
		"from another defect":                {accepted: "18.2.6", osd: "18.2.6", to: "19.2.1", refused: true},
		"with allowUnsupported":              {accepted: "19.2.0", osd: "19.2.0", to: "19.2.1", allow: true},
		"a new cluster":                      {to: "19.2.1"},
		"an adoption":                        {osd: "19.2.1", to: "19.2.1"},
		"another image of the release":       {accepted: "19.2.1", to: "19.2.1"},
		"within the defect":                  {accepted: "18.2.5", osd: "18.2.5", to: "18.2.6"},
		"leaving a defective release":        {accepted: "19.2.1", osd: "19.2.1", to: "19.2.2"},
		"a revert to what the OSDs run":      {accepted: "19.2.2", mon: "19.2.2", osd: "19.2.1", to: "19.2.1"},
		"a revert without a quorum":          {accepted: "19.2.2", mon: "19.2.1", to: "19.2.1"},
		"an upgrade that Rook has begun":     {mon: "19.2.1", osd: "18.2.7", to: "19.2.1"},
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

		var plan kit.Plan
		if _, goesOn := planVersion(cl, observed, &plan); !goesOn {
			t.Errorf("%s: the cluster's keyrings are no longer maintained", name)
		}
		refused := plan.Err != nil && strings.Contains(plan.Err.Error(), "allowUnsupported to accept the risk")
		if refused != c.refused || (plan.Status == nil) != c.refused {
			t.Errorf("%s: want refused=%t, got %s", name, c.refused, plan)
		}
		if warned := slices.ContainsFunc(plan.Events, func(e kit.Event) bool { return strings.Contains(e.Message, "CVEs") }); warned == c.refused {
			t.Errorf("%s: the events are %v, want the known defects of each accepted version", name, plan.Events)
		}
	}
}

// An upgrade to the accepted version, 20.2.4, can be reverted until the last mon has restarted. The decision rests only on
// the mons' Deployments and Ceph's report, so it survives a restart of the operator. The canary is the first mon to upgrade.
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
		"the canary never started": {
			deployments: versions{tentacle, reef, reef},
			mons:        versions{reef},
			osds:        versions{reef},
			to:          reef,
		},
		"the canary runs": {
			deployments: versions{tentacle, reef, reef},
			mons:        versions{tentacle, reef},
			osds:        versions{reef},
			to:          reef,
		},
		"one mon is left": {
			deployments: versions{tentacle, tentacle, reef},
			mons:        versions{tentacle, reef},
			osds:        versions{reef},
			to:          reef,
		},
		"the last mon is restarting": {
			deployments: versions{tentacle, tentacle, tentacle},
			mons:        versions{tentacle, reef},
			osds:        versions{reef},
			to:          reef,
			refusal:     refused,
		},
		"the old mon has been replaced": {
			deployments: versions{tentacle, tentacle, tentacle, reef},
			mons:        versions{tentacle},
			osds:        versions{reef},
			to:          reef,
			refusal:     refused,
		},
		"an OSD was upgraded by hand": {
			deployments: versions{tentacle, reef, reef},
			mons:        versions{tentacle, reef},
			osds:        versions{tentacle, reef},
			to:          reef,
			refusal:     refused,
		},
		"the only mon is down": {deployments: versions{tentacle}, to: reef, refusal: refused},
		"to a version that no mon has": {
			deployments: versions{tentacle, reef, reef},
			mons:        versions{tentacle, reef},
			osds:        versions{reef},
			to:          squid,
			refusal:     "revert to Ceph 18.2.7 first",
		},
		"a floating tag has moved": {
			deployments: versions{tentacle, release.V(18, 2, 4)},
			mons:        versions{tentacle, reef},
			osds:        versions{reef},
			to:          release.V(18, 2, 8),
		},
		"without aes256k": {
			deployments: versions{tentacle, release.V(19, 2, 6)},
			mons:        versions{tentacle, release.V(19, 2, 6)},
			to:          squid,
			refusal:     "revert to Ceph 19.2.6",
		},
		"the mons miss a query": {
			deployments: versions{tentacle, tentacle, reef},
			to:          reef,
			refusal:     "while the mons are unreachable",
		},
		"three releases from the oldest": {
			deployments: versions{squid},
			mons:        versions{squid},
			osds:        versions{quincy},
			to:          tentacle,
			refusal:     "cannot be upgraded from 17.2.7",
		},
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

		var plan kit.Plan
		planVersion(cl, observed, &plan)

		accepted := plan.Status != nil
		if accepted != (c.refusal == "") || !strings.Contains(plan.String(), c.refusal) {
			t.Errorf("%s: plan = %s, want refusal %q (accepted if empty)", name, plan, c.refusal)
		}
		if c.mons == nil && (plan.Err != nil || plan.Wait == nil || plan.Wait.For == 0) {
			t.Errorf("%s: plan = %s, want a timed wait and no error, so that Ceph is asked again", name, plan)
		}
	}
}
