// Package health implements "kubectl castellan health", a fixed list of checks of one cluster. The JSON
// output has the fields of the same command in Rook's plugin.
package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// The results of a check. Error means that it could not be made.
const (
	OK       = "ok"
	Warning  = "warning"
	Critical = "critical"
	Error    = "error"
)

const (
	// minNodes is the number of nodes that lets three replicas, or a quorum, survive the loss of one.
	minNodes = 3
	// Shares of the raw capacity. The second is Ceph's default nearfull ratio.
	capacityWarning, capacityCritical = 0.75, 0.85
	// jumboMTU is an MTU of 9000 less the overhead of OpenShift's overlay network.
	jumboMTU = 8900
	// maxDetails limits the details of a check unless the output is verbose.
	maxDetails = 10
)

// Report is the output of the command.
type Report struct {
	Namespace string    `json:"namespace"`
	Timestamp time.Time `json:"timestamp"`
	Checks    []Check   `json:"checks"`
	// Summary counts the checks by result, and all of them as "total".
	Summary map[string]int `json:"summary"`
	// Verbose makes Render also list what was checked.
	Verbose bool `json:"-"`
}

// Check is one result. Details are what is wrong, and Items what was looked at.
type Check struct {
	Name     string   `json:"name"`
	Category string   `json:"category"`
	Status   string   `json:"status"`
	Message  string   `json:"message"`
	Details  []string `json:"details,omitempty"`
	Items    []string `json:"items,omitempty"`
}

func result(critical, warning bool, format string, args ...any) Check {
	c := Check{Status: OK, Message: fmt.Sprintf(format, args...)}
	if critical {
		c.Status = Critical
	} else if warning {
		c.Status = Warning
	}
	return c
}

func (c Check) with(details, items []string) Check {
	c.Details, c.Items = details, items
	return c
}

// add records a check, or the failure to read its input.
func (r *Report) add(category, name string, err error, c Check) {
	if err != nil {
		c = Check{Status: Error, Message: err.Error()}
	}
	c.Category, c.Name = category, name
	r.Checks = append(r.Checks, c)
	r.Summary[c.Status]++
	r.Summary["total"]++
}

// Run checks a cluster. It only reads.
func Run(ctx context.Context, p *plugin.Plugin, cl *cephv1.CephCluster) Report {
	var (
		pods                       corev1.PodList
		nodes                      corev1.NodeList
		s                          status.Status
		podsErr, nodesErr, cephErr error
		reads                      sync.WaitGroup
	)
	reads.Go(func() { podsErr = p.Client.List(ctx, &pods, client.InNamespace(cl.Namespace)) })
	reads.Go(func() { nodesErr = p.Client.List(ctx, &nodes) })
	operator, cephErr := p.Connect(ctx, cl.Namespace)
	if cephErr == nil {
		s, cephErr = status.New(ceph.WithTimeout(operator.Ceph(cl.Namespace), remote.QuorumTimeout)).Status(ctx)
		operator.Close()
	}
	reads.Wait()

	r := Report{Namespace: cl.Namespace, Timestamp: p.Now().UTC(), Summary: map[string]int{OK: 0, Warning: 0, Critical: 0, Error: 0}}
	if ceph.Unreachable(cephErr) {
		r.add("Ceph", "Mon quorum", nil, result(true, false, "the mons do not answer: %v", cephErr))
	} else {
		in, all := len(s.QuorumNames), s.Monmap.NumMons
		r.add("Ceph", "Mon quorum", cephErr, result(false, in < all, "%d of %d mons in quorum", in, all).with(nil, s.QuorumNames))
	}
	if cephErr != nil {
		cephErr = errNotChecked
	}
	r.add("Ceph", "Health", cephErr, healthCodes(s.Health))
	mgr := activeMgr(cl, s)
	r.add("Ceph", "Mgr", cephErr, mgr)
	r.add("Ceph", "OSDs", cephErr, osdCounts(s))
	if cephErr == nil && mgr.Status != OK {
		cephErr = errNotChecked // the statistics are stale
	}
	r.add("Ceph", "Placement groups", cephErr, placementGroups(s))
	r.add("Ceph", "Capacity", cephErr, capacity(s))
	r.add("Kubernetes", "CephCluster", nil, reconciled(cl))
	if !cl.Spec.External.Enable {
		r.add("Kubernetes", "Mon placement", podsErr, spread(pods.Items, names.Mon.App()))
		r.add("Kubernetes", "OSD placement", podsErr, spread(pods.Items, names.OSD.App()))
	}
	r.add("Kubernetes", "Pods", podsErr, podsReady(pods.Items))
	r.add("Kubernetes", "Nodes", cmp.Or(nodesErr, podsErr), nodesReady(nodes.Items, pods.Items))
	if len(cl.Status.LostNodes) > 0 {
		r.add("Kubernetes", "Lost nodes", nil, lostNodes(cl.Status.LostNodes))
	}

	network := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "config.openshift.io/v1", "kind": "Network"}}
	if err := p.Client.Get(ctx, client.ObjectKey{Name: "cluster"}, network); !meta.IsNoMatchError(err) && !apierrors.IsNotFound(err) {
		mtu, _, _ := unstructured.NestedInt64(network.Object, "status", "clusterNetworkMTU")
		r.add("Kubernetes", "Network MTU", err, result(false, mtu < jumboMTU, "%d; at least %d is recommended", mtu, jumboMTU))
	}
	return r
}

