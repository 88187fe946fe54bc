package why

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/duration"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// Many faults come and go, so a look at the present moment would often miss them.
const (
	// recentPast is how long a restart, a flap or slow requests remain a warning. Findings call it "last hour".
	recentPast = time.Hour
	// flapInterval is how long a flap remains a problem. Behind a firewall, an OSD is marked down about every 30 s.
	flapInterval = 2 * time.Minute
	// maxRecentOSDs limits the OSDs whose pods are read. A rollout restarts thousands within an hour.
	maxRecentOSDs = 100
)

func (q *inquiry) ago(t time.Time) string {
	return duration.HumanDuration(max(q.Now().Sub(t), 0)) + " ago"
}

// livePods lists the pods that match a label selector and are not being deleted. A selector with an invalid name matches
// none.
func (q *inquiry) livePods(namespace, selector string) podList {
	return q.memoized("pods "+namespace+" "+selector, func() (found podList) {
		parsed, err := labels.Parse(selector)
		if err != nil {
			return found
		}

		found = q.listPods(client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: parsed}, client.Limit(maxListed))
		found.items = filter(found.items, func(pod *corev1.Pod) bool { return pod.DeletionTimestamp == nil })
		return found
	})
}

func (q *inquiry) daemonPods(namespace, kind string, ids ...string) podList {
	if len(ids) == 0 {
		return podList{}
	}
	return q.livePods(namespace, "app=rook-ceph-"+kind+",ceph_daemon_id in ("+strings.Join(ids, ",")+")")
}

// daemonPod returns the pod of a daemon, or nil if there is none or it is unreadable.
func (q *inquiry) daemonPod(namespace, kind, id string) *corev1.Pod {
	if pods := q.daemonPods(namespace, kind, id).items; len(pods) > 0 {
		return pods[0]
	}
	return nil
}

// podTitle names a pod by what the user can act on, such as "osd.1 on node node2".
func podTitle(pod *corev1.Pod) string {
	title := "Pod " + pod.Namespace + "/" + pod.Name
	kind := pod.Labels["ceph_daemon_type"]
	id := pod.Labels["ceph_daemon_id"]
	if kind != "" && id != "" {
		title = kind + "." + id
	}

	if node := nodeOf(pod); node != "" {
		title += " on node " + node
	}
	return title
}

// nodeOf returns the node on which a pod runs or has to run, or "".
func nodeOf(pod *corev1.Pod) string {
	return cmp.Or(pod.Spec.NodeName, pod.Spec.NodeSelector[corev1.LabelHostname])
}

// mainContainer returns the status of a pod's first container, which is empty before the kubelet has reported it.
func mainContainer(pod *corev1.Pod) corev1.ContainerStatus {
	for _, s := range pod.Status.ContainerStatuses {
		if len(pod.Spec.Containers) > 0 && s.Name == pod.Spec.Containers[0].Name {
			return s
		}
	}
	return corev1.ContainerStatus{}
}

// recentIncidents explains the restarts and flaps that the pods in lists have had lately. okMessage is the message if there were
// none.
func (q *inquiry) recentIncidents(okMessage string, lists ...podList) *Finding {
	f := newFinding("last hour")
	var found []*Finding
	for _, list := range lists {
		for _, pod := range list.itemsFor(f) {
			// A flapping OSD restarts too, as a consequence.
			found = append(found, cmp.Or(q.flapping(pod), q.restarted(pod)))
		}
	}

	worstFirst := newFinding("").needs(found...).problemsFirst().DependsOn
	if len(worstFirst) == 0 && len(f.DependsOn) == 0 {
		return f.is(OK, "%s", okMessage)
	}
	return f.needs(explainFew(worstFirst, itself)...)
}

// clusterIncidents explains the recent restarts and flaps of all daemons. Ceph must have answered.
func (q *inquiry) clusterIncidents(namespace string) *Finding {
	others := q.livePods(namespace, "ceph_daemon_type,ceph_daemon_type!=osd")
	f := q.recentIncidents("no daemon has crashed or flapped", others, q.recentOSDPods(namespace))
	return f.needs(failedRead("slow requests", q.ceph(namespace).logError))
}

// restarted explains a ready pod whose container has ended lately, or returns nil.
func (q *inquiry) restarted(pod *corev1.Pod) *Finding {
	diagnosis, at := diagnose.LastRestart(pod)
	if !plugin.PodReady(pod) || diagnosis.Problem == "" || q.Now().Sub(at) > recentPast {
		return nil
	}

	f := newFinding(podTitle(pod))
	f.State = Warning
	f.Message = "runs again, but " + q.ago(at) + " it " + diagnosis.Problem
	return f.suggest(ifItReturns(diagnosis.Remedy))
}

