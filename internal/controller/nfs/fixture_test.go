package nfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const (
	ns            = childtest.Namespace
	myCluster     = ganesha.Cluster("my")
	serverA       = "rook-ceph-nfs-my-a"
	nothingInCeph = "members=[] users=[] objects=[] exports=[]"
)

type (
	nfs     = cephv1.CephNFS
	fixture = childtest.Fixture
)

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

// myNFS returns the CephNFS "my" with one server, after applying edits such as active and exporting.
func myNFS(edits ...func(*nfs)) *nfs {
	n := &nfs{ObjectMeta: named("my"), Spec: cephv1.NFSGaneshaSpec{Server: cephv1.GaneshaServerSpec{Active: 1}}}
	for _, edit := range edits {
		edit(n)
	}
	return n
}

func active(count int) func(*nfs) { return func(n *nfs) { n.Spec.Server.Active = count } }

// exporting replaces spec.exports with one export of the root of myfs for each pseudo path, which everyone may use.
func exporting(pseudoPaths ...string) func(*nfs) {
	return func(n *nfs) {
		n.Spec.Exports = nil
		for _, pseudo := range pseudoPaths {
			n.Spec.Exports = append(n.Spec.Exports, cephv1.NFSExport{
				PseudoPath: pseudo, FilesystemName: "myfs", Path: "/", Clients: []cephv1.NFSExportClients{{Addresses: []string{everyone}}},
			})
		}
	}
}

func kerberos(k cephv1.KerberosSpec) func(*nfs) {
	return func(n *nfs) { n.Spec.Security = &cephv1.NFSSecuritySpec{Kerberos: &k} }
}

func fromSecret(name string) *cephv1.ConfigFileVolumeSource {
	return &cephv1.ConfigFileVolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name}}
}

// manualExport returns an export as an administrator might create it. Its access type, "manual", marks it in layout.
func manualExport(id int, pseudo string) ganesha.Export {
	return ganesha.Export{ID: id, Cluster: myCluster, Pseudo: pseudo, Path: "/", Access: "manual", FSAL: ganesha.FSAL{Name: "CEPH", Filesystem: "myfs"}}
}

func createPool(name string) ceph.Change {
	return ceph.Change{Command: ceph.Cmd("osd pool create", "pool", name, "yes_i_really_mean_it", true)}
}

// newWorld has a running filesystem. A scenario fails if a server ever has a pod or a Deployment without
// its user or its entry in the grace database.
func newWorld(t testing.TB) *kittest.World { return worldOf(t, childtest.New(t, Define)) }

// worldOf sets up the fixture f as newWorld describes.
func worldOf(t testing.TB, f *fixture) *kittest.World {
	f.World.Step = func(context.Context) (bool, error) { return false, nil } // keys contain Ceph's time
	f.RunDeployments()
	for _, change := range []ceph.Change{createPool("meta"), createPool("data"), fs.Create("myfs", "meta", "data")} {
		if err := change.Do(t.Context(), f.Ceph); err != nil {
			t.Fatal(err)
		}
	}
	f.Ceph.BootMDS("myfs-a", "myfs")

	f.World.Check = func(ctx context.Context, _ kit.Effect) error {
		members, err := myCluster.Members(ctx, f.Ceph)
		for _, obj := range f.Store.All() {
			node, kind := "my."+obj.GetLabels()[IDLabel], kit.KindOf(obj)
			isServer := obj.GetLabels()["app"] != names.MDS.App() && (kind == "Pod" || kind == "Deployment")
			if isServer {
				if _, err := auth.New(f.Ceph).Get(ctx, "client.nfs-ganesha."+node); err != nil || members[node] == nil {
					return errors.Join(fmt.Errorf("%s exists with the members %v, want its server to be a member and to have a user", kit.Name(obj), members), err)
				}
			}
		}
		return err
	}

	digest := f.World.Digest
	f.World.Digest = func(ctx context.Context) (string, error) {
		objects, err := digest(ctx)
		return objects + layout(ctx, f), err
	}
	return f.World
}

// layout describes the NFS cluster in Ceph: the members of the grace database, the users without their prefix "client.nfs",
// the RADOS objects, and each export as pseudoPath:ID:access[clients].
func layout(ctx context.Context, f *fixture) string {
	members, err1 := myCluster.Members(ctx, f.Ceph)
	entities, err2 := auth.New(f.Ceph).List(ctx)
	objects, err3 := myCluster.List(ctx, f.Ceph)
	exports, err4 := myCluster.Exports(ctx, f.Ceph)
	if err := cmp.Or(err1, err2, err3, err4); err != nil && !ceph.NotFound(err) {
		return err.Error()
	}
	var users, shown []string
	for _, e := range entities {
		if name, ok := strings.CutPrefix(e.Name, "client.nfs"); ok {
			users = append(users, name)
		}
	}
	for _, e := range exports {
		shown = append(shown, fmt.Sprint(e.Pseudo, ":", e.ID, ":", e.Access, e.Clients))
	}
	slices.Sort(shown)
	return fmt.Sprintf("members=%v users=%v objects=%v exports=%v", slices.Sorted(maps.Keys(members)), users, objects, shown)
}

// cephHas expects all words in the layout.
func cephHas(words ...string) kittest.Act { return childtest.Shows(layout, words...) }

func ready(n *nfs) kittest.Act { return childtest.Expect(n, "Ready", kit.ReasonSucceeded) }

// has expects all words in the printed form of a stored object.
func has(obj kit.Object, words ...string) kittest.Act {
	return childtest.Shows(func(ctx context.Context, f *fixture) string {
		stored := obj.DeepCopyObject().(kit.Object)
		return fmt.Sprint(f.Client.Get(ctx, client.ObjectKeyFromObject(obj), stored), stored)
	}, words...)
}

func scenario(list ...kittest.Act) kittest.Scenario {
	return kittest.Scenario{World: newWorld, Acts: list, Settle: 200 * time.Millisecond}
}

// play runs the acts once, without crashes.
func play(t *testing.T, list ...kittest.Act) {
	t.Helper()
	if _, err := kittest.Play(t, scenario(list...), 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}
