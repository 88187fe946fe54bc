package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// The cases of the tests named ...Decisions are in testdata. Package decisiontest describes their format.

// readyNodes returns the nodes a to d, at 10.1.0.1 to 10.1.0.4. Each is in boot 1 of a machine with the node's name.
func readyNodes() snapshot {
	s := snapshot{Now: decisiontest.Now, Nodes: map[string]*corev1.Node{}, Fences: map[string]stored[fence]{}}
	for i, name := range []string{"a", "b", "c", "d"} {
		s.Nodes[name] = &corev1.Node{Name: name, Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{BootID: "1", SystemUUID: name},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: fmt.Sprintf("10.1.0.%d", i+1)}},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(decisiontest.Now)}},
		}}
	}
	return s
}

// effects describes nested actions in the order in which they run.
type effects struct{ steps, details []string }

func (e *effects) add(t *testing.T, actions ...kit.Action) {
	t.Helper()
	for _, action := range actions {
		switch a := action.(type) {
		case kit.Each:
			e.add(t, a...)
		case kit.Sequence:
			e.add(t, a.Steps...)
		case kit.Confirmed:
			e.details = append(e.details, "if "+a.Check.String())
			e.add(t, a.Then)
		case kit.WithEvent:
			e.details = append(e.details, "event "+a.Event.Reason+": "+a.Event.Message)
			e.add(t, a.Then)
		case kit.Apply:
			f, err := record.Decode[fence](a.Object.(*corev1.ConfigMap))
			if err != nil {
				t.Fatal(err)
			}
			e.steps = append(e.steps, "saving")
			e.details = append(e.details, fmt.Sprintf("fence of boot %s, clients %v, missed %v, complete %t", f.Boot.BootID, f.Clients, f.Missed, f.Complete))
		case kit.Patch:
			e.steps = append(e.steps, a.String())
			e.details = append(e.details, fmt.Sprint("annotations ", a.To.GetAnnotations()))
		default:
			e.steps = append(e.steps, a.String())
		}
	}
}

func TestPlanDecisions(t *testing.T) {
	type facts struct {
		Observed
		Cluster cephv1.CephCluster
		// A is node a, the only suspect.
		A suspect
	}
	decisiontest.Run(t, "testdata/plan.txt", decisiontest.Table[facts]{
		New: func() *facts {
			observed := Observed{snapshot: readyNodes(), MayTaint: true}
			return &facts{Observed: observed, A: suspect{Name: "a"}}
		},
		Names: map[string]any{"ourTaint": podspec.FenceTaint, "ourToleration": podspec.FenceToleration, "inTenYears": decisiontest.Now.Add(10 * year)},
		Decide: func(f *facts) string {
			f.Suspects = []*suspect{&f.A}
			p := (&Controller{}).Plan(&f.Cluster, f.Observed)
			var e effects
			e.add(t, p.Do...)
			summary := "unlisted"
			for _, n := range p.Status.(*cephv1.CephCluster).Status.LostNodes {
				if n.Name == "a" {
					summary = fmt.Sprintf("%s %s", n.State, n.Reason)
					e.details = append(e.details, n.Message+" ("+n.Hint+")")
				}
			}
			if len(p.Do) > 0 {
				summary += ": " + strings.Join(e.steps, ", ")
			}
			for _, obj := range p.IfUnchanged {
				e.details = append(e.details, "if "+kit.Name(obj)+" is unchanged")
			}
			return fmt.Sprintf("%s | %s; next in %v", summary, strings.Join(e.details, "; "), p.Next)
		},
	})
}

func TestRecorderDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/recorder.txt", decisiontest.Table[Survey]{
		New: func() *Survey { return &Survey{snapshot: readyNodes()} },
		Decide: func(s *Survey) string {
			record, needed := s.desiredClients(s.owners(), "a")
			if !needed {
				return "none"
			}

			var nonces []uint32
			for _, c := range record.allClients() {
				nonces = append(nonces, c.Nonce)
			}
			summary := fmt.Sprintf("boot %s at %v with %v", record.Boot.BootID, record.ClientIPs, nonces)
			if len(record.Unassigned) > 0 {
				summary += fmt.Sprint(", perhaps at ", record.Unassigned)
			}
			if len(record.Unrelated) > 0 {
				summary += fmt.Sprint(", not at ", record.Unrelated)
			}
			if !record.DeletedAt.IsZero() {
				summary += fmt.Sprint(", deleted for ", decisiontest.Now.Sub(record.DeletedAt))
			}
			return summary
		},
	})
}

func TestAttributeDecisions(t *testing.T) {
	type facts struct {
		snapshot
		Volume     volume
		Candidates []candidate
	}
	decisiontest.Run(t, "testdata/attribute.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{snapshot: readyNodes(), Volume: volume{Name: "db"}} },
		Decide: func(f *facts) string {
			own, ambiguous := f.attribute(f.owners(), "a", &f.Volume, f.Candidates)
			if ambiguous {
				return "ambiguous"
			}

			var clients []string
			for _, c := range own {
				clients = append(clients, fmt.Sprintf("client.%d", c.ID))
			}
			return cmp.Or(strings.Join(clients, ", "), "none")
		},
	})
}

func TestUnreadableBlocklistIsAnError(t *testing.T) {
	failure := errors.New("no quorum")
	mons := ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) { return ceph.Reply{}, failure })
	guard := blocklisted{Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")}}
	if _, err := guard.Confirm(t.Context(), mons); !errors.Is(err, failure) {
		t.Errorf("Confirm: error = %v, want %v", err, failure)
	}
}

// A volume shows no client on the lost node. Each case checks whether it counts as unseen, and also as untraceable.
func TestVolumeWithoutAVisibleWriter(t *testing.T) {
	for name, c := range map[string]struct {
		volume                      volume
		result                      volumeWriters
		wantUnseen, wantUntraceable int
	}{
		"a kernel mount":      {wantUnseen: 1},
		"read-only":           {volume: volume{ReadOnly: true}},
		"rbd-nbd":             {volume: volume{NBD: true}, wantUnseen: 1, wantUntraceable: 1},
		"an ambiguous client": {result: volumeWriters{ambiguous: true}, wantUnseen: 1, wantUntraceable: 1},
	} {
		got := summarizeWriters([]*volume{&c.volume}, []volumeWriters{c.result}, false)
		if len(got.Unseen) != c.wantUnseen || len(got.Untraceable) != c.wantUntraceable {
			t.Errorf("%s: %d volumes are unseen and %d untraceable, want %d and %d", name, len(got.Unseen), len(got.Untraceable), c.wantUnseen, c.wantUntraceable)
		}
	}
}
