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

// TestRookSemantics checks what the fields of a PoolSpec mean, and says where that differs from Rook. Each row has a name,
// a spec, a function that computes one effect of the spec, and the expected effect as text.
func TestRookSemantics(t *testing.T) {
	emptyCluster := State{Root: "top"}
	desired := func(blockPool *cephv1.CephBlockPool) Desired {
		return Desired{Name: blockPool.Name, Field: "spec", Application: "rbd", Spec: blockPool.Spec.PoolSpec}
	}
	rule := func(blockPool *cephv1.CephBlockPool) any {
		return describe(emptyCluster.desiredRule(desired(blockPool)), desired(blockPool).size())
	}
	refused := func(blockPool *cephv1.CephBlockPool) any { return emptyCluster.validate(desired(blockPool)) != nil }
	tag := func(blockPool *cephv1.CephBlockPool) any { return desired(blockPool).Tag() }

	settingsFor := func(application string) func(*cephv1.CephBlockPool) any {
		return func(blockPool *cephv1.CephBlockPool) any {
			all := map[string]string{}
			for key, v := range (Desired{Application: application, Spec: blockPool.Spec.PoolSpec}).settings() {
				all[key] = v.value
			}
			return all
		}
	}
	ignoredInObjectStore := func(blockPool *cephv1.CephBlockPool) any {
		return withoutEffect([]Desired{{Field: "spec", Application: "rgw", Spec: blockPool.Spec.PoolSpec}})
	}

	// editFrom first creates the pool with the spec before. It then reports whether the row's spec, as an edit of that pool,
	// plans an action whose description contains action.
	editFrom := func(before, action string) func(*cephv1.CephBlockPool) any {
		return func(blockPool *cephv1.CephBlockPool) any {
			old := Desired{Name: blockPool.Name, Field: "spec", Application: "rbd"}
			if err := yaml.UnmarshalStrict([]byte("{"+before+"}"), &old.Spec); err != nil {
				return err
			}

			fake := cephtest.Healthy(t, 3, 1)
			for range 5 {
				state, err := Observe(t.Context(), fake, &cephv1.CephCluster{Namespace: "ns"}, old)
				if err != nil {
					return err
				}
				do := state.Plan(old).Do
				if len(do) == 0 {
					// The pool matches the old spec. The autoscaler now doubles its PGs.
					scaled := state.Pools[blockPool.Name]
					scaled.PGNum *= 2
					scaled.PGNumTarget *= 2
					state.Pools[blockPool.Name] = scaled
					return strings.Contains(fmt.Sprint(state.Plan(desired(blockPool)).Do), action)
				}
				if err := carryOut(t.Context(), fake, kit.Each(do)); err != nil {
					return err
				}
			}
			return "a pool that does not settle"
		}
	}

	const threeReplicas = `replicated: {size: 3}`
	const erasureCoded = `erasureCoded: {dataChunks: 2, codingChunks: 1}, enableCrushUpdates: true`
	copiesDefaultProfile := func(blockPool *cephv1.CephBlockPool) any {
		var state State
		state.Profiles = map[string]pool.Profile{"default": {"plugin": "isa", "technique": "cauchy"}}
		sent := fmt.Sprintf("%#v", state.ensureProfile(desired(blockPool)))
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
		`replicated: {size: 2}`, editFrom(threeReplicas, "replicated.size"), "true")
	spectest.Row(t, "replicasPerFailureDomain spreads the replicas of each domain over hosts",
		`failureDomain: rack, replicated: {size: 4, replicasPerFailureDomain: 2}`, rule, "from top, by rack, 2 by host")
	spectest.Row(t, "a size that is no multiple of replicasPerFailureDomain is refused",
		`failureDomain: rack, replicated: {size: 3, replicasPerFailureDomain: 2}`, refused, "true")
	spectest.Row(t, "replicasPerFailureDomain can be three, unlike in Rook",
		`failureDomain: rack, replicated: {size: 6, replicasPerFailureDomain: 3}`, rule, "from top, by rack, 3 by host")
	spectest.Row(t, "hybridStorage puts one replica on the primary class and the others on the secondary",
		`replicated: {size: 3, hybridStorage: {primaryDeviceClass: ssd, secondaryDeviceClass: hdd}}`, rule, "from top~ssd, 1 by host, from top~hdd, by host")
	spectest.Row(t, "an edit of the failure domain moves no data without enableCrushUpdates",
		`replicated: {size: 3}, failureDomain: osd`, editFrom(threeReplicas, "crush_rule"), "false")
	spectest.Row(t, "an edit of the failure domain changes the CRUSH rule with enableCrushUpdates",
		`replicated: {size: 3}, failureDomain: osd, enableCrushUpdates: true`, editFrom(threeReplicas, "crush_rule"), "true")
	spectest.Row(t, "enableCrushUpdates changes the rule of an erasure coded pool too, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}, failureDomain: osd, enableCrushUpdates: true`, editFrom(erasureCoded, "crush_rule"), "true")
	spectest.Row(t, "an erasure coded pool inherits the cluster's CRUSH root, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, rule, "from top, by host")
	spectest.Row(t, "an erasure coded block pool allows overwrites",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, settingsFor("rbd"), "map[allow_ec_overwrites:true]")
	spectest.Row(t, "an erasure coded pool of an object store does not allow overwrites, unlike in Rook",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, settingsFor("rgw"), "map[]")
	spectest.Row(t, "the parameter compression_mode overrides compressionMode",
		`compressionMode: force, parameters: {compression_mode: passive}`, settingsFor("rbd"), "map[compression_mode:passive]")
	spectest.Row(t, "the quota maxSize overrides maxBytes",
		`quotas: {maxSize: 1Ki, maxBytes: 5}`, settingsFor("rbd"), "map[max_bytes:1024]")
	spectest.Row(t, "a removed parameter is reset, unlike in Rook",
		`replicated: {size: 3}`, editFrom(threeReplicas+`, parameters: {nodelete: "true"}`, "removed from spec"), "true")
	spectest.Row(t, "a block pool's default application is rbd",
		``, tag, "rbd")
	spectest.Row(t, "mirroring of an object store's pool is reported as ignored, unlike in Rook",
		`mirroring: {enabled: true}`, ignoredInObjectStore, "[spec.mirroring applies only to a CephBlockPool]")
	spectest.Row(t, "an erasure coded pool without an algorithm copies Ceph's default profile",
		`erasureCoded: {dataChunks: 2, codingChunks: 1}`, copiesDefaultProfile, "true")
	spectest.Row(t, "an edit of pg_num is applied",
		`replicated: {size: 3}, parameters: {pg_num: "64"}`, editFrom(threeReplicas+`, parameters: {pg_num: "16"}`, "pg_num"), "true")
	spectest.Row(t, "an unchanged pg_num does not undo the autoscaler's work, unlike in Rook",
		`replicated: {size: 3}, parameters: {pg_num: "16"}`, editFrom(threeReplicas+`, parameters: {pg_num: "16"}`, "pg_num"), "false")
}

// carryOut sends the Ceph commands of an action, which is a change or a kit.Each of them.
func carryOut(ctx context.Context, c ceph.Commander, action kit.Action) error {
	switch wrapper := action.(type) {
	case kit.WithEvent:
		return carryOut(ctx, c, wrapper.Then)
	case kit.Confirmed:
		return carryOut(ctx, c, wrapper.Then)
	}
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
