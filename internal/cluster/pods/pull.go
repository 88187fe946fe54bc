package pods

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// podPath returns the field path of the pod spec in an object of a kind, or nil if the kind has no pod spec.
func podPath(kind string) []string {
	switch kind {
	case "Pod":
		return []string{"spec"}
	case "Deployment", "DaemonSet", "Job":
		return []string{"spec", "template", "spec"}
	case "CronJob":
		return []string{"spec", "jobTemplate", "spec", "template", "spec"}
	}
	return nil
}

// AddPullSecrets returns a kit.Env.BeforeWrite that adds the operator's pull secrets to pods that run its
// images. Running pods keep theirs until their template changes for another reason.
func AddPullSecrets(op Operator, accounts client.Reader) func(context.Context, *unstructured.Unstructured, kit.Object) error {
	return func(ctx context.Context, want *unstructured.Unstructured, live kit.Object) error {
		path := podPath(want.GetKind())
		hash := want.GetAnnotations()[names.TemplateHashAnnotation]
		templateUnchanged := live != nil && hash != "" && live.GetAnnotations()[names.TemplateHashAnnotation] == hash
		if len(op.PullSecrets) == 0 || path == nil || templateUnchanged {
			return nil
		}

		fields, _, err := unstructured.NestedMap(want.Object, path...)
		if err != nil {
			return err
		}
		var pod corev1.PodSpec
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &pod); err != nil {
			return err
		}
		runsOperatorImage := func(c corev1.Container) bool { return isHelper(c, op.Image) }
		if !slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), runsOperatorImage) {
			return nil
		}

		// Kubernetes ignores the ServiceAccount's pull secrets, such as that for Ceph's image, if the pod has any of its own. So
		// the pod gets either both sets, or nothing if the ServiceAccount already has the operator's.
		var account corev1.ServiceAccount
		key := kit.Key{Namespace: want.GetNamespace(), Name: cmp.Or(pod.ServiceAccountName, "default")}
		if _, err := kube.Get(ctx, accounts, key, &account); err != nil {
			return fmt.Errorf("reading the pull secrets of ServiceAccount %s: %w", key, err)
		}
		missing := slices.DeleteFunc(slices.Clone(op.PullSecrets), func(s corev1.LocalObjectReference) bool {
			return slices.Contains(account.ImagePullSecrets, s)
		})
		if len(missing) == 0 {
			return nil
		}

		var secrets []any
		for _, s := range slices.Concat(account.ImagePullSecrets, missing) {
			secrets = append(secrets, map[string]any{"name": s.Name})
		}
		return unstructured.SetNestedSlice(want.Object, secrets, append(path, "imagePullSecrets")...)
	}
}
