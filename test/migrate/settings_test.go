package migrate

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
)

// captured decodes Ceph's output on a cluster that Rook d0c3b9c has built.
func captured[T any](file string) (value T) {
	must(file, json.Unmarshal(must(os.ReadFile("testdata/captured/"+file+".json")), &value))
	return value
}

// optionValues returns the values of Ceph's options, by "who name".
func optionValues(options []config.Option) map[string]string {
	values := map[string]string{}
	for _, o := range options {
		values[o.Who()+" "+o.Name] = o.Value
	}
	return values
}

// expectSameOptions checks that adoption has changed Ceph's options in only two ways. It adds the OSDs' shutdown timeouts, and it
// may turn the dashboard's RGW keys into maps that have the same key for the realm "world".
func (f *fixture) expectSameOptions(before, after []config.Option) {
	f.T.Helper()
	want := optionValues(before)
	got := optionValues(after)
	want["osd osd_mon_shutdown_timeout"], want["osd osd_fast_shutdown_timeout"] = "20", "0"
	for name, value := range want {
		if strings.Contains(name, "RGW_API_") && strings.Contains(got[name], `"world":"`+value+`"`) {
			got[name] = value
		}
	}

	f.equal("options", want, got)
}

// The other tests prove something only if the fixture has what Rook leaves in Ceph.
func TestFixtureIsWhatRookLeaves(t *testing.T) {
	f := newFixture(t)
	f.Cluster.Spec.Dashboard = cephv1.DashboardSpec{}
	f.Core("sdb")
	f.Block()
	f.File()
	f.Object()
	f.Settle()

	f.equal("options", optionValues(captured[[]config.Option]("config-dump")), optionValues(must(config.New(f.ceph).Dump(t.Context()))))

	modules := must(mgr.New(f.ceph).Modules(t.Context()))
	modules.Disabled = nil
	f.equal("modules", captured[mgr.Modules]("mgr-module-ls"), modules)

	caps := func(users []auth.Entity) map[string]auth.Caps {
		all := map[string]auth.Caps{}
		for _, u := range users {
			all[u.Name] = u.Caps
		}
		return all
	}

	f.equal("users", caps(captured[[]auth.Entity]("auth-ls")), caps(must(auth.New(f.ceph).List(t.Context()))))
	f.adopt()
}

// Other settings of the dashboard and the log collector are adopted without a change, too. In particular, no mgr module is enabled
// or disabled, which would restart the active mgr.
func TestAdoptOtherSettings(t *testing.T) {
	for _, dashboard := range []cephv1.DashboardSpec{{Enabled: true}, {Enabled: true, SSL: new(true), Port: 9000}} {
		f := newFixture(t)
		f.Cluster.Spec.Dashboard = dashboard
		f.Cluster.Spec.LogCollector.Enabled = true
		f.Core("sdb")
		f.adopt()
	}
}

// Adoption deletes the version Jobs that Rook has left. A user's Job stays, even if it has a similar name or the same
// ServiceAccount.
func TestAdoptionDeletesVersionJobs(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	f.VersionJobs()
	for name, account := range map[string]string{"my-detect-version": "default", "other": "rook-ceph-cmd-reporter"} {
		f.create(`{apiVersion: batch/v1, kind: Job, metadata: {namespace: rook-ceph, name: ` + name + `},
  spec: {template: {spec: {serviceAccountName: ` + account + `, containers: [{name: main}]}}}}`)
	}

	f.adopt()
	var left []string
	for _, j := range f.list(&batchv1.Job{}) {
		if !strings.HasPrefix(j.Name, "rook-ceph-osd-") {
			left = append(left, j.Name)
		}
	}
	slices.Sort(left)
	f.equal("Jobs", []string{"my-detect-version", "other"}, left)
}

func TestGuideListsTheChangesInCeph(t *testing.T) {
	_, text, _ := strings.Cut(string(must(os.ReadFile("../../docs/reference/migration.md"))), "## What adoption changes")
	for change, words := range cephChanges {
		if !strings.Contains(text, words) {
			t.Errorf("the guide does not explain %q with %q", change, words)
		}
	}
}
