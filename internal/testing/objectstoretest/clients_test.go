package objectstoretest

import (
	"context"
	"encoding/json"
	"go/ast"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/ceph/go-ceph/rgw/admin"

	"github.com/castellan-storage/castellan/internal/testing/cephtest/contract"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// method is an act that calls a method of the Admin Ops, S3 or SNS client as the admin user, and
// passes the result to Match as JSON. An argument of type []any stands for several.
func method(name string, argument any, words ...string) kittest.Act {
	return Do(name, func(ctx context.Context, f *Fixture) error {
		arguments, several := argument.([]any)
		if !several {
			arguments = []any{argument}
		}
		in := []reflect.Value{reflect.ValueOf(ctx)}
		for _, a := range arguments {
			in = append(in, reflect.ValueOf(a))
		}

		// The package of the first argument selects the client.
		var client any = f.RGW.Admin
		switch kind, _, _ := strings.Cut(in[1].Type().String(), "."); kind {
		case "*s3":
			client = s3.New(f.RGW.S3(f.RGW.AdminKey()).Options(), func(o *s3.Options) {
				o.APIOptions = append(o.APIOptions, smithyhttp.AddContentChecksumMiddleware)
			})
		case "*sns":
			client = f.RGW.SNS(f.RGW.AdminKey())
		}

		out := reflect.ValueOf(client).MethodByName(name).Call(in)
		err, _ := reflect.TypeAssert[error](out[len(out)-1])
		reply, _ := json.Marshal(out[0].Interface()) // the clients' types always encode
		return Match(string(reply), err, words...)
	})
}

// clientCases has each call that the product makes with a client library.
func clientCases(reef bool) []kittest.Act {
	const (
		account = "RGW00000000000000007"
		topic   = "arn:aws:sns:default::events"
		policy  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["arn:aws:iam:::user/ann"]},` +
			`"Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}]}`
	)
	ann := admin.User{ID: "ann"}
	one := admin.Bucket{Bucket: "one"} // the bucket for the Admin Ops client
	bucket := new("one")               // the same for the S3 client
	key := admin.UserKeySpec{UID: "ann", KeyType: "s3", AccessKey: "SECOND", GenerateKey: new(true)}
	rules := []s3types.LifecycleRule{{ID: new("old"), Status: "Enabled", Filter: &s3types.LifecycleRuleFilter{Prefix: new("p")},
		Expiration: &s3types.LifecycleExpiration{Days: new(int32(7))}}}
	noTopic := "NotFound"
	if reef {
		noTopic = "NoSuchKey"
	}

	cases := []kittest.Act{
		method("CreateUser", admin.User{ID: "ann", DisplayName: "A"}, `"access_key":"`),
		method("ModifyUser", admin.User{ID: "ann", DisplayName: "B", MaxBuckets: new(3)}, `"display_name":"B"`, `"max_buckets":3`),
		method("CreateKey", key, "SECOND"),
		method("RemoveKey", admin.UserKeySpec{UID: "ann", KeyType: "s3", AccessKey: "SECOND"}),
		method("AddUserCap", []any{"ann", "usage=*"}, `"perm":"*"`),
		method("RemoveUserCap", []any{"ann", "usage=read"}, `"perm":"write"`),
		method("SetUserQuota", admin.QuotaSpec{UID: "ann", Enabled: new(true), MaxSize: new(int64(1001)), MaxObjects: new(int64(-1))}),
		method("GetUser", ann, `"max_size":1001`, "!SECOND"),
		Call(asAdmin, "GET /admin/metadata/user?key=ann", `"key":"user:ann"`, `"data":{`), // TestSetUserKeyContract writes it back

		method("CreateBucket", &s3.CreateBucketInput{Bucket: bucket}),
		method("SetIndividualBucketQuota", admin.QuotaSpec{UID: "rgw-admin-ops-user", Bucket: "one", Enabled: new(true), MaxSize: new(int64(-1)), MaxObjects: new(int64(9))}),
		method("GetBucketInfo", one, `"max_objects":9`),
		method("PutBucketPolicy", &s3.PutBucketPolicyInput{Bucket: bucket, Policy: new(policy)}),
		method("GetBucketPolicy", &s3.GetBucketPolicyInput{Bucket: bucket}, "user/ann"),
		method("DeleteBucketPolicy", &s3.DeleteBucketPolicyInput{Bucket: bucket}),
		method("GetBucketPolicy", &s3.GetBucketPolicyInput{Bucket: bucket}, "NoSuchBucketPolicy"),
		method("PutBucketLifecycleConfiguration", &s3.PutBucketLifecycleConfigurationInput{Bucket: bucket,
			LifecycleConfiguration: &s3types.BucketLifecycleConfiguration{Rules: rules}}),
		method("GetBucketLifecycleConfiguration", &s3.GetBucketLifecycleConfigurationInput{Bucket: bucket}, `"Days":7`, `"ID":"old"`),
		method("DeleteBucketLifecycle", &s3.DeleteBucketLifecycleInput{Bucket: bucket}),
		Call(asAdmin, "GET /one?lifecycle", "NoSuchLifecycleConfiguration"),
		method("PutObject", &s3.PutObjectInput{Bucket: bucket, Key: new("a b"), Body: strings.NewReader("data")}),
		Call(asAdmin, "PUT /one/c data"),
		method("DeleteBucket", &s3.DeleteBucketInput{Bucket: bucket}, "BucketNotEmpty"),
		Call(asAdmin, "PUT /two"),
		method("DeleteBucket", &s3.DeleteBucketInput{Bucket: new("two")}),
		Call(asAdmin, "GET /admin/bucket?bucket=two", "NoSuchBucket"),
		method("ListObjectVersions", &s3.ListObjectVersionsInput{Bucket: bucket, MaxKeys: new(int32(1)), EncodingType: s3types.EncodingTypeUrl},
			`"Key":"a%20b"`, `"VersionId":"null"`, `"IsTruncated":true`),
		method("DeleteObject", &s3.DeleteObjectInput{Bucket: bucket, Key: new("a b"), VersionId: new("null")}),
		method("DeleteObjects", &s3.DeleteObjectsInput{Bucket: bucket, Delete: &s3types.Delete{Objects: []s3types.ObjectIdentifier{{Key: new("c"), VersionId: new("null")}}}},
			`"Deleted":[{`, `"Errors":null`),

		method("CreateTopic", &sns.CreateTopicInput{Name: new("events"), Attributes: map[string]string{"push-endpoint": "http://127.0.0.1:1", "OpaqueData": "a b+c"}}, topic),
		method("GetTopicAttributes", &sns.GetTopicAttributesInput{TopicArn: new(topic)}, "127.0.0.1:1", "a b+c"),
		Call(asAdmin, "PUT /one?notification <NotificationConfiguration><TopicConfiguration><Id>n</Id><Topic>"+topic+
			"</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>"),
		Call(asAdmin, "GET /one?notification", "<Id>n</Id>", topic),
		Call(asAdmin, "DELETE /one?notification=n"),
		Call(asAdmin, "GET /one?notification", "!<Id>"),
		method("DeleteTopic", &sns.DeleteTopicInput{TopicArn: new(topic)}),
		method("GetTopicAttributes", &sns.GetTopicAttributesInput{TopicArn: new(topic)}, noTopic),

		method("LinkBucket", admin.BucketLinkInput{Bucket: "one", UID: "ann"}),
		method("ListUsersBuckets", "ann", `["one"]`),
		method("RemoveBucket", one),
		method("GetBucketInfo", one, "NoSuchBucket"),
		method("RemoveUser", ann),
		Call(asAdmin, "GET /admin/user?uid=ann", "NoSuchUser"),

		Call(asAdmin, "GET /admin/config?type=zone&format=json", `"placement_pools":[{"key":"default-placement","val":{`, `"storage_classes":{"STANDARD":{`, "!zone_params"),
	}
	if reef {
		return cases
	}
	return append(cases,
		method("CreateAccount", admin.Account{ID: account, Name: "team"}, account),
		method("ModifyAccount", admin.Account{ID: account, Name: "renamed"}, "renamed"),
		Call(asAdmin, "GET /admin/account?name=renamed", account),
		method("DeleteAccount", account),
		method("GetAccount", account, "NoSuchKey"),
	)
}

