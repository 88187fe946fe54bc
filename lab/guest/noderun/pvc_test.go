//go:build lab

package noderun_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/guest/guesttest"
)

// pvcNode runs the containers of an encrypted OSD on PVCs. The volumes are LVs, so that they can grow.
type pvcNode struct{ *node }

const pvcUUID = "5d1f0c3e-7a52-4b7e-9c11-2f6a8e4d9b30"

func startPVCs(t *testing.T, name string) pvcNode {
	n := pvcNode{start(t, name, 1)}
	n.sh(`vgcreate pvs /dev/ubdb; lvcreate -y -L 5G -n block pvs; lvcreate -y -L 1G -n db pvs
mkdir /volumes; for v in block db; do ln -s $(realpath -e /dev/pvs/$v) /volumes/$v; done # LVM's links do not survive the pod's lvm.conf
mkdir -p /castellan /castellan-keys /etc/castellan/osd; ` + nodeBin + ` copy /castellan /volumes/block /volumes/db
head -c 128 /dev/urandom | base64 -w0 >/castellan-keys/current
ceph-authtool --gen-print-key | tr -d '\n' >/etc/castellan/osd/key`)
	return n
}

func (n pvcNode) sh(script string) string {
	n.t.Helper()
	return strings.TrimSpace(guesttest.Must(n.t, n.g, "bash", "-ec", script))
}

// onPVCs returns the request for a command on the encrypted OSD.
func onPVCs(id int, uuid string) request {
	const record = `{"id":%d,"uuid":%q,"mode":"raw","encrypted":true,"volumes":{"data":"data","db":"meta"}}`
	return of(osd{record: fmt.Appendf(nil, record, id, uuid)})
}

func (n pvcNode) prepareCommand(adopt bool) string {
	return n.commandLine("prepare-pvc", onPVCs(-1, pvcUUID).with(map[string]any{"adopt": adopt}))
}

func (n pvcNode) activateCommand(o osd) string {
	return n.commandLine("activate", onPVCs(o.ID, o.UUID))
}

func (n pvcNode) prepare(adopt bool) (o osd) {
	n.t.Helper()
	n.ok(json.Unmarshal([]byte(n.sh(n.prepareCommand(adopt)+"; cat /castellan-report")), &o))
	if n.expectOpen(0); !o.Encrypted {
		n.t.Fatalf("%+v", o)
	}
	return o
}

// refused checks that a command fails with a message and leaves the heads of the volumes alone.
func (n pvcNode) refused(command, message string) {
	n.t.Helper()
	const heads = "set -o pipefail; head -c 1M /volumes/block /volumes/db | md5sum"
	before := n.sh(heads)
	if out := n.sh("! " + command + " 2>&1"); !strings.Contains(out, message) || n.sh(heads) != before {
		n.t.Fatalf("want %q and no write:\n%s", message, out)
	}
}

func (n pvcNode) expectOpen(mappings int) {
	n.t.Helper()
	if out := n.sh("dmsetup ls --target crypt"); strings.Count(out, "-dmcrypt") != mappings {
		n.t.Fatalf("want %d mappings: %s", mappings, out)
	}
}

// startOSD delays udev until after the activation, as on a busy node. The directory is sticky, as an
// emptyDir in memory is.
func (n pvcNode) startOSD(o osd) {
	n.t.Helper()
	n.sh(fmt.Sprintf("rm -rf /var/lib/ceph/osd/*; mkdir -m 1777 /var/lib/ceph/osd/ceph-%[2]d; udevadm control --stop-exec-queue; %[1]s\n"+
		"udevadm control --start-exec-queue; udevadm settle; ceph-osd -i %[2]d --setuser ceph --setgroup ceph", n.activateCommand(o), o.ID))
}

// rotate returns the command that installs a new key.
func (n pvcNode) rotate() string {
	return n.keyCommand("luks rotate", n.sh("head -c 128 /dev/urandom | base64 -w0 | tee /castellan-keys/next"))
}

// keyCommand returns the command that installs or checks a key.
func (n pvcNode) keyCommand(command, key string) string {
	r, sum := onPVCs(0, pvcUUID), sha256.Sum256([]byte(key))
	r.Fingerprint = hex.EncodeToString(sum[:8])
	return n.commandLine(command, r)
}

// stopSidecar starts and stops the container that closes the mappings.
func (n pvcNode) stopSidecar() {
	n.t.Helper()
	n.sh(n.commandLine("luks hold", onPVCs(0, pvcUUID)) + ` & until ls -l /proc/$!/fd | grep -q data-block; do sleep .1; done; kill $!; wait $!`)
}

func (n pvcNode) fill() {
	n.t.Helper()
	n.ok(n.c.CreatePool(n.t.Context(), "rbd", "rbd"))
	n.write()
}

