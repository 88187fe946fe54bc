package repair

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/plugin"
	clustercmd "github.com/castellan-storage/castellan/internal/plugin/cluster"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// mons returns `mons restore-quorum` or `mons rebuild`.
func mons(opt monrepair.Options) command {
	return onCluster(func(ctx context.Context, cluster recovery.Cluster) (plugin.Outcome, error) {
		return monrepair.Run(ctx, cluster, opt)
	})
}

var (
	restoreQuorum = mons(monrepair.Options{Mon: "a", Confirm: "yes-really-restore"})
	rebuild       = mons(monrepair.Options{Rebuild: true, Confirm: "yes-really-rebuild"})
)

// abort is `mons cancel`.
func abort(w *world) (plugin.Outcome, error) {
	return onCluster(monrepair.Abort)(w)
}

// withoutQuorum returns a world that is ready for a repair, with the answers that Ceph gives once mon a runs again. It has the
// filesystem f with the ID 7, whose data pools are d (the default) and d2. Its Secrets have the key of a CSI user and that of a
// peer cluster.
func withoutQuorum(t *testing.T) *world {
	w := newWorld(t)
	w.answers = map[string]string{
		"quorum_status": `{"quorum":[0],"quorum_names":["a"],"monmap":{"epoch":1,"fsid":"x","mons":[{"name":"a"}]}}`,
		"osd dump":      `{"epoch":99,"fsid":"x","osds":[{"osd":0,"up":1,"up_from":99},{"osd":1,"up":1,"up_from":99}]}`,
		"osd pool ls": `[{"pool_id":3,"pool_name":"m","application_metadata":{"cephfs":{"metadata":"f"}}},
			{"pool_id":5,"pool_name":"d2","application_metadata":{"cephfs":{"data":"f"}}},{"pool_id":4,"pool_name":"d","application_metadata":{"cephfs":{"data":"f"}}}]`,
		"fs dump":           `{"epoch":1,"filesystems":[]}`,
		"1.00000000 layout": strings.Repeat("\x00", 18) + "\x04" + strings.Repeat("\x00", 11), // the root directory is in pool 4
	}

	c := podspec.Cluster{Namespace: ns, Owner: names.Owner(w.get[cephv1.CephCluster]("c"), cephv1.SchemeGroupVersion.WithKind("CephCluster"))}
	peer := cephx.Secret(c, cephx.User{Entity: "client.peer", Secret: "peer"}, w.id.Key)
	peer.OwnerReferences = nil
	w.add(&cephv1.CephFilesystem{ObjectMeta: named("f")}, pv(uuid, nil), peer, cephx.Secret(c, cephx.User{Entity: "client.csi", Secret: "csi", KeyOnly: true}, w.id.Key))
	return w
}

// expectDaemons checks the replicas of all Deployments, given as sorted "NAME=REPLICAS", and that no trace of a repair is left.
func (w *world) expectDaemons(want string) {
	w.t.Helper()
	var list appsv1.DeploymentList
	var got []string
	w.must(w.List(w.t.Context(), &list))
	for _, d := range list.Items {
		got = append(got, fmt.Sprint(strings.TrimPrefix(d.Name, "rook-ceph-"), "=", *d.Spec.Replicas))
		if kube.Skipped(&d) || len(d.Annotations) > 0 {
			w.t.Errorf("%s still has a label or annotation of the repair, want none", d.Name)
		}
	}

	slices.Sort(got)
	if strings.Join(got, " ") != want || w.repairing() {
		w.t.Errorf("want %s, got %v; repairing: %v", want, got, w.repairing())
	}
	w.runPods()
}

// repairing reports whether the CephCluster records an unfinished repair or restore. It has no other annotations in these tests.
func (w *world) repairing() bool { return len(w.get[cephv1.CephCluster]("c").Annotations) > 0 }

const (
	allDaemons = "mon-a=1 mon-b=1 operator=1 osd-0=1 osd-1=1"
	oneMon     = "mon-a=1 operator=1 osd-0=1 osd-1=1"
)

