package repair

import (
	"crypto/rand"
	"encoding/base64"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
)

func recoverKeys(w *world) (plugin.Outcome, error) {
	return onCluster(monrepair.RecoverKeys)(w)
}

// adminEntry encodes client.admin as the auth database does.
func adminEntry(key ceph.Secret) string {
	raw, _ := base64.StdEncoding.DecodeString(key.Reveal())
	return "\x08\x00\x00\x00\x05\x00\x00\x00admin\x03\xff\xff\xff\xff\xff\xff\xff\xff" + string(raw) + "\x04\x00\x00\x00"
}

// rotatedSinceBackup has an old Secret, a crashing osd.1, and a mon a that has missed the rotation. The store
// of mon b also has many earlier keys, and a later one that was reverted.
func rotatedSinceBackup(t *testing.T) *world {
	w := newWorld(t)
	w.quorum = true
	w.answers["store of a"] = adminEntry(w.id.Key)
	for name, ready := range map[string]string{"rook-ceph-osd-0-x": "true", "rook-ceph-osd-1-x": "false"} {
		w.patch(w.get[corev1.Pod](name), `{"status":{"containerStatuses":[{"name":"osd","ready":`+ready+`}]}}`)
	}

	// Of ten keys that were created an hour apart, the last but one is the valid one.
	for hours := range 10 {
		id, err := identity.New(rand.Reader, identity.AES, time.Now().Add(time.Duration(hours)*time.Hour))
		w.must(err)
		w.answers["store of b"] += adminEntry(id.Key)
		if hours == 8 {
			w.id.Key, w.id.Mon = id.Key, id.Mon
		}
	}
	return w
}

func TestRecoverKeys(t *testing.T) {
	interrupted(t, rotatedSinceBackup, recoverKeys, func(w *world) {
		w.succeeds(recoverKeys)
		id, err := identity.Parse(w.get[corev1.Secret](identity.Secret).Data)
		if err != nil || id.FSID != w.id.FSID || !id.Key.Equal(w.id.Key) || !id.Mon.Equal(w.id.Mon) {
			t.Errorf("the Secret does not have Ceph's keys: %v", err)
		}
		if w.get[corev1.ConfigMap](cephx.RotationRecord.Name()) == nil {
			t.Error("the operator would not repair the Secrets that it writes only once")
		}
		w.contains(w.changes, "ceph osd down 1", "! 0") // only the stopped OSD is marked down
		w.contains(w.succeeds(recoverKeys), "already")
	})
}

func TestRecoverKeysSavesOnlyAKeyThatWorks(t *testing.T) {
	w := rotatedSinceBackup(t)
	w.quorum = false
	w.refuses("nothing was changed", recoverKeys)
}
