package user

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/ceph/go-ceph/rgw/admin"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// The gateway logs the URL of every request, and SECURITY.md calls a key in a log a vulnerability.
func TestSuppliedKeyIsInNoURL(t *testing.T) {
	const secret = "PLANTEDSECRETKEY"
	f := fixture(t)
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}
	f.Gateway.Extensions = append(f.Gateway.Extensions, func(r rgwtest.Request) *rgwtest.Response {
		if query := r.Query.Encode(); strings.Contains(query, secret) {
			t.Errorf("the gateway would log %s /%s/%s?%s", r.Method, r.Bucket, r.Key, query)
		}
		return nil
	})

	user := newUser(ns, "ann", "keys: ["+pair("a", "s")+"]")
	f.Play(t, create(newSecret(ns, "keys", "a", "ACCESS", "s", secret)), create(user), ready(user))
}

// createRefused creates a user whose key cannot be set. The attempt is repeated forever, so the controller runs only a few rounds.
func createRefused(user kit.Object) kittest.Act {
	act := childtest.Together(create(user), childtest.ReconcileFor(6))
	act.ReadOnly = true
	return act
}

func TestSuppliedKeyWaitsForTheProvider(t *testing.T) {
	f := fixture(t)
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}
	user := newUser(ns, "ann", "keys: ["+pair("a", "s")+"]")
	f.Play(t,
		patch(store, `spec: {gateway: {externalRgwEndpoints: [{ip: 127.0.0.1}]}}`),
		create(newSecret(ns, "keys", "a", "ACCESS", "s", "s")),
		createRefused(user),
		expect(user, "Ready", rgwuser.ReasonAdminLacksCapability, "spec.keys"),
		call(asAdmin, "GET /admin/user?uid="+objectstore.AdminUser, "!metadata"),

		call(asAdmin, "PUT /admin/user?caps&user-caps=metadata%3D*&uid="+objectstore.AdminUser),
		childtest.ReconcileFor(1),
		ready(user),
	)
}

// A secondary zone forwards neither a metadata entry nor the removal of a key, so the operator sends both to the master zone too.
func TestSuppliedKeysReachTheMasterZone(t *testing.T) {
	f := fixture(t)
	if f.Gateway == nil {
		t.Skip("needs the fake gateway")
	}

	// The master has the results of the requests that a gateway does forward.
	master := rgwtest.NewGateway(objectstore.AdminUser, "admin", "canary")
	master.Users[objectstore.AdminUser].Caps = []admin.UserCapSpec{{Type: "metadata", Perm: "*"}}
	master.Users["ann"] = &admin.User{ID: "ann", MaxBuckets: new(1000)}
	f.Peers = map[string]http.RoundTripper{"east.invalid": master}
	f.Gateway.Extensions = append(f.Gateway.Extensions, func(r rgwtest.Request) *rgwtest.Response {
		return map[string]*rgwtest.Response{
			"config": rgwtest.OK(`{"id": "w", "realm_id": "r", "system_key": {"access_key": "a", "secret_key": "s"}}`),
			"realm/period": rgwtest.OK(`{"master_zone": "e", "period_map": {"zonegroups": [{"zones": [
				{"id": "e", "name": "east", "endpoints": ["http://down.invalid", "http://east.invalid"]}]}]}}`),
		}[r.Key]
	})
	down := map[string]bool{"down.invalid": true, "east.invalid": true}
	f.Intercept = func(req *http.Request) error {
		if down[req.URL.Host] {
			return errors.New("connection refused")
		}
		return nil
	}

	user := newUser(ns, "ann", "keys: ["+pair("a", "s")+"]")
	keys := newSecret(ns, "keys", "a", "OLD", "s", "supplied")
	f.Play(t,
		create(keys),
		createRefused(user),
		expect(user, "Ready", copies.ReasonMasterUnreachable, "master zone east"),
		call(asAdmin, getAnn, "!OLD"),

		objectstoretest.Do("the master answers", func(context.Context, *objectstoretest.Fixture) error {
			down["east.invalid"] = false
			return nil
		}),
		childtest.Edit(keys, func(s *corev1.Secret) { s.Data["s"] = []byte("changed") }),
		call(asAdmin, getAnn, "OLD"),
		childtest.Edit(keys, func(s *corev1.Secret) { s.Data["a"] = []byte("NEW") }),
		ready(user),
		call(asAdmin, getAnn, "NEW", "!OLD"),
	)
	if got := master.Users["ann"].Keys; len(got) != 1 || got[0].AccessKey != "NEW" || got[0].SecretKey != "changed" {
		t.Errorf("the master has the keys %+v, want only NEW", got)
	}
}
