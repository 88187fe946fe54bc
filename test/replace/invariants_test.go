package replace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// invariantChecker verifies after every effect and simulation step that a replacement preserves
// CRUSH placement, the content of remaining disks, and all unrelated OSDs.
type invariantChecker struct {
	// places and uuids are those of each OSD when the checks began.
	places map[int]string
	uuids  map[int]string
	// contents is what was on each disk then, by serial number.
	contents map[string][]diskContent
	// newUUIDs holds the latest UUID of each OSD that has been rebuilt since.
	newUUIDs map[int]string
	except   exceptions
}

// exceptions relaxes the rules of invariantChecker for one test.
type exceptions struct {
	// mayPurge are OSDs that may leave Ceph's maps: by a removal, an abandoned replacement or ceph-volume's rollback.
	mayPurge []int
	// mayRebuildTwice lets an OSD get more than one new UUID, as it does after a failed attempt.
	mayRebuildTwice bool
}

// diskContent is an OSD, or its volume, on a disk.
type diskContent struct {
	id   int
	uuid string
	// vol is the UUID of the logical volume, and where is "VG/LV". For a raw OSD, they are "" and "raw".
	vol, where string
	role       device.Role
}

func (h diskContent) String() string {
	return fmt.Sprintf("%s of osd.%d (%s, %s %s)", h.role, h.id, h.uuid, h.where, h.vol)
}

// enforceInvariants starts an invariantChecker, which compares all later states with the current one.
func (stepBuilder) enforceInvariants() kittest.Act { return step.enforceInvariantsExcept(exceptions{}) }

func (stepBuilder) enforceInvariantsExcept(except exceptions) kittest.Act {
	return step.expect("guard", func(ctx context.Context, env *testEnv) error {
		checker := &invariantChecker{places: map[int]string{}, uuids: map[int]string{}, newUUIDs: map[int]string{}, except: except, contents: env.diskContents()}
		m, places, err := env.crushPlaces(ctx)
		if err != nil {
			return err
		}
		for _, o := range m.OSDs {
			checker.places[o.ID] = places[o.ID]
			checker.uuids[o.ID] = o.UUID
		}

		if len(checker.places) == 0 || len(checker.contents) == 0 {
			return fmt.Errorf("nothing to guard: %d OSDs on %d disks", len(checker.places), len(checker.contents))
		}
		env.invariants = checker
		return nil
	})
}

// crushPlaces returns each OSD's CRUSH weight, class and bucket.
func (env *testEnv) crushPlaces(ctx context.Context) (cephosd.Map, map[int]string, error) {
	m, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		return m, nil, err
	}
	tree, err := cephosd.New(env.ceph).Tree(ctx)
	if err != nil {
		return m, nil, err
	}

	all := map[int]string{}
	for _, o := range m.OSDs {
		n, _ := tree.OSD(o.ID)
		all[o.ID] = fmt.Sprint(place{Weight: n.CrushWeight, Class: n.DeviceClass, Location: tree.Location(o.ID)})
	}
	return m, all, nil
}

// diskContents returns the content of every disk.
func (env *testEnv) diskContents() map[string][]diskContent {
	all := map[string][]diskContent{}
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range env.sim.Disks(node) {
			if d.OSD != nil {
				all[d.Serial] = append(all[d.Serial], diskContent{id: d.OSD.ID, uuid: d.OSD.UUID, role: d.OSD.Role, where: "raw"})
			}
			for _, v := range d.Volumes {
				all[d.Serial] = append(all[d.Serial], diskContent{id: v.OSD.ID, uuid: v.OSD.UUID, vol: v.UUID, where: v.VG + "/" + v.Name, role: v.OSD.Role})
			}
		}
	}
	return all
}

