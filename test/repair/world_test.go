// Package repair tests the plugin's repairs against an in-memory API server and scripted pods, with an
// interruption after every write. TestRepairs in lab/e2e runs them on Ceph.
//
// This file has the fixture, world, and the helpers that all tests use: interrupted, refuses, succeeds and contains. The tests
// of a restore extend it with lostCluster, in frombackup_test.go.
package repair

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

const ns = "rook-ceph"

var (
	target    = plugin.Target{Namespace: ns, Explicit: true}
	errKilled = errors.New("killed")
	scheme    = sync.OnceValue(func() *runtime.Scheme {
		s := runtime.NewScheme()
		_ = errors.Join(clientgoscheme.AddToScheme(s), cephv1.AddToScheme(s), csiv1.AddToScheme(s), bucketv1alpha1.AddToScheme(s))
		return s
	})
)

// unlimitedWrites is the value of world.writesLeft with which the plugin is never killed.
const unlimitedWrites = -1

// world is the plugin's client. It also plays the kubelet, the garbage collector and Ceph.
type world struct {
	// Client is the API server itself. A write through w.Client is the test's own, and does not count towards writesLeft.
	client.Client
	t      *testing.T
	store  *kittest.Store
	plugin *plugin.Plugin
	// id has the fsid and the keys that Ceph really has.
	id identity.Identity

	mu sync.Mutex
	// writesLeft is the number of writes, to Kubernetes or Ceph, until the plugin is killed. The last one takes effect.
	// Each write counts it down, also below zero.
	writesLeft int
	// denied is a resource, or for lists a kind, that the caller has no permission for.
	denied string
	// quorum says whether Ceph answers. The commit of a mon's store sets it.
	quorum bool
	// answers has scripted output, by the prefix of a Ceph command or the end of a tool's command line. A tool without an answer
	// fails with ENOENT. Further keys script the stores: "store of a", "version of mon.a", "fsid of osd.0" and "osdmap".
	answers map[string]string
	// mounts are the clients of every filesystem. Unless it is nil, the connection to Ceph is a withMounts.
	mounts []ceph.MountedClient
	// changes records, in order, what was changed in Ceph or in a mon's store.
	changes []string
	// rebuilt is the request with which a mon's store was last rebuilt or isolated.
	rebuilt wire.MonStore
	// stopping holds the pods that have been seen once without a Deployment.
	stopping map[string]bool
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

// newWorld returns the CephCluster c with the operator, the mons a and b, and the OSDs 0 and 1. All have pods, but Ceph does not
// answer.
func newWorld(t *testing.T) *world {
	w := &world{t: t, writesLeft: unlimitedWrites, answers: map[string]string{}, stopping: map[string]bool{}}
	w.store, _ = kittest.NewStore(scheme())
	w.id, _ = identity.New(rand.Reader, identity.AES256K, time.Now())
	w.Client = w.store.Client()
	w.plugin = &plugin.Plugin{Client: w, Exec: w.exec, Out: io.Discard, Now: time.Now, PollInterval: time.Millisecond, Timeout: 20 * time.Second, OperatorNamespace: ns}

	w.add(&cephv1.CephCluster{ObjectMeta: named("c")},
		&corev1.Secret{ObjectMeta: named(identity.Secret), Data: w.id.Data()},
		&corev1.Secret{ObjectMeta: named(endpoints.Secret)},
		&corev1.ConfigMap{ObjectMeta: named(endpoints.ConfigMap), Data: map[string]string{"data": "a=127.0.0.1:6789,b=127.0.0.2:6789", "joinedMons": "a,b"}})

	for _, name := range []string{"operator", "mon-a", "mon-b", "osd-0", "osd-1"} {
		kind, id, _ := strings.Cut(name, "-")
		d := &appsv1.Deployment{ObjectMeta: named("rook-ceph-" + name), Spec: appsv1.DeploymentSpec{Replicas: new(int32(1))}}
		d.Labels = map[string]string{"app": "rook-ceph-" + kind, kind: id, "ceph_daemon_id": id, "ceph-" + kind + "-id": id}
		if kind == "operator" {
			delete(d.Labels, "ceph_daemon_id")
		}
		d.Spec.Template.Labels = d.Labels
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: strings.Replace(kind, "operator", plugin.OperatorName, 1)}}
		d.Spec.Template.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "ROOK_OSD_UUID", Value: "uuid-" + id}}
		w.add(d, &corev1.Service{ObjectMeta: named(d.Name)})
	}
	w.runPods()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Error(err)
	}
}

