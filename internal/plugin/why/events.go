package why

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/plugin"
)

const (
	// currentWarningAge is how long a warning event counts for an object that looks sound. The kubelet and the CSI
	// sidecars repeat theirs at least every five minutes while the cause lasts.
	currentWarningAge = 10 * time.Minute
	// usualDelay is how long a step may take without any message before it counts as stuck. Most need a few seconds.
	usualDelay = 30 * time.Second
	// startTime is how long a pod that reports no failure may take to start.
	startTime = time.Minute
)

// restartController restarts the controller plugin of a volume's driver. Volume.Fill completes it.
const restartController = "kubectl -n {driver namespace} rollout restart deployment/{driver}-ctrlplugin"

// events returns an object's events, the latest first.
func (q *inquiry) events(f *Finding, obj client.Object) []corev1.Event {
	events, err := q.Events(q.ctx, obj)
	f.needs(failedRead("Kubernetes", err))
	return events
}

func withReason(events []corev1.Event, reasons ...string) []corev1.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e corev1.Event) bool { return !slices.Contains(reasons, e.Reason) })
}

func withoutReason(events []corev1.Event, reasons ...string) []corev1.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e corev1.Event) bool { return slices.Contains(reasons, e.Reason) })
}

// currentWarning returns the message of the latest warning event about an object that looks sound, or "". It ignores the
// events before since, and those older than currentWarningAge.
func (q *inquiry) currentWarning(f *Finding, obj client.Object, since time.Time) string {
	// These events remain after their step has succeeded. The object's status shows whether it has.
	events := withoutReason(q.events(f, obj), "ProvisioningFailed", "FailedBinding", "VolumeMismatch", "ClaimLost", "ClaimMisbound",
		"ExternalExpanding", "VolumeResizeFailed", "FileSystemResizeFailed", "VolumeModifyFailed", "FailedScheduling")

	return plugin.LastWarning(slices.DeleteFunc(events, func(e corev1.Event) bool {
		at := plugin.EventTime(&e)
		return !at.After(since) || q.Now().Sub(at) > currentWarningAge
	}))
}

// setFromMessage sets the state, and the message "<what>: <message>". message comes from Kubernetes or a CSI driver, and may be "".
// If it is a known error, its cause is added and its remedy is suggested. Otherwise fallback is.
func (f *Finding) setFromMessage(state State, what, message string, v volume, fallback advice.Remedy) *Finding {
	cause, remedy := v.Explain(message)
	if cause != "" {
		message = cause + "; the message is: " + message
		fallback = remedy
	}
	return f.is(state, "%s", strings.TrimSuffix(what+": "+message, ": ")).suggest(v.Fill(fallback))
}
