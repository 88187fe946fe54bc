package csi

import (
	"context"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
)

func TestRooksPodsGetAShortGracePeriod(t *testing.T) {
	running := func(name string) []corev1.Pod { return []corev1.Pod{{ObjectMeta: named(name)}} }
	deleted := func(grace int64) []corev1.Pod {
		pods := running("old")
		pods[0].DeletionTimestamp = &metav1.Time{}
		pods[0].DeletionGracePeriodSeconds = &grace
		return pods
	}
	controller := &appsv1.Deployment{ObjectMeta: named("controller")}
	node := &appsv1.DaemonSet{ObjectMeta: named("node")}
	stop := func(name string) kit.Action { return stopPod{&running(name)[0]} }

	for name, c := range map[string]struct {
		takeover former.Takeover
		want     []kit.Action
	}{
		"before the garbage collector, and without replacements": {
			former.Takeover{Objects: []kit.Object{controller, node}, NodePods: running("n"), ControllerPods: running("c")},
			[]kit.Action{kit.Delete{Object: controller}, stop("c"), stop("n"), kit.Delete{Object: node}},
		},
		"after the garbage collector": {former.Takeover{ControllerPods: deleted(30)}, []kit.Action{stop("old")}},
		"only once":                   {former.Takeover{NodePods: deleted(takeoverGrace)}, nil},
		"not while blocked": {
			former.Takeover{Blockers: []former.Blocker{{Object: node}}, Objects: []kit.Object{node}, NodePods: running("n")}, nil,
		},
	} {
		c.takeover.Imported = true
		got, wait := driverState{takeover: &c.takeover}.planTakeover()
		if fmt.Sprint(got) != fmt.Sprint(c.want) || wait == nil {
			t.Errorf("%s: the actions are %v and the wait is %v, want %v and a wait", name, got, wait, c.want)
		}
	}

	api := &lastDeletion{}
	if err := (&driverController{client: api}).Do(t.Context(), nil, stop("old")); err != nil {
		t.Fatal(err)
	}
	if grace := api.options.GracePeriodSeconds; grace == nil || *grace != takeoverGrace {
		t.Errorf("the pod is deleted with %+v, want a grace period of %d s", api.options, takeoverGrace)
	}
}

// lastDeletion records the options of a deletion.
type lastDeletion struct {
	client.Client
	options client.DeleteOptions
}

func (c *lastDeletion) Delete(_ context.Context, _ client.Object, opts ...client.DeleteOption) error {
	c.options.ApplyOptions(opts)
	return nil
}
