package user

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/ceph/go-ceph/rgw/admin"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestTeardownDecisions(t *testing.T) {
	// facts is what a row of the table sets. The row is about an account if it sets Account, and otherwise about a user.
	type facts struct {
		userState
		Object  cephv1.CephObjectStoreUser
		Account *accountState
	}
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[facts]{
		Names: map[string]any{"marker": "ann@" + markerDomain},
		Decide: func(f *facts) string {
			if f.Account != nil {
				return decisiontest.Plan(accounts{}.Teardown(nil, access.Cluster{}, *f.Account))
			}
			return decisiontest.Plan(users{}.Teardown(&f.Object, access.Cluster{}, f.userState))
		},
	})
}

// notEmpty is a gateway that answers every request with BucketNotEmpty.
type notEmpty struct{}

func (notEmpty) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusConflict, Body: io.NopCloser(strings.NewReader(`{"Code":"BucketNotEmpty"}`))}, nil
}

func TestAccountThatIsNotEmptyNamesTheRemedy(t *testing.T) {
	key := ceph.NewSecret("key")
	gateway, err := (&objectstore.Opener{Transport: notEmpty{}}).Connect(store, objectstore.Connection{URL: "http://gateway", AccessKey: key, SecretKey: key})
	if err != nil {
		t.Fatal(err)
	}

	plan := accounts{}.Teardown(nil, access.Cluster{}, accountState{account: &admin.Account{ID: teamID}})
	deleteAccount := plan.Do[0].(objectstore.Change)
	err = deleteAccount.Run(t.Context(), gateway)
	if w, ok := errors.AsType[*kit.WaitError](err); !ok || w.Wait.Hint() != deleteOrForce.String() {
		t.Errorf("the deletion returned %v, want a wait with the hint %q", err, deleteOrForce)
	}
}
