package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// A swap destroys an OSD because its disk is gone. It is not gone while any node reports it.
func TestSwapSparesAnOSDThatAnotherNodeReports(t *testing.T) {
	bs := fixtures{}
	rescan := func(n int) kittest.Act {
		return bs.edit(func(cl *cephv1.CephCluster) {
			metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, fmt.Sprint(n))
		})
	}

	// While a loose cable hides the disk of osd.2 from n3, root on n2 writes that OSD's uuid into the label of a spare disk.
	claim := bs.act("n2 claims osd.2", func(_ context.Context, b *fixture) error {
		b.sim.Break(ceph.OSDName(2), true)
		b.plug("n2", "sdc", 1).OSD = new(*b.pulled["n3"].OSD)
		return nil
	})

	// n2 writes its own report, so it can keep the claim there whatever its scans find.
	insist := bs.act("n2 keeps osd.2 in its report", func(ctx context.Context, b *fixture) error {
		key := client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap("n2")}
		var claimed corev1.ConfigMap
		b.tamper = func(ctx context.Context) {
			var report corev1.ConfigMap
			if b.c.Get(ctx, key, &report) == nil && report.Data[reports.OSDsKey] != claimed.Data[reports.OSDsKey] {
				report.Data[reports.OSDsKey] = claimed.Data[reports.OSDsKey]
				_ = b.c.Update(ctx, &report)
			}
		}
		return b.c.Get(ctx, key, &claimed)
	})

	with := func(field bool) story {
		return story{
			cluster: single,
			acts: steps(
				bs.replaceSwapped(field),
				bs.mayGo(2),
				bs.unplug(2),
				claim,
				rescan(1),
				insist,
				bs.putBack("n3"),
				rescan(2),
				bs.reports("is reported by nodes n2 and n3"),
				bs.exchange("n2", "sdc"),
				bs.minute(),
				bs.intact(),
			),
		}
	}
	bs.playAll(t, map[string]story{"control without the field": with(false), "with the field": with(true)})
}

// The usual mistake is the neighbouring bay of the right machine. The guide says to put that disk back.
func TestWrongDiskOfTheSameHostCanBePutBack(t *testing.T) {
	bs := fixtures{}
	wrongBay := bs.act("the user pulls the working disk of n1, and inserts the new one there", func(_ context.Context, b *fixture) error {
		b.pulled["n1"] = *b.sim.Pull("n1", "sdc")
		b.plug("n1", "sdc", 1)
		return nil
	})
	with := func(field bool) story {
		return story{
			cluster: small,
			acts: slices.Concat(
				steps(
					bs.replaceSwapped(field),
					bs.fill(55),
					bs.broken(0, true),
				),
				bs.minutes(6),
				steps(
					bs.mayGo(1),
					wrongBay,
					bs.putBack("n1"),
					bs.intact(),
					bs.asBefore(1),
				),
			),
		}
	}
	bs.playAll(t, map[string]story{"control without the field": with(false), "with the field": with(true)})
}

func TestSwapInDoubt(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	deadForLong := func(id int) []kittest.Act {
		return append(steps(
			bs.replaceSwapped(true),
			bs.broken(id, true),
		), bs.minutes(5)...)
	}
	const advice = "if you have pulled the wrong disk, put it back"

	bs.playAll(t, map[string]story{
		"the right slot of the wrong machine": {
			cluster: two,
			acts: append(deadForLong(0),
				bs.unplug(2),
				bs.insert("n2"),
				bs.unrequested(2),
				bs.reports(advice),
				bs.putBack("n2"),
				bs.asBefore(2),
			),
		},
		"the wrong slot after a request": {
			cluster: small,
			acts: append(deadForLong(1),
				bs.fill(55),
				bs.replace(1),
				bs.unplug(0),
				bs.insert("n1"),
				bs.unrequested(0),
				bs.reports(advice),
				bs.putBack("n1"),
				bs.asBefore(0),
				bs.intact(),
			),
		},
		"the wrong slot while a working disk is stopped": {
			cluster: small,
			acts: steps(
				bs.replaceSwapped(true),
				bs.fill(55),
				bs.consent(spec.OneCopyFewer, 1),
				bs.unplug(0),
				bs.insert("n1"),
				bs.unrequested(0),
				bs.putBack("n1"),
				bs.asBefore(0),
				bs.intact(),
			),
		},
		"a dead disk in another slot of another machine": {
			cluster: two,
			acts: append(deadForLong(1),
				bs.mayGo(2),
				bs.unplug(2),
				bs.insert("n2"),
				bs.expect("the swap is the request", func(ctx context.Context, b *fixture) error {
					if text := b.conditions(ctx); strings.Contains(text, names.ConditionDiskSwapped) {
						return fmt.Errorf("want no condition %s:\n%s", names.ConditionDiskSwapped, text)
					}
					return nil
				}),
			),
		},
		"two dead disks, one after the other": {
			cluster: small,
			acts: append(deadForLong(1),
				bs.mayGo(0, 1),
				bs.exchange("n1", "sdb"),
				bs.reports("osd replace 0`"),
				bs.exchange("n1", "sdc"),
				bs.broken(1, false),
				bs.done(0, 1),
				bs.nothingLeft(),
			),
		},
	})
}
