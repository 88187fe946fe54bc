package operator_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// crowded is a client whose lists of OSD Deployments and pods begin with 10,000 made-up OSDs. It counts the objects that it returns.
type crowded struct {
	client.Client
	returned int
}

func (c *crowded) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := c.Client.List(ctx, list, opts...); err != nil {
		return err
	}
	stored, err := meta.ExtractList(list)
	if err != nil {
		return err
	}

	var items []runtime.Object
	opt := (&client.ListOptions{}).ApplyOptions(opts)
	for id := 100; id < 10100 && opt.LabelSelector != nil; id++ {
		m := metav1.ObjectMeta{Name: fmt.Sprint("rook-ceph-osd-", id), Labels: map[string]string{"app": "rook-ceph-osd", "ceph_daemon_type": "osd"}}
		if !opt.LabelSelector.Matches(labels.Set(m.Labels)) {
			break
		}
		switch list.(type) {
		case *appsv1.DeploymentList:
			items = append(items, &appsv1.Deployment{ObjectMeta: m})
		case *corev1.PodList:
			items = append(items, &corev1.Pod{ObjectMeta: m, Status: corev1.PodStatus{Phase: corev1.PodSucceeded}})
		}
	}

	items = append(items, stored...)
	if opt.Limit > 0 && len(items) > int(opt.Limit) {
		items = items[:opt.Limit]
		list.SetContinue("more")
	}
	c.returned += len(items)
	return meta.SetList(list, items)
}

// Among 10,000 OSDs, why must find the one that is down without listing them all.
func TestWhyReadsFewOfManyOSDs(t *testing.T) {
	const maxObjects = 1100
	w := newWorld(t)
	w.sim.Break("osd.1", true)
	w.react()
	cl := w.cluster()
	cl.Status.Conditions = []cephv1.Condition{{Type: "Degraded", Status: corev1.ConditionTrue, Reason: "PodNotRunning"}}
	w.must(w.client.Status().Update(t.Context(), cl))

	for _, subject := range []string{"cluster", "pool/vms"} {
		c := &crowded{Client: w.client}
		w.plugin.Client = c
		answer, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, subject)
		w.must(err)
		var text strings.Builder
		w.must(answer.Render(&text))
		if !strings.Contains(text.String(), "Cause: osd.1 on node ") || c.returned > maxObjects {
			t.Errorf("why %s lists %d objects, want at most %d, and osd.1 as the cause:\n%s", subject, c.returned, maxObjects, &text)
		}
	}
}
