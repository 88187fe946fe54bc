package remedies

import (
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var stretchSituations = map[string]situation{
	"the mons of a stretch cluster elect by rank": inStretchCluster("ElectionStrategyChanged", func(w *world) hands {
		w.ceph("mon set election_strategy classic")
		return nil
	}),
	"a stretch cluster has a third zone": inStretchCluster("ExtraZone", func(w *world) hands {
		w.ceph("osd crush add-bucket north zone root=default")
		return nil
	}),
	"a host is outside the data zones": inStretchCluster("OSDOutsideDataZones", func(w *world) hands {
		w.ceph("osd crush move %s root=default", w.Node(1))
		return nil
	}),
	"a pool of a stretch cluster has too few copies": inStretchCluster("PoolNotStretched", func(w *world) hands {
		w.ceph("osd pool set .mgr size 3")
		return nil
	}),
	"two hosts are in each other's zone": inStretchCluster("ZoneMismatch", func(w *world) hands {
		w.ceph("osd crush move %s zone=east root=default", w.Node(1))
		w.ceph("osd crush move %s zone=west root=default", w.Node(3))
		return hands{"ZoneMismatch": follow.FirstCommand}
	}),
}

// inStretchCluster returns a situation with two nodes in each of the zones west and east, and one in the arbiter zone.
func inStretchCluster(reason string, cause func(*world) hands) situation {
	labelNodes := func(w *world) {
		for i, zone := range []string{"west", "west", "east", "east", "arbiter"} {
			w.run("kubectl label node %s %s=%s", w.Node(i+1), corev1.LabelTopologyZone, zone)
		}
	}
	stretch := func(cl *cephv1.CephCluster) {
		onAllNodes(cl)
		cl.Spec.Mon.Count = 3
		cl.Spec.Mon.StretchCluster = &cephv1.StretchClusterSpec{Zones: []cephv1.MonZoneSpec{{Name: "arbiter", Arbiter: true}, {Name: "west"}, {Name: "east"}}}
	}
	return situation{reasons: []string{reason}, nodes: 5, prepare: labelNodes, spec: stretch, cause: cause}
}
