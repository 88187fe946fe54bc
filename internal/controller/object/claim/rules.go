package claim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithy "github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

// parseRules reads a lifecycle configuration. It refuses unknown fields, because a rule with a
// misspelled filter would expire the whole bucket.
func parseRules(text string) ([]s3types.LifecycleRule, error) {
	if text == "" {
		return nil, nil
	}

	var parsed s3types.BucketLifecycleConfiguration
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&parsed); err != nil {
		return nil, err
	}

	items := ruleItems(parsed.Rules...)
	if items.Len() < len(parsed.Rules) || items.Has(item("rule", "")) {
		return nil, errors.New("each rule needs an ID of its own, which tells it from the rules of others")
	}
	return parsed.Rules, nil
}

// ruleItems returns the names of lifecycle rules among the managed items. A rule is identified by its ID.
func ruleItems(rules ...s3types.LifecycleRule) sets.Set[string] {
	items := sets.New[string]()
	for _, r := range rules {
		items.Insert(item("rule", aws.ToString(r.ID)))
	}
	return items
}

func readRules(ctx context.Context, store *objectstore.Store, bucket *admin.Bucket) ([]s3types.LifecycleRule, error) {
	api, err := asOwner(ctx, store, bucket)
	if err != nil {
		return nil, err
	}
	out, err := api.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &bucket.Bucket})
	if err != nil {
		return nil, objectstore.Ignore(err, "NoSuchLifecycleConfiguration")
	}
	return out.Rules, nil
}

// writeRules replaces the managed lifecycle rules with those of the claim.
func (s state) writeRules(managed sets.Set[string]) kit.Action {
	const field = configField + bucketconfig.BucketLifecycle
	foreign := slices.DeleteFunc(slices.Clone(s.rules), func(r s3types.LifecycleRule) bool { return managed.IsSuperset(ruleItems(r)) })
	rules := slices.Concat(foreign, s.config.rules)

	return objectstore.Change{What: "updating the lifecycle of bucket " + s.Bucket, Run: func(ctx context.Context, store *objectstore.Store) error {
		key, err := store.OwnerKey(ctx, s.bucket)
		if err != nil {
			return err
		}

		if len(foreign) > 0 {
			// The SDK drops Ceph's ArchiveZone filter when it reads a rule. Written back without the filter, someone else's
			// rule would apply in every zone.
			raw, err := store.Request(ctx, key, http.MethodGet, "/"+s.Bucket+"?lifecycle", nil)
			if err != nil {
				return err
			}
			if bytes.Contains(raw, []byte("<ArchiveZone")) {
				return blocked(ReasonRefused, "%s: cannot be merged with the bucket's ArchiveZone rule", field)
			}
		}

		if len(rules) == 0 {
			_, err = store.S3(key).DeleteBucketLifecycle(ctx, &s3.DeleteBucketLifecycleInput{Bucket: &s.Bucket})
			return err
		}
		_, err = store.S3(key).PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{
			Bucket: &s.Bucket, LifecycleConfiguration: &s3types.BucketLifecycleConfiguration{Rules: rules},
		}, withContentMD5)
		if invalid, ok := errors.AsType[smithy.InvalidParamsError](err); ok {
			return blocked(ReasonRefused, "%s: %v", field, invalid)
		}
		return asRefusal(field, err)
	}}
}

// withContentMD5 adds the header that older gateways require in place of the SDK's CRC.
func withContentMD5(o *s3.Options) {
	o.APIOptions = append(o.APIOptions, smithyhttp.AddContentChecksumMiddleware)
}
