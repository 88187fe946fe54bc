package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// These tests check the way back: Rook must be able to take over what Castellan leaves.

// selectors has the keys of Rook's selector for each app. Rook cannot update a Deployment with others.
var selectors = map[string]string{
	"mon":            "app ceph_daemon_id mon mon_cluster rook_cluster",
	"mgr":            "app ceph_daemon_id instance mgr rook_cluster",
	"osd":            "app ceph-osd-id rook_cluster",
	"mds":            "app ceph_daemon_id mds rook_cluster rook_file_system",
	"rgw":            "app ceph_daemon_id rgw rook_cluster rook_object_store",
	"nfs":            "app ceph_daemon_id ceph_nfs instance nfs rook_cluster",
	"exporter":       "app kubernetes.io/hostname node_name",
	"crashcollector": "app kubernetes.io/hostname node_name",
}

// keys returns the sorted keys of a map, separated by spaces.
func keys[V any](m map[string]V) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }

// expectRookCanRead checks the table "What Rook needs" of the guide, parsing each value as Rook does.
func (f *fixture) expectRookCanRead() {
	f.T.Helper()
	cl := f.get(cluster())
	protected := []string{"ceph.rook.io/disaster-protection"}
	identity := f.get(&corev1.Secret{ObjectMeta: meta("rook-ceph-mon")})
	mons := f.get(configMap("rook-ceph-mon-endpoints"))
	f.equal("identity", []any{"ceph-secret ceph-username fsid mon-secret", protected, f.ceph.FSID()}, []any{keys(identity.Data), identity.Finalizers, string(identity.Data["fsid"])})
	f.equal("mon endpoints", []any{protected, "2"}, []any{mons.Finalizers, mons.Data["maxMonId"]})

	var mapping struct {
		Node map[string]struct{ Hostname string }
	}
	f.check(json.Unmarshal([]byte(mons.Data["mapping"]), &mapping))
	for pair := range strings.SplitSeq(mons.Data["data"], ",") {
		id, addr, _ := strings.Cut(pair, "=")
		f.equal("address of mon "+id, f.get(&corev1.Service{ObjectMeta: meta("rook-ceph-mon-" + id)}).Spec.ClusterIP+":6789", addr)
		f.equal("node of mon "+id, f.get(daemon("mon-" + id)).Spec.Template.Spec.NodeSelector[corev1.LabelHostname], mapping.Node[id].Hostname)
	}

	for _, d := range f.list(&appsv1.Deployment{}) {
		if want, ok := selectors[strings.TrimPrefix(d.Labels["app"], "rook-ceph-")]; ok {
			f.equal("selector of "+d.Name, want, keys(d.Spec.Selector.MatchLabels))
			f.equal(d.Name+" is controlled by its resource", "ceph.rook.io/v1", ptr.Deref(metav1.GetControllerOf(d), metav1.OwnerReference{}).APIVersion)
		}
	}

	for _, o := range must(osd.New(f.ceph).Dump(f.T.Context())).OSDs {
		f.expectOSDRecord(o)
	}

	// Rook derives the user from the status, and deletes the others.
	for _, user := range []string{"csi-rbd-node", "csi-rbd-provisioner", "csi-cephfs-node", "csi-cephfs-provisioner"} {
		id := fmt.Sprintf("%s.%d", user, cl.Status.Cephx.CSI.KeyGeneration)
		f.equal(user, map[string][]byte{"userID": []byte(id), "userKey": []byte(f.ceph.Key("client." + id))}, f.get(&corev1.Secret{ObjectMeta: meta("rook-" + user)}).Data)
	}

	f.get(&csiv1.ClientProfile{ObjectMeta: meta(ns)})
}

