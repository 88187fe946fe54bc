package repair

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// lost is a Kubernetes cluster with only the operator, and the nodes new0 and new1. As old0 and old1 they had the mons a
// and b, of which b is newer, and the OSDs 0 and 1. Node new1 also has the replaced disk of osd.2.
type lost struct {
	*world
	archive *backup.Archive
	options plan.Options
	// found is what each node answers. Its survey pod is ready at once, and no write to it counts.
	found  map[string]*wire.Survey
	survey []corev1.Pod
	// volumes is what the CSI drivers have recorded in Ceph.
	volumes []provisioned.Volume
}

func withoutKubernetes(t *testing.T) *lost {
	l := &lost{world: newWorld(t), found: map[string]*wire.Survey{}, options: plan.Options{Confirm: "yes-really-restore"}}
	l.p.Client, l.p.Exec = l, l.exec
	admin := auth.Entity{Name: l.id.User, Key: l.id.Key, Caps: auth.Caps{"mon": "allow *"}}
	l.archive = &backup.Archive{
		Created: time.Now(), FSID: l.id.FSID, Namespace: ns, Cluster: "c", OperatorNamespace: ns, Auth: admin.Keyring().Reveal(),
		OSDMap: osd.Map{Epoch: 5, OSDs: []osd.OSD{{ID: 0, UpFrom: 1}, {ID: 1, UpFrom: 1}}}, OSDHosts: map[string]string{"u0": "old0", "u1": "old1"},
	}
	l.patch(get[cephv1.CephCluster](l.world, "c"), `{"spec":{"dataDirHostPath":"/d","network":{"provider":"host"},"storage":{"nodes":[{"name":"old0"}]}}}`)
	pool := &cephv1.CephBlockPool{ObjectMeta: named("pool"), Status: cephv1.CephBlockPoolStatus{PoolID: 3}}
	pool.Spec.Replicated.Size = 2
	pool.Finalizers = []string{"cephblockpool.ceph.rook.io"}
	l.add(pool)
	owned := &corev1.Secret{ObjectMeta: named("owned")}
	owned.OwnerReferences = []metav1.OwnerReference{names.Owner(pool, cephv1.SchemeGroupVersion.WithKind("CephBlockPool")), {Name: "anchor", UID: "gone"}}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "old"}}
	l.add(claim)
	volume := pv(uuid, nil)
	volume.Name, volume.Spec.ClaimRef = "old", &corev1.ObjectReference{Namespace: ns, Name: "data", UID: claim.UID}
	l.add(owned, volume)
	for _, o := range l.store.All() {
		if strings.HasPrefix(o.GetName(), plugin.OperatorName) {
			continue
		}
		if o.GetKind() != "Deployment" && o.GetKind() != "Pod" {
			l.archive.Objects = append(l.archive.Objects, o.DeepCopy())
		}
		l.patch(o, `{"metadata":{"finalizers":null}}`)
		l.must(l.Client.Delete(t.Context(), o.DeepCopy()))
	}
	for i := range 2 {
		name := fmt.Sprint("new", i)
		l.add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}, Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: fmt.Sprint("127.0.1.", i+1)}},
		}})
		l.found[name] = &wire.Survey{
			Stores: []wire.FoundStore{{ID: endpoints.ID(i), FSID: l.id.FSID, Members: []string{"a", "b"}, Epoch: 9, Version: uint64(i)}},
			OSDs:   []wire.OSD{{ID: i, UUID: fmt.Sprint("u", i), Mode: "raw"}},
		}
	}
	l.found["new1"].OSDs = append(l.found["new1"].OSDs, wire.OSD{ID: 2, UUID: "replaced", Mode: "raw"})
	l.answers = map[string]string{
		"quorum_status":  `{"quorum":[0],"quorum_names":["b"],"monmap":{"epoch":1,"fsid":"x","mons":[{"name":"b"}]}}`,
		"osd dump":       `{"epoch":99,"fsid":"x","pools":[{"pool":3,"pool_name":"pool","size":3}],"osds":[{"osd":0,"uuid":"u0","up":1,"up_from":99},{"osd":1,"uuid":"u1","up":1,"up_from":99},{"osd":2,"uuid":"u2"}]}`,
		"osdmap":         `{"osds":[{"osd":0,"uuid":"u0","up":1},{"osd":1,"uuid":"u1","up":1}]}`,
		"osd tree":       `{"nodes":[{"id":-2,"name":"old0","type":"host","children":[0]},{"id":-3,"name":"old1","type":"host","children":[1,2]}]}`,
		"osd crush dump": `{"types":[{"name":"osd"}],"devices":[],"buckets":[],"rules":[]}`, "config dump": `[]`,
		"osd pool ls": `[]`, "fs dump": `{"epoch":1,"filesystems":[]}`,
	}
	return l
}

