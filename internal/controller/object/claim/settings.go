package claim

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

const configField = "spec.additionalConfig."

// config is a claim's spec.additionalConfig, without the keys that have no effect.
type config struct {
	bucketconfig.Config
	policy policy
	rules  []s3types.LifecycleRule
	// customGrant means that a claim of an existing bucket has a bucketPolicy, which Rook allowed.
	customGrant bool
	// ignored has a message for each key that has no effect.
	ignored []string
}

// parseConfig returns the valid settings of values, and a terminal error if any is invalid. allowed are the keys that the
// administrator permits, granted is Binding.Granted, and inherited is the result of inheritedKeys.
func parseConfig(values map[string]string, allowed []string, granted bool, inherited ...string) (parsed config, err error) {
	values = maps.Clone(values)
	ignore := func(why string, keys ...string) {
		for _, key := range keys {
			if values[key] != "" {
				parsed.ignored = append(parsed.ignored, configField+key+": "+why)
				delete(values, key)
			}
		}
	}

	if granted {
		parsed.customGrant = values[bucketconfig.BucketPolicy] != ""
		ignore("the claim did not create the bucket",
			bucketconfig.BucketMaxObjects, bucketconfig.BucketMaxSize, bucketconfig.BucketPolicy, bucketconfig.BucketLifecycle)
	}
	if granted || strings.TrimSpace(values[bucketconfig.BucketOwner]) != "" {
		ignore("the quota of the bucket's owner applies", bucketconfig.MaxObjects, bucketconfig.MaxSize)
	}
	ignore("the bucket stays as Rook left it until the administrator adds the key to "+bucketconfig.AllowSetting, inherited...)

	var problems []validate.Problem
	parsed.Config, problems = bucketconfig.Parse(values, allowed)
	for _, problem := range problems {
		if problem.Unknown {
			parsed.ignored = append(parsed.ignored, configField+problem.String())
		} else {
			err = cmp.Or(err, kit.Terminal(configField+problem.Key, "%s; %s", problem.Problem, problem.Hint))
		}
	}

	var invalid error
	parsed.policy, invalid = parsePolicy(parsed.BucketPolicy)
	if invalid != nil {
		err = kit.Terminal(configField+bucketconfig.BucketPolicy, "%w", invalid)
	}
	parsed.rules, invalid = parseRules(parsed.BucketLifecycle)
	if invalid != nil {
		err = kit.Terminal(configField+bucketconfig.BucketLifecycle, "%w", invalid)
	}
	return parsed, err
}

func (s state) allowedKeys() []string { return bucketconfig.ParseAllowed(s.settings.AllowedConfig) }

// inheritedKeys returns the keys of an adopted claim that the administrator does not allow, and that still have the value that
// Rook recorded. Their settings are not removed from the bucket. They are not applied either, because an older Rook also
// recorded keys that it did not know and so never applied.
func (s state) inheritedKeys() []string {
	return slices.DeleteFunc(former.RestrictedClaimKeys(), func(key string) bool {
		edited := s.claim.Spec.AdditionalConfig[key] != s.desiredOB.Spec.Endpoint.AdditionalConfig[key]
		return edited || slices.Contains(s.allowedKeys(), key) || s.managedItems().Has(key)
	})
}

// condition returns SettingsIgnored, which is absent if every key has an effect.
func (c config) condition() kit.Condition {
	var problems []cephv1.Problem
	for _, message := range c.ignored {
		problems = append(problems, cephv1.Problem{Reason: "NoEffect", Severity: cephv1.Warning, Message: message})
	}
	return kit.Reporting(names.ConditionSettingsIgnored, problems...)
}

// itemPending is among the managed items while they are being changed. No spec has this item, so an interrupted change is
// repeated even if the spec is reverted.
const itemPending = "pending"

// item returns the name of a policy statement or lifecycle rule in the list of managed items. It is hashed, because identity is
// a tenant's text of any length.
func item(kind, identity string) string { return kind + ":" + names.Hash(identity)[:16] }

// items names each quota, policy statement and lifecycle rule. An ObjectBucket lists the items that
// its claim may have set. Only those are ever removed; all others belong to someone else.
func (c config) items() sets.Set[string] {
	items := sets.New[string]()
	for key, set := range map[string]bool{
		bucketconfig.MaxSize:          c.MaxSize != nil,
		bucketconfig.MaxObjects:       c.MaxObjects != nil,
		bucketconfig.BucketMaxSize:    c.BucketMaxSize != nil,
		bucketconfig.BucketMaxObjects: c.BucketMaxObjects != nil,
		bucketconfig.BucketPolicy:     c.BucketPolicy != "",
		bucketconfig.BucketLifecycle:  c.BucketLifecycle != "",
		// This item changes with any edit of the rules, even one that keeps their IDs.
		item("rules", c.BucketLifecycle): c.BucketLifecycle != "",
	} {
		if set {
			items.Insert(key)
		}
	}

	for _, st := range c.policy.statements {
		items.Insert(st.item())
	}
	return items.Union(ruleItems(c.rules...))
}

