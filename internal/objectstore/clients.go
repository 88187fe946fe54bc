package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file has the Admin Ops, S3 and SNS requests of an opened Store, and their common error type.

// region is accepted by every zone group. With it, a new bucket needs no location constraint.
const region = "us-east-1"

// Error is an error response of a gateway. All clients of a Store return it in place of their own
// types, whose text has a request ID that would change a condition with every attempt.
type Error struct {
	// Status is the HTTP status. Code is the S3 error code, such as "NoSuchBucket", if there is one.
	Status        int
	Code, Message string
}

// Error implements error.
func (e *Error) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("the gateway answers %s: %s", cmp.Or(e.Code, "HTTP "+strconv.Itoa(e.Status)), e.Message), ": ")
}

// HasCode reports whether err is an Error with one of the codes.
func HasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// Ignore returns nil if err has one of the codes, and otherwise err.
func Ignore(err error, codes ...string) error {
	if HasCode(err, codes...) {
		return nil
	}
	return err
}

// checked is an HTTP client that turns error responses into an Error.
type checked struct{ next admin.HTTPClient }

// Do sends a request.
func (c checked) Do(req *http.Request) (*http.Response, error) {
	resp, err := c.next.Do(req)
	if err != nil || resp.StatusCode < http.StatusMultipleChoices {
		return resp, err
	}
	defer func() { _ = resp.Body.Close() }()

	body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16)) // if the body cannot be read, the Error has only the status
	var reply struct {
		Code, Message string
		BucketName    string
		Error         struct{ Code, Message string } // as SNS nests them
	}
	if json.Unmarshal(body, &reply) != nil {
		_ = xml.Unmarshal(body, &reply)
	}

	// A gateway that mistakes the Admin Ops path for an S3 request answers NoSuchBucket or NoSuchKey about a bucket that
	// nobody has asked for. That code is dropped, because callers would take it for the absence of their own subject.
	isAdminOps := strings.HasPrefix(req.URL.Path, "/admin/")
	aboutOtherBucket := reply.BucketName != "" && reply.BucketName != req.URL.Query().Get("bucket")
	if isAdminOps && aboutOtherBucket && resp.StatusCode == http.StatusNotFound {
		return nil, &Error{Status: resp.StatusCode, Message: "it does not serve the Admin Ops API at this address; check rgw_enable_apis and its DNS names"}
	}
	return nil, &Error{Status: resp.StatusCode, Code: cmp.Or(reply.Code, reply.Error.Code), Message: cmp.Or(reply.Message, reply.Error.Message)}
}

// AdminKey returns the key of AdminUser.
func (s *Store) AdminKey() rgw.Key {
	return rgw.Key{Access: ceph.NewSecret(s.Admin.AccessKey), Secret: ceph.NewSecret(s.Admin.SecretKey)}
}

func credentials(key rgw.Key) aws.Credentials {
	return aws.Credentials{AccessKeyID: key.Access.Reveal(), SecretAccessKey: key.Secret.Reveal()}
}

func (s *Store) config(key rgw.Key) aws.Config {
	return aws.Config{
		Region:       region,
		BaseEndpoint: &s.URL,
		HTTPClient:   checked{s.HTTP},
		Credentials:  aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return credentials(key), nil }),
		Retryer:      func() aws.Retryer { return aws.NopRetryer{} },
		APIOptions: []func(*middleware.Stack) error{func(stack *middleware.Stack) error {
			return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("bareError", bareError), middleware.Before)
		}},
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}
}

// bareError removes the wrappers with which the SDK describes an Error as a network failure.
func bareError(
	ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
) (middleware.InitializeOutput, middleware.Metadata, error) {
	out, metadata, err := next.HandleInitialize(ctx, in)
	if e, ok := errors.AsType[*Error](err); ok {
		err = e
	}
	return out, metadata, err
}

// S3 returns a client that acts as the key's user. It does not retry.
func (s *Store) S3(key rgw.Key) *s3.Client {
	return s3.NewFromConfig(s.config(key), func(o *s3.Options) { o.UsePathStyle = true })
}

// SNS returns a client that acts as the key's user. It does not retry.
func (s *Store) SNS(key rgw.Key) *sns.Client {
	return sns.NewFromConfig(s.config(key), sns.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Serialize.Add(middleware.SerializeMiddlewareFunc("escapeSpaces", escapeSpaces), middleware.After)
	}))
}

// escapeSpaces encodes the spaces of a form as %20. Ceph 18 takes a plus sign literally.
func escapeSpaces(
	ctx context.Context, in middleware.SerializeInput, next middleware.SerializeHandler,
) (out middleware.SerializeOutput, metadata middleware.Metadata, err error) {
	if req, ok := in.Request.(*smithyhttp.Request); ok && req.GetStream() != nil {
		form, err := io.ReadAll(req.GetStream())
		if err == nil {
			in.Request, err = req.SetStream(bytes.NewReader(bytes.ReplaceAll(form, []byte("+"), []byte("%20"))))
		}
		if err != nil {
			return out, metadata, err
		}
	}
	return next.HandleSerialize(ctx, in)
}

