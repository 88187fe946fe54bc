package repair

import (
	"crypto/rand"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// A restore is killed after each write and run again. It starts from the store of mon b or, with all stores lost, rebuilds mon c.
func TestRestoreResumes(t *testing.T) {
	for mon, address := range map[string]string{"b": "127.0.1.2", "c": "127.0.1.1"} {
		var lost *lostCluster
		interrupted(t, func(t *testing.T) *world {
			lost = withoutKubernetes(t)
			if mon == "c" {
				lost.loseStores()
				lost.options = plan.Options{Rebuild: true, Confirm: "yes-really-rebuild"}
			}
			return lost.world
		}, func(w *world) (plugin.Outcome, error) { return lost.restore(w) }, func(w *world) {
			lost.checkHarmless()
			if w.get[cephv1.CephCluster]("c") == nil || w.repairing() || lost.claimsAreHeld() {
				w.succeeds(lost.restore)
			}

			// Each Deployment is described as "NAME=REPLICAS", its node, and "true" if it is still paused.
			var running []string
			var list appsv1.DeploymentList
			w.must(w.List(t.Context(), &list))
			for _, d := range list.Items {
				running = append(running, fmt.Sprint(d.Name, "=", *d.Spec.Replicas, d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], d.Labels[names.DoNotReconcileLabel], ";"))
			}
			w.contains(running, "mon-"+mon+"=1new", "!osd-2", "!mon-a", "!maintenance", "!true")
			if lost.options.Rebuild {
				w.contains(running, "osd-0=1new0;", "osd-1=1new1;")
			} else {
				lost.checkOSDsHandedOver()
			}

			// The mon has its node's new address, and the CRUSH host its new name.
			w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, "data:"+mon+"="+address+":6789 ", "joinedMons:"+mon+" ")
			w.contains(w.rebuilt.Addrs, address)
			w.contains(w.changes, `"dstname":"new0"`, `"srcname":"old0"`)

			// The CephCluster has no annotations left and names the new node. The statuses and the owner reference are restored.
			c, pool := w.get[cephv1.CephCluster]("c"), w.get[cephv1.CephBlockPool]("pool")
			w.contains(fmt.Sprint(c.Annotations, c.Spec.Storage.Nodes[0].Name, " ", c.Status.CephStatus.FSID, " ", pool.Status.PoolID), "map[]new0 "+w.id.FSID+" 3")
			if owners := w.get[corev1.Secret]("owned").OwnerReferences; len(owners) != 1 || owners[0].UID != pool.UID {
				t.Errorf("the Secret's owners are %v, want only the restored pool", owners)
			}
		})
	}
}

func TestRestoreGivesAPendingPVCItsVolume(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.add(&corev1.PersistentVolumeClaim{ObjectMeta: named("data")})
	lost.succeeds(lost.restore)
	lost.contains(lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName, "old")
}

// A GitOps tool has applied the CephCluster. The operator has started no cluster for it, because of the stores on the nodes.
func TestRestoreTakesOverAWaitingCephCluster(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.add(&cephv1.CephCluster{ObjectMeta: named("c")})
	lost.succeeds(lost.restore)
	lost.checkHarmless()
}

func TestRestoreAfterKeyRotation(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.id.Key, _ = identity.NewKey(rand.Reader, identity.AES, time.Now())
	lost.answers["store of b"] = adminEntry(lost.id.Key)
	lost.contains(lost.succeeds(lost.restore), "keys were rotated")
}

// The store of mon b is on a PVC. The first run finds nothing there and fails. The second finds the store, and starts from it.
func TestRestoreFromAMonOnAPVC(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.archive.Objects = append(lost.archive.Objects, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": map[string]any{"namespace": ns, "name": "rook-ceph-mon-b"}, "spec": map[string]any{"volumeName": "v"},
	}})
	stores := lost.found["new1"].Stores
	lost.found["new1"].Stores = nil
	_, err := lost.restore(lost.world)
	lost.contains(err, "the stores of the mons b were not found", "run `restore` again")

	lost.found["rook-ceph-mon-b"] = &wire.Survey{Stores: stores}
	lost.succeeds(lost.restore)
	lost.contains(lost.get[appsv1.Deployment]("rook-ceph-mon-b").Spec.Template.String(), "ClaimName:rook-ceph-mon-b")
}