// checkAll records a violation for each OSD and disk that has changed in a way that no request allows.
func (checker *invariantChecker) checkAll(ctx context.Context, env *testEnv) {
	m, places, err := env.crushPlaces(ctx)
	if err != nil {
		env.violation("looking at the OSDs: %v", err)
		return
	}

	for _, o := range m.OSDs {
		if _, known := checker.places[o.ID]; !known {
			env.violation("rule disks-keep-osds: osd.%d (%s) was created although no OSD is missing", o.ID, o.UUID)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(checker.places)) {
		o, exists := m.Find(id)
		switch {
		case !exists && slices.Contains(checker.except.mayPurge, id):
			continue
		case slices.Contains(checker.except.mayPurge, id):
			// Its location is checked at the end.
		case !exists:
			env.violation("rule same-crush-place: osd.%d is not in the OSD map", id)
			continue
		case places[id] != checker.places[id]:
			env.violation("rule same-crush-place: osd.%d was %s in CRUSH and is %s", id, checker.places[id], places[id])
		}

		// Only an OSD with a request may be destroyed or get a new UUID.
		if o.UUID == checker.uuids[id] || o.Destroyed() && env.requested[id] {
			continue
		}
		if !env.requested[id] {
			env.violation("rule disks-keep-osds: osd.%d had the uuid %s and has %s, state %v without a request", id, checker.uuids[id], o.UUID, o.State)
		}
		if was := checker.newUUIDs[id]; !checker.except.mayRebuildTwice && was != "" && was != o.UUID {
			env.violation("osd.%d was made twice: %s and %s", id, was, o.UUID)
		}
		checker.newUUIDs[id] = o.UUID
	}

	checker.checkDisks(env)
}

// checkDisks checks that other OSDs' volumes are unchanged and that only replaced OSDs are added to a
// disk.
func (checker *invariantChecker) checkDisks(env *testEnv) {
	for serial, now := range env.diskContents() {
		was := checker.contents[serial]
		for _, h := range was {
			if !env.requested[h.id] && !slices.Contains(now, h) {
				env.violation("rule disks-keep-osds: disk %s has %v no more", serial, h)
			}
		}
		for _, h := range now {
			switch {
			case slices.Contains(was, h):
				// It was there from the start.
			case !env.requested[h.id]:
				env.violation("rule disks-keep-osds: disk %s was given %v without a request", serial, h)
			case len(was) > 0 && !slices.ContainsFunc(was, func(o diskContent) bool { return o.id == h.id && o.role == h.role }):
				env.violation("rule disks-keep-osds: disk %s, which belongs to other OSDs, was given %v; it held %v", serial, h, was)
			}
		}
	}
}

// fork returns a copy.
func (checker *invariantChecker) fork() *invariantChecker {
	if checker == nil {
		return nil
	}
	f := *checker
	f.newUUIDs = maps.Clone(checker.newUUIDs)
	return &f
}

// violation records a broken invariant.
func (env *testEnv) violation(format string, args ...any) {
	env.violations = append(env.violations, fmt.Sprintf(format, args...))
}

// checkCommand checks each Ceph command against two rules as it is sent.
//
//	safe-destroy   An OSD is destroyed or purged only when it is down, has no pod and is safe to destroy. The exception is a
//	               replacement in place: the new disk is there, and Ceph has all data without the OSD or the user accepts the loss.
//	requested-out  No OSD is marked out without a request.
func (env *testEnv) checkCommand(_ ceph.Target, cmd ceph.Command) {
	switch cmd.Prefix {
	case "osd out", "osd in", "osd down", "osd destroy", "osd purge", "osd reweight":
	default:
		return
	}

	ctx := context.Background()
	for _, id := range idsOf(cmd) {
		if !env.requested[id] {
			env.violation("rule requested-out: %s: there is no request for osd.%d", cmd, id)
		}
		if cmd.Prefix != "osd destroy" && cmd.Prefix != "osd purge" {
			continue
		}
		if _, forced := cmd.Args["yes_i_really_mean_it"]; forced {
			if cmd.Prefix == "osd destroy" { // the simulated rollback purges
				env.checkForcedDestroy(ctx, id)
			}
			continue
		}

		m, err := cephosd.New(env.ceph).Dump(ctx)
		if err != nil {
			continue
		}
		if o, ok := m.Find(id); ok && !o.Destroyed() {
			safety, err := cephosd.New(env.ceph).Safety(ctx, id)
			if err != nil || !safety.Safe || safety.Up {
				env.violation("rule safe-destroy: %s: up %v, %s, %v", cmd, safety.Up, safety.Why, err)
			}
		}

		var list corev1.PodList
		err = env.client.List(ctx, &list, client.InNamespace(env.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)})
		kube.FilterPods(&list)
		switch {
		case err != nil:
			env.violation("rule safe-destroy: %s: listing pods: %v", cmd, err)
		case len(list.Items) > 0:
			env.violation("rule safe-destroy: %s: pod %s is there", cmd, list.Items[0].Name)
		}
	}
}

