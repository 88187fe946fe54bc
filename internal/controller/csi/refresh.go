package csi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// refreshLimit caps the pods that are refreshed per workload, to bound the writes in large clusters.
const refreshLimit = 32

// refreshPods makes driver pods see a new config.json at once, by annotating them with its hash. The kubelet updates a
// ConfigMap volume when the pod changes, and otherwise only every minute or so. That periodic update covers any pod that
// is missed here, so the caller need not retry.
func (w *configWriter) refreshPods(ctx context.Context, namespace, config string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	drivers, err := kube.List(ctx, w.client, &csiv1.DriverList{}, client.InNamespace(namespace))
	if err != nil {
		return err
	}

	hash := fmt.Sprintf("%.8x", sha256.Sum256([]byte(config)))
	for _, workload := range []string{"-ctrlplugin", "-nodeplugin"} {
		for _, d := range drivers.Items {
			pods, err := kube.List(ctx, w.live, &corev1.PodList{}, client.InNamespace(namespace),
				client.MatchingLabels{"app": d.Name + workload}, client.Limit(refreshLimit))
			if err != nil {
				return err
			}

			for i := range pods.Items {
				patch := kit.Edit("", &pods.Items[i], func(pod *corev1.Pod) {
					metav1.SetMetaDataAnnotation(&pod.ObjectMeta, names.ConfigHashAnnotation, hash)
				})
				patch.Unconditional = true
				patch.IfExists = true
				if err := kit.Write(ctx, patch); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
