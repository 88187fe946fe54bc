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
	places map[int]string
	uuids  map[int]string
	// fresh holds the new uuids. If once is set, each OSD may get only one.
	fresh map[int]string
	once  bool
	// free are OSDs whose ids may be removed and recreated in the same location.
	free []int
	// held is what was on each disk, by serial.
	held map[string][]held
}

// held is an OSD, or its volume, on a disk.
type held struct {
	id               int
	uuid, vol, where string
	role             device.Role
}

func (h held) String() string {
	return fmt.Sprintf("%s of osd.%d (%s, %s %s)", h.role, h.id, h.uuid, h.where, h.vol)
}

// guard starts the invariant checks. once also detects an OSD that is recreated twice, for runs
// without failed attempts. The ids in free may leave the maps, through an abandon or a rollback.
func (bs fixtures) guard(once bool, free ...int) kittest.Act {
	return bs.expect("guard", func(ctx context.Context, b *fixture) error {
		g := &invariantChecker{places: map[int]string{}, uuids: map[int]string{}, fresh: map[int]string{}, once: once, free: free, held: b.held()}
		m, places, err := b.places(ctx)
		if err != nil {
			return err
		}
		for _, o := range m.OSDs {
			g.places[o.ID] = places[o.ID]
			g.uuids[o.ID] = o.UUID
		}

		if len(g.places) == 0 || len(g.held) == 0 {
			return fmt.Errorf("nothing to guard: %d OSDs on %d disks", len(g.places), len(g.held))
		}
		b.keeper = g
		return nil
	})
}

// places returns each OSD's CRUSH weight, class and bucket.
func (b *fixture) places(ctx context.Context) (cephosd.Map, map[int]string, error) {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		return m, nil, err
	}
	tree, err := cephosd.New(b.ceph).Tree(ctx)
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

// held returns the content of every disk.
func (b *fixture) held() map[string][]held {
	all := map[string][]held{}
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range b.sim.Disks(node) {
			if d.OSD != nil {
				all[d.Serial] = append(all[d.Serial], held{id: d.OSD.ID, uuid: d.OSD.UUID, role: d.OSD.Role, where: "raw"})
			}
			for _, v := range d.Volumes {
				all[d.Serial] = append(all[d.Serial], held{id: v.OSD.ID, uuid: v.OSD.UUID, vol: v.UUID, where: v.VG + "/" + v.Name, role: v.OSD.Role})
			}
		}
	}
	return all
}

