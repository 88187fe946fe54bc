package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// The cases of these tests are the rows of the files in testdata. A row sets fields of the test's facts struct, and gives the
// expected result of Decide. Package decisiontest describes the format.

// daemonOf returns a factory for a daemon that is up to date and runs, on the image v1. Each call of it returns a new copy.
func daemonOf(t *testing.T, name string) func() Daemon {
	w := &world{Type: names.OSD, Cluster: &cephv1.CephCluster{}, customize: func(*appsv1.Deployment) {}}
	w.setImage("v1")
	desired := w.desired(name)
	live := target(Daemon{Desired: desired}, "")
	applied, err := kube.ToApply(scheme.Scheme, live)
	must(t, err)
	live.Annotations = applied.GetAnnotations()
	live.Labels = applied.GetLabels()
	live.Status.ReadyReplicas = 1
	return func() Daemon { return Daemon{Name: name, Desired: desired.DeepCopy(), Live: live.DeepCopy()} }
}

// outcome summarizes what a State restarts, asks about and waits for.
func outcome(s State) string {
	result := s.Plan()
	summary := "complete"
	switch ask := s.next().ask; {
	case len(result.Restart) > 0:
		summary = "restart " + strings.Join(result.Restart, "+")
	case len(ask) > 0:
		summary = "ask about"
		for _, batch := range ask {
			summary += " " + strings.Join(namesOf(batch), "+")
		}
	case result.Wait != nil:
		summary, _, _ = strings.Cut(decisiontest.Wait(result.Wait, nil), " | ")
	}

	shownAnnotations := []string{
		names.RolloutStoppedAnnotation, names.RolloutRepairedAnnotation, names.RolloutProvenAnnotation,
		names.AdmittedGenerationAnnotation, names.AdoptedAnnotation,
	}
	var writes []string
	for _, obj := range result.Apply {
		text := "apply " + obj.GetName()
		if d, ok := obj.(*appsv1.Deployment); ok {
			text += " on " + daemonContainer(d).Image
		}
		for _, key := range slices.Sorted(maps.Keys(obj.GetAnnotations())) {
			if slices.Contains(shownAnnotations, key) {
				text += " " + strings.TrimPrefix(key, "castellan.ceph.io/")
			}
		}
		writes = append(writes, text)
	}
	for _, obj := range result.Delete {
		writes = append(writes, "delete "+obj.GetName())
	}
	return fmt.Sprintf("%s | writes: [%s]; done: %d; upgrading: %t; in flight: %t; canary failed: %t; %v",
		summary, strings.Join(writes, ", "), result.Done, result.Upgrading, result.InFlight, result.CanaryFailed, result.Wait)
}

func TestPlanDecisions(t *testing.T) {
	type facts struct {
		State
		// Approved makes MayStop approve the first batch that the planner asks about.
		Approved bool
		// Ask selects what the row checks: "Daemon", "Isolated", "Forecast", or by default the plan.
		Ask string
	}
	a, b, c := daemonOf(t, "a"), daemonOf(t, "b"), daemonOf(t, "c")
	template := func(d Daemon) string { return (&member{Daemon: d}).templateHash() }
	decisiontest.Run(t, "testdata/plan.txt", decisiontest.Table[facts]{
		New: func() *facts {
			f := &facts{kind: names.OSD, now: decisiontest.Now, limit: 2}
			for _, d := range []Daemon{a(), b(), c()} {
				f.members = append(f.members, &member{Daemon: d, managed: true, ready: true, up: true, domain: d.Name})
			}
			return f
		},
		Names: map[string]any{"templateOfC": template(c()), "two": func(f *facts) { f.members = f.members[:2] }},
		Decide: func(f *facts) string {
			if ask := f.next().ask; f.Approved && len(ask) > 0 {
				f.approved = ask[0]
				f.claim = []kit.Object{&corev1.ConfigMap{}}
				f.claim[0].SetName("claim")
			}
			switch f.Ask {
			case "Daemon":
				return fmt.Sprintf("outdated: %t, writable: %t", f.Outdated("b"), f.Unchanged("b") != nil)
			case "Isolated":
				must(t, f.observeIsolated(t.Context(), Group{}))
				return fmt.Sprint(namesOf(f.where(func(m *member) bool { return m.isolated })))
			case "Forecast":
				var got Forecast
				must(t, f.forecast(OnForecast(t.Context(), func(f Forecast) { got = f }), Group{Cluster: &cephv1.CephCluster{}, Cache: startedIn{}}))
				return fmt.Sprint(got.Batches, " | ", got.Deployments)
			}
			return outcome(f.State)
		},
	})
}

// admission answers dry runs. "Fails=Admission" makes it change the pod template.
type admission struct {
	client.Client
	fault *decisiontest.Fault
}

func (admission) Scheme() *runtime.Scheme { return scheme.Scheme }

func (a admission) Apply(_ context.Context, obj runtime.ApplyConfiguration, _ ...client.ApplyOption) error {
	if err := a.fault.Check("DryRun"); err != nil || a.fault.Check("Admission") == nil {
		return err
	}
	return unstructured.SetNestedField(obj.(runtime.Unstructured).UnstructuredContent(), "rewritten", "spec", "template", "spec", "hostname")
}

