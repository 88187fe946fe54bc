package poolmapping

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: ct.Namespace, Name: name}
}

func pool(name string) *cephv1.CephBlockPool {
	p := &cephv1.CephBlockPool{ObjectMeta: named(name)}
	p.Spec.Mirroring = cephv1.MirroringSpec{Enabled: true, Mode: "image", Peers: &cephv1.MirroringPeerSpec{SecretNames: []string{"peer"}}}
	return p
}

// reports creates a pool if necessary and sets its status. A remoteID of 0 is unknown.
func reports(name string, id int, profile string, remoteID int) kittest.Act {
	return ct.Step("status of "+name, func(ctx context.Context, f *ct.Fixture) error {
		p := pool(name)
		err := errors.Join(client.IgnoreAlreadyExists(f.Client.Create(ctx, p)), f.Client.Get(ctx, client.ObjectKeyFromObject(p), p))
		p.Status.PoolID = id
		p.Status.MirroringInfo = nil
		if remoteID != 0 {
			p.Status.MirroringInfo = &cephv1.MirroringInfoSpec{Remote: &cephv1.MirroringRemote{PoolID: remoteID, ClusterID: profile}}
		}
		return errors.Join(err, f.Client.Status().Update(ctx, p))
	})
}

// published checks the generated replications and mapping.
func published(replications, mapping string) kittest.Act {
	return ct.Shows(func(ctx context.Context, f *ct.Fixture) string {
		list := &csiv1.ClientProfileReplicationList{}
		m := &csiv1.ClientProfileMapping{ObjectMeta: named(nameFor(ct.Namespace))}
		err := errors.Join(f.Client.List(ctx, list), client.IgnoreNotFound(f.Client.Get(ctx, client.ObjectKeyFromObject(m), m)))

		var to, from string
		for _, r := range list.Items {
			if isGenerated(&r) {
				to += fmt.Sprint(r.Spec.RemoteClientProfile, r.Spec.RBD.PoolMapping)
			}
		}
		for _, entry := range m.Spec.Mappings {
			from += fmt.Sprint(entry.RemoteClientProfile, entry.BlockPoolIdMapping)
		}
		return fmt.Sprintf("<%s|%s> %d owners, %v", to, from, len(m.OwnerReferences), err)
	}, "<"+replications+"|"+mapping+"> 0 owners, <nil>")
}

func condition(reason string, words ...string) kittest.Act {
	return ct.Expect(ct.Cluster(), names.ConditionCSIPoolsMapped, reason, words...)
}

func TestLifecycle(t *testing.T) {
	own := &csiv1.ClientProfileReplication{
		ObjectMeta: named("own"),
		Spec:       csiv1.ClientProfileReplicationSpec{LocalClientProfile: ct.Namespace, RemoteClientProfile: "w"},
	}
	const pairs = "west[[2 5] [3 6] [2 9]]"
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return ct.New(t, Define).World }, Acts: []kittest.Act{
		reports("b", 3, "", 0),
		reports("a", 2, "west", 5),
		published("", "west[[2 5]]"),
		condition(ReasonPeerUnknown, "CephBlockPool rook-ceph/b"),

		reports("b", 3, "west", 6),
		published("west[{a 5} {b 6}]", "west[[2 5] [3 6]]"),
		condition(ReasonMapped),

		// b loses its status, as after a restore, and a is recreated at the peer.
		reports("b", 3, "", 0),
		reports("a", 2, "west", 9),
		published("west[{a 9} {b 6}]", pairs),

		ct.Delete(pool("b")),
		ct.Create(own),
		published("", pairs),

		ct.Delete(own),
		published("west[{a 9}]", pairs),

		ct.Delete(pool("a")),
		published("", pairs),
	}})
}

