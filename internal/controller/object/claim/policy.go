package claim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

// This file merges a claim's statements into the policy of its bucket, which may also have statements of users and of other
// claims.

// policy is a bucket policy. The zero value is none.
type policy struct {
	// header holds the members other than Statement.
	header     map[string]json.RawMessage
	statements []statement
	// text is the document that was parsed, or "".
	text string
}

// statement is one entry of a policy's Statement.
type statement struct {
	sid string
	// text is the JSON as it was written, so that a statement of someone else is written back unchanged.
	text string
	// canonical is the JSON with sorted keys and without whitespace, for comparisons.
	canonical string
}

func newStatement(text []byte) (statement, error) {
	var members map[string]any
	err := json.Unmarshal(text, &members)
	sid, _ := members["Sid"].(string)
	canonical, _ := json.Marshal(members) // it was just decoded
	return statement{sid: sid, text: string(text), canonical: string(canonical)}, err
}

// item returns the statement's name among the managed items. A statement without a Sid is identified by its content.
func (st statement) item() string { return item("statement", cmp.Or(st.sid, st.canonical)) }

func parsePolicy(text string) (parsed policy, err error) {
	if text == "" {
		return parsed, nil
	}
	if err := json.Unmarshal([]byte(text), &parsed.header); err != nil {
		return parsed, err
	}
	parsed.text = text

	var list []json.RawMessage
	if raw := parsed.header["Statement"]; json.Unmarshal(raw, &list) != nil {
		list = []json.RawMessage{raw} // a single statement needs no list
	}
	delete(parsed.header, "Statement")

	for _, raw := range list {
		entry, err := newStatement(raw)
		if err != nil {
			return parsed, fmt.Errorf("reading Statement: %w", err)
		}
		parsed.statements = append(parsed.statements, entry)
	}
	return parsed, nil
}

func (p policy) has(sid string) bool {
	return slices.ContainsFunc(p.statements, func(st statement) bool { return st.sid == sid })
}

// merge replaces the managed statements with those of want. It returns "" for an empty policy.
// changed is true if the statements differ.
func (p policy) merge(managed sets.Set[string], want policy) (text string, changed bool) {
	foreign := slices.DeleteFunc(slices.Clone(p.statements), func(st statement) bool { return managed.Has(st.item()) })

	// Statements are compared in canonical form, so their order and layout do not count as a change.
	before := p.canonicalStatements()
	after := sets.New[string]()
	var list []string
	for _, st := range append(foreign, want.statements...) {
		if !after.Has(st.canonical) {
			after.Insert(st.canonical)
			list = append(list, st.text)
		}
	}

	// If no statement of anyone else remains, the claim's document is stored exactly as the user wrote it.
	if want.text != "" && len(list) > 0 && want.canonicalStatements().Equal(after) {
		return want.text, !before.Equal(after)
	}

	if len(list) > 0 {
		members := map[string]json.RawMessage{"Version": []byte(`"2012-10-17"`), "Statement": []byte("[" + strings.Join(list, ",") + "]")}
		maps.Copy(members, p.header)
		maps.Copy(members, want.header)
		encoded, _ := json.Marshal(members) // all parts are valid JSON
		text = string(encoded)
	}
	return text, !before.Equal(after)
}

// canonicalStatements returns the statements in the form in which they are compared.
func (p policy) canonicalStatements() sets.Set[string] {
	all := sets.New[string]()
	for _, st := range p.statements {
		all.Insert(st.canonical)
	}
	return all
}

// grant lets a user read, write and delete a bucket's objects, but not configure or delete the
// bucket. As with Rook, the Sid is the user.
func grant(user, bucket string) policy {
	text, _ := json.Marshal(map[string]any{ // strings always encode
		"Sid":       user,
		"Effect":    "Allow",
		"Principal": map[string][]string{"AWS": {"arn:aws:iam:::user/" + user}},
		"Resource":  []string{"arn:aws:s3:::" + bucket, "arn:aws:s3:::" + bucket + "/*"},
		"Action": []string{
			"s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:ListBucket", "s3:ListBucketVersions",
			"s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectAcl", "s3:PutObject", "s3:DeleteObject", "s3:DeleteObjectVersion", "s3:RestoreObject",
			"s3:GetObjectTagging", "s3:PutObjectTagging", "s3:DeleteObjectTagging",
			"s3:ListBucketMultipartUploads", "s3:ListMultipartUploadParts", "s3:AbortMultipartUpload",
		},
	})
	return policy{statements: []statement{{sid: user, text: string(text), canonical: string(text)}}}
}

func readPolicy(ctx context.Context, store *objectstore.Store, bucket *admin.Bucket) (current policy, err error) {
	api, err := asOwner(ctx, store, bucket)
	if err != nil {
		return current, err
	}

	out, err := api.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: &bucket.Bucket})
	if err == nil {
		current, err = parsePolicy(aws.ToString(out.Policy))
	}
	if objectstore.Ignore(err, "NoSuchBucketPolicy") != nil {
		return current, fmt.Errorf("reading the policy of bucket %s: %w", bucket.Bucket, err)
	}
	return current, nil
}

// policyEdited reports whether the claim's bucketPolicy differs from the one that was last applied.
func (s state) policyEdited() bool {
	return s.claim.Spec.AdditionalConfig[bucketconfig.BucketPolicy] != s.desiredOB.Spec.Endpoint.AdditionalConfig[bucketconfig.BucketPolicy]
}

// writePolicy returns the action, if any is needed, that replaces the managed statements of the bucket's policy with those of
// want. S3 has no conditional write for policies, so the action is exclusive for the bucket, and reads the policy again.
func (s state) writePolicy(managed sets.Set[string], want policy) []kit.Action {
	merged, changed := s.policy.merge(managed, want)

	// Other text for the same statements is written only after an edit of the claim. Two claims of one bucket
	// would otherwise overwrite each other forever.
	reworded := want.text != "" && merged == want.text && merged != s.policy.text
	rewordedByEdit := reworded && s.policyEdited()
	if !changed && !rewordedByEdit {
		return nil
	}

	run := func(ctx context.Context, store *objectstore.Store) error {
		api, err := asOwner(ctx, store, s.bucket)
		if err != nil {
			return err
		}
		current, err := readPolicy(ctx, store, s.bucket)
		if err != nil {
			return err
		}

		text, _ := current.merge(managed, want)
		if text == "" {
			_, err = api.DeleteBucketPolicy(ctx, &s3.DeleteBucketPolicyInput{Bucket: &s.Bucket})
		} else {
			_, err = api.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: &s.Bucket, Policy: &text})
		}
		// The statement of a grant is the operator's own, so a refusal is not the fault of the spec.
		if s.Granted {
			return err
		}
		return asRefusal(configField+bucketconfig.BucketPolicy, err)
	}
	return []kit.Action{exclusive{objectstore.Change{What: "updating the policy of bucket " + s.Bucket, Run: run}, "policy " + s.Bucket}}
}
