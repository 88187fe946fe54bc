package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

func isBucketClass(class *storagev1.StorageClass) bool {
	return strings.HasSuffix(class.Provisioner, names.BucketProvisioner)
}

const (
	// perNodeSuffix ends the name of the copy of a class that is used for --all-nodes.
	perNodeSuffix = "-per-node"
	// maxFailedNodes is the number of nodes after which --all-nodes gives up on a class that works on none.
	maxFailedNodes = 10
)

// classRun checks one StorageClass.
type classRun struct {
	*run
	class *storagev1.StorageClass
	// temporary is the run's copy of class, with the policy Delete. It is nil until createFirstClaim has created it.
	temporary *storagev1.StorageClass
	// claim is the name of the first PVC or bucket claim. The names of the pods and of further PVCs begin with it.
	claim string
}

func (r *run) newClassRun(index int, class *storagev1.StorageClass) *classRun {
	// The name of a class can be too long for a pod, or have dots.
	short := strings.Trim(fmt.Sprintf("%.30s", strings.ReplaceAll(class.Name, ".", "-")), "-")
	return &classRun{run: r, class: class, claim: fmt.Sprintf("%s-%d", short, index)}
}

// step runs one check of the class, and returns its result.
func (c *classRun) step(ctx context.Context, name string, do func(*Check) error) Check {
	return c.measure(ctx, Check{Class: c.class.Name, Name: name}, do)
}

// check runs the checks of the class, and returns their results. It leaves out a check if an earlier one that it needs has
// failed.
func (c *classRun) check(ctx context.Context) []Check {
	created := c.step(ctx, "create", func(*Check) error { return c.createFirstClaim(ctx) })
	if created.Result != Passed {
		return []Check{created}
	}

	checks := append([]Check{created}, c.checkData(ctx)...)
	if c.AllNodes {
		checks = append(checks, c.checkAllNodes(ctx)...)
	}
	return checks
}

// reasonToSkip returns why the class is not checked, or "".
func (c *classRun) reasonToSkip() skip {
	parameters := c.class.Parameters
	if isBucketClass(c.class) && parameters["bucketName"] != "" {
		return "the class names an existing bucket, which is not touched"
	}

	// A Secret whose name or namespace is a template, such as ${pvc.namespace}, does not exist for the run's PVCs. Without
	// the suffix "space", the key of a Secret's namespace is the key of its name.
	for _, key := range slices.Sorted(maps.Keys(parameters)) {
		ofSecret := volumes.NamesSecret(strings.TrimSuffix(key, "space"))
		if ofSecret && strings.Contains(parameters[key], "${") {
			return skip("its parameter " + key + " depends on the PVC")
		}
	}

	switch {
	// The remaining reasons do not apply to a class that the user has named.
	case slices.Contains(c.Classes, c.class.Name):
		return ""
	case !refersTo(c.class, c.clusterNamespace):
		return skip("the class does not refer to the cluster in namespace " + c.clusterNamespace + "; name it to check it")
	case parameters["encryptionKMSID"] != "":
		return "its KMS may need credentials in the PVC's namespace; name the class to check it"
	}
	return ""
}

// refersTo reports whether a class stores its data in the CephCluster of a namespace.
func refersTo(class *storagev1.StorageClass, namespace string) bool {
	if isBucketClass(class) {
		prefix := strings.TrimSuffix(strings.TrimSuffix(class.Provisioner, names.BucketProvisioner), ".")
		return cmp.Or(class.Parameters["objectStoreNamespace"], prefix, namespace) == namespace
	}
	return volumes.RefersTo(class.Parameters, namespace)
}

// copyClass creates a copy of the class that has the policy Delete, and is deleted with the run's namespace. suffix ends its
// name.
func (c *classRun) copyClass(ctx context.Context, suffix string, mode *storagev1.VolumeBindingMode) (*storagev1.StorageClass, error) {
	temporary := &storagev1.StorageClass{
		Provisioner:          c.class.Provisioner,
		Parameters:           c.class.Parameters,
		ReclaimPolicy:        new(corev1.PersistentVolumeReclaimDelete),
		MountOptions:         c.class.MountOptions,
		AllowVolumeExpansion: c.class.AllowVolumeExpansion,
		VolumeBindingMode:    mode,
		AllowedTopologies:    c.class.AllowedTopologies,
	}
	temporary.Name = c.copyName(c.class.Name + suffix)
	c.markAsCopy(temporary)
	if isBucketClass(c.class) {
		temporary.Annotations = map[string]string{names.KeepDeletedAnnotation: "0s"} // the test object is worthless
	}
	return temporary, c.create(ctx, temporary)
}

