package objectstore

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// InMasterFirst returns a change that, in a secondary zone, runs c in the master zone and then in the store's own.
// It is for the requests that a gateway does not forward, such as those for keys and raw metadata. Their effect would
// otherwise stay in one zone, until the metadata sync overwrites it.
func (c Change) InMasterFirst() Change {
	return Change{What: c.What, Run: func(ctx context.Context, store *Store) error {
		state, err := store.As(store.AdminKey()).State(ctx)
		if err != nil {
			return fmt.Errorf("finding the master zone: %w", err)
		}
		if !state.Secondary() {
			return c.Run(ctx, store)
		}

		master, err := store.reach(ctx, state.Master())
		if err != nil {
			return err
		}
		if err := c.Run(ctx, master); err != nil {
			return err
		}
		return c.Run(ctx, store)
	}}
}

// reach opens the first endpoint of the master zone that answers, or returns a kit.WaitError. The store's admin user exists in every zone.
func (s *Store) reach(ctx context.Context, master rgw.Document) (*Store, error) {
	connection, err := s.peerConnection(ctx)
	if err != nil {
		return nil, err
	}

	var problems []string
	for _, endpoint := range master.Strings("endpoints") {
		connection.URL = endpoint
		peer := s.opener.peer(connection)
		_, err := peer.Request(ctx, peer.AdminKey(), http.MethodGet, "/admin/user?"+url.Values{"access-key": {s.Admin.AccessKey}}.Encode(), nil)
		if err == nil {
			return peer, nil
		}
		problems = append(problems, endpoint+": "+err.Error())
	}

	return nil, kit.Waiting(kit.Wait{Reason: copies.ReasonMasterUnreachable, Severity: cephv1.Blocked, For: retryAfter,
		Message: fmt.Sprintf("cannot reach master zone %s: %s", master.Text("name"), cmp.Or(strings.Join(problems, "; "), "it has no endpoints")),
		Remedy:  advice.Do("start its gateways, and check that the operator reaches and trusts its endpoints")})
}

// peerConnection returns the store's connection with the TLS settings for the other zones of its realm.
func (s *Store) peerConnection(ctx context.Context) (Connection, error) {
	connection := s.connection
	if !s.Object.Spec.IsMultisite() {
		return connection, nil // an external store has no CephObjectRealm here
	}

	site, err := bucketnames.SiteOf(ctx, s.opener.Cache, s.Object)
	if err != nil {
		return connection, err
	}
	realm := cephv1.CephObjectRealm{Name: site.Realm}
	secret, err := kube.Lookup[corev1.Secret](ctx, s.opener.Live, kit.Key{Namespace: s.Object.Namespace, Name: realm.KeysSecretName()})

	ofRealm := ParseConnection(ptr.Deref(secret, corev1.Secret{}).Data)
	connection.Trust = ofRealm.Trust
	connection.InsecureSkipVerify = ofRealm.InsecureSkipVerify
	return connection, err
}
