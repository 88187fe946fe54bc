package repair

import (
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const otherFSID = "11111111-2222-4333-8444-555555555555"

// withoutBackup is withoutKubernetes after the user's manifests were applied again. Ceph has a volume for the PVC data.
func withoutBackup(t *testing.T) *lostCluster {
	lost := withoutKubernetes(t)
	lost.archive = nil
	lost.answers["store of b"] = adminEntry(lost.id.Key)
	for _, found := range lost.found {
		found.Stores[0].OSDs = []int{0, 1}
		found.Stores[0].Release = 20
		found.Stores[0].Epoch = 50 // the OSDs are at the maps 48 to 50
		found.MonKeys = map[string]string{found.Stores[0].ID: lost.id.Mon.Reveal()}
		for i := range found.OSDs {
			found.OSDs[i].FSID = lost.id.FSID
		}
	}

	// The user's manifests.
	c := &cephv1.CephCluster{ObjectMeta: named("c")}
	c.Spec.DataDirHostPath = "/d"
	c.Spec.Network.Provider = "host"
	c.Spec.CephVersion.Image = "ceph"
	c.Status.CephVersion = &cephv1.ClusterVersion{Image: "ceph", Version: "20.2.4-0"}
	class := &storagev1.StorageClass{
		Name: "block", Provisioner: ns + ".rbd.csi.ceph.com", Parameters: map[string]string{"clusterID": ns, "pool": "pool"},
	}
	lost.add(c, class, &corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}})

	lost.volumes = []provisioned.Volume{{
		Pool: "pool", Request: "old", Namespace: ns, Name: "csi-vol-" + uuid, PlaceID: 3, Size: 1 << 30, PVC: "data",
	}}
	return lost
}

func (lost *lostCluster) cluster() *cephv1.CephCluster {
	return lost.get[cephv1.CephCluster]("c")
}

func (lost *lostCluster) volumeOfData() string {
	return lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName
}

// claimsAreHeld reports whether the operator keeps the CSI drivers and the bucket claims waiting.
func (lost *lostCluster) claimsAreHeld() bool {
	return identity.RestoreOf(lost.world.get[corev1.Secret](identity.Secret).Annotations).Volumes
}

// checkNothingEmpty fails if the operator would now start mons that have no store, or the PVC could get a new volume.
func (lost *lostCluster) checkNothingEmpty() {
	lost.t.Helper()
	secret := lost.get[corev1.Secret](identity.Secret)
	if secret == nil || string(secret.Data["fsid"]) != lost.id.FSID {
		return // the operator waits for the user, or runs the second cluster
	}
	annotations := lost.cluster().Annotations
	if annotations[names.MonRepairAnnotation] == "" && !strings.Contains(fmt.Sprint(lost.changes), "rename-bucket") {
		lost.t.Error("the operator is not paused")
	}
	if !lost.claimsAreHeld() && lost.volumeOfData() == "" {
		lost.t.Error("the PVC would be provisioned")
	}
}

// checkRestored fails unless a restore without a backup is complete: the identity is that of the stores, mon b runs, the operator
// has taken over, and the PVC data has its old volume.
func (lost *lostCluster) checkRestored() {
	lost.t.Helper()
	id, err := identity.Parse(lost.world.get[corev1.Secret](identity.Secret).Data)
	if err != nil || id.FSID != lost.id.FSID || !id.Key.Equal(lost.id.Key) || !id.Mon.Equal(lost.id.Mon) {
		lost.t.Errorf("want the identity of the stores, got fsid %s: %v", id.FSID, err)
	}
	lost.contains(lost.deployments(), "mon-b=1", "!osd", "!mon-a", "!mon-d")
	lost.checkOSDsHandedOver()
	if lost.claimsAreHeld() {
		lost.t.Error("the claims are still held")
	}
	lost.contains(fmt.Sprint(lost.cluster().Annotations, lost.volumeOfData()), "map[]old")

	volume := &corev1.PersistentVolume{Name: "old"}
	if !lost.exists(volume) || volume.Spec.CSI.VolumeHandle != "0001-0009-rook-ceph-0000000000000003-"+uuid {
		lost.t.Errorf("want the old volume, got %v", volume.Spec.CSI)
	}
}

