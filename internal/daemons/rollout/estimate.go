package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/settings"
)

// This file estimates how long a rollout or an upgrade will take.
//
// Estimates come from the records of the batches done so far or, until there are enough, from how long
// the current pods took to start. They leave out image pulls, and waits for Ceph or for the user.

const (
	// turnover is the part of a batch's duration that no pod's status shows: the old pod stops, and the operator polls Ceph.
	turnover = 5 * time.Second
	// usualStart is assumed when the start of a pod cannot be observed.
	usualStart = 15 * time.Second
	// sampledPods limits the pods that startTime reads.
	sampledPods = 25
)

// Stage is what remains of one group's rollout.
type Stage struct {
	Type names.DaemonType `json:"type"`
	// Owner names the resource that the daemons belong to. Upgrade sets it only if there can be several.
	Owner string `json:"owner,omitempty"`
	// Done counts the daemons that have been restarted, and Left the others. Only Upgrade sets Done.
	Done int `json:"done,omitempty"`
	Left int `json:"left,omitempty"`
	// NewImage means that the group waits for its turn in an upgrade.
	NewImage bool `json:"newImage,omitempty"`
	// Time is the estimated duration from the group's turn on, or 0 if it is unknown.
	Time time.Duration `json:"nanoseconds,omitempty"`
}

// Compare sorts stages in the order of an upgrade.
func (s Stage) Compare(other Stage) int {
	return cmp.Or(cmp.Compare(s.Turn(), other.Turn()), cmp.Compare(s.Type, other.Type), cmp.Compare(s.Owner, other.Owner))
}

// Turn returns the stage's place in an upgrade, from 0. All types that come after the core types share the last place.
func (s Stage) Turn() int { return release.Turn(s.Type) }

// TimeLeft returns the duration of all stages. In an upgrade, each core type holds up all later ones.
// Everything else runs side by side.
func TimeLeft(stages []Stage) time.Duration {
	// coreEnd is the time at which the core types so far are done. A stage of an upgrade begins then.
	var coreEnd time.Duration
	var total time.Duration
	for _, stage := range slices.SortedFunc(slices.Values(stages), Stage.Compare) {
		end := stage.Time
		if stage.NewImage {
			end += coreEnd
			if stage.Type.Row().Core {
				coreEnd = end
			}
		}
		total = max(total, end)
	}
	return total
}

// About formats an estimate, without the precision that it lacks.
func About(duration time.Duration) string {
	minutes := int(duration.Round(time.Minute).Minutes())
	switch {
	case duration < 90*time.Second:
		return fmt.Sprintf("about %.0fs", max(duration.Round(10*time.Second), 10*time.Second).Seconds())
	case minutes < 90:
		return fmt.Sprintf("about %dm", minutes)
	}
	return fmt.Sprintf("about %.1fh", duration.Hours())
}

// history holds the batches that have begun so far, by their number.
type history map[int]pastBatch

type pastBatch struct {
	began time.Time
	size  int
}

// add counts a Deployment towards its batch, if a rollout has stopped it.
func (h history) add(d *appsv1.Deployment) {
	step, _ := strconv.Atoi(d.Labels[names.RolloutStepLabel])
	if at, err := time.Parse(time.RFC3339, d.Annotations[names.RolloutStoppedAnnotation]); err == nil {
		h[step] = pastBatch{began: at, size: h[step].size + 1}
	}
}

// history returns the batches that have rolled out the desired template.
func (s State) history() history {
	h := history{}
	for _, m := range s.where((*member).hasDesiredTemplate) {
		h.add(m.Live)
	}
	return h
}

// pace returns the usual duration and size of a batch, or zeros until the first batch after the canary is over. The canary
// is left out, because it is a single daemon and may include a soak. Both values are medians, so that a pause does not
// distort them.
func (h history) pace() (perBatch time.Duration, size int) {
	steps := slices.Sorted(maps.Keys(h))
	var gaps []time.Duration
	var sizes []int
	// A batch lasts until the next one begins. The first gap, from steps[0] to steps[1], is the canary's.
	for i := 2; i < len(steps); i++ {
		gaps = append(gaps, max(h[steps[i]].began.Sub(h[steps[i-1]].began), time.Second))
		sizes = append(sizes, h[steps[i]].size)
	}
	return median(gaps), median(sizes)
}

// timeLeft returns the estimate that ends a progress message, or "". It does not depend on the clock, so the status changes
// only when a batch begins. It is "" for a new image, because Upgrade then estimates all groups together.
func (s State) timeLeft() string {
	left := len(s.where(func(m *member) bool { return m.outdated }))
	if left == 0 || s.has(func(m *member) bool { return m.newImage }) {
		return ""
	}

	perBatch, size := s.history().pace()
	if perBatch == 0 {
		return ""
	}

	// The batch that is under way counts in full.
	return "; " + About(perBatch*time.Duration(1+batchesOf(left, size))) + " left"
}

// batchesOf returns the number of batches of the given size that the daemons need.
func batchesOf(daemons, size int) int { return (daemons + size - 1) / size }

// median sorts values and returns the middle one, or the zero value if there are none.
func median[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	var m T
	if len(values) > 0 {
		m = values[(len(values)-1)/2]
	}
	return m
}

