//go:build lab

package e2e

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/castellan-storage/castellan/lab/ceph"
)

// probe prints OSD state as JSON lines: up to five times a second on change, and at least once a
// second. It keeps one connection open, because starting the ceph CLI would distort the timings.
//
//go:embed testdata/probe.py
var probe string

// cephSample is one line of probe output.
type cephSample struct {
	// At is Ceph's clock in seconds, which is the machine's.
	At    float64 `json:"t"`
	Clean bool    `json:"clean"`
	Stale bool    `json:"stale"`
	// Harm lists the states of PGs that cannot serve, and hosts that lack an OSD at the same time.
	Harm []string `json:"harm"`
	OSDs map[string]struct {
		UUID      string `json:"uuid"`
		Up        bool   `json:"up"`
		In        bool   `json:"in"`
		Destroyed bool   `json:"destroyed"`
		// Weight is the override weight.
		Weight float64 `json:"weight"`
		// PGs that are mapped to it, or that it serves.
		PGs int `json:"pgs"`
		// Safe: Ceph calls it safe to destroy.
		Safe bool `json:"safe"`
	} `json:"osds"`
	Error string `json:"error"`
}

// Milestones of a successful replacement, in order.
const (
	asked      = "asked"
	turn       = "turn"
	accepted   = "accepted"
	out        = "out"
	safe       = "safe-to-destroy"
	stopped    = "stopped"
	podGone    = "pod-gone"
	down       = "down"
	stillSafe  = "down-and-safe-to-destroy"
	destroyed  = "destroyed"
	readyMark  = "ready-for-swap"
	swapped    = "swapped"
	noticed    = "noticed"
	jobRuns    = "job-made"
	claimed    = "new-uuid"
	handedOver = "deployment-given-back"
	podMade    = "pod-made"
	podRuns    = "pod-runs"
	upAndIn    = "up-and-in"
	completed  = "completed"
	clean      = "clean"
)

// step is a timed part of a replacement, measured from its last precondition.
type step struct {
	name string
	from []string
	to   string
	// budget is the allowed duration on an idle host, or 0 if the time is spent in Ceph or
	// Kubernetes.
	budget time.Duration
}

var steps = [...]step{
	{"accepted", after(asked), accepted, 2 * time.Second},
	{"out", after(turn), out, 2 * time.Second},
	{"drained (Ceph)", after(out), safe, 0},
	{"stopped", after(safe), stopped, 2 * time.Second},
	{"pod gone (Kubernetes)", after(stopped), podGone, 0},
	{"safe when down (Ceph)", after(down), stillSafe, 0},
	{"destroyed", after(podGone, stillSafe), destroyed, 2 * time.Second},
	{"ready-for-swap", after(destroyed), readyMark, 2 * time.Second},
	{"all from drained to ready-for-swap", after(safe), readyMark, 5 * time.Second},
	{"swap noticed", after(swapped), noticed, 10 * time.Second},
	{"job made", after(noticed), jobRuns, 2 * time.Second},
	{"new uuid", after(jobRuns), claimed, 0},
	{"prepared and deployment given back", after(claimed), handedOver, 0},
	{"pod made", after(handedOver), podMade, 2 * time.Second},
	{"pod runs (Kubernetes)", after(podMade), podRuns, 0},
	{"up and in", after(podRuns), upAndIn, 0},
	{"all from noticed to up and in", after(noticed), upAndIn, 30 * time.Second},
	{"completed", after(upAndIn), completed, 2 * time.Second},
	{"all from swap to up and in", after(swapped), upAndIn, 40 * time.Second},
	{"clean (Ceph)", after(upAndIn), clean, 0},
}

func after(milestones ...string) []string { return milestones }

// slack is the tolerance on a budget, allowing for host load and the probe's 200 ms resolution.
const slack = 3

// follower records replacement milestones as observed through API watches and Ceph.
type follower struct {
	mu   sync.Mutex
	ceph cephSample
	read time.Time
	lost string
	// harm holds when each entry of cephSample.Harm was first seen.
	harm map[string]string
	// milestones is keyed by OSD ID and has entries only for tracked OSDs.
	milestones map[int]map[string]time.Time
	uuid       map[int]string
	pods       map[int]map[string]bool
	// operatorKilled lifts the budgets of the steps, which are for an operator that keeps running.
	operatorKilled bool
}

