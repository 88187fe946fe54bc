package block

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/pools"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestPoolLifecycle(t *testing.T) {
	p := blockPool("p", `replicated: {size: 3, targetSizeRatio: 0.5}, compressionMode: force, quotas: {maxSize: 1G, maxBytes: 7, maxObjects: 9},
		parameters: {compression_mode: passive, min_size: "3", bulk: "yes", target_size_bytes: 1G}`)

	withCrashes(t,
		childtest.Create(p),
		ready(p),
		poolHas("p", "rule=p size=3 app=rbd flag=selfmanaged_snaps target_size_ratio=0.5 compression_mode=passive "+
			"max_bytes=1000000000 max_objects=9 min_size=3 bulk=true target_size_bytes=1073741824"),
		childtest.Verify(p, func(p *cephv1.CephBlockPool) error {
			if s := p.Status; s.Phase != "Ready" ||
				s.PoolID != 2 ||
				s.ObservedGeneration != 1 ||
				s.Info["type"] != "Replicated" ||
				s.Info["failureDomain"] != "host" {
				return fmt.Errorf("the status is %+v, want Ready at generation 1, with pool ID 2, replicated over hosts", s)
			}
			return nil
		}),

		setByHand("noscrub", "true"),
		setByHand("bulk", "false"),
		poolHas("p", "bulk=true"),

		setSpec(p, size3),
		poolHas("p", "noscrub=true target_size_ratio=0 compression_mode=unset max_bytes=0 max_objects=0 min_size=2 bulk=true"),

		setByHand("bulk", "false"),
		setSpec(p, "replicated: {size: 2}, deviceClass: hdd, enableCrushUpdates: true"),
		poolHas("p", "bulk=false rule=p_host_hdd size=2"),

		childtest.Delete(p),
		childtest.Gone(p),
		pristine(),
	)
}

func TestErasureCodedLifecycle(t *testing.T) {
	p := blockPool("p", ec21)
	withCrashes(t,
		childtest.Create(p),
		ready(p),
		poolHas("p", "rule=p size=3 allow_ec_overwrites=true"),

		setSpec(p, ec21+", deviceClass: hdd, enableCrushUpdates: true"),
		ready(p),
		poolHas("p", "rule=p_host_hdd"),

		childtest.Delete(p),
		childtest.Gone(p),
		pristine(),
	)
}

// Each edit of an erasure coded pool is refused with the name of its field. Restoring the spec makes the pool Ready again.
func TestImmutableFields(t *testing.T) {
	p := blockPool("p", ec21)
	all := acts{childtest.Create(p)}
	for field, spec := range map[string]string{
		"erasureCoded.dataChunks":   "erasureCoded: {dataChunks: 3, codingChunks: 1}",
		"erasureCoded.codingChunks": "erasureCoded: {dataChunks: 2, codingChunks: 2}",
		"erasureCoded.stripeUnit":   "erasureCoded: {dataChunks: 2, codingChunks: 1, stripeUnit: 16Ki}",
		"erasureCoded.algorithm":    "erasureCoded: {dataChunks: 2, codingChunks: 1, algorithm: jerasure}",
		"replicated":                size3,
		"name":                      size3 + ", name: .nfs",
	} {
		all = append(all,
			setSpec(p, spec),
			childtest.Expect(p, "Ready", kit.ReasonInvalidSpec, "spec."+field+":"),
		)
	}

	play(t, append(all,
		setSpec(p, ec21),
		ready(p),
	)...)
}

