package why

import (
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// cluster explains the CephCluster of a namespace: its conditions and Ceph's health checks.
func (q *inquiry) cluster(namespace string) *Finding {
	return once(q, "cluster "+namespace, func() *Finding {
		cl := q.cephCluster(namespace)
		if cl == nil {
			return about("CephCluster").is(Unknown, "found none in namespace %s", namespace)
		}
		f := about(kit.Name(cl)).is(OK, "%s", cl.Status.Phase)
		if !q.unattended(f, cl) {
			f.needs(q.operator(namespace).unlessOK())
		}
		if downtime.Paused(cl) != nil {
			stopped := stoppedCluster(cl)
			if !downtime.Requested(cl) {
				stopped.needs(q.troubledDaemons(stopped, namespace)...)
			}
			return f.is(Problem, "unavailable").needs(stopped)
		}
		f.needs(q.lostNodes(cl)...)
		var health *Finding
		if s := cl.Status.CephStatus; s != nil && s.FSID != "" { // otherwise it has never had a quorum
			if health = q.health(namespace, cl.Spec.IsExternal()); q.ceph(namespace).noQuorum {
				return f.is(Problem, "unavailable").needs(health) // the conditions follow from that
			}
		}
		var summaries, blockers, others []*Finding
		for _, name := range slices.Sorted(maps.Keys(cl.Status.Components)) {
			c := cl.Status.Components[name]
			if c.Unfinished() && !awaitsCluster(c.Reason) && name != names.ComponentCephx { // that one is also a condition
				finding := about("component "+name).is(Problem, "%s: %s", c.Reason, c.Text())
				blockers = append(blockers, q.explainReport(finding, cl, name, c.Reason, c.Since.Time))
			}
		}
		for _, c := range kube.Conditions(cl) {
			if !names.IsProblem(c.Type, c.Status) || awaitsCluster(c.Reason) {
				continue
			}
			if c.Type == names.ConditionNodeLost && len(cl.Status.LostNodes) > 0 {
				continue // they are listed above
			}
			finding := about("condition "+c.Type).is(Problem, "%s: %s", c.Reason, c.Message)
			q.explainReport(finding, cl, c.Type, c.Reason, c.LastTransitionTime.Time)
			if c.Type == names.ConditionReady {
				f.State = Problem
			}
			if c.Type == names.ConditionReady || c.Type == names.ConditionDegraded {
				summaries = append(summaries, finding)
			} else {
				others = append(others, finding)
			}
		}
		f.needs(blockers...).needs(health).needs(others...)
		if len(summaries) > 0 && len(about("").needs(f.DependsOn...).roots(false)) == 0 {
			f.needs(summaries[0])
		}
		return f.problemsFirst()
	})
}

// explainReport adds the causes and the remedy to the finding of a component or condition.
func (q *inquiry) explainReport(f *Finding, cl *cephv1.CephCluster, name, reason string, since time.Time) *Finding {
	if reason == kit.ReasonInvalidSpec {
		return f.do("kubectl -n %s edit cephcluster %s", cl.Namespace, cl.Name)
	}
	q.conditionCauses(f, cl, name, reason)
	return f.do("the operator keeps trying, as it has since %s; if the message stays the same, remove the obstacle that it names",
		since.UTC().Format(time.RFC3339))
}

// stoppedCluster explains a cluster that is stopping, stopped or starting.
func stoppedCluster(cl *cephv1.CephCluster) *Finding {
	f := about("Ceph").is(Problem, "%s", downtime.Paused(cl).Message)
	if c := cephv1.FindCondition(cl.Status.Conditions, names.ConditionStopped); c != nil {
		f.is(Problem, "%s", c.Message)
	}
	if downtime.Requested(cl) {
		return f.do("%s", downtime.StartHint(cl))
	}
	return f.do("wait until the cluster has started")
}

func (q *inquiry) conditionCauses(f *Finding, cl *cephv1.CephCluster, condition, reason string) {
	switch namespace := cl.Namespace; {
	case reason == "NoOSDs":
		q.unusedDisks(f, namespace)
	case reason == "DaemonNotRecovered", reason == "MonAddressChanged", strings.HasPrefix(reason, "MonStore"): // the message says more than the pod
	case condition == names.ComponentMon:
		f.needs(q.down(namespace, "mon")...)
	case condition == names.ComponentMgr, condition == names.ConditionMgrUnschedulable:
		f.needs(q.down(namespace, "mgr")...)
	case reason == "OSDDestroyed", reason == "OSDPurged":
	case condition == names.ComponentOSD, condition == names.ConditionOSDsUp, condition == names.ComponentDisruption:
		f.needs(q.down(namespace, "osd")...)
	case condition == names.ComponentNodeDaemons:
		f.State = Warning
	case reason == "PodNotRunning":
		f.needs(q.troubledDaemons(f, namespace)...)
	}
}

// troubledDaemons explains the daemons' pods that do not run. Among many OSDs, Ceph knows which to look at.
func (q *inquiry) troubledDaemons(f *Finding, namespace string) []*Finding {
	const daemonType = "ceph_daemon_type"
	var pods corev1.PodList
	if q.list(f, &pods, client.InNamespace(namespace), client.HasLabels{daemonType}, client.Limit(maxListed)); pods.Continue == "" {
		return follow(unready(pods.Items), q.pod)
	}
	others, _ := labels.Parse(daemonType + "," + daemonType + "!=osd") // a constant
	return append(q.troubledPods(f, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: others}), q.down(namespace, "osd")...)
}