// Both repairs are killed after each write and run again. They must end with mon a alone, and stage its store before they commit
// it.
func TestMonRepairsResume(t *testing.T) {
	// The keys are how world.changes records the staging of the store.
	for stagingChange, run := range map[string]command{"isolate": restoreQuorum, "maps of osd.1": rebuild} {
		interrupted(t, withoutQuorum, run, func(w *world) {
			if w.repairing() {
				w.contains(w.succeeds(run), "backup-1")
			}
			w.expectDaemons(oneMon)
			w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, "data:a=127.0.0.1:6789 ", "joinedMons:a ", "maxMonId:1")
			w.contains(string(w.get[corev1.Secret](endpoints.Secret).Data["mon_host"]), "127.0.0.1", "!127.0.0.2")
			w.contains(w.changes, stagingChange+" commit", "!commit "+stagingChange)
			if w.get[corev1.Service]("rook-ceph-mon-b") != nil {
				t.Error("mon b still has its address")
			}

			// A rebuild also collects the cluster's own keys, and recovers the filesystem.
			if stagingChange != "isolate" {
				w.contains(w.rebuilt.Keyring, "[mon.]", "[client.admin]", "[osd.0]", "[osd.1]", "[client.csi]", "![client.peer]", "![client.]")
				w.contains(w.changes, `"data":"d"`, `"fscid":7`, `"recover":true`, `"pool":"d2","prefix":"fs add_data_pool"`, "ranks map[7:{1 0}]", "joinable")
			}
		})
	}
}

