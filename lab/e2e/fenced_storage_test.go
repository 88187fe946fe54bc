//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// alsoOnVictim is a placement on the ordinary nodes and the victim.
const alsoOnVictim = `{"tolerations":[{"key":"` + kernelnode.Taint + `","operator":"Exists"}],
	"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[
		{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"NotIn","values":["` + survivor + `"]}]}]}}}`

// daemonsOnVictim lets mons and OSDs run on the victim. That node is slow, and probes would cost it more than they do.
const daemonsOnVictim = `"placement":{"mon":` + alsoOnVictim + `,"osd":` + alsoOnVictim + `,"prepareosd":` + alsoOnVictim + `},
	"healthCheck":{"livenessProbe":{"mon":{"disabled":true},"osd":{"disabled":true}},
		"startupProbe":{"mon":{"probe":{"periodSeconds":5,"timeoutSeconds":60}},"osd":{"probe":{"periodSeconds":5,"timeoutSeconds":60}}}}`

// TestFencedStorageNode cuts off one of three nodes with a mon and an OSD each, which also has a mounted volume. On the
// host network, the fence covers the address of that mon and OSD. The node returns without a reboot.
// Ceph must get all copies back, and every acknowledged write must be intact. It needs a lab of its own.
func TestFencedStorageNode(t *testing.T) {
	l := startMoveLab(t, "host", daemonsOnVictim)
	l.lab.MustKubectl(t, "apply", "--server-side", "-f", filepath.Join(repository, "deploy", "node-fencing.yaml"))
	l.runDrivers(t, false, rbdDriver)
	a := l.newApplication(t, rbdDriver)
	a.makeVictimAStorageNode(t)
	l.patch(t, fmt.Sprintf(`{"spec":{"nodeFencing":{"timeout":%q}}}`, fencingTimeout))
	a.startRecorded(t)

	cut := time.Now()
	noError(t, kernelnode.Partition(a.lab.Name, victim))
	a.awaitRelease(t, "storage-node")
	moved := a.awaitMove(t, "storage-node", cut, stepTimeout)

	// The new pod's own writes could cover the damage of the old mount.
	a.stop(t, moved)
	reconnected := time.Now()
	a.reconnect(t, victim)
	a.awaitAllCopies(t)
	measured(t, "lost-node/storage-node/from-reconnect-to-clean", time.Since(reconnected))
	a.expectIntact(t)

	// After five minutes without a network, Kubernetes would have evicted these pods.
	a.kubectl(t, "delete", "pods", "-l", "app in (rook-ceph-mon, rook-ceph-osd)", "--field-selector", "spec.nodeName="+victim)
	a.kubectl(t, "rollout", "status", "deployments", "-l", "app in (rook-ceph-mon, rook-ceph-osd)", "--timeout="+kernelTimeout.String())
	a.awaitAllCopies(t)
	a.expectOnlyVictimFenced(t)
	if tainted, err := a.tainted(t.Context(), victim); err != nil || !tainted {
		t.Errorf("tainted = %t, %v, want %s tainted until it reboots", tainted, err, victim)
	}

	// A write needs all three copies, and so the OSD at the blocklisted address.
	a.lab.MustKubectl(t, "-n", a.namespace, "scale", "statefulset/writer", "--replicas=1")
	again := a.awaitPod(t, survivor, stepTimeout)
	a.awaitWrites(t, again, 20)
	a.pluginShows(t, []string{"status"}, "Cause: Node "+victim, "drain it, reboot it")
	a.finish(t, again)
	a.awaitAllCopies(t)
}

// makeVictimAStorageNode gives the victim the third mon and the third OSD, and each pool a copy on each host.
func (a *application) makeVictimAStorageNode(t *testing.T) {
	t.Helper()
	g, err := kernelnode.Open(a.lab.Name, victim)
	noError(t, err)
	disks, err := g.Disks(t.Context())
	noError(t, err)
	if !slices.ContainsFunc(disks, func(d guest.Disk) bool { return d.Slot == 1 }) {
		_, err = g.AddDiskIn(t.Context(), guest.DiskOptions{Slot: 1, Size: kernelDiskSize})
		noError(t, err)
	}

	a.patch(t, `{"metadata":{"annotations":{"castellan.ceph.io/rescan":"victim"}},"spec":{"mon":{"count":3}}}`)
	a.kubectl(t, "patch", "cephblockpool/replicapool", "--type=merge", "-p", `{"spec":{"failureDomain":"host","replicated":{"size":3}}}`)
	for pool := range strings.FieldsSeq(string(a.tool(t, "ceph", "osd", "pool", "ls"))) {
		if pool != "replicapool" {
			a.tool(t, "ceph", "osd", "pool", "set", pool, "size", "3")
		}
	}
	a.awaitAllCopies(t)
}

// awaitAllCopies waits for three mons in quorum, three OSDs and clean PGs, with a mon and an OSD on the victim.
func (a *application) awaitAllCopies(t *testing.T) {
	t.Helper()
	testlab.Until(t, kernelTimeout, "Ceph has all its mons and copies", func(ctx context.Context) error {
		time.Sleep(2 * time.Second) // each Ceph command takes CPU time from the node
		var status struct {
			Quorum []string `json:"quorum_names"`
			OSDs   struct {
				Up int `json:"num_up_osds"`
			} `json:"osdmap"`
			PGs struct {
				States []struct {
					Name string `json:"state_name"`
				} `json:"pgs_by_state"`
			} `json:"pgmap"`
		}
		var pool struct{ Size int }
		if err := errors.Join(a.cephJSON(ctx, &status, "status"), a.cephJSON(ctx, &pool, "osd", "pool", "get", "replicapool", "size")); err != nil {
			return err
		}

		const ready = `jsonpath={range .items[*]}{.metadata.labels.app}={.status.conditions[?(@.type=="Ready")].status} {end}`
		pods := a.kubectl(t, "get", "pods", "-l", "app in (rook-ceph-mon, rook-ceph-osd)", "--field-selector", "spec.nodeName="+victim, "-o", ready)
		onVictim := strings.TrimSpace(pods) == "rook-ceph-mon=True rook-ceph-osd=True"
		clean := pool.Size == 3 && len(status.PGs.States) == 1 && status.PGs.States[0].Name == "active+clean"
		return unless(len(status.Quorum) == 3 && status.OSDs.Up == 3 && clean && onVictim, "Ceph has %+v, and %s has the pods %s", status, victim, pods)
	})
}