// deployments returns each Deployment as "NAME=REPLICAS".
func (lost *lostCluster) deployments() (found []string) {
	var list appsv1.DeploymentList
	lost.must(lost.List(lost.t.Context(), &list))
	for _, d := range list.Items {
		found = append(found, fmt.Sprint(d.Name, "=", *d.Spec.Replicas))
	}
	return found
}

// startSecondCluster starts an empty cluster, as an operator does that knows nothing of the old stores. Its mon d runs on new0. It
// also sets the options with which the restore replaces that cluster.
func (lost *lostCluster) startSecondCluster() {
	second, _ := identity.New(rand.Reader, identity.AES, time.Now())
	second.FSID = otherFSID
	owned := func(name string, finalizers ...string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Finalizers: finalizers, OwnerReferences: []metav1.OwnerReference{pods.Owner(lost.cluster())}}
	}
	mon := &appsv1.Deployment{ObjectMeta: owned("rook-ceph-mon-d"), Spec: appsv1.DeploymentSpec{Replicas: new(int32(1))}}
	mon.Labels = map[string]string{"app": "rook-ceph-mon", "mon": "d", "ceph_daemon_id": "d", "ceph_daemon_type": "mon"}
	mon.Spec.Template.Labels = mon.Labels
	lost.add(mon,
		&corev1.Secret{ObjectMeta: owned(identity.Secret, "protected"), Data: second.Data()},
		&corev1.ConfigMap{ObjectMeta: owned(endpoints.ConfigMap, "protected"), Data: map[string]string{"data": "d=127.0.1.1:6789"}},
		&corev1.Secret{ObjectMeta: owned("rook-csi-rbd-node")},
		&corev1.Secret{ObjectMeta: named("of-the-user")})
	lost.patch(lost.cluster(), `{"status":{"ceph":{"fsid":"`+otherFSID+`"}}}`)
	lost.found["new0"].Stores = append(lost.found["new0"].Stores, wire.FoundStore{ID: "d", FSID: otherFSID, InUse: true})

	lost.options.FSID = lost.id.FSID
	lost.options.Confirm = restore.ConfirmReplace
}

func TestRestoreFromDisksResumes(t *testing.T) {
	const replacesSecondCluster = true
	t.Run("in place of a second cluster", func(t *testing.T) { interruptRestoreFromDisks(t, replacesSecondCluster) })
	t.Run("into a waiting CephCluster", func(t *testing.T) {
		testlevel.Slow(t)
		interruptRestoreFromDisks(t, !replacesSecondCluster)
	})
}

// interruptRestoreFromDisks kills a restore after each write, and checks that a second run completes it.
func interruptRestoreFromDisks(t *testing.T, replacesSecondCluster bool) {
	var lost *lostCluster
	interrupted(t, func(t *testing.T) *world {
		lost = withoutBackup(t)
		if replacesSecondCluster {
			lost.startSecondCluster()
		}
		return lost.world
	}, func(w *world) (plugin.Outcome, error) { return lost.restore(w) }, func(w *world) {
		lost.checkNothingEmpty()
		if w.repairing() || lost.claimsAreHeld() {
			w.succeeds(lost.restore)
		}
		lost.checkRestored()
		if !replacesSecondCluster {
			return
		}

		w.contains(w.get[corev1.ConfigMap](endpoints.ConfigMap).Data, "maxMonId:3") // the ID of mon d is not used again
		if w.get[corev1.Secret]("rook-csi-rbd-node") != nil || w.get[corev1.Secret]("of-the-user") == nil || lost.cluster().Status.CephStatus != nil {
			t.Error("want the second cluster's keys and status to be gone, and the user's Secret to stay")
		}
	})
}