// withMovedMons puts the mons a and b on the host network, on nodes that now have the addresses 127.0.0.9 and 127.0.0.10.
func withMovedMons(t *testing.T) *world {
	w := withoutQuorum(t)
	for i, id := range []string{"a", "b"} {
		w.add(&corev1.Node{Name: id, Labels: map[string]string{corev1.LabelHostname: id}, Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: fmt.Sprint("127.0.0.", 9+i)}},
		}})
		w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-"+id), fmt.Sprintf(`{"spec":{"template":{"spec":{"hostNetwork":true,
			"nodeSelector":{"kubernetes.io/hostname":%q},"containers":[{"name":"mon","args":["--public-addr=127.0.0.%d"]}]}}}}`, id, 1+i))
	}
	w.patch(w.get[corev1.ConfigMap](endpoints.ConfigMap),
		`{"data":{"mapping":"{\"node\":{\"a\":{\"Name\":\"a\",\"Hostname\":\"a\"},\"b\":{\"Name\":\"b\",\"Hostname\":\"b\"}}}"}}`)
	return w
}

// The user chooses mon a, but the store of mon b is newer, so mon b is kept.
func TestRestoreQuorumKeepsTheNewestOfMovedMons(t *testing.T) {
	newerB := func(t *testing.T) *world {
		w := withMovedMons(t)
		w.answers["version of mon.b"] = "8"
		w.answers["quorum_status"] = strings.ReplaceAll(w.answers["quorum_status"], `"a"`, `"b"`)
		return w
	}
	interrupted(t, newerB, restoreQuorum, func(w *world) {
		if command := w.get[cephv1.CephCluster]("c").Annotations[names.MonRepairAnnotation]; command != "" {
			w.contains(w.succeeds(mons(monrepair.Options{Mon: strings.TrimPrefix(command, "restore-quorum ")})), "Mon b was kept instead of mon a")
		}
		w.expectDaemons("mon-b=1 operator=1 osd-0=1 osd-1=1")
		w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, "data:b=127.0.0.10:6789 ")
	})

	// If the store of mon b cannot be read, the repair fails until the user cordons its node.
	w := withMovedMons(t)
	w.answers["version of mon.b"] = "damaged"
	if _, err := restoreQuorum(w); err == nil || !strings.Contains(err.Error(), "cordon") {
		t.Fatalf("with an unreadable store: got %v, want the advice to cordon the node", err)
	}
	node := &corev1.Node{Name: "b"}
	w.patch(node, `{"spec":{"unschedulable":true}}`)
	w.succeeds(restoreQuorum)
	w.expectDaemons(oneMon)
}

// The prompt names the mon's new address, which then reaches its store, the endpoints, the Secret and its Deployment.
func TestRestoreQuorumAtANewAddress(t *testing.T) {
	withMovedMons(t).refuses("from 127.0.0.1 to 127.0.0.9", mons(monrepair.Options{Mon: "a"}))
	interrupted(t, withMovedMons, restoreQuorum, func(w *world) {
		if w.repairing() {
			w.succeeds(restoreQuorum)
		}
		w.expectDaemons(oneMon)
		w.contains(w.rebuilt.Addrs, "[v2:127.0.0.9:3300,v1:127.0.0.9:6789]")
		w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, "data:a=127.0.0.9:6789 ")
		w.contains(string(w.get[corev1.Secret](endpoints.Secret).Data["mon_host"]), "127.0.0.9", "!127.0.0.1")
		w.contains(w.get[appsv1.Deployment]("rook-ceph-mon-a").Spec.Template.Spec.Containers[0].Args, "--public-addr=127.0.0.9")
	})
}

// A rebuild is killed after each write and then cancelled. Once the new store is committed, mon b must not start again.
func TestAbortNeverLeavesTwoQuorums(t *testing.T) {
	interrupted(t, withoutQuorum, rebuild, func(w *world) {
		w.succeeds(abort)
		switch {
		case slices.Contains(w.changes, "commit"):
			w.expectDaemons(oneMon)
		case len(w.changes) == 0:
			w.expectDaemons(allDaemons)
		}
	})
}

// A rebuild of mon a is cancelled at its last step, when the operator has already added mon b to the new quorum.
func TestAbortKeepsTheOperatorsNewMons(t *testing.T) {
	w := newWorld(t)
	w.patch(w.get[cephv1.CephCluster]("c"), `{"metadata":{"annotations":{"`+names.MonRepairAnnotation+`-progress":"{\"mon\":\"a\",\"rebuild\":true,\"step\":\"daemons\"}"}}}`)
	w.succeeds(abort)
	w.expectDaemons(allDaemons)
}

// Each paragraph adds an obstacle to the same world.
func TestMonRepairRefusals(t *testing.T) {
	w := withoutQuorum(t)

	// Wrong arguments.
	w.refuses("confirm it with", mons(monrepair.Options{Mon: "a"}))
	w.refuses("is incorrect", mons(monrepair.Options{Rebuild: true, Confirm: "yes-really-restore"}))
	w.refuses("the mons are a,b", mons(monrepair.Options{Mon: "z"}))
	w.refuses("osd.9 has no Deployment", mons(monrepair.Options{Rebuild: true, Skip: []int{9}}))

	// A rebuild would lose the key of an encrypted OSD.
	w.patch(w.get[appsv1.Deployment]("rook-ceph-osd-0"), `{"metadata":{"labels":{"encrypted":"true"}}}`)
	w.refuses("DO NOT REBOOT the nodes of rook-ceph-osd-0", mons(monrepair.Options{Rebuild: true}))
	w.refuses("lose-dmcrypt-keys", rebuild)

	// Mon b runs. It first does not answer, then has a store, and then is in a quorum.
	w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-b"), `{"status":{"readyReplicas":1}}`)
	w.refuses("state is unknown", rebuild)
	w.answers["mon_status"] = `{"state":"probing","monmap":{"epoch":2}}`
	w.refuses("mon b still has its store", rebuild)
	w.answers["mon_status"] = `{"state":"peon"}`
	w.refuses("have quorum", restoreQuorum)

	// Ceph itself answers.
	w.quorum = true
	w.answers["mon_status"] = ""
	w.refuses("have quorum", rebuild)

	// The operator has seen a quorum without mon a.
	w.patch(w.get[corev1.ConfigMap](endpoints.ConfigMap), `{"data":{"outOfQuorum":"a"}}`)
	w.refuses("its store is outdated", restoreQuorum)

	// The user lacks a permission.
	w.denied = "services"
	w.refuses("must delete services", restoreQuorum)
}

// The node of mon a was reinstalled. Keeping that mon would remove the only mon that has a store.
func TestRestoreQuorumRefusesAMonWithoutAStore(t *testing.T) {
	w := withoutQuorum(t)
	lostStore := fmt.Sprintf(`{"status":{"initContainerStatuses":[{"name":%q,"lastState":{"terminated":{"exitCode":%d}}}]}}`,
		monspec.StoreContainer, monmap.ExitStoreGone)

	w.patch(w.get[corev1.Pod]("rook-ceph-mon-a-x"), lostStore)
	w.refuses("mon a has lost its store: mon b does not run, but may still have its store", restoreQuorum)

	w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-b"), `{"status":{"readyReplicas":1}}`)
	w.refuses("mon b still has its store, so run `mons restore-quorum b`", restoreQuorum)

	w.patch(w.get[corev1.Pod]("rook-ceph-mon-b-x"), lostStore)
	w.refuses("no other mon has an up-to-date store, so run `mons rebuild`", restoreQuorum)
	w.expectDaemons(allDaemons)
}

// Three things are wrong at once: the node of mon a is lost, the disk of osd.1 is another cluster's, and the filesystem has a
// second rank without a journal. The rebuild completes with --node and --skip, and leaves the filesystem alone.
func TestRebuildWithoutANodeAnOSDAndAFilesystem(t *testing.T) {
	w := withoutQuorum(t)
	w.answers["fsid of osd.1"] = "other"
	w.answers["stat mds1_inotable"] = "size 34"
	w.add(&corev1.Node{Name: "new", Labels: map[string]string{corev1.LabelHostname: "new"},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}})
	w.patch(w.get[appsv1.Deployment]("rook-ceph-mon-a"), `{"spec":{"template":{"spec":{"nodeSelector":{"kubernetes.io/hostname":"lost"}}}}}`)
	w.refuses("needs node lost", restoreQuorum)

	// The rebuild stops at osd.1. While it is unfinished, other commands and the operator are refused.
	_, err := mons(monrepair.Options{Rebuild: true, Node: "new", Confirm: "yes-really-rebuild"})(w)
	w.contains(err, "osd.1", "--skip osd.ID")
	w.refuses("is unfinished", restoreQuorum)
	w.refuses("is unfinished", maintain("osd.0", unconfirmed))

	var dialed conn.Config
	operator := access.Reader{Cache: w, Live: w, Dial: func(_ string, c conn.Config) ceph.Commander { dialed = c; return ceph.Func(w.ceph) }}
	_, err = operator.OpenFor(t.Context(), ns)
	w.contains(err, "mons are being repaired")

	// It completes without that OSD.
	w.contains(w.succeeds(mons(monrepair.Options{Rebuild: true, Skip: []int{1}})), "took no part: osd.1", "f (fscid 7) was NOT recovered")
	w.contains(w.changes, "maps of osd.0", "!fs new")
	w.expectDaemons("mon-a=1 operator=1 osd-0=1 osd-1=0")
	w.contains(w.get[appsv1.Deployment]("rook-ceph-mon-a").Spec.Template.Spec.NodeSelector, "hostname:new")
	w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, `"Hostname":"new"`)

	// The operator's connection settings now name the new store, so it does not reuse its old connection.
	_, err = operator.Read(t.Context(), ns)
	old := dialed
	old.Store = ""
	if err != nil || old.Equal(dialed) {
		t.Errorf("the operator keeps its connection to the old store: %v", err)
	}
}

// maintain returns `maintenance start` with the image "debug".
func maintain(daemon, confirm string) command {
	return onCluster(func(ctx context.Context, cluster recovery.Cluster) (plugin.Outcome, error) {
		return maintenance.Start(ctx, cluster, daemon, maintenance.Options{Confirm: confirm, Image: "debug"})
	})
}

func TestMaintenance(t *testing.T) {
	stop := onCluster(func(ctx context.Context, cluster recovery.Cluster) (plugin.Outcome, error) {
		return maintenance.Stop(ctx, cluster, "rook-ceph-osd-1")
	})

	// The start and the stop can each be repeated after any interruption.
	interrupted(t, newWorld, maintain("osd.1", unconfirmed), func(w *world) {
		w.succeeds(maintain("osd.1", unconfirmed))
		w.contains(w.get[corev1.Pod]("rook-ceph-osd-1-maintenance-x"), "sleep infinity", "Image:debug")
		w.refuses("is in maintenance", rebuild)
	})
	inMaintenance := func(t *testing.T) *world {
		w := newWorld(t)
		w.succeeds(maintain("osd.1", unconfirmed))
		return w
	}
	interrupted(t, inMaintenance, stop, func(w *world) {
		w.succeeds(stop)
		w.expectDaemons(allDaemons)
	})

	w := newWorld(t)
	w.refuses("no mon or OSD", maintain("rook-ceph-operator", unconfirmed))

	// A ready OSD needs a confirmation while Ceph does not answer.
	w.ready("osd-0", "osd-1")
	w.refuses("may interrupt I/O", maintain("osd.1", unconfirmed))

	// It also needs one as the only OSD of its zone in a stretch cluster, although ok-to-stop agrees.
	w.quorum = true
	w.answers = map[string]string{
		"osd ok-to-stop": `{"ok_to_stop":true,"osds":[1]}`, "pg dump": `{"pg_ready":true,"pg_stats":[{"pgid":"1.0","acting":[0,1]}]}`,
		"pg stat": `{"pg_ready":true}`, "osd crush rule dump": `[]`,
		"osd dump": `{"epoch":1,"fsid":"x","osds":[{"osd":0,"up":1,"in":1},{"osd":1,"up":1,"in":1}],"stretch_mode":{"stretch_mode_enabled":true,"stretch_mode_bucket":9}}`,
		"osd tree": `{"nodes":[{"id":-1,"name":"west","type":"zone","type_id":9,"children":[0]},{"id":-2,"name":"east","type":"zone","type_id":9,"children":[1]},
			{"id":0,"name":"osd.0","type":"osd","status":"up"},{"id":1,"name":"osd.1","type":"osd","status":"up"}]}`,
	}
	w.refuses("PGs of pool 1 would be inactive", maintain("osd.1", unconfirmed))
	w.succeeds(maintain("osd.1", "yes-really-stop"))

	// An init container that keeps failing ends the wait.
	w.patch(w.get[corev1.Pod]("rook-ceph-osd-1-maintenance-x"), `{"status":{"phase":"Pending","initContainerStatuses":[{"name":"activate","restartCount":1,"state":{"waiting":{}}}]}}`)
	_, err := maintain("osd.1", unconfirmed)(w)
	w.contains(err, "cannot start", "--skip-init")
}

// restore-deleted is killed after each write and run again. It must replace the deleted CephCluster with a copy that keeps its
// status and its dependents, but not the consent to destroy data.
func TestRestoreDeleted(t *testing.T) {
	restore := restoreDeleted("cephclusters", "yes")
	deleted := func(t *testing.T) *world {
		w := newWorld(t)
		c, mon := w.get[cephv1.CephCluster]("c"), w.get[appsv1.Deployment]("rook-ceph-mon-a")
		w.patch(c, `{"metadata":{"finalizers":["a/b"]},"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
		w.patch(c, `{"status":{"ceph":{"fsid":"kept"},"conditions":[{"type":"DeletionIsBlocked"},{"type":"Ready","observedGeneration":7}]}}`)
		mon.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(c, cephv1.SchemeGroupVersion.WithKind("CephCluster"))}
		w.must(w.Update(t.Context(), mon))
		w.refuses("no CephCluster is being deleted", restore)
		w.must(w.Delete(t.Context(), c))
		return w
	}
	interrupted(t, deleted, restore, func(w *world) {
		if w.isRestoring() {
			w.succeeds(restore)
		}
		c, mon := w.get[cephv1.CephCluster]("c"), w.get[appsv1.Deployment]("rook-ceph-mon-a")
		restored := c.DeletionTimestamp == nil && !kube.Skipped(c) && len(c.Finalizers) == 1 && !c.Spec.CleanupPolicy.HasDataDirCleanPolicy()
		keptStatus := c.Status.CephStatus != nil && len(c.Status.Conditions) == 1 && c.Status.Conditions[0].ObservedGeneration == 1
		ownsMon := mon != nil && metav1.IsControlledBy(mon, c)
		if !restored || !keptStatus || !ownsMon {
			t.Errorf("restored: %v, kept its status: %v, owns the mon: %v; want all three of %+v and %+v", restored, keptStatus, ownsMon, c, mon)
		}
	})
}