// Each pool has a spec that is invalid or cannot be placed. It reports why, and leaves nothing in Ceph.
func TestBadInputCreatesNothing(t *testing.T) {
	var all, expected acts
	const noOSDs = "WaitingForOSDs"
	for i, c := range []struct {
		spec, wantText string
		// wantReason is InvalidSpec by default.
		wantReason string
	}{
		{spec: "", wantText: "spec.replicated.size: set either"},
		{spec: size3 + ", crushRoot: moon", wantText: "spec.crushRoot: root item moon does not exist", wantReason: noOSDs},
		{spec: size3 + ", deviceClass: tape", wantText: "spec.deviceClass: device class tape does not exist", wantReason: noOSDs},
		{spec: size3 + ", failureDomain: planet", wantText: "spec.failureDomain: unknown type planet"},
		{spec: size3 + ", failureDomain: rack", wantText: "can place only 0", wantReason: noOSDs},
		{spec: "replicated: {size: 1, requireSafeReplicaSize: true}", wantText: "spec.replicated.size: size 1"},
		{
			spec:       "erasureCoded: {dataChunks: 6, codingChunks: 2}",
			wantText:   "needs 8 replicas or chunks, but the CRUSH map can place only 6",
			wantReason: noOSDs,
		},
		{spec: "replicated: {size: 11}", wantText: "spec.replicated.size: Ceph allows at most 10"},
		{spec: "erasureCoded: {dataChunks: 200, codingChunks: 100}", wantText: "spec.erasureCoded: Ceph allows at most 255"},
		{spec: size3 + ", " + ec21, wantText: "spec.replicated.size: set either"},
		{
			spec:     "replicated: {size: 3, hybridStorage: {primaryDeviceClass: hdd, secondaryDeviceClass: hdd}}",
			wantText: "spec.replicated.hybridStorage: with one class",
		},
		{spec: ec21 + ", name: .nfs", wantText: "spec.erasureCoded: pool .nfs must be replicated"},
		{spec: size3 + ", parameters: {size: '1'}", wantText: "spec.parameters.size:"},
		{spec: size3 + ", parameters: {crush_rule: none}", wantText: "spec.parameters.crush_rule:"},
		{spec: "replicated: {size: 4, replicasPerFailureDomain: 2}", wantText: "spec.replicated.subFailureDomain:"},
		{
			spec:       "replicated: {size: 3, hybridStorage: {primaryDeviceClass: nvme, secondaryDeviceClass: hdd}}",
			wantText:   "hybridStorage.primaryDeviceClass:",
			wantReason: noOSDs,
		},
	} {
		p := blockPool("bad"+strconv.Itoa(i), c.spec)
		create := childtest.Create(p)
		create.ReadOnly = true // reconciled together with the good pool
		all = append(all, create)
		expected = append(expected, childtest.Expect(p, "Ready", cmp.Or(c.wantReason, kit.ReasonInvalidSpec), c.wantText))
	}

	good := blockPool("good", size3)
	all = append(all,
		childtest.Create(good),
		ready(good),
		childtest.Delete(good),
		pristine(),
	)
	play(t, slices.Concat(all, expected)...)
}

func TestRejectedParameterIsNamedAndOthersApply(t *testing.T) {
	f := newFixture(t)
	p := blockPool("p", size3)
	f.Play(t, childtest.Create(p))

	reconcilePool(t, f, scenario{
		before: acts{setSpec(p, size3+", parameters: {pg_num_min: '64', target_size_ratio: '1'}")},
		after: acts{
			childtest.Expect(p, "Ready", kit.ReasonFailed, "spec.parameters.pg_num_min", "specified pg_num_min 64 > pg_num 32"),
			poolHas("p", "target_size_ratio=1"),
		},
	})
}

func TestTooManyPGsNamesARemedyThatWorks(t *testing.T) {
	f := newFixture(t)
	p := blockPool("p", size3+", parameters: {pg_num: '1024'}")
	reconcilePool(t, f, scenario{
		before: acts{childtest.Create(p)},
		after: acts{
			childtest.Expect(p, "Ready", "TooManyPGs", "PGs per OSD", "raise mon_max_pg_per_osd", "spec.cephConfig.global"),
		},
	})

	f.Ceph.SetOption("global", "mon_max_pg_per_osd", "1100")
	playFor(t, f, time.Minute,
		childtest.Create(blockPool("next", size3)),
		ready(p),
	)
}

