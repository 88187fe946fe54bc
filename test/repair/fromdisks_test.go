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
	"github.com/castellan-storage/castellan/internal/ceph/journal"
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
func withoutBackup(t *testing.T) *lost {
	l := withoutKubernetes(t)
	l.archive = nil
	l.answers["store of b"] = adminEntry(l.id.Key)
	for _, found := range l.found {
		found.Stores[0].OSDs = []int{0, 1}
		found.Stores[0].Release = 20
		found.Stores[0].Epoch = 50 // the OSDs are at the maps 48 to 50
		found.MonKeys = map[string]string{found.Stores[0].ID: l.id.Mon.Reveal()}
		for i := range found.OSDs {
			found.OSDs[i].FSID = l.id.FSID
		}
	}

	c := &cephv1.CephCluster{ObjectMeta: named("c")}
	c.Spec.DataDirHostPath = "/d"
	c.Spec.Network.Provider = "host"
	c.Spec.CephVersion.Image = "ceph"
	c.Status.CephVersion = &cephv1.ClusterVersion{Image: "ceph", Version: "20.2.4-0"}
	class := &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "block"}, Provisioner: ns + ".rbd.csi.ceph.com", Parameters: map[string]string{"clusterID": ns, "pool": "pool"},
	}
	l.add(c, class, &corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class.Name}})

	l.volumes = []provisioned.Volume{{
		Place: provisioned.Place{Pool: "pool"}, Volume: journal.Volume{Request: "old", Namespace: ns}, Name: "csi-vol-" + uuid, PlaceID: 3, Size: 1 << 30, PVC: "data",
	}}
	return l
}

func (l *lost) cluster() *cephv1.CephCluster { return get[cephv1.CephCluster](l.world, "c") }

func (l *lost) volumeOfData() string {
	return get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName
}

// claimsAreHeld reports whether the operator keeps the CSI drivers and the bucket claims waiting.
func (l *lost) claimsAreHeld() bool {
	return identity.RestoreOf(get[corev1.Secret](l.world, identity.Secret).Annotations).Volumes
}

// checkNothingEmpty fails if the operator would now start mons that have no store, or the PVC could get a new volume.
func (l *lost) checkNothingEmpty() {
	l.t.Helper()
	secret := get[corev1.Secret](l.world, identity.Secret)
	if secret == nil || string(secret.Data["fsid"]) != l.id.FSID {
		return // the operator waits for the user, or runs the second cluster
	}
	annotations := l.cluster().Annotations
	if annotations[names.MonRepairAnnotation] == "" && !strings.Contains(fmt.Sprint(l.changes), "rename-bucket") {
		l.t.Error("the operator is not paused")
	}
	if !l.claimsAreHeld() && l.volumeOfData() == "" {
		l.t.Error("the PVC would be provisioned")
	}
}

func (l *lost) checkRestored() {
	l.t.Helper()
	id, err := identity.Parse(get[corev1.Secret](l.world, identity.Secret).Data)
	if err != nil || id.FSID != l.id.FSID || !id.Key.Equal(l.id.Key) || !id.Mon.Equal(l.id.Mon) {
		l.t.Errorf("want the identity of the stores, got fsid %s: %v", id.FSID, err)
	}
	l.contains(l.deployments(), "mon-b=1", "!osd", "!mon-a", "!mon-d")
	l.checkOSDsHandedOver()
	if l.claimsAreHeld() {
		l.t.Error("the claims are still held")
	}
	l.contains(fmt.Sprint(l.cluster().Annotations, l.volumeOfData()), "map[]old")

	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "old"}}
	if !l.exists(volume) || volume.Spec.CSI.VolumeHandle != "0001-0009-rook-ceph-0000000000000003-"+uuid {
		l.t.Errorf("want the old volume, got %v", volume.Spec.CSI)
	}
}

func (l *lost) deployments() (found []string) {
	var list appsv1.DeploymentList
	l.must(l.List(l.t.Context(), &list))
	for _, d := range list.Items {
		found = append(found, fmt.Sprint(d.Name, "=", *d.Spec.Replicas))
	}
	return found
}

