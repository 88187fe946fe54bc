package remedies

import (
	"time"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

func init() {
	unknownKey := []string{"UnknownKey"}

	situations["a request has a typing error"] = situation{reasons: unknownKey, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 castellan.ceph.io/remove-ods=yes")
		return hands{"UnknownKey": follow.FirstCommand}
	}}
	situations["a node has an unknown label"] = situation{reasons: unknownKey, cause: func(w *world) hands {
		w.run("kubectl label node %s castellan.ceph.io/device-class=ssd", w.Node(1))
		return hands{"UnknownKey": follow.FirstCommand}
	}}
	situations["an unknown key holds a removal"] = situation{reasons: unknownKey, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 rook.io/preserve-pvc=true")
		w.plugin("osd remove 1")
		w.pass(5 * time.Minute)
		setKnownKey := func() { w.kubectl("annotate deployment rook-ceph-osd-1 %s=true", names.PreservePVCAnnotation) }
		return hands{"UnknownKey": byAnd(setKnownKey, follow.FirstCommand)}
	}}
}