func TestObserveDecisions(t *testing.T) {
	type facts struct {
		Group
		decisiontest.Fault
		// Down names the daemons that Ceph reports as down. That needs AskCeph, without which Group.Up and Group.Domains are nil.
		Down    []string
		AskCeph bool
		// Refused names the daemons that MayStop refuses, with the reason Reason.
		Refused []string
		Reason  string
		// Forecast adds the forecast to the outcome.
		Forecast bool
		Pod      *corev1.Pod
		Node     *corev1.Node
		// Successor is a second pod.
		Successor *corev1.Pod
		// Other is a Deployment of another group.
		Other *appsv1.Deployment
		// Mons is the version of the mons, and Health is the code of Ceph's health error. The defaults block nothing.
		Mons, Health string
		// NoMgr leaves the mgr out of Ceph's versions.
		NoMgr bool
	}
	a, b := daemonOf(t, "a"), daemonOf(t, "b")
	decisiontest.Run(t, "testdata/observe.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{Daemons: []Daemon{a(), b()}} },
		Names: map[string]any{
			"asRecipe": func(d *Daemon) { d.Recipe, d.Desired = &Recipe{Build: d.Desired.DeepCopy}, nil },
			// afterAllDryRuns puts so many relabeled daemons first that they use up the dry runs of the reconcile.
			"afterAllDryRuns": func(f *facts) {
				relabeled := b()
				relabeled.Name = "earlier"
				relabeled.Desired.Labels["new"] = "label"
				f.Daemons = append(slices.Repeat([]Daemon{relabeled}, maxDryRuns), f.Daemons...)
			},
		},
		Decide: func(f *facts) string {
			objects := []client.Object{f.Pod, f.Successor, f.Node, f.Other}
			up := map[string]bool{}
			for _, d := range f.Daemons {
				objects = append(objects, d.Live)
				up[d.Name] = !slices.Contains(f.Down, d.Name)
			}

			// asked records a call of one of the callbacks, and fails it if the row says so.
			var sent []string
			asked := func(what string) error {
				sent = append(sent, what)
				return f.Check(what)
			}

			g := f.Group
			g.Cache, g.Live = f.Reader(objects...), f.Reader(objects...)
			versions := map[string]map[string]int{"mon": {"ceph version " + cmp.Or(f.Mons, "20.2.4"): 3}, "mgr": {"ceph version 20.2.4": 1}}
			if f.NoMgr {
				delete(versions, "mgr")
			}
			g.Ceph = f.Fault.Ceph(map[string]any{
				"versions": versions,
				"health":   map[string]any{"checks": map[string]any{cmp.Or(f.Health, "DAEMON_OLD_VERSION"): map[string]string{"severity": "HEALTH_ERR"}}},
			})
			if f.AskCeph {
				g.Up = func(context.Context) (map[string]bool, error) { return up, asked("Up") }
				g.Domains = func(context.Context) (map[string]string, error) { return nil, asked("Domains") }
			}
			g.MayStop = func(_ context.Context, r budget.Request) (budget.Answer, error) {
				if slices.Contains(f.Refused, r.Daemons[0]) {
					return budget.Answer{Refusal: &kit.Wait{Reason: cmp.Or(f.Reason, budget.ReasonOSD)}}, asked("MayStop")
				}
				return budget.Answer{}, asked("MayStop")
			}

			ctx := kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now, DryRunClient: admission{fault: &f.Fault}})
			var forecast string
			if f.Forecast {
				g.Note = func() string { return "note" }
				ctx = OnForecast(ctx, func(f Forecast) {
					forecast = fmt.Sprintf("; forecast: %s, obstacle [%s]", f.Note, ptr.Deref(f.Obstacle, kit.Wait{}).Reason)
				})
			}

			s, err := Observe(ctx, g)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}
			return fmt.Sprintf("%s; asked: %v; dry runs: %d%s", outcome(s), sent, s.dryRuns, forecast)
		},
	})
}

func TestAdoptionDecisions(t *testing.T) {
	type facts struct {
		member
		// Ask is "KeepPods" for a row that checks that function, whose callback then returns Compatible.
		Ask        string
		Compatible bool
	}
	a := daemonOf(t, "a")
	decisiontest.Run(t, "testdata/adoption.txt", decisiontest.Table[facts]{
		New:   func() *facts { return &facts{Daemon: a()} },
		Names: map[string]any{"onNodeImageV1": func(f *facts) { f.Live = target(a(), "v1") }},
		Decide: func(f *facts) string {
			if want := f.Desired; f.Ask == "KeepPods" {
				KeepPods(want, f.Live, f.nodeImage, func(_, _ corev1.PodTemplateSpec) bool { return f.Compatible })
				return fmt.Sprintf("adopted: %t | runs %s", want.Annotations[names.AdoptedAnnotation] != "", daemonContainer(want).Image)
			}
			return fmt.Sprintf("adoptable: %t | %s", f.adoptable(f.desiredDeployment()), AdoptionRestart(daemonContainer(f.Desired), f.Live))
		},
	})
}
