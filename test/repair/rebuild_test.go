package repair

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
)

// oldKey is the key of every user in the backup.
var oldKey, _ = identity.New(rand.Reader, identity.AES256K, time.Now())

// backup returns a backup with the dm-crypt key of osd.0, a setting, a filesystem's record, and users whose keys are all oldKey.
func (w *world) backup() *backup.Archive {
	a := &backup.Archive{FSID: w.id.FSID, ConfigKeys: map[string][]byte{
		"dm-crypt/osd/uuid-0/luks": []byte("luks-0"), "config/osd/x": []byte("setting"), "castellan/filesystems/f": []byte("deleting"),
	}}
	for _, name := range []string{"client.admin", "client.csi", "client.manual", "client.osd-lockbox.uuid-0", "osd.0", "osd.5"} {
		a.Auth += auth.Entity{Name: name, Key: oldKey.Key, Caps: auth.Caps{"mon": "caps of " + name}}.Keyring().Reveal()
	}
	return a
}

func rebuildFromBackup(w *world) (plugin.Outcome, error) {
	return mons(monrepair.Options{Rebuild: true, Backup: w.backup(), Confirm: monrepair.ConfirmRebuild})(w)
}

// encrypted has an OSD whose pod would ask the mons for its key.
func encrypted(t *testing.T) *world {
	w := withoutQuorum(t)
	w.patch(w.get[appsv1.Deployment]("rook-ceph-osd-0"),
		`{"metadata":{"labels":{"encrypted":"true"}},"spec":{"template":{"spec":{"initContainers":[{"name":"activate"}]}}}}`)
	w.answers["auth ls"] = fmt.Sprintf(`{"auth_dump":[{"entity":"client.csi","key":%q},{"entity":"client.osd-lockbox.uuid-0","key":%q}]}`,
		w.id.Key.Reveal(), w.id.Mon.Reveal())
	return w
}

// A rebuild with a backup is killed after each write and run again. The saved progress must hold no key.
func TestRebuildFromABackup(t *testing.T) {
	interrupted(t, encrypted, rebuildFromBackup, func(w *world) {
		if w.repairing() {
			w.refuses("began with a backup", rebuild)
			w.contains(w.get[cephv1.CephCluster]("c").Annotations, "!luks-0", "!"+oldKey.Key.Reveal())
			w.succeeds(rebuildFromBackup)
		}
		w.expectDaemons(oneMon)

		// The new store has the keys from the disks and Secrets, and none from the backup.
		user := func(name, key string) string { return fmt.Sprintf("[%s]\n\tkey = %s\n\tcaps mon = ", name, key) }
		w.contains(w.rebuilt.Keyring, user("client.osd-lockbox.uuid-0", w.id.Mon.Reveal()), "[osd.1]", "!"+oldKey.Key.Reveal())
		// The backup then adds caps, the users that were made by hand, and the config-key store without the filesystem's record.
		w.contains(w.changes, user("client.csi", w.id.Key.Reveal())+`"caps of client.csi"`, user("client.manual", oldKey.Key.Reveal()),
			user("client.osd-lockbox.uuid-0", w.id.Mon.Reveal()), "![osd.", "![client.admin]", "}luks-0", "}setting", "!deleting")
	})
}

func TestRebuildRefusesAnUnfitBackup(t *testing.T) {
	w := encrypted(t)
	other := w.backup()
	other.FSID = "other"
	w.refuses("the backup is of cluster other", mons(monrepair.Options{Rebuild: true, Backup: other}))

	// osd.1 is encrypted and newer than the backup, which so lacks its key.
	w.patch(w.get[appsv1.Deployment]("rook-ceph-osd-1"), `{"metadata":{"labels":{"encrypted":"true"}}}`)
	w.refuses("the nodes of rook-ceph-osd-1 until", mons(monrepair.Options{Rebuild: true, Backup: w.backup()}))
	w.refuses("lose-dmcrypt-keys", rebuildFromBackup)

	// A backup cannot be added during the first step of a rebuild.
	w = withoutQuorum(t)
	w.writesLeft = 1
	_, _ = rebuild(w)
	w.writesLeft = unlimitedWrites
	w.refuses("began without a backup", rebuildFromBackup)
}

// The newest map has two OSDs up whose disks the rebuild does not read: osd.0 has another uuid there, and osd.2 has no Deployment.
func TestRebuildNeedsEveryRunningOSD(t *testing.T) {
	w := withoutQuorum(t)
	w.answers["osdmap"] = `{"osds":[{"osd":0,"up":1,"uuid":"replacement"},{"osd":2,"up":1,"uuid":"new"},{"osd":3,"up":0,"uuid":"dead"}]}`
	_, err := rebuild(w)
	w.contains(err, "not read: osd.0, osd.2;")
	w.contains(w.changes, "!commit")
	w.succeeds(mons(monrepair.Options{Rebuild: true, Skip: []int{0, 2}}))
}

