//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// dayTwoTimeout is shorter than the default failover timeout and every backoff of the operator.
const dayTwoTimeout = 3 * time.Minute

// dayTwo is a cluster on the host network with three nodes.
type dayTwo struct{ repairs }

// TestDayTwo corrects a spec, follows the habits of Rook's users, and changes the nodes' addresses.
// It runs on the host network, with a refused data directory, a corrected mon count, a new disk after an operator restart, and deleted
// Deployments.
func TestDayTwo(t *testing.T) {
	d := dayTwo{repairs{diagnosis{start(t, "e2edaytwo", 3)}}}
	if !d.preexisting {
		t.Run("wrong from the start", func(t *testing.T) { testInvalidFirstCluster(t, d.cluster) })
	}
	if d.preexisting {
		d.up(t)
	} else if !t.Run("three mons on one node", d.correctCount) {
		return
	}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a new disk", d.newDisk}, {"deleted Deployments", d.deletedDeployments}, {"one address", d.oneAddress}, {"all addresses", d.allAddresses},
	} {
		t.Run(step.name, func(t *testing.T) {
			d.ceph.Out = lineWriter{t}
			step.run(t)
			d.settled(t)
			d.readBack(t)
		})
	}
}

// settled waits for three mons and all OSDs, and for CSI to know exactly those mons.
func (d dayTwo) settled(t *testing.T) {
	t.Helper()
	testlab.Until(t, dayTwoTimeout, "three mons and all OSDs are up", func(ctx context.Context) error {
		if err := d.ready(ctx); err != nil {
			return err
		}
		in, addrs, err := d.quorum(ctx)
		var osds struct {
			Up int `json:"num_up_osds"`
		}
		if err = errors.Join(err, unless(len(in) == 3 && len(addrs) == 3, "%v of %v", in, addrs), d.cephJSON(ctx, &osds, "osd", "stat")); err != nil {
			return err
		}
		known := regexp.MustCompile(`\d+(\.\d+){3}`).FindAllString(d.kubectl(t, "get", "cephconnections", "-o", "jsonpath={.items[*].spec.monitors}"), -1)
		slices.Sort(known)
		return errors.Join(unless(osds.Up == d.ceph.OSDs, "%d OSDs are up", osds.Up),
			unless(slices.Equal(known, slices.Sorted(maps.Values(addrs))), "CSI has %v, and the mons are %v", known, addrs))
	})
}

// monsSay waits for a message of status.components.mon that matches the pattern, and returns the submatches.
func (d dayTwo) monsSay(t *testing.T, pattern string) (match []string) {
	t.Helper()
	testlab.Until(t, dayTwoTimeout, "status.components.mon says "+pattern, func(ctx context.Context) error {
		s, err := d.state(ctx)
		_, message := s.condition("mon")
		if match = regexp.MustCompile(pattern).FindStringSubmatch(message); match != nil {
			t.Log(message)
		}
		return errors.Join(err, unless(match != nil, "it says %q", message))
	})
	return match
}

// correctCount allows mons on one node only, and lowers their count as the condition advises.
func (d dayTwo) correctCount(t *testing.T) {
	d.ceph.Patch = `{"spec":{"mgr":{"count":1},"network":{"provider":"host"},"healthCheck":{"daemonHealth":{"mon":{"interval":"10s"}}},
		"placement":{"mon":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[
		{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["node1"]}]}]}}}}}}`
	d.ceph.Out = lineWriter{t}
	ctx, cancel := context.WithTimeout(t.Context(), dayTwoTimeout)
	var err error
	done := make(chan struct{})
	defer func() { cancel(); <-done }()
	go func() {
		defer close(done)
		_, err = d.ceph.Up(ctx)
	}()
	d.monsSay(t, "cannot schedule mon .*lower spec.mon.count")
	d.patch(t, `{"spec":{"mon":{"count":1}}}`)
	<-done
	noError(t, err)
	left := d.kubectl(t, "get", "pods,services,deployments", "-l", "app=rook-ceph-mon", "-o", "jsonpath={.items[*].metadata.labels.mon}")
	if left != "a a" {
		t.Errorf("there are objects of the mons %s", left)
	}
	d.writeCanary(t)
	d.patch(t, `{"spec":{"mon":{"count":3},"placement":null}}`)
	d.settled(t)
}

