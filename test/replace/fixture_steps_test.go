package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// act returns a step that does something to the cluster. Afterwards the operator runs until it is idle.
func (stepBuilder) act(name string, do func(ctx context.Context, env *testEnv) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, w.Data.(*testEnv)) }}
}

// expect returns a step that changes nothing in the cluster, so the operator does not run after it.
func (stepBuilder) expect(name string, do func(ctx context.Context, env *testEnv) error) kittest.Act {
	a := step.act(name, do)
	a.ReadOnly = true
	return a
}

// setUp returns the steps that create a cluster with data. No crash is injected during them.
func (stepBuilder) setUp(o clusterOptions) []kittest.Act {
	create, data := step.createCluster(o), step.createPoolWithData(o)
	create.Setup, data.Setup = true, true
	return []kittest.Act{create, data}
}

func (stepBuilder) createCluster(o clusterOptions) kittest.Act {
	return step.act("create", func(ctx context.Context, env *testEnv) error {
		cl := &cephv1.CephCluster{
			Name: "rook-ceph", Namespace: env.ns,
			Spec: cephv1.ClusterSpec{
				CephVersion:     cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"},
				DataDirHostPath: "/var/lib/rook",
				Mon:             cephv1.MonSpec{Count: 1},
				Mgr:             cephv1.MgrSpec{Count: 1},
				CrashCollector:  cephv1.CrashCollectorSpec{Disable: true},
				Storage:         cephv1.StorageScopeSpec{Selection: cephv1.Selection{UseAllDevices: new(true)}},
			},
		}

		for i := range o.nodes {
			cl.Spec.Storage.Nodes = append(cl.Spec.Storage.Nodes, cephv1.Node{Name: env.node(i + 1)})
		}
		if o.change != nil {
			o.change(cl)
		}
		return env.client.Create(ctx, cl)
	})
}

func (stepBuilder) createPoolWithData(o clusterOptions) kittest.Act {
	return step.act("data", func(ctx context.Context, env *testEnv) error {
		size := o.poolSize
		if size == 0 {
			size = 3
		}
		createPool := ceph.Cmd("osd pool create", "pool", "data", "pg_num", 16, "pgp_num", 16, "pool_type", "replicated", "size", size, "autoscale_mode", "off")
		if _, err := env.ceph.Mon(ctx, createPool); err != nil {
			return err
		}

		env.ceph.Settle()
		env.ceph.PutData("data", 1000, 1<<30)
		return nil
	})
}

// play runs acts once, without faults.
func play(t *testing.T, o clusterOptions, acts ...kittest.Act) (*testEnv, kittest.Result) {
	t.Helper()
	res, err := kittest.Play(t, newScenario(o, acts...), 0, kittest.Before)
	if err != nil {
		t.Fatal(err)
	}
	return res.End.Data.(*testEnv), res
}

// playWithCrashes runs acts many times, each with a crash of the operator at another effect. All runs must end in the
// same state.
func playWithCrashes(t *testing.T, o clusterOptions, acts ...kittest.Act) {
	t.Helper()
	begun := time.Now()

	// By default every 41st effect gets a crash, and every 97th with -short.
	every, pick := kittest.Sample(t, 41, 97)

	s := newScenario(o, acts...)
	s.Extra = 60
	s.Every = every
	s.Pick = pick
	s.Parallel = true
	s.Pairs = kittest.Random(t, 0)
	s.Seed = 1
	s.VerifyForks = every == 1 || t.Name() == "TestCrashAtEveryEffect" // one scenario proves for all how worlds are copied
	if testlevel.Sampled() {
		s.Every, s.QuickRuns = 5, 1
	}
	s.VerifyForks = s.VerifyForks && !testlevel.Quick()

	res := kittest.Run(t, s)
	t.Logf("CRASH %s: %d effects of the replacement, %d crashes (%d of them the same as others, %d second ones), %v",
		t.Name(), len(res.Effects)-res.Setup, res.Runs, res.Same, res.Twice, time.Since(begun).Round(time.Millisecond))
}

// validConfirmation makes annotate set the replace annotation to each OSD's own confirmation.
const validConfirmation = "yes"

// Short names for the arguments of wantPhase.
const (
	accepted     = cephv1.OSDReplacementAccepted
	refused      = cephv1.OSDReplacementRefused
	readyForSwap = cephv1.OSDReplacementReadyForSwap
	destroying   = cephv1.OSDReplacementDestroying

	anyPhase = ""
	anyText  = ""
)