// ifItReturns words a remedy, which may be empty, for a fault that is over.
func ifItReturns(remedy advice.Remedy) advice.Remedy {
	if len(remedy) == 0 {
		return nil
	}

	remedy = slices.Clone(remedy)
	remedy[0].Text = strings.TrimSuffix("if it happens again, "+remedy[0].Text, ", ")
	return remedy
}

// recentOSDPods returns the pods of the OSDs that were marked down lately. Every restart of an OSD does that.
func (q *inquiry) recentOSDPods(namespace string) podList {
	// Every pool asks for this, and a large cluster has thousands of histories.
	return q.memoized("recent OSD pods "+namespace, func() podList {
		recent := slices.DeleteFunc(slices.Clone(q.ceph(namespace).osdMap.Histories), func(h osd.History) bool {
			return q.Now().Sub(h.MarkedDown()) > recentPast
		})

		// Only maxRecentOSDs are read, so those that are most likely to flap come first.
		slices.SortFunc(recent, func(a, b osd.History) int {
			return cmp.Or(cmp.Compare(b.LaggyProbability, a.LaggyProbability), b.MarkedDown().Compare(a.MarkedDown()))
		})

		var ids []string
		for _, h := range recent[:min(len(recent), maxRecentOSDs)] {
			ids = append(ids, strconv.Itoa(h.ID))
		}
		return q.daemonPods(namespace, "osd", ids...)
	})
}

// flappingOSDs returns the IDs of the OSDs that are flapping now.
func (q *inquiry) flappingOSDs(namespace string) (ids []string) {
	for _, pod := range q.recentOSDPods(namespace).items {
		if q.flappingNow(pod) != nil {
			ids = append(ids, pod.Labels["ceph_daemon_id"])
		}
	}
	return ids
}

// flappingNow is like flapping, but returns nil for an OSD that has calmed down.
func (q *inquiry) flappingNow(pod *corev1.Pod) *Finding {
	if f := q.flapping(pod); f != nil && f.State == Problem {
		return f
	}
	return nil
}

// flapping explains the pod of an OSD that Ceph has marked down lately although the OSD ran. It returns nil for other pods.
func (q *inquiry) flapping(pod *corev1.Pod) *Finding {
	id, err := strconv.Atoi(pod.Labels["ceph_daemon_id"])
	if err != nil || pod.Labels["app"] != "rook-ceph-osd" {
		return nil
	}
	history := q.ceph(pod.Namespace).osdMap.History(id)
	markedDown := history.MarkedDown()
	age := q.Now().Sub(markedDown)
	if age > recentPast || !history.Laggy() {
		return nil
	}

	// A normal restart also marks an OSD down, so it flaps only if it was running by then. The margin is needed because Ceph
	// may notice the end of one process only after the next has started, and the clocks differ a little.
	const margin = 10 * time.Second
	container := mainContainer(pod)
	running := container.State.Running
	keptRunning := running != nil && markedDown.Sub(running.StartedAt.Time) > margin

	// An OSD exits without an error once it has been marked down six times within ten minutes.
	end := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
	gaveUp := end != nil && end.ExitCode == 0 && end.FinishedAt.Sub(markedDown).Abs() < time.Minute
	if !keptRunning && !gaveUp {
		return nil
	}

	f := newFinding(podTitle(pod))
	remedy := networkRemedy(nodeOf(pod), health.OSDPorts)
	if age > flapInterval && running != nil {
		return f.is(Warning, "was marked down %s while it ran, and not since", q.ago(markedDown)).suggest(ifItReturns(remedy))
	}
	return f.is(Problem, "is flapping: its peers did not reach it, so it was marked down %s while it ran", q.ago(markedDown)).suggest(remedy)
}

// networkRemedy is for a daemon that runs on a node, and that the other daemons do not reach.
func networkRemedy(node string, ports advice.Text) advice.Remedy {
	return advice.Do("check the network of node %s: %s must be open to all nodes, with the same MTU; if they are, the node or its disk is stalling", node, ports)
}

var slowRequestsLogged = regexp.MustCompile(`^Health check (?:failed|update): (.*) \(SLOW_OPS\)$`)

// pastSlowRequests returns the latest SLOW_OPS of the last hour, unless that check is still raised.
func (q *inquiry) pastSlowRequests(ctx context.Context, c ceph.Commander, s status.Status) ([]health.Check, error) {
	if hasCheck(s, "SLOW_OPS") {
		return nil, nil
	}
	entries, err := status.New(c).Warnings(ctx)
	if err != nil {
		return nil, err
	}

	for _, entry := range slices.Backward(entries) {
		match := slowRequestsLogged.FindStringSubmatch(entry.Message)
		if match != nil && q.Now().Sub(entry.Time()) <= recentPast {
			check := health.Reported("SLOW_OPS", status.HealthWarn, "none now, but "+q.ago(entry.Time())+": "+match[1])
			check.Cleared = true
			return []health.Check{check}, nil
		}
	}
	return nil, nil
}