// checkForcedDestroy checks a destroy that skips Ceph's own check: the OSD has no pod, and its node has a usable disk for it.
// Whether data was lost is left to testEnv.check.
func (env *testEnv) checkForcedDestroy(ctx context.Context, id int) {
	var d appsv1.Deployment
	var pods corev1.PodList
	err := errors.Join(
		env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: spec.Name(id)}, &d),
		env.client.List(ctx, &pods, client.InNamespace(env.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)}),
	)
	kube.FilterPods(&pods)
	if err != nil || len(pods.Items) > 0 {
		env.violation("rule safe-destroy: osd.%d is destroyed by force with %d pods, want none (%v)", id, len(pods.Items), err)
	}

	usable := func(disk *sim.Disk) bool {
		own := spec.OnSameDisk(d.Annotations)
		blank := disk.OSD == nil && len(disk.Volumes) == 0 && disk.FSType+disk.PartTable == ""
		return (own || blank) && disk.ReadError+disk.WriteError == ""
	}
	if d.Labels[names.PVCLabel] == "" && !slices.ContainsFunc(env.sim.Disks(spec.HostOf(&d)), usable) {
		env.violation("rule safe-destroy: osd.%d is destroyed by force before its new disk is there", id)
	}
}

// checkOnePodPerOSD checks that no OSD has two pods.
func (env *testEnv) checkOnePodPerOSD(ctx context.Context) {
	var list corev1.PodList
	if err := env.client.List(ctx, &list, client.InNamespace(env.ns), client.HasLabels{names.OSDIDLabel}); err != nil {
		env.violation("listing pods: %v", err)
		return
	}

	seen := map[string]string{}
	for _, p := range list.Items {
		if p.Spec.NodeName == "" || kube.PodEnded(&p) {
			continue
		}
		if other := seen[p.Labels[names.OSDIDLabel]]; other != "" {
			env.violation("rule one-pod-per-osd: pods %s and %s run one OSD", p.Name, other)
		}
		seen[p.Labels[names.OSDIDLabel]] = p.Name
	}
}

// check returns recorded violations and checks the state after an effect.
func (env *testEnv) check(ctx context.Context, e kit.Effect) error {
	if e.What != "" {
		env.effects++
		env.checkOneJobPerNode(ctx)
		env.runTamper(ctx)
	}

	if env.invariants != nil {
		env.invariants.checkAll(ctx, env)
	}
	env.sim.Replacing(func(r *sim.Replacements) {
		for _, serial := range r.Made {
			if env.protected[serial] {
				env.violation("rule blank-disks-only: an OSD was made on disk %s", serial)
			}
		}
	})

	if lost := env.ceph.DataLost(); len(lost) > 0 && !slices.Contains(slices.Collect(maps.Values(env.lossAccepted)), true) {
		env.violation("data lost: %v", lost)
	}

	if len(env.violations) == 0 {
		return nil
	}
	err := fmt.Errorf("%s", strings.Join(env.violations, "; "))
	env.violations = nil
	return err
}

// checkOneJobPerNode checks that no two unfinished Jobs write to the disks of one node.
func (env *testEnv) checkOneJobPerNode(ctx context.Context) {
	var list batchv1.JobList
	if err := env.client.List(ctx, &list, client.InNamespace(env.ns)); err != nil {
		env.violation("listing Jobs: %v", err)
	}

	writer := map[string]string{}
	for _, j := range list.Items {
		host := j.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		writes := slices.Contains([]string{spec.PrepareApp, spec.MakeApp, spec.CloseApp, spec.ZapApp}, j.Labels["app"])
		if _, _, ended := kube.JobEnd(&j); ended || !writes || host == "" || j.Labels[names.PVCLabel] != "" {
			continue
		}
		if other := writer[host]; other != "" {
			env.violation("Jobs %s and %s write to the disks of node %s together", other, j.Name, host)
		}
		writer[host] = j.Name
	}
}

