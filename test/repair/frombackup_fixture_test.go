package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// lostCluster is a Kubernetes cluster with only the operator, and the nodes new0 and new1. As old0 and old1 they had the mons a
// and b, of which b is newer, and the OSDs 0 and 1. Node new1 also has the replaced disk of osd.2.
type lostCluster struct {
	*world
	// archive and options are the arguments of the restore. archive is nil for a restore without a backup.
	archive *backup.Archive
	options plan.Options
	// found is what the survey finds, by the name of a node or of a mon's PVC.
	found map[string]*wire.Survey
	// surveyPods are kept apart from the API server, so that they run at once and do not count as writes.
	surveyPods []corev1.Pod
	// volumes is what the CSI drivers have recorded in Ceph.
	volumes []provisioned.Volume
}

// withoutKubernetes returns a lostCluster with a backup, and the options of a confirmed restore.
func withoutKubernetes(t *testing.T) *lostCluster {
	lost := &lostCluster{world: newWorld(t), found: map[string]*wire.Survey{}, options: plan.Options{Confirm: "yes-really-restore"}}
	lost.plugin.Client = lost
	lost.plugin.Exec = lost.exec
	admin := auth.Entity{Name: lost.id.User, Key: lost.id.Key, Caps: auth.Caps{"mon": "allow *"}}
	lost.archive = &backup.Archive{
		Created: time.Now(), FSID: lost.id.FSID, Namespace: ns, Cluster: "c", OperatorNamespace: ns, Auth: admin.Keyring().Reveal(),
		OSDMap: osd.Map{Epoch: 5, OSDs: []osd.OSD{{ID: 0, UpFrom: 1}, {ID: 1, UpFrom: 1}}}, OSDHosts: map[string]string{"u0": "old0", "u1": "old1"},
	}

	// The old cluster has a pool with 2 replicas, a Secret that the pool owns, and the PVC data with its volume old.
	lost.patch(lost.get[cephv1.CephCluster]("c"), `{"spec":{"dataDirHostPath":"/d","network":{"provider":"host"},"storage":{"nodes":[{"name":"old0"}]}}}`)
	pool := &cephv1.CephBlockPool{ObjectMeta: named("pool"), Status: cephv1.CephBlockPoolStatus{PoolID: 3}}
	pool.Spec.Replicated.Size = 2
	pool.Finalizers = []string{"cephblockpool.ceph.rook.io"}
	lost.add(pool)
	owned := &corev1.Secret{ObjectMeta: named("owned")}
	owned.OwnerReferences = []metav1.OwnerReference{names.Owner(pool, cephv1.SchemeGroupVersion.WithKind("CephBlockPool")), {Name: "anchor", UID: "gone"}}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "old"}}
	lost.add(claim)
	volume := pv(uuid, nil)
	volume.Name = "old"
	volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: ns, Name: "data", UID: claim.UID}
	lost.add(owned, volume)

	// Everything but the operator is lost. The backup has all of it except Deployments and pods.
	for _, o := range lost.store.All() {
		if strings.HasPrefix(o.GetName(), plugin.OperatorName) {
			continue
		}
		if o.GetKind() != "Deployment" && o.GetKind() != "Pod" {
			lost.archive.Objects = append(lost.archive.Objects, o.DeepCopy())
		}
		lost.patch(o, `{"metadata":{"finalizers":null}}`)
		lost.must(lost.Client.Delete(t.Context(), o.DeepCopy()))
	}

	// The nodes come back under new names.
	for i := range 2 {
		name := fmt.Sprint("new", i)
		lost.add(&corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}, Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: fmt.Sprint("127.0.1.", i+1)}},
		}})
		lost.found[name] = &wire.Survey{
			Stores: []wire.FoundStore{{ID: endpoints.ID(i), FSID: lost.id.FSID, Members: []string{"a", "b"}, Epoch: 9, Version: uint64(i)}},
			OSDs:   []wire.OSD{{ID: i, UUID: fmt.Sprint("u", i), Mode: "raw"}},
		}
	}
	lost.found["new1"].OSDs = append(lost.found["new1"].OSDs, wire.OSD{ID: 2, UUID: "replaced", Mode: "raw"})

	// This is what Ceph answers once mon b runs. The pool has got a third replica since the backup, and osd.2 another disk.
	lost.answers = map[string]string{
		"quorum_status":  `{"quorum":[0],"quorum_names":["b"],"monmap":{"epoch":1,"fsid":"x","mons":[{"name":"b"}]}}`,
		"osd dump":       `{"epoch":99,"fsid":"x","pools":[{"pool":3,"pool_name":"pool","size":3}],"osds":[{"osd":0,"uuid":"u0","up":1,"up_from":99},{"osd":1,"uuid":"u1","up":1,"up_from":99},{"osd":2,"uuid":"u2"}]}`,
		"osdmap":         `{"osds":[{"osd":0,"uuid":"u0","up":1},{"osd":1,"uuid":"u1","up":1}]}`,
		"osd tree":       `{"nodes":[{"id":-2,"name":"old0","type":"host","children":[0]},{"id":-3,"name":"old1","type":"host","children":[1,2]}]}`,
		"osd crush dump": `{"types":[{"name":"osd"}],"devices":[],"buckets":[],"rules":[]}`, "config dump": `[]`,
		"osd pool ls": `[]`, "fs dump": `{"epoch":1,"filesystems":[]}`,
	}
	return lost
}

