package ceph

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/remotecommand"
	watchtools "k8s.io/client-go/tools/watch"
)

type clients struct {
	kubernetes.Interface
	dynamic dynamic.Interface
	config  *rest.Config
}

// client returns the API clients, creating them on first use.
func (l *Lab) client() (*clients, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.api != nil {
		return l.api, nil
	}
	config, err := clientcmd.BuildConfigFromFlags("", l.Kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", l.Kubeconfig, err)
	}
	config.QPS = -1 // no client-side rate limit
	config.WarningHandler = rest.NoWarnings{}
	c := &clients{config: config}
	if c.Interface, err = kubernetes.NewForConfig(config); err != nil {
		return nil, err
	}
	if c.dynamic, err = dynamic.NewForConfig(config); err != nil {
		return nil, err
	}
	l.api = c
	return c, nil
}

// mapper returns a snapshot of the resources that the API server serves.
func (c *clients) mapper() (meta.RESTMapper, error) {
	groups, err := restmapper.GetAPIGroupResources(c.Discovery())
	if err != nil {
		return nil, fmt.Errorf("discovering API resources: %w", err)
	}
	return restmapper.NewDiscoveryRESTMapper(groups), nil
}

// decode parses a multi-document YAML manifest, skipping empty documents.
func decode(manifest []byte) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	for decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifest)); ; {
		var o *unstructured.Unstructured
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			return objects, nil
		} else if err != nil {
			return nil, fmt.Errorf("parsing the manifest: %w", err)
		}
		if o != nil {
			objects = append(objects, o)
		}
	}
}

// apply server-side applies objects in order. It uses kubectl's field manager
// so that a user's later kubectl apply does not conflict.
func (c *clients) apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	mapper, err := c.mapper()
	if err != nil {
		return err
	}
	for _, o := range objects {
		gvk := o.GroupVersionKind()
		mapping, err := mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
		if err == nil {
			if mapping.Scope.Name() == meta.RESTScopeNameNamespace && o.GetNamespace() == "" {
				o.SetNamespace(metav1.NamespaceDefault)
			}
			_, err = c.dynamic.Resource(mapping.Resource).Namespace(o.GetNamespace()).
				Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: "kubectl", Force: true})
		}
		if err != nil {
			return fmt.Errorf("applying %s %s: %w", gvk.Kind, o.GetName(), err)
		}
	}
	return nil
}

// watchUntil passes each existing, added or modified object in Namespace to
// done until it returns true. It fails if the watch or ctx ends first.
func (c *clients) watchUntil[T any](ctx context.Context, resource schema.GroupVersionResource, done func(T) bool) error {
	w, err := c.dynamic.Resource(resource).Namespace(Namespace).Watch(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("watching %s: %w", resource.Resource, err)
	}
	_, err = watchtools.UntilWithoutRetry(ctx, w, func(e watch.Event) (bool, error) {
		u, ok := e.Object.(*unstructured.Unstructured)
		if !ok || e.Type == watch.Error {
			return false, fmt.Errorf("watching %s: %v", resource.Resource, e.Object)
		}
		var o T
		err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &o)
		return err == nil && e.Type != watch.Deleted && done(o), err
	})
	return err
}

// Exec runs a command in the toolbox pod. A non-zero exit code is an error.
// stdin may be nil.
func (l *Lab) Exec(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, args ...string) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	pods, err := api.CoreV1().Pods(l.ClusterNamespace()).List(ctx, metav1.ListOptions{LabelSelector: "app=rook-ceph-tools"})
	if err != nil {
		return fmt.Errorf("listing toolbox pods: %w", err)
	}
	pod := runningPod(pods.Items)
	if pod == nil {
		return errors.New("no toolbox pod is running")
	}
	url := api.CoreV1().RESTClient().Get().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(&corev1.PodExecOptions{
			Container: pod.Spec.Containers[0].Name, Command: args, Stdin: stdin != nil, Stdout: true, Stderr: true,
		}, scheme.ParameterCodec).URL()
	executor, err := remotecommand.NewWebSocketExecutor(api.config, http.MethodGet, url.String())
	if err == nil {
		err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout, Stderr: stderr})
	}
	if err != nil {
		return fmt.Errorf("running %s in %s: %w", args[0], pod.Name, err)
	}
	return nil
}

// runningPod returns a running pod, preferably a ready one, or nil.
func runningPod(pods []corev1.Pod) *corev1.Pod {
	var found *corev1.Pod
	for _, p := range pods {
		ready := slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		if p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil && (found == nil || ready) {
			found = &p
		}
	}
	return found
}
