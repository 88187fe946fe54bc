package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
)

// Taking a filesystem down closes its sessions. Ceph knows the clients that have no VolumeAttachment: those of
// a Driver with attachRequired: false, of other Kubernetes clusters, and of plain hosts.
func TestStopSparesTheSessionsThatCephLists(t *testing.T) {
	s := newStopStory(t)
	s.ceph.SetClients("fs", "csi-cephfs-node")
	from := len(s.operator.Effects())
	s.setStop(downtime.Stop)
	if steps := fmt.Sprint(s.shutdownSteps(from)); strings.Contains(steps, "down of") {
		t.Errorf("an unforced stop has taken a mounted filesystem down: %s", steps)
	}
	s.must(s.wait(15*time.Minute), s.healthy())
	s.expectMessage(names.ConditionStopped, "mounted filesystems: fs by csi-cephfs-node")

	// The stop does not wait for an NFS server, and leaves it its session.
	s.ceph.SetClients("fs", "nfs.my-nfs.1")
	s.must(s.wait(time.Minute), s.idle(), s.isStopped(s.ctx))
	s.expect("the stop", s.shutdownSteps(from), "[setting noout mds osd mgr mon]")
}

// A client mounts the filesystem while the stop waits for a broken rollout. The stop must then wait for that client too.
func TestStopWaitsForAClientThatItFindsLate(t *testing.T) {
	s := newStopStory(t)
	s.must(s.happen("break", 0), s.idle())
	s.setStop(downtime.Stop)
	s.expectMessage(names.ConditionStopped, "the stop waits up to 3m0s")
	s.ceph.SetClients("fs", "late")
	s.must(s.wait(time.Minute), s.wait(6*time.Minute), s.idle())
	s.expectMessage(names.ConditionStopped, "mounted filesystems: fs by late")
}