func TestCases(t *testing.T) {
	a := reports("a", 2, "west", 5)
	users := func(name, local, remote string) kittest.Act {
		return ct.Create(&csiv1.ClientProfileMapping{ObjectMeta: named(name), Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{
			{LocalClientProfile: ct.Namespace, RemoteClientProfile: "west", BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{local, remote}}},
		}}})
	}
	setProfile := ct.Edit(pool("a"), func(p *cephv1.CephBlockPool) {
		p.Spec.PeerClientProfile = "x"
	})
	noCRDs := ct.Step("no CRDs", func(_ context.Context, f *ct.Fixture) error {
		f.Store.Fail(func(_, kind string, _ types.NamespacedName) error {
			if strings.HasPrefix(kind, "ClientProfile") {
				return &meta.NoKindMatchError{}
			}
			return nil
		})
		return nil
	})

	for name, acts := range map[string][]kittest.Act{
		"equal IDs": {
			reports("a", 2, "west", 2),
			published("west[{a 2}]", "west[[2 2]]"),
		},
		"equal names": {
			reports("a", 2, "rook-ceph", 3),
			published("rook-ceph[{a 3}]", "rook-ceph[[2 3]]"),
		},
		"equal IDs and names": {
			reports("a", 2, "rook-ceph", 2),
			published("rook-ceph[{a 2}]", ""),
		},
		"unknown profile": {
			reports("a", 2, "", 5),
			published("", ""),
			condition(ReasonProfile),
			setProfile,
			published("x[{a 5}]", "x[[2 5]]"),
		},
		"two peers": {
			ct.Together(a, reports("b", 3, "south", 6)),
			published("", "west[[2 5]]south[[3 6]]"),
			condition(ReasonDestinations),
		},
		"the user's pair wins": {
			a,
			users("older", "2", "4"),
			published("west[{a 5}]", "west[[2 5]]"),
			users("other", "7", "5"),
			published("west[{a 5}]", "west[]"),
		},
		"the name is taken": {
			users(nameFor(ct.Namespace), "7", "8"),
			a,
			condition(ReasonNameTaken),
			published("west[{a 5}]", "west[[7 8]]"),
		},
		"no CRDs": {
			noCRDs,
			a,
			condition(ReasonCRDsMissing),
		},
	} {
		t.Run(name, func(t *testing.T) { ct.New(t, Define).Play(t, acts...) })
	}
}

func TestPeerIsNotTrusted(t *testing.T) {
	setProfile := func(profile string) kittest.Act {
		return ct.Edit(pool("a"), func(p *cephv1.CephBlockPool) {
			p.Spec.PeerClientProfile = profile
		})
	}
	var recreated []kittest.Act
	for id := range maxPairs + 1 {
		recreated = append(recreated, reports("a", 2, "west", 11+id))
	}
	const kept = "west[[2 11] [2 12] [2 13] [2 14] [2 15] [2 16] [2 17] [2 18]]"
	prune := ct.Edit(&csiv1.ClientProfileMapping{ObjectMeta: named(nameFor(ct.Namespace))}, func(m *csiv1.ClientProfileMapping) {
		m.Spec.Mappings[0].BlockPoolIdMapping = m.Spec.Mappings[0].BlockPoolIdMapping[:1]
	})

	for name, acts := range map[string][]kittest.Act{
		"invalid name": {
			reports("a", 2, "a\"\nb", 5),
			published("", ""),
			condition(ReasonProfile),
		},
		"invalid ID": {
			reports("a", 2, "west", -1),
			published("", ""),
			condition(ReasonPeerUnknown),
		},
		"another local profile": {
			ct.Create(&csiv1.ClientProfile{ObjectMeta: named("other")}),
			reports("a", 2, "other", 5),
			published("", ""),
			condition(ReasonRefused, "spec.peerClientProfile"),
			setProfile("other"),
			published("other[{a 5}]", "other[[2 5]]"),
		},
		"changed name": {
			reports("a", 2, "west", 5),
			reports("a", 2, "south", 5),
			published("west[{a 5}]", "west[[2 5]]"),
			condition(ReasonRefused, "from west to south"),
			setProfile("south"),
			published("south[{a 5}]", "west[[2 5]]south[[2 5]]"),
		},
		"ever new IDs": append(recreated,
			published("west[{a 18}]", kept),
			condition(ReasonRefused, "remove the pairs"),
			prune,
			published("west[{a 19}]", "west[[2 11] [2 19]]"),
		),
	} {
		t.Run(name, func(t *testing.T) { ct.New(t, Define).Play(t, acts...) })
	}
}
