//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestSwapOnly replaces disks whose data has nowhere to go, on three nodes with one disk each and under
// checksummed writes: first a dead disk, without any command, then all three for larger ones.
func TestSwapOnly(t *testing.T) {
	r := &replacements{cluster: start(t, "e2eswap", 3)}
	r.up(t)
	r.fill(t)
	r.blockStorage(t)
	r.seen = r.follow(t)
	pvc := r.createPVC(t, "pvc-rbd.yaml")
	w := r.startWriter(t, pvc, "node1")

	for _, step := range []struct {
		name string
		run  func(*testing.T, *replacements)
	}{
		{"a dead disk", testSwapDeadDisk},
		{"larger disks", testSwapLargerDisks},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t, r) }) {
			t.FailNow()
		}
		w.progress(t)
	}

	r.verify(t, pvc, "node2", w.stop(t))
	r.readAll(t)
}

// testSwapDeadDisk lets a disk die, swaps it, and runs no command.
func testSwapDeadDisk(t *testing.T, r *replacements) {
	r.patch(t, `{"spec":{"storage":{"replaceSwappedDisks":true}}}`)
	o := r.osd(t, 2)
	slot := r.diskOf(t, o).Slot
	r.lab.PullDisk(t, o.node, o.device)

	// A real disk would return errors now; a lab disk does so only when it is reopened.
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", fmt.Sprintf("app=rook-ceph-osd,ceph-osd-id=%d", o.id), "--grace-period=1", "--wait=false")
	r.untilOSD(t, o.id, "is down", func(m osdMapEntry) bool { return !m.up })
	r.untilSlotIsSeenEmpty(t, o)

	begun := time.Now()
	if _, err := r.lab.Control.AddDisk(t.Context(), o.node, control.NewDisk{Size: 10 << 30, Slot: slot}); err != nil {
		t.Fatal(err)
	}
	r.deploymentUntil(t, o.id, "the swap is accepted as the request", has(runningAnnotation))
	measured(t, "swap-dead/until-accepted", time.Since(begun))
	r.untilOnNewDisk(t, o)
	measured(t, "swap-dead/until-up", time.Since(begun))

	r.untilAllCopies(t)
}

// untilSlotIsSeenEmpty waits for what the operator does long before a person arrives with the new disk: it has
// scanned the node after the old disk left, and watches the node again.
func (r *replacements) untilSlotIsSeenEmpty(t *testing.T, o osd) {
	t.Helper()
	testlab.Until(t, stepTimeout, "node "+o.node+" is scanned and watched", func(ctx context.Context) error {
		report, err := r.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace).Get(ctx, "rook-ceph-osd-"+o.node+"-status", metav1.GetOptions{})
		if err != nil {
			return err
		}
		watch, err := r.lab.Kube().BatchV1().Jobs(ceph.Namespace).Get(ctx, "rook-ceph-osd-watch-"+o.node, metav1.GetOptions{})
		if err != nil {
			return err
		}

		scannedAfter := report.Labels["castellan.ceph.io/after-watch"]
		if scannedAfter == "" || scannedAfter == string(watch.UID) || watch.Status.Active == 0 {
			return fmt.Errorf("the last scan followed the watch %q, and the watch %s has the status %+v", scannedAfter, watch.UID, watch.Status)
		}
		return nil
	})
}

// testSwapLargerDisks gives the consent for one disk after the other. Each OSD must have noout while it is stopped.
func testSwapLargerDisks(t *testing.T, r *replacements) {
	const larger = 15 << 30
	old := []osd{r.osd(t, 0), r.osd(t, 1), r.osd(t, 2)}
	sh := r.terminal(t)
	sh.expect(t, "kubectl castellan osd replace 0", 1, "(?s)up, in.*--confirm yes-really-replace-osd-0")
	sh.expect(t, "kubectl castellan osd replace 0 --watch --confirm yes-really-replace-osd-0", 1, "kubectl castellan -n rook-ceph osd replace 0 --one-copy-fewer")
	sh.expect(t, "kubectl castellan osd replace 0 1 2 --one-copy-fewer", 1, "one disk at a time")

	for _, o := range old {
		sh.run(t, fmt.Sprintf("kubectl castellan osd replace %d --one-copy-fewer --confirm yes-really-replace-osd-%[1]d", o.id))
		r.untilOffered(t, []osd{o})
		sh.expect(t, "kubectl castellan ceph health detail", 0, fmt.Sprintf(`osd\.%d has flags noout`, o.id))
		r.untilOSD(t, o.id, "is stopped, but not destroyed", func(m osdMapEntry) bool { return !m.up && m.uuid == o.uuid })
		for _, other := range old {
			if m, err := r.seen.osd(other.id); other.id != o.id && err == nil && !m.up {
				t.Fatalf("osd.%d is %+v, want it to run while osd.%d is stopped", other.id, m, o.id)
			}
		}

		begun := time.Now()
		r.lab.SwapDisk(t, o.node, o.device, control.Swap{Size: larger})
		r.untilOnNewDisk(t, o)
		measured(t, fmt.Sprintf("swap-larger-%d/until-up", o.id), time.Since(begun))
		r.untilAllCopies(t)
	}

	testlab.Until(t, stepTimeout, "noout is cleared", func(context.Context) error {
		if health := sh.run(t, "kubectl castellan ceph health detail"); strings.Contains(health, "noout") {
			return errors.New(health)
		}
		return nil
	})
	for _, o := range old {
		if got := r.weight(t, o.id); got < 1.4*o.weight {
			t.Errorf("osd.%d has the CRUSH weight %v, want about 1.5 times %v", o.id, got, o.weight)
		}
	}
}

// untilOffered returns the first of the OSDs whose disk the status asks to pull.
func (r *replacements) untilOffered(t *testing.T, osds []osd) (offered osd) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the next disk may be pulled", func(ctx context.Context) error {
		var waits []error
		for _, o := range osds {
			phase, waitsFor, err := r.replacement(ctx, o.id)
			if strings.HasPrefix(waitsFor, "pull the disk") {
				offered = o
				return nil
			}
			waits = append(waits, err, fmt.Errorf("osd.%d is %s: %s", o.id, phase, waitsFor))
		}
		return errors.Join(waits...)
	})
	return offered
}

func (r *replacements) untilOSD(t *testing.T, id int, what string, is func(osdMapEntry) bool) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("osd.%d %s", id, what), func(ctx context.Context) error {
		m, err := r.seen.osd(id)
		if err == nil && !is(m) {
			phase, waitsFor, _ := r.replacement(ctx, id) // there may be none
			err = fmt.Errorf("it is %+v, and its replacement is %q: %s", m, phase, waitsFor)
		}
		return err
	})
}

func (r *replacements) untilOnNewDisk(t *testing.T, o osd) {
	t.Helper()
	r.untilOSD(t, o.id, "is up and in on the new disk", func(m osdMapEntry) bool { return m.up && m.in && m.uuid != o.uuid })
}

// untilAllCopies waits until every replacement has ended and all PGs are clean.
func (r *replacements) untilAllCopies(t *testing.T) {
	t.Helper()
	for id := range r.ceph.OSDs {
		r.deploymentUntil(t, id, "no mark is left", func(d *appsv1.Deployment) error {
			return errors.Join(unmarked(d), not(has(replacedAnnotation)(d)))
		})
	}
	testlab.Until(t, stepTimeout, "all PGs are active and clean", func(context.Context) error { return r.seen.isClean() })
	r.sameOSDs(t)
	r.readAll(t)
}
