//go:build lab

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestRemoval adds an OSD, migrates it and removes it, with checksummed data and operator restarts.
// In a lab of its own it also adds and removes a whole node.
func TestRemoval(t *testing.T) {
	r := &replacements{cluster: start(t, "e2eremove", 4)}
	const late = "node4"
	if !r.preexisting {
		r.lab.Node(t, late, control.Stop)
		r.lab.MustKubectl(t, "delete", "node", late)
		r.ceph.OSDs--
	}
	r.up(t)
	r.fill(t)
	step := func(name string, run func(t *testing.T)) {
		if !t.Run(name, func(t *testing.T) { run(t); r.readAll(t) }) {
			t.FailNow()
		}
	}
	step("a node is added", func(t *testing.T) { testAddNode(t, r.cluster, late) })
	o := r.addOSD(t, "node3")
	id := strconv.Itoa(o.id)
	step("migrate in place", func(t *testing.T) {
		begun := r.annotate(t, o.id, "castellan.ceph.io/migrate-osd", "yes-really-migrate-osd-"+id)
		r.untilEvent(t, o.id, "OSDMigrateAccepted")
		r.deploymentUntil(t, o.id, "stopped", func(d *appsv1.Deployment) error { return unless(*d.Spec.Replicas == 0, "it has replicas") })
		r.restartOperator(t, true)
		r.untilIdle(t, o.id)
		measured(t, "migration/with-an-operator-restart", time.Since(begun))
		now := r.osd(t, o.id)
		if now.uuid == o.uuid || now.device != o.device || now.weight != o.weight {
			t.Fatalf("%+v became %+v", o, now)
		}
		o = now
		r.untilUsed(t, o.id)
	})
	step("cancel", func(t *testing.T) {
		// A pod with the OSD's id holds the removal just before the purge.
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "run", "hold-osd", "--image=none", "--labels=ceph-osd-id="+id, `--overrides={"spec":{"schedulerName":"none"}}`)
		r.annotate(t, o.id, "castellan.ceph.io/remove-osd", "yes-really-remove-osd-"+id)
		r.deploymentUntil(t, o.id, "stopped", func(d *appsv1.Deployment) error { return unless(*d.Spec.Replicas == 0, "it has replicas") })
		if w := r.weight(t, o.id); w != 0 {
			t.Errorf("it was drained with CRUSH weight %v", w)
		}
		r.annotate(t, o.id, "castellan.ceph.io/remove-osd", "")
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "hold-osd")
		r.untilIdle(t, o.id)
		r.untilUsed(t, o.id)
		if now := r.osd(t, o.id); now != o {
			t.Fatalf("%+v became %+v", o, now)
		}
	})
	step("remove", func(t *testing.T) {
		r.mustCeph(t, "osd", "crush", "set", id, fmt.Sprint(o.weight), "root=default", "rack=leaving-rack", "host=leaving-host")
		r.untilUsed(t, o.id)
		cmd, out := r.plugin(t, "-n", ceph.Namespace, "osd", "remove", id, "--confirm", "yes-really-remove-osd-"+id, "--watch")
		out.waitFor(t, "B to move")
		r.restartOperator(t, true)
		out.waitFor(t, "osd."+id+": removed")
		noError(t, cmd.Wait())
		t.Log(out)
		r.scan(t, o.node)
		r.expectPurged(t, o, "leaving-")
		r.lab.PullDisk(t, o.node, o.device)
	})
	step("purge Job", func(t *testing.T) {
		o := r.addOSD(t, "node3")
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "scale", "deployment", deployment(o.id), "--replicas=0")
		r.deploymentUntil(t, o.id, "stopped", func(d *appsv1.Deployment) error { return unless(d.Status.ReadyReplicas == 0, "it is ready") })
		r.lab.Apply(t, fmt.Sprintf(purgeJob, ceph.Namespace, ceph.OperatorImage, o.id))
		r.untilGone(t, o)
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Complete", "job/rook-ceph-purge-osd")
		r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "job/rook-ceph-purge-osd")
		r.expectPurged(t, o)
		r.lab.PullDisk(t, o.node, o.device)
	})
	step("a whole node", func(t *testing.T) {
		if r.preexisting {
			t.Skip("the nodes of an existing cluster are not removed")
		}
		o := r.addOSD(t, "node4")
		cmd, out := r.plugin(t, "-n", ceph.Namespace, "node", "remove", "node4", "--confirm", "yes-really-remove-node-node4", "--watch")
		testlab.Until(t, stepTimeout, "Ceph has moved the data", func(ctx context.Context) error {
			_, err := r.ceph.Tool(ctx, nil, "ceph", "osd", "safe-to-destroy", strconv.Itoa(o.id))
			return err
		})
		drained := time.Now()
		r.untilGone(t, o)
		measured(t, "removal/from-drained-to-gone", time.Since(drained))
		if err := cmd.Wait(); err != nil {
			t.Fatal(err, out)
		}
		r.expectPurged(t, o, "node4")
	})
}