// startSecondCluster does what an operator does that knows nothing of the stores. Its mon d runs on new0.
func (l *lost) startSecondCluster() {
	second, _ := identity.New(rand.Reader, identity.AES, time.Now())
	second.FSID = otherFSID
	owned := func(name string, finalizers ...string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: ns, Name: name, Finalizers: finalizers, OwnerReferences: []metav1.OwnerReference{pods.Owner(l.cluster())}}
	}
	mon := &appsv1.Deployment{ObjectMeta: owned("rook-ceph-mon-d"), Spec: appsv1.DeploymentSpec{Replicas: new(int32(1))}}
	mon.Labels = map[string]string{"app": "rook-ceph-mon", "mon": "d", "ceph_daemon_id": "d", "ceph_daemon_type": "mon"}
	mon.Spec.Template.Labels = mon.Labels
	l.add(mon,
		&corev1.Secret{ObjectMeta: owned(identity.Secret, "protected"), Data: second.Data()},
		&corev1.ConfigMap{ObjectMeta: owned(endpoints.ConfigMap, "protected"), Data: map[string]string{"data": "d=127.0.1.1:6789"}},
		&corev1.Secret{ObjectMeta: owned("rook-csi-rbd-node")},
		&corev1.Secret{ObjectMeta: named("of-the-user")})
	l.patch(l.cluster(), `{"status":{"ceph":{"fsid":"`+otherFSID+`"}}}`)
	l.found["new0"].Stores = append(l.found["new0"].Stores, wire.FoundStore{ID: "d", FSID: otherFSID, InUse: true})

	l.options.FSID = l.id.FSID
	l.options.Confirm = restore.ConfirmReplace
}

func TestRestoreFromDisksResumes(t *testing.T) {
	t.Run("in place of a second cluster", func(t *testing.T) { interruptRestoreFromDisks(t, true) })
	t.Run("into a waiting CephCluster", func(t *testing.T) {
		testlevel.Slow(t)
		interruptRestoreFromDisks(t, false)
	})
}

func interruptRestoreFromDisks(t *testing.T, second bool) {
	var l *lost
	interrupted(t, func(t *testing.T) *world {
		if l = withoutBackup(t); second {
			l.startSecondCluster()
		}
		return l.world
	}, func(w *world) (plugin.Outcome, error) { return l.restore(w) }, func(w *world) {
		l.checkNothingEmpty()
		if w.repairing() || l.claimsAreHeld() {
			w.succeeds(l.restore)
		}
		l.checkRestored()
		if !second {
			return
		}

		w.contains(get[corev1.ConfigMap](w, endpoints.ConfigMap).Data, "maxMonId:3")
		if get[corev1.Secret](w, "rook-csi-rbd-node") != nil || get[corev1.Secret](w, "of-the-user") == nil || l.cluster().Status.CephStatus != nil {
			t.Error("want the second cluster's keys and status to be gone, and the user's Secret to stay")
		}
	})
}

func TestAbortedRestoreFromDisksStartsOver(t *testing.T) {
	for _, step := range []string{"objects", "commit", "osds"} {
		t.Run(step, func(t *testing.T) {
			if step != "commit" {
				testlevel.Slow(t)
			}
			var l *lost
			interrupted(t, func(t *testing.T) *world {
				l = withoutBackup(t)
				l.stopAt(step)
				return l.world
			}, func(w *world) (plugin.Outcome, error) { return l.abort(w) }, func(w *world) {
				w.succeeds(l.abort)
				w.contains(l.deployments(), "!mon", "!osd")
				if get[corev1.Secret](w, identity.Secret) != nil || w.repairing() {
					t.Errorf("want a CephCluster that waits as before, got the annotations %v", l.cluster().Annotations)
				}
			})

			l.patch(l.cluster(), `{"status":{"version":{"image":"ceph","version":"20.2.4-0"}}}`) // as the operator detects it again
			l.succeeds(l.restore)
			l.checkRestored()
		})
	}
}

// The version Job's pod has ended by the time that it has the answer.
func TestRestoreFromDisksReadsTheVersionJob(t *testing.T) {
	l := withoutBackup(t)
	l.patch(l.cluster(), `{"status":{"version":null}}`)

	pod := &corev1.Pod{ObjectMeta: named("version"), Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "version", Image: "ceph"}}}}
	pod.Labels = map[string]string{"app": names.VersionJob}
	end := &corev1.ContainerStateTerminated{Message: "ceph version 20.2.4 (0123456789abcdef0123456789abcdef01234567) tentacle (stable)"}
	pod.Status = corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: end}}}}
	l.add(pod)

	l.succeeds(l.restore)
	l.checkRestored()
}

func otherCluster() *cephv1.CephCluster {
	return &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: "c"}}
}

