package config

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// Each row has a claim, a spec in YAML, a function that computes a result from that spec, and the expected result.
func TestRookSemantics(t *testing.T) {
	// globalOption returns the desired value of an option. The option "both" also has a value from a Secret.
	globalOption := func(name string) func(*cephv1.CephCluster) any {
		return func(cl *cephv1.CephCluster) any {
			secrets := map[options.Option]options.Value{{Who: "global", Name: "both"}: options.Plain("secret")}
			return desiredOptions(cl, endpoints.List{}, secrets)[options.Option{Who: "global", Name: name}].Text.Reveal()
		}
	}

	// ratioChanges returns the changes to a cluster whose full ratio an earlier spec has set to 0.97.
	ratioChanges := func(cl *cephv1.CephCluster) any {
		steps, _ := planRatios(cl.Spec.Storage, cephosd.Map{FullRatio: 0.97}, options.Record{ratioKey("full"): {Want: "0.97"}})
		return steps
	}

	// renamesRoot reports whether the default root is renamed, given the number of pools and the roots that have an OSD.
	renamesRoot := func(pools int, osdRoots ...string) func(*cephv1.CephCluster) any {
		return func(cl *cephv1.CephCluster) any {
			fake := cephtest.Healthy(t, 0, 0)
			for _, root := range osdRoots {
				fake.AddOSD(cephtest.OSDSpec{Host: "n", Location: map[string]string{"root": root}})
			}
			pending, err := pendingRoot(t.Context(), cl, ceph.Recently(fake), pools)
			if err != nil {
				return err
			}
			return strings.Contains(planSettings(cl, Observed{Ready: true, PendingRoot: pending}).String(), "bucket default to fast")
		}
	}

	// removesOptionA reports whether the option "a", which an earlier spec has set, is removed.
	removesOptionA := func(cl *cephv1.CephCluster) any {
		db := database{}
		earlier := map[options.Option]options.Value{{Who: "global", Name: "a"}: options.Plain("1")}
		record, _ := carryOut(t, planSettings(cl, Observed{Ready: true, Desired: earlier}), db, options.Record{})
		for _, removal := range options.Compare(desiredOptions(cl, endpoints.List{}, nil), db.dump(), record).Remove {
			if removal.Option.Name == "a" {
				return true
			}
		}
		return false
	}

	commonOverrideWins := func(*cephv1.CephCluster) any {
		opts, problems := nodeSettings([]Override{{Name: nodePrefix + "n", Conf: "a = 1"}}, Override{Name: "common", Conf: "a = 2"})
		return len(opts) == 0 && strings.Contains(strings.Join(problems, ""), "common, which takes precedence")
	}

	spectest.Row(t, "a new cluster renames the default CRUSH root to its crushRoot",
		`storage: {config: {crushRoot: fast}}`, renamesRoot(0), "true")
	spectest.Row(t, "the default CRUSH root is not renamed once a pool exists",
		`storage: {config: {crushRoot: fast}}`, renamesRoot(1), "false")
	spectest.Row(t, "the default CRUSH root is not renamed while it has OSDs",
		`storage: {config: {crushRoot: fast}}`, renamesRoot(0, "default"), "false")
	spectest.Row(t, "the default CRUSH root is not renamed if the crushRoot exists already",
		`storage: {config: {crushRoot: fast}}`, renamesRoot(0, "fast"), "false")
	spectest.Row(t, "an edited fullRatio is applied",
		`storage: {fullRatio: 0.96}`, ratioChanges, "[{full 0.96}]")
	spectest.Row(t, "a removed fullRatio returns to Ceph's default, unlike in Rook",
		``, ratioChanges, "[{full 0.95}]")
	spectest.Row(t, "the public address range of the host network becomes public_network",
		`network: {provider: host, addressRanges: {public: [10.0.0.0/8]}}`, globalOption("public_network"), "10.0.0.0/8")
	spectest.Row(t, "requireMsgr2 makes the kernel map RBD images over msgr2",
		`network: {connections: {requireMsgr2: true}}`, globalOption("rbd_default_map_options"), "ms_mode=prefer-crc")
	spectest.Row(t, "network encryption secures the traffic between daemons",
		`network: {connections: {encryption: {enabled: true}}}`, globalOption("ms_cluster_mode"), "secure")
	spectest.Row(t, "network compression is forced between OSDs",
		`network: {connections: {compression: {enabled: true}}}`, globalOption("ms_osd_compress_mode"), "force")
	spectest.Row(t, "cephConfig overrides an option that the operator sets",
		`logCollector: {enabled: true}, cephConfig: {global: {log_to_file: "false"}}`, globalOption("log_to_file"), "false")
	spectest.Row(t, "cephConfig overrides cephConfigFromSecret",
		`cephConfig: {global: {both: plain}}`, globalOption("both"), "plain")
	spectest.Row(t, "the log collector makes daemons log to files",
		`logCollector: {enabled: true}`, globalOption("log_to_file"), "true")
	spectest.Row(t, "log_to_file is not enforced without the log collector, unlike in Rook",
		``, globalOption("log_to_file"), "")
	spectest.Row(t, "an option that leaves cephConfig is removed from Ceph, unlike in Rook",
		``, removesOptionA, "true")
	spectest.Row(t, "an option that stays in cephConfig is not removed",
		`cephConfig: {global: {a: "1"}}`, removesOptionA, "false")
	spectest.Row(t, "the common config override beats a node's and says so, unlike in Rook",
		``, commonOverrideWins, "true")
}
