package remedies

import (
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var stopSituations = map[string]situation{
	"the cluster is stopped": {reasons: []string{"ClusterStopped", "Stopped"}, cause: func(w *world) hands {
		w.plugin("cluster stop")
		return nil
	}},
	"a stop meets a mounted filesystem": {reasons: []string{"FilesystemsMounted"}, nodes: 3, cause: func(w *world) hands {
		w.addFilesystem()
		w.Ceph.SetClients("fs", "alice")
		w.requestStop()
		return hands{"FilesystemsMounted": follow.FirstCommand}
	}},
	"a stop meets an attached volume": {reasons: []string{"VolumesInUse"}, nodes: 3, cause: func(w *world) hands {
		w.mountOnApp1()
		w.requestStop()
		stopPods := func() {
			w.apps.Volumes = nil
			w.apps.Scrap("app1")
			w.run("kubectl delete volumeattachment db-app1")
		}
		return hands{"VolumesInUse": byAnd(stopPods, follow.FirstCommand)}
	}},
	"a stop waits for mons that do not answer": {reasons: []string{"Stopping"}, nodes: 3, cause: func(w *world) hands {
		breakMons := func(broken bool) {
			w.Sim.Break("mon.a", broken)
			w.Sim.Break("mon.b", broken)
		}
		breakMons(true)
		w.pass(time.Minute)
		w.requestStop()
		w.user.Otherwise = func(a follow.Advice) error {
			defer breakMons(false)
			return follow.FirstCommand(a)
		}
		return nil
	}},
}

// requestStop asks for a stop by its annotation. Unlike the plugin, that does not wait for the applications.
func (w *world) requestStop() {
	w.kubectl("annotate cephcluster rook-ceph %s=%s", names.StopAnnotation, downtime.Stop)
}
