package osd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// okToStopCeph is a fake Ceph that serves ok-to-stop and PG status. Any other command fails.
type okToStopCeph struct {
	ceph.Commander
	// may lists the sets that may stop, as "[0 1]".
	may map[string]bool
	// rack are the OSDs that Ceph adds to a set that may stop, up to the maximum.
	rack  []int
	pgs   string
	asked []string
}

func (s *okToStopCeph) Mon(_ context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return s.answer(cmd)
}
func (s *okToStopCeph) Mgr(_ context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return s.answer(cmd)
}

func (s *okToStopCeph) answer(cmd ceph.Command) (ceph.Reply, error) {
	switch cmd.Prefix {
	case "osd ok-to-stop":
		set := fmt.Sprint(cmd.Args["ids"])
		s.asked = append(s.asked, set)
		if s.may[set] {
			limit, _ := cmd.Args["max"].(int)
			return ceph.Reply{Out: fmt.Appendf(nil, `{"ok_to_stop":true,"osds":%s}`, strings.ReplaceAll(fmt.Sprint(s.rack[:min(limit, len(s.rack))]), " ", ","))}, nil
		}
		return ceph.Reply{Out: []byte(`{"ok_to_stop":false,"bad_become_inactive":["2.1f"]}`)}, nil
	case "status":
		return ceph.Reply{Out: []byte(s.pgs)}, nil
	}
	return ceph.Reply{}, fmt.Errorf("%s: no such command", cmd.Prefix)
}

// rolling returns a cluster with six outdated OSDs on three hosts.
func rolling(now time.Time) (*cephv1.CephCluster, DaemonObserved) {
	cl := &cephv1.CephCluster{}
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "i", Version: "20.2.4-0"}
	observed := DaemonObserved{
		Now: now, State: plan.State{MapRead: true}, Outdated: []int{0, 1, 2, 3, 4, 5},
		Live: map[int]*appsv1.Deployment{}, Desired: map[int]*appsv1.Deployment{},
		Roll: plan.Rolling{Next: []int{0, 1}, Others: [][]int{{2, 3}, {4, 5}}, Queue: []int{0, 1, 2, 3, 4, 5}, Left: 6},
	}
	for _, id := range observed.Outdated {
		observed.Live[id], observed.Desired[id] = deployment(id, ""), deployment(id, "")
	}
	return cl, observed
}

const (
	clean   = `{"pgmap":{"num_pgs":33,"pgs_by_state":[{"state_name":"active+clean","count":33}]}}`
	unclean = `{"pgmap":{"num_pgs":33,"pgs_by_state":[{"state_name":"active+clean","count":30},{"state_name":"active+undersized+degraded","count":3}]}}`
)

