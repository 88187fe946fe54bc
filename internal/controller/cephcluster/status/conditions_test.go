package status

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// report sets a component or, if the name is not that of one, a condition.
func report(cl *cephv1.CephCluster, name string, result cephv1.ComponentStatus) {
	if slices.Contains(names.Components(), name) {
		cl.Status.Components[name] = result
		return
	}
	cl.Status.Conditions = append(cl.Status.Conditions, cephv1.Condition{
		Type: cephv1.ConditionType(name), Status: "False", Reason: cephv1.ConditionReason(result.Reason), Message: result.Text(),
	})
}

func TestSummaryConditions(t *testing.T) {
	set := func(kind, reason string, age time.Duration) func(*cephv1.CephCluster, *Observed) {
		return func(cl *cephv1.CephCluster, o *Observed) {
			c := waiting(reason, "why")
			c.Updated = metav1.NewTime(o.Now.Add(-age))
			if reason == "Blocked" {
				c.State = cephv1.ComponentBlocked
			}
			report(cl, kind, c)
		}
	}
	for name, c := range map[string]struct {
		change func(*cephv1.CephCluster, *Observed)
		want   string
	}{
		"healthy":                    {func(*cephv1.CephCluster, *Observed) {}, "Ready=True Progressing=False Degraded=False NoProblems"},
		"waiting":                    {set("mon", "R", time.Minute), "Ready=False Progressing=True Degraded=False NoProblems"},
		"stalled":                    {set("mon", "R", time.Hour), "Ready=False Progressing=False Degraded=True Stalled"},
		"blocked":                    {set("mon", "Blocked", 0), "Ready=False Progressing=False Degraded=True Blocked"},
		"optional component starts":  {set("nodeDaemons", "R", 0), "Ready=True Progressing=True Degraded=False NoProblems"},
		"optional component fails":   {set("nodeDaemons", "Blocked", 0), "Ready=True Progressing=False Degraded=True Blocked"},
		"optional component refuses": {set("encryption", "InvalidSpec", 0), "Ready=False Progressing=False Degraded=True InvalidSpec"},
		"scan for a new spec":        {set("provisioning", "PreparingDisks", 0), "Ready=False Progressing=True Degraded=False NoProblems"},
		"routine scan": {func(cl *cephv1.CephCluster, o *Observed) {
			set("provisioning", "PreparingDisks", 0)(cl, o)
			cl.Status.ObservedGeneration = cl.Generation
		}, "Ready=True Progressing=True Degraded=False NoProblems"},
		"optional component lags": {func(cl *cephv1.CephCluster, o *Observed) {
			set("encryption", "R", 0)(cl, o)
			outdate(cl, "encryption")
		}, "Ready=False Progressing=True Degraded=False NoProblems"},
		"module fails":          {set("mgr", "MgrModuleFailed", 0), "Ready=True Progressing=False Degraded=True MgrModuleFailed"},
		"OSD destroyed":         {set("OSDsUp", "OSDDestroyed", 0), "Ready=True Progressing=False Degraded=True OSDDestroyed"},
		"pod crashes":           {func(_ *cephv1.CephCluster, o *Observed) { o.PodProblems = []string{"why"} }, "Ready=True Progressing=False Degraded=True PodNotRunning"},
		"left by Rook":          {set("Failure", "R", 0), "Failure= Ready=True Progressing=False Degraded=False NoProblems"},
		"ignored field removed": {set("SettingsIgnored", "R", 0), "SettingsIgnored= Ready=True Progressing=False Degraded=False NoProblems"},
	} {
		cl, observed := all(t)
		c.change(cl, &observed)
		conditions, got := (&Controller{}).Plan(cl, observed).Conditions, ""
		for _, x := range conditions {
			got += fmt.Sprintf("%s=%s ", x.Type, x.Status)
		}
		if got += conditions[len(conditions)-1].Reason; got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		message := planned(t, cl, observed).Status.Message
		if clean := strings.Contains(c.want, "Progressing=False Degraded=False"); clean != strings.Contains(message, "matches the spec") || clean == strings.Contains(message, "why") {
			t.Errorf("%s: message %q", name, message)
		}
	}
}

func TestInsecureKeyWarningsAreExplained(t *testing.T) {
	cl, observed := all(t)
	if err := json.Unmarshal([]byte(`{"status":"HEALTH_WARN","checks":{"AUTH_INSECURE_KEYS_ALLOWED":{}}}`), &observed.Health); err != nil {
		t.Fatal(err)
	}
	if got := planned(t, cl, observed).Status.Message; !strings.Contains(got, "Linux 7.0") {
		t.Error(got)
	}
}

