package replace

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// withDatabases has two data disks and a metadata device on each of three nodes. osd.0 and osd.1 are on n1.
var withDatabases = options{nodes: 3, disks: 3, name: "databases", change: storage("metadataDevice", "sdd", "encryptedDevice", "true")}

func (bs fixtures) replaceSwapped(on bool) kittest.Act {
	return bs.edit(func(cl *cephv1.CephCluster) { cl.Spec.Storage.ReplaceSwappedDisks = on })
}

// mayGo lets the operator replace OSDs without a request of the user.
func (bs fixtures) mayGo(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v may be replaced", ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			b.track(ctx, id)
			b.asked[id] = true
		}
		return nil
	})
}

// exchange swaps disks of a node for blank ones, all at once.
func (bs fixtures) exchange(node string, disks ...string) kittest.Act {
	return bs.act(fmt.Sprintf("swap %v of %s", disks, node), func(_ context.Context, b *fixture) error {
		for _, name := range disks {
			b.sim.Pull(node, name)
			b.plug(node, name, int(name[2]-'b'))
		}
		return nil
	})
}

// reinstall wipes all disks of a node.
func (bs fixtures) reinstall(node string) kittest.Act {
	return bs.act("wipe the disks of "+node, func(_ context.Context, b *fixture) error {
		for _, d := range slices.Clone(b.sim.Disks(node)) {
			b.sim.Put(node, &sim.Disk{Device: b.sim.Pull(node, d.Name).Device})
		}
		return nil
	})
}

func (bs fixtures) unrequested(ids ...int) kittest.Act {
	return bs.expect(fmt.Sprintf("%v have no request", ids), func(ctx context.Context, b *fixture) error {
		for _, id := range ids {
			var d appsv1.Deployment
			if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d); err != nil {
				return err
			}
			if view.Involved(&d) {
				return fmt.Errorf("osd.%d is in %q with the request %q, want none", id, b.phase(ctx, id), d.Annotations[names.ReplaceAnnotation])
			}
		}
		return nil
	})
}

// nothingLeft asserts that no pod watches a node, and that nothing records or reports a swap.
func (bs fixtures) nothingLeft() kittest.Act {
	return bs.expect("nothing is left of the swap", func(ctx context.Context, b *fixture) error {
		var watches batchv1.JobList
		if err := b.c.List(ctx, &watches, client.MatchingLabels{"app": spec.WatchApp}); err != nil || len(watches.Items) > 0 {
			return errors.Join(err, fmt.Errorf("there are %d watch Jobs, want none", len(watches.Items)))
		}
		if text := b.conditions(ctx); strings.Contains(text, names.ConditionDiskSwapped) {
			return fmt.Errorf("want no condition %s:\n%s", names.ConditionDiskSwapped, text)
		}

		var deployments appsv1.DeploymentList
		err := b.c.List(ctx, &deployments)
		for _, d := range deployments.Items {
			if record := d.Annotations[names.SwappedDiskAnnotation] + d.Annotations[names.ReplaceWithAnnotation]; record != "" {
				return fmt.Errorf("%s still records %q, want nothing", d.Name, record)
			}
		}
		return err
	})
}

// forge makes a node report that the disk of an OSD has been swapped.
func (bs fixtures) forge(node string, id int, found wire.Swapped) kittest.Act {
	return bs.act(fmt.Sprintf("%s lies about osd.%d", node, id), func(ctx context.Context, b *fixture) error {
		b.track(ctx, id)
		found.UUID = b.uuid[id]
		text, _ := json.Marshal(wire.Outcome{Swapped: map[int]wire.Swapped{id: found}})

		var report corev1.ConfigMap
		if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.StatusMap(node)}, &report); err != nil {
			return err
		}
		report.Data[reports.SwapsKey] = string(text)
		return b.c.Update(ctx, &report)
	})
}

// Each story runs with crashes of the operator, and with stale caches.
func TestSwapIsTheRequest(t *testing.T) {
	bs := fixtures{}
	swapped := func(ids []int, swap ...kittest.Act) []kittest.Act {
		return slices.Concat(
			steps(
				bs.replaceSwapped(true),
				bs.guard(true),
				bs.mayGo(ids...),
			),
			swap,
			steps(
				bs.done(ids...),
				bs.allCopies(),
				bs.nothingLeft(),
			),
		)
	}

	bs.stories(t, "the only disk of a node", map[string]story{
		"the only disk of a node":      {cluster: single, acts: swapped([]int{2}, bs.unplug(2), bs.unrequested(2), bs.insert("n3"))},
		"an encrypted disk":            {cluster: singleEncrypted, acts: swapped([]int{2}, bs.exchange("n3", "sdb"))},
		"a disk with two OSDs":         {cluster: singleShared, acts: swapped([]int{0, 1}, bs.exchange("n1", "sdb"))},
		"a disk beside its database":   {cluster: withDatabases, acts: swapped([]int{0}, bs.exchange("n1", "sdb"))},
		"a metadata device":            {cluster: withDatabases, acts: swapped([]int{0, 1}, bs.exchange("n1", "sdd"))},
		"all disks":                    {cluster: small, acts: swapped([]int{0, 1}, bs.exchange("n1", "sdb", "sdc"))},
		"all disks and their metadata": {cluster: withDatabases, acts: swapped([]int{0, 1}, bs.exchange("n1", "sdb", "sdc", "sdd"))},
	})
}