func TestWhichOSDsAnUpdateStopsNext(t *testing.T) {
	at := time.Unix(1790000000/15*15, 0) // a multiple of okToStopInterval, so the fallback host is deterministic
	turn := int(at.Unix()/15) % 2
	other := [][]int{{2, 3}, {4, 5}}[turn]
	since := func(d time.Duration) cephv1.Condition {
		return cephv1.Condition{Type: "OSDReady", Status: "False", Reason: reasonNotOkToStop, LastTransitionTime: metav1.NewTime(at.Add(-d))}
	}
	for _, c := range []struct {
		name   string
		may    []string
		rack   []int
		pgs    string
		change func(*cephv1.CephCluster)
		// stop lists the OSDs expected to restart, and checked is true if ok-to-stop is rechecked
		// first. Otherwise a wait is expected.
		stop    []int
		checked bool
		why     string
	}{
		{name: "a whole host", may: []string{"[0 1]"}, stop: []int{0, 1}, checked: true},
		{name: "a whole rack, without what is not to be updated", may: []string{"[0 1]"}, rack: []int{0, 1, 2, 3, 9}, stop: []int{0, 1, 2, 3}, checked: true},
		{name: "no more than the spec lets go at once", may: []string{"[0 1]"}, rack: []int{0, 1, 2, 3}, change: func(cl *cephv1.CephCluster) {
			cl.Spec.Storage.OSDMaxUpdatesInParallel = 3
		}, stop: []int{0, 1, 2}, checked: true},
		{name: "one of a host", may: []string{"[0]"}, stop: []int{0}, checked: true},
		{name: "another host", may: []string{fmt.Sprint(other)}, stop: other, checked: true},
		{name: "none", why: "osd.0 is not ok to stop: pgs 2.1f would be inactive; 6 OSDs are left to update, next osd.1, osd.2, osd.3, osd.4, osd.5"},
		{name: "none, and the spec goes on after ten minutes", change: func(cl *cephv1.CephCluster) {
			cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy = true
			cl.Status.Conditions = []cephv1.Condition{since(10 * time.Minute)}
		}, stop: []int{0}},
		{name: "not yet", change: func(cl *cephv1.CephCluster) {
			cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy = true
			cl.Status.Conditions = []cephv1.Condition{since(10*time.Minute - time.Second)}
		}, why: "osd.0 is not ok to stop"},
		{name: "not yet, by the spec's own time", change: func(cl *cephv1.CephCluster) {
			cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy, cl.Spec.WaitTimeoutForHealthyOSDInMinutes = true, 30
			cl.Status.Conditions = []cephv1.Condition{since(29 * time.Minute)}
		}, why: "osd.0 is not ok to stop"},
		{name: "it waited for something else", change: func(cl *cephv1.CephCluster) {
			cl.Spec.ContinueUpgradeAfterChecksEvenIfNotHealthy = true
			c := since(time.Hour)
			c.Reason = "OSDsUpdating"
			cl.Status.Conditions = []cephv1.Condition{c}
		}, why: "osd.0 is not ok to stop"},
		{name: "nobody has asked to go on", change: func(cl *cephv1.CephCluster) {
			cl.Status.Conditions = []cephv1.Condition{since(time.Hour)}
		}, why: "osd.0 is not ok to stop"},
		{name: "PGs have to be clean and are not", may: []string{"[0 1]"}, pgs: unclean, change: func(cl *cephv1.CephCluster) {
			cl.Spec.UpgradeOSDRequiresHealthyPGs = true
		}, why: "not all PGs are active and clean (3 active+undersized+degraded)"},
		{name: "PGs have to be clean and are", may: []string{"[0 1]"}, pgs: clean, change: func(cl *cephv1.CephCluster) {
			cl.Spec.UpgradeOSDRequiresHealthyPGs = true
		}, stop: []int{0, 1}, checked: true},
		{name: "no checks", pgs: unclean, change: func(cl *cephv1.CephCluster) {
			cl.Spec.SkipUpgradeChecks, cl.Spec.UpgradeOSDRequiresHealthyPGs = true, true
		}, stop: []int{0, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl, observed := rolling(at)
			if c.change != nil {
				c.change(cl)
			}
			ask := &okToStopCeph{may: map[string]bool{}, rack: c.rack, pgs: c.pgs}
			for _, s := range c.may {
				ask.may[s] = true
			}
			if err := (&Daemons{}).observeUpdate(t.Context(), cl, ask, &observed); err != nil {
				t.Fatal(err)
			}
			var p kit.Plan
			roll(cl, observed, &p)
			stop, checked := []int(nil), true
			for _, a := range p.Do {
				sure, is := a.(kit.Confirmed)
				checked = checked && is
				if is {
					stop = sure.Check.(OkToStop).IDs
				} else {
					for _, id := range observed.Roll.Next {
						if a.(kit.Apply).Object == kit.Object(observed.Desired[id]) {
							stop = append(stop, id)
						}
					}
				}
			}
			if diff := cmp.Diff(c.stop, stop); diff != "" || len(stop) > 0 && checked != c.checked {
				t.Errorf("checked %v: %s", checked, diff)
			}
			if c.why != "" && (p.Wait == nil || !strings.Contains(p.Wait.Message, c.why)) {
				t.Errorf("%+v", p.Wait)
			}
			if told := len(p.Events) > 0; told != (len(c.stop) > 0 && !c.checked && !cl.Spec.SkipUpgradeChecks) {
				t.Errorf("events: %+v", p.Events)
			}
		})
	}
}

// If the first host cannot stop, the other hosts are tried in rotation.
func TestOkToStopRotatesHosts(t *testing.T) {
	asked := map[string]bool{}
	for i := range 2 {
		_, observed := rolling(time.Unix(1790000000, 0).Add(time.Duration(i) * okToStopInterval))
		ask := &okToStopCeph{}
		if err := observed.mayStop(t.Context(), ask, 20); err != nil {
			t.Fatal(err)
		}
		for _, s := range ask.asked {
			asked[s] = true
		}
	}
	if diff := cmp.Diff(map[string]bool{"[0 1]": true, "[0]": true, "[2 3]": true, "[4 5]": true}, asked); diff != "" {
		t.Error(diff)
	}
}
