package osd

import (
	"fmt"
	"runtime"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube/cached"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// message is an object that can be sent as protobuf.
type message interface {
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// The default memory limit must hold the Deployments and pods of 10,000 OSDs.
func TestCachedBytesPerOSD(t *testing.T) {
	const osds = 500
	const limit = 18 << 10 // bytes per OSD
	cluster := &podspec.Cluster{Name: "rook-ceph", Namespace: "rook-ceph", FSID: "6f1c0c0e-51a7-4b0e-9d35-0f6f3a1c2b4d"}
	transform := cached.Options().DefaultTransform
	var cache []any

	// add caches an object as an informer does: it is decoded from the wire, and then transformed.
	add := func(sent, received message) {
		sent.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "test"}})
		data, err := sent.Marshal()
		if err != nil || received.Unmarshal(data) != nil {
			t.Fatalf("cannot send %T: %v", sent, err)
		}
		kept, _ := transform(received)
		kept, _ = transform(kept) // as in an initial list
		cache = append(cache, kept)
	}
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}

	before := heap()
	for id := range osds {
		host := fmt.Sprint("node-", id%50)
		in := daemonInputs{cluster: cluster, osd: spec.OSD{Record: wire.OSD{ID: id, UUID: fmt.Sprintf("%036d", id)}, Host: host, Location: "root=default host=" + host}}
		d := in.deployment(nil)
		add(d, &appsv1.Deployment{})
		add(&corev1.Pod{ObjectMeta: d.Spec.Template.ObjectMeta, Spec: d.Spec.Template.Spec}, &corev1.Pod{})
	}

	each := (heap() - before) / osds
	runtime.KeepAlive(cache)
	t.Logf("%d bytes per OSD", each)
	if each > limit {
		t.Errorf("the cache keeps %d bytes per OSD, want at most %d", each, limit)
	}
}