func TestReinstalledNode(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}

	// The old disks are still there, so the OSDs count as dead only after five minutes.
	acts := slices.Concat(
		steps(
			bs.replaceSwapped(true),
			bs.mayGo(0, 1),
			bs.reinstall("n1"),
			bs.rescan(),
		),
		bs.minutes(6),
		steps(
			bs.done(0, 1),
			bs.osds(6, 6),
			bs.allCopies(),
			bs.nothingLeft(),
		),
	)
	bs.playAll(t, map[string]story{
		"raw":                    {cluster: small, acts: acts},
		"with a metadata device": {cluster: withDatabases, acts: acts},
	})
}

func TestSwapWithoutTheField(t *testing.T) {
	bs := fixtures{}
	byID := bs.act("the spec names the disk of n3 by its ID", func(ctx context.Context, b *fixture) error {
		cl := b.cluster(ctx)
		cl.Spec.Storage.Nodes[2].Devices = []cephv1.Device{{Name: b.sim.Disks("n3")[0].Links[0]}}
		return b.c.Update(ctx, cl)
	})
	const advice = "change spec.storage.nodes[2].devices[0].name to "

	bs.playAll(t, map[string]story{
		"a scan leaves the disk alone": {
			cluster: single,
			acts: steps(
				bs.unplug(2),
				bs.insert("n3"),
				bs.rescan(),
				bs.osds(3, 3),
				bs.unrequested(2),
				bs.reports("run `kubectl castellan osd replace 2`"),
				bs.replace(2),
				bs.done(2),
				bs.osds(3, 3),
				bs.nothingLeft(),
			),
		},
		"all disks are blank": {
			cluster: small,
			acts: steps(
				bs.exchange("n1", "sdb", "sdc"),
				bs.rescan(),
				bs.osds(6, 6),
				bs.reports("osd replace 0`"),
				bs.reports("osd replace 1`"),
				bs.replace(0, 1),
				bs.done(0, 1),
				bs.osds(6, 6),
			),
		},
		"a removal frees the slot": {
			cluster: single,
			acts: steps(
				bs.unplug(2),
				bs.insert("n3"),
				bs.request(spec.Remove, "", 2),
				bs.rescan(),
				bs.osds(3, 3),
				bs.allCopies(),
			),
		},
		"the spec names the old disk": {
			cluster: single,
			acts: steps(
				byID,
				bs.unplug(2),
				bs.replace(2),
				bs.is(2, readyForSwap, advice+"the ID of the new disk"),
				bs.withdraw(2),
				bs.insert("n3"),
				bs.rescan(),
				bs.reports(advice+"/dev/disk/by-id/ata-SIM_"),
			),
		},
	})
}