// follow starts watching; it ends with the test.
func (c *cluster) follow(t testing.TB) *follower {
	t.Helper()
	f := &follower{harm: map[string]string{}, milestones: map[int]map[string]time.Time{}, uuid: map[int]string{}, pods: map[int]map[string]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	wg.Go(func() { f.probe(ctx, c) })
	k, opts := c.lab.Kube(), metav1.ListOptions{}
	for _, w := range []func() (watch.Interface, error){
		func() (watch.Interface, error) { return k.AppsV1().Deployments(ceph.Namespace).Watch(ctx, opts) },
		func() (watch.Interface, error) { return k.CoreV1().Pods(ceph.Namespace).Watch(ctx, opts) },
		func() (watch.Interface, error) { return k.BatchV1().Jobs(ceph.Namespace).Watch(ctx, opts) },
	} {
		wg.Go(func() {
			for ctx.Err() == nil {
				if in, err := w(); err == nil {
					for e := range in.ResultChan() {
						f.object(e.Type, e.Object, time.Now())
					}
				}
				select { // the server ends watches now and then
				case <-ctx.Done():
				case <-time.After(time.Second):
				}
			}
		})
	}
	return f
}

// probe runs the probe in the toolbox and restarts it if it exits, such as when its node stops.
func (f *follower) probe(ctx context.Context, c *cluster) {
	for ctx.Err() == nil {
		pipe, out := io.Pipe()
		var errOut strings.Builder
		ended := make(chan error, 1)
		go func() {
			err := c.ceph.Exec(ctx, nil, out, &errOut, "python3", "-u", "-c", probe)
			_ = out.Close()
			ended <- err
		}()
		for lines := bufio.NewScanner(pipe); lines.Scan(); {
			var s cephSample
			if err := json.Unmarshal(lines.Bytes(), &s); err == nil {
				f.state(s)
			}
		}
		_ = pipe.Close() // what still writes ends
		err := <-ended
		f.mu.Lock()
		f.lost = fmt.Sprintf("%v: %s", err, errOut.String())
		f.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (f *follower) note(id int, what string, at time.Time) {
	if f.milestones[id] == nil || f.saw(id, what) {
		return
	}
	f.milestones[id][what] = at

	// A drained OSD runs until all data has moved and no other OSD stops, so the time for its own stop begins again.
	if what == safe || what == stopped {
		for other, m := range f.milestones {
			if f.saw(other, safe) && !f.saw(other, stopped) {
				m[safe] = at
			}
		}
	}
}

func (f *follower) saw(id int, what string) bool { return !f.milestones[id][what].IsZero() }

// mark records a milestone caused or observed by the test itself.
func (f *follower) mark(id int, what string, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.note(id, what, at)
}

// begin resets an OSD's milestones for a new replacement.
func (f *follower) begin(o osd, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.milestones[o.id], f.uuid[o.id] = map[string]time.Time{asked: at, turn: at}, o.uuid
}

// queuedBehind records that an OSD had to wait for another to be up and in.
func (f *follower) queuedBehind(id, other int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.milestones[id][turn] = f.milestones[other][upAndIn]
}

// expectNoHarm fails the test if a sample has shown harm, or if the probe does not report.
func (f *follower) expectNoHarm(t *testing.T) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.harm) > 0 || time.Since(f.read) > 10*time.Second {
		t.Errorf("Ceph has shown %v; the last sample is from %s (%s)", f.harm, f.read.Format(time.TimeOnly), f.lost)
	}
}

// state handles a Ceph sample.
func (f *follower) state(s cephSample) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Error != "" {
		f.lost = s.Error
		return
	}
	f.ceph, f.read = s, time.Now()
	at := time.UnixMicro(int64(s.At * 1e6))
	for _, harm := range s.Harm {
		f.harm[harm] = cmp.Or(f.harm[harm], at.Format(time.TimeOnly))
	}
	for id := range f.milestones {
		o, there := s.OSDs[strconv.Itoa(id)]
		if !there {
			continue
		}
		if o.UUID == f.uuid[id] {
			if s.Stale && o.In && !f.saw(id, out) {
				f.milestones[id][turn] = at // no OSD is marked out while a PG is stale
			}
			if !o.In {
				f.note(id, out, at)
				if o.Safe {
					f.note(id, safe, at)
				}
			}
			if !o.Up && f.saw(id, stopped) {
				f.note(id, down, at)
				if o.Safe {
					f.note(id, stillSafe, at)
				}
			}
		}
		switch {
		case o.Destroyed:
			f.note(id, destroyed, at)
		case o.UUID != f.uuid[id] && o.UUID != "":
			f.note(id, claimed, at)
			if o.Up && o.In {
				f.note(id, upAndIn, at)
				if s.Clean {
					f.note(id, clean, at)
				}
			}
		}
	}
}