// expectOSDRecord checks the environment, arguments, labels and annotation of an OSD's Deployment, from which Rook learns about the
// OSD.
func (f *fixture) expectOSDRecord(o osd.OSD) {
	f.T.Helper()
	d := f.get(daemon(fmt.Sprint("osd-", o.ID)))
	pod := d.Spec.Template.Spec
	env := map[string]string{}
	for _, e := range pod.Containers[0].Env {
		env[e.Name] = e.Value
	}

	node := pod.NodeSelector[corev1.LabelHostname]
	f.equal("environment of "+d.Name, []string{o.UUID, node, d.Labels["device-class"]}, []string{env["ROOK_OSD_UUID"], env["ROOK_NODE_NAME"], env["ROOK_OSD_DEVICE_CLASS"]})
	if env["ROOK_CV_MODE"] == "raw" {
		f.equal("disk of "+d.Name, fmt.Sprintf("osd.%d %s", o.ID, o.UUID), f.Sim.OSDsByDisk()[node+strings.TrimPrefix(env["ROOK_BLOCK_PATH"], "/dev")])
	} else if env["ROOK_CV_MODE"] != "lvm" || env["ROOK_BLOCK_PATH"] == "" || env["ROOK_METADATA_DEVICE"] == "" {
		f.T.Errorf("%s has the environment %v, want LVM mode with a block path and a metadata device", d.Name, env)
	}

	hasLocation := slices.Contains(pod.Containers[0].Args, "--crush-location=root=default host="+node)
	hasLabels := d.Labels["osd-store"] == "bluestore" && d.Labels["device-type"] != "" && d.Labels["encrypted"] == "false"
	if !hasLocation || !hasLabels {
		f.T.Errorf("%s: arguments %v, labels %v; want --crush-location, and the labels osd-store, device-type and encrypted", d.Name, pod.Containers[0].Args, d.Labels)
	}

	var key cephv1.CephxStatus
	f.check(json.Unmarshal([]byte(d.Spec.Template.Annotations["cephx-status"]), &key))
	f.equal("key of "+d.Name, "1 20.2.4-0", fmt.Sprint(key.KeyGeneration, " ", key.KeyCephVersion))
}

// What Castellan creates from the same specs has the names and selectors that Rook gives it.
func TestRookCanReadANewCluster(t *testing.T) {
	testlevel.Slow(t)
	byRook := withEveryKind(t)
	f := newFixture(t)

	// Castellan builds a second cluster from the specs of Rook's.
	f.Sim.AddDisk("node3", "nvme0n1")
	f.Cluster.Spec.Storage.Nodes[2].Config = map[string]string{"metadataDevice": "nvme0n1"}
	f.check(f.Client.Create(t.Context(), f.Cluster))
	f.reconcile()
	f.Pool("gateways", "rbd")
	for _, kind := range child.Kinds() {
		for _, obj := range byRook.list(kind) {
			obj.SetResourceVersion("")
			obj.SetManagedFields(nil)
			f.check(f.Client.Create(t.Context(), obj))
		}
	}

	f.reconcile()

	f.expectRookCanRead()
	for _, kind := range []kit.Object{&appsv1.Deployment{}, &corev1.Secret{}, &corev1.Service{}, &csiv1.ClientProfile{}} {
		for _, want := range byRook.list(kind) {
			d, isDeployment := want.(*appsv1.Deployment)
			notADaemon := isDeployment && d.Labels["rook_cluster"] == ""
			hashedName := isDeployment && d.Labels["node_name"] == "node1" // node1 stands for a node with a long name
			ofBucketClaim := want.GetLabels()["bucket-provisioner"] != ""
			if notADaemon || hashedName || ofBucketClaim {
				continue
			}
			if want.GetName() == "cluster-peer-token-rook-ceph" {
				continue // Castellan creates it with the first mirrored pool, and Rook at every reconcile
			}
			got := must(kube.NewLike(nil, kind))
			if err := f.Client.Get(t.Context(), kit.Key{Namespace: ns, Name: want.GetName()}, got); err != nil {
				t.Error(err)
			} else if isDeployment {
				f.equal("selector of "+d.Name, d.Spec.Selector, got.(*appsv1.Deployment).Spec.Selector)
			}
		}
	}
}

// osd.0 is labeled as an OSD of a device set that the spec does not have. An edit for all OSDs must leave its Deployment, its PVC
// and its key as they are.
func TestUnknownOSDOnPVCIsNotTouched(t *testing.T) {
	f := newFixture(t)
	f.Core("sdb")
	d := daemon("osd-0")
	pvc := &corev1.PersistentVolumeClaim{ObjectMeta: meta("set-0")}
	key := &corev1.Secret{ObjectMeta: meta("rook-ceph-osd-encryption-key-set-0")}
	pvc.Labels = map[string]string{"ceph.rook.io/DeviceSet": "set", "ceph.rook.io/setIndex": "0", "ceph.rook.io/DeviceSetPVCId": "set-0"}
	f.check(f.Client.Create(t.Context(), pvc))
	f.check(f.Client.Create(t.Context(), key))
	f.patch(d, `metadata: {labels: {ceph.rook.io/pvc: set-0, ceph.rook.io/DeviceSet: set}}`)

	f.patch(cluster(), `spec: {resources: {osd: {limits: {memory: 6Gi}}}}`)
	f.reconcile()

	anchored := f.get(daemon("osd-0")) // it only gains an owner
	f.equal(d.Name, []any{d.Labels, d.Annotations, d.Spec}, []any{anchored.Labels, anchored.Annotations, anchored.Spec})
	for _, obj := range []kit.Object{pvc, key} {
		f.equal("version of "+kit.Name(obj), obj.GetResourceVersion(), f.get(obj).GetResourceVersion())
	}
}
