package testlab

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
)

// EnvMessages names the environment variable with the file to which tests add the conditions that they see.
const EnvMessages = "CASTELLAN_LAB_MESSAGES"

// ownVersions has the version of each API group that the operator reconciles.
var ownVersions = map[string]string{"ceph.rook.io": "v1", "csi.ceph.io": "v1", "objectbucket.io": "v1alpha1"}

// varying matches the words that tell one occurrence of a message from another: numbers, times and generated names.
var varying = regexp.MustCompile(`[^\s(]*\d[^\s,;)]*`)

// messageLog appends one example of each message to a file: test, kind, condition, reason and message, separated by tabs.
type messageLog struct {
	t    testing.TB
	file *os.File
	mu   sync.Mutex
	seen map[string]bool
}

// recordMessages watches the conditions of the operator's kinds until the test ends, if EnvMessages is set.
func recordMessages(t testing.TB, config *rest.Config) {
	t.Helper()
	path := os.Getenv(EnvMessages)
	if path == "" {
		return
	}
	m, err := openMessageLog(t, path)
	if err != nil {
		t.Fatalf("%s: %v", EnvMessages, err)
	}
	// The context of the test ends before its cleanups, which delete things.
	ctx, cancel := context.WithCancel(context.Background())
	var watches sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		watches.Wait()
		if err := m.file.Close(); err != nil {
			t.Errorf("%s: %v", EnvMessages, err)
		}
	})
	objects, watched := dynamic.NewForConfigOrDie(config), map[string]bool{}
	crds := metadata.NewForConfigOrDie(config).Resource(schema.GroupVersionResource{
		Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions",
	})
	watches.Go(func() {
		keepWatching(ctx, crds.Watch, func(crd *metav1.PartialObjectMetadata) {
			resource, group, _ := strings.Cut(crd.Name, ".")
			if version := ownVersions[group]; version != "" && !watched[crd.Name] {
				watched[crd.Name] = true
				kind := objects.Resource(schema.GroupVersionResource{Group: group, Version: version, Resource: resource})
				watches.Go(func() { keepWatching(ctx, kind.Watch, m.add) })
			}
		})
	})
}

// keepWatching passes on every object and every change until ctx is done. It outlasts restarts of the API server.
func keepWatching[T runtime.Object](ctx context.Context, start func(context.Context, metav1.ListOptions) (watch.Interface, error), see func(T)) {
	for ctx.Err() == nil {
		if w, err := start(ctx, metav1.ListOptions{}); err == nil {
			for e := range w.ResultChan() {
				if obj, ok := e.Object.(T); ok {
					see(obj)
				}
			}
			w.Stop()
		}
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Second):
		}
	}
}

func openMessageLog(t testing.TB, path string) (*messageLog, error) {
	earlier, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	m := &messageLog{t: t, seen: map[string]bool{}}
	for line := range strings.SplitSeq(string(earlier), "\n") {
		_, condition, _ := strings.Cut(line, "\t")
		m.isNew(condition)
	}
	m.file, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	return m, err
}

func (m *messageLog) isNew(condition string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := varying.ReplaceAllString(condition, "#")
	seen := m.seen[key]
	m.seen[key] = true
	return !seen
}

// Reports returns the conditions of an object, and the components of a CephCluster in the same form.
func Reports(obj *unstructured.Unstructured) []map[string]any {
	var all []map[string]any
	conditions, _, _ := unstructured.NestedSlice(obj.Object, "status", "conditions")
	for _, item := range conditions {
		if c, ok := item.(map[string]any); ok {
			all = append(all, c)
		}
	}
	components, _, _ := unstructured.NestedMap(obj.Object, "status", "components")
	for name, item := range components {
		c, ok := item.(map[string]any)
		if !ok {
			continue
		}
		c["type"] = name
		c["status"] = "False"
		if c["state"] == "Ready" {
			c["status"] = "True"
			c["reason"] = "ReconcileSucceeded"
		}
		if hint, ok := c["hint"].(string); ok {
			c["message"] = fmt.Sprintf("%v (%s)", c["message"], hint)
		}
		all = append(all, c)
	}
	return all
}

func (m *messageLog) add(obj *unstructured.Unstructured) {
	for _, c := range Reports(obj) {
		message, _ := c["message"].(string)
		condition := fmt.Sprintf("%s\t%v=%v\t%v\t%s", obj.GetKind(), c["type"], c["status"], c["reason"], strings.Join(strings.Fields(message), " "))
		if !m.isNew(condition) {
			continue
		}
		if _, err := fmt.Fprintf(m.file, "%s\t%s\n", m.t.Name(), condition); err != nil {
			m.t.Errorf("%s: %v", EnvMessages, err)
		}
	}
}