// estimateFromStartTime estimates the duration of batches from the time that a pod takes to start, and adds the waits of
// soakWait. canary means that the first of the batches is the canary.
func estimateFromStartTime(kind names.DaemonType, start, soakTime time.Duration, batches int, canary bool) time.Duration {
	// Every mon but the last must soak before the next restart. Of the OSDs, only the canary must.
	soaks := 0
	if kind == names.Mon {
		soaks = max(batches-1, 0)
	} else if kind == names.OSD && canary && batches > 1 {
		soaks = 1
	}
	return time.Duration(batches)*(start+turnover) + time.Duration(soaks)*soakTime
}

// startTime returns how long the pods of a type usually took to become ready. Times over StuckAfter are ignored: such a pod
// probably failed later and became ready again.
func startTime(ctx context.Context, from client.Reader, cl *cephv1.CephCluster, kind names.DaemonType) time.Duration {
	list, err := kube.List(ctx, from, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": kind.App()}, client.Limit(sampledPods))
	if err != nil {
		return usualStart // a user may be allowed to read the status, and not the pods
	}

	var starts []time.Duration
	for i := range list.Items {
		ready := kube.PodCondition(&list.Items[i], corev1.PodReady)
		took := ready.LastTransitionTime.Sub(list.Items[i].CreationTimestamp.Time)
		if ready.Status == corev1.ConditionTrue && took >= 0 && took < StuckAfter {
			starts = append(starts, max(took, time.Second))
		}
	}
	return cmp.Or(median(starts), usualStart)
}

// Upgrade returns the stages of the move to the accepted image in order, or nil if all daemons have that image. It is for
// readers outside the operator, and needs only the metadata of the Deployments. Until a stage has a pace of its own, it
// assumes the default soak.
func Upgrade(ctx context.Context, from client.Reader, cl *cephv1.CephCluster, deployments []*appsv1.Deployment, now time.Time) []Stage {
	accepted := cl.Status.CephVersion
	if accepted == nil || accepted.Image == "" {
		return nil
	}

	// A daemon type that may have an image of its own is judged by its Ceph version instead.
	hasOldImage := func(d *appsv1.Deployment) bool {
		if names.DaemonOfApp(d.Labels["app"]).OwnImage {
			return d.Labels[names.CephVersionLabel] != "" && d.Labels[names.CephVersionLabel] != accepted.Version
		}
		return imageOf(d) != accepted.Image
	}
	deployments = slices.DeleteFunc(slices.Clone(deployments), func(d *appsv1.Deployment) bool { return imageOf(d) == "" || kube.Skipped(d) })
	if !slices.ContainsFunc(deployments, hasOldImage) {
		return nil
	}

	// There is one stage for each daemon type and owner.
	groups := map[Stage][]*appsv1.Deployment{}
	for _, deployment := range deployments {
		row := names.DaemonOfApp(deployment.Labels["app"])
		key := Stage{Type: row.Type, Owner: deployment.Labels[row.OwnerLabel], NewImage: true}
		groups[key] = append(groups[key], deployment)
	}

	startTimes := map[names.DaemonType]time.Duration{}
	var stages []Stage
	for _, stage := range slices.SortedFunc(maps.Keys(groups), Stage.Compare) {
		past := history{}
		assumedBatches := map[string]bool{}
		latestBegan := time.Time{}
		members := groups[stage]
		for _, deployment := range members {
			if hasOldImage(deployment) {
				stage.Left++
				assumedBatches[cmp.Or(deployment.Labels[osdHostLabel], deployment.Name)] = true
			} else {
				stage.Done++
				past.add(deployment)
			}
		}

		for _, batch := range past {
			if batch.began.After(latestBegan) {
				latestBegan = batch.began
			}
		}

		perBatch, size := past.pace()
		switch {
		case len(past) == 0 && stage.Left == 0:
			stage.Time = 0 // the stage is over
		case perBatch > 0:
			// The pace is known: the time is that of the batches to come, and the rest of the one that is under way.
			stage.Time = perBatch*time.Duration(batchesOf(stage.Left, size)) + max(perBatch-now.Sub(latestBegan), 0)
		case stage.Type.Row().Core || stage.Type.Row().OwnerKind != "":
			// Without a pace, each host's OSDs or each other daemon is taken to be one batch. The types that this case
			// leaves out get no estimate yet, because only their history shows the size of their batches.
			if startTimes[stage.Type] == 0 {
				startTimes[stage.Type] = startTime(ctx, from, cl, stage.Type)
			}
			stage.Time = estimateFromStartTime(stage.Type, startTimes[stage.Type], settings.DefaultRolloutSoak, len(assumedBatches), len(past) == 0)

			// The latest batch may still be under way, and what remains of it is added.
			if len(past) > 0 {
				withCurrent := estimateFromStartTime(stage.Type, startTimes[stage.Type], settings.DefaultRolloutSoak, len(assumedBatches)+1, len(past) == 1)
				stage.Time = max(stage.Time, withCurrent-now.Sub(latestBegan))
			}
		}
		stages = append(stages, stage)
	}
	return stages
}

// osdHostLabel has an OSD's CRUSH host. Upgrade assumes a batch per host until it has seen real ones.
const osdHostLabel = "topology-location-host"
