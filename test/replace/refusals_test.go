package replace

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/check"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// refusedRequests returns, for each reason of a refusal, changes that make validRequest fail with that reason.
func refusedRequests() map[string][]func(*check.Request) {
	// metadata turns the request into one for the metadata device, and then applies more.
	metadata := func(more func(*check.Request)) func(*check.Request) {
		return func(r *check.Request) {
			r.Metadata = true
			r.Value = spec.MetadataConfirmation(5)
			more(r)
		}
	}
	return map[string][]func(*check.Request){
		"WrongConfirmation":   {func(r *check.Request) { r.Value = "yes" }, metadata(func(r *check.Request) { r.Value = "yes" })},
		"ConflictingRequests": {metadata(func(r *check.Request) { r.BothAnnotations = true })},
		"NotMigratable": {func(r *check.Request) {
			r.Operation = spec.Migrate
			r.Confirmed = true
			r.MigrationBlocker = "a partition"
		}},
		"NotRebuildable": {func(r *check.Request) {
			r.SameDisk = true
			r.MigrationBlocker = "a partition"
		}},
		"NoSuchOSD":        {func(r *check.Request) { r.Exists = false }},
		"AlreadyDestroyed": {func(r *check.Request) { r.Destroyed = true }},
		"OnPVC":            {func(r *check.Request) { r.PVC = "data-0" }},
		"InvalidDeviceSet": {func(r *check.Request) {
			r.PVC = "data-0"
			r.Record.Volumes = &wire.Volumes{Set: "deleted"}
		}},
		"ConflictingSetting": {
			func(r *check.Request) { r.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true },
		},
		"UnderMaintenance": {func(r *check.Request) { r.Copies = []string{"Deployment x-maintenance"} }},
		"DiskUnknown":      {func(r *check.Request) { r.Record = nil }, metadata(func(r *check.Request) { r.Unrecorded = []int{9} })},
		"SharedDisk": {
			func(r *check.Request) {
				r.Others[1].Data.Serial = "HDD5"
				r.Requested = nil
			},
			metadata(func(r *check.Request) { r.Requested = nil }),
			func(r *check.Request) { r.Others[1].DB.Serial = "HDD5" },
			metadata(func(r *check.Request) { r.JoinBlockers = map[int]string{6: "fenced"} }),
		},
		"NoMetadataDevice": {metadata(func(r *check.Request) { r.Record.DB = nil })},
		"MultipleDevices":  {metadata(func(r *check.Request) { r.Others[1].DB.Serial = "FAST2" })},
		"NotOnLVM":         {metadata(func(r *check.Request) { r.Others[1].Mode = "raw" })},
		"NoDatabase": {metadata(func(r *check.Request) {
			r.Others[1].WAL = r.Others[1].DB
			r.Others[1].DB = nil
		})},
		spec.InsufficientCapacity: {
			func(r *check.Request) {
				r.NoRoom = &cephv1.Problem{Message: "only 2 are left", Remedy: advice.Do("add a host")}
				r.DeviceWorks = true
			},
			metadata(func(r *check.Request) {
				r.NoRoom = &cephv1.Problem{Message: "only 2 are left"}
				r.DeviceWorks = true
			}),
		},
		"DataAtRisk": {func(r *check.Request) {
			r.NoRoom = &cephv1.Problem{Message: "only 2 are left"}
			r.Needed = "1 of the 8 PGs"
		}},
	}
}

// validRequest returns a request to replace osd.5 that passes all checks. osd.5 shares its metadata device with osd.6.
func validRequest() check.Request {
	osd := func(id int, uuid, data string) wire.OSD {
		return wire.OSD{
			ID:   id,
			UUID: uuid,
			Mode: "lvm",
			Data: wire.Part{Path: "/dev/d/" + uuid, Serial: data, VG: "vg-" + data, LV: "block", LVUUID: "lv-" + uuid, Size: 1 << 40},
			DB:   &wire.Part{Path: "/dev/f/" + uuid, Serial: "FAST", VG: "vg-FAST", LV: "db-" + uuid, LVUUID: "db-" + uuid, Size: 1 << 30},
		}
	}

	rec := osd(5, "u5", "HDD5")
	return check.Request{
		ID:        5,
		Value:     spec.Confirmation(5),
		Exists:    true,
		Spec:      &cephv1.ClusterSpec{},
		Record:    &rec,
		Others:    []wire.OSD{osd(5, "u5", "HDD5"), osd(6, "u6", "HDD6")},
		Requested: map[int]bool{6: true},
	}
}

