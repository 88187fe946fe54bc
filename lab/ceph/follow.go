package ceph

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// status holds the CephCluster fields that the lab watches.
type status struct {
	Status struct {
		Phase   string `json:"phase"`
		Message string `json:"message"`
		Mon     struct {
			InQuorum int `json:"inQuorum"`
		} `json:"mon"`
		OSD struct {
			Up int `json:"up"`
		} `json:"osd"`
		Ceph struct {
			Health  string `json:"health"`
			Details map[string]struct {
				Message string `json:"message"`
			} `json:"details"`
		} `json:"ceph"`
		BlockedBy []struct {
			Subject string `json:"subject"`
			Reason  string `json:"reason"`
			Message string `json:"message"`
		} `json:"blockedBy"`
	} `json:"status"`
}

// event is a CephCluster update, that of a pod or another object, or a watch error.
type event struct {
	at      time.Time
	cluster *status
	pod     *corev1.Pod
	object  *object
	err     error
}

// follow watches the CephCluster and its pods until the cluster is Ready and healthy. Polling
// would noticeably slow down startup on a small machine.
func (l *Lab) follow(up context.Context, t *timeline) error {
	ctx, cancel := context.WithCancel(up)
	defer cancel()
	api, err := l.client()
	if err != nil {
		return err
	}
	events := make(chan event)
	go api.forward(ctx, events, func(s status) event { return event{cluster: &s} }, schema.GroupVersionResource{Group: "ceph.rook.io", Version: "v1", Resource: "cephclusters"})
	go api.forward(ctx, events, func(p corev1.Pod) event { return event{pod: &p} }, corev1.SchemeGroupVersion.WithResource("pods"))
	for _, resource := range []schema.GroupVersionResource{
		{Group: "apps", Version: "v1", Resource: "deployments"}, {Group: "batch", Version: "v1", Resource: "jobs"}, {Version: "v1", Resource: "configmaps"},
	} {
		go api.forward(ctx, events, func(o object) event { return event{object: &o} }, resource)
	}
	lastMessage := noStatus
	report := time.NewTicker(15 * time.Second)
	defer report.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for the cluster: %w; last seen: %s", ctx.Err(), lastMessage)
		case <-report.C:
			first, _, _ := strings.Cut(lastMessage, "; ")
			l.logf("waiting: %s", first)
		case s := <-events:
			switch {
			case s.err != nil:
				return fmt.Errorf("following the cluster: %w; last seen: %s", s.err, lastMessage)
			case s.object != nil:
				t.object(s.object, s.at)
				continue
			case s.pod != nil:
				t.pod(s.pod, s.at)
				continue
			}
			l.stages(t, s)
			if s.cluster.Status.OSD.Up > 0 {
				// Start the shell early so that it is ready when all OSDs are up.
				l.openShell(up)
			}
			if s.cluster.Status.Phase == "Ready" && s.cluster.Status.Ceph.Health == "HEALTH_OK" {
				return nil
			}
			lastMessage = waiting(*s.cluster)
		}
	}
}

// stages records the milestones that the CephCluster has newly reached.
func (l *Lab) stages(t *timeline, s event) {
	reach := func(name string) {
		if t.reach(name, s.at) {
			l.logf("%s (%.1f s after the CephCluster was applied)", name, s.at.Sub(t.begun).Seconds())
		}
	}
	st := s.cluster.Status
	if st.Mon.InQuorum >= 3 {
		reach("3 mons in quorum")
	}
	if l.OSDs > 0 && st.OSD.Up >= l.OSDs {
		reach(fmt.Sprintf("%d OSDs up", l.OSDs))
	}
	if st.Phase == "Ready" {
		reach("phase Ready")
		if st.Ceph.Health == "HEALTH_OK" {
			reach(stageHealthy)
		}
	}
}

// forward sends the watch events of a resource to events until ctx is done.
func (c *clients) forward[T any](ctx context.Context, events chan<- event, as func(T) event, resource schema.GroupVersionResource) {
	send := func(s event) {
		s.at = time.Now()
		select {
		case events <- s:
		case <-ctx.Done():
		}
	}
	err := c.watchUntil(ctx, resource, func(o T) bool {
		send(as(o))
		return false
	})
	send(event{err: err})
}

const noStatus = "the operator has not reported on the CephCluster yet"

func waiting(s status) string {
	var parts []string
	for _, b := range s.Status.BlockedBy {
		parts = append(parts, b.Subject+" ("+b.Reason+"): "+b.Message)
	}
	for code, d := range s.Status.Ceph.Details {
		parts = append(parts, code+" ("+d.Message+")")
	}
	if len(parts) == 0 {
		return cmp.Or(strings.TrimSpace(s.Status.Phase+" "+s.Status.Message), noStatus)
	}
	return strings.Join(parts, "; ")
}