// isRestoring reports whether restore-deleted has saved a resource, and not finished.
func (w *world) isRestoring() bool {
	var saved corev1.ConfigMapList
	w.must(w.Client.List(w.t.Context(), &saved, client.HasLabels{names.RestoringLabel}))
	return len(saved.Items) > 0
}

func TestOneCommandRestoresAllDeletions(t *testing.T) {
	restoreAll := restoreDeleted(allKinds, "yes")
	interrupted(t, withDeletedPool, restoreAll, func(w *world) {
		if w.isRestoring() {
			w.succeeds(restoreAll)
		}
		for _, restored := range []client.Object{w.get[cephv1.CephCluster]("c"), w.get[cephv1.CephBlockPool]("p")} {
			if restored.GetDeletionTimestamp() != nil || kube.Skipped(restored) {
				t.Errorf("%+v is deleted or paused, want it to be restored", restored)
			}
		}
	})
}

// The API server may take minutes to reach the objects of a deleted CRD, and the CRD cannot be replaced before they are gone.
func TestRestoreDeletedIncludesObjectsThatTheirCRDWillTake(t *testing.T) {
	w := newWorld(t)
	crd := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"group": "ceph.rook.io", "names": map[string]any{"kind": "CephBlockPool"}}}}
	crd.SetAPIVersion("apiextensions.k8s.io/v1")
	crd.SetKind("CustomResourceDefinition")
	crd.SetName("cephblockpools.ceph.rook.io")
	crd.SetFinalizers([]string{"customresourcecleanup.apiextensions.k8s.io"})
	w.add(crd, &cephv1.CephBlockPool{ObjectMeta: named("p")})
	w.must(w.Delete(t.Context(), crd))

	_, question := restoreDeleted(allKinds, unconfirmed)(w)
	w.contains(question, "CustomResourceDefinition cephblockpools.ceph.rook.io", "CephBlockPool p")
}

