package pools

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/poolparams"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// Ceph's limits for a replicated and for an erasure coded pool.
const (
	maxReplicas = 10
	maxChunks   = 255
)

// validate returns a terminal error for a spec that cannot be applied.
func (s State) validate(desired Desired) error {
	if refused, ok := errors.AsType[*refusal.Error](refusal.Pool(desired.Field, &desired.Spec)); ok {
		return kit.Terminal(refused.Field, "%s", refused.Message)
	}
	return cmp.Or(s.validateLayout(desired), validateQuota(desired), s.validateImmutable(desired))
}

// invalid returns a terminal error about a field within the pool's spec.
func (d Desired) invalid(field, format string, args ...any) error {
	return kit.Terminal(d.Field+"."+field, format, args...)
}

// validateLayout checks the numbers of replicas or chunks, and how they are divided among failure domains.
func (s State) validateLayout(desired Desired) error {
	replicated := desired.Spec.Replicated
	erasure := desired.Spec.ErasureCoded
	severalPerDomain := desired.Spec.IsReplicated() && replicated.ReplicasPerFailureDomain > 1

	// By default, size 1 is refused only for a pool that has more replicas now. A new pool of size 1 gets a warning
	// instead.
	requireSafeSize := ptr.Deref(replicated.RequireSafeReplicaSize, s.Pools[desired.Name].Size > 1)

	// The order matters: the first case ensures that the pool is of exactly one type, and only erasure coded pools get
	// past the case that returns nil.
	switch {
	case desired.Spec.IsReplicated() == desired.Spec.IsErasureCoded():
		return desired.invalid("replicated.size", "set either this field or erasureCoded")
	case s.Stretch && desired.Spec.IsErasureCoded():
		return desired.invalid("erasureCoded", "Ceph does not support erasure coding in a stretch cluster; use replicated.size 4")
	case s.Stretch && replicated.Size != zones.Replicas:
		return desired.invalid("replicated.size", "pools of a stretch cluster must have 4 replicas: two in each zone, so that data stays redundant when one is lost")
	case replicated.Size > maxReplicas:
		return desired.invalid("replicated.size", "Ceph allows at most %d replicas", maxReplicas)
	case replicated.Size == 1 && requireSafeSize:
		return desired.invalid("replicated.size", "size 1 has no redundancy; set requireSafeReplicaSize to false to accept the loss of data")
	case severalPerDomain && (replicated.Size%replicated.ReplicasPerFailureDomain != 0 || replicated.Size == replicated.ReplicasPerFailureDomain):
		return desired.invalid("replicated.replicasPerFailureDomain", "must divide size %d and be smaller than it", replicated.Size)
	case severalPerDomain && !s.Stretch && replicated.EffectiveSubFailureDomain() == desired.Spec.EffectiveFailureDomain():
		return desired.invalid("replicated.subFailureDomain", "must differ from the failure domain, %s", desired.Spec.EffectiveFailureDomain())

	case desired.Spec.IsReplicated():
		return nil
	case erasure.DataChunks < 2 || erasure.CodingChunks < 1:
		return desired.invalid("erasureCoded", "needs at least 2 dataChunks and 1 codingChunk")
	case erasure.DataChunks > maxChunks || erasure.CodingChunks > maxChunks-erasure.DataChunks:
		return desired.invalid("erasureCoded", "Ceph allows at most %d chunks in total", maxChunks)
	case erasure.CrushNumFailureDomains > 0 && int(erasure.CrushNumFailureDomains)*int(erasure.CrushOSDsPerFailureDomain) < desired.size():
		return desired.invalid("erasureCoded.crushNumFailureDomains", "multiplied by crushOSDsPerFailureDomain it must be at least the %d chunks", desired.size())
	}
	return nil
}

// tierParameter matches the parameters that Ceph accepts only for a cache tier.
var tierParameter = regexp.MustCompile(`^(cache_|hit_set_|target_max_)|^use_gmt_hitset$|_recency_for_promote$`)