// managedItems returns the items that the ObjectBucket lists. See config.items.
func (s state) managedItems() sets.Set[string] {
	return sets.New(strings.Fields(s.desiredOB.Spec.AdditionalState[stateManaged])...)
}

func setManaged(ob *objectBucket, items sets.Set[string]) {
	setState(ob, stateManaged, strings.Join(sets.List(items), " "))
}

// needsGrant reports whether the claim's user depends on the operator's policy statement for access to the bucket.
func (s state) needsGrant() bool {
	return s.Granted && !s.bucketOwnedBy(s.user) && !s.config.customGrant
}

// observeSettings reads the bucket's policy and lifecycle rules, if the claim manages some of their entries.
func (s *state) observeSettings(ctx context.Context, store *objectstore.Store) (err error) {
	if !s.configurable() {
		return nil
	}

	oldAndNew := s.managedItems().Union(s.config.items())
	if oldAndNew.Has(bucketconfig.BucketPolicy) || s.needsGrant() {
		if s.policy, err = readPolicy(ctx, store, s.bucket); err != nil {
			return err
		}
	}
	if oldAndNew.Has(bucketconfig.BucketLifecycle) {
		s.rules, err = readRules(ctx, store, s.bucket)
	}
	return err
}

// configuredObjectBucket returns the ObjectBucket as it is once the settings are applied.
func (s state) configuredObjectBucket() *objectBucket {
	ob := s.desiredOB.DeepCopy()
	setManaged(ob, s.config.items())

	endpoint := ob.Spec.Endpoint
	endpoint.BucketHost = s.endpoint.Host
	endpoint.BucketPort = s.endpoint.Port
	if !maps.Equal(endpoint.AdditionalConfig, s.claim.Spec.AdditionalConfig) {
		endpoint.AdditionalConfig = s.claim.Spec.AdditionalConfig
	}
	return ob
}

// configure applies the settings. New items are recorded before they are set and old ones until
// they are removed, so that an interruption leaves none behind.
func (s state) configure() (do []kit.Action) {
	desired := s.config
	ob := s.desiredOB
	itemsChanged := !s.managedItems().Equal(desired.items())
	oldAndNew := s.managedItems().Union(desired.items())

	// save plans a patch of the ObjectBucket, relative to the result of the previous save.
	save := func(to *objectBucket) {
		if !reflect.DeepEqual(ob, to) {
			do = append(do, patch(ob, to))
			ob = to
		}
	}
	if itemsChanged {
		pending := ob.DeepCopy()
		setManaged(pending, oldAndNew.Insert(itemPending))
		save(pending)
	}

	// A limit that the claim does not manage stays as it is.
	limit := func(key string, want *int64, have int64) int64 {
		if oldAndNew.Has(key) {
			return ptr.Deref(want, rgwuser.Unlimited)
		}
		return have
	}
	if s.userIsGenerated() {
		have := rgwuser.QuotaOf(s.user.UserQuota)
		want := rgwuser.Quota{
			Bytes:   limit(bucketconfig.MaxSize, desired.MaxSize, have.Bytes),
			Objects: limit(bucketconfig.MaxObjects, desired.MaxObjects, have.Objects),
		}
		do = append(do, want.Set(s.user.UserQuota, s.User, "")...)
	}
	have := rgwuser.QuotaOf(s.bucket.BucketQuota)
	want := rgwuser.Quota{
		Bytes:   limit(bucketconfig.BucketMaxSize, desired.BucketMaxSize, have.Bytes),
		Objects: limit(bucketconfig.BucketMaxObjects, desired.BucketMaxObjects, have.Objects),
	}
	do = append(do, want.Set(s.bucket.BucketQuota, s.User, s.Bucket)...)

	// The gateway rewrites rules, so only their IDs can be compared.
	rulesMissing := !ruleItems(s.rules...).IsSuperset(ruleItems(desired.rules...))
	if oldAndNew.Has(bucketconfig.BucketLifecycle) && (itemsChanged || rulesMissing) {
		do = append(do, s.writeRules(oldAndNew))
	}

	if s.needsGrant() && !s.policy.has(s.User) { // an existing grant stays: the bucket's owner may have narrowed it
		desired.policy = grant(s.User, s.Bucket)
	}
	do = append(do, s.writePolicy(oldAndNew, desired.policy)...)

	save(s.configuredObjectBucket())
	return do
}