// object handles a watch event.
func (f *follower) object(kind watch.EventType, obj runtime.Object, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch o := obj.(type) {
	case *appsv1.Deployment:
		f.deployment(o, at)
	case *corev1.Pod:
		f.pod(kind, o, at)
	case *batchv1.Job:
		if id, err := strconv.Atoi(strings.TrimPrefix(o.Name, "rook-ceph-osd-replace-")); err == nil && kind == watch.Added && f.saw(id, readyMark) {
			f.note(id, jobRuns, at)
		}
	}
}

func (f *follower) deployment(d *appsv1.Deployment, at time.Time) {
	id, err := strconv.Atoi(strings.TrimPrefix(d.Name, "rook-ceph-osd-"))
	if err != nil || f.milestones[id] == nil {
		return
	}
	if has(runningAnnotation)(d) == nil {
		f.note(id, accepted, at)
	}
	if !f.saw(id, accepted) {
		return
	}
	if d.Spec.Replicas != nil && *d.Spec.Replicas == 0 {
		f.note(id, stopped, at)
		if len(f.pods[id]) == 0 {
			f.note(id, podGone, at)
		}
	}
	if has(readyAnnotation)(d) == nil {
		f.note(id, readyMark, at)
	}
	if strings.Contains(d.Annotations[stateAnnotation], `"attempt"`) {
		f.note(id, noticed, at)
	}
	if unmarked(d) == nil && f.saw(id, readyMark) {
		f.note(id, handedOver, at)
	}
	if _, ok := d.Annotations[replacedAnnotation]; !ok && unmarked(d) == nil && f.saw(id, readyMark) && f.saw(id, claimed) {
		f.note(id, completed, at)
	}
}

func (f *follower) pod(kind watch.EventType, p *corev1.Pod, at time.Time) {
	id, err := strconv.Atoi(p.Labels["ceph-osd-id"])
	if err != nil {
		return
	}
	if f.pods[id] == nil {
		f.pods[id] = map[string]bool{}
	}
	if kind == watch.Deleted {
		delete(f.pods[id], p.Name)
		if len(f.pods[id]) == 0 && f.saw(id, stopped) {
			f.note(id, podGone, at)
		}
		return
	}
	f.pods[id][p.Name] = true
	if p.DeletionTimestamp == nil && f.saw(id, claimed) {
		f.note(id, podMade, at)
		for _, s := range p.Status.ContainerStatuses {
			if s.Name == "osd" && s.State.Running != nil {
				f.note(id, podRuns, at)
			}
		}
	}
}

// osd returns an OSD's latest sample, or an error if it is stale.
func (f *follower) osd(id int) (osdMapEntry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.read) > 10*time.Second {
		return osdMapEntry{}, fmt.Errorf("no output from Ceph for %s: %s", time.Since(f.read).Round(time.Second), f.lost)
	}
	o, there := f.ceph.OSDs[strconv.Itoa(id)]
	if !there {
		return osdMapEntry{}, fmt.Errorf("osd.%d is not in the map", id)
	}
	return osdMapEntry{uuid: o.UUID, up: o.Up, in: o.In, destroyed: o.Destroyed, overrideSetTo: o.Weight}, nil
}

// isClean returns nil if all PGs are active+clean.
func (f *follower) isClean() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.read) > 10*time.Second {
		return errors.New("no output from Ceph")
	}
	if !f.ceph.Clean {
		return errors.New("not all PGs are active+clean")
	}
	return nil
}

// last returns the latest of the named milestones, or zero if any is missing.
func last(m map[string]time.Time, names []string) time.Time {
	var at time.Time
	for _, n := range names {
		if m[n].IsZero() {
			return time.Time{}
		}
		if m[n].After(at) {
			at = m[n]
		}
	}
	return at
}

// report prints a replacement's step durations and checks them against their budgets.
func (f *follower) report(t testing.TB, id int, name string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.milestones[id]
	for _, s := range steps {
		from, to := last(m, s.from), m[s.to]
		if from.IsZero() || to.IsZero() {
			continue
		}
		took := to.Sub(from)
		over := ""
		if s.budget > 0 && took > s.budget {
			over = fmt.Sprintf(" OVER %v", s.budget)
			if took > slack*s.budget && !f.operatorKilled {
				t.Errorf("%s: %s took %.1fs, %v is the bar", name, s.name, took.Seconds(), s.budget)
			}
		}
		measured(t, name+"/"+strings.ReplaceAll(s.name, " ", "-"), fmt.Sprintf("%.1fs%s", took.Seconds(), over))
	}
}
