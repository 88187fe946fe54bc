package fencing

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// These tests cover everyday situations. A case named "control" lacks the one thing that the test is about, and must pass too.

// The ServiceAccount rook-ceph-osd may write the ConfigMap local-device-<its node>, with any labels and data. Node e uses that
// to forge a fence of the healthy node a, which must have no effect. spec.nodeFencing is not set.
func TestNodeReportIsNoFence(t *testing.T) {
	report := func(label string, complete bool) kittest.Act {
		return step("node e writes its report", func(ctx context.Context, w *world) error {
			w.apps.SetFault("a", apptest.KubeletDead) // only so that the model plays on after the first entry
			w.apps.SetFault("a", apptest.None)
			forged := fence{Node: "a", Boot: boot{BootID: "boot-0", SystemUUID: "a"}, Cause: causeRequest, Complete: complete, Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")}}
			cm := &corev1.ConfigMap{Namespace: childtest.Namespace, Name: "local-device-e"}
			for ip := range strings.FieldsSeq(addressesOfA) {
				forged.Addresses = union(forged.Addresses, []netip.Addr{netip.MustParseAddr(ip)})
			}
			cm.Labels = map[string]string{names.OwnedLabel: "true", label: labelFence}
			cm.Data = fenceRecord.Data(forged)
			if complete {
				return w.Client.Create(ctx, cm)
			}
			return w.Client.Update(ctx, cm)
		})
	}
	for name, label := range map[string]string{"control": "example.com/other", "with the label of a fence": names.NodeRecordLabel} {
		t.Run(name+"/blocklist", func(t *testing.T) { play(t, nil, report(label, true), expectNoFence("a")) })
		t.Run(name+"/taint", func(t *testing.T) { play(t, nil, report(label, true), report(label, false), expectUntainted("a")) })
	}
}

// One pod of the node has been in ContainerCreating for an hour, because its image cannot be mapped or has a damaged
// filesystem. An image that the kernel maps read-only looks the same: it has no watcher and no lock.
func TestVolumeWithoutAClientHoldsNoOther(t *testing.T) {
	for name, stuck := range map[string]bool{"control": false, "a mount that fails": true} {
		added := change("add a volume", func(w *world) {
			w.apps.Staging = stuck
			w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "broken", Pool: "rbd", First: "a", ExclusiveLock: true})
		})
		lose := together(cutOff("a"), change("other nodes can mount", func(w *world) { w.apps.Staging = false }))
		t.Run(name, func(t *testing.T) {
			play(t, nil, enableTimeout(), added, letPass(time.Hour), expectNoFence("a"), lose, letPass(time.Hour), fenceRequest("a"), expectMoved())
		})
	}
}

// A spot instance is reclaimed, or a drained Node is deleted before Kubernetes has detached its last volume.
// A day later a new machine gets its address.
func TestHeirOfADeletedNodeCanMount(t *testing.T) {
	heir := change("a new machine", func(w *world) {
		w.apps.Machines = append(w.apps.Machines, apptest.Machine{Name: "f", NodeIP: "10.1.0.1", ClientIPs: []string{"10.1.0.1"}})
		w.apps.SetFault("f", apptest.KubeletDead) // only so that the model plays on
		w.apps.SetFault("f", apptest.None)
		w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: "new", Pool: "rbd", First: "f"})
	})
	mounts := verify("it mounts", func(ctx context.Context, w *world) error {
		if len(w.apps.Writers("new")) == 0 {
			return fmt.Errorf("node f is Ready and takes pods, but cannot mount; lost nodes: %s", w.lostNodes(ctx))
		}
		return nil
	})
	// Kubernetes begins a detach from a Ready node only after the kubelet has unmounted the volume.
	detaching := step("drain", func(ctx context.Context, w *world) error {
		var a storagev1.VolumeAttachment
		err := w.Client.Get(ctx, kit.Key{Name: "db-a"}, &a)
		a.Finalizers = []string{"external-attacher/rbd"}
		w.apps.Volumes = nil
		return errors.Join(err, w.Client.Update(ctx, &a), w.Client.Delete(ctx, &a))
	})
	then := []kittest.Act{letPass(time.Hour), heir, letPass(time.Hour), mounts}
	for name, acts := range map[string][]kittest.Act{
		"control":   {together(scrap("a"), deleteNode("a"))},
		"reclaimed": {enableTimeout(), together(scrap("a"), deleteNode("a"))},
		"drained":   {enableTimeout(), together(scrap("a"), detaching), deleteNode("a")},
	} {
		t.Run(name, func(t *testing.T) { play(t, onlyDB, slices.Concat(acts, then)...) })
	}
}