// A new pool may have one replica without requireSafeReplicaSize: false, because Rook's Go types cannot send that value
// and its examples omit it. Reducing an existing pool to one replica requires it.
func TestOneReplica(t *testing.T) {
	const size1 = "replicated: {size: 1}"
	p := blockPool("p", size3)
	scratch := blockPool("scratch", "application: rgw, erasureCoded: {dataChunks: 0, codingChunks: 0}, "+size1)

	play(t,
		childtest.Create(scratch),
		ready(scratch),
		poolHas("scratch", "size=1"),
		childtest.Expect(scratch, "RedundancyReduced", "TooFewFailureDomains", "has one replica"),
		childtest.Create(p),

		setSpec(p, size1),
		childtest.Expect(p, "Ready", kit.ReasonInvalidSpec, "requireSafeReplicaSize"),
		poolHas("p", "size=3"),

		setSpec(p, "replicated: {size: 1, requireSafeReplicaSize: false}"),
		poolHas("p", "size=1"),
		setSpec(p, size1),
		ready(p),
	)
}

func TestTwoReplicasAreReportedUntilAccepted(t *testing.T) {
	const size2 = "replicated: {size: 2}"
	p := blockPool("p", size3)
	warned := childtest.Expect(p, names.ConditionRedundancyReduced, "TooFewFailureDomains", "single copy", `parameters.min_size to "1"`)
	notWarned := keepsRedundancy(p)

	play(t,
		childtest.Create(p),
		ready(p),
		notWarned,

		setSpec(p, size2),
		poolHas("p", "min_size=1"),
		ready(p),
		warned,

		setSpec(p, size2+", parameters: {min_size: '1'}"),
		notWarned,

		setSpec(p, size2),
		warned,

		setSpec(p, size3),
		poolHas("p", "min_size=2"),
		notWarned,
	)
}

// A pool with one coding chunk cannot get another, so the report must leave it Ready, and must not change its min_size.
func TestOneCodingChunkIsReportedUntilAccepted(t *testing.T) {
	p := blockPool("p", ec21)
	twoChunks := blockPool("two", "failureDomain: osd, erasureCoded: {dataChunks: 2, codingChunks: 2}")

	play(t,
		childtest.Create(p),
		ready(p),
		poolHas("p", "min_size=2"),
		childtest.Expect(p, names.ConditionRedundancyReduced, "TooFewFailureDomains", "two coding chunks", `parameters.min_size to "2"`),

		setSpec(p, ec21+", parameters: {min_size: '2'}"),
		ready(p),
		keepsRedundancy(p),

		childtest.Create(twoChunks),
		ready(twoChunks),
		keepsRedundancy(twoChunks),
	)
}

// keepsRedundancy checks that a pool has no condition RedundancyReduced.
func keepsRedundancy(p *cephv1.CephBlockPool) kittest.Act {
	return childtest.Verify(p, func(p *cephv1.CephBlockPool) error {
		if c := meta.FindStatusCondition(kube.Conditions(p), names.ConditionRedundancyReduced); c != nil {
			return fmt.Errorf("want no warning, got %q", c.Message)
		}
		return nil
	})
}