func (q *inquiry) unusedDisks(f *Finding, namespace string) {
	all, err := reports.StatusMaps(q.ctx, q.Client, namespace)
	if err != nil {
		f.needs(about("device reports").is(Unknown, "%v", err))
	}
	f.needs(follow(slices.Sorted(maps.Keys(all)), func(name string) *Finding {
		node := about("disks of " + reports.Node(all[name]))
		devices, err := reports.Devices(all[name])
		if err != nil {
			return node.is(Unknown, "%v", err)
		}
		reasons := []string{"none is used"}
		for _, d := range devices {
			if d.Use || d.Reason == wire.InUse {
				return nil
			}
			if d.Reason != wire.UnsupportedDeviceType && d.Reason != wire.NoDeviceNode {
				reasons = append(reasons, d.Path+": "+d.Message)
			}
		}
		return node.is(Problem, "%s", kit.FewOf(reasons, "; ")).do("attach a blank disk, or select one in spec.storage")
	})...)
}

// health explains Ceph's health checks.
func (q *inquiry) health(namespace string, external bool) *Finding {
	c := q.ceph(namespace)
	if c.failure != nil {
		return c.failure
	}
	f := about("Ceph").is(OK, "%s", c.status.Health.Status)
	var aesKeys *Finding
	for _, code := range slices.Sorted(maps.Keys(c.status.Health.Checks)) {
		check := c.status.Health.Checks[code]
		if check.Muted {
			continue
		}
		if diagnose.AESKeyCheck(code) && !external {
			aesKeys = about(diagnose.AESKeysCode).is(Warning, diagnose.AESKeys).do(diagnose.AESKeysRemedy)
			continue
		}
		finding := about(code).is(Warning, "%s", check.Summary.Message)
		if check.Severity == status.HealthErr || slices.Contains([]string{"PG_AVAILABILITY", "POOL_FULL", "MGR_DOWN"}, code) {
			finding.State = Problem
		}
		switch kind, _, _ := strings.Cut(code, "_"); {
		case code == "PG_AVAILABILITY", code == "PG_DEGRADED", kind == "OSD" && strings.HasSuffix(code, "_DOWN"):
			finding.needs(q.down(namespace, "osd")...)
		case strings.HasSuffix(code, "_DOWN"), code == "MDS_INSUFFICIENT_STANDBY", code == "MDS_UP_LESS_THAN_MAX":
			finding.needs(q.down(namespace, strings.ToLower(kind))...)
		case code == "POOL_FULL":
			finding.needs(q.pools(namespace, func(string, tags) bool { return true })...)
		case kind == "OSD" && strings.HasSuffix(code, "FULL"):
			finding.do(fullRemedy, namespace)
		case code == "POOL_NO_REDUNDANCY":
			finding.do("raise replicated.size of the pools, or mute the check in spec.healthCheck.muteHealthWarning")
		}
		if f.needs(finding); f.State != Problem {
			f.State = finding.State
		}
		anchor := strings.ReplaceAll(strings.ToLower(code), "_", "-")
		finding.do("kubectl castellan -n %s ceph health detail; see https://docs.ceph.com/en/latest/rados/operations/health-checks/#%s", namespace, anchor)
	}
	if aesKeys != nil && f.State == OK {
		f.State = Warning
	}
	return f.needs(aesKeys).problemsFirst()
}