// withoutInvalidParameters moves the parameters that Ceph would reject from the spec to desired.ignored. They do not block
// the pool, because Rook only logs them. An invalid size or crush_rule stays in the spec and is refused, because ignoring
// it could move data.
func (s State) withoutInvalidParameters(desired Desired) Desired {
	parameters := desired.Spec.Parameters
	desired.ignored = map[string]string{}
	// Check returns the parameters with a problem. One that is merely unknown to the operator is applied if Ceph knows it.
	for _, parameter := range poolparams.Check(parameters) {
		if !parameter.Unknown {
			desired.ignored[parameter.Key] = parameter.Problem + "; " + parameter.Hint
		} else if s.UnknownParameters[parameter.Key] {
			desired.ignored[parameter.Key] = "Ceph does not know it; " + parameter.Hint
		}
	}

	for key, value := range parameters {
		if problem := s.inapplicable(desired, key, poolparams.Canonical(key, value)); problem != "" && desired.ignored[key] == "" {
			desired.ignored[key] = problem
		}
	}

	delete(desired.ignored, "size")
	delete(desired.ignored, "crush_rule")

	// The map belongs to the caller's object, so it is copied before it is changed.
	desired.Spec.Parameters = maps.Clone(parameters)
	maps.DeleteFunc(desired.Spec.Parameters, func(key, _ string) bool { return desired.ignored[key] != "" })
	return desired
}

// inapplicable returns why a well-formed parameter does not suit the pool, or "".
func (s State) inapplicable(desired Desired, key, value string) string {
	lowestMinSize := max(1, int(desired.Spec.ErasureCoded.DataChunks))
	onlyForErasure := slices.Contains([]string{"allow_ec_overwrites", "allow_ec_optimizations", "fast_read"}, key)

	switch {
	case tierParameter.MatchString(key):
		return "it applies only to a cache tier"
	case key == "hashpspool" && value == "false":
		return "it cannot be turned off"
	case key == "read_ratio" && desired.Spec.IsErasureCoded():
		return "it applies only to replicated pools"
	case onlyForErasure && value == "true" && desired.Spec.IsReplicated():
		return "it applies only to erasure coded pools"
	case key == "pgp_num" && desired.number(key) > cmp.Or(desired.number("pg_num"), s.Pools[desired.Name].PGNum):
		return "it needs a parameters.pg_num of at least " + value
	case key == "min_size" && (desired.number(key) < lowestMinSize || desired.number(key) > desired.size()):
		return fmt.Sprintf("it must be between %d and the pool's size, %d", lowestMinSize, desired.size())
	}
	return ""
}

func validateQuota(desired Desired) error {
	if size := desired.Spec.Quotas.MaxSize; size != nil {
		if _, err := resource.ParseQuantity(*size); err != nil {
			return desired.invalid("quotas.maxSize", "%q is not a quantity such as 10Gi", *size)
		}
	}
	return nil
}

// validateImmutable refuses changes that Ceph cannot make to an existing pool.
func (s State) validateImmutable(desired Desired) error {
	have, exists := s.Pools[desired.Name]
	immutable := func(field string, value any) error {
		return desired.invalid(field, "pool %s was created with %v, which Ceph cannot change. Restore the value, or create another pool and copy the data",
			desired.Name, value)
	}

	isErasure := have.Type == pool.TypeErasure
	staysReplicated := !isErasure && desired.Spec.IsReplicated()
	switch {
	case !exists || staysReplicated:
		return nil
	case !isErasure:
		return immutable("erasureCoded", "replication")
	case desired.Spec.IsReplicated():
		return immutable("replicated", "erasure coding")
	}

	ec := desired.Spec.ErasureCoded
	profile := s.Profiles[have.ECProfile]
	dataChunks, _ := strconv.Atoi(profile["k"])
	codingChunks, _ := strconv.Atoi(profile["m"])

	// Rook overwrites the profile of an existing pool, after which it no longer describes the pool. The pool's own size
	// and stripe width are always right, and are compared in any case.
	profileAccurate := dataChunks+codingChunks == have.Size
	switch {
	case profileAccurate && dataChunks != int(ec.DataChunks):
		return immutable("erasureCoded.dataChunks", dataChunks)
	case profileAccurate && codingChunks != int(ec.CodingChunks):
		return immutable("erasureCoded.codingChunks", codingChunks)
	case have.Size != desired.size():
		return immutable("erasureCoded", strconv.Itoa(have.Size)+" chunks in total")
	case profileAccurate && ec.Algorithm != "" && ec.Algorithm != profile["plugin"]:
		return immutable("erasureCoded.algorithm", profile["plugin"])
	case ec.StripeUnit != nil && ec.StripeUnit.Value()*int64(ec.DataChunks) != have.StripeWidth:
		return immutable("erasureCoded.stripeUnit", resource.NewQuantity(have.StripeWidth/int64(ec.DataChunks), resource.BinarySI))
	}
	return nil
}