func TestRestoreSparesAClusterThatAppearsDuringThePrompt(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.options.Confirm = ""
	lost.plugin.Interactive = true

	// When the prompt appears, a CephCluster is applied, and only then does the user answer.
	answer, typed := io.Pipe()
	lost.plugin.In = answer
	lost.plugin.Out = writerFunc(sync.OnceFunc(func() {
		lost.add(&cephv1.CephCluster{ObjectMeta: named("c")})
		go func() { _, _ = io.WriteString(typed, "yes-really-restore\n") }()
	}))
	_, err := lost.restore(lost.world)
	lost.contains(fmt.Sprint(err, lost.repairing()), "has just written it", "false")
}

// writerFunc is called for each write.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// Each key is a part of the refusal that its change causes. A refused restore writes nothing, and leaves no survey pod.
func TestRestoreRefuses(t *testing.T) {
	for want, change := range map[string]func(*lostCluster){
		"confirm it with --confirm yes-really-restore": func(lost *lostCluster) { lost.options.Confirm = "" },
		"expected yes-really-rebuild":                  func(lost *lostCluster) { lost.loseStores(); lost.options.Rebuild = true },
		"add --rebuild-mons":                           func(lost *lostCluster) { lost.loseStores() },
		"is of another cluster":                        func(lost *lostCluster) { lost.found = nil },
		"mon a on new0 is running":                     func(lost *lostCluster) { lost.found["new0"].Stores[0].InUse = true },
		"is no OSD on a disk":                          func(lost *lostCluster) { lost.found["new0"].OSDs[0].UUID = "../.." },
		"a restore never replaces one": func(lost *lostCluster) {
			lost.add(&cephv1.CephCluster{ObjectMeta: named("c")}, &corev1.Secret{ObjectMeta: named(identity.Secret), Data: lost.id.Data()})
		},
		"applies only to a restore without a backup":  func(lost *lostCluster) { lost.options.FSID = lost.id.FSID },
		"not ready, and may have disks or mons: late": func(lost *lostCluster) { lost.add(&corev1.Node{Name: "late"}) },
		"--node: no ready node":                       func(lost *lostCluster) { lost.options.Nodes = map[string]string{"old0": "typo"} },
		"add -n tenant":                               func(lost *lostCluster) { lost.archive.Namespace = "tenant" },
		"need it in other":                            func(lost *lostCluster) { lost.archive.OperatorNamespace = "other" },
		"damaged":                                     func(lost *lostCluster) { lost.archive.FSID = "other" },
		"must create persistentvolumes":               func(lost *lostCluster) { lost.denied = "persistentvolumes" },
		"belongs to another Ceph cluster":             func(lost *lostCluster) { lost.add(&corev1.Secret{ObjectMeta: named(identity.Secret)}) },
		"not written by Castellan": func(lost *lostCluster) {
			lost.archive.Objects = append(lost.archive.Objects, &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "PersistentVolume"}})
		},
	} {
		lost := withoutKubernetes(t)
		change(lost)
		lost.refuses(want, lost.restore)
		if len(lost.surveyPods) > 0 {
			t.Errorf("%s: survey pods are left, want none", want)
		}
	}
}

// An unfinished restore refuses `mons cancel`, `mons rebuild`, and a restore from another backup.
func TestUnfinishedRestoreExcludesOthers(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.writesLeft = 6 // enough to create the CephCluster
	_, _ = lost.restore(lost.world)
	lost.writesLeft = unlimitedWrites
	lost.refuses("a restore is unfinished", abort)
	lost.refuses("a restore is unfinished", rebuild)
	lost.archive.Created = lost.archive.Created.Add(time.Hour)
	lost.refuses("pass that file to `restore`", lost.restore)
}
