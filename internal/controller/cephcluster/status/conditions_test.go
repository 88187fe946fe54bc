package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// report sets a component or, if the name is not that of one, a condition. It stores their problem as kit does.
func report(cl *cephv1.CephCluster, name string, result cephv1.ComponentStatus, remedy ...cephv1.Step) {
	problem := cephv1.Problem{Type: name, Reason: result.Reason, Severity: cephv1.Severity(result.State), Message: result.Message, Remedy: remedy}
	cl.Status.Problems = append(cl.Status.Problems, problem)

	if slices.Contains(names.Components(), name) {
		cl.Status.Components[name] = result
		return
	}
	cl.Status.Conditions = append(cl.Status.Conditions, cephv1.Condition{
		Type: cephv1.ConditionType(name), Status: "False", Reason: cephv1.ConditionReason(result.Reason), Message: problem.String(),
	})
}

// failingPods returns a pod's problem for each message.
func failingPods(messages ...string) (problems []cephv1.Problem) {
	for _, message := range messages {
		problems = append(problems, cephv1.Problem{Reason: "PodNotRunning", Severity: cephv1.Blocked, Message: message})
	}
	return problems
}

// plannedCondition returns the condition of a type that a reconcile sets.
func plannedCondition(cl *cephv1.CephCluster, observed Observed, conditionType string) kit.Condition {
	conditions := (&Controller{}).Plan(cl, observed).Conditions
	return conditions[slices.IndexFunc(conditions, func(c kit.Condition) bool { return c.Type == conditionType })]
}

// Each case changes a ready cluster. want lists the planned conditions, followed by the reason of Degraded. A condition
// with nothing after "=" is removed.
func TestSummaryConditions(t *testing.T) {
	// unready reports a component or condition with the message "why". The reason "Blocked" also makes it blocked.
	unready := func(name, reason string, unchangedFor time.Duration) func(*cephv1.CephCluster, *Observed) {
		return func(cl *cephv1.CephCluster, o *Observed) {
			c := waiting(reason, "why")
			c.Updated = metav1.NewTime(o.Now.Add(-unchangedFor))
			if reason == "Blocked" {
				c.State = cephv1.ComponentBlocked
			}
			report(cl, name, c)
		}
	}
	for name, c := range map[string]struct {
		change func(*cephv1.CephCluster, *Observed)
		want   string
	}{
		"healthy": {
			change: func(*cephv1.CephCluster, *Observed) {},
			want:   "Ready=True Progressing=False Degraded=False NoProblems",
		},
		"waiting": {
			change: unready("mon", "AnyReason", time.Minute),
			want:   "Ready=False Progressing=True Degraded=False NoProblems",
		},
		"stalled": {
			change: unready("mon", "AnyReason", time.Hour),
			want:   "Ready=False Progressing=False Degraded=True Stalled",
		},
		"blocked": {
			change: unready("mon", "Blocked", 0),
			want:   "Ready=False Progressing=False Degraded=True Blocked",
		},
		"optional component starts": {
			change: unready("nodeDaemons", "AnyReason", 0),
			want:   "Ready=True Progressing=True Degraded=False NoProblems",
		},
		"optional component fails": {
			change: unready("nodeDaemons", "Blocked", 0),
			want:   "Ready=True Progressing=False Degraded=True Blocked",
		},
		"optional component refuses": {
			change: unready("encryption", "InvalidSpec", 0),
			want:   "Ready=False Progressing=False Degraded=True InvalidSpec",
		},
		"scan for a new spec": {
			change: unready("provisioning", "PreparingDisks", 0),
			want:   "Ready=False Progressing=True Degraded=False NoProblems",
		},
		"routine scan": {
			change: func(cl *cephv1.CephCluster, o *Observed) {
				unready("provisioning", "PreparingDisks", 0)(cl, o)
				cl.Status.ObservedGeneration = cl.Generation
			},
			want: "Ready=True Progressing=True Degraded=False NoProblems",
		},
		"optional component lags": {
			change: func(cl *cephv1.CephCluster, o *Observed) {
				unready("encryption", "AnyReason", 0)(cl, o)
				outdate(cl, "encryption")
			},
			want: "Ready=False Progressing=True Degraded=False NoProblems",
		},
		"module fails": {
			change: unready("mgr", "MgrModuleFailed", 0),
			want:   "Ready=True Progressing=False Degraded=True MgrModuleFailed",
		},
		"OSD destroyed": {
			change: unready("OSDsUp", "OSDDestroyed", 0),
			want:   "Ready=True Progressing=False Degraded=True OSDDestroyed",
		},
		"pod crashes": {
			change: func(_ *cephv1.CephCluster, o *Observed) { o.PodProblems = failingPods("why") },
			want:   "Ready=True Progressing=False Degraded=True PodNotRunning",
		},
		"left by Rook": {
			change: unready("Failure", "AnyReason", 0),
			want:   "Failure= Ready=True Progressing=False Degraded=False NoProblems",
		},
		"ignored field removed": {
			change: unready("SettingsIgnored", "AnyReason", 0),
			want:   "SettingsIgnored= Ready=True Progressing=False Degraded=False NoProblems",
		},
	} {
		cl, observed := readyCluster(t)
		c.change(cl, &observed)

		conditions := (&Controller{}).Plan(cl, observed).Conditions
		got := ""
		for _, condition := range conditions {
			if condition.Status != "" || cephv1.FindCondition(cl.Status.Conditions, cephv1.ConditionType(condition.Type)) != nil {
				got += fmt.Sprintf("%s=%s ", condition.Type, condition.Status)
			}
		}
		got += conditions[len(conditions)-1].Reason
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}

		message := planned(t, cl, observed).Status.Message
		clean := strings.Contains(c.want, "Progressing=False Degraded=False")
		if clean != strings.Contains(message, "matches the spec") || clean == strings.Contains(message, "why") {
			t.Errorf("%s: message %q, want \"matches the spec\" for a clean cluster and the cause otherwise", name, message)
		}
	}
}