// These specs are Ready with Rook, so they must be Ready here too. A condition says what is wrong with them.
func TestQuestionableInputIsReported(t *testing.T) {
	var all, expected acts
	for i, c := range []struct {
		spec, wantText string
		// By default, the condition is SettingsIgnored with the reason Unsupported.
		wantCondition, wantReason string
	}{
		{spec: size3 + ", parameters: {target_max_bytes: 1G}", wantText: "parameters.target_max_bytes is not applied"},
		{spec: size3 + ", parameters: {hashpspool: '0'}", wantText: "parameters.hashpspool is not applied"},
		{spec: size3 + ", parameters: {pg_num: '4', pgp_num: '8'}", wantText: "parameters.pgp_num is not applied"},
		{spec: ec21 + ", parameters: {read_ratio: '50'}", wantText: "parameters.read_ratio is not applied"},
		{
			spec:     size3 + ", parameters: {compresion_mode: none}", //nolint:misspell // the typo is the input under test
			wantText: "did you mean compression_mode?",
		},
		{spec: size3 + ", parameters: {compression_mode: fast}", wantText: "parameters.compression_mode is not applied"},
		{spec: size3 + ", parameters: {min_size: '4'}", wantText: "parameters.min_size is not applied"},
		{spec: size3 + ", parameters: {fast_read: 'true'}", wantText: "parameters.fast_read is not applied"},
		{
			spec:          ec21 + ", mirroring: {enabled: true, mode: image}",
			wantText:      "spec.mirroring",
			wantCondition: "SettingsIgnored",
			wantReason:    "NoEffect",
		},
		{
			spec:          "erasureCoded: {dataChunks: 5, codingChunks: 2}",
			wantText:      "can place only 6",
			wantCondition: "RedundancyReduced",
			wantReason:    "TooFewFailureDomains",
		},
	} {
		p := blockPool("p"+strconv.Itoa(i), c.spec)
		condition := cmp.Or(c.wantCondition, "SettingsIgnored")
		reason := cmp.Or(c.wantReason, "Unsupported")

		all = append(all, childtest.Create(p))
		expected = append(expected, ready(p), childtest.Expect(p, condition, reason, c.wantText))
	}
	newFixture(t).Play(t, append(all, expected...)...)
}

func TestIgnoredFieldAndParameterShareOneCondition(t *testing.T) {
	const mirroring = ", mirroring: {enabled: true, mode: image}"
	const parameter = ", parameters: {read_ratio: '50'}"
	p := blockPool("p", ec21+mirroring+parameter)

	newFixture(t).Play(t,
		childtest.Create(p),
		ready(p),
		childtest.Expect(p, "SettingsIgnored", "Unsupported", "parameters.read_ratio is not applied", "spec.mirroring"),

		setSpec(p, ec21+mirroring),
		childtest.Expect(p, "SettingsIgnored", "NoEffect", "spec.mirroring"),
	)
}

func TestTypoDoesNotResetParameter(t *testing.T) {
	p := blockPool("p", size3+", parameters: {nosizechange: 'true'}")
	newFixture(t).Play(t,
		childtest.Create(p),
		setSpec(p, size3+", parameters: {nosizechange: 'yess'}"),
		ready(p),
		poolHas("p", "nosizechange=true"),
		setSpec(p, size3),
		poolHas("p", "nosizechange=false"),
	)
}

// A later release has added a field to the pool's record, and is rolled back.
func TestEditKeepsTheFieldsOfALaterRelease(t *testing.T) {
	const key = "castellan/pools/p"
	p := blockPool("p", size3)
	play(t,
		childtest.Create(p),
		inCeph("add a field", func(ctx context.Context, c *cephtest.Cluster) error {
			keys, err := config.New(c).ExportKeys(ctx)
			return cmp.Or(err, config.SetKey(key, bytes.Replace(keys[key], []byte("{"), []byte(`{"later":1,`), 1)).Do(ctx, c))
		}),
		setSpec(p, size3+", parameters: {nosizechange: 'true'}"),
		childtest.Shows(func(ctx context.Context, f *childtest.Fixture) string {
			keys, err := config.New(f.Ceph).ExportKeys(ctx)
			return fmt.Sprint(string(keys[key]), err)
		}, `"later":1`, "nosizechange"),
	)
}

// The fixture has three hdd hosts, so only three of the four replicas exist, and a min_size of 4 would stop I/O.
func TestMinSizeCannotStopIO(t *testing.T) {
	const spec = "replicated: {size: 4}, deviceClass: hdd"
	p := blockPool("p", spec)
	play(t,
		childtest.Create(p),
		setSpec(p, spec+", parameters: {min_size: '4'}"),
		childtest.Expect(p, "Ready", kit.ReasonInvalidSpec, "spec.parameters.min_size:"),
		poolHas("p", "min_size=2"),

		setSpec(p, spec+", parameters: {min_size: '3'}"),
		poolHas("p", "min_size=3"),
	)
}

