package rollout

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// startedIn is a reader that lists one ready pod for each entry of seconds, which is how long that pod took to become ready.
type startedIn struct {
	client.Reader
	seconds []int64
}

func (s startedIn) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	for _, n := range s.seconds {
		p := corev1.Pod{CreationTimestamp: metav1.Unix(1000, 0)}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Unix(1000+n, 0)}}
		list.(*corev1.PodList).Items = append(list.(*corev1.PodList).Items, p)
	}
	return nil
}

// largeGroup returns 3,000 OSDs on 1,000 hosts, part of the way through a rollout. began has the start, in seconds, of each
// batch so far. There are 1,001 batches in all: the canary, the rest of its host, and one for each other host.
func largeGroup(began ...int64) (s State, all []*appsv1.Deployment) {
	s = State{kind: names.OSD, limit: 20}
	for i := range 3000 {
		host := fmt.Sprint(i / 3)
		step := i/3 + min(i, 1) // the canary has step 0 to itself
		d := &appsv1.Deployment{
			Labels: map[string]string{"app": names.OSD.App(), osdHostLabel: host}, Annotations: map[string]string{names.ImageAnnotation: "old"}}
		done := step < len(began)
		if done {
			d.Labels[names.RolloutStepLabel] = fmt.Sprint(step + 1)
			d.Annotations[names.ImageAnnotation] = "new"
			d.Annotations[names.RolloutStoppedAnnotation] = time.Unix(began[step], 0).Format(time.RFC3339)
		}
		m := &member{Name: fmt.Sprint(i), Live: d, managed: true, ready: true, up: true, domain: host, outdated: !done, stoppedByRollout: done}
		s.members = append(s.members, m)
		all = append(all, d)
	}
	return s, all
}

// The expected times are the number of batches times the seconds per batch, plus any soak (30 s) or rest of the current batch.
// Until the rollout has a pace of its own, a batch takes a pod's start time (by default 15 s) and the turnover of 5 s.
func TestEstimates(t *testing.T) {
	cl := &cephv1.CephCluster{Status: cephv1.ClusterStatus{CephVersion: &cephv1.ClusterVersion{Image: "new"}}}
	for name, c := range map[string]struct {
		// starts are the times that the pods took to start, and began those at which the batches began. All times are in seconds.
		starts, began []int64
		now           int64
		// forecast is the expected Forecast.Time, and status the expected TimeLeft of Upgrade.
		forecast, status time.Duration
		// message is the expected end of the progress message.
		message string
	}{
		"no pods":                  {forecast: 1001*20 + 30, status: 1000*20 + 30},
		"pods, some flapped later": {starts: []int64{2, 55, 90, 7000, 9000}, forecast: 1001*60 + 30, status: 1000*60 + 30},
		"the canary is not a pace": {starts: []int64{5}, began: []int64{0, 300}, now: 304, forecast: 999 * 10, status: 999*10 + 6},
		"a pause is not a pace":    {began: []int64{0, 300, 340, 9000, 9040}, now: 9050, forecast: 996 * 40, status: 996*40 + 30, message: "; about 11.1h left"},
		"a wait adds nothing":      {began: []int64{0, 300, 310}, now: 9000, forecast: 998 * 10, status: 998 * 10, message: "; about 2.8h left"},
	} {
		s, all := largeGroup(c.began...)
		var f Forecast
		pods := startedIn{seconds: c.starts}
		must(t, s.forecast(OnForecast(t.Context(), func(got Forecast) { f = got }), Group{Type: names.OSD, Cluster: cl, Cache: pods}))
		status := TimeLeft(Upgrade(t.Context(), pods, cl, all, time.Unix(c.now, 0)))
		if f.Time != c.forecast*time.Second || status != c.status*time.Second || s.timeLeft() != c.message {
			t.Errorf("%s: forecast %v, status %v, message %q, want %d, %d and %q",
				name, f.Time.Seconds(), status.Seconds(), s.timeLeft(), c.forecast, c.status, c.message)
		}
	}
}

func TestOnlyAnUpgradeTakesTurns(t *testing.T) {
	stages := []Stage{{Type: names.RGW, Time: 1}, {Type: names.MDS, Time: 2}, {Type: names.OSD, Time: 40}, {Type: names.Mon, Time: 100}}
	if got := TimeLeft(stages); got != 100 {
		t.Errorf("side by side: TimeLeft = %d, want 100, the longest stage", got)
	}
	for i := range stages {
		stages[i].NewImage = true
	}
	if got := TimeLeft(stages); got != 142 {
		t.Errorf("in turn: TimeLeft = %d, want 142: the mons, the OSDs and the longer of the others", got)
	}
}

// Three batches have taken a minute each. With d0 under way and three daemons still counted as outdated, four minutes are left.
func TestProgressHasTheTimeLeft(t *testing.T) {
	w := newWorld(t, names.OSD, "a0 b0 c0 d0 e0 f0")
	w.customize = func(d *appsv1.Deployment) { d.Spec.Template.Spec.Hostname = "edited" }
	for range 3 {
		w.reconcile()
		clear(w.starting)
		w.now = w.now.Add(time.Minute)
	}
	if r := w.reconcile(); !strings.HasSuffix(r.Wait.Message, "restarting d0; about 4m left") {
		t.Errorf("wait = %v, want it to end with the restart of d0 and about 4m left", r.Wait)
	}
}

func TestAbout(t *testing.T) {
	for d, want := range map[time.Duration]string{time.Second: "about 10s", 74 * time.Second: "about 70s", 100 * time.Second: "about 2m"} {
		if got := About(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}
