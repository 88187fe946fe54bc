package crash

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// rookCluster creates a running cluster as Rook leaves it, and saves its pods for onlyMgrsRestarted.
func rookCluster(ctx context.Context, f *fixture) error {
	(&rook.Builder{T: f.t, Client: f.client, Sim: f.sim, Ceph: f.ceph, Cluster: f.cluster(3), Manager: "rook"}).Core("sdb")
	var err error
	f.savedPods, err = f.daemonPods(ctx)
	f.ceph.Reset()
	return err
}

// onlyMgrsRestarted checks an adopted cluster of three mons, two mgrs and three OSDs: only the mgrs have new pods,
// and the OSDs' disks are recorded.
func onlyMgrsRestarted(ctx context.Context, f *fixture) error {
	now, err := f.daemonPods(ctx)
	if err != nil {
		return err
	}

	if len(now) != 8 || !onlyMgrsReplaced(f.savedPods, now) {
		return fmt.Errorf("pods were restarted by the takeover: %v, then %v", f.savedPods, now)
	}
	for id := range 3 {
		var d appsv1.Deployment
		if err := f.client.Get(ctx, client.ObjectKey{Namespace: f.ns, Name: "rook-ceph-osd-" + strconv.Itoa(id)}, &d); err != nil {
			return err
		}
		if !strings.Contains(d.Annotations["castellan.ceph.io/osd-record"], "by-path") {
			return fmt.Errorf("osd.%d has no record of its disk: %v", id, d.Annotations)
		}
	}
	return nil
}

// onlyMgrsReplaced reports whether every mgr, and no other daemon, has a new pod. It compares two results of daemonPods.
func onlyMgrsReplaced(before, now map[string]string) bool {
	for name, pod := range now {
		replaced := pod != before[name]
		if replaced != strings.HasPrefix(name, "mgr.") {
			return false
		}
	}
	return len(before) == len(now)
}

// runsCastellansTemplates checks that every daemon runs the new image with Castellan's pod template.
func runsCastellansTemplates(ctx context.Context, f *fixture) error {
	var list appsv1.DeploymentList
	if err := f.client.List(ctx, &list, client.InNamespace(f.ns)); err != nil {
		return err
	}

	for _, d := range list.Items {
		s := d.Spec.Template.Spec
		if s.Containers[0].Image != newImage || d.Annotations[names.AdoptedAnnotation] != "" {
			return fmt.Errorf("%s runs %s, adopted %q", d.Name, s.Containers[0].Image, d.Annotations[names.AdoptedAnnotation])
		}
		for _, c := range s.InitContainers {
			if len(c.Command) > 0 && c.Command[0] == "chown" {
				return fmt.Errorf("%s still has an init container of the former operator", d.Name)
			}
		}
	}
	return nil
}

// TestAdoption checks that adopting a Rook cluster keeps its identity and mon endpoints, restarts
// only the mgrs, and rescans the nodes for OSDs. A later upgrade switches the pods to Castellan's
// templates.
func TestAdoption(t *testing.T) {
	o := options{nodes: 3, disks: 1, ownedOnly: true}
	run(t, o,
		act("take over", rookCluster),
		expectReady(counts{osds: 3, mons: 3}, onlyMgrsRestarted),
		act("new Ceph", func(ctx context.Context, f *fixture) error {
			return f.editCluster(ctx, func(cl *cephv1.CephCluster) { cl.Spec.CephVersion.Image = newImage })
		}),
		expectReady(counts{osds: 3, mons: 3}, runsCastellansTemplates),
	)
}
