package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/plugin/why"
)

func isBucketClass(class *storagev1.StorageClass) bool {
	return strings.HasSuffix(class.Provisioner, why.BucketProvisioner)
}

// classRun checks one StorageClass.
type classRun struct {
	*run
	class *storagev1.StorageClass
	// claim is the name of its first PVC or bucket claim, and begins the names of its other objects.
	claim string
}

func (r *run) newClassRun(index int, class *storagev1.StorageClass) *classRun {
	// The name of a class can be too long for a pod, or have dots.
	short := strings.Trim(fmt.Sprintf("%.30s", strings.ReplaceAll(class.Name, ".", "-")), "-")
	return &classRun{run: r, class: class, claim: fmt.Sprintf("%s-%d", short, index)}
}

// step runs one check. node is "" if it uses none.
func (c *classRun) step(ctx context.Context, name, node string, do func() error) Check {
	return c.measure(ctx, Check{Class: c.class.Name, Name: name, Node: node}, do)
}

// check returns the checks of the class. It leaves out those that need an earlier one that has failed.
func (c *classRun) check(ctx context.Context) []Check {
	var pv *corev1.PersistentVolume
	created := c.step(ctx, "create", "", func() (err error) {
		pv, err = c.createFirstClaim(ctx)
		return err
	})
	if created.Result != Passed {
		return []Check{created}
	}
	checks := append([]Check{created}, c.checkData(ctx, chooseNodes(c.nodes, c.class, pv))...)
	if c.AllNodes {
		checks = append(checks, each(c.nodes, func(i int) []Check { return []Check{c.checkNode(ctx, i)} })...)
	}
	return checks
}

// untestable returns why the class cannot be checked in a namespace of its own, or "".
func untestable(class *storagev1.StorageClass) skip {
	if isBucketClass(class) && class.Parameters["bucketName"] != "" {
		return "the class names an existing bucket, which is not touched"
	}
	for _, key := range slices.Sorted(maps.Keys(class.Parameters)) {
		if strings.Contains(key, "-secret-name") && strings.Contains(class.Parameters[key], "${") {
			return skip("its parameter " + key + " depends on the PVC")
		}
	}
	return ""
}

// createFirstClaim copies the class and creates a claim of the copy. It returns the volume, or nil for a bucket and
// for a class that waits for a pod.
func (c *classRun) createFirstClaim(ctx context.Context) (*corev1.PersistentVolume, error) {
	if reason := untestable(c.class); reason != "" {
		return nil, reason
	}
	temporary := &storagev1.StorageClass{
		Provisioner:          c.class.Provisioner,
		Parameters:           c.class.Parameters,
		ReclaimPolicy:        new(corev1.PersistentVolumeReclaimDelete),
		MountOptions:         c.class.MountOptions,
		AllowVolumeExpansion: c.class.AllowVolumeExpansion,
		VolumeBindingMode:    c.class.VolumeBindingMode,
		AllowedTopologies:    c.class.AllowedTopologies,
	}
	temporary.Name = c.copyName(c.class.Name)
	c.own(temporary)
	if err := c.create(ctx, temporary); err != nil {
		return nil, err
	}
	if isBucketClass(c.class) {
		return nil, c.createBucket(ctx)
	}
	if err := c.createPVC(ctx, c.claim, nil); err != nil || c.waitsForPod() {
		return nil, err
	}
	return c.volumeOf(ctx, c.claim)
}

func (c *classRun) waitsForPod() bool {
	return ptr.Deref(c.class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer
}

// checkData writes to the first claim on the first of the nodes, and reads the data back in each way.
func (c *classRun) checkData(ctx context.Context, nodes []string) []Check {
	if len(nodes) == 0 {
		return []Check{c.step(ctx, "write", "", func() error { return errors.New("no node is ready and allowed to use the class") })}
	}
	writer := nodes[0]
	written := c.step(ctx, "write", writer, func() error {
		if err := c.runPod(ctx, "write", writer, c.claim, "--write"); err != nil || isBucketClass(c.class) {
			return err
		}
		pv, err := c.volumeOf(ctx, c.claim) // its topology may be known only now
		nodes = chooseNodes(c.nodes, c.class, pv)
		return err
	})
	if written.Result != Passed {
		return []Check{written}
	}

	reader := writer
	if i := slices.IndexFunc(nodes, func(name string) bool { return name != writer }); i >= 0 {
		reader = nodes[i]
	}
	read := c.step(ctx, "read", reader, func() error { return c.runPod(ctx, "read", reader, c.claim) })
	if read.Result != Passed || isBucketClass(c.class) {
		return []Check{written, read}
	}
	return []Check{
		written,
		read,
		c.step(ctx, "expand", writer, func() error { return c.expand(ctx, writer) }),
		c.step(ctx, "restore snapshot", reader, func() error { return c.restoreSnapshot(ctx, reader) }),
	}
}

// checkNode uses the class on one node. Each node gets its own volume, which a broken node cannot keep from the others.
func (c *classRun) checkNode(ctx context.Context, index int) Check {
	n := c.nodes[index]
	name := fmt.Sprintf("node-%d", index)
	return c.step(ctx, "use on node", n.Name, func() error {
		if reason := n.unsuitable(c.class); reason != "" {
			return reason
		}
		if isBucketClass(c.class) {
			return c.runPod(ctx, name, n.Name, c.claim, "--write")
		}
		return c.useOwnVolume(ctx, name, n)
	})
}