func TestRestoreFromDisksRefuses(t *testing.T) {
	otherStore := wire.FoundStore{ID: "c", FSID: otherFSID, Members: []string{"c"}, Epoch: 500}
	for want, change := range map[string]func(*lost){
		"confirm it with --confirm yes-really-restore": func(l *lost) { l.options.Confirm = "" },
		"the restore needs your CephCluster":           func(l *lost) { l.must(l.Client.Delete(t.Context(), l.cluster())) },
		"no node has a mon store or a disk of a lost":  func(l *lost) { l.found = nil },
		"is no fsid":                  func(l *lost) { l.found["new0"].Stores[0].FSID = "../x" },
		"mon a on new0 is running":    func(l *lost) { l.found["new0"].Stores[0].InUse = true },
		"the cluster has run Ceph 19": func(l *lost) { l.found["new1"].Stores[0].Release = 19 },
		"apply only to a backup":      func(l *lost) { l.options.Image = "other" },
		"would destroy the restored data": func(l *lost) {
			l.patch(l.cluster(), `{"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
		},
		"only a backup knows the volumes and keys of OSDs on PVCs": func(l *lost) {
			l.patch(l.cluster(), `{"spec":{"storage":{"storageClassDeviceSets":[{"name":"set"}]}}}`)
		},

		// The stores of two clusters.
		"several clusters; choose one with --fsid: ": func(l *lost) { l.found["new0"].Stores = append(l.found["new0"].Stores, otherStore) },
		"--fsid: no node has a mon store or a disk":  func(l *lost) { l.options.FSID = otherFSID },
		"is not lost: it belongs to namespace other": func(l *lost) {
			l.options.FSID = l.id.FSID
			l.add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: identity.Secret}, Data: l.id.Data()}, otherCluster())
		},

		// A missing node.
		"not ready, and may have disks or mons: late": func(l *lost) { l.add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "late"}}) },
		"no node has osd.0":                           func(l *lost) { l.found["new0"].OSDs = nil },
		"the stores of the mons b were not found":     func(l *lost) { l.found["new1"].Stores = nil },
		"add --rebuild-mons":                          func(l *lost) { l.loseStores() },

		// An outdated store does not take the place of a newer one.
		"readable and up to date": func(l *lost) {
			l.found["new0"].Stores[0].Epoch--
			l.options.Skip = []string{"mon.b"}
			l.options.Minority = true
		},

		"osd.0 is encrypted, and only a mon's store or a backup has its key": func(l *lost) {
			l.loseStores()
			l.found["new0"].OSDs[0].Encrypted = true
			l.options.Rebuild = true
		},

		// A second cluster.
		"has started another cluster; to replace that": func(l *lost) { l.startSecondCluster(); l.options.FSID = "" },
		"expected yes-really-replace-cluster":          func(l *lost) { l.startSecondCluster(); l.options.Confirm = monrepair.ConfirmRestore },
		"may hold new data in PersistentVolume pv": func(l *lost) {
			l.startSecondCluster()
			volume := pv(otherFSID, nil)
			volume.Annotations = map[string]string{"pv.kubernetes.io/provisioned-by": "driver"}
			l.add(volume)
		},
	} {
		l := withoutBackup(t)
		change(l)
		if l.refuses(want, l.restore); len(l.survey) > 0 {
			t.Errorf("%s: pods are left", want)
		}
	}
}

func TestRestoreFromDisksCopesWith(t *testing.T) {
	withOtherCluster := func(l *lost) {
		l.found["new0"].Stores = append(l.found["new0"].Stores, wire.FoundStore{ID: "d", FSID: otherFSID, Members: []string{"d"}, Epoch: 500})
		l.found["new0"].OSDs = append(l.found["new0"].OSDs, wire.OSD{ID: 1, UUID: "other", FSID: otherFSID, Mode: "raw"})
	}
	for name, change := range map[string]func(*lost){
		"the stores of two clusters": func(l *lost) {
			withOtherCluster(l)
			l.options.FSID = l.id.FSID
		},
		"the cluster of another namespace": func(l *lost) {
			withOtherCluster(l)
			l.add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: identity.Secret}, Data: map[string][]byte{"fsid": []byte(otherFSID)}},
				otherCluster())
		},
		"a tenant's Secret with the cluster's fsid": func(l *lost) {
			l.add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: identity.Secret}, Data: l.id.Data()})
		},
		"an outdated store": func(l *lost) {
			old := wire.FoundStore{ID: "d", FSID: l.id.FSID, Members: []string{"d"}, Epoch: 3, Version: 9000, OSDs: []int{7}}
			l.found["new0"].Stores = append(l.found["new0"].Stores, old)
		},
		"a node that is lost for good": func(l *lost) {
			l.add(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "late"}})
			l.found["new1"].Stores[0].OSDs = []int{0, 1, 3}
			l.options.Skip = []string{"late", "osd.3"}
		},
		"only the identity is lost": func(l *lost) {
			mon := &appsv1.Deployment{ObjectMeta: named("rook-ceph-mon-a"), Spec: appsv1.DeploymentSpec{Replicas: new(int32(0))}}
			mon.Labels = map[string]string{"app": "rook-ceph-mon", "mon": "a", "ceph_daemon_id": "a", "ceph_daemon_type": "mon"}
			l.add(mon, &corev1.ConfigMap{ObjectMeta: named(endpoints.ConfigMap), Data: map[string]string{"data": "a=127.0.1.1:6789"}})
			l.patch(l.cluster(), `{"status":{"ceph":{"fsid":"`+l.id.FSID+`"}}}`)
		},
		"an encrypted OSD": func(l *lost) { l.found["new0"].OSDs[0].Encrypted = true },
	} {
		t.Run(name, func(t *testing.T) {
			l := withoutBackup(t)
			change(l)
			l.succeeds(l.restore)
			l.checkRestored()
		})
	}
}

// A node that comes back may have the store of any earlier mon.
func TestRebuildFromDisksAvoidsTheNamesOfEarlierMons(t *testing.T) {
	l := withoutBackup(t)
	l.loseStores()
	l.options.Rebuild = true
	l.options.Confirm = monrepair.ConfirmRebuild
	l.stopAt("stage")
	l.contains(l.deployments(), "mon-cw=0")
}

func TestRebuildFromDisksWaitsForTheCephFilesystem(t *testing.T) {
	l := withoutBackup(t)
	l.loseStores()
	l.options.Rebuild = true
	l.options.Confirm = monrepair.ConfirmRebuild
	l.answers["osd pool ls"] = `[{"pool_id":4,"pool_name":"m","application_metadata":{"cephfs":{"metadata":"f"}}}]`
	l.stopAt("commit")
	l.id, _ = identity.Parse(get[corev1.Secret](l.world, identity.Secret).Data) // the rebuilt store has these keys
	l.stopAt("filesystems")

	l.p.Timeout = 50 * time.Millisecond
	_, err := l.restore(l.world)
	l.contains(err, "waiting for a CephFilesystem")

	l.p.Timeout = time.Minute
	l.options.Skip = []string{"f"}
	l.contains(l.succeeds(l.restore).Notes, "Filesystem f (fscid 1) was NOT recovered")
}

func TestMinorityMustNotBeBehindTheOSDs(t *testing.T) {
	l := withoutBackup(t)
	l.found["new0"].Stores = nil
	l.found["new1"].Stores[0].Epoch = 9
	l.options.Minority = true
	_, err := l.restore(l.world)
	l.contains(err, "the store of mon b is outdated, because it ends at OSD map 9")
	l.contains(l.changes, "!commit")

	l.found["new1"].Stores[0].Epoch = 50
	l.succeeds(l.restore)
	l.checkRestored()
}

// After a rollback of the nodes' system disks, the stores agree with each other.
func TestMajorityMustNotBeBehindTheOSDs(t *testing.T) {
	l := withoutBackup(t)
	for _, found := range l.found {
		found.Stores[0].Epoch = 9
	}
	_, err := l.restore(l.world)
	l.contains(err, "the store of mon b is outdated", "add --rebuild-mons --skip mon.b,mon.a")
	l.contains(l.changes, "!commit")

	l.options.Rebuild = true
	l.options.Skip = []string{"mon.b", "mon.a"}
	l.options.Confirm = monrepair.ConfirmRebuild
	l.stopAt("commit")
	l.contains(l.deployments(), "mon-cy=0", "!mon-b")
}

func TestRestoreFromDisksSparesAClusterThatStartsDuringThePrompt(t *testing.T) {
	l := withoutBackup(t)
	l.options.Confirm = ""
	l.p.Interactive = true
	answer, typed := io.Pipe()
	l.p.In = answer
	l.p.Out = writerFunc(sync.OnceFunc(func() {
		l.startSecondCluster()
		go func() { _, _ = io.WriteString(typed, "yes-really-restore\n") }()
	}))
	l.refuses("has just started cluster "+otherFSID, l.restore)
}

func TestRestoreFromDisksStartsOverWithoutAnIdentity(t *testing.T) {
	l := withoutBackup(t)
	l.succeeds(l.restore)
	secret := get[corev1.Secret](l.world, identity.Secret)
	l.patch(secret, `{"metadata":{"finalizers":null}}`)
	l.must(l.Client.Delete(t.Context(), secret))

	l.options.Confirm = ""
	_, err := l.restore(l.world)
	l.contains(err, "confirm it with --confirm yes-really-restore")
}