// add creates objects with their status.
func (w *world) add(objects ...client.Object) {
	for _, o := range objects {
		full, _ := o.DeepCopyObject().(client.Object)
		w.must(w.Client.Create(w.t.Context(), o))
		full.SetResourceVersion(o.GetResourceVersion())
		_ = w.Client.Status().Update(w.t.Context(), full) // not every kind has one
	}
}

// get returns an object of the cluster's namespace, or nil.
func (w *world) get[T any, P interface {
	*T
	client.Object
}](name string) P {
	var o P = new(T)
	if w.Get(w.t.Context(), client.ObjectKey{Namespace: ns, Name: name}, o) != nil {
		return nil
	}
	return o
}

// patch applies a merge patch, to the status if it begins with that field.
func (w *world) patch(o client.Object, patch string) {
	if raw := client.RawPatch("application/merge-patch+json", []byte(patch)); strings.HasPrefix(patch, `{"status"`) {
		w.must(w.Client.Status().Patch(w.t.Context(), o, raw))
	} else {
		w.must(w.Client.Patch(w.t.Context(), o, raw))
	}
}

// runPods plays the kubelet, and runs whenever pods are listed. The pod of a Deployment is named NAME-x. It starts at once, but
// takes two calls to stop. The test fails if a daemon and its maintenance pod exist at the same time.
func (w *world) runPods() {
	var deployments appsv1.DeploymentList
	var pods corev1.PodList
	w.must(cmp.Or(w.Client.List(w.t.Context(), &deployments), w.Client.List(w.t.Context(), &pods)))

	wanted := map[string]bool{}
	for _, d := range deployments.Items {
		pod := &corev1.Pod{ObjectMeta: named(d.Name + "-x"), Spec: d.Spec.Template.Spec, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
		pod.Labels = d.Spec.Template.Labels
		wanted[pod.Name] = *d.Spec.Replicas > 0
		if wanted[pod.Name] && w.get[corev1.Pod](pod.Name) == nil {
			w.add(pod)
		}
		if w.get[corev1.Pod](pod.Name) != nil && w.get[corev1.Pod](d.Name+"-maintenance-x") != nil {
			w.t.Errorf("two pods have the store of %s", d.Name)
		}
	}

	for _, pod := range pods.Items {
		if w.stopping[pod.Name] {
			w.must(w.Client.Delete(w.t.Context(), &pod))
		}
		w.stopping[pod.Name] = !wanted[pod.Name] && !w.stopping[pod.Name] && pod.Labels["app"] != names.VersionJob
	}
}

func (w *world) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch kind := list.GetObjectKind().GroupVersionKind().Kind; {
	case kind == w.denied+"List":
		return errors.New("forbidden")
	case kind == "VolumeSnapshotContentList" && w.answers[kind] == "":
		return &meta.NoKindMatchError{}
	case kind == "VolumeSnapshotContentList":
		return json.Unmarshal([]byte(w.answers[kind]), list)
	}
	if _, ok := list.(*corev1.PodList); ok {
		w.runPods()
	}
	return w.Client.List(ctx, list, opts...)
}

// write runs a write of the plugin, unless that has been killed.
func (w *world) write(do func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writesLeft == 0 {
		return errKilled
	}
	err := do()
	w.writesLeft--
	if w.writesLeft == 0 {
		return errKilled
	}
	return err
}

// change records a write to Ceph or to a mon's store.
func (w *world) change(what string) error {
	return w.write(func() error {
		w.changes = append(w.changes, what)
		w.quorum = w.quorum || what == "commit"
		return nil
	})
}

