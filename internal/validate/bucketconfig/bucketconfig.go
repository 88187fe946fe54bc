// Package bucketconfig parses the additionalConfig of an ObjectBucketClaim: quotas, policy,
// lifecycle and owner. An invalid value is reported with its key, never coerced. An
// administrator's allowlist controls which keys users may set.
//
// The package is pure and does not depend on the store or the claim.
package bucketconfig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/castellan-storage/castellan/internal/validate"
)

// Keys of the configuration.
const (
	MaxObjects       = "maxObjects"
	MaxSize          = "maxSize"
	BucketMaxObjects = "bucketMaxObjects"
	BucketMaxSize    = "bucketMaxSize"
	BucketPolicy     = "bucketPolicy"
	BucketLifecycle  = "bucketLifecycle"
	BucketOwner      = "bucketOwner"
)

// AllowSetting is the setting of the operator that lists the allowed keys.
const AllowSetting = "ROOK_OBC_ALLOW_ADDITIONAL_CONFIG_FIELDS"

// Size limits.
const (
	// maxPolicy is the maximum bucket policy that S3 accepts, 20 KiB.
	maxPolicy = 20 << 10
	// maxLifecycleRules is the maximum number of lifecycle rules that S3 accepts.
	maxLifecycleRules = 1000
	// maxOwner is a generous limit for the name of a user.
	maxOwner = 1024
)

// Config is a parsed bucket configuration. A zero value means unset.
type Config struct {
	// MaxObjects and MaxSize (bytes) limit everything that the user of the claim owns. Nil means no limit.
	MaxObjects, MaxSize *int64
	// BucketMaxObjects and BucketMaxSize (bytes) limit the bucket. Nil means no limit.
	BucketMaxObjects, BucketMaxSize *int64
	// BucketPolicy is the policy of the bucket, JSON as S3 accepts it.
	BucketPolicy string
	// BucketLifecycle are the lifecycle rules of the bucket, JSON as S3 accepts it.
	BucketLifecycle string
	// BucketOwner is a user of the store that is to own the bucket.
	BucketOwner string
}

// Known returns all keys.
func Known() []string { return new(Config).fields().Keys() }

// DefaultAllowed returns the default allowlist: the keys that cannot expose another user's data.
func DefaultAllowed() []string {
	return []string{MaxObjects, MaxSize}
}

// ParseAllowed parses the comma-separated value of AllowSetting. An empty value yields the
// default.
func ParseAllowed(setting string) []string {
	var allowed []string
	for key := range strings.SplitSeq(setting, ",") {
		key = strings.TrimSpace(key)
		if key != "" {
			allowed = append(allowed, key)
		}
	}

	if len(allowed) == 0 {
		return DefaultAllowed()
	}
	return allowed
}

// Parse reads the configuration, and returns the problems sorted by key. A key with a problem is
// left unset; an empty value counts as unset.
func Parse(config map[string]string, allowed []string) (Config, []validate.Problem) {
	var parsed Config
	var problems []validate.Problem
	for _, key := range validate.Keys(config) {
		value := strings.TrimSpace(config[key])
		if value == "" {
			continue
		}

		if slices.Contains(Known(), key) && !slices.Contains(allowed, key) {
			problems = append(problems, validate.Problem{Key: key, Problem: "is not allowed here",
				Hint: "remove it, or ask the administrator to add it to " + AllowSetting + " (obcAllowAdditionalConfigFields in the chart rook-ceph)"})
			continue
		}

		// A policy is not trimmed, because the gateway stores its text as it is, including the final line break of a YAML block.
		if key == BucketPolicy {
			value = config[key]
		}
		problems = append(problems, parsed.fields().Set(key, value)...)
	}

	return parsed, problems
}

// fields binds each key to its field of c.
func (c *Config) fields() validate.Fields {
	const numberHint = "use a whole number, for example 1000"
	const sizeHint = "use a quantity, for example 10Gi"

	return validate.Fields{
		validate.FieldOf(MaxObjects, &c.MaxObjects, parseQuantity, numberHint),
		validate.FieldOf(MaxSize, &c.MaxSize, parseQuantity, sizeHint),
		validate.FieldOf(BucketMaxObjects, &c.BucketMaxObjects, parseQuantity, numberHint),
		validate.FieldOf(BucketMaxSize, &c.BucketMaxSize, parseQuantity, sizeHint),
		validate.FieldOf(BucketPolicy, &c.BucketPolicy, parsePolicy, "use an S3 bucket policy as JSON, with a Statement that has Effect, Action and Resource"),
		validate.FieldOf(BucketLifecycle, &c.BucketLifecycle, parseLifecycle, "use an S3 lifecycle configuration as JSON, with Rules that each have a Status"),
		validate.FieldOf(BucketOwner, &c.BucketOwner, parseOwner, "use the name of a store user, such as a CephObjectStoreUser"),
	}
}

