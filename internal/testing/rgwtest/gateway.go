package rgwtest

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ceph/go-ceph/rgw/admin"
)

// Gateway is a fake radosgw with the parts of the Admin Ops and S3 APIs that the operator uses. It
// identifies a caller by the access key alone, and enforces no quota, and no capability but that to write metadata.
// TestGatewayContract in package objectstoretest compares it with the real one.
type Gateway struct {
	// Users, Buckets and Accounts are by ID or name. Tests may use them between requests.
	Users    map[string]*admin.User
	Buckets  map[string]*Bucket
	Accounts map[string]*admin.Account
	// Placements holds the storage classes of each placement, other than STANDARD.
	Placements map[string][]string
	// Reef selects the behaviour of Ceph 18.2.7 instead of 20.2.4.
	Reef bool
	// Extensions see each authenticated request first, and return nil to pass it on.
	Extensions []func(Request) *Response

	mu      sync.Mutex
	created int
	// lastOwner saves most searches for the user of an access key.
	lastOwner map[string]string
}

// Bucket is a bucket of a Gateway.
type Bucket struct {
	admin.Bucket
	Objects map[string]string
	// Documents holds the "policy" and the "lifecycle". Extensions may add their own.
	Documents map[string]string
}

// Request is an authenticated request.
type Request struct {
	Method string
	// Bucket is the first element of the path, and Key the rest.
	Bucket, Key string
	Query       url.Values
	Body        []byte
	Caller      *admin.User
}

// Response is the answer to a Request.
type Response struct {
	Status int
	Body   string
}

// OK returns a successful response.
func OK(body string) *Response { return &Response{http.StatusOK, body} }

