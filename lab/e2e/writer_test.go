//go:build lab

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// This file lets a test check what a disruption does to applications:
//
//	c.blockStorage(t)
//	pvc := c.createPVC(t, "pvc-rbd.yaml")
//	w := c.startWriter(t, pvc, "node1")
//	... // disrupt the cluster
//	r := w.stop(t)               // fails on I/O errors; see r.LongestPause
//	c.verify(t, pvc, "node2", r) // fails on lost writes

// stepContext returns a context that expires after stepTimeout.
func stepContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	t.Cleanup(cancel)
	return ctx
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func uniqueName(prefix string) string { return prefix + "-" + strings.ToLower(rand.Text()[:6]) }

// blockStorage installs the RBD driver and the example pool and classes.
func (c *cluster) blockStorage(t testing.TB) {
	t.Helper()
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.BlockStorage(stepContext(t)))
}

// fileStorage installs the CephFS driver and the example filesystem and classes.
func (c *cluster) fileStorage(t testing.TB) {
	t.Helper()
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, c.ceph.FileStorage(stepContext(t)))
}

// readExample returns a file of deploy/examples with old, new string pairs replaced.
func readExample(t testing.TB, name string, replace ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(repository, "deploy", "examples", name))
	noError(t, err)
	return strings.NewReplacer(replace...).Replace(string(b))
}

// createExample creates the single object of an example and returns its name.
func (c *cluster) createExample(t testing.TB, namespace, example string, replace ...string) string {
	t.Helper()
	r, err := c.lab.Kubectl(t.Context(), strings.NewReader(readExample(t, example, replace...)), "-n", namespace, "create", "-f", "-", "-o", "jsonpath={.metadata.name}")
	if err != nil || r.Code != 0 {
		t.Fatalf("creating %s: %v %s", example, err, r.Stderr)
	}
	return r.Stdout
}

// createPVC creates an example PVC in a new namespace and waits until it is
// bound. The namespace is deleted if the test passes.
func (c *cluster) createPVC(t testing.TB, example string, replace ...string) ceph.PVC {
	t.Helper()
	namespace := uniqueName("volumes")
	c.lab.MustKubectl(t, "create", "namespace", namespace)
	t.Cleanup(func() {
		if !t.Failed() {
			noError(t, c.lab.Kube().CoreV1().Namespaces().Delete(context.Background(), namespace, metav1.DeleteOptions{}))
		}
	})
	return c.createPVCIn(t, namespace, example, replace...)
}

func (c *cluster) createPVCIn(t testing.TB, namespace, example string, replace ...string) ceph.PVC {
	t.Helper()
	pvc := ceph.PVC{Namespace: namespace, Name: c.createExample(t, namespace, example, replace...)}
	c.volumeOf(t, pvc)
	return pvc
}

// volumeOf waits until a PVC is bound and returns its CSI volume.
func (c *cluster) volumeOf(t testing.TB, pvc ceph.PVC) *corev1.CSIPersistentVolumeSource {
	t.Helper()
	pv, err := c.ceph.WaitBound(stepContext(t), pvc)
	noError(t, err)
	return pv.Spec.CSI
}

// writer is a pod that appends a checksummed 4 KiB record to its own file and
// syncs it, up to ten times a second. Every fourth write also replaces an older record.
type writer struct {
	c   *cluster
	pod *corev1.Pod
}

// writerReport is a line of the log of "csi-standin write".
type writerReport struct {
	File string
	// Writes counts acknowledged records, Errors failed attempts.
	Writes, Errors int
	// LongestPause is the longest time that one record took.
	LongestPause time.Duration
	FirstError   string
}

// startWriter returns once the writer's first record is acknowledged. interval
// optionally sets its pause between writes, such as "1s".
func (c *cluster) startWriter(t testing.TB, pvc ceph.PVC, node string, interval ...string) *writer {
	t.Helper()
	name := uniqueName("writer-" + node)
	w := &writer{c, pvc.Pod(name, node, append([]string{"csi-standin", "write", name}, interval...)...)}
	noError(t, c.ceph.CreatePod(stepContext(t), w.pod))
	_, err := c.ceph.WaitPod(stepContext(t), w.pod, corev1.PodRunning)
	noError(t, err)
	w.progress(t)
	return w
}