// parseQuantity reads a whole, non-negative number with or without a unit. Like the other parse functions, it
// returns the value, or else a description of the problem.
func parseQuantity(value string) (*int64, string) {
	if validate.ExtremeQuantity(value) {
		return nil, fmt.Sprintf("%.40q is out of range", value)
	}

	q, err := resource.ParseQuantity(value)
	if err != nil {
		return nil, fmt.Sprintf("%q is not a number", value)
	}

	n, ok := validate.Whole(q)
	switch {
	case !ok:
		return nil, fmt.Sprintf("%q is not a whole number, or too large", value)
	case n < 0:
		return nil, fmt.Sprintf("%q is negative", value)
	}
	return &n, ""
}

// parsePolicy checks that a bucket policy has statements, each with an effect. RGW validates the rest.
func parsePolicy(value string) (string, string) {
	if len(value) > maxPolicy {
		return "", fmt.Sprintf("it has %d bytes, more than the %d that S3 allows", len(value), maxPolicy)
	}

	var document struct{ Statement json.RawMessage }
	if problem := decodeObject(value, &document); problem != "" {
		return "", problem
	}

	statements, problem := decodeList(document.Statement, "Statement")
	if problem != "" {
		return "", problem
	}

	for i, raw := range statements {
		var statement struct{ Effect string }
		if err := json.Unmarshal(raw, &statement); err != nil {
			return "", fmt.Sprintf("Statement %d is not an object", i+1)
		}
		if statement.Effect != "Allow" && statement.Effect != "Deny" {
			return "", fmt.Sprintf("Statement %d has the Effect %q, which is neither Allow nor Deny", i+1, statement.Effect)
		}
	}

	return value, ""
}

// parseLifecycle checks that a lifecycle configuration has rules, each with a status. RGW validates the rest.
func parseLifecycle(value string) (string, string) {
	var document struct{ Rules json.RawMessage }
	if problem := decodeObject(value, &document); problem != "" {
		return "", problem
	}

	rules, problem := decodeList(document.Rules, "Rules")
	if problem != "" {
		return "", problem
	}
	if len(rules) > maxLifecycleRules {
		return "", fmt.Sprintf("it has %d rules, more than the %d that S3 allows", len(rules), maxLifecycleRules)
	}

	for i, raw := range rules {
		var rule struct{ Status string }
		if err := json.Unmarshal(raw, &rule); err != nil {
			return "", fmt.Sprintf("rule %d is not an object", i+1)
		}
		if rule.Status != "Enabled" && rule.Status != "Disabled" {
			return "", fmt.Sprintf("rule %d has the Status %q, which is neither Enabled nor Disabled", i+1, rule.Status)
		}
	}

	return value, ""
}

// decodeObject decodes exactly one JSON object. It returns the problem, or "".
func decodeObject(value string, into any) string {
	decoder := json.NewDecoder(strings.NewReader(value))
	if err := decoder.Decode(into); err != nil {
		return fmt.Sprintf("it is not a JSON object: %v", err)
	}
	if decoder.More() {
		return "there is trailing data after the JSON object"
	}
	return ""
}

// decodeList returns the items of a JSON list, or else the problem. As in S3, a single item counts as a list of
// one.
func decodeList(raw json.RawMessage, name string) ([]json.RawMessage, string) {
	trimmed := bytes.TrimSpace(raw)
	if len(trimmed) == 0 || bytes.Equal(trimmed, []byte("null")) {
		return nil, "it has no " + name
	}

	if trimmed[0] != '[' {
		return []json.RawMessage{trimmed}, ""
	}

	var items []json.RawMessage
	_ = json.Unmarshal(trimmed, &items) // it is a list in a document that was decoded
	if len(items) == 0 {
		return nil, name + " is empty"
	}
	return items, ""
}

// parseOwner checks that a user name is a single line and does not look like a flag.
func parseOwner(value string) (string, string) {
	switch {
	case strings.HasPrefix(value, "-"):
		return "", fmt.Sprintf("%q starts with '-'", value)
	case len(value) > maxOwner:
		return "", fmt.Sprintf("it has %d bytes, more than %d", len(value), maxOwner)
	case validate.HasControl(value):
		return "", "it contains a control character or a line break"
	}
	return value, ""
}