// Fail returns an error response.
func Fail(status int, code, message string) *Response {
	return &Response{status, fmt.Sprintf("<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)}
}

// NewGateway returns a gateway with one user.
func NewGateway(user, accessKey, secretKey string) *Gateway {
	g := &Gateway{Users: map[string]*admin.User{}, Buckets: map[string]*Bucket{}, Accounts: map[string]*admin.Account{}, lastOwner: map[string]string{}}
	g.Placements = map[string][]string{"default-placement": nil}
	g.createUser(url.Values{"uid": {user}, "access-key": {accessKey}, "secret-key": {secretKey}})
	return g
}

// RoundTrip implements http.RoundTripper.
func (g *Gateway) RoundTrip(req *http.Request) (_ *http.Response, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, credential, _ := strings.Cut(req.Header.Get("Authorization"), "Credential=")
	accessKey, _, _ := strings.Cut(credential, "/")
	r := Request{Method: req.Method, Query: req.URL.Query(), Caller: g.keyOwner(accessKey)}
	r.Bucket, r.Key, _ = strings.Cut(strings.TrimPrefix(req.URL.Path, "/"), "/")
	if req.Body != nil {
		if r.Body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	resp := g.serve(r)
	return &http.Response{StatusCode: resp.Status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(resp.Body)), Request: req}, nil
}

func (g *Gateway) serve(r Request) *Response {
	if r.Caller == nil {
		return Fail(http.StatusForbidden, "InvalidAccessKeyId", "")
	}
	for _, extension := range g.Extensions {
		if resp := extension(r); resp != nil {
			return resp
		}
	}
	if resp := g.unknownToReef(r); resp != nil {
		return resp
	}
	switch r.Bucket + "/" + r.Key {
	case "admin/user":
		return g.adminUser(r.Method, r.Query)
	case "admin/bucket":
		return g.adminBucket(r.Method, r.Query)
	case "admin/account":
		return g.adminAccount(r.Method, r.Query)
	case "admin/config":
		return g.adminZone()
	case "admin/metadata/user":
		return g.adminUserMetadata(r)
	case "admin/metadata/account":
		return asJSON(slices.Sorted(maps.Keys(g.Accounts)))
	case "/":
		return OK("<ListAllMyBucketsResult/>")
	}
	b := g.Buckets[r.Bucket]
	switch {
	case r.Method == http.MethodPut && r.Key == "" && len(r.Query) == 0:
		return g.createBucket(r)
	case b == nil:
		return Fail(http.StatusNotFound, "NoSuchBucket", "")
	case b.Owner != owner(r.Caller) && (r.Key == "" || !strings.Contains(b.Documents["policy"], ":user/"+r.Caller.ID+`"`)):
		return Fail(http.StatusForbidden, "AccessDenied", "")
	case r.Key != "":
		return resource(r, b.Objects, r.Key, "NoSuchKey")
	case r.Method == http.MethodDelete && len(r.Query) == 0:
		return g.deleteBucket(b)
	}
	return b.serve(r)
}

// unknownToReef refuses the requests that need a later release.
func (g *Gateway) unknownToReef(r Request) *Response {
	switch caps := r.Query.Get("user-caps"); {
	case !g.Reef || r.Bucket != "admin":
	case r.Key == "account":
		return Fail(http.StatusMethodNotAllowed, "MethodNotAllowed", "")
	case r.Key == "metadata/account":
		return Fail(http.StatusNotFound, "NoSuchKey", "")
	case strings.Contains(caps, "accounts=") || strings.Contains(caps, "user-info-without-keys="):
		return Fail(http.StatusBadRequest, "InvalidCapability", "")
	}
	return nil
}

func owner(u *admin.User) string { return cmp.Or(u.AccountID, u.ID) }

var (
	bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	action     = regexp.MustCompile(`"(s3:[^"]*)"`)
	knownVerb  = regexp.MustCompile(`^s3:(\*|Get|Put|List|Delete|Abort|Restore)`)
)

func (g *Gateway) createBucket(r Request) *Response {
	switch limit, b := *r.Caller.MaxBuckets, g.Buckets[r.Bucket]; {
	case !bucketName.MatchString(r.Bucket):
		return Fail(http.StatusBadRequest, "InvalidBucketName", "")
	case limit < 0:
		return Fail(http.StatusForbidden, "AccessDenied", "")
	case limit > 0 && len(g.bucketsOf(owner(r.Caller))) >= limit:
		return Fail(http.StatusBadRequest, "TooManyBuckets", "")
	case b == nil:
		g.created++
		info := admin.Bucket{Bucket: r.Bucket, Owner: owner(r.Caller), Marker: "marker." + strconv.Itoa(g.created), BucketQuota: quota(nil)}
		g.Buckets[r.Bucket] = &Bucket{info, map[string]string{}, map[string]string{}}
	case b.Owner != owner(r.Caller):
		return Fail(http.StatusConflict, "BucketAlreadyExists", "")
	}
	return OK("")
}

func (g *Gateway) deleteBucket(b *Bucket) *Response {
	if len(b.Objects) > 0 {
		return Fail(http.StatusConflict, "BucketNotEmpty", "")
	}
	delete(g.Buckets, b.Bucket.Bucket)
	return OK("")
}

func (b *Bucket) serve(r Request) *Response {
	switch {
	case r.Query.Has("policy"):
		for _, m := range action.FindAllSubmatch(r.Body, -1) {
			if !knownVerb.Match(m[1]) {
				return Fail(http.StatusBadRequest, "InvalidArgument", fmt.Sprintf("`%s` is not a valid action.", m[1]))
			}
		}
		return resource(r, b.Documents, "policy", "NoSuchBucketPolicy")
	case r.Query.Has("lifecycle"):
		return resource(r, b.Documents, "lifecycle", "NoSuchLifecycleConfiguration")
	case r.Query.Has("versioning"):
		return OK("") // only the latest version is kept
	case r.Query.Has("versions"):
		keys, limit := slices.Sorted(maps.Keys(b.Objects)), int(number(r.Query, "max-keys", 1000))
		var list strings.Builder
		for _, key := range keys[:min(limit, len(keys))] {
			fmt.Fprintf(&list, "<Version><Key>%s</Key><VersionId>null</VersionId></Version>", strings.ReplaceAll(url.QueryEscape(key), "+", "%20"))
		}
		return OK(fmt.Sprintf("<ListVersionsResult><IsTruncated>%t</IsTruncated>%s</ListVersionsResult>", len(keys) > limit, &list))
	case r.Query.Has("delete"):
		var doomed struct{ Object []struct{ Key string } }
		if xml.Unmarshal(r.Body, &doomed) != nil {
			return Fail(http.StatusBadRequest, "MalformedXML", "")
		}
		for _, o := range doomed.Object {
			delete(b.Objects, o.Key)
		}
		return OK("<DeleteResult>" + strings.Repeat("<Deleted/>", len(doomed.Object)) + "</DeleteResult>")
	}
	return Fail(http.StatusNotImplemented, "NotImplemented", "by the fake gateway")
}

// resource reads, writes or deletes one entry.
func resource(r Request, entries map[string]string, name, missing string) *Response {
	switch body, exists := entries[name]; {
	case r.Method == http.MethodPut:
		entries[name] = string(r.Body)
	case r.Method == http.MethodDelete:
		delete(entries, name)
	case exists:
		return OK(body)
	default:
		return Fail(http.StatusNotFound, missing, "")
	}
	return OK("")
}