// A restore stops at a step, and its cancellation is killed after each write. A second cancellation must leave no daemon or
// identity, and a new restore must then succeed.
func TestAbortedRestoreFromDisksStartsOver(t *testing.T) {
	for _, step := range []string{"objects", "commit", "osds"} {
		t.Run(step, func(t *testing.T) {
			if step != "commit" {
				testlevel.Slow(t)
			}
			var lost *lostCluster
			interrupted(t, func(t *testing.T) *world {
				lost = withoutBackup(t)
				lost.stopAt(step)
				return lost.world
			}, func(w *world) (plugin.Outcome, error) { return lost.abort(w) }, func(w *world) {
				w.succeeds(lost.abort)
				w.contains(lost.deployments(), "!mon", "!osd")
				if w.get[corev1.Secret](identity.Secret) != nil || w.repairing() {
					t.Errorf("want a CephCluster that waits as before, got the annotations %v", lost.cluster().Annotations)
				}
			})

			lost.patch(lost.cluster(), `{"status":{"version":{"image":"ceph","version":"20.2.4-0"}}}`) // as the operator detects it again
			lost.succeeds(lost.restore)
			lost.checkRestored()
		})
	}
}

// The version Job's pod has ended by the time that it has the answer.
func TestRestoreFromDisksReadsTheVersionJob(t *testing.T) {
	lost := withoutBackup(t)
	lost.patch(lost.cluster(), `{"status":{"version":null}}`)

	pod := &corev1.Pod{ObjectMeta: named("version"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "version", Image: "ceph"}}}}
	pod.Labels = map[string]string{"app": names.VersionJob}
	end := &corev1.ContainerStateTerminated{Message: "ceph version 20.2.4 (0123456789abcdef0123456789abcdef01234567) tentacle (stable)"}
	pod.Status = corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: end}}}}
	lost.add(pod)

	lost.succeeds(lost.restore)
	lost.checkRestored()
}

func otherCluster() *cephv1.CephCluster {
	return &cephv1.CephCluster{Namespace: "other", Name: "c"}
}