func TestInsecureKeyWarningsAreExplained(t *testing.T) {
	cl, observed := readyCluster(t)
	if err := json.Unmarshal([]byte(`{"status":"HEALTH_WARN","checks":{"AUTH_INSECURE_KEYS_ALLOWED":{}}}`), &observed.Health); err != nil {
		t.Fatal(err)
	}
	if got := planned(t, cl, observed).Status.Message; !strings.Contains(got, "Linux 7.0") {
		t.Errorf("message = %q, want it to mention Linux 7.0", got)
	}
}

// A Job whose pod is denied at admission shows nothing in its status, so the reason must come from its event.
func TestDeniedJobIsDiagnosed(t *testing.T) {
	job := &batchv1.Job{Namespace: "ns", Name: "j", Labels: map[string]string{"app": "rook-ceph-osd-prepare", "rook_cluster": "ns"}}
	store, err := kittest.NewStore(scheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	api := store.Client()
	if err := api.Create(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	if err := api.Create(t.Context(), &corev1.Event{Namespace: "ns", Name: "e", InvolvedObject: corev1.ObjectReference{UID: job.UID}, Reason: "FailedCreate", Message: "needs an owner"}); err != nil {
		t.Fatal(err)
	}

	c, observed := &Controller{}, Observed{Now: job.CreationTimestamp.Add(time.Minute)}
	c.Cache, c.Live = api, api
	if err := c.observePods(t.Context(), "ns", &observed); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(observed.PodProblems); !strings.Contains(got, "needs an owner (remedy: check the key prepareosd") {
		t.Errorf("PodProblems = %s, want the event's message and a remedy", got)
	}
}

func TestOnlyReadyRepeatsTheRemedy(t *testing.T) {
	const cause, remedy = "three mons need three nodes", "lower spec.mon.count"
	for kind, reference := range map[string]string{"mon": "status.components.mon", "nodeDaemons": "status.components.nodeDaemons", "OSDsUp": "condition OSDsUp"} {
		cl, observed := readyCluster(t)
		report(cl, kind, waiting(kit.ReasonInvalidSpec, cause), advice.Do(remedy)...)
		for _, c := range (&Controller{}).Plan(cl, observed).Conditions {
			if strings.Contains(c.Message, remedy) != (c.Type == "Ready") {
				t.Errorf("with a problem of %s, %s says %q; want the remedy only in Ready", kind, c.Type, c.Message)
			}
			if c.Type == "Degraded" && !strings.Contains(c.Message, "see "+reference) {
				t.Errorf("Degraded says %q, want it to refer to %s", c.Message, reference)
			}
		}
		if got := planned(t, cl, observed).Status.Message; got != cause+" (remedy: "+remedy+")" {
			t.Errorf("with %s False, status.message is %q", kind, got)
		}
	}
}

// A cluster that was healthy must not stay so in its status once Ceph cannot be asked.
func TestUnreadableHealthIsUnknown(t *testing.T) {
	for name, fail := range map[string]func(*Observed){
		"no answer":     func(o *Observed) { o.Unreachable, o.Mons = "timeout", "a=10.0.0.1:3300" },
		"no connection": func(o *Observed) { o.Failure = errors.New("reading the Secret: timeout") },
	} {
		cl, observed := readyCluster(t)
		cl = planned(t, cl, observed)
		observed.Reachable = false
		fail(&observed)

		plan := (&Controller{}).Plan(cl, observed)
		status := planned(t, cl, observed).Status

		if status.CephStatus.Health != "HEALTH_UNKNOWN" || status.CephStatus.PreviousHealth != "HEALTH_OK" || status.Mon.Summary != "unknown" || status.OSD.Summary != "unknown" {
			t.Errorf("%s: %+v, mons %s, OSDs %s; want all unknown, after HEALTH_OK", name, status.CephStatus, status.Mon.Summary, status.OSD.Summary)
		}
		if plan.Err == nil && (plan.Wait == nil || !strings.Contains(plan.Wait.Message, "10.0.0.1:3300")) {
			t.Errorf("%s: the cluster is ready, or the address is not named: %v", name, plan.Wait)
		}
	}
}

func TestUnknownKeysAreReportedWithoutAConnection(t *testing.T) {
	cl, observed := readyCluster(t)
	observed.Failure = errors.New("reading the Secret: timeout")
	observed.UnknownKeys = []cephv1.Problem{{Reason: "UnknownKey", Severity: cephv1.Warning, Message: "a key of Deployment rook-ceph-osd-1"}}

	if got := plannedCondition(cl, observed, "UnknownKeys").Message; !strings.Contains(got, "rook-ceph-osd-1") {
		t.Errorf("UnknownKeys says %q, want it to name the Deployment", got)
	}
}

func TestDegradedStaysShort(t *testing.T) {
	cl, observed := readyCluster(t)
	observed.PodProblems = failingPods("p1", "p2")
	observed.SkippedDeployments = []string{"d1", "d2", "d3"}
	if got := plannedCondition(cl, observed, "Degraded").Message; !strings.HasSuffix(got, "Deployment d1, d2, d3 (remedy: remove it to resume)") {
		t.Errorf("three problems are listed as %q, want all paused Deployments in the last one", got)
	}

	observed.PodProblems = failingPods("p1", "p2", "p3", "p4", "p5", "p6", "p7", "p8", "p9")
	if got := plannedCondition(cl, observed, "Degraded").Message; !strings.HasSuffix(got, "p8; also: 2 more") {
		t.Errorf("ten problems are listed as %q, want the first eight and a count", got)
	}
}

func TestMutedCheckIsListedIfSomethingHasStopped(t *testing.T) {
	cl, observed := readyCluster(t)
	const muted = `{"status":"HEALTH_OK","checks":{"PG_AVAILABILITY":{"muted":true},"MON_DISK_LOW":{"muted":true}}}`
	if err := json.Unmarshal([]byte(muted), &observed.Health); err != nil {
		t.Fatal(err)
	}
	got := slices.Collect(maps.Keys(planned(t, cl, observed).Status.CephStatus.Details))
	if !slices.Equal(got, []string{"PG_AVAILABILITY"}) {
		t.Errorf("the details have %v, want only PG_AVAILABILITY", got)
	}
}

func TestRetentionConditionsAreWritten(t *testing.T) {
	cl, observed := readyCluster(t)
	failing := kit.Condition{Type: names.ConditionVolumeRetentionFailing, Status: "True"}
	observed.Retention = []kit.Condition{failing}
	if got := (&Controller{}).Plan(cl, observed).Conditions; !reflect.DeepEqual(got[0], failing) {
		t.Errorf("conditions = %+v, want %+v among them", got, failing)
	}
}