// restore-deleted continues from a labeled ConfigMap without a confirmation, and creates the resource in it with the
// administrator's permissions. A node can write its report, so a report must never count as such a ConfigMap.
func TestNodeReportIsNoRestoration(t *testing.T) {
	for name, content := range map[string]string{
		"it cannot create a resource": `{"object":{"apiVersion":"ceph.rook.io/v1","kind":"CephBlockPool","metadata":{"name":"forged","namespace":"` + ns + `"}}}`,
		"it cannot break the command": "damaged",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			report := &corev1.ConfigMap{ObjectMeta: named("local-device-node7"), Data: map[string]string{"restoration": content}}
			report.Labels = map[string]string{names.RestoringLabel: ns}
			w.add(report)
			w.refuses("no CephBlockPool is being deleted", restorePool("yes"))
		})
	}
}

// A zone's record is valid only with the zone's UID, so the record must get the UID of the restored copy.
func TestRestoredZoneKeepsItsRecord(t *testing.T) {
	const progress = record.InConfigMap[map[string]string]("rook-ceph-zone-z-record")
	w := newWorld(t)
	zone := &cephv1.CephObjectZone{Namespace: ns, Name: "z", Finalizers: []string{"a/b"}}
	w.add(zone)
	cm := &corev1.ConfigMap{ObjectMeta: named(progress.Name()), Data: progress.Data(map[string]string{"uid": string(zone.UID), "id": "kept"})}
	cm.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(zone, cephv1.SchemeGroupVersion.WithKind("CephObjectZone"))}
	w.add(cm)
	w.must(w.Delete(t.Context(), zone))

	w.succeeds(restoreDeleted("cephobjectzones", "yes"))

	restored := w.get[cephv1.CephObjectZone]("z")
	got, _, err := progress.Read(t.Context(), w.plugin.Client, ns)
	if err != nil || restored.UID == zone.UID || got["uid"] != string(restored.UID) || got["id"] != "kept" {
		t.Errorf("the zone has the UID %s, and its record is %v: %v; want a new UID in both, and the id kept", restored.UID, got, err)
	}
}