// watch checks the invariants.
func (g *invariantChecker) watch(ctx context.Context, b *fixture) {
	m, places, err := b.places(ctx)
	if err != nil {
		b.violation("looking at the OSDs: %v", err)
		return
	}

	for _, o := range m.OSDs {
		if _, known := g.places[o.ID]; !known {
			b.violation("rule disks-keep-osds: osd.%d (%s) was created although no OSD is missing", o.ID, o.UUID)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(g.places)) {
		o, exists := m.Find(id)
		switch {
		case !exists && slices.Contains(g.free, id):
			continue
		case slices.Contains(g.free, id):
			// Its location is checked at the end.
		case !exists:
			b.violation("rule same-crush-place: osd.%d is not in the OSD map", id)
			continue
		case places[id] != g.places[id]:
			b.violation("rule same-crush-place: osd.%d was %s in CRUSH and is %s", id, g.places[id], places[id])
		}

		if o.UUID == g.uuids[id] || o.Destroyed() && b.asked[id] {
			continue
		}
		if !b.asked[id] {
			b.violation("rule disks-keep-osds: osd.%d had the uuid %s and has %s, state %v without a request", id, g.uuids[id], o.UUID, o.State)
		}
		if was := g.fresh[id]; g.once && was != "" && was != o.UUID {
			b.violation("osd.%d was made twice: %s and %s", id, was, o.UUID)
		}
		g.fresh[id] = o.UUID
	}

	g.disks(b)
}

// disks checks that other OSDs' volumes are unchanged and that only replaced OSDs are added to a
// disk.
func (g *invariantChecker) disks(b *fixture) {
	for serial, now := range b.held() {
		was := g.held[serial]
		for _, h := range was {
			if !b.asked[h.id] && !slices.Contains(now, h) {
				b.violation("rule disks-keep-osds: disk %s has %v no more", serial, h)
			}
		}
		for _, h := range now {
			switch {
			case slices.Contains(was, h):
			case !b.asked[h.id]:
				b.violation("rule disks-keep-osds: disk %s was given %v without a request", serial, h)
			case len(was) > 0 && !slices.ContainsFunc(was, func(o held) bool { return o.id == h.id && o.role == h.role }):
				b.violation("rule disks-keep-osds: disk %s, which is others', was given %v: %v", serial, h, was)
			}
		}
	}
}

// fork returns a copy.
func (g *invariantChecker) fork() *invariantChecker {
	if g == nil {
		return nil
	}
	f := *g
	f.fresh = maps.Clone(g.fresh)
	return &f
}

// violation records a broken invariant.
func (b *fixture) violation(format string, args ...any) {
	b.broken = append(b.broken, fmt.Sprintf(format, args...))
}

// command checks each Ceph command against two rules as it is sent.
//
//	safe-destroy   An OSD is destroyed or purged only when it is down, has no pod and is safe to destroy. The exception is a
//	               replacement in place: the new disk is there, and Ceph has all data without the OSD or the user accepts the loss.
//	requested-out  No OSD is marked out without a request.
func (b *fixture) command(_ ceph.Target, cmd ceph.Command) {
	switch cmd.Prefix {
	case "osd out", "osd in", "osd down", "osd destroy", "osd purge", "osd reweight":
	default:
		return
	}

	ctx := context.Background()
	for _, id := range idsOf(cmd) {
		if !b.asked[id] {
			b.violation("rule requested-out: %s: there is no request for osd.%d", cmd, id)
		}
		if cmd.Prefix != "osd destroy" && cmd.Prefix != "osd purge" {
			continue
		}
		if _, forced := cmd.Args["yes_i_really_mean_it"]; forced {
			if cmd.Prefix == "osd destroy" { // the simulated rollback purges
				b.checkForcedDestroy(ctx, id)
			}
			continue
		}

		m, err := cephosd.New(b.ceph).Dump(ctx)
		if err != nil {
			continue
		}
		if o, ok := m.Find(id); ok && !o.Destroyed() {
			safety, err := cephosd.New(b.ceph).Safety(ctx, id)
			if err != nil || !safety.Safe || safety.Up {
				b.violation("rule safe-destroy: %s: up %v, %s, %v", cmd, safety.Up, safety.Why, err)
			}
		}

		var list corev1.PodList
		err = b.c.List(ctx, &list, client.InNamespace(b.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)})
		kube.FilterPods(&list)
		switch {
		case err != nil:
			b.violation("rule safe-destroy: %s: listing pods: %v", cmd, err)
		case len(list.Items) > 0:
			b.violation("rule safe-destroy: %s: pod %s is there", cmd, list.Items[0].Name)
		}
	}
}

// checkForcedDestroy checks a destroy that skips Ceph's own check: the OSD has no pod, and its node has a usable disk for it.
// check finds out whether data was lost.
func (b *fixture) checkForcedDestroy(ctx context.Context, id int) {
	var d appsv1.Deployment
	var pods corev1.PodList
	err := errors.Join(
		b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: spec.Name(id)}, &d),
		b.c.List(ctx, &pods, client.InNamespace(b.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)}),
	)
	kube.FilterPods(&pods)
	if err != nil || len(pods.Items) > 0 {
		b.violation("rule safe-destroy: osd.%d is destroyed by force with %d pods, want none (%v)", id, len(pods.Items), err)
	}

	usable := func(disk *sim.Disk) bool {
		own := spec.OnSameDisk(d.Annotations)
		blank := disk.OSD == nil && len(disk.Volumes) == 0 && disk.FSType+disk.PartTable == ""
		return (own || blank) && disk.ReadError+disk.WriteError == ""
	}
	if d.Labels[names.PVCLabel] == "" && !slices.ContainsFunc(b.sim.Disks(spec.HostOf(&d)), usable) {
		b.violation("rule safe-destroy: osd.%d is destroyed by force before its new disk is there", id)
	}
}

