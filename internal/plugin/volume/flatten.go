package volume

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// rbd runs the rbd tool for the cluster in a namespace, and decodes its JSON output into a T.
func rbd[T any](ctx context.Context, p *plugin.Plugin, namespace string, args ...string) (v T, _ error) {
	out, err := p.ToolOutput(ctx, namespace, append(append([]string{"rbd"}, args...), "--format=json")...)
	if err != nil {
		return v, err
	}
	err = json.Unmarshal(ceph.StandardJSON(out), &v)
	return v, err
}

// imageStatus is the output of rbd status.
type imageStatus struct{ Watchers []struct{ Address string } }

// imageOf returns the RBD image of a PVC, and the namespace of its CephCluster.
func imageOf(ctx context.Context, p *plugin.Plugin, key client.ObjectKey) (image Image, clusterNamespace string, _ error) {
	var pvc corev1.PersistentVolumeClaim
	var pv corev1.PersistentVolume
	var clusters cephv1.CephClusterList
	if err := p.Client.Get(ctx, key, &pvc); err != nil {
		return image, "", plugin.Explain(err, "reading PVC "+key.String())
	}
	if pvc.Status.Phase != corev1.ClaimBound {
		return image, "", fmt.Errorf("PVC %s is not bound", key)
	}

	action := "finding the volume of PVC " + key.String()
	if err := p.Client.Get(ctx, client.ObjectKey{Name: pvc.Spec.VolumeName}, &pv); err != nil {
		return image, "", plugin.Explain(err, action)
	}
	if err := p.Client.List(ctx, &clusters); err != nil {
		return image, "", plugin.Explain(err, action)
	}

	volume, _ := volumes.Of(&pv)
	image = Image{Pool: volume.Attributes["pool"], Name: volume.Attributes["imageName"], Namespace: volume.Attributes["radosNamespace"]}
	if volume.Driver != volumes.RBD || image.Name == "" {
		return image, "", fmt.Errorf("PVC %s was not provisioned by the RBD driver", key)
	}

	// The volume's clusterID is the name of a ClientProfile. The CephConnection of that profile is named after the namespace
	// of its cluster.
	for _, c := range clusters.Items {
		operatorNamespace, err := p.OperatorNamespaceOf(ctx, c.Namespace)
		if err != nil {
			return image, "", err
		}
		profile, err := kube.Lookup[csiv1.ClientProfile](ctx, p.Client, client.ObjectKey{Namespace: operatorNamespace, Name: volume.ClusterID})
		if err != nil {
			return image, "", err
		}
		if profile != nil && profile.Spec.CephConnectionRef.Name == c.Namespace {
			if profile.Spec.Rbd != nil && profile.Spec.Rbd.RadosNamespace != nil {
				image.Namespace = cmp.Or(image.Namespace, *profile.Spec.Rbd.RadosNamespace)
			}
			return image, c.Namespace, nil
		}
	}
	return image, "", fmt.Errorf("the clusterID %q of PVC %s leads to no CephCluster", volume.ClusterID, key)
}

// Flatten detaches the image of a PVC from its parent, and then removes the intermediate image that CSI
// creates for a clone. The mgr does the copying, which continues if the plugin ends.
func Flatten(ctx context.Context, p *plugin.Plugin, pvc client.ObjectKey, allowInUse bool) (none plugin.Outcome, _ error) {
	image, clusterNamespace, err := imageOf(ctx, p, pvc)
	if err != nil {
		return none, err
	}

	imageSpec := path.Join(image.Pool, image.Namespace, image.Name)
	isClone, err := hasParent(ctx, p, clusterNamespace, imageSpec)
	if err != nil {
		return none, err
	}
	siblings, err := rbd[[]string](ctx, p, clusterNamespace, "ls", path.Dir(imageSpec))
	if err != nil {
		return none, err
	}

	// CSI clones an image in two steps, through an intermediate image NAME-temp. An interrupted run may have flattened the
	// image and left that one behind.
	hasIntermediate := slices.Contains(siblings, image.Name+"-temp")
	if !isClone && !hasIntermediate {
		return none, fmt.Errorf("PVC %s is not a clone, or is already flat", pvc)
	}

	if isClone {
		status, err := rbd[imageStatus](ctx, p, clusterNamespace, "status", imageSpec)
		if err != nil {
			return none, err
		}
		if len(status.Watchers) > 0 && !allowInUse {
			return none, fmt.Errorf("PVC %s is in use by %s, and flattening slows it down: stop its pod, or pass --allow-in-use",
				pvc, status.Watchers[0].Address)
		}
		if err := flattenImage(ctx, p, clusterNamespace, imageSpec); err != nil {
			return none, err
		}
	}

	if hasIntermediate {
		if err := removeIntermediate(ctx, p, clusterNamespace, imageSpec); err != nil {
			return none, err
		}
	}
	return plugin.Done("PVC %s is flat.", pvc), nil
}

func hasParent(ctx context.Context, p *plugin.Plugin, clusterNamespace, imageSpec string) (bool, error) {
	info, err := rbd[struct{ Parent *struct{} }](ctx, p, clusterNamespace, "info", imageSpec)
	return info.Parent != nil, err
}

// flattenImage starts the mgr's task, and waits until the image has no parent.
func flattenImage(ctx context.Context, p *plugin.Plugin, clusterNamespace, imageSpec string) error {
	if _, err := p.ToolOutput(ctx, clusterNamespace, "ceph", "rbd", "task", "add", "flatten", imageSpec); err != nil {
		return err
	}

	return p.Await(ctx, func(ctx context.Context) (string, error) {
		isClone, err := hasParent(ctx, p, clusterNamespace, imageSpec)
		if err != nil {
			return "", err
		}
		if isClone {
			return "the mgr to flatten " + imageSpec + " (see ceph rbd task list)", nil
		}
		return "", nil
	})
}

// removeIntermediate removes the former parent of a flattened image. Ceph refuses that while anything depends on the parent.
func removeIntermediate(ctx context.Context, p *plugin.Plugin, clusterNamespace, imageSpec string) error {
	// The mgr's task still cleans up the parent after the image has been detached from it.
	err := p.Await(ctx, func(ctx context.Context) (string, error) {
		tasks, err := p.ToolOutput(ctx, clusterNamespace, "ceph", "rbd", "task", "list")
		if err != nil {
			return "", err
		}
		if bytes.Contains(tasks, []byte(imageSpec+`"`)) {
			return "the mgr's task to end", nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}

	p.Progress("Removing %s-temp", imageSpec)
	_, err = p.ToolOutput(ctx, clusterNamespace, "rbd", "rm", "--no-progress", imageSpec+"-temp")
	return err
}