// A rebuild needs OSDs of both data zones, w and e, unless Ceph had already given one zone up. osd.0 is always in zone w.
func TestRepairsOfAStretchCluster(t *testing.T) {
	const healthy, oneZoneGivenUp = 0, 1 // the values of degraded_stretch_mode
	stretched := func(zoneOfOSD1 string, degraded int) *world {
		w := withoutQuorum(t)
		w.patch(w.get[cephv1.CephCluster]("c"), `{"spec":{"mon":{"stretchCluster":{"zones":[{"name":"w"},{"name":"e"},{"name":"a","arbiter":true}]}}}}`)
		for id, zone := range []string{"w", zoneOfOSD1} {
			w.patch(w.get[appsv1.Deployment](fmt.Sprint("rook-ceph-osd-", id)), `{"metadata":{"labels":{"topology-location-zone":"`+zone+`"}}}`)
		}
		w.answers["osdmap"] = fmt.Sprintf(`{"stretch_mode":{"stretch_mode_enabled":true,"degraded_stretch_mode":%d}}`, degraded)
		return w
	}

	stretched("e", healthy).succeeds(restoreQuorum)
	stretched("e", healthy).succeeds(rebuild)
	stretched("w", oneZoneGivenUp).succeeds(rebuild)

	w := stretched("w", healthy)
	_, err := rebuild(w)
	w.contains(err, "only one data zone")
	w.contains(w.changes, "!commit")
}

// events counts the bytes in an MDS journal: those that its header has recorded, and those that were written after the header.
type events struct{ recorded, unrecorded int }

// addRank gives the metadata pool a rank with a journal.
func (w *world) addRank(rank int, journal events) {
	const size = 4 << 20
	header, _ := binary.Append([]byte("\x02\x02\x54\x00\x00\x00\x13\x00\x00\x00ceph fs volume v011"), binary.LittleEndian,
		[]uint64{size, size + 588, size + 588, size + 588 + uint64(journal.recorded), 1<<32 | size, size})
	w.answers[fmt.Sprintf("stat mds%d_inotable", rank)] = "size 34"
	w.answers[fmt.Sprintf("get 20%d.00000000 -", rank)] = string(header)
	w.answers[fmt.Sprintf("get 20%d.00000001 -", rank)] = strings.Repeat("x", 588+journal.recorded+journal.unrecorded)
}

// withRanks has a filesystem whose ranks 0 to 2 are active, and whose rank 3 has stopped.
func withRanks(t *testing.T) *world {
	w := withoutQuorum(t)
	w.addRank(1, events{recorded: 900})
	w.addRank(2, events{unrecorded: 588}) // it has just started
	w.addRank(3, events{recorded: 48})    // it has stopped
	w.answers["fs dump"] = `{"epoch":1,"filesystems":[{"id":7,"mdsmap":{"fs_name":"f","in":[0,1,2],"stopped":[3]}}]}`
	return w
}

func TestRebuildRestoresTheRanksBeforeAnMDSCanStart(t *testing.T) {
	interrupted(t, withRanks, rebuild, func(w *world) {
		if w.repairing() {
			w.succeeds(rebuild)
		}
		w.expectDaemons(oneMon)
		// The ranks are set before the filesystem becomes joinable.
		before, _, joined := strings.Cut(fmt.Sprint(w.changes), "joinable")
		w.contains(fmt.Sprint(joined, before), "true[", "ranks map[7:{3 1}]", "fs compat f")
	})

	// If Ceph does not show the ranks afterwards, the rebuild fails, and its cancellation keeps the filesystem from starting.
	w := withRanks(t)
	w.answers["fs dump"] = strings.Replace(w.answers["fs dump"], "0,1,2", "0", 1)
	_, err := rebuild(w)
	w.contains(err, "has not got its 3 active and 1 stopped ranks")
	w.contains(w.succeeds(abort), "STARTING IT WOULD DAMAGE IT")
	if !kube.Skipped(w.get[cephv1.CephFilesystem]("f")) || slices.ContainsFunc(w.changes, func(c string) bool { return strings.Contains(c, "joinable") }) {
		t.Errorf("the filesystem can start: %v", w.changes)
	}

	// An active rank above a stopped one is left to an expert.
	w = withRanks(t)
	w.addRank(4, events{recorded: 900})
	w.contains(w.succeeds(rebuild), "NOT recovered, because MDS rank 4")
	w.contains(w.changes, "!joinable")
}