// Each key is a part of the refusal that its change causes. A refused restore writes nothing, and leaves no survey pod.
func TestRestoreFromDisksRefuses(t *testing.T) {
	otherStore := wire.FoundStore{ID: "c", FSID: otherFSID, Members: []string{"c"}, Epoch: 500}
	for want, change := range map[string]func(*lostCluster){
		"confirm it with --confirm yes-really-restore": func(lost *lostCluster) { lost.options.Confirm = "" },
		"the restore needs your CephCluster":           func(lost *lostCluster) { lost.must(lost.Client.Delete(t.Context(), lost.cluster())) },
		"no node has a mon store or a disk of a lost":  func(lost *lostCluster) { lost.found = nil },
		"is no fsid":                  func(lost *lostCluster) { lost.found["new0"].Stores[0].FSID = "../x" },
		"mon a on new0 is running":    func(lost *lostCluster) { lost.found["new0"].Stores[0].InUse = true },
		"the cluster has run Ceph 19": func(lost *lostCluster) { lost.found["new1"].Stores[0].Release = 19 },
		"apply only to a backup":      func(lost *lostCluster) { lost.options.Image = "other" },
		"would destroy the restored data": func(lost *lostCluster) {
			lost.patch(lost.cluster(), `{"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
		},
		"only a backup knows the volumes and keys of OSDs on PVCs": func(lost *lostCluster) {
			lost.patch(lost.cluster(), `{"spec":{"storage":{"storageClassDeviceSets":[{"name":"set"}]}}}`)
		},

		// The stores of two clusters.
		"several clusters; choose one with --fsid: ": func(lost *lostCluster) { lost.found["new0"].Stores = append(lost.found["new0"].Stores, otherStore) },
		"--fsid: no node has a mon store or a disk":  func(lost *lostCluster) { lost.options.FSID = otherFSID },
		"is not lost: it belongs to namespace other": func(lost *lostCluster) {
			lost.options.FSID = lost.id.FSID
			lost.add(&corev1.Secret{Namespace: "other", Name: identity.Secret, Data: lost.id.Data()}, otherCluster())
		},

		// A missing node.
		"not ready, and may have disks or mons: late": func(lost *lostCluster) { lost.add(&corev1.Node{Name: "late"}) },
		"no node has osd.0":                           func(lost *lostCluster) { lost.found["new0"].OSDs = nil },
		"the stores of the mons b were not found":     func(lost *lostCluster) { lost.found["new1"].Stores = nil },
		"add --rebuild-mons":                          func(lost *lostCluster) { lost.loseStores() },

		// An outdated store does not take the place of a newer one.
		"readable and up to date": func(lost *lostCluster) {
			lost.found["new0"].Stores[0].Epoch--
			lost.options.Skip = []string{"mon.b"}
			lost.options.Minority = true
		},

		"osd.0 is encrypted, and only a mon's store or a backup has its key": func(lost *lostCluster) {
			lost.loseStores()
			lost.found["new0"].OSDs[0].Encrypted = true
			lost.options.Rebuild = true
		},

		// A second cluster.
		"has started another cluster; to replace that": func(lost *lostCluster) { lost.startSecondCluster(); lost.options.FSID = "" },
		"expected yes-really-replace-cluster":          func(lost *lostCluster) { lost.startSecondCluster(); lost.options.Confirm = monrepair.ConfirmRestore },
		"may hold new data in PersistentVolume pv": func(lost *lostCluster) {
			lost.startSecondCluster()
			volume := pv(otherFSID, nil)
			volume.Annotations = map[string]string{"pv.kubernetes.io/provisioned-by": "driver"}
			lost.add(volume)
		},
	} {
		lost := withoutBackup(t)
		change(lost)
		lost.refuses(want, lost.restore)
		if len(lost.surveyPods) > 0 {
			t.Errorf("%s: survey pods are left, want none", want)
		}
	}
}

func TestRestoreFromDisksCopesWith(t *testing.T) {
	withOtherCluster := func(lost *lostCluster) {
		lost.found["new0"].Stores = append(lost.found["new0"].Stores, wire.FoundStore{ID: "d", FSID: otherFSID, Members: []string{"d"}, Epoch: 500})
		lost.found["new0"].OSDs = append(lost.found["new0"].OSDs, wire.OSD{ID: 1, UUID: "other", FSID: otherFSID, Mode: "raw"})
	}
	for name, change := range map[string]func(*lostCluster){
		"the stores of two clusters": func(lost *lostCluster) {
			withOtherCluster(lost)
			lost.options.FSID = lost.id.FSID
		},
		"the cluster of another namespace": func(lost *lostCluster) {
			withOtherCluster(lost)
			lost.add(&corev1.Secret{Namespace: "other", Name: identity.Secret, Data: map[string][]byte{"fsid": []byte(otherFSID)}},
				otherCluster())
		},
		"a tenant's Secret with the cluster's fsid": func(lost *lostCluster) {
			lost.add(&corev1.Secret{Namespace: "tenant", Name: identity.Secret, Data: lost.id.Data()})
		},
		"an outdated store": func(lost *lostCluster) {
			old := wire.FoundStore{ID: "d", FSID: lost.id.FSID, Members: []string{"d"}, Epoch: 3, Version: 9000, OSDs: []int{7}}
			lost.found["new0"].Stores = append(lost.found["new0"].Stores, old)
		},
		"a node that is lost for good": func(lost *lostCluster) {
			lost.add(&corev1.Node{Name: "late"})
			lost.found["new1"].Stores[0].OSDs = []int{0, 1, 3}
			lost.options.Skip = []string{"late", "osd.3"}
		},
		"only the identity is lost": func(lost *lostCluster) {
			mon := &appsv1.Deployment{ObjectMeta: named("rook-ceph-mon-a"), Spec: appsv1.DeploymentSpec{Replicas: new(int32(0))}}
			mon.Labels = map[string]string{"app": "rook-ceph-mon", "mon": "a", "ceph_daemon_id": "a", "ceph_daemon_type": "mon"}
			lost.add(mon, &corev1.ConfigMap{ObjectMeta: named(endpoints.ConfigMap), Data: map[string]string{"data": "a=127.0.1.1:6789"}})
			lost.patch(lost.cluster(), `{"status":{"ceph":{"fsid":"`+lost.id.FSID+`"}}}`)
		},
		"an encrypted OSD": func(lost *lostCluster) { lost.found["new0"].OSDs[0].Encrypted = true },
	} {
		t.Run(name, func(t *testing.T) {
			lost := withoutBackup(t)
			change(lost)
			lost.succeeds(lost.restore)
			lost.checkRestored()
		})
	}
}

// A node that comes back may have the store of any earlier mon.
func TestRebuildFromDisksAvoidsTheNamesOfEarlierMons(t *testing.T) {
	lost := withoutBackup(t)
	lost.loseStores()
	lost.options.Rebuild = true
	lost.options.Confirm = monrepair.ConfirmRebuild
	lost.stopAt("stage")
	lost.contains(lost.deployments(), "mon-cw=0") // 100 IDs are left out
}

// The pools show a filesystem f whose CephFilesystem is not applied. The rebuild waits for it until the user skips f.
func TestRebuildFromDisksWaitsForTheCephFilesystem(t *testing.T) {
	lost := withoutBackup(t)
	lost.loseStores()
	lost.options.Rebuild = true
	lost.options.Confirm = monrepair.ConfirmRebuild
	lost.answers["osd pool ls"] = `[{"pool_id":4,"pool_name":"m","application_metadata":{"cephfs":{"metadata":"f"}}}]`
	lost.stopAt("commit")
	lost.id, _ = identity.Parse(lost.world.get[corev1.Secret](identity.Secret).Data) // the rebuilt store has these keys
	lost.stopAt("filesystems")

	lost.plugin.Timeout = 50 * time.Millisecond
	_, err := lost.restore(lost.world)
	lost.contains(err, "waiting for a CephFilesystem")

	lost.plugin.Timeout = time.Minute
	lost.options.Skip = []string{"f"}
	lost.contains(lost.succeeds(lost.restore).Notes, "Filesystem f (fscid 1) was NOT recovered")
}

// --accept-minority does not accept a store at OSD map 9 while the OSDs are at 48 and later.
func TestMinorityMustNotBeBehindTheOSDs(t *testing.T) {
	lost := withoutBackup(t)
	lost.found["new0"].Stores = nil
	lost.found["new1"].Stores[0].Epoch = 9
	lost.options.Minority = true
	_, err := lost.restore(lost.world)
	lost.contains(err, "the store of mon b is outdated, because it ends at OSD map 9")
	lost.contains(lost.changes, "!commit")

	lost.found["new1"].Stores[0].Epoch = 50
	lost.succeeds(lost.restore)
	lost.checkRestored()
}

// After a rollback of the nodes' system disks, the stores agree with each other, and all are behind the OSDs. The restore refuses
// them, and the flags that it advises start a rebuild.
func TestMajorityMustNotBeBehindTheOSDs(t *testing.T) {
	lost := withoutBackup(t)
	for _, found := range lost.found {
		found.Stores[0].Epoch = 9
	}
	_, err := lost.restore(lost.world)
	lost.contains(err, "the store of mon b is outdated", "add --rebuild-mons --skip mon.b,mon.a")
	lost.contains(lost.changes, "!commit")

	lost.options.Rebuild = true
	lost.options.Skip = []string{"mon.b", "mon.a"}
	lost.options.Confirm = monrepair.ConfirmRebuild
	lost.stopAt("commit")
	lost.contains(lost.deployments(), "mon-cy=0", "!mon-b")
}

func TestRestoreFromDisksSparesAClusterThatStartsDuringThePrompt(t *testing.T) {
	lost := withoutBackup(t)
	lost.options.Confirm = ""
	lost.plugin.Interactive = true
	answer, typed := io.Pipe()
	lost.plugin.In = answer
	lost.plugin.Out = writerFunc(sync.OnceFunc(func() {
		lost.startSecondCluster()
		go func() { _, _ = io.WriteString(typed, "yes-really-restore\n") }()
	}))
	lost.refuses("has just started cluster "+otherFSID, lost.restore)
}

// The identity is lost again after a restore. The record of that restore must not keep the next one from making a new plan.
func TestRestoreFromDisksStartsOverWithoutAnIdentity(t *testing.T) {
	lost := withoutBackup(t)
	lost.succeeds(lost.restore)
	secret := lost.get[corev1.Secret](identity.Secret)
	lost.patch(secret, `{"metadata":{"finalizers":null}}`)
	lost.must(lost.Client.Delete(t.Context(), secret))

	lost.options.Confirm = ""
	_, err := lost.restore(lost.world)
	lost.contains(err, "confirm it with --confirm yes-really-restore")
}
