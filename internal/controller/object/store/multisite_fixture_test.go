package store

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// The multisite tests use the realm "world" with the zone group "eu". Its first master is the zone "west", whose gateway
// is at westURL. The secondary is "east". Keys contain "canary", so that a leak can be found.
const westURL = "https://127.0.0.1:1"

// peer is the gateway of the master zone, and of the local zone for its sync status.
type peer struct {
	*rgwtest.Gateway
	cluster rgwtest.Cluster
	// pending is the time of the oldest data log entry that has not been applied, if any.
	pending time.Time
	// pendingAtMaster is the same for the master zone, which applies the secondary's data log.
	pendingAtMaster time.Time
	// pendingMetadata is the same for the metadata log.
	pendingMetadata time.Time
	// metadataStatus replaces the status of a healthy metadata sync, if set.
	metadataStatus *rgwtest.Response
	down           bool
}

func (p *peer) RoundTrip(req *http.Request) (*http.Response, error) {
	if p == nil || p.down && strings.HasPrefix(req.URL.String(), westURL) {
		return nil, syscall.ECONNREFUSED
	}
	return p.Gateway.RoundTrip(req)
}

// logs answers the requests for sync status and logs as Ceph 20.2.4 does, with one shard. West has applied the data log of east
// up to marker 3, and east that of west up to marker 7.
func (p *peer) logs(r rgwtest.Request) *rgwtest.Response {
	switch data := r.Query.Get("type") == "data"; {
	case r.Key != "log":
		return nil
	case r.Query.Has("status") && r.Query.Get("source-zone") == "zone-east-id":
		return rgwtest.OK(`{"info":{"status":"sync"},"markers":[{"key":0,"val":{"status":"incremental-sync","marker":"3"}}]}`)
	case data && r.Query.Get("marker") == "3" && !p.pendingAtMaster.IsZero():
		return rgwtest.OK(`{"entries":[{"log_id":"4","log_timestamp":"` + p.pendingAtMaster.Format(time.RFC3339) + `"}]}`)
	case r.Query.Has("status") && data:
		return rgwtest.OK(`{"info":{"status":"sync"},"markers":[{"key":0,"val":{"status":"incremental-sync","marker":"7","timestamp":"0.000000"}}]}`)
	case r.Query.Has("status") && p.metadataStatus != nil:
		return p.metadataStatus
	case r.Query.Has("status"):
		return rgwtest.OK(`{"info":{"status":"sync","period":"period-2"},"markers":[{"key":0,"val":{"state":1,"marker":"","timestamp":"0.000000"}}]}`)
	case data && r.Query.Get("marker") == "7" && !p.pending.IsZero():
		return rgwtest.OK(`{"entries":[{"log_id":"8","log_timestamp":"` + p.pending.Format(time.RFC3339) + `"}]}`)
	case !data && !p.pendingMetadata.IsZero():
		return rgwtest.OK(`{"entries":[{"timestamp":"` + p.pendingMetadata.Format(time.RFC3339) + `"}]}`)
	}
	return rgwtest.OK(`{"marker":"","last_update":"0.000000","truncated":false,"entries":[]}`)
}

// serveMaster makes the peer answer as the zone "west" of cluster.
func (f *fixture) serveMaster(cluster rgwtest.Cluster) {
	f.peer = &peer{Gateway: rgwtest.NewGateway("world-system-user", "canary-access", "canary-secret"), cluster: cluster}
	f.peer.Extensions = append(f.peer.Extensions, cluster.Periods("world"), cluster.Zone(inZone("west")), f.peer.logs)
}

func inZone(name string) rgw.Site { return rgw.Site{Realm: "world", Group: "eu", Zone: name} }

// byHand returns the commands with which Rook or an administrator creates the master zone "west".
func byHand() (all []kit.Action) {
	metadata, data := cephv1.PoolNames("west")
	for _, name := range append(metadata, data, rgw.RootPool) {
		all = append(all, ceph.Change{Command: ceph.Cmd("osd pool create", "pool", name, "pg_num", 1, "yes_i_really_mean_it", true)})
	}
	west := inZone("west")
	return append(all, west.Command("realm create"), west.Command("zonegroup create", "--master"),
		west.Command("zone create", "--master", "--endpoints="+westURL), west.Command("period update", "--commit"))
}

