// Package operator implements "kubectl castellan operator", and reads the operator's version.
package operator

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Restart does what kubectl rollout restart does.
func Restart(ctx context.Context, p *plugin.Plugin, target plugin.Target) (plugin.Outcome, error) {
	d, err := p.OperatorDeployment(ctx, target)
	if err != nil {
		return plugin.Outcome{}, err
	}

	patch := client.MergeFrom(d.DeepCopy())
	metav1.SetMetaDataAnnotation(&d.Spec.Template.ObjectMeta, "kubectl.kubernetes.io/restartedAt", p.Now().Format(time.RFC3339))
	return plugin.Done("Deployment %s/%s is restarting", d.Namespace, d.Name), p.Client.Patch(ctx, d, patch)
}

// Set stores a setting. It refuses one that the operator would not use.
func Set(ctx context.Context, p *plugin.Plugin, target plugin.Target, key, value string) (plugin.Outcome, error) {
	// The parser's message is written for the operator, which falls back to the default. That part does not apply here.
	if _, problems := settings.Parse(map[string]string{key: value}); len(problems) > 0 {
		return plugin.Outcome{}, fmt.Errorf("%s was not set: %s", key, strings.TrimSuffix(problems[0].Message, "; the default is used"))
	}

	d, err := p.OperatorDeployment(ctx, target)
	if err != nil {
		return plugin.Outcome{}, err
	}

	cm := &corev1.ConfigMap{Namespace: d.Namespace, Name: settings.ConfigMap}
	_, err = controllerutil.CreateOrUpdate(ctx, p.Client, cm, func() error {
		cm.Data = labels.Merge(cm.Data, labels.Set{key: value})
		return nil
	})
	return plugin.Done("%s is %q in ConfigMap %s/%s", key, value, cm.Namespace, cm.Name), err
}