// A Job whose pod is denied shows nothing in its status.
func TestDeniedJobIsDiagnosed(t *testing.T) {
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "j", Labels: map[string]string{"app": "rook-ceph-osd-prepare", "rook_cluster": "ns"}}}
	store, err := kittest.NewStore(scheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}
	api := store.Client()
	if err := api.Create(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	if err := api.Create(t.Context(), &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "e"}, InvolvedObject: corev1.ObjectReference{UID: job.UID}, Reason: "FailedCreate", Message: "needs an owner"}); err != nil {
		t.Fatal(err)
	}
	c, observed := &Controller{}, Observed{Now: job.CreationTimestamp.Add(time.Minute)}
	c.Cache, c.Live = api, api
	if err := c.observePods(t.Context(), "ns", &observed); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(observed.PodProblems); !strings.Contains(got, "needs an owner (remedy: check the key prepareosd") {
		t.Error(got)
	}
}

func TestOnlyReadyRepeatsTheRemedy(t *testing.T) {
	const cause, remedy = "three mons need three nodes", "lower spec.mon.count"
	for kind, reference := range map[string]string{"mon": "status.components.mon", "nodeDaemons": "status.components.nodeDaemons", "OSDsUp": "condition OSDsUp"} {
		cl, observed := all(t)
		result := waiting(kit.ReasonInvalidSpec, cause)
		result.Hint = remedy
		report(cl, kind, result)
		for _, c := range (&Controller{}).Plan(cl, observed).Conditions {
			if strings.Contains(c.Message, remedy) != (c.Type == "Ready") {
				t.Errorf("with a problem of %s, %s says %q; want the remedy only in Ready", kind, c.Type, c.Message)
			}
			if c.Type == "Degraded" && !strings.Contains(c.Message, "see "+reference) {
				t.Errorf("Degraded says %q, want it to refer to %s", c.Message, reference)
			}
		}
		if got := planned(t, cl, observed).Status.Message; got != cephv1.WithHint(cause, remedy) {
			t.Errorf("with %s False, status.message is %q", kind, got)
		}
	}
}

func TestUnreadableHealthIsUnknown(t *testing.T) {
	for name, fail := range map[string]func(*Observed){
		"no answer":     func(o *Observed) { o.Unreachable, o.Mons = "timeout", "a=10.0.0.1:3300" },
		"no connection": func(o *Observed) { o.Failure = errors.New("reading the Secret: timeout") },
	} {
		cl, observed := all(t)
		cl = planned(t, cl, observed)
		observed.Reachable = false
		fail(&observed)
		p, st := (&Controller{}).Plan(cl, observed), planned(t, cl, observed).Status
		if st.CephStatus.Health != "HEALTH_UNKNOWN" || st.CephStatus.PreviousHealth != "HEALTH_OK" || st.Mon.Summary != "unknown" || st.OSD.Summary != "unknown" {
			t.Errorf("%s: %+v, mons %s, OSDs %s", name, st.CephStatus, st.Mon.Summary, st.OSD.Summary)
		}
		if p.Err == nil && (p.Wait == nil || !strings.Contains(p.Wait.Message, "10.0.0.1:3300")) {
			t.Errorf("%s: the cluster is ready, or the address is not named: %v", name, p.Wait)
		}
	}
}

func TestDegradedStaysShort(t *testing.T) {
	cl, observed := all(t)
	observed.PodProblems, observed.SkippedDeployments = []string{"p1", "p2"}, []string{"d1", "d2", "d3"}
	_, problems := assess(cl, components(cl), observed)
	if got := listFindings(problems); !strings.HasSuffix(got, "Deployment d1, d2, d3 (remedy: remove it to resume)") {
		t.Error(got)
	}
	observed.PodProblems = append(observed.PodProblems, "p3", "p4")
	_, problems = assess(cl, components(cl), observed)
	if got := listFindings(problems); !strings.HasPrefix(got, "p1; p2; p3; 2 more") {
		t.Error(got)
	}
}

func TestMutedCheckIsListedIfSomethingHasStopped(t *testing.T) {
	cl, observed := all(t)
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
	cl, observed := all(t)
	failing := kit.Condition{Type: names.ConditionVolumeRetentionFailing, Status: "True"}
	observed.Retention = []kit.Condition{failing}
	if got := (&Controller{}).Plan(cl, observed).Conditions; !slices.Contains(got, failing) {
		t.Errorf("conditions = %+v, want %+v among them", got, failing)
	}
}
