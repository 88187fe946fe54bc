// Package remedies tests the advice of "kubectl castellan status" by following it, with the user of package follow.
//
// The files that are named after a subject, such as mons_test.go, have a fault for each reason that is followed.
// testdata/reasons.txt says why the other reasons have none.
package remedies

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rig"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	debug.SetGCPercent(400) // many small worlds: memory is cheaper than time
	cli.Parallel = 1        // the world moves while a command waits, and only one goroutine may move it
	os.Exit(m.Run())
}

// world is a cluster with one disk in each node and the pool p, and its user. Its methods fail the test instead of returning an error.
type world struct {
	*rig.Memory
	user *follow.User
	// apps, if set, simulates the machines that mount volumes.
	apps *apptest.World
	// stores and gateway are set only for the situations that need them.
	stores  *monStores
	gateway *rgwtest.Gateway
	// afterRound, if set, runs after each round of the operator.
	afterRound func() error
}

// emptyWorld has the nodes and the operator, but no CephCluster.
func emptyWorld(t *testing.T, nodes int) *world { return worldWith(t, nodes, nil) }

// worldWith is emptyWorld with a change of the operator, which may be nil.
func worldWith(t *testing.T, nodes int, change func(*world, *operator.Parts)) *world {
	w := &world{}
	w.Memory = rig.InMemory(t, nodes, 1, func(_ *kit.Env, p *operator.Parts) {
		p.RetainsVolumes = true
		if change != nil {
			change(w, p)
		}
	})
	w.Operator.Advance(w.Ceph.Now().Sub(w.Operator.Now())) // the plugin compares Ceph's times with its own
	w.Sim.Preferences = true
	w.Sim.ReportContainers()
	w.user = &follow.User{
		Client: w.Client, Namespace: w.Namespace, Ceph: w.Ceph, Now: w.Operator.Now, Wait: w.wait, Logf: t.Logf, Healthy: w.healthy,
	}
	return w
}

// install creates the cluster and its pool, and writes data.
func (w *world) install(change ...func(*cephv1.CephCluster)) {
	w.T.Helper()
	w.Create(change...)
	w.must(w.wait(time.Minute))

	w.ceph("config set global osd_pool_default_pg_num 16")
	pool := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "p"}
	pool.Spec.Replicated.Size = 3
	if w.Get().Spec.Mon.StretchCluster != nil {
		pool.Spec.Replicated.Size = 4
	}
	w.must(w.Client.Create(w.T.Context(), pool), w.wait(2*time.Minute), w.healthy())
	w.Ceph.PutData("p", 100, 1<<20)
}

func volumeOf(class string) cephv1.VolumeClaimTemplate {
	return cephv1.VolumeClaimTemplate{Name: "data", Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}},
	}}
}

// monsOn returns the edit that puts the mons on PVCs of a StorageClass.
func monsOn(class string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) { cl.Spec.Mon.VolumeClaimTemplate = new(volumeOf(class)) }
}

// onPVCs puts the mons and four portable OSDs on PVCs.
func onPVCs(cl *cephv1.CephCluster) {
	monsOn("fast")(cl)

	volume := volumeOf("fast")
	volume.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
	cl.Spec.Storage = cephv1.StorageScopeSpec{StorageClassDeviceSets: []cephv1.StorageClassDeviceSet{{
		Name: "set", Count: 4, Portable: true, VolumeClaimTemplates: []cephv1.VolumeClaimTemplate{volume},
	}}}
}

func (w *world) must(errs ...error) {
	w.T.Helper()
	if err := errors.Join(errs...); err != nil {
		w.T.Fatal(err)
	}
}

// wait runs rounds until d has passed and nothing happens any more. It skips ahead whenever the cluster is idle.
func (w *world) wait(d time.Duration) error {
	ctx := w.T.Context()
	end := w.Operator.Now().Add(d)
	for rounds, quiet := 0, 0; quiet < 2 || w.Operator.Now().Before(end); rounds++ {
		if quiet >= 2 {
			w.Operator.Advance(d / 5)
			w.Ceph.Tick(int(d / 5 / cephtest.TickLength))
			quiet = 0
		}

		w.Operator.Advance(cephtest.TickLength)
		evictErr := w.Sim.EvictExpired(ctx)
		changed, nodesErr := w.Sim.Step(ctx)
		mounted, appsErr := w.moveApps()
		acted, err := w.Operator.Round(ctx)
		if err = errors.Join(err, nodesErr, evictErr, appsErr); err == nil && w.afterRound != nil {
			err = w.afterRound()
		}

		quiet++
		switch effects := w.Operator.Effects(); {
		case err != nil:
			return err
		case rounds == 2000:
			return fmt.Errorf("the operator is never idle; its last effects: %v", effects[max(0, len(effects)-6):])
		case changed || mounted || acted:
			quiet = 0
		}
	}
	return nil
}

// moveApps fails if a volume has two writers, or a healthy machine is blocklisted.
func (w *world) moveApps() (changed bool, _ error) {
	if w.apps == nil {
		return false, nil
	}
	return w.apps.Step(w.T.Context())
}

// until runs rounds up to the first after which something is true, for a fault that must strike in the middle of some work.
func (w *world) until(what string, isTrue func() bool) {
	w.T.Helper()
	for rounds := 0; !isTrue(); rounds++ {
		if rounds == 500 {
			w.T.Fatalf("timed out waiting until %s", what)
		}
		w.Step()
	}
}