func (w *world) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	if review, ok := o.(*authorizationv1.SelfSubjectAccessReview); ok {
		review.Status.Allowed = review.Spec.ResourceAttributes.Resource != w.denied
		return nil
	} else if slices.Contains(opts, client.CreateOption(client.DryRunAll)) {
		return nil
	}
	return w.write(func() error { return w.Client.Create(ctx, o, opts...) })
}

func (w *world) Patch(ctx context.Context, o client.Object, patch client.Patch, _ ...client.PatchOption) error {
	return w.write(func() error { return w.Client.Patch(ctx, o, patch) })
}

func (w *world) Delete(ctx context.Context, o client.Object, opts ...client.DeleteOption) error {
	return w.write(func() error {
		for _, dependent := range w.store.All() {
			if slices.Contains(opts, client.DeleteOption(client.PropagationPolicy(metav1.DeletePropagationOrphan))) && metav1.IsControlledBy(dependent, o) {
				w.patch(dependent.DeepCopy(), `{"metadata":{"ownerReferences":null}}`)
			}
		}
		return w.Client.Delete(ctx, o)
	})
}

// ceph answers a command to the mons.
func (w *world) ceph(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
	if !w.quorum {
		return ceph.Reply{}, errors.New("timed out")
	}
	if text, _ := cmd.Wire(); !cmd.ReadOnly {
		return ceph.Reply{}, w.change(string(text) + string(cmd.In))
	}
	return ceph.Reply{Out: []byte(cmp.Or(w.answers[cmd.Prefix], "{}"))}, nil
}

// exec plays the programs that the plugin runs in pods.
func (w *world) exec(ctx context.Context, pod *corev1.Pod, _ string, command []string, s plugin.Streams) error {
	line := strings.TrimSuffix(strings.Join(command, " "), " --format=json")
	switch {
	case line == "castellan plugin connect":
		var commander ceph.Commander = ceph.Func(w.ceph)
		if w.mounts != nil {
			commander = withMounts{Commander: commander, w: w}
		}
		remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return commander, nil }}.Serve(ctx, s.In, s.Out)
		return nil
	case command[0] == "tar":
		// The store arrives in small pieces, so that a key spans several writes.
		for part := range slices.Chunk([]byte(w.answers["store of "+pod.Labels["mon"]]), 7) {
			_, _ = s.Out.Write(part)
		}
		return plugin.ExitCode(1) // file changed as we read it
	case strings.HasSuffix(line, "auth get-key mon."):
		if key, _ := io.ReadAll(s.In); !w.quorum || string(key) != w.id.Key.Reveal() {
			return plugin.ExitCode(13)
		}
		_, err := io.WriteString(s.Out, w.id.Mon.Reveal())
		return err
	case command[1] == "mon-store":
		return w.monStore(pod, command[2], s)
	case strings.Contains(line, " rm") || strings.Contains(line, " task add") || strings.Contains(line, " osd down") || strings.Contains(line, " fs compat"):
		return w.change(line)
	}
	for end, out := range w.answers {
		if strings.HasSuffix(line, " "+end) {
			_, err := io.WriteString(s.Out, out)
			return err
		}
	}
	_, _ = fmt.Fprintln(s.Err, line+": (2) No such file or directory")
	return plugin.ExitCode(1)
}