// withDeletedPool has a deleted cluster that only its deleted pool blocks.
func withDeletedPool(t *testing.T) *world {
	w := newWorld(t)
	c := w.get[cephv1.CephCluster]("c")
	pool := &cephv1.CephBlockPool{Namespace: ns, Name: "p", Finalizers: []string{"a/b"}}
	w.add(pool)
	w.patch(c, `{"metadata":{"finalizers":["a/b"]}}`)
	w.must(w.Delete(t.Context(), pool))
	w.must(w.Delete(t.Context(), c))
	return w
}

// Arguments of the commands.
const (
	allKinds    = ""
	unconfirmed = ""
)

// restoreDeleted returns `restore-deleted KIND` without a name.
func restoreDeleted(kind, confirm string) command {
	return func(w *world) (plugin.Outcome, error) {
		return restoredeleted.Run(w.t.Context(), w.plugin, target, kind, "", confirm)
	}
}

func restorePool(confirm string) command { return restoreDeleted("cephblockpools", confirm) }

// The pool is briefly absent while it is replaced. The cluster must be paused meanwhile, or its deletion would go on.
func TestRestoringAChildDoesNotReleaseItsCluster(t *testing.T) {
	interrupted(t, withDeletedPool, restorePool("yes"), func(w *world) {
		if w.get[cephv1.CephBlockPool]("p") == nil && !kube.Skipped(w.get[cephv1.CephCluster]("c")) {
			t.Error("nothing blocks the cluster's deletion")
		}
		if w.isRestoring() {
			w.succeeds(restorePool("yes"))
		}
		if kube.Skipped(w.get[cephv1.CephCluster]("c")) {
			t.Error("the cluster is still paused")
		}
	})
}