// pods checks that no OSD has two pods.
func (b *fixture) pods(ctx context.Context) {
	var list corev1.PodList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns), client.HasLabels{names.OSDIDLabel}); err != nil {
		b.violation("listing pods: %v", err)
		return
	}

	seen := map[string]string{}
	for _, p := range list.Items {
		if p.Spec.NodeName == "" || kube.PodEnded(&p) {
			continue
		}
		if other := seen[p.Labels[names.OSDIDLabel]]; other != "" {
			b.violation("rule one-pod-per-osd: pods %s and %s run one OSD", p.Name, other)
		}
		seen[p.Labels[names.OSDIDLabel]] = p.Name
	}
}

// check returns recorded violations and checks the state after an effect.
func (b *fixture) check(ctx context.Context, e kit.Effect) error {
	if e.What != "" {
		b.effects++
		b.oneJobPerNode(ctx)
		b.runTamper(ctx)
	}

	if b.keeper != nil {
		b.keeper.watch(ctx, b)
	}
	b.sim.Replacing(func(r *sim.Replacements) {
		for _, serial := range r.Made {
			if b.protected[serial] {
				b.violation("rule blank-disks-only: an OSD was made on disk %s", serial)
			}
		}
	})

	if lost := b.ceph.DataLost(); len(lost) > 0 && !slices.Contains(slices.Collect(maps.Values(b.lost)), true) {
		b.violation("data lost: %v", lost)
	}

	if len(b.broken) == 0 {
		return nil
	}
	err := fmt.Errorf("%s", strings.Join(b.broken, "; "))
	b.broken = nil
	return err
}

// oneJobPerNode checks that no two unfinished Jobs write to the disks of one node.
func (b *fixture) oneJobPerNode(ctx context.Context) {
	var list batchv1.JobList
	if err := b.c.List(ctx, &list, client.InNamespace(b.ns)); err != nil {
		b.violation("listing Jobs: %v", err)
	}

	writer := map[string]string{}
	for _, j := range list.Items {
		host := j.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		writes := slices.Contains([]string{spec.PrepareApp, spec.MakeApp, spec.CloseApp, spec.ZapApp}, j.Labels["app"])
		if _, _, ended := kube.JobEnd(&j); ended || !writes || host == "" || j.Labels[names.PVCLabel] != "" {
			continue
		}
		if other := writer[host]; other != "" {
			b.violation("Jobs %s and %s write to the disks of node %s together", other, j.Name, host)
		}
		writer[host] = j.Name
	}
}

// guard checks every Ceph command against the rules safe-destroy and requested-out.
type guard struct {
	mu    sync.Mutex
	r     *rig
	wrong []string
	// asked marks OSDs with a user request; others must not be touched.
	asked map[int]bool
}

func watchOver(r *rig) *guard {
	g := &guard{r: r, asked: map[int]bool{}}
	r.ceph.OnCommand(g.command)
	r.t.Cleanup(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, w := range g.wrong {
			r.t.Error(w)
		}
		if lost := r.ceph.DataLost(); len(lost) > 0 {
			r.t.Errorf("data lost: %v", lost)
		}
	})
	return g
}

func (g *guard) ask(ids ...int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		g.asked[id] = true
	}
}

func (g *guard) violation(format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wrong = append(g.wrong, fmt.Sprintf(format, args...))
}

func (g *guard) command(_ ceph.Target, cmd ceph.Command) {
	switch cmd.Prefix {
	case "osd out", "osd in", "osd down", "osd destroy", "osd purge", "osd reweight":
	default:
		return
	}

	for _, id := range idsOf(cmd) {
		g.mu.Lock()
		asked := g.asked[id]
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
		err = g.r.c.List(context.Background(), &list, client.InNamespace(g.r.ns), client.MatchingLabels{names.OSDIDLabel: fmt.Sprint(id)})
		if err == nil && len(list.Items) > 0 {
			g.violation("%s: pod %s is there", cmd, list.Items[0].Name)
		}
	}
}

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

// onePodEach checks that no two pods run one OSD.
func (r *rig) onePodEach() {
	r.t.Helper()
	var list corev1.PodList
	if err := r.c.List(r.t.Context(), &list, client.InNamespace(r.ns), client.HasLabels{names.OSDIDLabel}); err != nil {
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
