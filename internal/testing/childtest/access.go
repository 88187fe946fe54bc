package childtest

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/settings"
)

// This file provides the test fixtures that make access.Reader see a bootstrapped
// cluster. Ceph's own state comes from the test's Dial.

// Bootstrapped returns a deterministic identity Secret and an endpoints ConfigMap with one mon, in
// namespace ns.
func Bootstrapped(t testing.TB, ns string) []client.Object {
	t.Helper()
	id, err := identity.New(strings.NewReader(strings.Repeat("castellan", 40)), identity.AES256K, time.Unix(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	list, err := endpoints.Empty().With(endpoints.Mon{ID: "a", Addr: netip.MustParseAddrPort("192.0.2.1:3300")})
	if err != nil {
		t.Fatal(err)
	}
	data, err := list.Data("")
	if err != nil {
		t.Fatal(err)
	}
	return []client.Object{
		&corev1.Secret{Name: identity.Secret, Namespace: ns, Data: id.Data()},
		&corev1.ConfigMap{Name: endpoints.ConfigMap, Namespace: ns, Data: data},
	}
}

// Reader returns a reader of c with default settings that connects every cluster to commander.
func Reader(c client.Reader, commander ceph.Commander, op pods.Operator) access.Reader {
	return access.Reader{
		Cache: c, Live: c, Operator: op,
		Dial:     func(string, conn.Config) ceph.Commander { return commander },
		Settings: func(context.Context) (settings.Settings, error) { return settings.Default(), nil },
	}
}