func TestFilesystemWinsAPoolThatBothDefine(t *testing.T) {
	p := blockPool("f-data0", size3+", application: cephfs")
	play(t,
		childtest.Create(p),
		ready(p),
		childtest.Create(parse[cephv1.CephFilesystem]("f", "metadataPool: {"+size3+"}, dataPools: [{"+size3+"}]")),

		setSpec(p, "replicated: {size: 2}, application: cephfs"),
		childtest.Expect(p, "Ready", child.ReasonConflict, "rook-ceph/f"),

		force(p),
		childtest.Delete(p),
		childtest.Gone(p),
		poolHas(p.Name, "size=3"),
	)
}

// wantSteps is the pool's CRUSH rule, with each step as "op item-or-type num".
func TestCustomRules(t *testing.T) {
	for _, c := range []struct{ spec, wantSteps string }{
		{
			spec:      "replicated: {size: 6, replicasPerFailureDomain: 3, subFailureDomain: osd}",
			wantSteps: "take default 0, choose_firstn host 0, choose_firstn osd 3, emit  0",
		},
		{
			spec:      "replicated: {size: 3, hybridStorage: {primaryDeviceClass: ssd, secondaryDeviceClass: hdd}}",
			wantSteps: "take default~ssd 0, chooseleaf_firstn host 1, emit  0, take default~hdd 0, chooseleaf_firstn host 0, emit  0",
		},
	} {
		p := blockPool("p", c.spec+", enableCrushUpdates: true")
		play(t,
			childtest.Create(p),
			ready(p),
			poolHas("p", "rule=p"),
			cephHas(c.wantSteps, func(s pools.State) string {
				var steps []string
				for _, step := range s.Crush.Rules[1].Steps {
					steps = append(steps, fmt.Sprintf("%s %s%s %d", step.Op, step.ItemName, step.Type, step.Num))
				}
				return strings.Join(steps, ", ")
			}),
		)
	}
}

// existingPool creates pool p with 5 GiB of data and a rule named old, which has the steps choices between take and emit.
func existingPool(size int, choices ...crush.Step) kittest.Act {
	return inCeph("create the pool", func(ctx context.Context, c *cephtest.Cluster) error {
		steps := slices.Concat([]crush.Step{{Op: "take", ItemName: "default"}}, choices, []crush.Step{{Op: "emit"}})
		defer c.PutData("p", 10, 5<<30)
		return errors.Join(crush.New(c).AddRule(ctx, crush.Rule{Name: "old", Type: crush.TypeReplicated, Steps: steps}),
			pool.Create(pool.Spec{Name: "p", Rule: "old", Size: size}).Do(ctx, c))
	})
}

