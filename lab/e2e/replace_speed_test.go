//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// maxSlowdown is how much longer than by hand the operator may take from a detected disk to an OSD
// that is up and in.
const maxSlowdown = 1.3

// BenchmarkReplacement compares a replacement with what an administrator would do on the same node.
func BenchmarkReplacement(b *testing.B) {
	r := replaceable(b)
	r.seen = r.follow(b)
	o := r.osd(b, 0)
	r.request(b, o)
	r.untilReady(b, o)
	r.swap(b, o)
	r.untilBack(b, o, "speed")
	r.seen.mu.Lock()
	operator := r.seen.milestones[o.id][upAndIn].Sub(r.seen.milestones[o.id][noticed])
	r.seen.mu.Unlock()
	r.idle(b, stepTimeout)
	byHand := r.createOSDByHand(b, o.node)
	ratio := operator.Seconds() / byHand.Seconds()
	measured(b, "speed/operator", operator)
	measured(b, "speed/by-hand", byHand)
	measured(b, "speed/ratio", fmt.Sprintf("%.2f", ratio))
	if ratio > maxSlowdown {
		b.Errorf("the operator took %.2f times as long as by hand, want at most %v", ratio, maxSlowdown)
	}
	r.untilHealthy(b, stepTimeout, r.ceph.OSDs)
	r.readAll(b)
}

// createOSDByHand runs ceph-volume raw prepare on an added disk in one pod and the OSD in another. It
// returns the time until the OSD is up and in, and then removes it. The OSD never gets data.
func (r *replacements) createOSDByHand(t testing.TB, node string) time.Duration {
	t.Helper()
	job, err := r.lab.Kube().BatchV1().Jobs(ceph.Namespace).Get(t.Context(), "rook-ceph-osd-prepare-"+node, metav1.GetOptions{})
	noError(t, err)
	fsid, err := r.ceph.Tool(t.Context(), nil, "ceph", "fsid")
	noError(t, err)
	id, disk := r.ceph.OSDs, r.lab.AddDisk(t, node, "10Gi").Name()
	pods := r.lab.Kube().CoreV1().Pods(ceph.Namespace)
	// The pods have the prepare Job's image, mounts and key, and nothing of castellan-node.
	start := func(name, script string) {
		pod := &corev1.Pod{Name: name, Labels: map[string]string{"app": "by-hand"}, Spec: *job.Spec.Template.Spec.DeepCopy()}
		pod.Spec.InitContainers, pod.Spec.TerminationGracePeriodSeconds = nil, new(int64(5))
		pod.Spec.Containers[0].Command = []string{"bash", "-ec", fmt.Sprintf(`
printf '[global]\nfsid = %%s\nmon_host = %%s\nosd_crush_update_on_start = false\n' %q "$ROOK_CEPH_MON_HOST" >/etc/ceph/ceph.conf
export CEPH_VOLUME_ALLOW_LOOP_DEVICES=1
install -d -o ceph -g ceph /run/ceph
%s`, strings.TrimSpace(string(fsid)), script)}
		_, err := pods.Create(t.Context(), pod, metav1.CreateOptions{})
		noError(t, err)
	}
	begun := time.Now()
	start("by-hand-prepare", "ceph-volume raw prepare --bluestore --no-tmpfs --data /dev/"+disk)
	testlab.Until(t, stepTimeout, "ceph-volume has prepared the disk", func(ctx context.Context) error {
		pod, err := pods.Get(ctx, "by-hand-prepare", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if pod.Status.Phase == corev1.PodFailed {
			t.Fatal(r.lab.MustKubectl(t, "-n", ceph.Namespace, "logs", pod.Name))
		}
		return unless(pod.Status.Phase == corev1.PodSucceeded, "its pod is %s", pod.Status.Phase)
	})
	start("by-hand-osd", fmt.Sprintf(`ceph-volume raw activate --no-systemd --no-tmpfs --device /dev/%s
exec ceph-osd --foreground --id %d --setuser ceph --setgroup ceph`, disk, id))
	testlab.Until(t, stepTimeout, "the OSD is up and in", func(context.Context) error {
		m, err := r.seen.osd(id)
		return errors.Join(err, unless(m.up && m.in, "it is %+v", m))
	})
	took := time.Since(begun)
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pods", "-l", "app=by-hand")
	r.lab.PullDisk(t, node, disk)
	for _, command := range [][]string{{"down", strconv.Itoa(id)}, {"purge", strconv.Itoa(id), "--force"}} {
		_, err := r.ceph.Tool(t.Context(), nil, append([]string{"ceph", "osd"}, command...)...)
		noError(t, err)
	}
	return took
}
