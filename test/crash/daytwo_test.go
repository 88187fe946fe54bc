package crash

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// must ends the test if any of the steps has failed.
func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// monsSay expects parts of the reason and message of status.components.mon.
func (s *simulation) monsSay(parts ...string) error {
	cl, err := s.getCluster(s.ctx)
	c := statustest.Find(cl, "mon")
	if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(string(c.Reason)+": "+c.Message, part) }) {
		return fmt.Errorf("want %q in %+v", parts, c)
	}
	return err
}

// A mon on the host network is replaced when its node gets a new address. If that happens to two of three mons at once,
// there is no quorum, and the status gives the command that restores it.
func TestNodeAddressesChange(t *testing.T) {
	t.Parallel()
	s, err := threeNodes.create(t, func(spec *cephv1.ClusterSpec) { spec.Network.Provider = cephv1.NetworkProviderHost })
	must(t, err)
	from, to := s.sim.Readdress(s.node(3))
	must(t, s.idle(), s.monsSay("MonAddressChanged: node "+s.node(3), "from "+from+" to "+to))
	var list corev1.ConfigMap
	must(t, s.wait(3*time.Minute), s.idle(), s.healthy(), monsAre("a,b,d")(s.ctx, s.fixture), s.sameAsFresh(),
		s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: endpoints.ConfigMap}, &list))
	if !strings.Contains(list.Data["data"], "d="+to+":") {
		t.Errorf("the endpoints are %s, want mon d at %s", list.Data["data"], to)
	}

	s.inv.quorumMayBeLost = true
	s.sim.Readdress(s.node(1))
	s.sim.Readdress(s.node(3))
	must(t, s.wait(time.Hour), s.monsSay("MonAddressChanged", "of mon a", "of mon d", "mons restore-quorum b)"))
}

// A new operator pod finds a new disk, but not that of a removed OSD, and changes nothing else. A new
// process in the same pod does not scan.
func TestOperatorPodRestarts(t *testing.T) {
	t.Parallel()
	s, err := history{shape: fiveNodes}.begin(t)
	must(t, err)
	must(t, s.request(s.osds()[0], spec.Remove), s.wait(time.Hour), s.idle(), s.healthy())
	pods := func(ctx context.Context) map[string]string {
		all, err := s.daemonPods(ctx)
		must(t, err)
		return all
	}

	// A new pod scans each of the five nodes once.
	before, effects := pods(s.ctx), len(s.operator.Effects())
	s.operatorPod.Created = s.operator.Now().Unix()
	s.operator.Restart()
	must(t, s.idle(), s.healthy())
	scans := 0
	for _, e := range s.operator.Effects()[effects:] {
		if e.Kind != "status" && !strings.Contains(e.What, " Job "+s.ns+"/"+spec.PrepareApp) {
			t.Errorf("the restart has caused: %s", e.What)
		}
		if e.Kind == "create" {
			scans++
		}
	}

	if scans != 5 || len(s.osds()) != 9 || !maps.Equal(before, pods(s.ctx)) {
		t.Fatalf("got %d scans and %d OSDs, want 5 and 9; want the same pods, got %v and then %v", scans, len(s.osds()), before, pods(s.ctx))
	}

	// A new disk is found only by the next pod.
	s.sim.AddDisk(s.node(2), "sdz")
	must(t, s.steady())
	s.operatorPod.Created = s.operator.Now().Unix()
	s.operator.Restart()
	must(t, s.idle(), s.wait(settle), s.healthy())
	if len(s.osds()) != 10 {
		t.Errorf("there are %d OSDs, want 10", len(s.osds()))
	}
}