// A pool gets another CRUSH rule, which moves its data, only after an edit of its spec, and only with enableCrushUpdates.
func TestDataMovesOnlyOnRequest(t *testing.T) {
	const updates = ", enableCrushUpdates: true"
	t.Run("equivalent rule", func(t *testing.T) {
		p := blockPool("p", size3)
		play(t,
			existingPool(3, crush.Step{Op: "chooseleaf_firstn", Num: 3, Type: "host"}),
			childtest.Create(p),

			setSpec(p, size3+updates+", failureDomain: host, crushRoot: default"),
			poolHas("p", "rule=old"),

			setSpec(p, size3+updates+", failureDomain: rack"),
			childtest.Expect(p, "Ready", kit.ReasonInvalidSpec),
			poolHas("p", "rule=old"),

			setSpec(p, size3+", deviceClass: hdd"),
			ready(p),
			poolHas("p", "rule=old"),
			childtest.Expect(p, names.ConditionPlacementPending, "CrushUpdateNotAllowed", "5.0 GiB", "spec.enableCrushUpdates"),

			setSpec(p, size3+updates+", deviceClass: hdd"),
			poolHas("p", "rule=p_host_hdd"),
			event("its data (5.0 GiB) is being moved"),
			childtest.Expect(p, names.ConditionAutoscalerBlocked, "OverlappingRoots", "default~hdd", "pool .mgr"),
		)
	})

	t.Run("field that Rook ignored", func(t *testing.T) {
		const spec = "replicated: {size: 6, replicasPerFailureDomain: 3, subFailureDomain: osd}"
		p := blockPool("p", spec+updates)
		play(t,
			existingPool(6, crush.Step{Op: "choose_firstn", Type: "host"}, crush.Step{Op: "chooseleaf_firstn", Num: 2, Type: "osd"}),
			childtest.Create(p),
			ready(p),
			poolHas("p", "rule=old"),
			childtest.Expect(p, names.ConditionPlacementPending, "CrushUpdateNotAllowed", "does not come from an edit"),

			setSpec(p, spec),
			setSpec(p, spec+updates),
			poolHas("p", "rule=p_host"),
		)
	})

	t.Run("rule set by hand", func(t *testing.T) {
		p := blockPool("p", size3+updates)
		play(t,
			childtest.Create(p),
			command("osd crush rule create-replicated", "name", "own", "root", "default", "type", "host", "class", "ssd"),
			setByHand("crush_rule", "own"),
			ready(p),
			poolHas("p", "rule=own"),

			setSpec(p, size3+updates+", deviceClass: hdd"),
			setByHand("crush_rule", "own"),
			poolHas("p", "rule=p_host_hdd"),

			setSpec(p, size3+updates),
			poolHas("p", "rule=p"),
		)
	})

	t.Run("new default root", func(t *testing.T) {
		p := blockPool("p", size3+updates)
		play(t,
			childtest.Create(p),
			childtest.Edit(childtest.Cluster(), func(cl *cephv1.CephCluster) { cl.Spec.Storage.Config = map[string]string{"crushRoot": "other"} }),
			ready(p),
			childtest.Expect(p, names.ConditionPlacementPending, "CrushUpdateNotAllowed", "from other"),
			poolHas("p", "rule=p"),
		)
	})

	t.Run("autoscaled pg_num", func(t *testing.T) {
		p := blockPool("p", size3+", parameters: {pg_num: '2'}")
		play(t,
			childtest.Create(p),
			poolHas("p", "pg_num=2"),
			setByHand("pg_num", "4"),
			poolHas("p", "pg_num=4"),

			setSpec(p, size3+", parameters: {pg_num: '8'}"),
			poolHas("p", "pg_num=8"),
			setSpec(p, size3),
			poolHas("p", "pg_num=8"),
		)
	})
}

// Objects name Ceph's own pools with spec.name. The pool .mgr outlives its object, and two objects compete for .nfs.
func TestBuiltInPools(t *testing.T) {
	mgr := blockPool("builtin-mgr", size3+", name: .mgr, deviceClass: ssd, enableCrushUpdates: true")
	first := blockPool("z", size3+", name: .nfs")
	second := blockPool("a", "replicated: {size: 2}, name: .nfs")

	play(t,
		childtest.Create(mgr),
		force(mgr),
		childtest.Delete(mgr),
		childtest.Gone(mgr),
		poolHas(".mgr", "rule=.mgr_host_ssd size=3"),

		childtest.Create(first),
		childtest.Create(second),
		ready(first),
		childtest.Expect(second, "Ready", child.ReasonConflict, "spec.name", "rook-ceph/z"),

		force(second),
		childtest.Delete(second),
		childtest.Gone(second),
		poolHas(".nfs", "size=3 app=nfs"),

		// The second object inherits the pool, which keeps its ID, 2.
		childtest.Create(second),
		childtest.Delete(first),
		ready(second),
		poolHas(".nfs", "size=2"),
		cephHas("2", func(s pools.State) string { return strconv.Itoa(s.Pools[".nfs"].ID) }),
	)
}

// A pool stays Ready, but warns, if it has too few hosts for its replicas.
func TestAdvisories(t *testing.T) {
	p := blockPool("p", "replicated: {size: 4}, deviceClass: hdd")
	play(t,
		childtest.Create(p),
		ready(p),
		childtest.Expect(p, names.ConditionRedundancyReduced, "TooFewFailureDomains", "only 3"),
	)
}