// steps returns its arguments as a list, for slices.Concat.
func steps(acts ...kittest.Act) []kittest.Act { return acts }

// annotate sets an annotation on the Deployments of OSDs, and marks them as requested.
func (stepBuilder) annotate(key, value string, ids ...int) kittest.Act {
	return step.act(fmt.Sprintf("%s=%s on %v", key, value, ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			env.requested[id] = true
			v := value
			if key == names.ReplaceAnnotation && value == validConfirmation {
				v = spec.Confirmation(id)
			}
			if err := env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Annotations[key] = v }); err != nil {
				return err
			}
		}
		return nil
	})
}

// requestReplacement tracks OSDs and sets their replace annotation.
func (stepBuilder) requestReplacement(ids ...int) kittest.Act {
	annotate := step.annotate(names.ReplaceAnnotation, validConfirmation, ids...)
	return step.act(fmt.Sprintf("replace %v", ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			env.track(ctx, id)
		}
		return annotate.Do(ctx, &kittest.World{Data: env})
	})
}

// track records an OSD's UUID and its place in CRUSH, so that later steps can find its old disk and compare the new
// OSD with the old one.
func (env *testEnv) track(ctx context.Context, id int) {
	m, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		env.t.Fatal(err)
	}
	o, _ := m.Find(id)
	env.oldUUID[id] = o.UUID

	tree, err := cephosd.New(env.ceph).Tree(ctx)
	if err != nil {
		env.t.Fatal(err)
	}
	n, _ := tree.OSD(id)
	env.oldPlace[id] = place{Weight: n.CrushWeight, Class: n.DeviceClass, Location: tree.Location(id)}
}

func (env *testEnv) editDeployment(ctx context.Context, id int, f func(*appsv1.Deployment)) error {
	var d appsv1.Deployment
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d); err != nil {
		return err
	}

	if d.Annotations == nil {
		d.Annotations = map[string]string{}
	}
	if d.Labels == nil {
		d.Labels = map[string]string{}
	}

	earlierRequest := d.Annotations[names.ReplaceAnnotation]
	f(&d)

	// Like the plugin, a new request records that the OSD is down, if Ceph says so.
	if request := d.Annotations[names.ReplaceAnnotation]; request != "" && request != earlierRequest {
		m, _ := cephosd.New(env.ceph).Dump(ctx)
		if osd, found := m.Find(id); found && !bool(osd.Up) {
			d.Annotations[names.ReplaceSeenDownAnnotation] = spec.SeenDown(id, osd.UpFrom)
		}
	}
	return env.client.Update(ctx, &d)
}

// cancelReplacement removes the replace annotation.
func (stepBuilder) cancelReplacement(ids ...int) kittest.Act {
	return step.act(fmt.Sprintf("take back %v", ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			if err := env.editDeployment(ctx, id, func(d *appsv1.Deployment) { delete(d.Annotations, names.ReplaceAnnotation) }); err != nil {
				return err
			}
		}
		return nil
	})
}

func (stepBuilder) deleteJob(name string) kittest.Act {
	return step.act("delete Job "+name, func(ctx context.Context, env *testEnv) error {
		return env.client.Delete(ctx, &batchv1.Job{Namespace: env.ns, Name: name})
	})
}

// swapDisk pulls the disks of OSDs and puts new ones into their slots.
func (stepBuilder) swapDisk(ids ...int) kittest.Act {
	return step.act(fmt.Sprintf("swap the disks of %v", ids), func(_ context.Context, env *testEnv) error {
		for _, id := range ids {
			node, old := env.pull(id)
			env.plug(node, old.Name, slotOf(old.Name))
		}
		return nil
	})
}

// pull takes the old disk of a tracked OSD out of its node, and returns both.
func (env *testEnv) pull(id int) (string, *sim.Disk) {
	node, old := env.sim.DiskOfOSD(env.oldUUID[id])
	if old == nil {
		env.t.Fatalf("no disk carries osd.%d", id)
		return "", nil
	}
	return node, env.sim.Pull(node, old.Name)
}

// wantReplaced asserts that OSDs are on new disks, with their old placement and no replacement
// annotations.
func (stepBuilder) wantReplaced(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v are replaced", ids), func(ctx context.Context, env *testEnv) error {
		for _, id := range ids {
			if err := env.checkReplaced(ctx, id); err != nil {
				return err
			}
		}
		return nil
	})
}