// monStore plays `castellan-node mon-store VERB` in a maintenance pod.
func (w *world) monStore(pod *corev1.Pod, verb string, s plugin.Streams) error {
	monB := w.get[appsv1.Deployment]("rook-ceph-mon-b")
	if w.get[cephv1.CephCluster]("c").Annotations[names.MonRepairAnnotation] == "" || monB != nil && *monB.Spec.Replicas > 0 {
		w.t.Errorf("%s runs while the operator or mon b does", verb)
	}
	switch id := pod.Labels["osd"]; verb {
	case "osdmap":
		_, err := io.WriteString(s.Out, cmp.Or(w.answers[verb], `{"osds":[{"osd":0,"up":1,"uuid":"uuid-0"},{"osd":1,"up":1,"uuid":"uuid-1"}]}`))
		return err
	case "ranks":
		var req wire.MonStore
		w.must(json.NewDecoder(s.In).Decode(&req))
		verb = fmt.Sprint("ranks ", req.Ranks)
	case "inspect":
		var req wire.MonStore
		lockbox := ""
		w.must(json.NewDecoder(s.In).Decode(&req))
		// The lockbox key can be read only with the right dm-crypt key, in a pod without the OSD's own init containers.
		if req.Unlock != nil && req.Unlock.Key == "luks-"+id && len(pod.Spec.InitContainers) == 1 {
			lockbox = "\n[client.osd-lockbox.uuid-" + id + "]\nkey = " + w.id.Mon.Reveal()
		}
		return json.NewEncoder(s.Out).Encode(wire.StoppedOSD{
			FSID:    cmp.Or(w.answers["fsid of osd."+id], w.id.FSID),
			Epoch:   int(id[0]), // 48 for osd.0, 49 for osd.1, and so on
			Keyring: "[osd." + id + "]\nkey = " + w.id.Key.Reveal() + lockbox,
		})
	case "version":
		_, err := io.WriteString(s.Out, cmp.Or(w.answers["version of mon."+pod.Labels["mon"]], "7"))
		return err
	case "export":
		return json.NewEncoder(s.Out).Encode("maps of osd." + id)
	case "rebuild":
		// The output of "export" follows the request. It is recorded as the change, and shows whose maps were used.
		in := json.NewDecoder(s.In)
		w.must(cmp.Or(in.Decode(&w.rebuilt), in.Decode(&verb)))
	case "isolate":
		w.must(json.NewDecoder(s.In).Decode(&w.rebuilt))
	case "commit":
		_, _ = io.WriteString(s.Out, `"backup-1"`)
	}
	return w.change(verb)
}

// command runs one command of the plugin.
type command func(*world) (plugin.Outcome, error)

// onCluster returns a command that reads the CephCluster first, as the command line does.
func onCluster(do func(context.Context, recovery.Cluster) (plugin.Outcome, error)) command {
	return func(w *world) (plugin.Outcome, error) {
		cluster, err := w.plugin.ManagedCluster(w.t.Context(), target)
		if err != nil {
			return plugin.Outcome{}, err
		}
		return do(w.t.Context(), w.plugin.Recovering(cluster))
	}
}

// interrupted runs a command again and again, each time in a new world from setUp. It kills the first run after one write, the
// second after two, and so on, until a run completes. After each run it calls finish, which continues the command and checks the
// result.
func interrupted(t *testing.T, setUp func(*testing.T) *world, run command, finish func(*world)) {
	for n, killed := 1, true; killed && !t.Failed(); n++ {
		w := setUp(t)
		w.writesLeft = n
		_, err := run(w)
		killed = w.writesLeft == 0
		w.writesLeft = unlimitedWrites
		if !killed && (err != nil || n == 1) {
			t.Fatalf("after %d writes: %v", n-1, err)
		}

		finish(w)
		if t.Failed() {
			t.Logf("killed after write %d: %v", n, err)
		}
	}
}

// refuses checks that a command fails with a one-line error that contains want, and writes nothing.
func (w *world) refuses(want string, run command) {
	w.t.Helper()
	before := w.writesLeft
	if _, err := run(w); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") || w.writesLeft != before {
		w.t.Errorf("want %q, got %v after %d writes", want, err, before-w.writesLeft)
	}
}

func (w *world) succeeds(run command) plugin.Outcome {
	w.t.Helper()
	done, err := run(w)
	w.must(err)
	return done
}

// contains checks that the text of got contains each part. A part that begins with "!" must be absent instead.
func (w *world) contains(got any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "!"); strings.Contains(fmt.Sprint(got), absent) == negated {
			w.t.Errorf("want %s in %v", part, got)
		}
	}
}
