package remedies

import (
	"time"

	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var replacementSituations = map[string]situation{
	"a disk dies": {reasons: []string{"OSDDown", "AwaitingSwap"}, cause: func(w *world) hands {
		o := w.osd(1)
		w.kill(o)
		w.pass(5 * time.Minute)
		return hands{"OSDDown": follow.LastCommand, "AwaitingSwap": w.swapping(o)}
	}},
	"a disk dies, and its data has nowhere to go": {reasons: []string{"OSDDown", "AwaitingSwap"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		w.kill(o)
		w.pass(5 * time.Minute)
		return hands{"OSDDown": follow.LastCommand, "AwaitingSwap": w.swapping(o)}
	}},
	"a disk is swapped without a request": {reasons: []string{"AwaitingRequest"}, cause: func(w *world) hands {
		w.swap(w.osd(1))
		w.kubectl("annotate cephcluster rook-ceph %s=1", names.RescanAnnotation)
		w.pass(15 * time.Minute)
		return nil
	}},
	"noin keeps the new OSD out": {reasons: []string{"NotIn"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.ceph("osd set noin")
		w.swap(o)
		w.pass(30 * time.Minute)
		return nil
	}},
	"the new disk has been used": {reasons: []string{"NewDiskAmbiguous"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.swap(o).PartTable = "gpt"
		return hands{"NewDiskAmbiguous": w.wiping(o.node)}
	}},
	"the new disk is too small": {reasons: []string{"DiskTooSmall"}, nodes: 3, cause: func(w *world) hands {
		w.Ceph.PutData("p", 100000, 7<<30)
		o := w.osd(1)
		w.kill(o)
		w.plugin("osd replace 1")
		w.pass(15 * time.Minute)
		w.swap(o).Size = 6 << 30
		return hands{"DiskTooSmall": w.swapping(o)}
	}},
	"the node of a replacement loses power": {cause: func(w *world) hands {
		o := w.readyForSwap(1)
		w.Sim.Kill(o.node)
		revive := by(func() { w.Sim.Revive(o.node) })
		return hands{"NodeUnavailable": revive, "Unreachable": revive, "AwaitingSwap": w.swapping(o)}
	}},
	"a replacement loses its saved state": {reasons: []string{"SavedStateMissing"}, cause: func(w *world) hands {
		w.readyForSwap(1)
		w.kubectl("annotate deployment rook-ceph-osd-1 %s-", names.ReplacementStateAnnotation)
		return hands{"SavedStateMissing": follow.AllCommands}
	}},
	"the new disk cannot be written at first": {reasons: []string{"PrepareFailed"}, cause: func(w *world) hands {
		disk := w.swap(w.readyForSwap(1))
		disk.WriteError = "input/output error"
		w.pass(30 * time.Minute)
		return hands{"PrepareFailed": byAnd(func() { disk.WriteError = "" }, follow.FirstCommand)}
	}},
	"a mapping of an encrypted OSD stays open": {reasons: []string{"CloseFailed"}, spec: withConfig("encryptedDevice", "true"), cause: func(w *world) hands {
		failClose := func(times int) { w.Sim.Replacing(func(r *sim.Replacements) { r.FailClose = times }) }
		failClose(1000)
		o := w.readyForSwap(1)
		return hands{"CloseFailed": byAnd(func() { failClose(0) }, follow.LastCommand), "AwaitingSwap": w.swapping(o)}
	}},
	"the new disk fails its check": {reasons: []string{"DiskCheckFailed"}, nodes: 3, cause: func(w *world) hands {
		w.kill(w.osd(1))
		disk := w.swap(w.readyForSwap(1))
		disk.WriteError = "input/output error"
		return hands{"DiskCheckFailed": byAnd(func() { disk.WriteError = "" }, follow.FirstCommand)}
	}},
	"a loss is accepted for a disk that can be read": {reasons: []string{"DeviceNotLost"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		w.needAllCopies()
		w.Sim.Break(o.uuid, true)
		w.pass(time.Minute)
		w.plugin("osd replace 1 --accept-loss --with %s", w.Sim.AddDisk(o.node, "sdc").Links[0])
		w.pass(10 * time.Minute)
		return w.beginWith("DeviceNotLost", byAnd(func() { w.Sim.Pull(o.node, o.disk.Name) }, follow.FirstCommand), nil)
	}},
	"the disk in the slot is another OSD": {reasons: []string{"SlotInUse"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		other := w.Sim.AddDisk(o.node, "sdc")
		w.rescan()
		w.Sim.Pull(o.node, o.disk.Name)
		w.Sim.Move(o.node, other, o.node, o.disk.Name)
		w.readyForSwap(1)
		return nil
	}},
	"the new disk dies before its OSD has started": {reasons: []string{"Starting"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		disk := w.swap(o)
		w.until("the disk is prepared", func() bool { return disk.OSD != nil })
		w.Sim.Break(disk.OSD.UUID, true)
		w.pass(20 * time.Minute)
		return hands{"Starting": follow.LastCommand, "AwaitingSwap": w.swapping(o)}
	}},
	"the new OSD is created by hand": {reasons: []string{"NewDiskNotFound", "OSDIDTaken"}, cause: func(w *world) hands {
		o := w.readyForSwap(1)
		disk := w.swap(o)
		w.Sim.Hold(o.node, true)
		disk.OSD = &device.OSD{ID: 1, UUID: w.Ceph.NewUUID(), FSID: w.Get().Status.CephStatus.FSID, Role: device.RoleBlock}
		_, err := cephtest.NewOSD(w.T.Context(), w.Ceph, disk.OSD.UUID, 1, ceph.NewSecret(w.Ceph.Key("osd.0")))
		w.must(err, w.Ceph.BootOSD(1, disk.OSD.UUID, cephtest.OSDSpec{Host: o.node, Bytes: int64(disk.Size)}))
		w.Ceph.Tick(2)
		return hands{"NewDiskNotFound": byAnd(func() { w.Sim.Hold(o.node, false) }, follow.FirstCommand)}
	}},
	"the node is lost before it has verified the new OSD": {reasons: []string{"NotVerified"}, spec: encryptedOnAllNodes, cause: func(w *world) hands {
		o := w.readyForSwap(3)
		disk := w.swap(o)
		job := &batchv1.Job{Namespace: w.Namespace, Name: spec.MakeName(3)}
		exists := func() bool { return w.Client.Get(w.T.Context(), client.ObjectKeyFromObject(job), job) == nil }
		w.until("the Job exists", exists)

		// The operator must not see the Job's success, so only the nodes move.
		for exists() && disk.OSD == nil {
			_, err := w.Sim.Step(w.T.Context())
			w.must(err)
		}
		w.must(w.Client.Delete(w.T.Context(), job))
		w.kubectl(`patch configmap %s -p '{"data":{%q:null,%q:null}}'`, spec.StatusMap(o.node), wire.ReplacedKey, wire.ReplacedKeyOf(3))
		w.Sim.Kill(o.node)
		deselect := func(follow.Advice) error { return w.Sim.ForgetNode(w.T.Context(), o.node) }
		return w.beginWith("NotVerified", follow.FirstCommand, hands{"ReplacingDisks": deselect})
	}},
	"the node is cordoned during a replacement in place": {reasons: []string{"OSDMayReturn", "ReplacingDisks"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		w.Sim.Break(o.uuid, true)
		w.pass(time.Minute)
		w.run("kubectl cordon %s", o.node)
		w.request(1)
		return w.beginWith("OSDMayReturn", follow.FirstCommand, hands{
			"ReplacingDisks": by(func() { w.run("kubectl uncordon %s", o.node) }), "AwaitingSwap": w.swapping(o),
		})
	}},
	"the node stays cordoned after the swap": {reasons: []string{"Scanning"}, nodes: 3, cause: func(w *world) hands {
		w.kill(w.osd(1))
		o := w.readyForSwap(1)
		w.run("kubectl cordon %s", o.node)
		w.swap(o)
		return w.beginWith("Scanning", follow.FirstCommand, nil)
	}},
	"the node of a replacement is gone for good": {reasons: []string{"NodeUnavailable"}, spec: onAllNodes, cause: func(w *world) hands {
		o := w.readyForSwap(3)
		w.Sim.Kill(o.node)
		w.must(w.Sim.ForgetNode(w.T.Context(), o.node))
		w.pass(20 * time.Minute)
		return hands{"NodeUnavailable": follow.FirstCommand}
	}},
	"the statistics of the PGs are outdated": {reasons: []string{"PGStatsOutdated"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		restartMgr := w.freezeStatistics()
		w.kill(o)
		w.readyForSwap(1)
		w.pass(15 * time.Minute)
		return hands{"PGStatsOutdated": restartMgr, "AwaitingSwap": w.swapping(o)}
	}},
	"a drain stalls": {reasons: []string{"DrainStalled"}, cause: func(w *world) hands {
		// CRUSH can fail to find a place that exists. Ceph then keeps the PGs on the OSD, and calls them clean.
		w.Ceph.Inject(cephtest.Fault{Prefix: "osd safe-to-destroy", Answer: []byte(`{"safe_to_destroy":[],"active":[1]}`)})
		w.plugin("osd remove 1")
		w.pass(5 * time.Minute)
		return hands{"DrainStalled": follow.FirstCommand}
	}},
	"the database of a removed OSD cannot be wiped": {
		reasons: []string{"ZapFailed"}, prepare: secondDisks, spec: withConfig("metadataDevice", "sdc"),
		cause: func(w *world) hands {
			failZap := func(fails bool) { w.Sim.Replacing(func(r *sim.Replacements) { r.FailZap = fails }) }
			failZap(true)
			w.plugin("osd remove 1")
			w.pass(5 * time.Minute)
			return hands{"ZapFailed": byAnd(func() { failZap(false) }, follow.FirstCommand)}
		},
	},
}

// request asks for a replacement by its annotation, as a user without the plugin does.
func (w *world) request(id int) {
	w.T.Helper()
	w.kubectl("annotate deployment %s %s=%s", spec.Name(id), names.ReplaceAnnotation, spec.Confirmation(id))
}

// withConfig returns the edit that sets an entry of spec.storage.config.
func withConfig(key, value string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) { cl.Spec.Storage.Config = map[string]string{key: value} }
}

// encryptedOnAllNodes is for a replacement whose new OSD must count as its own. The simulated nodes give a raw OSD a random uuid,
// whereas real ones derive it from the old one.
func encryptedOnAllNodes(cl *cephv1.CephCluster) {
	onAllNodes(cl)
	withConfig("encryptedDevice", "true")(cl)
}

// secondDisks adds the disk sdc to each of four nodes.
func secondDisks(w *world) {
	for i := range 4 {
		w.Sim.AddDisk(w.Node(i+1), "sdc")
	}
}

// needAllCopies makes the PGs of the pool p inactive without any one of their OSDs.
func (w *world) needAllCopies() {
	w.kubectl(`patch cephblockpool p --type=merge -p '{"spec":{"parameters":{"min_size":"3"}}}'`)
	w.pass(time.Minute)
}