func (env *testEnv) checkReplaced(ctx context.Context, id int) error {
	osdMap, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		return err
	}
	tree, err := cephosd.New(env.ceph).Tree(ctx)
	if err != nil {
		return err
	}

	osd, _ := osdMap.Find(id)
	crushNode, _ := tree.OSD(id)
	var d appsv1.Deployment
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d); err != nil {
		return err
	}

	if now := (place{Weight: crushNode.CrushWeight, Class: crushNode.DeviceClass, Location: tree.Location(id)}); fmt.Sprint(now) != fmt.Sprint(env.oldPlace[id]) {
		return fmt.Errorf("rule same-crush-place: osd.%d was %v and is %v", id, env.oldPlace[id], now)
	}

	if !bool(osd.Up) || !bool(osd.In) || osd.UUID == env.oldUUID[id] || view.Involved(&d) || d.Labels["ceph.rook.io/do-not-reconcile"] != "" {
		return fmt.Errorf("osd.%d is %+v in %q, want it up and in with a new UUID, and no request; its Deployment: %d replicas, labels %v, %v",
			id, osd, env.replacementStatus(ctx, id), ptr.Deref(d.Spec.Replicas, 1), d.Labels, d.Annotations)
	}
	return nil
}

// replacementStatus returns the OSD's entry in the status as "phase: what it waits for (remedy: ...)", or "" if there is none.
func (env *testEnv) replacementStatus(ctx context.Context, id int) string {
	var cl cephv1.CephCluster
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
		return err.Error()
	}
	if s := cl.Status.CephStorage; s != nil {
		for _, e := range s.Replacements {
			if e.ID == id {
				return fmt.Sprintf("%s: %s", e.Phase, cephv1.Problem{Message: e.WaitingFor, Remedy: e.Remedy})
			}
		}
	}
	return ""
}

// wantPhase asserts that the replacement of an OSD is in the phase, and that its message contains wantText.
func (stepBuilder) wantPhase(id int, phase cephv1.OSDReplacementPhase, wantText string) kittest.Act {
	return step.expect(fmt.Sprintf("osd.%d is %s", id, phase), func(ctx context.Context, env *testEnv) error {
		if got := env.replacementStatus(ctx, id); !strings.HasPrefix(got, string(phase)) || !strings.Contains(got, wantText) {
			return fmt.Errorf("osd.%d is in %q, want %s with the text %q", id, got, phase, wantText)
		}
		return nil
	})
}

// wantAsBefore asserts that OSDs are up and in on their old disks, with no replacement annotations.
func (stepBuilder) wantAsBefore(ids ...int) kittest.Act {
	return step.expect(fmt.Sprintf("%v are as before", ids), func(ctx context.Context, env *testEnv) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		if err != nil {
			return err
		}

		for _, id := range ids {
			o, _ := m.Find(id)
			var d appsv1.Deployment
			if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d); err != nil {
				return err
			}
			if !bool(o.Up) ||
				!bool(o.In) ||
				o.UUID != env.oldUUID[id] ||
				view.Involved(&d) ||
				d.Labels["ceph.rook.io/do-not-reconcile"] != "" ||
				*d.Spec.Replicas != 1 {
				return fmt.Errorf("osd.%d is not as before: %+v, %s, %v", id, o, env.replacementStatus(ctx, id), slices.Sorted(maps.Keys(d.Annotations)))
			}
		}
		return nil
	})
}

// waitAMinute does nothing, but each action is followed by an idle time of about a minute (see settle). A device
// counts as dead after five minutes.
func (stepBuilder) waitAMinute() kittest.Act {
	return step.act("a minute passes", func(context.Context, *testEnv) error { return nil })
}

// request asks for an operation on OSDs, with the confirmation that each OSD needs.
func (stepBuilder) request(op spec.Operation, ids ...int) kittest.Act {
	return step.requestWithValue(op, "", ids...)
}

// requestWithValue tracks OSDs and sets their annotation for op to value. An empty value stands for the OSD's confirmation.
func (stepBuilder) requestWithValue(op spec.Operation, value string, ids ...int) kittest.Act {
	return step.act(fmt.Sprint(op, ids), func(ctx context.Context, env *testEnv) (err error) {
		for _, id := range ids {
			env.requested[id] = true
			env.track(ctx, id)
			err = errors.Join(err, env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Annotations[op.Annotation()] = cmp.Or(value, op.Confirmation(id)) }))
		}
		return err
	})
}