func (l *lost) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	pod, ok := o.(*corev1.Pod)
	if !ok {
		return l.world.Create(ctx, o, opts...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	pod.Status.Phase, pod.Spec.NodeName = corev1.PodRunning, cmp.Or(pod.Spec.NodeName, "new0")
	l.survey = append(l.survey, *pod)
	return nil
}

func (l *lost) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	if o.GetLabels()["app"] != "castellan-survey" {
		return l.world.Delete(ctx, o, opts...)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.survey = nil
	return nil
}

func (l *lost) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if pods, ok := list.(*corev1.PodList); ok && strings.Contains(fmt.Sprint(opts), "castellan-survey") {
		pods.Items = append(pods.Items, l.survey...)
		return nil
	}
	return l.world.List(ctx, list, opts...)
}

func (l *lost) Apply(ctx context.Context, o runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
	return l.write(func() error { return l.Client.Apply(ctx, o, opts...) })
}

func (l *lost) exec(ctx context.Context, pod *corev1.Pod, container string, command []string, s plugin.Streams) error {
	switch {
	case command[1] == "plugin" && command[2] == "connect":
		remote.Server{Ceph: l.logIn}.Serve(ctx, s.In, s.Out)
		return nil
	case command[1] == "survey" && pod.Spec.Volumes[0].PersistentVolumeClaim != nil:
		return json.NewEncoder(s.Out).Encode(l.found[pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName])
	case command[1] == "survey":
		return json.NewEncoder(s.Out).Encode(l.found[pod.Spec.NodeName])
	case command[1] == "mon-store" && command[2] == "commit":
		for _, found := range l.found {
			for i, store := range found.Stores {
				if store.ID == pod.Labels["ceph_daemon_id"] {
					found.Stores[i].Members = []string{store.ID}
				}
			}
		}
		_, _ = io.WriteString(s.Out, `""`)
		return l.change("commit")
	}
	return l.world.exec(ctx, pod, container, command, s)
}

// logIn fails while the Secret has another key than the mon, whose pod is ready all the same.
func (l *lost) logIn(context.Context, string) (ceph.Commander, error) {
	if id, _ := identity.Parse(get[corev1.Secret](l.world, identity.Secret).Data); !id.Key.Equal(l.id.Key) {
		l.patch(get[corev1.Pod](l.world, "rook-ceph-mon-b-x"), `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`)
		return nil, errors.New("authentication failed")
	}
	return ceph.Func(l.ceph), nil
}

func (l *lost) restore(*world) (plugin.Outcome, error) {
	env := l.p.RecoveryEnv(target)
	env.Volumes = func(context.Context, string, provisioned.Query) ([]provisioned.Volume, error) { return l.volumes, nil }
	return restore.Run(l.t.Context(), env, l.archive, l.options)
}

func (l *lost) loseStores() {
	l.found["new0"].Stores, l.found["new1"].Stores = nil, nil
}

// checkHarmless fails if the operator or a provisioner would now create something empty.
func (l *lost) checkHarmless() {
	if get[cephv1.CephCluster](l.world, "c") != nil {
		if list := get[corev1.ConfigMap](l.world, endpoints.ConfigMap); get[corev1.Secret](l.world, identity.Secret) == nil || list == nil || list.Data[endpoints.JoinedKey] == "" {
			l.t.Error("the CephCluster lacks its identity")
		}
		if !l.repairing() && !strings.Contains(fmt.Sprint(l.changes), "rename-bucket") {
			l.t.Error("the operator is not paused")
		}
		if !l.repairing() && get[cephv1.CephBlockPool](l.world, "pool").Spec.Replicated.Size != 3 {
			l.t.Error("the operator would take a replica from the pool, which has 3")
		}
	}
	if get[corev1.PersistentVolumeClaim](l.world, "data") != nil {
		l.must(l.Get(l.t.Context(), client.ObjectKey{Name: "old"}, &corev1.PersistentVolume{}))
	}
}

