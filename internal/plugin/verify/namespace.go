package verify

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery"
)

// The namespace of a run and its copies of classes have the label appLabel=app.
const (
	appLabel = "app"
	app      = "castellan-verify"
)

// image is the container image with castellan-node, which the pods of the checks run, and what is needed to pull it.
type image struct {
	name        string
	pullPolicy  corev1.PullPolicy
	pullSecrets []*corev1.Secret
}

// readImage returns the image that the operator gives its own pods. The operator need not be running.
func readImage(ctx context.Context, p *plugin.Plugin, target plugin.Target) (image, error) {
	// This reads the operator's pod instead of its Deployment, because only the pod has the pull secrets of its
	// ServiceAccount.
	pod, err := p.NewestOperatorPod(ctx, target)
	if err != nil {
		return image{}, err
	}

	container, err := recovery.OperatorContainer(pod)
	if err != nil {
		return image{}, err
	}

	found := image{name: container.Image, pullPolicy: container.ImagePullPolicy}
	for _, variable := range container.Env {
		if variable.Name == "CASTELLAN_NODE_IMAGE" {
			found.name = cmp.Or(variable.Value, container.Image)
		}
	}

	for _, ref := range pod.Spec.ImagePullSecrets {
		secret, err := kube.Lookup[corev1.Secret](ctx, p.Client, client.ObjectKey{Namespace: pod.Namespace, Name: ref.Name})
		if err != nil {
			return image{}, plugin.Explain(err, "reading the operator's pull secret "+ref.Name)
		}
		if secret != nil { // the kubelet ignores a missing one too
			found.pullSecrets = append(found.pullSecrets, secret)
		}
	}
	return found, nil
}

func newNamespace(id string) *corev1.Namespace {
	return &corev1.Namespace{Name: app + "-" + id, Labels: map[string]string{appLabel: app}}
}

func (r *run) inNamespace(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: r.namespace.Name, Name: name}
}

// copyName returns the name of the run's copy of a class.
func (r *run) copyName(original string) string { return r.namespace.Name + "-" + original }

// markAsCopy labels a copy of a class, and has Kubernetes delete it with the run's namespace.
func (r *run) markAsCopy(class client.Object) {
	class.SetLabels(map[string]string{appLabel: app})
	class.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: r.namespace.Name, UID: r.namespace.UID}})
}

// fillNamespace creates what every pod needs.
func (r *run) fillNamespace(ctx context.Context) error {
	// Kubernetes would create the default ServiceAccount by itself, but refuses pods until it has.
	objects := []client.Object{&corev1.ServiceAccount{ObjectMeta: r.inNamespace("default")}}
	for _, secret := range r.image.pullSecrets {
		objects = append(objects, &corev1.Secret{ObjectMeta: r.inNamespace(pullSecretName(secret)), Type: secret.Type, Data: secret.Data})
	}

	for _, obj := range objects {
		if err := r.create(ctx, obj); client.IgnoreAlreadyExists(err) != nil {
			return err
		}
	}
	return nil
}

func pullSecretName(original *corev1.Secret) string { return "pull-" + original.Name }

func (r *run) create(ctx context.Context, obj client.Object) error {
	if err := r.Client.Create(ctx, obj); err != nil {
		return fmt.Errorf("creating %s %s: %w", kit.KindOf(obj), obj.GetName(), err)
	}
	return nil
}
