package testlab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/cluster"
)

// collectTimeout limits diagnostics collection, since the lab may be unresponsive.
const collectTimeout = time.Minute

// ArtifactDir returns the directory for the diagnostics of a failed test.
func (l *Lab) ArtifactDir(t testing.TB) string {
	root := cmp.Or(os.Getenv(EnvArtifacts), filepath.Join(os.TempDir(), "castellan-lab-artifacts"))
	return filepath.Join(root, dirName(t.Name()), l.Name)
}

// collectOnFailure collects diagnostics before teardown if the test failed. It creates their directory
// within a second of the failure, so that a test that is interrupted later is known to have failed.
func (l *Lab) collectOnFailure(t testing.TB) {
	dir := l.ArtifactDir(t)
	var watching sync.WaitGroup
	watching.Go(func() {
		for !t.Failed() {
			select {
			case <-t.Context().Done():
				return
			case <-time.After(time.Second):
			}
		}
		_ = os.MkdirAll(dir, 0o755) // Collect reports the error
	})
	t.Cleanup(func() {
		watching.Wait()
		l.CollectIfFailed(t)
	})
}

// CollectIfFailed writes diagnostics to ArtifactDir if the test has failed. It does so once for each test,
// because later calls would see what its cleanup has left.
func (l *Lab) CollectIfFailed(t testing.TB) {
	if !t.Failed() {
		return
	}
	if _, done := l.collected.LoadOrStore(t, true); done {
		return
	}
	dir := l.ArtifactDir(t)
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	if err := l.Collect(ctx, dir); err != nil {
		t.Logf("collecting logs: %v", err)
	}
	t.Logf("logs, events and objects of the lab are in %s", dir)
}

// Collect writes diagnostics to dir: events, pods, nodes, current and previous container logs,
// component logs and the lab's status. It continues after errors.
func (l *Lab) Collect(ctx context.Context, dir string) error {
	if err := os.MkdirAll(filepath.Join(dir, "pods"), 0o755); err != nil {
		return fmt.Errorf("collecting into %s: %w", dir, err)
	}
	errs := []error{l.copyLogs(dir)}
	status, err := l.Control.Status(ctx)
	errs = append(errs, err, writeJSON(filepath.Join(dir, "status.json"), status))
	events, err := l.kube.CoreV1().Events("").List(ctx, metav1.ListOptions{})
	errs = append(errs, err)
	if err == nil {
		errs = append(errs, os.WriteFile(filepath.Join(dir, "events.txt"), []byte(eventLines(events.Items)), 0o644))
	}
	nodes, err := l.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	errs = append(errs, err)
	if err == nil {
		errs = append(errs, writeJSON(filepath.Join(dir, "nodes.json"), nodes))
	}
	pods, err := l.kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	errs = append(errs, err)
	if err == nil {
		errs = append(errs, writeJSON(filepath.Join(dir, "pods.json"), pods))
		for _, p := range pods.Items {
			errs = append(errs, l.podLogs(ctx, filepath.Join(dir, "pods"), p))
		}
	}
	return errors.Join(errs...)
}

func (l *Lab) copyLogs(dir string) error {
	logs, err := cluster.Logs(l.Dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, lg := range logs {
		b, err := os.ReadFile(lg.Path)
		errs = append(errs, err)
		name := filepath.Join(dir, "lab", lg.Name+".log")
		errs = append(errs, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, b, 0o644))
	}
	return errors.Join(errs...)
}

// podLogs saves a pod's container logs. A missing log is not an error; pods.json shows the reason.
func (l *Lab) podLogs(ctx context.Context, dir string, p corev1.Pod) error {
	var errs []error
	all := append(append([]corev1.ContainerStatus{}, p.Status.InitContainerStatuses...), p.Status.ContainerStatuses...)
	for _, c := range all {
		for _, previous := range []bool{false, true} {
			if previous && c.RestartCount == 0 {
				continue
			}
			stream, err := l.kube.CoreV1().Pods(p.Namespace).GetLogs(p.Name, &corev1.PodLogOptions{Container: c.Name, Previous: previous}).Stream(ctx)
			if err != nil {
				continue
			}
			b, err := io.ReadAll(stream)
			errs = append(errs, err, stream.Close())
			name := fmt.Sprintf("%s_%s_%s.log", p.Namespace, p.Name, c.Name)
			if previous {
				name = strings.TrimSuffix(name, ".log") + ".previous.log"
			}
			errs = append(errs, os.WriteFile(filepath.Join(dir, name), b, 0o644))
		}
	}
	return errors.Join(errs...)
}

func eventLines(events []corev1.Event) string {
	var b strings.Builder
	for _, e := range events {
		at := e.LastTimestamp.Time
		if at.IsZero() {
			at = e.EventTime.Time
		}
		_, _ = fmt.Fprintf(&b, "%s %s %s/%s/%s %s: %s\n", at.UTC().Format(time.RFC3339), e.Type, e.InvolvedObject.Namespace, e.InvolvedObject.Kind, e.InvolvedObject.Name, e.Reason, e.Message)
	}
	return b.String()
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return os.WriteFile(path, b, 0o644)
}