func (lost *lostCluster) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	pod, ok := o.(*corev1.Pod)
	if !ok {
		return lost.world.Create(ctx, o, opts...)
	}
	lost.mu.Lock()
	defer lost.mu.Unlock()
	pod.Status.Phase = corev1.PodRunning
	pod.Spec.NodeName = cmp.Or(pod.Spec.NodeName, "new0")
	lost.surveyPods = append(lost.surveyPods, *pod)
	return nil
}

func (lost *lostCluster) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	if o.GetLabels()["app"] != "castellan-survey" {
		return lost.world.Delete(ctx, o, opts...)
	}
	lost.mu.Lock()
	defer lost.mu.Unlock()
	lost.surveyPods = nil
	return nil
}

func (lost *lostCluster) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if pods, ok := list.(*corev1.PodList); ok && strings.Contains(fmt.Sprint(opts), "castellan-survey") {
		pods.Items = append(pods.Items, lost.surveyPods...)
		return nil
	}
	return lost.world.List(ctx, list, opts...)
}

func (lost *lostCluster) Apply(ctx context.Context, o runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
	return lost.write(func() error { return lost.Client.Apply(ctx, o, opts...) })
}

func (lost *lostCluster) exec(ctx context.Context, pod *corev1.Pod, container string, command []string, s plugin.Streams) error {
	switch {
	case command[1] == "plugin" && command[2] == "connect":
		remote.Server{Ceph: lost.logIn}.Serve(ctx, s.In, s.Out)
		return nil
	case command[1] == "survey" && pod.Spec.Volumes[0].PersistentVolumeClaim != nil:
		return json.NewEncoder(s.Out).Encode(lost.found[pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName])
	case command[1] == "survey":
		return json.NewEncoder(s.Out).Encode(lost.found[pod.Spec.NodeName])
	case command[1] == "mon-store" && command[2] == "commit":
		// A later survey finds that the committed store has only its own mon in the monmap.
		for _, found := range lost.found {
			for i, store := range found.Stores {
				if store.ID == pod.Labels["ceph_daemon_id"] {
					found.Stores[i].Members = []string{store.ID}
				}
			}
		}
		_, _ = io.WriteString(s.Out, `""`)
		return lost.change("commit")
	}
	return lost.world.exec(ctx, pod, container, command, s)
}

// logIn fails while the Secret has another key than the mon, whose pod is ready all the same.
func (lost *lostCluster) logIn(context.Context, string) (ceph.Commander, error) {
	if id, _ := identity.Parse(lost.world.get[corev1.Secret](identity.Secret).Data); !id.Key.Equal(lost.id.Key) {
		lost.patch(lost.get[corev1.Pod]("rook-ceph-mon-b-x"), `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`)
		return nil, errors.New("authentication failed")
	}
	return ceph.Func(lost.ceph), nil
}

// restore is the command `restore`.
func (lost *lostCluster) restore(*world) (plugin.Outcome, error) {
	env := lost.plugin.RecoveryEnv(target)
	env.Volumes = func(context.Context, string, provisioned.Query) ([]provisioned.Volume, error) {
		return lost.volumes, nil
	}
	return restore.Run(lost.t.Context(), env, lost.archive, lost.options)
}

func (lost *lostCluster) loseStores() {
	lost.found["new0"].Stores, lost.found["new1"].Stores = nil, nil
}

// checkHarmless fails if the operator or a provisioner would do harm in the present state: start an empty cluster, run before the
// hosts are renamed, drop a replica of the pool, or give the PVC an empty volume.
func (lost *lostCluster) checkHarmless() {
	if lost.get[cephv1.CephCluster]("c") != nil {
		if list := lost.get[corev1.ConfigMap](endpoints.ConfigMap); lost.get[corev1.Secret](identity.Secret) == nil || list == nil || list.Data[endpoints.JoinedKey] == "" {
			lost.t.Error("the CephCluster lacks its identity")
		}
		if !lost.repairing() && !strings.Contains(fmt.Sprint(lost.changes), "rename-bucket") {
			lost.t.Error("the operator is not paused")
		}
		if !lost.repairing() && lost.get[cephv1.CephBlockPool]("pool").Spec.Replicated.Size != 3 {
			lost.t.Error("the operator would take a replica from the pool, which has 3")
		}
	}
	if lost.get[corev1.PersistentVolumeClaim]("data") != nil {
		lost.must(lost.Get(lost.t.Context(), client.ObjectKey{Name: "old"}, &corev1.PersistentVolume{}))
	}
}

// checkOSDsHandedOver fails unless the operator can start the OSDs, and has none of their Deployments to keep.
func (lost *lostCluster) checkOSDsHandedOver() {
	lost.t.Helper()
	lost.contains(lost.deployments(), "!osd")
	for id, node := range []string{"new0", "new1"} {
		found, err := reports.Records(lost.get[corev1.ConfigMap](osdspec.StatusMap(node)))
		if err != nil || len(found) == 0 || found[0].ID != id {
			lost.t.Errorf("the report of %s has %v, %v; want osd.%d", node, found, err, id)
		}
		lost.contains(lost.changes, fmt.Sprintf(`"ids":["%d"],"prefix":"osd down"`, id))
	}
}
