package operator_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// The kernel sets a disk offline after a fault of its cable, and udev keeps the signature. The data is intact.
func TestUnreadableOSDDiskIsNotToBeWiped(t *testing.T) {
	w := newWorld(t)
	node, disk := w.diskOf(1)
	w.sim.Replacing(func(*sim.Replacements) {
		disk.Links = []string{"/dev/disk/by-id/ata-OF_OSD_1"}
		disk.ReadError = "no such device or address"
	})
	cl := w.cluster()
	metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, "1")
	w.must(w.client.Update(t.Context(), cl))
	w.settle()

	if answer := w.answerAbout("node/" + node); !strings.Contains(answer, disk.ReadError) {
		t.Errorf("want the read error:\n%s", answer)
	}

	t.Log("the disk answers again, and its OSD starts")
	w.sim.Pull(node, disk.Name).ReadError = ""
	w.sim.Put(node, disk)
	w.settle()
	w.why("osd.1", "ok")
	if answer := w.answerAbout("node/" + node); strings.Contains(answer, "wipefs") {
		t.Errorf("want no advice to wipe the disk of osd.1:\n%s", answer)
	}
}