func (c *classRun) createFirstClaim(ctx context.Context) (err error) {
	if reason := c.reasonToSkip(); reason != "" {
		return reason
	}

	c.temporary, err = c.copyClass(ctx, "", c.class.VolumeBindingMode)
	if err != nil {
		return err
	}

	if isBucketClass(c.class) {
		return c.createBucket(ctx)
	}
	return c.createPVC(ctx, c.claim, c.temporary, nil)
}

// checkData writes to the first claim and reads the data back: on another node and, for a PVC, after an expansion and from a
// restored snapshot.
func (c *classRun) checkData(ctx context.Context) []Check {
	written := c.step(ctx, "write", func(check *Check) error {
		return c.runPod(ctx, check, job{name: "write", claim: c.claim, flag: "--write"})
	})
	if written.Result != Passed {
		return []Check{written}
	}

	read := c.step(ctx, "read", func(check *Check) error {
		return c.runPod(ctx, check, job{name: "read", claim: c.claim, avoid: written.Node})
	})
	if read.Result != Passed || isBucketClass(c.class) {
		return []Check{written, read}
	}

	expanded := c.step(ctx, "expand", func(check *Check) error {
		if err := c.expand(ctx); err != nil {
			return err
		}
		return c.runPod(ctx, check, job{name: "expand", claim: c.claim, avoid: read.Node, flag: fmt.Sprint("--larger-than=", initialSize)})
	})

	restored := c.step(ctx, "restore snapshot", func(check *Check) error {
		claim := c.claim + "-restored"
		if err := c.restoreSnapshot(ctx, claim); err != nil {
			return err
		}
		return c.runPod(ctx, check, job{name: "restore", claim: claim})
	})
	return []Check{written, read, expanded, restored}
}

// checkAllNodes uses the class on each node. Each node gets its own volume, so that a node that fails to release one does not
// hold up the others.
func (c *classRun) checkAllNodes(ctx context.Context) []Check {
	// This mode places each volume in the topology of its node.
	class, classErr := c.copyClass(ctx, perNodeSuffix, new(storagev1.VolumeBindingWaitForFirstConsumer))
	var passed, failed atomic.Int32
	return checkInParallel(c.nodes, func(i int) []Check {
		n := c.nodes[i]
		check := c.measure(ctx, Check{Class: c.class.Name, Name: "use on node", Node: n.Name}, func(check *Check) error {
			switch reason := n.reasonToSkip(c.class); {
			case reason != "":
				return reason
			case passed.Load() == 0 && failed.Load() >= maxFailedNodes:
				return skip("the class has failed on all nodes so far")
			case classErr != nil:
				return classErr
			}
			return c.useOnNode(ctx, check, class, job{name: fmt.Sprint("node-", i), node: n.Name, flag: "--write"})
		})

		switch check.Result {
		case Passed:
			passed.Add(1)
		case Failed:
			failed.Add(1)
		}
		return []Check{check}
	})
}

// useOnNode runs a job on its node: with the existing bucket, or with a new PVC of class.
func (c *classRun) useOnNode(ctx context.Context, check *Check, class *storagev1.StorageClass, j job) error {
	if isBucketClass(class) {
		j.claim = c.claim
		return c.runPod(ctx, check, j)
	}

	j.claim = c.claim + "-" + j.name
	if err := c.createPVC(ctx, j.claim, class, nil); err != nil {
		return err
	}
	if err := c.runPod(ctx, check, j); err != nil {
		return err
	}

	// With hundreds of nodes, the volumes would add up. If this fails, the cleanup deletes it.
	_ = c.Client.Delete(ctx, &corev1.PersistentVolumeClaim{ObjectMeta: c.inNamespace(j.claim)})
	return nil
}