func (stepBuilder) unannotate(annotation string, id int) kittest.Act {
	return step.act("remove "+annotation, func(ctx context.Context, env *testEnv) error {
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) { delete(d.Annotations, annotation) })
	})
}

func (env *testEnv) cluster(ctx context.Context) *cephv1.CephCluster {
	var cl cephv1.CephCluster
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
		env.t.Fatal(err)
	}
	return &cl
}

func (stepBuilder) editCluster(change func(*cephv1.CephCluster)) kittest.Act {
	return step.act("edit the CephCluster", func(ctx context.Context, env *testEnv) error {
		cl := env.cluster(ctx)
		change(cl)
		return env.client.Update(ctx, cl)
	})
}

// rescan has the nodes scan their disks. It works once per test, because it always sets the same annotation value.
func (stepBuilder) rescan() kittest.Act {
	return step.editCluster(func(cl *cephv1.CephCluster) {
		metav1.SetMetaDataAnnotation(&cl.ObjectMeta, names.RescanAnnotation, "again")
	})
}

func (stepBuilder) runCephCommand(prefix string, args ...any) kittest.Act {
	return step.act(prefix, func(ctx context.Context, env *testEnv) error {
		return ceph.Discard(env.ceph.Mon(ctx, ceph.Cmd(prefix, args...)))
	})
}

// pauseRecovery sets the flag norecover, so that a drain cannot finish until resumeRecovery.
func (stepBuilder) pauseRecovery() kittest.Act {
	return step.runCephCommand("osd set", "key", "norecover")
}
func (stepBuilder) resumeRecovery() kittest.Act {
	return step.runCephCommand("osd unset", "key", "norecover")
}

// wantInStatus asserts that the CephCluster's status, as statusText prints it, contains text.
func (stepBuilder) wantInStatus(text string) kittest.Act {
	return step.expect("a condition has "+text, func(ctx context.Context, env *testEnv) error {
		if got := env.statusText(ctx); !strings.Contains(got, text) {
			return fmt.Errorf("want %q in the status:\n%s", text, got)
		}
		return nil
	})
}

// osdCount is how many OSDs exist, and how many of them are in.
type osdCount struct{ total, in int }

func (stepBuilder) wantOSDs(want osdCount) kittest.Act {
	return step.expect(fmt.Sprintf("%d OSDs, %d in", want.total, want.in), func(ctx context.Context, env *testEnv) error {
		m, err := cephosd.New(env.ceph).Dump(ctx)
		found := len(m.OSDs)
		foundIn := len(slices.DeleteFunc(m.OSDs, func(o cephosd.OSD) bool { return !bool(o.In) }))
		if found != want.total || foundIn != want.in {
			return fmt.Errorf("%d OSDs exist and %d are in, want %d and %d:\n%s\n%s", found, foundIn, want.total, want.in, env.ceph, env.statusText(ctx))
		}
		return err
	})
}

// breakAndMarkOut stops an OSD's daemon and marks it out, as the mons would.
func (stepBuilder) breakAndMarkOut(id int) kittest.Act {
	return step.act("an OSD fails", func(ctx context.Context, env *testEnv) error {
		env.track(ctx, id)
		env.requested[id] = true
		env.sim.Break(ceph.OSDName(id), true)
		return cephosd.Out(id).Do(ctx, env.ceph)
	})
}

// story is a cluster and the steps to play in it.
type story struct {
	cluster clusterOptions
	acts    []kittest.Act
}

// noQuickStory makes playAllWithFaults treat all stories as slow.
const noQuickStory = ""

// playAllWithFaults plays each story with crashes of the operator, and again with stale caches. The quick suite runs
// only quickStory, and only with crashes.
func playAllWithFaults(t *testing.T, quickStory string, all map[string]story) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			if name != quickStory {
				testlevel.Slow(t)
			}
			playWithCrashes(t, s.cluster, s.acts...)
			if testlevel.Quick() {
				return
			}
			if _, err := playWithStaleCaches(t, s.cluster, 1, s.acts...); err != nil {
				t.Errorf("with stale caches: %v", err)
			}
		})
	}
}

// playAll plays each story once, without faults, as a subtest.
func playAll(t *testing.T, all map[string]story) {
	for name, s := range all {
		t.Run(name, func(t *testing.T) { play(t, s.cluster, s.acts...) })
	}
}
