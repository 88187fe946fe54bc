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

// poolReports creates a mirrored pool if necessary, and sets its status: its own ID, and the profile and ID of its
// counterpart at the peer. If remoteID is 0, the peer has not been read.
func poolReports(name string, id int, remoteProfile string, remoteID int) kittest.Act {
	return ct.Step("status of "+name, func(ctx context.Context, f *ct.Fixture) error {
		p := pool(name)
		err := errors.Join(client.IgnoreAlreadyExists(f.Client.Create(ctx, p)), f.Client.Get(ctx, client.ObjectKeyFromObject(p), p))
		p.Status.PoolID = id
		p.Status.MirroringInfo = nil
		if remoteID != 0 {
			p.Status.MirroringInfo = &cephv1.MirroringInfoSpec{Remote: &cephv1.MirroringRemote{PoolID: remoteID, ClusterID: remoteProfile}}
		}
		return errors.Join(err, f.Client.Status().Update(ctx, p))
	})
}

// wantGenerated checks the generated objects, where "" means none, and that the mapping has no owner.
//
// replications is written as remoteProfile[{poolName remoteID} ...], such as "west[{a 5}]". mapping is written as
// remoteProfile[[localID remoteID] ...], such as "west[[2 5]]".
func wantGenerated(replications, mapping string) kittest.Act {
	return ct.Shows(func(ctx context.Context, f *ct.Fixture) string {
		list := &csiv1.ClientProfileReplicationList{}
		m := &csiv1.ClientProfileMapping{ObjectMeta: named(nameFor(ct.Namespace))}
		err := errors.Join(f.Client.List(ctx, list), client.IgnoreNotFound(f.Client.Get(ctx, client.ObjectKeyFromObject(m), m)))

		var gotReplications, gotMapping string
		for _, r := range list.Items {
			if isGenerated(&r) {
				gotReplications += fmt.Sprint(r.Spec.RemoteClientProfile, r.Spec.RBD.PoolMapping)
			}
		}
		for _, entry := range m.Spec.Mappings {
			gotMapping += fmt.Sprint(entry.RemoteClientProfile, entry.BlockPoolIdMapping)
		}
		return fmt.Sprintf("<%s|%s> %d owners, %v", gotReplications, gotMapping, len(m.OwnerReferences), err)
	}, "<"+replications+"|"+mapping+"> 0 owners, <nil>")
}

// wantCondition checks the reason of the cluster's CSIPoolsMapped, and words of its message.
func wantCondition(reason string, words ...string) kittest.Act {
	return ct.Expect(ct.Cluster(), names.ConditionCSIPoolsMapped, reason, words...)
}

// Pools "a" and "b" are mirrored to the peer "west". The replication follows the pools, while the mapping only ever
// grows.
func TestLifecycle(t *testing.T) {
	userReplication := &csiv1.ClientProfileReplication{
		ObjectMeta: named("own"),
		Spec:       csiv1.ClientProfileReplicationSpec{LocalClientProfile: ct.Namespace, RemoteClientProfile: "w"},
	}
	const allPairs = "west[[2 5] [3 6] [2 9]]"
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return ct.New(t, Define).World }, Acts: []kittest.Act{
		// There is no replication until the remote IDs of all pools are known.
		poolReports("b", 3, "", 0),
		poolReports("a", 2, "west", 5),
		wantGenerated("", "west[[2 5]]"),
		wantCondition(ReasonPeerUnknown, "CephBlockPool rook-ceph/b"),

		poolReports("b", 3, "west", 6),
		wantGenerated("west[{a 5} {b 6}]", "west[[2 5] [3 6]]"),
		wantCondition(ReasonMapped),

		// b loses its status, as after a restore, and a is recreated at the peer.
		poolReports("b", 3, "", 0),
		poolReports("a", 2, "west", 9),
		wantGenerated("west[{a 9} {b 6}]", allPairs),

		// The user's own replication replaces the generated one for as long as it exists.
		ct.Delete(pool("b")),
		ct.Create(userReplication),
		wantGenerated("", allPairs),

		ct.Delete(userReplication),
		wantGenerated("west[{a 9}]", allPairs),

		// The replication goes with the last pool.
		ct.Delete(pool("a")),
		wantGenerated("", allPairs),
	}})
}