// guard checks every Ceph command of a rig against the rules safe-destroy and requested-out.
type guard struct {
	mu         sync.Mutex
	r          *rig
	violations []string
	// requested marks OSDs with a user request; others must not be touched.
	requested map[int]bool
}

// watchOver returns a guard that fails the test, when it ends, for each violation and for lost data.
func watchOver(r *rig) *guard {
	g := &guard{r: r, requested: map[int]bool{}}
	r.ceph.OnCommand(g.command)
	r.t.Cleanup(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, w := range g.violations {
			r.t.Error(w)
		}
		if lost := r.ceph.DataLost(); len(lost) > 0 {
			r.t.Errorf("data lost: %v", lost)
		}
	})
	return g
}

func (g *guard) allowCommandsFor(ids ...int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		g.requested[id] = true
	}
}

func (g *guard) violation(format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.violations = append(g.violations, fmt.Sprintf(format, args...))
}

func (g *guard) command(_ ceph.Target, cmd ceph.Command) {
	switch cmd.Prefix {
	case "osd out", "osd in", "osd down", "osd destroy", "osd purge", "osd reweight":
	default:
		return
	}

	for _, id := range idsOf(cmd) {
		g.mu.Lock()
		asked := g.requested[id]
		g.mu.Unlock()
		if !asked {
			g.violation("%s: there is no request for osd.%d", cmd, id)
		}
		if cmd.Prefix != "osd destroy" && cmd.Prefix != "osd purge" {
			continue
		}

		if _, forced := cmd.Args["yes_i_really_mean_it"]; forced {
			g.violation("%s: Ceph's own check is skipped", cmd)
		}
		// The guard uses the same client; the switch above skips its own reads.
		safety, err := cephosd.New(g.r.ceph).Safety(context.Background(), id)
		if err == nil && safety.Exists && !safety.Destroyed && (safety.Up || !safety.Safe) {
			g.violation("%s: osd.%d is up=%v safe=%v (%s)", cmd, id, safety.Up, safety.Safe, safety.Why)
		}

		var list corev1.PodList
		err = g.r.client.List(context.Background(), &list, client.InNamespace(g.r.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)})
		if err == nil && len(list.Items) > 0 {
			g.violation("%s: pod %s is there", cmd, list.Items[0].Name)
		}
	}
}

// idsOf returns the IDs of the OSDs that a command names.
func idsOf(cmd ceph.Command) []int {
	var ids []int
	add := func(v any) {
		var id int
		if _, err := fmt.Sscan(strings.TrimPrefix(fmt.Sprint(v), "osd."), &id); err == nil {
			ids = append(ids, id)
		}
	}
	if v, ok := cmd.Args["id"]; ok {
		add(v)
	}
	if list, ok := cmd.Args["ids"].([]string); ok {
		for _, v := range list {
			add(v)
		}
	}
	return ids
}

// checkOnePodPerOSD checks that no two pods run one OSD.
func (r *rig) checkOnePodPerOSD() {
	r.t.Helper()
	var list corev1.PodList
	if err := r.client.List(r.t.Context(), &list, client.InNamespace(r.ns), client.HasLabels{names.OSDIDLabel}); err != nil {
		r.t.Fatal(err)
	}

	seen := map[string]string{}
	for _, p := range list.Items {
		if p.Spec.NodeName == "" || kube.PodEnded(&p) {
			continue
		}
		if other := seen[p.Labels[names.OSDIDLabel]]; other != "" {
			r.t.Errorf("rule one-pod-per-osd: pods %s and %s run one OSD", p.Name, other)
		}
		seen[p.Labels[names.OSDIDLabel]] = p.Name
	}
}