// checkOSDsHandedOver fails unless the operator can start the OSDs, and has none of their Deployments to keep.
func (l *lost) checkOSDsHandedOver() {
	l.t.Helper()
	l.contains(l.deployments(), "!osd")
	for id, node := range []string{"new0", "new1"} {
		found, err := reports.Records(get[corev1.ConfigMap](l.world, osdspec.StatusMap(node)))
		if err != nil || len(found) == 0 || found[0].ID != id {
			l.t.Errorf("the report of %s has %v, %v; want osd.%d", node, found, err, id)
		}
		l.contains(l.changes, fmt.Sprintf(`"ids":["%d"],"prefix":"osd down"`, id))
	}
}

func TestRestoreResumes(t *testing.T) {
	for mon, address := range map[string]string{"b": "127.0.1.2", "c": "127.0.1.1"} {
		var l *lost
		interrupted(t, func(t *testing.T) *world {
			if l = withoutKubernetes(t); mon == "c" {
				l.loseStores()
				l.options = plan.Options{Rebuild: true, Confirm: "yes-really-rebuild"}
			}
			return l.world
		}, func(w *world) (plugin.Outcome, error) { return l.restore(w) }, func(w *world) {
			if l.checkHarmless(); get[cephv1.CephCluster](w, "c") == nil || w.repairing() || l.claimsAreHeld() {
				w.succeeds(l.restore)
			}
			var running []string
			var list appsv1.DeploymentList
			w.must(w.List(t.Context(), &list))
			for _, d := range list.Items {
				running = append(running, fmt.Sprint(d.Name, "=", *d.Spec.Replicas, d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], d.Labels[names.DoNotReconcileLabel], ";"))
			}
			w.contains(running, "mon-"+mon+"=1new", "!osd-2", "!mon-a", "!maintenance", "!true")
			if l.options.Rebuild {
				w.contains(running, "osd-0=1new0;", "osd-1=1new1;")
			} else {
				l.checkOSDsHandedOver()
			}
			w.contains(get[corev1.ConfigMap](w, endpoints.ConfigMap).Data, "data:"+mon+"="+address+":6789 ", "joinedMons:"+mon+" ")
			w.contains(w.rebuilt.Addrs, address)
			w.contains(w.changes, `"dstname":"new0"`, `"srcname":"old0"`)
			c, pool := get[cephv1.CephCluster](w, "c"), get[cephv1.CephBlockPool](w, "pool")
			w.contains(fmt.Sprint(c.Annotations, c.Spec.Storage.Nodes[0].Name, " ", c.Status.CephStatus.FSID, " ", pool.Status.PoolID), "map[]new0 "+w.id.FSID+" 3")
			if owners := get[corev1.Secret](w, "owned").OwnerReferences; len(owners) != 1 || owners[0].UID != pool.UID {
				t.Errorf("the Secret's owners are %v", owners)
			}
		})
	}
}

func TestRestoreGivesAPendingPVCItsVolume(t *testing.T) {
	l := withoutKubernetes(t)
	l.add(&corev1.PersistentVolumeClaim{ObjectMeta: named("data")})
	l.succeeds(l.restore)
	l.contains(get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName, "old")
}

// The operator has not bootstrapped it, because of the stores on the nodes.
func TestRestoreTakesOverAWaitingCephCluster(t *testing.T) {
	l := withoutKubernetes(t)
	l.add(&cephv1.CephCluster{ObjectMeta: named("c")})
	l.succeeds(l.restore)
	l.checkHarmless()
}

