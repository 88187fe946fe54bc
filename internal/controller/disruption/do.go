package disruption

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/disruption/plan"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if _, err := regexp.Compile(pattern(cl)); err != nil {
		return kit.Plan{Err: kit.Terminal("spec.disruptionManagement.pgHealthyRegex", "%w", err)}
	}
	if !cl.Spec.DisruptionManagement.ManagePodBudgets {
		return planDisabled(cl, observed)
	}
	if len(observed.State.OSDs) == 0 {
		return kit.Plan{}
	}
	d := plan.Decide(observed.State)
	p := kit.Join(saveDrain(cl, observed, d), budgets(cl, observed, d), wait(observed, d))
	if d.Set != "" {
		p.Do = append(p.Do, cephosd.SetGroup("noout", d.Set))
	}
	if d.Clear != "" {
		p.Do = append(p.Do, cephosd.UnsetGroup("noout", d.Clear))
	}
	if d.Began != "" {
		p.Events = append(p.Events, kit.Event{Reason: "DrainBegan", Message: "OSDs of " + d.Began + " are being evicted; evictions in other failure domains are blocked until it is back and all PGs are clean"})
	}
	if d.Ended != "" {
		p.Events = append(p.Events, kit.Event{Reason: "DrainEnded", Message: "the drain of " + d.Ended + " is over"})
	}
	return p
}

// wait reports an ongoing drain and schedules polling for Ceph state, which cannot be watched.
func wait(observed Observed, d plan.Decision) kit.Plan {
	var p kit.Plan
	switch down := slices.ContainsFunc(observed.State.OSDs, func(o plan.OSD) bool { return o.Down }); {
	case d.Drain.Domain != "":
		p.Await(&kit.Wait{
			Reason: "Draining", Object: d.Drain.Domain, For: 15 * time.Second,
			Message: fmt.Sprintf("%s is being drained since %s; OSDs elsewhere may not be evicted: %s", d.Drain.Domain, d.Drain.Since.UTC().Format(time.RFC3339), d.Why),
		})
		if observed.Unreachable != "" {
			p.Wait.Message += " (" + observed.Unreachable + ")"
		}
	case down:
		p.Next = 30 * time.Second
	}
	return p
}

// planDisabled removes the PDBs, the drain state and any noout flag that the operator set.
func planDisabled(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	p := kit.Plan{}
	for _, name := range observed.Budgets {
		p.Delete = append(p.Delete, &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: cl.Namespace}})
	}
	drain := observed.State.Drain
	switch {
	case drain.NoOut && !observed.State.Reachable:
		p.Await(&kit.Wait{Reason: "MonsNotReady", Message: "the noout flag on " + drain.Domain + " must be cleared: " + observed.Unreachable, For: 15 * time.Second})
	case drain.NoOut && observed.State.NoOut[drain.Domain]:
		p.Do = append(p.Do, cephosd.UnsetGroup("noout", drain.Domain))
	case observed.HasStateMap:
		p.Delete = append(p.Delete, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: StateMap, Namespace: cl.Namespace}})
	}
	return p
}

// saveDrain persists the drain state for the next reconcile.
func saveDrain(cl *cephv1.CephCluster, observed Observed, d plan.Decision) kit.Plan {
	var p kit.Plan
	data := map[string]string{keyDomain: "", keySince: "", keyNoOut: "", keyRecovered: strings.Join(formatIDs(d.Recovered), ",")}
	if d.Drain.Domain != "" {
		data[keyDomain], data[keySince], data[keyNoOut] = d.Drain.Domain, d.Drain.Since.UTC().Format(time.RFC3339), strconv.FormatBool(d.Drain.NoOut)
	} else if !observed.HasStateMap && len(d.Recovered) == 0 {
		return p // nothing has ever been drained
	}
	p.Apply = append(p.Apply, &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Name: StateMap, Namespace: cl.Namespace, OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)}},
		Data:       data,
	})
	return p
}

// budgets plans the one PDB of the OSDs. A drain changes it in a single write, and it names only
// the exceptions, so a new OSD or one whose domain is unknown is always protected.
func budgets(cl *cephv1.CephCluster, observed Observed, d plan.Decision) kit.Plan {
	var p kit.Plan
	labels := map[string]string{"app": App, "rook_cluster": cl.Namespace}
	selector := &metav1.LabelSelector{MatchLabels: maps.Clone(labels)}
	if len(d.Evictable) > 0 {
		selector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: idLabel, Operator: metav1.LabelSelectorOpNotIn, Values: formatIDs(d.Evictable)}}
	}
	p.Apply = append(p.Apply, &policyv1.PodDisruptionBudget{
		TypeMeta:   metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		ObjectMeta: metav1.ObjectMeta{Name: App, Namespace: cl.Namespace, Labels: labels, OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)}},
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: ptr.To(intstr.FromInt(d.MaxUnavailable)), Selector: selector,
			// An unhealthy pod serves no data and need not block a drain.
			UnhealthyPodEvictionPolicy: ptr.To(policyv1.AlwaysAllow),
		},
	})
	for _, name := range observed.Budgets {
		if name != App { // a previous operator's PDB for one failure domain
			p.Delete = append(p.Delete, &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: cl.Namespace}})
		}
	}
	return p
}

func formatIDs(ids []int) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = strconv.Itoa(id)
	}
	return out
}

// Teardown implements kit.Controller. The PDBs and drain state are garbage-collected.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }
