package claim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
)

// deletedClaim is a claim of the bucket "photos" that is being deleted, and the gateway's replies.
type deletedClaim struct {
	state
	decisiontest.Fault
	// Ask selects the step to run: "RollBack", "DeleteBucket", "Purge", or "" for Teardown.
	Ask string
	// Other is the ObjectBucket of another claim.
	Other *objectBucket
	// Kept is the record that keeps the bucket, which the cache does not have yet. Its name is set by decide.
	Kept *objectBucket
	// Replies is keyed by the names of the requests: see RoundTrip.
	Replies map[string]string
	// Denied makes the request that Fails names answer AccessDenied, instead of getting no response.
	Denied bool
	// Zone makes the store a multisite one.
	Zone string
	// sent are the names of the requests so far.
	sent []string
}

// RoundTrip implements http.RoundTripper. A request is named after the resource it is about.
func (f *deletedClaim) RoundTrip(req *http.Request) (*http.Response, error) {
	query := req.URL.Query()
	name := strings.TrimPrefix(req.URL.Path, "/admin/")
	for _, key := range []string{"policy", "versions", "delete"} {
		if query.Has(key) {
			name = key
		}
	}
	switch {
	case name == "bucket" && query.Has("uid") && !query.Has("bucket"):
		name = "buckets"
	case req.Method == http.MethodDelete && (name == "bucket" || name == "/photos"):
		name = "deleteBucket"
	case req.Method == http.MethodDelete:
		name = "deleteObject"
	}
	f.sent = append(f.sent, name)
	w := httptest.NewRecorder()
	body := f.Replies[name]
	if err := f.Check(name); err != nil && !f.Denied {
		return nil, err
	} else if err != nil {
		w.WriteHeader(http.StatusForbidden)
		body = "<Error><Code>AccessDenied</Code></Error>"
	} else if body == "missing" {
		w.WriteHeader(http.StatusNotFound)
		body = `{"Code":"NoSuchBucket"}`
	}
	_, err := w.WriteString(body)
	return w.Result(), err
}

// decide runs the step that f.Ask selects.
func (f *deletedClaim) decide(ctx context.Context) (kit.Plan, error) {
	object := objectstoretest.Store()
	object.Spec.Zone.Name = f.Zone
	store, err := (&objectstore.Opener{Transport: f}).Connect(object, objectstore.Connection{URL: "http://gateway", AccessKey: ceph.NewSecret("a"), SecretKey: ceph.NewSecret("s")})
	if err != nil {
		return kit.Plan{}, err
	}
	if f.desiredOB != nil {
		f.Binding = objectstore.BindingOf(f.desiredOB)
		f.storedOB = f.desiredOB
	}
	switch f.Ask {
	case "RollBack":
		return kit.Plan{Do: f.rollBack()}, nil
	case "DeleteBucket":
		return kit.Plan{}, f.deleteBucket(keepObjects).Run(ctx, store)
	case "Purge":
		return kit.Plan{}, f.purge().Run(ctx, store)
	}
	if f.Kept != nil {
		f.Kept.Name = keptbuckets.Name("photos", "m")
	}
	c := &controller{reader: access.Reader{Cache: f.Reader(f.desiredOB, f.Other), Live: f.Reader(f.desiredOB, f.Other, f.Kept)}}
	f.now = decisiontest.Now
	if f.desiredOB != nil {
		f.err = c.observeDeletion(ctx, &f.state, store)
	}
	return c.Teardown(f.claim, f.state), nil
}

// Each row of the table sets the fields of a deletedClaim, and names the plan that must follow. Names are the replies that rows
// can refer to.
func TestTeardownDecisions(t *testing.T) {
	version := func(key string) string { return "<Version><Key>" + key + "</Key></Version>" }
	listing := func(content string) string { return "<ListVersionsResult>" + content + "</ListVersionsResult>" }
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[deletedClaim]{
		Names: map[string]any{
			"userWithKey": `{"keys":[{"user":"u","access_key":"a","secret_key":"s"}]}`,
			"granting":    allow("s3:GetObject", "obc-team-app-1"),
			"noObject":    listing(""),
			"oneObject":   listing(version("a")),
			"firstPage":   listing(version("a") + "<IsTruncated>true</IsTruncated>"),
			"unprintable": listing(version("%01")),
			"oneDeleted":  "<DeleteResult><Deleted/></DeleteResult>",
			"noneDeleted": "<DeleteResult/>",
			"locked":      "<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>",
		},
		Decide: func(f *deletedClaim) string {
			plan, err := f.decide(t.Context())
			plan.Err = cmp.Or(plan.Err, err)
			return fmt.Sprint(decisiontest.Plan(plan), "; sent ", f.sent)
		},
	})
}