// The local profile is "rook-ceph". A mapping is needed unless both the profile and the pool ID are the same at the peer.
func TestCases(t *testing.T) {
	poolAIsMirrored := poolReports("a", 2, "west", 5)
	userMapping := func(name, localID, remoteID string) kittest.Act {
		return ct.Create(&csiv1.ClientProfileMapping{ObjectMeta: named(name), Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{
			{LocalClientProfile: ct.Namespace, RemoteClientProfile: "west", BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{localID, remoteID}}},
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
			poolReports("a", 2, "west", 2),
			wantGenerated("west[{a 2}]", "west[[2 2]]"),
		},
		"equal names": {
			poolReports("a", 2, "rook-ceph", 3),
			wantGenerated("rook-ceph[{a 3}]", "rook-ceph[[2 3]]"),
		},
		"equal IDs and names": {
			poolReports("a", 2, "rook-ceph", 2),
			wantGenerated("rook-ceph[{a 2}]", ""),
		},
		"unknown profile": {
			poolReports("a", 2, "", 5),
			wantGenerated("", ""),
			wantCondition(ReasonProfile),
			setProfile,
			wantGenerated("x[{a 5}]", "x[[2 5]]"),
		},
		"two peers": {
			ct.Together(poolAIsMirrored, poolReports("b", 3, "south", 6)),
			wantGenerated("", "west[[2 5]]south[[3 6]]"),
			wantCondition(ReasonDestinations),
		},
		"the user's pair wins": {
			poolAIsMirrored,
			userMapping("older", "2", "4"),
			wantGenerated("west[{a 5}]", "west[[2 5]]"),
			userMapping("other", "7", "5"),
			wantGenerated("west[{a 5}]", "west[]"),
		},
		"the name is taken": {
			userMapping(nameFor(ct.Namespace), "7", "8"),
			poolAIsMirrored,
			wantCondition(ReasonNameTaken),
			wantGenerated("west[{a 5}]", "west[[7 8]]"),
		},
		"no CRDs": {
			noCRDs,
			poolAIsMirrored,
			wantCondition(ReasonCRDsMissing),
		},
	} {
		t.Run(name, func(t *testing.T) { ct.New(t, Define).Play(t, acts...) })
	}
}

// A profile name or pool ID from the peer is not used if it is invalid, names another local profile, has changed, or
// would grow the mapping beyond maxPairs.
func TestPeerIsNotTrusted(t *testing.T) {
	setProfile := func(profile string) kittest.Act {
		return ct.Edit(pool("a"), func(p *cephv1.CephBlockPool) {
			p.Spec.PeerClientProfile = profile
		})
	}
	var peerRecreatesPool []kittest.Act
	for id := range maxPairs + 1 {
		peerRecreatesPool = append(peerRecreatesPool, poolReports("a", 2, "west", 11+id))
	}
	const fullMapping = "west[[2 11] [2 12] [2 13] [2 14] [2 15] [2 16] [2 17] [2 18]]"
	keepOnlyFirstPair := ct.Edit(&csiv1.ClientProfileMapping{ObjectMeta: named(nameFor(ct.Namespace))}, func(m *csiv1.ClientProfileMapping) {
		m.Spec.Mappings[0].BlockPoolIdMapping = m.Spec.Mappings[0].BlockPoolIdMapping[:1]
	})

	for name, acts := range map[string][]kittest.Act{
		"invalid name": {
			poolReports("a", 2, "a\"\nb", 5),
			wantGenerated("", ""),
			wantCondition(ReasonProfile),
		},
		"invalid ID": {
			poolReports("a", 2, "west", -1),
			wantGenerated("", ""),
			wantCondition(ReasonPeerUnknown),
		},
		"another local profile": {
			ct.Create(&csiv1.ClientProfile{ObjectMeta: named("other")}),
			poolReports("a", 2, "other", 5),
			wantGenerated("", ""),
			wantCondition(ReasonRefused, "spec.peerClientProfile"),
			setProfile("other"),
			wantGenerated("other[{a 5}]", "other[[2 5]]"),
		},
		"changed name": {
			poolReports("a", 2, "west", 5),
			poolReports("a", 2, "south", 5),
			wantGenerated("west[{a 5}]", "west[[2 5]]"),
			wantCondition(ReasonRefused, "from west to south"),
			setProfile("south"),
			wantGenerated("south[{a 5}]", "west[[2 5]]south[[2 5]]"),
		},
		"ever new IDs": append(peerRecreatesPool,
			wantGenerated("west[{a 18}]", fullMapping),
			wantCondition(ReasonRefused, "remove the pairs"),
			keepOnlyFirstPair,
			wantGenerated("west[{a 19}]", "west[[2 11] [2 19]]"),
		),
	} {
		t.Run(name, func(t *testing.T) { ct.New(t, Define).Play(t, acts...) })
	}
}