func (w *writer) report(ctx context.Context, t testing.TB) (writerReport, error) {
	t.Helper()
	r := writerReport{File: w.pod.Name}
	line, err := w.c.lab.Kube().CoreV1().Pods(w.pod.Namespace).GetLogs(w.pod.Name, &corev1.PodLogOptions{TailLines: new(int64(1))}).DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(line, &r)
	}
	if r.Errors > 0 {
		t.Fatalf("%s had %d I/O errors, the first: %s", r.File, r.Errors, r.FirstError)
	}
	return r, err
}

// progress waits for another acknowledged write. Any I/O error fails the test.
func (w *writer) progress(t testing.TB) (r writerReport) {
	t.Helper()
	first := -1
	testlab.Until(t, stepTimeout, w.pod.Name+" writes", func(ctx context.Context) (err error) {
		if r, err = w.report(ctx, t); err != nil {
			return err
		}
		if first < 0 {
			first = r.Writes
		}
		if r.Writes == first {
			return fmt.Errorf("stalled after %d writes", r.Writes)
		}
		return nil
	})
	return r
}

// stop ends the writer after its current write. Any I/O error fails the test.
func (w *writer) stop(t testing.TB) writerReport {
	t.Helper()
	w.progress(t)
	// The exit code is ignored because the container may end before kill does.
	_, err := w.c.lab.PodExec(stepContext(t), w.pod.Namespace, w.pod.Name, "", "kill", "1")
	noError(t, err)
	_, err = w.c.ceph.WaitPod(stepContext(t), w.pod, corev1.PodSucceeded)
	noError(t, err)
	r, err := w.report(t.Context(), t)
	noError(t, err)
	t.Logf("%s: %d writes, longest pause %v", r.File, r.Writes, r.LongestPause.Round(time.Millisecond))
	return r
}

// afterPowerCut returns what a writer had acknowledged when its node lost power, and deletes its pod.
// The node must run again. The writer may have outlived its mount by a moment, so one error is accepted.
func (w *writer) afterPowerCut(t testing.TB) writerReport {
	t.Helper()
	r := writerReport{File: w.pod.Name}
	testlab.Until(t, stepTimeout, w.pod.Name+" has died", func(ctx context.Context) error {
		log, err := w.c.ceph.WaitPod(ctx, w.pod, corev1.PodFailed)
		if err != nil {
			return err
		}
		lines := strings.Split(log, "\n")
		if len(lines) > 1 && strings.Contains(lines[len(lines)-2], "FirstError") {
			t.Fatalf("%s had I/O errors before the power cut: %s", r.File, lines[len(lines)-1])
		}
		return json.Unmarshal([]byte(lines[len(lines)-1]), &r)
	})
	w.c.lab.MustKubectl(t, "-n", w.pod.Namespace, "delete", "pod", w.pod.Name, "--timeout="+stepTimeout.String())
	t.Logf("%s: %d writes, longest pause %v", r.File, r.Writes, r.LongestPause.Round(time.Millisecond))
	return r
}

// verify fails the test unless the volume holds every acknowledged record. Use
// another node than the writer's, so that the data comes from Ceph.
func (c *cluster) verify(t testing.TB, pvc ceph.PVC, node string, reports ...writerReport) {
	t.Helper()
	command := []string{"csi-standin", "verify"}
	for _, r := range reports {
		command = append(command, r.File, strconv.Itoa(r.Writes))
	}
	c.runOnVolume(t, pvc, node, command...)
}

// runOnVolume runs a command in a new pod, in the volume's root, and returns its output.
func (c *cluster) runOnVolume(t testing.TB, pvc ceph.PVC, node string, command ...string) string {
	t.Helper()
	out, err := c.ceph.RunPod(stepContext(t), pvc.Pod(uniqueName("reader-"+node), node, command...))
	noError(t, err)
	return out
}