var errNotChecked = errors.New("not checked; see above")

func healthCodes(h status.Health) Check {
	c := result(h.Status == status.HealthErr, h.Status != status.HealthOK, "%s", h.Status)
	for _, code := range slices.Sorted(maps.Keys(h.Checks)) {
		if line := code + ": " + h.Checks[code].Summary.Message; h.Checks[code].Muted {
			c.Items = append(c.Items, line+" (muted)")
		} else {
			c.Details = append(c.Details, line)
		}
	}
	return c
}

func activeMgr(cl *cephv1.CephCluster, s status.Status) Check {
	if !s.MgrMap.Available {
		return result(true, false, "0 active, %d standby", s.MgrMap.NumStandbys)
	}
	if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionMgrUnresponsive); c != nil {
		return result(true, false, "%s", c.Message)
	}
	return result(false, false, "1 active, %d standby", s.MgrMap.NumStandbys)
}

func osdCounts(s status.Status) Check {
	m := s.OSDMap
	return result(m.NumUp == 0, min(m.NumUp, m.NumIn) < m.NumOSDs, "%d up, %d in, of %d", m.NumUp, m.NumIn, m.NumOSDs)
}

func capacity(s status.Status) Check {
	used := float64(s.PGMap.BytesUsed) / float64(max(s.PGMap.BytesTotal, 1))
	return result(used >= capacityCritical, used >= capacityWarning, "%.0f%% of %s used", 100*used, plugin.Size(uint64(s.PGMap.BytesTotal)))
}

func placementGroups(s status.Status) Check {
	// Peering takes a moment, unless Ceph reports that it is stuck or OSDs are missing.
	_, stuck := s.Health.Checks["PG_AVAILABILITY"]
	m, stuck := s.PGMap, stuck || s.OSDMap.NumUp < s.OSDMap.NumIn
	critical := []string{"down", "incomplete", "stale", "peered", "inconsistent", "recovery_unfound", "backfill_unfound"}
	blocked, _ := m.Except(func(state string) bool {
		has := func(part string) bool { return pg.HasState(state, part) }
		return (!stuck || has("active")) && !slices.ContainsFunc(critical, has)
	})
	unclean, clean := m.Except(pg.Clean)
	if clean {
		return result(blocked != "", false, "%s", cmp.Or(blocked, fmt.Sprintf("all %d active and clean", m.NumPGs)))
	}
	return result(blocked != "", true, "of %d: %s", m.NumPGs, cmp.Or(unclean, "some are not reported yet"))
}

func reconciled(cl *cephv1.CephCluster) Check {
	var problems []string
	for _, c := range kube.Conditions(cl) {
		if (c.Type == names.ConditionReady || c.Type == names.ConditionDegraded) && names.IsProblem(c.Type, c.Status) {
			problems = append(problems, c.Reason+": "+c.Message)
		}
	}
	return result(false, len(problems) > 0 || cl.Status.Phase == "", "%s", cmp.Or(cl.Status.Phase, "not reconciled")).with(slices.Compact(problems), nil)
}