func TestSwapBadInput(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	on := func(o options, parts ...[]kittest.Act) story {
		return story{cluster: o, acts: append(steps(bs.replaceSwapped(true)), slices.Concat(parts...)...)}
	}

	// The frozen statistics keep the replacement from destroying the OSD.
	held := steps(
		bs.mayGo(2),
		bs.freezeStats(true),
		bs.unplug(2),
		bs.insert("n3"),
		bs.is(2, accepted, "ceph mgr fail"),
	)
	const command = "run `kubectl castellan osd replace 2`"
	blank := wire.Swapped{Device: "/dev/disk/by-id/x"}

	bs.playAll(t, map[string]story{
		"a cancellation lasts until the next disk": on(single,
			held,
			steps(
				bs.withdraw(2),
				bs.freezeStats(false),
			),
			bs.minutes(2),
			steps(
				bs.unrequested(2),
				bs.intact(),
				bs.reports(command),
				bs.insert("n3"),
				bs.done(2),
				bs.nothingLeft(),
			),
		),
		"a cancellation of the user's request lasts too": on(single, steps(
			bs.freezeStats(true),
			bs.unplug(2),
			bs.replace(2),
			bs.insert("n3"),
			bs.withdraw(2),
			bs.freezeStats(false),
			bs.minute(),
			bs.unrequested(2),
			bs.reports(command),
		)),
		"the field is turned off": on(single,
			held,
			steps(
				bs.replaceSwapped(false),
				bs.freezeStats(false),
				bs.unrequested(2),
				bs.intact(),
				bs.replaceSwapped(true),
				bs.done(2),
			),
		),
		"the old disk returns": on(single,
			held,
			steps(
				bs.putBack("n3"),
				bs.freezeStats(false),
				bs.asBefore(2),
				bs.nothingLeft(),
			),
		),
		"the old disk returns during the drain": on(small, steps(
			bs.mayGo(0),
			bs.holdData(),
			bs.unplug(0),
			bs.insert("n1"),
			bs.is(0, cephv1.OSDReplacementDraining, ""),
			bs.putBack("n1"),
			bs.moveData(),
			bs.asBefore(0),
			bs.nothingLeft(),
		)),
		"a loss is not accepted": on(single,
			steps(
				bs.pool("scratch", "pool_type", "replicated", "size", 1),
				bs.unplug(2),
				bs.insert("n3"),
			),
			bs.minutes(6),
			steps(
				bs.is(2, refused, "osd replace 2 --accept-loss"),
				bs.intact(),
			),
		),
		"the new disk holds data": on(single, steps(
			bs.unplug(2),
			bs.insert("n3", func(d *sim.Disk) { d.FSType = "ext4" }),
			bs.unrequested(2),
			bs.reports("holds a ext4 signature"),
		)),
		"a controller hides the disk": on(single,
			steps(bs.unplug(2)),
			bs.minutes(6),
			steps(
				bs.unrequested(2),
				bs.putBack("n3"),
				bs.asBefore(2),
				bs.nothingLeft(),
			),
		),

		// These OSDs are not marked as asked for, so any command for them fails the test.
		"a node lies about its running OSD": on(small, steps(
			bs.forge("n1", 0, blank),
			bs.minute(),
			bs.asBefore(0),
		)),
		"a node lies about another node's OSD": on(small, steps(
			bs.broken(0, true),
			bs.forge("n2", 0, blank),
			bs.minute(),
			bs.unrequested(0),
		)),
		"a report is from before the OSD's boot": on(small, steps(
			bs.broken(0, true),
			bs.forge("n1", 0, wire.Swapped{Device: blank.Device, UpFrom: 1}),
			bs.unrequested(0),
		)),
		"a node reports a command as its disk": on(small, steps(
			bs.broken(0, true),
			bs.forge("n1", 0, wire.Swapped{Device: "/dev/x; id"}),
			bs.unrequested(0),
		)),
	})
}

func TestNamedDiskIsKeptForARefusedRequest(t *testing.T) {
	bs := fixtures{}
	bs.play(t, single,
		bs.replace(2),
		bs.is(2, refused, ""),
		bs.arrives("sdc", 1),
		bs.nameNewDisk(2, "n3"),
		bs.rescan(),
		bs.unformatted("sdc"),
		bs.osds(3, 3),
	)
}

// The spec goes on naming the old disk, so the cluster says what to put there instead.
func TestSpecNamesTheOldDiskAfterItsSwap(t *testing.T) {
	bs := fixtures{}
	byID := bs.act("the spec names the disk of n3 by its ID", func(ctx context.Context, b *fixture) error {
		cl := b.cluster(ctx)
		cl.Spec.Storage.Nodes[2].Devices = []cephv1.Device{{Name: b.sim.Disks("n3")[0].Links[0]}}
		return b.c.Update(ctx, cl)
	})
	named := bs.expect("the remedy has the new ID", func(ctx context.Context, b *fixture) error {
		if hint := b.cluster(ctx).Status.Components[names.ComponentProvisioning].Hint; !strings.Contains(hint, b.sim.Disks("n3")[0].Links[0]) {
			return fmt.Errorf("the remedy is %q, want it to name the new disk", hint)
		}
		return nil
	})

	bs.play(t, single,
		byID,
		bs.replaceSwapped(true),
		bs.mayGo(2),
		bs.unplug(2),
		bs.insert("n3"),
		bs.done(2),
		named,
	)
}

// Until the OSD counts as dead, a blank disk with the old serial number needs time, and no command.
func TestSwapWithTheOldSerialNeedsNoCommand(t *testing.T) {
	bs := fixtures{}
	bs.play(t, single, slices.Concat(
		steps(
			bs.replaceSwapped(true),
			bs.mayGo(2),
			bs.reinstall("n3"),
			bs.reports("starts by itself"),
		),
		bs.minutes(6),
		steps(bs.done(2)),
	)...)
}
