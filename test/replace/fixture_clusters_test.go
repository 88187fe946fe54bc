package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Clusters whose OSDs can be drained, because each host has a second disk to take the data.
var (
	// threeHostsTwoDisks keeps crash tests cheap, since they create hundreds of worlds.
	threeHostsTwoDisks = clusterOptions{nodes: 3, disks: 2}
	fourHostsTwoDisks  = clusterOptions{nodes: 4, disks: 2}
	encryptedDisks     = clusterOptions{nodes: 3, disks: 2, name: "encrypted", change: storageConfig("encryptedDevice", "true")}

	twoOSDsPerDisk          = clusterOptions{nodes: 3, disks: 2, name: "shared", change: storageConfig("osdsPerDevice", "2")}
	twoEncryptedOSDsPerDisk = clusterOptions{nodes: 3, disks: 2, name: "sealed and shared", change: storageConfig("osdsPerDevice", "2", "encryptedDevice", "true")}
)

// Clusters in which each host has two data disks, and the databases of both OSDs on a third disk, sdd.
var (
	withMetadataDevice                    = clusterOptions{nodes: 4, disks: 3, name: "fast", change: storageConfig("metadataDevice", "sdd")}
	encryptedWithMetadataDevice           = clusterOptions{nodes: 4, disks: 3, name: "sealed", change: storageConfig("metadataDevice", "sdd", "encryptedDevice", "true")}
	threeEncryptedHostsWithMetadataDevice = clusterOptions{nodes: 3, disks: 3, name: "databases", change: storageConfig("metadataDevice", "sdd", "encryptedDevice", "true")}
)

// Clusters with three copies on three disks, so that no disk can be drained. With one OSD per disk, osd.N is on node N+1.
var (
	threeHostsOneDisk          = clusterOptions{nodes: 3, disks: 1}
	threeHostsOneEncryptedDisk = clusterOptions{nodes: 3, disks: 1, name: "encrypted", change: storageConfig("encryptedDevice", "true")}
	threeHostsOneSharedDisk    = clusterOptions{nodes: 3, disks: 1, name: "shared", change: storageConfig("osdsPerDevice", "2")}
)

// The two kinds of device that OSDs can share, identified by the role of the volumes on them.
const (
	dataDisk       device.Role = "block"
	metadataDevice device.Role = "db"
)

// slotOf returns the slot in which a disk starts out: 0 for sdb, 1 for sdc and so on.
func slotOf(disk string) int { return int(disk[2] - 'b') }

// storageConfig returns a change that sets spec.storage.config.
func storageConfig(keysAndValues ...string) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) {
		cl.Spec.Storage.Config = map[string]string{}
		for i := 0; i+1 < len(keysAndValues); i += 2 {
			cl.Spec.Storage.Config[keysAndValues[i]] = keysAndValues[i+1]
		}
	}
}

// findOSDsSharing finds the device that holds an OSD's volume of that role. It returns the sorted IDs of all OSDs with
// such a volume on the device, the device, and its node.
func (env *testEnv) findOSDsSharing(ctx context.Context, id int, role device.Role) ([]int, *sim.Disk, string) {
	osdMap, err := cephosd.New(env.ceph).Dump(ctx)
	if err != nil {
		env.t.Fatal(err)
	}
	osd, _ := osdMap.Find(id)

	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, disk := range env.sim.Disks(node) {
			var ids []int
			holdsOSD := false
			for _, v := range disk.Volumes {
				if v.OSD.Role == role {
					ids = append(ids, v.OSD.ID)
					holdsOSD = holdsOSD || v.OSD.UUID == osd.UUID
				}
			}
			if holdsOSD {
				slices.Sort(ids)
				return ids, disk, node
			}
		}
	}
	env.t.Fatalf("osd.%d is on no volume", id)
	return nil, nil, ""
}

// trackOSDsSharing tracks osd.0 and the other OSDs on its data disk or metadata device, and marks them as requested.
// Steps with "All" in their names act on the tracked OSDs.
func (stepBuilder) trackOSDsSharing(role device.Role) kittest.Act {
	return step.act("track the OSDs that share a device with osd.0", func(ctx context.Context, env *testEnv) error {
		ids, _, _ := env.findOSDsSharing(ctx, 0, role)
		if len(ids) < 2 {
			return fmt.Errorf("osd.0 has no siblings: %v", ids)
		}
		for _, id := range ids {
			env.track(ctx, id)
			env.requested[id] = true
		}
		return nil
	})
}

// trackedIDs returns the IDs of the tracked OSDs in ascending order.
func (env *testEnv) trackedIDs() []int {
	var ids []int
	for id := range env.oldUUID {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// forEachTracked returns a step that runs f for each tracked OSD.
func (stepBuilder) forEachTracked(name string, f func(ctx context.Context, env *testEnv, id int) error) kittest.Act {
	return step.act(name, func(ctx context.Context, env *testEnv) error {
		for _, id := range env.trackedIDs() {
			if err := f(ctx, env, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// wantAllInPhase asserts that the replacement of each tracked OSD is in the phase, and that its message contains
// wantText.
func (stepBuilder) wantAllInPhase(phase cephv1.OSDReplacementPhase, wantText string) kittest.Act {
	return step.forEachTracked("all are "+string(phase), func(ctx context.Context, env *testEnv, id int) error {
		if got := env.replacementStatus(ctx, id); !strings.HasPrefix(got, string(phase)) || !strings.Contains(got, wantText) {
			return fmt.Errorf("osd.%d is in %q, want %s with the text %q", id, got, phase, wantText)
		}
		return nil
	})
}

// wantAllReplaced is wantReplaced for all tracked OSDs.
func (stepBuilder) wantAllReplaced() kittest.Act {
	return step.forEachTracked("all are replaced", func(ctx context.Context, env *testEnv, id int) error { return env.checkReplaced(ctx, id) })
}

// requestReplacementOfAll sets the replace annotation on each tracked OSD.
func (stepBuilder) requestReplacementOfAll() kittest.Act {
	return step.forEachTracked("ask for all", func(ctx context.Context, env *testEnv, id int) error {
		return env.editDeployment(ctx, id, func(d *appsv1.Deployment) { d.Annotations[names.ReplaceAnnotation] = spec.Confirmation(id) })
	})
}

// swapShared pulls the data disk or metadata device that the tracked OSDs share, and puts a blank disk into its slot.
func (stepBuilder) swapShared(role device.Role) kittest.Act {
	return step.act("swap the shared disk", func(_ context.Context, env *testEnv) error {
		node, old := env.sharedDisk(role)
		env.sim.Pull(node, old.Name)
		env.plug(node, old.Name, slotOf(old.Name))
		return nil
	})
}

// sharedDisk returns the node and the device that holds the old volumes of that role of the tracked OSDs.
func (env *testEnv) sharedDisk(role device.Role) (string, *sim.Disk) {
	for _, node := range []string{"n1", "n2", "n3", "n4"} {
		for _, d := range env.sim.Disks(node) {
			for _, v := range d.Volumes {
				if v.OSD.Role == role && slices.Contains(env.trackedUUIDs(), v.OSD.UUID) {
					return node, d
				}
			}
		}
	}
	env.t.Fatal("no disk carries the tracked OSDs")
	return "", nil
}

func (env *testEnv) trackedUUIDs() []string {
	var all []string
	for _, u := range env.oldUUID {
		all = append(all, u)
	}
	return all
}