// healthy returns an error unless every daemon runs, Ceph is in order, the operator reports at most warnings, and no data was lost.
func (w *world) healthy() error {
	inCeph, cephErr := cephstatus.New(w.Ceph).Status(w.T.Context())
	var daemons appsv1.DeploymentList
	if err := errors.Join(cephErr, w.Client.List(w.T.Context(), &daemons)); err != nil {
		return err
	}

	stopped := slices.IndexFunc(daemons.Items, func(d appsv1.Deployment) bool { return d.Status.ReadyReplicas == 0 })
	unfinished := slices.DeleteFunc(w.Get().Status.Problems, func(p cephv1.Problem) bool { return p.Severity == cephv1.Warning })
	switch osds := inCeph.OSDMap; {
	case stopped >= 0:
		return fmt.Errorf("%s does not run", daemons.Items[stopped].Name)
	case w.Get().Status.Phase != cephv1.ConditionReady:
		return fmt.Errorf("the phase is %s", w.Get().Status.Phase)
	case len(inCeph.QuorumNames) != 3 || osds.NumUp != osds.NumOSDs || osds.NumIn != osds.NumOSDs || !inCeph.PGMap.AllClean():
		return fmt.Errorf("Ceph is not in order: %s", w.Ceph)
	case len(unfinished) > 0:
		return fmt.Errorf("the operator still reports %v", unfinished)
	case len(w.Ceph.DataLost()) > 0:
		return fmt.Errorf("PGs %v are lost", w.Ceph.DataLost())
	}
	return nil
}

// run runs a command of the user. NS in it stands for the cluster's namespace.
func (w *world) run(format string, args ...any) {
	w.T.Helper()
	w.must(w.user.Run(w.T.Context(), strings.ReplaceAll(fmt.Sprintf(format, args...), " NS ", " "+w.Namespace+" ")))
}

func (w *world) plugin(format string, args ...any) {
	w.T.Helper()
	w.run("kubectl castellan -n NS "+format, args...)
}

func (w *world) kubectl(format string, args ...any) {
	w.T.Helper()
	w.run("kubectl -n NS "+format, args...)
}

func (w *world) ceph(format string, args ...any) {
	w.T.Helper()
	w.plugin("ceph "+format, args...)
}

// pass lets some time pass.
func (w *world) pass(d time.Duration) {
	w.T.Helper()
	w.must(w.wait(d))
}

// osd is an OSD and its disk.
type osd struct {
	id         int
	uuid, node string
	disk       *sim.Disk
}

func (w *world) deployment(name string) *appsv1.Deployment {
	w.T.Helper()
	var d appsv1.Deployment
	w.must(w.Client.Get(w.T.Context(), client.ObjectKey{Namespace: w.Namespace, Name: name}, &d))
	return &d
}

// rescan has the nodes' disks scanned.
func (w *world) rescan() {
	w.T.Helper()
	w.kubectl("annotate --overwrite cephcluster rook-ceph %s=%d", names.RescanAnnotation, w.Operator.Now().UnixMilli())
	w.pass(time.Minute)
}

func (w *world) osd(id int) osd {
	w.T.Helper()
	record, _ := reports.OnDeployment(w.deployment(spec.Name(id)))
	node, disk := w.Sim.DiskOfOSD(record.UUID)
	return osd{id: id, uuid: record.UUID, node: node, disk: disk}
}

// kill fails an OSD's disk for good.
func (w *world) kill(o osd) {
	w.Sim.Break(o.uuid, true)
	w.Sim.Replacing(func(*sim.Replacements) { o.disk.ReadError = "input/output error" })
	w.Ceph.StopOSD(o.id)
	w.Ceph.WipeOSD(o.id)
}

// swap puts a blank disk in the place of an OSD's disk.
func (w *world) swap(o osd) *sim.Disk {
	w.Sim.Pull(o.node, o.disk.Name)
	return w.Sim.AddDisk(o.node, o.disk.Name)
}

// readyForSwap replaces an OSD, up to the point at which its disk may be pulled.
func (w *world) readyForSwap(id int) osd {
	o := w.osd(id)
	w.plugin("osd replace %d", id)
	w.pass(5 * time.Minute)
	return o
}

// by returns the Hand that does something in the simulated world.
func by(do func()) follow.Hand {
	return func(follow.Advice) error {
		do()
		return nil
	}
}

// byAnd returns the Hand that does something in the simulated world, and then goes on with the commands of the remedy.
func byAnd(do func(), next follow.Hand) follow.Hand {
	return func(a follow.Advice) error {
		do()
		return next(a)
	}
}

// beginWith lets the user choose, among the causes that status prints, the one with a reason. Afterwards the first one counts again.
func (w *world) beginWith(reason string, hand follow.Hand, others hands) hands {
	w.user.Accepts = func(cause why.Finding) bool { return cause.Reason != reason }

	all := hands{reason: func(a follow.Advice) error {
		w.user.Accepts = nil
		return hand(a)
	}}
	maps.Copy(all, others)
	return all
}

// swapping is the Hand that swaps an OSD's disk.
func (w *world) swapping(o osd) follow.Hand { return by(func() { w.swap(o) }) }

// wiping is the Hand that runs the remedy's first command, which must be wipefs, on a node.
func (w *world) wiping(node string) follow.Hand {
	return func(a follow.Advice) error {
		a.Run = func(command string) error { return w.Sim.Wipe(node, strings.TrimPrefix(command, "wipefs --all ")) }
		return follow.FirstCommand(a)
	}
}