func (d dayTwo) newDisk(t *testing.T) {
	before := daemonsOf(d.objects(t, desiredState))
	d.lab.AddDisk(t, "node2", "10Gi")
	d.ceph.OSDs++
	d.restartOperator(t, true)
	d.settled(t)
	after := daemonsOf(d.objects(t, desiredState))
	for name, was := range before {
		if strings.HasPrefix(name, "pods/") && after[name] != was {
			t.Errorf("%s: %s, then %s", name, was, after[name])
		}
	}
}

func (d dayTwo) deletedDeployments(t *testing.T) {
	in, _, err := d.quorum(t.Context())
	noError(t, err)
	for _, name := range []string{"rook-ceph-osd-0", "rook-ceph-mon-" + in[len(in)-1]} {
		uid := d.kubectl(t, "get", "deployment", name, "-o", "jsonpath={.metadata.uid}")
		d.kubectl(t, "delete", "deployment", name, "--wait=false")
		testlab.Until(t, dayTwoTimeout, name+" is back", func(ctx context.Context) error {
			all, err := d.deployments(ctx)
			return errors.Join(err, unless(string(all[name].UID) != uid && all[name].Status.ReadyReplicas == 1, "%+v", all[name].Status))
		})
	}
	d.settled(t)
	if now, _, err := d.quorum(t.Context()); err != nil || !slices.Equal(now, in) {
		t.Errorf("the mons %v have become %v: %v", in, now, err)
	}
}

// readdress restarts nodes together with other addresses, and returns a pattern for the first one's change.
func (d dayTwo) readdress(t *testing.T, nodes ...string) string {
	t.Helper()
	address := func() string {
		all := d.lab.Status(t).Nodes
		return all[slices.IndexFunc(all, func(n control.Node) bool { return n.Name == nodes[0] })].Addr
	}
	from := address()
	for _, verb := range []string{control.Stop, control.Readdress, control.Start} {
		for _, node := range nodes {
			d.lab.Node(t, node, verb)
		}
	}
	return fmt.Sprintf("%s .*from %s to %s", nodes[0], from, address())
}

func (d dayTwo) oneAddress(t *testing.T) {
	busy := []string{d.nodeOf(t, "app=rook-ceph-tools"), d.nodeOf(t, "app=rook-ceph-operator")}
	node := slices.DeleteFunc([]string{"node3", "node2", "node1"}, func(n string) bool { return slices.Contains(busy, n) })[0]
	change := d.readdress(t, node)
	d.monsSay(t, change)

	// The only mgr may be on that node. Beside such a problem, only the wide answer lists work in progress.
	fmt.Print(d.expect(t, "", "why cluster -o wide", 0, change))
	d.readBack(t)
	testlab.Until(t, dayTwoTimeout, "a mon has the new address", func(ctx context.Context) error {
		_, addrs, err := d.quorum(ctx)
		moved := slices.ContainsFunc(slices.Collect(maps.Values(addrs)), func(a string) bool { return strings.HasSuffix(change, " "+a) })
		return errors.Join(err, unless(moved, "%v", addrs))
	})
}

// allAddresses runs the command that the condition names.
func (d dayTwo) allAddresses(t *testing.T) {
	d.readdress(t, "node1", "node2", "node3")
	command := d.monsSay(t, "(?:node .* from .* to .*){3}kubectl castellan -n \\S+ (mons restore-quorum \\w+)")[1]
	fmt.Print(d.expect(t, "", "why cluster", 0, command))
	d.why(t, "mon."+strings.Fields(command)[2], command)
	begun := time.Now()
	fmt.Print(d.expect(t, "", "-n "+ceph.Namespace+" "+command+" --confirm yes-really-restore", 0, "now has the address"))
	measured(t, "all-addresses/restore-quorum", time.Since(begun))
}
