//go:build lab

package e2e

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// brokenImage contains the lab's Ceph release, and passes version detection.
	brokenImage = "localhost/ceph:broken"
	brokenMon   = "#!/bin/sh\ncase \"$*\" in *--foreground*) echo this mon is broken >&2; exit 1;; esac\nexec /usr/bin/ceph-mon \"$@\"\n"

	rolloutTimeout = 10 * time.Minute
)

// TestBrokenImage rolls out an image whose mons do not start, and reverts it, while a pod writes to a PVC.
// Two power failures cost the quorum before the revert.
func TestBrokenImage(t *testing.T) {
	c := start(t, "broken", 3)
	c.ceph.ShortSoak = false
	c.up(t)
	c.blockStorage(t)
	c.whileWriting(t, "broken-image", func() { breakAndRevertImage(t, c) })
}

// whileWriting changes a cluster with three mons while a pod writes to a new PVC, and verifies the writes.
func (c *cluster) whileWriting(t *testing.T, name string, change func()) {
	nodes := c.monNodes(t)
	pvc := c.createPVC(t, "pvc-rbd.yaml")
	// The first mon is the canary, whose node is never rebooted.
	w := c.startWriter(t, pvc, nodes[0])
	begun := time.Now()
	change()
	measured(t, name+"/duration", time.Since(begun))
	w.progress(t)
	r := w.stop(t)
	measured(t, name+"/writes", r.Writes)
	measured(t, name+"/longest-pause", r.LongestPause)
	c.verify(t, pvc, nodes[1], r)
}

// monNodes returns the nodes of the three mons, in mon order.
func (c *cluster) monNodes(t *testing.T) []string {
	t.Helper()
	in, _, err := c.quorum(t.Context())
	if err != nil || len(in) != 3 {
		t.Fatalf("quorum %v: %v", in, err)
	}
	var nodes []string
	for _, id := range in {
		nodes = append(nodes, c.nodeOf(t, "app=rook-ceph-mon,mon="+id))
	}
	return nodes
}

// loadCeph loads the Ceph image with one more file under another name.
func loadCeph(t *testing.T, name, path, content string) {
	t.Helper()
	source := filepath.Join(t.TempDir(), "file")
	noError(t, os.WriteFile(source, []byte(content), 0o755))
	_, _, err := load.Image(t.Context(), name, build.BaseCluster, image.Config{}, []image.Add{{Source: source, Destination: path}},
		build.Options{NoInstall: true})
	noError(t, err)
}

func (c *cluster) setImage(t *testing.T, name string) {
	t.Helper()
	c.patch(t, `{"spec":{"cephVersion":{"image":"`+name+`"}}}`)
}

func runsImage(name string) func(corev1.PodSpec) bool {
	return func(p corev1.PodSpec) bool { return p.Containers[0].Image == name }
}

// rolloutState describes the daemons of one type.
type rolloutState struct {
	updated, old []string
	// down holds the nodes with a daemon that is not ready; unpinned daemons count individually.
	down map[string]bool
}

// rolloutStates returns the states of mons, mgrs and OSDs, in that order.
func rolloutStates(deps map[string]appsv1.Deployment, updated func(corev1.PodSpec) bool) [3]rolloutState {
	var out [3]rolloutState
	for i, app := range []string{"rook-ceph-mon", "rook-ceph-mgr", "rook-ceph-osd"} {
		s := rolloutState{down: map[string]bool{}}
		for name, d := range deps {
			if d.Labels["app"] != app {
				continue
			}
			if updated(d.Spec.Template.Spec) {
				s.updated = append(s.updated, name)
			} else {
				s.old = append(s.old, name)
			}
			if d.Status.ReadyReplicas == 0 {
				s.down[cmp.Or(d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname], name)] = true
			}
		}
		out[i] = s
	}
	return out
}

// untilRolledOut waits until every daemon is updated and the cluster is Ready. It fails if daemons
// of one type are down on two nodes, or if Ready comes early.
func (c *cluster) untilRolledOut(t *testing.T, updated func(corev1.PodSpec) bool) {
	t.Helper()
	last := ""
	testlab.Until(t, rolloutTimeout, "every daemon is updated", func(ctx context.Context) error {
		notReady := c.ready(ctx)
		if notReady != nil && notReady.Error() != last {
			last = notReady.Error()
			t.Log(time.Now().Format(time.TimeOnly), last)
		}
		deps, err := c.deployments(ctx)
		if err != nil {
			return err
		}
		var old []string
		for _, s := range rolloutStates(deps, updated) {
			if len(s.down) > 1 {
				t.Fatalf("daemons are down on %v at once", slices.Sorted(maps.Keys(s.down)))
			}
			old = append(old, s.old...)
		}
		if notReady == nil && len(old) > 0 {
			t.Errorf("the cluster is Ready, but %v are not updated", old)
			return errors.New("daemons are outdated")
		}
		return notReady
	})
}

// breakAndRevertImage breaks the canary mon and powers off a second mon's node twice. The first time,
// the node restores the quorum by coming back. The second time, reverting the spec does.
func breakAndRevertImage(t *testing.T, c *cluster) {
	good := c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster", "rook-ceph", "-o", "jsonpath={.spec.cephVersion.image}")
	operator := c.nodeOf(t, "app=rook-ceph-operator")
	node := slices.DeleteFunc(c.monNodes(t)[1:], func(n string) bool { return n == operator })[0]
	untilMons := func(what string, ok func(message string) bool) {
		t.Helper()
		testlab.Until(t, rolloutTimeout, what, func(ctx context.Context) error {
			deps, errDeps := c.deployments(ctx)
			s, err := c.state(ctx)
			if err := errors.Join(errDeps, err); err != nil {
				return err
			}
			states := rolloutStates(deps, runsImage(brokenImage))
			if broken := slices.Concat(states[0].updated, states[1].updated, states[2].updated); len(broken) > 1 {
				t.Fatalf("%v have the broken image", broken)
			}
			_, message := s.condition("mon")
			if !ok(message) {
				return errors.New(message)
			}
			t.Logf("%s: %s", what, message)
			return nil
		})
	}
	hasQuorum := func(m string) bool {
		return strings.Contains(m, "is not in quorum") && !strings.Contains(m, "no quorum")
	}
	powerOff := func() {
		c.lab.Node(t, node, control.Stop)
		// Wait for Kubernetes to notice, so that the operator sees a mon that is down.
		untilMons("the quorum is lost", func(m string) bool { return strings.Contains(m, "no quorum") && strings.Count(m, "is not ready") >= 2 })
	}

	loadCeph(t, brokenImage, "/usr/local/bin/ceph-mon", brokenMon)
	c.setImage(t, brokenImage)
	untilMons("the canary is reported", func(m string) bool { return strings.Contains(m, "not back after the update") })

	powerOff()
	begun := time.Now()
	c.lab.Node(t, node, control.Start)
	untilMons("the reboot restores the quorum", hasQuorum)
	measured(t, "broken-image/power-on-until-quorum", time.Since(begun))
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Available", "deployment", "-l", "app=rook-ceph-osd", "--timeout=5m")

	powerOff()
	begun = time.Now()
	c.setImage(t, good)
	untilMons("the revert restores the quorum", hasQuorum)
	measured(t, "broken-image/revert-until-quorum", time.Since(begun))
	c.lab.Node(t, node, control.Start)
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Available", "deployment", "--all", "--timeout=5m")
	c.untilRolledOut(t, runsImage(good))
}
