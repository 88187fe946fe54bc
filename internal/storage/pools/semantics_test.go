package pools

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

func TestRookSemantics(t *testing.T) {
	s := State{Root: "top"}
	desired := func(o *cephv1.CephBlockPool) Desired {
		return Desired{Name: o.Name, Field: "spec", Application: "rbd", Spec: o.Spec.PoolSpec}
	}
	rule := func(o *cephv1.CephBlockPool) any { return describe(s.desiredRule(desired(o)), desired(o).size()) }
	refused := func(o *cephv1.CephBlockPool) any { return s.validate(desired(o)) != nil }
	tag := func(o *cephv1.CephBlockPool) any { return desired(o).Tag() }

	values := func(application string) func(*cephv1.CephBlockPool) any {
		return func(o *cephv1.CephBlockPool) any {
			all := map[string]string{}
			for key, v := range (Desired{Application: application, Spec: o.Spec.PoolSpec}).settings() {
				all[key] = v.value
			}
			return all
		}
	}
	inStore := func(o *cephv1.CephBlockPool) any {
		return withoutEffect([]Desired{{Field: "spec", Application: "rgw", Spec: o.Spec.PoolSpec}})
	}

	// editOf applies the spec before, and reports whether the row's spec then plans the action.
	editOf := func(before, action string) func(*cephv1.CephBlockPool) any {
		return func(o *cephv1.CephBlockPool) any {
			old := Desired{Name: o.Name, Field: "spec", Application: "rbd"}
			if err := yaml.UnmarshalStrict([]byte("{"+before+"}"), &old.Spec); err != nil {
				return err
			}

			fake := cephtest.Healthy(t, 3, 1)
			for range 5 {
				state, err := Observe(t.Context(), fake, &cephv1.ClusterSpec{}, old)
				if err != nil {
					return err
				}
				do := state.Plan(old).Do
				if len(do) == 0 {
					scaled := state.Pools[o.Name] // as by the autoscaler
					scaled.PGNum *= 2
					scaled.PGNumTarget *= 2
					state.Pools[o.Name] = scaled
					return strings.Contains(fmt.Sprint(state.Plan(desired(o)).Do), action)
				}
				if err := carryOut(t.Context(), fake, kit.Each(do)); err != nil {
					return err
				}
			}
			return "a pool that does not settle"
		}
	}

	const three = `replicated: {size: 3}`
	const coded = `erasureCoded: {dataChunks: 2, codingChunks: 1}, enableCrushUpdates: true`
	profile := func(o *cephv1.CephBlockPool) any {
		var state State
		state.Profiles = map[string]pool.Profile{"default": {"plugin": "isa", "technique": "cauchy"}}
		sent := fmt.Sprintf("%#v", state.ensureProfile(desired(o)))
		return strings.Contains(sent, "plugin=isa") && strings.Contains(sent, "technique=cauchy")
	}

	spectest.Row(t, "the default failure domain is host",
		`replicated: {size: 3}`, rule, "from top, by host")
	spectest.Row(t, "a pool that is neither replicated nor erasure coded is refused",
		``, refused, "true")
	spectest.Row(t, "a pool that is both replicated and erasure coded is refused",
		`replicated: {size: 3}, erasureCoded: {dataChunks: 2, codingChunks: 1}`, refused, "true")
	spectest.Row(t, "a new pool may have one replica",
		`replicated: {size: 1}`, refused, "false")
	spectest.Row(t, "requireSafeReplicaSize refuses a pool with one replica",
		`replicated: {size: 1, requireSafeReplicaSize: true}`, refused, "true")
	spectest.Row(t, "an edit of the number of replicas is applied",
		`replicated: {size: 2}`, editOf(three, "replicated.size"), "true")
	spectest.Row(t, "replicasPerFailureDomain spreads the replicas of each domain over hosts",
		`failureDomain: rack, replicated: {size: 4, replicasPerFailureDomain: 2}`, rule, "from top, by rack, 2 by host")
	spectest.Row(t, "a size that is no multiple of replicasPerFailureDomain is refused",
		`failureDomain: rack, replicated: {size: 3, replicasPerFailureDomain: 2}`, refused, "true")
	spectest.Row(t, "replicasPerFailureDomain can be three, unlike in Rook",
		`failureDomain: rack, replicated: {size: 6, replicasPerFailureDomain: 3}`, rule, "from top, by rack, 3 by host")
	spectest.Row(t, "hybridStorage puts one replica on the primary class and the others on the secondary",
		`replicated: {size: 3, hybridStorage: {primaryDeviceClass: ssd, secondaryDeviceClass: hdd}}`, rule, "from top~ssd, 1 by host, from top~hdd, by host")
	spectest.Row(t, "an edit of the failure domain moves no data without enableCrushUpdates",
		`replicated: {size: 3}, failureDomain: osd`, editOf(three, "crush_rule"), "false")
	spectest.Row(t, "an edit of the failure domain changes the CRUSH rule with enableCrushUpdates",
		`replicated: {size: 3}, failureDomain: osd, enableCrushUpdates: true`, editOf(three, "crush_rule"), "true")
	spectest.Row(t, "enableCrushUpdates changes the rule of an erasure coded pool too, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}, failureDomain: osd, enableCrushUpdates: true`, editOf(coded, "crush_rule"), "true")
	spectest.Row(t, "an erasure coded pool inherits the cluster's CRUSH root, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, rule, "from top, by host")
	spectest.Row(t, "an erasure coded block pool allows overwrites",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, values("rbd"), "map[allow_ec_overwrites:true]")
	spectest.Row(t, "an erasure coded pool of an object store does not allow overwrites, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, values("rgw"), "map[]")
	spectest.Row(t, "the parameter compression_mode overrides compressionMode",
		`compressionMode: force, parameters: {compression_mode: passive}`, values("rbd"), "map[compression_mode:passive]")
	spectest.Row(t, "the quota maxSize overrides maxBytes",
		`quotas: {maxSize: 1Ki, maxBytes: 5}`, values("rbd"), "map[max_bytes:1024]")
	spectest.Row(t, "a removed parameter is reset, unlike in Rook",
		`replicated: {size: 3}`, editOf(three+`, parameters: {nodelete: "true"}`, "removed from spec"), "true")
	spectest.Row(t, "a block pool's default application is rbd",
		``, tag, "rbd")
	spectest.Row(t, "mirroring of an object store's pool is reported as ignored, unlike in Rook",
		`mirroring: {enabled: true}`, inStore, "[spec.mirroring applies only to a CephBlockPool.]")
	spectest.Row(t, "an erasure coded pool without an algorithm copies Ceph's default profile",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, profile, "true")
	spectest.Row(t, "an edit of pg_num is applied",
		`replicated: {size: 3}, parameters: {pg_num: "64"}`, editOf(three+`, parameters: {pg_num: "16"}`, "pg_num"), "true")
	spectest.Row(t, "an unchanged pg_num does not undo the autoscaler's work, unlike in Rook",
		`replicated: {size: 3}, parameters: {pg_num: "16"}`, editOf(three+`, parameters: {pg_num: "16"}`, "pg_num"), "false")
}

func carryOut(ctx context.Context, c ceph.Commander, action kit.Action) error {
	each, ok := action.(kit.Each)
	if !ok {
		return action.(change).Do(ctx, c)
	}
	for _, step := range each {
		if err := carryOut(ctx, c, step); err != nil {
			return err
		}
	}
	return nil
}