func TestRestoreAfterKeyRotation(t *testing.T) {
	l := withoutKubernetes(t)
	l.id.Key, _ = identity.NewKey(rand.Reader, identity.AES, time.Now())
	l.answers["store of b"] = adminEntry(l.id.Key)
	l.contains(l.succeeds(l.restore), "keys were rotated")
}

func TestRestoreFromAMonOnAPVC(t *testing.T) {
	l := withoutKubernetes(t)
	l.archive.Objects = append(l.archive.Objects, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": map[string]any{"namespace": ns, "name": "rook-ceph-mon-b"}, "spec": map[string]any{"volumeName": "v"},
	}})
	stores := l.found["new1"].Stores
	l.found["new1"].Stores = nil
	_, err := l.restore(l.world)
	l.contains(err, "the stores of the mons b were not found", "run `restore` again")
	l.found["rook-ceph-mon-b"] = &wire.Survey{Stores: stores}
	l.succeeds(l.restore)
	l.contains(get[appsv1.Deployment](l.world, "rook-ceph-mon-b").Spec.Template.String(), "ClaimName:rook-ceph-mon-b")
}

func TestRestoreSparesAClusterThatAppearsDuringThePrompt(t *testing.T) {
	l := withoutKubernetes(t)
	l.options.Confirm, l.p.Interactive = "", true
	answer, typed := io.Pipe()
	l.p.In, l.p.Out = answer, writerFunc(sync.OnceFunc(func() {
		l.add(&cephv1.CephCluster{ObjectMeta: named("c")})
		go func() { _, _ = io.WriteString(typed, "yes-really-restore\n") }()
	}))
	_, err := l.restore(l.world)
	l.contains(fmt.Sprint(err, l.repairing()), "has just written it", "false")
}

// writerFunc is called for each write.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestRestoreRefuses(t *testing.T) {
	for want, change := range map[string]func(*lost){
		"confirm it with --confirm yes-really-restore": func(l *lost) { l.options.Confirm = "" },
		"expected yes-really-rebuild":                  func(l *lost) { l.loseStores(); l.options.Rebuild = true },
		"add --rebuild-mons":                           func(l *lost) { l.loseStores() },
		"is of another cluster":                        func(l *lost) { l.found = nil },
		"mon a on new0 is running":                     func(l *lost) { l.found["new0"].Stores[0].InUse = true },
		"is no OSD on a disk":                          func(l *lost) { l.found["new0"].OSDs[0].UUID = "../.." },
		"a restore never replaces one": func(l *lost) {
			l.add(&cephv1.CephCluster{ObjectMeta: named("c")}, &corev1.Secret{ObjectMeta: named(identity.Secret), Data: l.id.Data()})
		},
		"applies only to a restore without a backup":  func(l *lost) { l.options.FSID = l.id.FSID },
		"not ready, and may have disks or mons: late": func(l *lost) { l.add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "late"}}) },
		"--node: no ready node":                       func(l *lost) { l.options.Nodes = map[string]string{"old0": "typo"} },
		"add -n tenant":                               func(l *lost) { l.archive.Namespace = "tenant" },
		"need it in other":                            func(l *lost) { l.archive.OperatorNamespace = "other" },
		"damaged":                                     func(l *lost) { l.archive.FSID = "other" },
		"must create persistentvolumes":               func(l *lost) { l.denied = "persistentvolumes" },
		"belongs to another Ceph cluster":             func(l *lost) { l.add(&corev1.Secret{ObjectMeta: named(identity.Secret)}) },
		"not written by Castellan": func(l *lost) {
			l.archive.Objects = append(l.archive.Objects, &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "PersistentVolume"}})
		},
	} {
		l := withoutKubernetes(t)
		change(l)
		if l.refuses(want, l.restore); len(l.survey) > 0 {
			t.Errorf("%s: pods are left", want)
		}
	}
}

func TestUnfinishedRestoreExcludesOthers(t *testing.T) {
	l := withoutKubernetes(t)
	l.budget = 6
	_, _ = l.restore(l.world)
	l.budget = -1
	l.refuses("a restore is unfinished", abort)
	l.refuses("a restore is unfinished", rebuild)
	l.archive.Created = l.archive.Created.Add(time.Hour)
	l.refuses("pass that file to `restore`", l.restore)
}
