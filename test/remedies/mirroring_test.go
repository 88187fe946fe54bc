package remedies

import (
	"errors"
	"net/http/httptest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

var mirroringSituations = map[string]situation{
	"a schedule of snapshots is inactive": {reasons: []string{"SyncFailed"}, nodes: 3, cause: func(w *world) hands {
		w.mirrorFilesystem()
		w.takeSnapshots(time.Hour)
		w.Ceph.DeactivateSchedules("fs", "/a")
		return nil
	}},
	"the mgr takes no more snapshots": {reasons: []string{"Behind"}, nodes: 3, cause: func(w *world) hands {
		w.mirrorFilesystem()
		w.takeSnapshots(24 * time.Hour)
		w.user.Otherwise = w.failingOver(follow.FirstCommand, func() { w.takeSnapshots(0) })
		return nil
	}},
	"a mirrored directory has no snapshot yet": {reasons: []string{"NeverCopied"}, nodes: 3, cause: func(w *world) hands {
		w.mirrorFilesystem()
		return hands{follow.Diagnosed: by(func() { w.takeSnapshots(0) })}
	}},
	"the gateways of a new zone do not sync": {
		reasons: []string{"AwaitingSync", "MetadataSyncStalled"}, nodes: 3, operator: withGateways,
		prepare: func(w *world) { w.ObjectStores = true },
		cause: func(w *world) hands {
			w.joinRealm()
			w.pass(20 * time.Minute)
			w.user.Otherwise = func(a follow.Advice) error {
				stalled := w.deployment("rook-ceph-rgw-east-a").Spec.Template
				err := errors.Join(follow.FirstCommand(a), w.wait(time.Minute))
				if !equality.Semantic.DeepEqual(stalled, w.deployment("rook-ceph-rgw-east-a").Spec.Template) {
					w.syncUsers()
				}
				return err
			}
			return nil
		},
	},
}

// listen returns a server that only accepts connections, for the address of a peer.
func (w *world) listen() *httptest.Server {
	server := httptest.NewServer(nil)
	w.T.Cleanup(server.Close)
	return server
}

// mirrorFilesystem adds the filesystem fs, and mirrors its directory /a to the peer b every hour.
func (w *world) mirrorFilesystem() {
	token := fs.Token{
		FSID: "b", Site: "b", Filesystem: "backup", User: "client.mirror", Key: ceph.NewSecret(w.Ceph.Key("osd.0")), MonHost: w.listen().Listener.Addr().String(),
	}
	secret := &corev1.Secret{Namespace: w.Namespace, Name: "b", Data: map[string][]byte{"token": []byte(token.Encode().Reveal())}}
	w.must(w.Client.Create(w.T.Context(), secret))

	const daemons = `[{"daemon_id":4184,"filesystems":[{"filesystem_id":1,"name":"fs","peers":[]}]}]`
	w.Ceph.Inject(cephtest.Fault{Prefix: fs.MirrorDaemons().Prefix, Answer: []byte(daemons)})

	w.addFilesystem()
	const mirroring = `{"enabled":true,"directories":["/a"],"peers":{"secretNames":["b"]},` +
		`"snapshotSchedules":[{"path":"/a","interval":"1h"}],"snapshotRetention":[{"path":"/a","duration":"24h"}]}`
	w.kubectl(`patch cephfilesystem fs -p '{"spec":{"mirroring":%s}}'`, mirroring)
	w.pass(time.Minute)
}

// takeSnapshots makes the mirror daemon report that the peer has a snapshot of some age.
func (w *world) takeSnapshots(age time.Duration) {
	name := w.Operator.Now().Add(-age).Format(fs.ScheduledName)
	progress := `{"uuid-b":{"/a":{"state":"idle","last_synced_snap":{"name":"` + name + `"}}}}`
	w.must(w.Ceph.WriteObject(w.T.Context(), fs.ProgressObject("fs-metadata"), []byte(progress)))
}

// withGateways gives all requests for object stores to the world's gateway.
func withGateways(w *world, p *operator.Parts) {
	w.gateway = rgwtest.NewGateway("world-system-user", "access", "secret")
	p.Gateways = w.gateway
}

func inZone(name string) rgw.Site { return rgw.Site{Realm: "world", Group: "eu", Zone: name} }

// joinRealm creates the master zone west in another cluster, and lets the zone east join it.
func (w *world) joinRealm() {
	ctx := w.T.Context()
	endpoint := w.listen().URL
	master := rgwtest.Cluster{Cluster: cephtest.Healthy(w.T, 3, 1), T: w.T, Salt: "-remote"}
	metadata, data := cephv1.PoolNames("west")
	for _, name := range append(metadata, data, rgw.RootPool) {
		w.must(ceph.Change{Command: ceph.Cmd("osd pool create", "pool", name, "pg_num", 1, "yes_i_really_mean_it", true)}.Do(ctx, master))
	}

	west := inZone("west")
	w.must(
		west.Command("realm create").Do(ctx, master),
		west.Command("zonegroup create", "--master").Do(ctx, master),
		west.Command("zone create", "--master", "--endpoints="+endpoint).Do(ctx, master),
		west.Command("period update", "--commit").Do(ctx, master),
	)
	w.gateway.Extensions = append(w.gateway.Extensions, master.Periods("world"), master.Zone(west), emptyLogs)

	keys := &corev1.Secret{Namespace: w.Namespace, Name: "world-keys", Data: map[string][]byte{"access-key": []byte("access"), "secret-key": []byte("secret")}}
	realm := &cephv1.CephObjectRealm{Namespace: w.Namespace, Name: "world"}
	realm.Spec.Pull.Endpoint = endpoint
	group := &cephv1.CephObjectZoneGroup{Namespace: w.Namespace, Name: "eu"}
	group.Spec.Realm = "world"
	zone := &cephv1.CephObjectZone{Namespace: w.Namespace, Name: "east"}
	zone.Spec.ZoneGroup = "eu"
	zone.Spec.MetadataPool.Replicated.Size = 3
	zone.Spec.DataPool.Replicated.Size = 3
	store := &cephv1.CephObjectStore{Namespace: w.Namespace, Name: "east"}
	store.Spec.Zone.Name = "east"
	store.Spec.Gateway.Port = 80
	for _, obj := range []client.Object{keys, realm, group, zone, store} {
		w.must(w.Client.Create(ctx, obj))
	}
}

// emptyLogs answers as a gateway that has applied all changes of the other zone.
func emptyLogs(r rgwtest.Request) *rgwtest.Response {
	switch {
	case r.Key != "log":
		return nil
	case r.Query.Has("status") && r.Query.Get("type") == "data":
		return rgwtest.OK(`{"info":{"status":"sync"},"markers":[{"key":0,"val":{"status":"incremental-sync","marker":"7"}}]}`)
	case r.Query.Has("status"):
		return rgwtest.OK(`{"info":{"status":"sync","period":"period-2"},"markers":[{"key":0,"val":{"state":1}}]}`)
	}
	return rgwtest.OK(`{"entries":[]}`)
}

// syncUsers copies the operator's user into the zone east.
func (w *world) syncUsers() {
	const caps = "accounts=*;buckets=*;users=*;usage=read;metadata=read;zone=read"
	create := inZone("east").Command("user create", "--uid="+objectstore.AdminUser, "--caps="+caps, "--yes-i-really-mean-it")
	w.must(create.Do(w.T.Context(), rgwtest.Cluster{Cluster: w.Ceph, T: w.T}))
}