// Every refusal emits one Warning each on the CephCluster and the Deployment, and stays in the
// condition while it applies.
func TestEveryRefusalIsReported(t *testing.T) {
	if refusal := check.Check(validRequest()); refusal != nil {
		t.Fatalf("the valid request is refused with %+v, want no refusal", refusal)
	}

	// Each reason in the source of the checks needs a row in refusedRequests.
	byReason := refusedRequests()
	source := ""
	for _, file := range []string{"check.go", "set.go"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "internal", "controller", "osd", "replace", "check", file))
		if err != nil {
			t.Fatal(err)
		}
		source += string(text)
	}

	reasons := regexp.MustCompile(`refuse\("([A-Za-z]+)"`).FindAllStringSubmatch(source, -1)
	if len(reasons) < 15 {
		t.Errorf("only %d refusals are in the source, want at least 15", len(reasons))
	}
	for _, r := range reasons {
		if len(byReason[r[1]]) == 0 {
			t.Errorf("no row of refusedRequests is refused by %s, want one for each reason", r[1])
		}
	}

	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	for reason, changes := range byReason {
		for i, change := range changes {
			req := validRequest()
			change(&req)
			refusal := check.Check(req)
			if refusal == nil || refusal.Reason != reason {
				t.Errorf("request %d: the refusal is %+v, want the reason %s", i, refusal, reason)
				continue
			}

			// The first reconcile emits the Warnings, and records the refusal on the Deployment.
			d := &appsv1.Deployment{Namespace: "ns", Name: spec.Name(5)}
			state := plan.State{ID: 5, Requested: true, CephAnswered: true, Refusal: refusal}
			firstPlan := replace.Effect(cl, observe.Observed{Deployment: d, State: state}, plan.Next(state))
			expectWarnings(t, reason, d, firstPlan.Events, refusal.Message)

			// Later reconciles find that record. They keep the condition, and emit nothing.
			state.RefusedText = firstPlan.Do[0].(kit.Patch).To.GetAnnotations()[names.ReplaceRefusedAnnotation]
			action := plan.Next(state)
			if action.Kind != plan.Wait || action.Phase != cephv1.OSDReplacementRefused || action.Reason != reason {
				t.Errorf("%s: after the report, the action is %+v, want a wait in the phase Refused with that reason", reason, action)
			}

			laterPlan := (&replace.Overview{}).Plan(cl, replace.OverviewState{Entries: []replace.Entry{{State: state, Action: action, Deployment: d}}})
			expectCondition(t, reason, laterPlan, refusal.Message)
			if len(laterPlan.Events) > 0 {
				t.Errorf("%s: reported again: %+v, want no more events", reason, laterPlan.Events)
			}
		}
	}
}

// A do-not-reconcile Deployment is not modified, but the refusal is still reported once each time
// the label is set.
func TestFencedRequestIsReported(t *testing.T) {
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	d := &appsv1.Deployment{Namespace: "ns", Name: spec.Name(5)}
	state := plan.State{ID: 5, Requested: true, CephAnswered: true, DoNotReconcile: true}
	observed := replace.OverviewState{Entries: []replace.Entry{{State: state, Action: plan.Next(state), Deployment: d}}}

	overview := &replace.Overview{}
	p := overview.Plan(cl, observed)
	expectWarnings(t, "Fenced", d, p.Events, "do-not-reconcile")
	expectCondition(t, "Fenced", p, "do-not-reconcile")
	if len(p.Do)+len(p.Apply)+len(p.Create)+len(p.Delete) > 0 {
		t.Errorf("the plan is %+v, want no writes", p)
	}

	cl.Status = p.Status.(*cephv1.CephCluster).Status
	if again := overview.Plan(cl, observed); len(again.Events) > 0 {
		t.Errorf("reported again: %+v, want no more events", again.Events)
	}

	// The user removes the label, and sets it again.
	state.DoNotReconcile = false
	state.Unchecked = "Ceph is asked"
	observed.Entries[0] = replace.Entry{State: state, Action: plan.Next(state), Deployment: d}
	cl.Status = overview.Plan(cl, observed).Status.(*cephv1.CephCluster).Status

	state.DoNotReconcile = true
	observed.Entries[0] = replace.Entry{State: state, Action: plan.Next(state), Deployment: d}
	expectWarnings(t, "Fenced again", d, overview.Plan(cl, observed).Events, "do-not-reconcile")
}

// expectWarnings asserts one Warning each on the CephCluster and the Deployment.
func expectWarnings(t *testing.T, reason string, d *appsv1.Deployment, events []kit.Event, wantText string) {
	t.Helper()
	onCluster, onDeployment := 0, 0
	for _, e := range events {
		if !e.Warning || e.Reason != "OSDReplaceRefused" || !strings.Contains(e.Message, wantText) || e.Object != nil && e.Object != kit.Object(d) {
			t.Errorf("%s: the event is %+v, want the Warning OSDReplaceRefused with %q on the CephCluster or the Deployment", reason, e, wantText)
		}
		if e.Object == nil {
			onCluster++
		} else {
			onDeployment++
		}
	}
	if onDeployment != 1 || onCluster != 1 {
		t.Errorf("%s: %d events on the CephCluster, %d on the Deployment, want one on each", reason, onCluster, onDeployment)
	}
}

func expectCondition(t *testing.T, reason string, p kit.Plan, wantText string) {
	t.Helper()
	for _, c := range p.Conditions {
		if c.Type == names.ConditionOSDReplacement && c.Status == metav1.ConditionFalse && c.Reason == "Refused" && strings.Contains(c.Message, wantText) {
			return
		}
	}
	t.Errorf("%s: no condition says %q: %+v", reason, wantText, p.Conditions)
}

