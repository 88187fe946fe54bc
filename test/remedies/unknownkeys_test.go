package remedies

import (
	"time"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var unknownKeySituations = map[string]situation{
	"a request has a typing error": {reasons: []string{"UnknownKey"}, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 castellan.ceph.io/remove-ods=yes")
		return hands{"UnknownKey": follow.FirstCommand}
	}},
	"a node has an unknown label": {reasons: []string{"UnknownKey"}, cause: func(w *world) hands {
		w.run("kubectl label node %s castellan.ceph.io/device-class=ssd", w.Node(1))
		return hands{"UnknownKey": follow.FirstCommand}
	}},
	"an unknown key holds a removal": {reasons: []string{"UnknownKey"}, cause: func(w *world) hands {
		w.kubectl("annotate deployment rook-ceph-osd-1 rook.io/preserve-pvc=true")
		w.plugin("osd remove 1")
		w.pass(5 * time.Minute)
		setKnownKey := func() { w.kubectl("annotate deployment rook-ceph-osd-1 %s=true", names.PreservePVCAnnotation) }
		return hands{"UnknownKey": byAnd(setKnownKey, follow.FirstCommand)}
	}},
}