// The mgr's list of pools follows spec.enableRBDStats, and keeps the entry that an administrator has added.
func TestRBDStats(t *testing.T) {
	stats := func(want string) kittest.Act {
		return cephHas(want, func(s pools.State) string {
			return s.Config[slices.IndexFunc(s.Config, func(o config.Option) bool { return o.Name == statsOption })].Value
		})
	}

	a := blockPool("a", size3+", enableRBDStats: true")
	b := blockPool("b", size3+", enableRBDStats: true")

	play(t,
		command("config set", "who", "mgr", "name", statsOption, "value", "other/ns", "force", true),
		childtest.Create(b),
		childtest.Create(a),
		stats("a,b,other/ns"),
		setSpec(a, size3),
		childtest.Delete(b),
		stats("other/ns"),
	)
}

// Ceph has three CRUSH rules: its default rule, "used" and "unused". wantRules is how many are left after the given time.
func TestUnusedRules(t *testing.T) {
	for _, c := range []struct {
		// enabled is the operator setting DeleteUnusedCrushRules.
		enabled   bool
		after     time.Duration
		wantRules string
		// fromRook means that the rules exist when the cluster is adopted.
		fromRook bool
	}{
		{enabled: true, after: sweepInterval / 2, wantRules: "3"},
		{enabled: true, after: 3 * sweepInterval, wantRules: "2"},
		{after: 3 * sweepInterval, wantRules: "3"},
		{enabled: true, after: 3 * sweepInterval, wantRules: "3", fromRook: true},
	} {
		f := childtest.New(t, func(r access.Reader) kit.Definition {
			r.Settings = func(context.Context) (settings.Settings, error) {
				return settings.Settings{DeleteUnusedCrushRules: c.enabled}, nil
			}
			return DefineHousekeeping(r)
		})

		if !c.fromRook {
			if err := adoptedRules.Save([]string{"replicated_rule"}).Do(t.Context(), f.Ceph); err != nil {
				t.Fatal(err)
			}
		}

		playFor(t, f, c.after,
			inCeph("create rules", func(ctx context.Context, c *cephtest.Cluster) error {
				return errors.Join(
					crush.CreateReplicatedRule("used", "default", "host", "").Do(ctx, c),
					crush.CreateReplicatedRule("unused", "default", "host", "").Do(ctx, c),
					pool.Set(".mgr", "crush_rule", "used").Do(ctx, c),
				)
			}),
			cephHas(c.wantRules, func(s pools.State) string { return strconv.Itoa(len(s.Crush.Rules)) }),
			poolHas(".mgr", "rule=used"),
		)
	}
}

func TestOwnerIsFoundBesideAnUnreadableFilesystem(t *testing.T) {
	p := blockPool("p", `replicated: {size: 3}`)
	p.Status.PoolID = 2
	owner := &cephv1.CephFilesystem{Namespace: p.Namespace, Name: "owner"}
	owner.Spec.DataPools = make([]cephv1.NamedPoolSpec, 1)
	unreadable := &cephv1.CephFilesystem{
		Namespace: p.Namespace, Name: "unreadable", Annotations: map[string]string{names.UnreadableAnnotation: "spec: invalid"}}

	f := childtest.New(t)
	f.Play(t,
		childtest.Create(owner),
		childtest.Create(unreadable),
	)

	c := poolController{access.Reader{Cache: kube.GuardedReader(f.Reader().Live)}}
	ctx := kube.RequireReadable(t.Context(), p.Namespace)
	have := pool.Detail{ID: 2, Name: owner.MetadataPoolName(), Applications: map[string]map[string]string{"cephfs": {}}}

	if got, err := c.otherUser(ctx, p, have); err != nil || got != kit.Name(owner) {
		t.Errorf("otherUser = %q, %v, want %q", got, err, kit.Name(owner))
	}

	have.Name = "other"
	if got, err := c.otherUser(ctx, p, have); err == nil {
		t.Errorf("otherUser = %q, want an error: the unreadable filesystem may own the pool", got)
	}
}