// Request sends a signed request and returns the body of the response. It is for Ceph's extensions,
// which the clients cannot express. target is a path with a query, such as "/photos?notification".
func (s *Store) Request(ctx context.Context, key rgw.Key, method, target string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.URL+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	hash := fmt.Sprintf("%x", sha256.Sum256(body))
	req.Header.Set("X-Amz-Content-Sha256", hash)
	// S3 signs the path as it is sent. The default, for other services, would escape it a second time.
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	if err := signer.SignHTTP(ctx, credentials(key), req, hash, "s3", region, time.Now()); err != nil {
		return nil, err
	}

	resp, err := checked{s.HTTP}.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	return io.ReadAll(resp.Body)
}

// User reads a user, or returns nil if there is none. The result holds keys: do not print it.
func (s *Store) User(ctx context.Context, id string) (*admin.User, error) {
	u, err := s.Admin.GetUser(ctx, admin.User{ID: id})
	if err != nil {
		return nil, Ignore(fmt.Errorf("reading user %s: %w", id, err), "NoSuchUser")
	}
	return &u, nil
}

// Bucket reads a bucket, or returns nil if there is none.
func (s *Store) Bucket(ctx context.Context, name string) (*admin.Bucket, error) {
	if name == "" {
		return nil, errors.New("reading a bucket: no name") // the gateway would list all buckets
	}
	b, err := s.Admin.GetBucketInfo(ctx, admin.Bucket{Bucket: name})
	if err != nil {
		return nil, Ignore(fmt.Errorf("reading bucket %s: %w", name, err), "NoSuchBucket")
	}
	return &b, nil
}

// Keys returns the S3 keys of a user, which may be nil. It omits those of subusers, whose names have the form "user:subuser".
func Keys(u *admin.User) (keys []rgw.Key) {
	for _, k := range ptr.Deref(u, admin.User{}).Keys {
		if !strings.Contains(k.User, ":") {
			keys = append(keys, rgw.Key{Access: ceph.NewSecret(k.AccessKey), Secret: ceph.NewSecret(k.SecretKey)})
		}
	}
	return keys
}

// ReasonNoOwnerKey is the reason of the wait for a bucket that the operator cannot configure.
const ReasonNoOwnerKey = "BucketOwnerHasNoKey"

// OwnerKey returns a key of a bucket's owner, or a kit.WaitError if there is none.
func (s *Store) OwnerKey(ctx context.Context, bucket *admin.Bucket) (rgw.Key, error) {
	owner, err := s.User(ctx, bucket.Owner)
	if err != nil {
		return rgw.Key{}, err
	}
	if keys := Keys(owner); len(keys) > 0 {
		return keys[0], nil
	}

	return rgw.Key{}, kit.Waiting(kit.Wait{Reason: ReasonNoOwnerKey, Severity: cephv1.Blocked,
		Message: "cannot configure bucket " + bucket.Bucket + ": its owner is an account, or a user without an S3 key",
		Remedy:  advice.Do("give the bucket to a user that has an S3 key")})
}

// Change is an action on a gateway. The controller's Do calls Run.
type Change struct {
	// What describes the change: "creating user alice".
	What string
	Run  func(ctx context.Context, s *Store) error
}

// String implements kit.Action.
func (c Change) String() string { return c.What }

// Do opens a store and runs an action, which must be a Change.
func (o *Opener) Do(ctx context.Context, store kit.Key, action kit.Action) error {
	change, ok := action.(Change)
	if !ok {
		return fmt.Errorf("unknown action %T", action)
	}

	opened, err := o.Open(ctx, store)
	if err != nil {
		return err
	}
	return change.Run(ctx, opened)
}

// Watches returns the watches that pass a store's key to dependents when its spec or its
// connection changes.
func Watches(dependents func(ctx context.Context, cache client.Reader, store kit.Key) []kit.Key) []kit.Watch {
	return []kit.Watch{
		{Object: &cephv1.CephObjectStore{}, When: kube.SpecChanged(), Map: func(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
			return dependents(ctx, cache, client.ObjectKeyFromObject(obj))
		}},
		{Object: &corev1.Secret{}, When: kube.Changed(), Map: func(ctx context.Context, cache client.Reader, obj kit.Object) []kit.Key {
			store := obj.GetLabels()[names.ObjectStoreLabel]
			if obj.GetName() == SecretName(store) {
				return dependents(ctx, cache, kit.Key{Namespace: obj.GetNamespace(), Name: store})
			}
			return nil
		}},
	}
}