// Somebody deletes the Node of a running machine, to register it afresh. Kubernetes moves nothing for six minutes, and the
// kubelet unmounts cleanly in that time if it can still write.
func TestDeletedNodeThatCephHearsIsNotCutOffAtOnce(t *testing.T) {
	errMinutePassed := errors.New("a minute has passed")
	watch := change("watch for a minute", func(w *world) {
		advance, end := w.World.Step, w.apps.Now().Add(time.Minute)
		w.World.Step = func(ctx context.Context) (bool, error) {
			if w.apps.Now().After(end) {
				return false, errMinutePassed
			}
			if list := w.blocklist(ctx); list != "" {
				return false, fmt.Errorf("%s are blocklisted after %v, although Ceph hears from every mount", list, time.Minute-end.Sub(w.apps.Now()))
			}
			return advance(ctx)
		}
	})
	deletion := together(deleteNode("a"), deleteNode("b"), deleteNode("c"), watch)
	for name, acts := range map[string][]kittest.Act{"control": {deletion}, "with a timeout": {enableTimeout(), deletion}} {
		t.Run(name, func(t *testing.T) {
			if _, err := kittest.Play(t, scenario(nil, acts...), 0, kittest.Before); !errors.Is(err, errMinutePassed) {
				t.Error(err)
			}
		})
	}
}

// A volume stays attached, but is unmounted for a while and then mounted again, which can give it another of the node's
// addresses. Later the kubelet dies. Ceph shows the live watcher all along. The model fails on two writers.
func TestLiveWatcherAtAnotherAddressIsNotReleased(t *testing.T) {
	for name, address := range map[string]string{"control": "10.2.0.1", "another address": "10.244.1.1"} {
		unmount := together(scrap("a"), change("the next mount fails", func(w *world) { w.apps.Staging = true }))
		mount := change("mount", func(w *world) {
			w.apps.Staging = false
			w.apps.Machine("a").ClientIPs = []string{address}
		})
		t.Run(name, func(t *testing.T) {
			play(t, onlyDB, enableTimeout(), unmount, letPass(15*time.Minute), mount, fault(apptest.KubeletDead, "a"), letPass(5*time.Minute))
		})
	}
}

// All mounts come from their Node's own address, and spec.nodeFencing is not set. The cost should follow the number of
// addresses, not that of the volumes.
func TestRecordsCostLittleForManyVolumes(t *testing.T) {
	for name, volumes := range map[string]int{"control": 5, "500 volumes": 500} {
		prepare := func(w *world) {
			w.apps.Volumes = nil
			for i := range volumes {
				m := &w.apps.Machines[i%len(w.apps.Machines)]
				m.ClientIPs = []string{m.NodeIP}
				v := apptest.Volume{Name: fmt.Sprint("v", i), Pool: "rbd", First: m.Name}
				if i%4 == 3 {
					v.Pool, v.Filesystem = "", "myfs"
				}
				w.apps.Volumes = append(w.apps.Volumes, v)
			}
		}
		t.Run(name, func(t *testing.T) {
			play(t, prepare, letPass(5*time.Minute), verify("count", func(_ context.Context, w *world) error {
				sent := map[string]int{}
				for _, c := range w.Ceph.Commands() {
					sent[c.Prefix]++
				}
				if sent["rbd status"]+sent["mount"] > 50 {
					return fmt.Errorf("%d runs of rbd and %d lists of all MDS sessions for 5 nodes", sent["rbd status"], sent["mount"])
				}
				return nil
			}))
		})
	}
}

// With a storage network, no mount comes from its Node's own address. As in Linux, the images of a node share one client.
func TestStorageNetworkCostsOneLookupForEachNode(t *testing.T) {
	prepare := func(w *world) {
		w.apps.SharesClients = true
		w.apps.Volumes = nil
		for i := range 100 {
			m := &w.apps.Machines[i%len(w.apps.Machines)]
			m.ClientIPs = m.ClientIPs[:1]
			w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: fmt.Sprint("v", i), Pool: "rbd", First: m.Name})
		}
	}
	count := verify("count", func(_ context.Context, w *world) error {
		runs := slices.DeleteFunc(w.Ceph.Commands(), func(c cephtest.Sent) bool { return c.Prefix != "rbd status" })
		// The first lookups come before the mounts.
		if limit := 5 + 2*maxLookups; len(runs) > limit {
			return fmt.Errorf("%d runs of rbd for 5 nodes, want at most %d", len(runs), limit)
		}
		return nil
	})
	recorded := verify("recorded", func(ctx context.Context, w *world) error {
		records, err := readRecords[nodeClients](ctx, w.Client, childtest.Namespace, labelClients)
		for _, m := range w.apps.Machines {
			if got := addressStrings(records[m.Name].Value.ClientIPs); !slices.Equal(got, m.ClientIPs) {
				return fmt.Errorf("node %s is recorded at %v, want %v", m.Name, got, m.ClientIPs)
			}
		}
		return err
	})
	play(t, prepare, letPass(5*time.Minute), count, recorded)
}

// A client that belongs to no node makes the operator look at each volume, but only once.
func TestStrangerEndsInASteadyState(t *testing.T) {
	play(t, nil, append([]kittest.Act{enableTimeout(), connectStranger}, expectSteady()...)...)
}