// purgeJob has no command, like Rook's osd-purge.yaml.
const purgeJob = `apiVersion: batch/v1
kind: Job
metadata: {name: rook-ceph-purge-osd, namespace: %[1]s}
spec:
  template:
    spec:
      serviceAccountName: rook-ceph-purge-osd
      restartPolicy: Never
      containers:
        - name: purge
          image: %[2]s
          args: [ceph, osd, remove, --preserve-pvc, "false", --force-osd-removal, "false", --osd-ids, "%[3]d"]
          env: [{name: POD_NAMESPACE, value: %[1]s}]
`

func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func (r *replacements) mustCeph(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r.ceph.Tool(t.Context(), nil, append([]string{"ceph"}, args...)...)
	noError(t, err)
	return string(out)
}

// scan triggers a device scan and waits for the node's Job.
func (r *replacements) scan(t *testing.T, node string) {
	t.Helper()
	job := func() string {
		return r.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "job", "rook-ceph-osd-prepare-"+node, "--ignore-not-found", "-o", "jsonpath={.status.completionTime}")
	}
	before := job()
	r.patch(t, fmt.Sprintf(`{"metadata":{"annotations":{"castellan.ceph.io/rescan":"%d"}}}`, time.Now().UnixNano()))
	testlab.Until(t, stepTimeout, node+" is scanned", func(context.Context) error {
		time.Sleep(2 * time.Second)
		return unless(job() > before, "its Job has not completed")
	})
}

// addOSD plugs in a disk and waits until its OSD holds data.
func (r *replacements) addOSD(t *testing.T, node string) osd {
	t.Helper()
	var before, after []int
	noError(t, r.cephJSON(t.Context(), &before, "osd", "ls"))
	disk := r.lab.AddDisk(t, node, "10Gi")
	r.scan(t, node)
	noError(t, r.cephJSON(t.Context(), &after, "osd", "ls"))
	if after = slices.DeleteFunc(after, func(id int) bool { return slices.Contains(before, id) }); len(after) != 1 {
		t.Fatalf("the new OSDs are %v", after)
	}
	r.untilUsed(t, after[0])
	o := r.osd(t, after[0])
	if o.node != node || o.device != disk.Name() {
		t.Fatalf("%+v is not on the new disk %s", o, disk.Name())
	}
	return o
}

// untilUsed waits until the OSD has PGs, and all of them are clean.
func (r *replacements) untilUsed(t *testing.T, id int) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("osd.%d holds data", id), func(ctx context.Context) error {
		time.Sleep(3 * time.Second)
		type pg struct{ State string }
		var list struct {
			PGs []pg `json:"pg_stats"`
		}
		if err := r.cephJSON(ctx, &list, "pg", "ls-by-osd", strconv.Itoa(id)); err != nil {
			return err
		}
		return unless(len(list.PGs) > 0 && !slices.ContainsFunc(list.PGs, func(p pg) bool { return !strings.HasPrefix(p.State, "active+clean") }), "its PGs are %v", list.PGs)
	})
}

// untilIdle waits until the OSD runs and has no saved state.
func (r *replacements) untilIdle(t *testing.T, id int) {
	t.Helper()
	r.deploymentUntil(t, id, "back in service", func(d *appsv1.Deployment) error {
		return unless(d.Annotations[stateAnnotation]+d.Annotations[replacedAnnotation] == "" && d.Status.ReadyReplicas == 1, "it is busy or not ready")
	})
}

// expectPurged fails if the OSD or one of the buckets is left in Kubernetes, CRUSH or auth.
func (r *replacements) expectPurged(t *testing.T, o osd, buckets ...string) {
	t.Helper()
	r.untilGone(t, o)
	state := r.mustCeph(t, "osd", "crush", "dump") + r.mustCeph(t, "auth", "ls", "-f", "json")
	for _, name := range append(buckets, fmt.Sprintf(`"osd.%d"`, o.id)) {
		if strings.Contains(state, name) {
			t.Errorf("%s is left in CRUSH or auth", name)
		}
	}
}
