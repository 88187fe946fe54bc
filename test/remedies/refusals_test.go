package remedies

import (
	"time"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var refusalSituations = map[string]situation{
	"a working disk cannot be drained": {reasons: []string{"InsufficientCapacity"}, nodes: 3, cause: func(w *world) hands {
		w.plugin("osd replace 1")
		return hands{"InsufficientCapacity": follow.FirstCommand, "AwaitingSwap": w.swapping(w.osd(1))} // the user has no further host
	}},
	"a removal has nowhere to put the data": {reasons: []string{"InsufficientCapacity"}, nodes: 3, cause: func(w *world) hands {
		w.plugin("osd remove 1")
		return hands{"InsufficientCapacity": follow.FirstCommand}
	}},
	"a request has the wrong confirmation": {reasons: []string{"WrongConfirmation"}, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=yes", names.ReplaceAnnotation)
		return hands{"AwaitingSwap": w.swapping(w.osd(1))}
	}},
	"a request meets the label do-not-reconcile": {reasons: []string{"Fenced"}, cause: func(w *world) hands {
		w.kubectl("label deployment rook-ceph-osd-1 %s=true", names.DoNotReconcileLabel)
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=%s", names.ReplaceAnnotation, spec.Confirmation(1))
		return hands{"AwaitingSwap": w.swapping(w.osd(1))}
	}},
	"a request for an OSD that is destroyed": {reasons: []string{"AlreadyDestroyed"}, cause: func(w *world) hands {
		w.Sim.Break(w.osd(1).uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd destroy 1 --force")
		w.plugin("osd replace 1")
		return hands{"AlreadyDestroyed": follow.AllCommands}
	}},
	"a request for an OSD that is purged": {reasons: []string{"NoSuchOSD"}, cause: func(w *world) hands {
		w.Sim.Break(w.osd(1).uuid, true)
		w.pass(15 * time.Minute)
		w.ceph("osd purge 1 --force")
		w.plugin("osd replace 1")
		return nil
	}},
	"an OSD on a PVC is to keep its disk": {reasons: []string{"OnPVC"}, spec: onPVCs, cause: func(w *world) hands {
		w.plugin("osd replace 1 --same-disk")
		return nil
	}},
	"Ceph needs the dead disk": {reasons: []string{"DataAtRisk"}, nodes: 3, cause: func(w *world) hands {
		o := w.osd(1)
		w.needAllCopies()
		w.kill(o)
		w.pass(time.Minute)
		w.request(1)
		return w.beginWith("DataAtRisk", follow.FirstCommand, hands{"AwaitingSwap": w.swapping(o)})
	}},
	"no node has reported the disk": {reasons: []string{"DiskUnknown"}, cause: func(w *world) hands {
		o := w.osd(1)
		w.Sim.Pull(o.node, o.disk.Name) // a loose cable
		w.rescan()
		w.kubectl("annotate deployment rook-ceph-osd-1 %s-", names.OSDRecordAnnotation)
		w.request(1)
		plugIn := func() { w.Sim.Put(o.node, o.disk) }
		return w.beginWith("DiskUnknown", byAnd(plugIn, follow.FirstCommand), hands{"AwaitingSwap": w.swapping(o)})
	}},
	"the disk has died before the adoption": {reasons: []string{"DiskUnknown"}, cause: func(w *world) hands {
		w.kill(w.osd(1))
		w.rescan()
		w.kubectl("annotate deployment rook-ceph-osd-1 %s-", names.OSDRecordAnnotation)
		w.request(1)
		return w.beginWith("DiskUnknown", follow.AllCommands, nil)
	}},
	"the database is not on LVM": {reasons: []string{"NotOnLVM"}, cause: func(w *world) hands {
		o := w.osd(1)
		database := *o.disk.OSD
		database.Role = device.RoleDB
		w.Sim.AddDisk(o.node, "sdc").OSD = &database
		w.rescan()
		w.request(1)
		return hands{"NotOnLVM": follow.AllCommands}
	}},
	"an unreadable disk is to be kept": {reasons: []string{"NotRebuildable"}, cause: func(w *world) hands {
		o := w.osd(1)
		w.Sim.Pull(o.node, o.disk.Name)
		w.rescan()
		w.kubectl("annotate deployment rook-ceph-osd-1 %s=same-disk", names.ReplaceWithAnnotation)
		w.request(1)
		return w.beginWith("NotRebuildable", follow.FirstCommand, hands{"AwaitingSwap": by(func() { w.Sim.AddDisk(o.node, o.disk.Name) })})
	}},
	"a request becomes valid days later": {reasons: []string{"RequestTooOld"}, nodes: 3, cause: func(w *world) hands {
		w.request(1)
		w.pass(time.Minute)
		longAgo := w.Operator.Now().Add(-48 * time.Hour).Format(time.RFC3339)
		w.kubectl("annotate --overwrite deployment rook-ceph-osd-1 %s=%s", names.ReplaceRefusedSinceAnnotation, longAgo)
		w.Sim.AddDisk(w.osd(1).node, "sdc")
		w.rescan()
		return nil
	}},
	"one of two OSDs on a disk is requested": {reasons: []string{"SharedDisk"}, spec: withConfig("osdsPerDevice", "2"), cause: func(w *world) hands {
		w.request(0)
		return hands{"AwaitingSwap": w.swapping(w.osd(0))}
	}},
	"a rebuild on a shared disk is turned into a swap": {
		reasons: []string{"SharedDeviceChanged"}, spec: withConfig("osdsPerDevice", "2"),
		cause: func(w *world) hands {
			w.kubectl("annotate deployment rook-ceph-osd-0 %s=same-disk", names.ReplaceWithAnnotation)
			w.request(0)
			w.until("the request is accepted", func() bool { return w.deployment(spec.Name(0)).Annotations[names.ReplacementStateAnnotation] != "" })
			w.kubectl("annotate deployment rook-ceph-osd-0 %s-", names.ReplaceWithAnnotation)
			return nil
		},
	},
}