// TestEncryptedPVCs creates an OSD, rotates its key while it runs, grows it and wipes it.
func TestEncryptedPVCs(t *testing.T) {
	n := startPVCs(t, "lukspvc")
	const format = "cryptsetup -q luksFormat /volumes/block --key-file /etc/passwd"
	n.sh("mkswap /volumes/block")
	n.refused(n.prepareCommand(false), "PVC data is not used")
	n.sh(format)
	n.refused(n.prepareCommand(false), "encrypted already")
	// An interrupted luksFormat has written the header but no key slot.
	n.sh(format + " --label pvc_name=data --subsystem ceph_fsid=" + n.c.FSID + "; cryptsetup -q erase /volumes/block")
	o := n.prepare(false)
	n.startOSD(o)
	n.fill()
	n.phase("created")

	// Each attempt is killed a little later than the one before, together with its cryptsetup.
	kills := n.sh(`opens() { cryptsetup open --test-passphrase /volumes/$1 --key-file /castellan-keys/$2; }
ms=10 kills=0
until timeout -s KILL ${ms}e-3 unshare --pid --fork --kill-child ` + n.rotate() + `; do
  test $? = 137
  for v in block db; do opens $v current || opens $v next; done
  ms=$((ms * 5 / 4)) kills=$((kills + 1))
done; echo $kills`)
	n.read()
	n.phase("rotated after " + kills + " kills")

	n.ok(n.c.StopOSD(t.Context(), o.ID, false))
	// The replaced key works until the next rotation.
	check := n.keyCommand("luks check", n.sh("cat /castellan-keys/current"))
	n.sh(check + "; cp /castellan-keys/current /tmp/first; mv /castellan-keys/next /castellan-keys/current")
	n.sh(n.rotate() + "; mv /tmp/first /castellan-keys/current; mv /castellan-keys/next /tmp/next")
	n.sh(fmt.Sprintf("%s && exit 1; test $? = 89", check))
	n.refused(n.activateCommand(o), "does not open it")
	n.expectOpen(2)
	n.sh("mv /tmp/next /castellan-keys/next; lvextend -L +1G pvs/block; lvextend -L +1G pvs/db")
	n.startOSD(o)
	n.read()
	for device, gib := range map[string]int{"data-block": 6, "meta-db": 2} {
		n.sh(fmt.Sprintf(`ceph-bluestore-tool show-label --dev /dev/mapper/%s-dmcrypt | tee /dev/stderr | grep '"size": %d'`, device, gib<<30-16<<20))
	}
	n.phase("grown under open mappings")

	n.ok(n.c.StopOSD(t.Context(), o.ID, false))
	n.stopSidecar()
	n.expectOpen(0)
	if again := n.prepare(false); again.ID != o.ID || again.UUID != o.UUID {
		t.Errorf("%+v became %+v", o, again)
	}
	n.sh("mv /castellan-keys/next /castellan-keys/current; dmsetup create data-block-dmcrypt --table '0 8 error'") // a detached volume's
	n.startOSD(o)
	n.read()
	n.ok(n.c.StopOSD(t.Context(), o.ID, false))
	n.phase("restarted over a stale mapping")

	cleanup := n.commandLine("cleanup", onPVCs(o.ID, o.UUID))
	n.sh("rm /castellan-keys/*")
	n.refused(strings.ReplaceAll(cleanup, n.c.FSID, pvcUUID), "does not name this cluster")
	n.sh(cleanup + "; cmp -n 16M /volumes/block /dev/zero; cmp -n 16M /volumes/db /dev/zero")
	n.expectOpen(0)
}

// TestAdoptEncryptedPVCs runs and rotates an OSD that ceph-volume created with Rook's arguments.
func TestAdoptEncryptedPVCs(t *testing.T) {
	n := startPVCs(t, "luksrook")
	n.sh(`CEPH_VOLUME_DMCRYPT_SECRET=$(cat /castellan-keys/current) unshare --mount ceph-volume raw prepare --bluestore --dmcrypt --data /dev/pvs/block --block.db /dev/pvs/db
dmsetup ls --target crypt | cut -f1 | xargs -n1 cryptsetup close`)
	o := n.prepare(true)
	if o.UUID == pvcUUID {
		t.Fatal("the OSD was recreated")
	}
	// Rook's pod leaves its mappings open.
	n.sh("cryptsetup luksOpen --disable-keyring --allow-discards --key-file /castellan-keys/current /dev/pvs/block data-block-dmcrypt")
	n.startOSD(o)
	n.fill()
	n.sh(n.rotate() + "; mv /castellan-keys/next /castellan-keys/current")
	n.ok(n.c.StopOSD(t.Context(), o.ID, false))
	n.stopSidecar()
	n.startOSD(o)
	n.read()
}