func spread(pods []corev1.Pod, app string) Check {
	nodes, items := sets.New[string](), []string{}
	for i := range pods {
		if p := &pods[i]; p.Labels["app"] == app && plugin.PodReady(p) {
			nodes, items = nodes.Insert(p.Spec.NodeName), append(items, p.Name+" on "+p.Spec.NodeName)
		}
	}
	c := result(len(nodes) == 0, len(nodes) < minNodes, "%d ready on %d node(s)", len(items), len(nodes)).with(nil, items)
	if c.Status != OK {
		c.Message += fmt.Sprintf("; %d nodes are needed to tolerate a failure", minNodes)
	}
	return c
}

func podsReady(pods []corev1.Pod) Check {
	var problems []string
	for i := range pods {
		if p := &pods[i]; plugin.PodTroubled(p) {
			problems = append(problems, cmp.Or(diagnose.Pod(p), "pod "+p.Name+" is not ready"))
		}
	}
	return result(false, len(problems) > 0, "%d of %d ready or completed", len(pods)-len(problems), len(pods)).with(problems, nil)
}

// lostNodes is critical unless all of them are fenced, because the others can neither use nor release their volumes.
func lostNodes(nodes []cephv1.LostNode) Check {
	var problems []string
	for i := range nodes {
		problems = append(problems, plugin.DescribeLostNode(&nodes[i]))
	}
	critical := slices.ContainsFunc(nodes, func(n cephv1.LostNode) bool { return n.State != cephv1.NodeFenced })
	return result(critical, true, "%d lost, fenced or blocklisted", len(nodes)).with(problems, nil)
}

// nodesReady is critical only if a node with Ceph daemons is not ready.
func nodesReady(nodes []corev1.Node, pods []corev1.Pod) Check {
	hosts := sets.New[string]()
	for i := range pods {
		if p := &pods[i]; p.Labels["ceph_daemon_type"] != "" {
			hosts.Insert(cmp.Or(p.Spec.NodeName, p.Spec.NodeSelector[corev1.LabelHostname]))
		}
	}
	var problems []string
	critical := false
	for i := range nodes {
		if n := &nodes[i]; !kube.NodeReady(n) {
			problems, critical = append(problems, n.Name+" is not ready"), critical || hosts.HasAny(n.Name, cmp.Or(n.Labels[corev1.LabelHostname], n.Name))
		} else if pressure := plugin.NodePressure(n); pressure != "" {
			problems = append(problems, n.Name+" has "+pressure)
		}
	}
	return result(critical, len(problems) > 0, "%d of %d ready and without pressure", len(nodes)-len(problems), len(nodes)).with(problems, nil)
}

// Err returns the exit code 2 if a check is critical or could not be made.
func (r Report) Err() error {
	if r.Summary[Critical]+r.Summary[Error] > 0 {
		return plugin.ExitCode(2)
	}
	return nil
}

// Render writes the checks by category, and a summary.
func (r Report) Render(out io.Writer) error {
	var b strings.Builder
	for i, c := range r.Checks {
		if i == 0 || c.Category != r.Checks[i-1].Category {
			fmt.Fprintln(&b, c.Category)
		}
		fmt.Fprintf(&b, "  %-9s %-17s %s\n", c.Status, c.Name, plugin.OneLine(c.Message))
		lines := c.Details
		if r.Verbose {
			lines = slices.Concat(lines, c.Items)
		} else if more := len(lines) - maxDetails; more > 0 {
			lines = append(lines[:maxDetails:maxDetails], fmt.Sprintf("%d more with --verbose", more))
		}
		for _, line := range lines {
			fmt.Fprintf(&b, "%30s%s\n", "", plugin.OneLine(line))
		}
	}
	fmt.Fprintf(&b, "\n%d checks: %d ok, %d warning, %d critical, %d error\n",
		len(r.Checks), r.Summary[OK], r.Summary[Warning], r.Summary[Critical], r.Summary[Error])
	if r.Summary[OK] < len(r.Checks) {
		fmt.Fprintf(&b, "For the causes: kubectl castellan -n %s why cluster\n", r.Namespace)
	}
	_, err := io.WriteString(out, b.String())
	return err
}
