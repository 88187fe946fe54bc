//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	hungPool = `{replicated: {size: 3}, parameters: {pg_num: "4", pg_autoscale_mode: "off"}}`
	// hungAfter is how long the operator watches a hung daemon. The tests backdate its record instead of waiting.
	hungAfter = 5 * time.Minute
)

func backdated() string { return time.Now().Add(-hungAfter).UTC().Format(time.RFC3339) }

// onlyPod returns the only pod that has these labels.
func (c *cluster) onlyPod(t *testing.T, selector string) *corev1.Pod {
	t.Helper()
	pods, err := c.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{LabelSelector: selector})
	noError(t, err)
	if len(pods.Items) != 1 {
		t.Fatalf("%d pods have %s, want 1", len(pods.Items), selector)
	}
	return &pods.Items[0]
}

// testHungMgr drops all requests to the active mgr. Its beacons and its liveness probe go on, so Ceph and
// Kubernetes do nothing.
func testHungMgr(t *testing.T, c *cluster) {
	activeMgr := func(ctx context.Context) (string, error) {
		var stat struct {
			Name string `json:"active_name"`
		}
		err := c.cephJSON(ctx, &stat, "mgr", "stat")
		return stat.Name, err
	}
	hung, err := activeMgr(t.Context())
	noError(t, err)
	pod := c.onlyPod(t, "app=rook-ceph-mgr,mgr="+hung)
	pid, err := pidIn(pod, "ceph-mgr")
	noError(t, err)
	nft := func(rules string) {
		if out, err := exec.Command("nsenter", "--net", "--target", strconv.Itoa(pid), "nft", rules).CombinedOutput(); err != nil {
			t.Errorf("nft %s: %v\n%s", rules, err, out)
		}
	}

	nft("add table inet hung; add chain inet hung input { type filter hook input priority 0; }; add rule inet hung input tcp dport 6800-7568 drop")
	defer nft("delete table inet hung")
	cl := cephObject{c, t, "CephCluster", c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster", "-o=jsonpath={.items[0].metadata.name}")}
	cl.expect("MgrUnresponsive", "mgr."+hung+" is active but does not answer", "a failover is due")
	if active, err := activeMgr(t.Context()); err != nil || active != hung {
		t.Fatalf("the active mgr is %q (%v), want %s until the failover is due", active, err, hung)
	}

	begun := time.Now()
	testlab.Until(t, stepTimeout, "a standby has taken over", func(ctx context.Context) error {
		active, err := activeMgr(ctx)
		if err != nil || active != hung {
			return err
		}
		// A reconcile that is under way may put the earlier time back.
		cl.kubectl("patch", "--subresource=status", "--type=merge", `--patch={"status": {"mgrUnresponsiveSince": "`+backdated()+`"}}`)
		time.Sleep(5 * time.Second)
		return fmt.Errorf("mgr.%s is still active", hung)
	})
	measured(t, "hung-mgr/due-until-failover", time.Since(begun))
	if c.onlyPod(t, "app=rook-ceph-mgr,mgr="+hung).Annotations["castellan.ceph.io/failed-over-at"] == "" {
		t.Errorf("pod %s has no record of the failover, want the operator to have caused it", pod.Name)
	}

	testlab.Until(t, stepTimeout, "the new mgr answers the operator", func(context.Context) error {
		if status := cl.kubectl("get", "-o=jsonpath={.status}"); strings.Contains(status, "mgrUnresponsiveSince") {
			return errors.New(status)
		}
		return nil
	})
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
}

// testHungMDS freezes the active MDS. Its liveness probe would take five minutes to fail, and would keep the pod.
func testHungMDS(t *testing.T, c *cluster, filesystem string) {
	const missingSince = "castellan.ceph.io/mds-missing-since"
	activeMDS := func(ctx context.Context) (string, error) {
		var got struct {
			MDSMap struct {
				Info map[string]struct{ Name, State string }
			}
		}
		if err := c.cephJSON(ctx, &got, "fs", "get", filesystem); err != nil {
			return "", err
		}
		for _, mds := range got.MDSMap.Info {
			if mds.State == "up:active" {
				return mds.Name, nil
			}
		}
		return "", fmt.Errorf("no MDS is active: %+v", got.MDSMap.Info)
	}
	hung, err := activeMDS(t.Context())
	noError(t, err)
	selector := "app=rook-ceph-mds,mds=" + hung
	pod := c.onlyPod(t, selector)
	time.Sleep(time.Until(pod.CreationTimestamp.Add(hungAfter)))

	c.signal(t, selector, "ceph-mds", syscall.SIGSTOP)
	begun := time.Now()
	testlab.Until(t, stepTimeout, "the operator has noticed that the mons dropped the MDS", func(context.Context) error {
		if c.onlyPod(t, selector).Annotations[missingSince] == "" {
			return errors.New("its pod has no annotation")
		}
		return nil
	})
	measured(t, "hung-mds/until-noticed", time.Since(begun))

	old := cephObject{c, t, "Pod", pod.Name}
	begun = time.Now()
	old.kubectl("annotate", "--overwrite", missingSince+"="+backdated())
	old.kubectl("wait", "--for=delete", "--timeout=3m")
	cephObject{c, t, "CephFilesystem", filesystem}.ready()
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs) // which needs a standby
	measured(t, "hung-mds/due-until-healthy", time.Since(begun))
	if active, err := activeMDS(t.Context()); err != nil || active == hung {
		t.Errorf("the active MDS is %q (%v), want the former standby", active, err)
	}
}