// slowYes answers a prompt after something else has happened.
type slowYes func()

func (meanwhile slowYes) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "yes\n"), io.EOF
}

func TestDeletionFinishesDuringThePrompt(t *testing.T) {
	w := withDeletedPool(t)
	w.plugin.Interactive = true
	w.plugin.In = slowYes(func() { w.patch(w.get[cephv1.CephBlockPool]("p"), `{"metadata":{"finalizers":null}}`) })
	w.refuses("has finished", restorePool(unconfirmed))
}

// The clusters of two kubeconfig contexts usually have the same namespace and name.
func TestDestroyTakesTheFSID(t *testing.T) {
	w := newWorld(t)
	w.add(pv(uuid, nil), &cephv1.CephNVMeOFGateway{ObjectMeta: named("own")})
	w.patch(w.get[cephv1.CephCluster]("c"), `{"spec":{"cleanupPolicy":{"allowUninstallWithVolumes":true}}}`)
	var printed strings.Builder
	w.plugin.Err = &printed
	destroy := func(fsid string) command {
		return func(w *world) (plugin.Outcome, error) {
			return clustercmd.Destroy(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, ns), fsid, clustercmd.ConfirmDestroy)
		}
	}

	w.refuses("destroy-cluster "+w.id.FSID, destroy(""))
	w.refuses("does not have the fsid", destroy(uuid))

	// Without -n, the search may find another cluster than the user means.
	w.add(&cephv1.CephCluster{Namespace: "staging", Name: "c"})
	w.refuses("does not have the fsid", func(w *world) (plugin.Outcome, error) {
		return clustercmd.Destroy(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, "staging"), w.id.FSID, clustercmd.ConfirmDestroy)
	})

	w.patch(w.get[cephv1.CephCluster]("c"), `{"metadata":{"labels":{"castellan.ceph.io/keep":"true"}}}`)
	w.refuses("no data is destroyed while the label castellan.ceph.io/keep", destroy(w.id.FSID))
	w.patch(w.get[cephv1.CephCluster]("c"), `{"metadata":{"labels":null}}`)

	printed.Reset()
	w.succeeds(destroy(w.id.FSID))
	w.contains(printed.String(), "CephNVMeOFGateway own", "PersistentVolume pv", "CephCluster rook-ceph/c")
}

// No operator runs here to remove the CephCluster's finalizer, so destroy times out after it has requested the deletions.
func TestDestroyWaitsForTheOperator(t *testing.T) {
	w := newWorld(t)
	volume := pv(uuid, nil)
	confirm := unconfirmed
	destroy := func(w *world) (plugin.Outcome, error) {
		return clustercmd.Destroy(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, ns), w.id.FSID, confirm)
	}
	w.add(volume, &cephv1.CephNVMeOFGateway{ObjectMeta: named("own")}, &cephv1.CephObjectStoreUser{ObjectMeta: named("guest")})
	w.patch(w.get[cephv1.CephObjectStoreUser]("guest"), `{"spec":{"clusterNamespace":"other"}}`)
	w.patch(w.get[cephv1.CephCluster]("c"), `{"metadata":{"finalizers":["a/b"]}}`)

	w.refuses("still has PersistentVolumes", destroy)
	w.must(w.Delete(t.Context(), volume))
	w.refuses("confirm it with", destroy)

	confirm = clustercmd.ConfirmDestroy
	w.plugin.Timeout = 10 * time.Millisecond
	_, err := destroy(w)
	w.contains(err, "timed out")
	if c := w.get[cephv1.CephCluster]("c"); c.DeletionTimestamp == nil || !c.Spec.CleanupPolicy.HasDataDirCleanPolicy() ||
		w.get[cephv1.CephNVMeOFGateway]("own") != nil || w.get[cephv1.CephObjectStoreUser]("guest") == nil {
		t.Errorf("want the cluster deleted with its cleanup policy, its gateway gone, and the other cluster's user kept; got the writes %v", w.store.Writes())
	}
}