// TestClientContract passes on the fake gateway and, with CASTELLAN_CONTRACT_RGW, on the real one.
func TestClientContract(t *testing.T) {
	onEachRelease(t, func(t *testing.T, f *Fixture) {
		if f.Gateway != nil {
			f.Gateway.Extensions = append(f.Gateway.Extensions, (&rgwtest.Topics{Gateway: f.Gateway}).Serve)
		}
		f.Play(t, clientCases(f.Reef)...)
	})
}

// rawTarget matches the path or query of a request that the product sends without a client library.
var rawTarget = regexp.MustCompile(`^(/admin/|\?[a-z])\S*$`)

// gatewayCalls finds the methods of admin.API, the input types of the AWS SDK, and the targets of raw requests.
func gatewayCalls(_ string, n ast.Node) []string {
	if target := contract.Literal(n); rawTarget.MatchString(target) {
		return []string{target}
	}
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	switch from := types.ExprString(selector.X); {
	case (from == "s3" || from == "sns") && strings.HasSuffix(selector.Sel.Name, "Input"):
		return []string{strings.TrimSuffix(selector.Sel.Name, "Input")}
	case strings.HasSuffix(from, ".Admin") || from == "(*admin.API)":
		if _, ok := reflect.TypeFor[*admin.API]().MethodByName(selector.Sel.Name); ok {
			return []string{selector.Sel.Name}
		}
	}
	return nil
}

// Each request that the product's source sends to a gateway must appear in clientCases.
func TestEveryRequestHasACase(t *testing.T) {
	const multisite = "needs a gateway of a realm with two zones; TestMultisite in lab/e2e sends it"
	const reef = false // newer releases have all cases
	cases := clientCases(reef)
	hasCase := func(name string) bool {
		return slices.ContainsFunc(cases, func(a kittest.Act) bool {
			return a.Name == name || rawTarget.MatchString(name) && strings.Contains(a.Name, name)
		})
	}

	exceptions := map[string]string{"/admin/log": multisite, "/admin/realm": multisite, "/admin/realm/period": multisite}
	mustBeFound := []string{"GetUser", "AddUserCap", "CreateBucket", "CreateTopic", "?notification"}
	contract.FindUses(t, "../../..", gatewayCalls).RequireCases(t, hasCase, exceptions, mustBeFound...)
}
