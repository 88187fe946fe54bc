package pools

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/poolparams"
)

// validate returns a terminal error for a spec that can never be applied. It repeats the rules of
// the schema that protect data, since an object may predate them.
func (s State) validate(d Desired) error {
	return cmp.Or(s.validateLayout(d), s.validateSettings(d), s.validateNew(d), s.validateImmutable(d))
}

func (d Desired) invalid(field, format string, args ...any) error {
	return kit.Terminal(d.Field+"."+field, format, args...)
}

func (s State) validateLayout(d Desired) error {
	r, ec := d.Spec.Replicated, d.Spec.ErasureCoded
	twoStep := d.Spec.IsReplicated() && r.ReplicasPerFailureDomain > 1
	switch {
	case d.Spec.IsReplicated() == d.Spec.IsErasureCoded():
		return d.invalid("replicated.size", "set either this field or erasureCoded")
	case s.Stretch && d.Spec.IsErasureCoded():
		return d.invalid("erasureCoded", "Ceph does not support erasure coding in a stretch cluster; use replicated.size 4")
	case s.Stretch && r.Size != zones.Replicas:
		return d.invalid("replicated.size", "pools of a stretch cluster must have 4 replicas: two in each zone, so that data stays redundant when one is lost")
	case r.Size == 1 && !s.allowsOneReplica(d):
		return d.invalid("replicated.size", "size 1 has no redundancy; set requireSafeReplicaSize to false to accept the loss of data")
	case twoStep && (r.Size%r.ReplicasPerFailureDomain != 0 || r.Size == r.ReplicasPerFailureDomain):
		return d.invalid("replicated.replicasPerFailureDomain", "must divide size %d and be smaller than it", r.Size)
	case twoStep && !s.Stretch && r.EffectiveSubFailureDomain() == d.Spec.EffectiveFailureDomain():
		return d.invalid("replicated.subFailureDomain", "must differ from the failure domain, %s", d.Spec.EffectiveFailureDomain())
	case r.HybridStorage != nil && (twoStep || d.Spec.IsErasureCoded()):
		return d.invalid("replicated.hybridStorage", "cannot be combined with replicasPerFailureDomain or erasureCoded")
	case r.HybridStorage != nil && r.HybridStorage.PrimaryDeviceClass == r.HybridStorage.SecondaryDeviceClass:
		return d.invalid("replicated.hybridStorage", "the two classes must differ; use deviceClass for a single class")
	case d.Spec.IsReplicated():
		return nil
	case ec.DataChunks < 2 || ec.CodingChunks < 1:
		return d.invalid("erasureCoded", "needs at least 2 dataChunks and 1 codingChunk")
	case ec.CrushNumFailureDomains > 0 && int(ec.CrushNumFailureDomains)*int(ec.CrushOSDsPerFailureDomain) < d.size():
		return d.invalid("erasureCoded.crushNumFailureDomains", "multiplied by crushOSDsPerFailureDomain it must be at least the %d chunks", d.size())
	}
	return nil
}

// allowsOneReplica reports whether size 1 has consent. Rook takes an omitted field for consent, so
// its existing pools and its manifests for clusters without redundancy have none.
func (s State) allowsOneReplica(d Desired) bool {
	if safe := d.Spec.Replicated.RequireSafeReplicaSize; safe != nil {
		return !*safe
	}
	if have, exists := s.Pools[d.Name]; exists {
		return have.Size == 1
	}
	return s.Option("osd_pool_default_size") == "1"
}

// tierParameter matches the parameters that Ceph accepts only for a cache tier.
var tierParameter = regexp.MustCompile(`^(cache_|hit_set_|target_max_)|^use_gmt_hitset$|_recency_for_promote$`)

// validateNew refuses the parameters that Ceph would reject only after it has created the pool.
func (s State) validateNew(d Desired) error {
	if _, exists := s.Pools[d.Name]; exists {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(d.Spec.Parameters)) {
		field, value := "parameters."+key, poolparams.Canonical(key, d.Spec.Parameters[key])
		switch {
		case tierParameter.MatchString(key):
			return d.invalid(field, "applies only to a cache tier, which a new pool is not")
		case key == "hashpspool" && value == "false":
			return d.invalid(field, "cannot be turned off")
		case key == "read_ratio" && d.Spec.IsErasureCoded():
			return d.invalid(field, "applies only to replicated pools")
		case key == "pgp_num" && d.number(key) > d.number("pg_num"):
			return d.invalid(field, "needs a parameters.pg_num of at least %s", value)
		}
	}
	return nil
}

func (s State) validateSettings(d Desired) error {
	parameters := d.Spec.Parameters
	for _, p := range append(poolparams.Check(parameters), poolparams.ConflictsWith(parameters, uint(d.size()))...) {
		if !p.Unknown {
			return d.invalid("parameters."+p.Key, "%s; %s", p.Problem, p.Hint)
		}
		if message := s.UnknownParameters[p.Key]; message != "" {
			return d.invalid("parameters."+p.Key, "%s; %s", message, p.Hint)
		}
	}
	lowest := max(1, int(d.Spec.ErasureCoded.DataChunks))
	if n, err := strconv.Atoi(parameters["min_size"]); err == nil && (n < lowest || n > d.size()) {
		return d.invalid("parameters.min_size", "must be between %d and the pool's size, %d", lowest, d.size())
	}
	for _, key := range []string{"allow_ec_overwrites", "allow_ec_optimizations", "fast_read"} {
		if d.Spec.IsReplicated() && poolparams.Canonical(key, parameters[key]) == "true" {
			return d.invalid("parameters."+key, "applies only to erasure coded pools")
		}
	}
	if size := d.Spec.Quotas.MaxSize; size != nil {
		if _, err := resource.ParseQuantity(*size); err != nil {
			return d.invalid("quotas.maxSize", "%q is not a quantity such as 10Gi", *size)
		}
	}
	return nil
}

// validateImmutable refuses changes that Ceph cannot make to an existing pool.
func (s State) validateImmutable(d Desired) error {
	have, exists := s.Pools[d.Name]
	fixed := func(field string, value any) error {
		return d.invalid(field, "pool %s was created with %v, which Ceph cannot change. Restore the value, or create another pool and copy the data", d.Name, value)
	}
	switch erasure := have.Type == pool.TypeErasure; {
	case !exists || !erasure && d.Spec.IsReplicated():
		return nil
	case !erasure:
		return fixed("erasureCoded", "replication")
	case d.Spec.IsReplicated():
		return fixed("replicated", "erasure coding")
	}
	ec, profile := d.Spec.ErasureCoded, s.Profiles[have.ECProfile]
	k, _ := strconv.Atoi(profile["k"])
	m, _ := strconv.Atoi(profile["m"])
	// Rook overwrites the profile of an existing pool, after which it no longer describes the pool.
	accurate := k+m == have.Size
	switch {
	case accurate && k != int(ec.DataChunks):
		return fixed("erasureCoded.dataChunks", k)
	case accurate && m != int(ec.CodingChunks):
		return fixed("erasureCoded.codingChunks", m)
	case have.Size != d.size():
		return fixed("erasureCoded", strconv.Itoa(have.Size)+" chunks in total")
	case accurate && ec.Algorithm != "" && ec.Algorithm != profile["plugin"]:
		return fixed("erasureCoded.algorithm", profile["plugin"])
	case ec.StripeUnit != nil && ec.StripeUnit.Value()*int64(ec.DataChunks) != have.StripeWidth:
		return fixed("erasureCoded.stripeUnit", resource.NewQuantity(have.StripeWidth/int64(ec.DataChunks), resource.BinarySI))
	}
	return nil
}