// atMaster changes the cluster of the master zone.
func atMaster(actions ...kit.Action) kittest.Act {
	return do("change the master", func(ctx context.Context, f *fixture) (err error) {
		for _, a := range actions {
			err = errors.Join(err, a.(access.Action).Do(ctx, f.peer.cluster))
		}
		return err
	})
}

// westDown makes the gateway at westURL refuse connections, until westUp.
func westDown() kittest.Act { return setWestDown(true) }

func westUp() kittest.Act { return setWestDown(false) }

func setWestDown(down bool) kittest.Act {
	return do("master down", func(_ context.Context, f *fixture) error {
		f.peer.down = down
		return nil
	})
}

// oneCluster has the master zone in the fixture's own cluster.
func oneCluster(t testing.TB) *fixture {
	f := newFixture(t, DefineRealm, func(r access.Reader, _ *objectstore.Opener) kit.Definition { return DefineZoneGroup(r) }, DefineZone)
	f.serveMaster(f.cephBackend.(rgwtest.Cluster))
	return f
}

// twoClusters has the master zone "west" in another cluster.
func twoClusters(t testing.TB) *fixture {
	f := oneCluster(t)
	f.serveMaster(rgwtest.Cluster{Cluster: cephtest.Healthy(t, 3, 1), T: t, Salt: "-remote"})
	return must(f, atMaster(byHand()...).Do(t.Context(), f.World))
}

// withCrashes runs acts on fixtures from build, and repeats them with crashes of the operator.
func withCrashes(t *testing.T, build func(testing.TB) *fixture, acts ...kittest.Act) {
	kittest.Run(t, scenario(func(t testing.TB) *kittest.World { return build(t).World }, acts))
}

func realmKeys() *corev1.Secret {
	return newSecret("world-keys", "access-key", "canary-access", "secret-key", "canary-secret\n")
}

// newRealm returns the realm "world". pull is spec.pull.endpoint, or "" for a realm that is created here.
func newRealm(pull string) *cephv1.CephObjectRealm {
	return &cephv1.CephObjectRealm{ObjectMeta: named("world"), Spec: cephv1.ObjectRealmSpec{Pull: cephv1.PullSpec{Endpoint: pull}}}
}

func newGroup(name string) *cephv1.CephObjectZoneGroup {
	return &cephv1.CephObjectZoneGroup{ObjectMeta: named(name), Spec: cephv1.ObjectZoneGroupSpec{Realm: "world"}}
}

// newZone returns a zone in the group "eu" whose pools are deleted with it. fields override its spec, in YAML.
func newZone(name, fields string) *cephv1.CephObjectZone {
	z := &cephv1.CephObjectZone{ObjectMeta: named(name), Spec: cephv1.ObjectZoneSpec{ZoneGroup: "eu", PreservePoolsOnDelete: new(false)}}
	return must(z, yaml.UnmarshalStrict([]byte("{"+fields+"}"), &z.Spec))
}

// setZoneSpec replaces the spec of a zone with that of newZone.
func setZoneSpec(z *cephv1.CephObjectZone, fields string) kittest.Act {
	return childtest.Edit(newZone(z.Name, ""), func(z *cephv1.CephObjectZone) { z.Spec = newZone("", fields).Spec })
}

// all applies an act to several objects before the controllers run.
func all(act func(kit.Object) kittest.Act, objs ...kit.Object) kittest.Act {
	var acts []kittest.Act
	for _, obj := range objs {
		acts = append(acts, act(obj))
	}
	together := childtest.Together(acts...)
	together.ReadOnly = acts[0].ReadOnly
	return together
}

func isReady(obj kit.Object) kittest.Act { return childtest.Expect(obj, "Ready", ready) }

// localPeriod is the realm's current period in the fixture's cluster. Each commit raises its epoch, and each change of the
// master its ID.
func localPeriod(ctx context.Context, f *fixture) any {
	return must(inZone("west").Get(ctx, f, "period"))
}

// masterPeriod is the realm's current period in the cluster of "west".
func masterPeriod(ctx context.Context, f *fixture) any {
	return must(inZone("west").Get(ctx, f.peer.cluster, "period"))
}

// adminArrives creates the operator's user in a zone, as the metadata sync would.
func adminArrives(zone string) kittest.Act {
	return changeCeph(inZone(zone).Command("user create", "--uid="+objectstore.AdminUser, "--caps="+adminCaps, "--yes-i-really-mean-it"))
}