// An invalid request leaves the OSD up and in. The refusal appears in the status, and once as an Event on both the
// CephCluster and the Deployment.
func TestRefused(t *testing.T) {
	testlevel.Slow(t)
	editSpec := func(change func(*cephv1.CephCluster)) kittest.Act {
		return step.act("spec", func(ctx context.Context, env *testEnv) error {
			var cl cephv1.CephCluster
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
				return err
			}
			change(&cl)
			return env.client.Update(ctx, &cl)
		})
	}
	nothing := step.act("nothing", func(context.Context, *testEnv) error { return nil })
	editOSD3 := func(change func(*appsv1.Deployment)) kittest.Act {
		return step.act("Deployment", func(ctx context.Context, env *testEnv) error { return env.editDeployment(ctx, 3, change) })
	}

	for _, c := range []struct {
		name    string
		cluster clusterOptions
		prepare kittest.Act
		// value is that of the replace annotation.
		value    string
		wantText string
	}{
		{name: "wrong confirmation", cluster: fourHostsTwoDisks, prepare: nothing, value: "yes-really-replace-osd-5", wantText: "yes-really-replace-osd-3"},
		{
			name:     "on a claim",
			cluster:  fourHostsTwoDisks,
			prepare:  editOSD3(func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/pvc"] = "data-0" }),
			value:    validConfirmation,
			wantText: "data-0",
		},
		{
			name:     "health check is off",
			cluster:  fourHostsTwoDisks,
			prepare:  editSpec(func(cl *cephv1.CephCluster) { cl.Spec.HealthCheck.DaemonHealth.ObjectStorageDaemon.Disabled = true }),
			value:    validConfirmation,
			wantText: "daemonHealth.osd.disabled",
		},
		{name: "as many hosts as copies", cluster: threeHostsOneDisk, prepare: nothing, value: validConfirmation, wantText: "only 2 are left"},
		{
			name:     "fenced by the user",
			cluster:  fourHostsTwoDisks,
			prepare:  editOSD3(func(d *appsv1.Deployment) { d.Labels["ceph.rook.io/do-not-reconcile"] = "true" }),
			value:    validConfirmation,
			wantText: "do-not-reconcile",
		},
		{
			name:    "under maintenance",
			cluster: fourHostsTwoDisks,
			prepare: step.act("clone", func(ctx context.Context, env *testEnv) error {
				var d appsv1.Deployment
				if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(3)}, &d); err != nil {
					return err
				}
				zero := int32(0)
				clone := &appsv1.Deployment{
					Name: d.Name + "-maintenance", Namespace: d.Namespace, Labels: d.Labels,
					Spec: d.Spec,
				}
				clone.Spec.Replicas = &zero
				return env.client.Create(ctx, clone)
			}),
			value:    validConfirmation,
			wantText: "rook-ceph-osd-3-maintenance",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			id := 3
			if c.cluster.disks == 1 {
				id = 2 // this cluster has no osd.3
			}

			env, _ := play(t, c.cluster,
				step.act("note", func(ctx context.Context, env *testEnv) error {
					env.track(ctx, id)
					return nil
				}),
				c.prepare,
				step.annotate(names.ReplaceAnnotation, c.value, id),
				step.wantPhase(id, cephv1.OSDReplacementRefused, c.wantText),
				step.act("untouched", func(ctx context.Context, env *testEnv) error {
					m, err := cephosd.New(env.ceph).Dump(ctx)
					if o, _ := m.Find(id); err != nil || !bool(o.Up) || !bool(o.In) {
						return fmt.Errorf("osd.%d is %+v: %w", id, o, errors.Join(err, errors.New("want it up and in")))
					}

					var cl cephv1.CephCluster
					if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
						return err
					}
					for _, cond := range cl.Status.Conditions {
						if cond.Type == "OSDReplacement" && cond.Status == "False" && cond.Reason == "Refused" && strings.Contains(cond.Message, c.wantText) {
							return nil
						}
					}
					return fmt.Errorf("want the condition OSDReplacement=False Refused with %q, got %+v", c.wantText, cl.Status.Conditions)
				}),
			)

			for _, on := range []string{"rook-ceph", spec.Name(id)} {
				if n := env.countEvents(on, "OSDReplaceRefused", c.wantText); n != 1 {
					t.Errorf("%s got %d events OSDReplaceRefused, want 1: %v", on, n, env.events)
				}
			}
		})
	}
}

// A refused request proceeds once it becomes valid.
func TestRefusedUntilValid(t *testing.T) {
	testlevel.Slow(t)
	play(t, threeHostsOneDisk,
		step.requestReplacement(2),
		step.wantPhase(2, cephv1.OSDReplacementRefused, "only 2 are left"),
		step.act("a fourth host", func(ctx context.Context, env *testEnv) error {
			env.sim.AddNode("n4")
			env.plug("n4", "sdb", 0)

			var cl cephv1.CephCluster
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
				return err
			}
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: "n4"})
			return env.client.Update(ctx, &cl)
		}),
		step.wantPhase(2, cephv1.OSDReplacementReadyForSwap, anyText),
		step.swapDisk(2),
		step.wantReplaced(2),
	)
}
