package osd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// submit builds a request for osd.5 and applies it.
func submit(w *plugintest.World, build func(OSD) (Request, error)) error {
	w.Helper()
	_, err := Submit(w.Context(), w.Plugin, w.Cluster, []int{5}, build)
	return err
}

// replace returns the builder of a request to replace a disk. with is the new disk, or "".
func replace(with string) func(OSD) (Request, error) {
	return func(o OSD) (Request, error) { return RequestReplace(o, with, spec.NoConsent) }
}

// Requesting, naming a disk, a late cancel and abandoning change only the expected annotations.
// The annotation "mine" is the user's own, and must stay.
func TestWrites(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := submit(w, replace("")); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays", "osd.rook.io/replace": "yes-really-replace-osd-5"}, w.Annotations()); diff != "" {
		t.Errorf("annotations after the request (-want +got):\n%s", diff)
	}

	version := w.OSD.ResourceVersion
	if err := submit(w, replace("")); err != nil {
		t.Fatal(err)
	}
	w.Annotations() // reads w.OSD again
	if w.OSD.ResourceVersion != version {
		t.Error("repeating the request has changed the Deployment, want no write")
	}

	if err := submit(w, RequestCancel); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays"}, w.Annotations()); diff != "" {
		t.Errorf("annotations after the cancellation (-want +got):\n%s", diff)
	}

	// The operator destroys the OSD for a new request. It is then too late to cancel.
	if err := submit(w, replace("/dev/disk/by-id/wwn-0x1")); err != nil {
		t.Fatal(err)
	}
	w.Annotations() // reads w.OSD again
	w.Annotate(names.ReplaceInProgressAnnotation, "true", names.ReadyForSwapAnnotation, "true")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap})
	if err := submit(w, RequestCancel); err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("the error of a late cancellation is %v, want it to say that the OSD is destroyed already", err)
	}

	// Abandoning it needs the exact confirmation, as the flag or typed at the prompt.
	abandon := func(confirmFlag string) func(OSD) (Request, error) {
		return func(o OSD) (Request, error) {
			r, err := RequestAbandon(o)
			if err != nil {
				return r, err
			}
			return r, w.Plugin.Confirm("It is purged.", spec.AbandonConfirmation(5), confirmFlag)
		}
	}
	for _, given := range []string{"", "yes", "yes-really-purge-osd-6"} {
		if err := submit(w, abandon(given)); err == nil || w.Annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("with --confirm %q the error is %v and the annotations are %v, want an error and no request to abandon", given, err, w.Annotations())
		}
	}

	w.Plugin.Interactive = true
	for _, typed := range []string{"yes\n", ""} {
		w.Plugin.In = strings.NewReader(typed)
		if err := submit(w, abandon("")); err == nil || w.Annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("after typing %q the error is %v and the annotations are %v, want an error and no request to abandon", typed, err, w.Annotations())
		}
	}

	w.Plugin.In = strings.NewReader("yes-really-purge-osd-5\n")
	if err := submit(w, abandon("")); err != nil {
		t.Fatal(err)
	}
	if got, want := w.Annotations()[names.ReplaceAbandonAnnotation], "yes-really-purge-osd-5"; got != want {
		t.Errorf("the request to abandon is %q, want %q", got, want)
	}
}

// The operator destroys the OSD between the plugin's read and its write of a cancellation. The write must conflict, and
// the second attempt must see that it is too late.
func TestRace(t *testing.T) {
	w := plugintest.NewWorld(t)
	raced := false

	err := submit(w, func(o OSD) (Request, error) {
		if !raced {
			raced = true
			w.Annotations() // reads w.OSD again
			w.Annotate(names.ReplaceInProgressAnnotation, "true", names.ReplaceAnnotation, "yes-really-replace-osd-5", names.ReadyForSwapAnnotation, "true")
			return Request{Remove: []string{names.ReplaceAnnotation}, Message: "made on an old state"}, nil
		}
		return RequestCancel(o)
	})

	if err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("the error is %v, want it to say that the OSD is destroyed already", err)
	}
	if w.Annotations()[names.ReplaceAnnotation] == "" {
		t.Error("the request made on an old state was carried out")
	}
}

// Replace changes nothing if one of the OSDs does not exist.
func TestNoSuchOSD(t *testing.T) {
	w := plugintest.NewWorld(t)

	err := Replace(t.Context(), w.Plugin, w.LatestCluster(), []int{5, 7}, ReplaceOptions{Confirm: "yes-really-replace-osd-5,7"})
	if err == nil || !strings.Contains(err.Error(), "no osd.7") || !strings.Contains(err.Error(), "OSDs there: 5") {
		t.Errorf("the error is %v, want it to say that there is no osd.7, and to list osd.5", err)
	}
	if got := w.Annotations()[names.ReplaceAnnotation]; got != "" {
		t.Errorf("osd.5 has the request %q, want none because osd.7 cannot take one", got)
	}
}

// The test plays the operator through all phases of a replacement, while Follow runs beside it and must print each.
func TestFollow(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := submit(w, replace("")); err != nil {
		t.Fatal(err)
	}
	w.Annotations() // reads w.OSD again

	done := make(chan error, 1)
	observed := make(chan string, 100)
	w.Plugin.Out = lines(observed)
	go func() { done <- Follow(t.Context(), w.Plugin, w.Cluster, map[int]Request{5: {}}) }()

	// expect waits until Follow prints a line with this text.
	expect := func(part string) {
		t.Helper()
		for {
			select {
			case line := <-observed:
				if strings.Contains(line, part) {
					return
				}
			case err := <-done:
				t.Fatalf("it ended before %q: %v", part, err)
			case <-time.After(10 * time.Second):
				t.Fatalf("%q is not shown", part)
			}
		}
	}
	expect("waiting for the operator")

	w.Annotate(names.ReplaceInProgressAnnotation, "true")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementDraining, Progress: "10% (9 of 10 PGs left)", Since: metav1.Now()})
	expect("osd.5: Draining")
	expect("osd.5: 10%")

	w.Annotate(names.ReadyForSwapAnnotation, "true")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap, WaitingFor: "pull the disk (serial S1)", Since: metav1.Now()})
	expect("pull the disk (serial S1)")

	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementProvisioning, Since: metav1.Now()})
	expect("Provisioning")

	// The operator removes its annotations and the status entry. Follow ends only when the OSD is available.
	w.Annotate(names.ReplaceInProgressAnnotation, "", names.ReadyForSwapAnnotation, "", names.ReplaceAnnotation, "")
	w.Report()
	expect("starting")

	before := w.OSD.DeepCopy()
	w.OSD.Status.Replicas = 1
	w.OSD.Status.ReadyReplicas = 1
	w.OSD.Status.AvailableReplicas = 1
	if err := w.Status().Patch(t.Context(), w.OSD, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if last, want := <-observed, "replaced, and running on its new disk"; !strings.Contains(last, want) {
		t.Errorf("the last line is %q, want it to contain %q", last, want)
	}
}

// The operator may purge the OSD before the first poll. The submitted request then tells Follow why the Deployment is gone.
func TestFollowAbandonedBeforeFirstPoll(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := w.Delete(t.Context(), w.OSD); err != nil {
		t.Fatal(err)
	}
	err := Follow(t.Context(), w.Plugin, w.Cluster, map[int]Request{5: {Set: map[string]string{names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(5)}}})
	if err != nil || !strings.Contains(w.Out.String(), "abandoned and purged") {
		t.Errorf("Follow printed %q and returned %v, want it to report the purge without an error", w.Out.String(), err)
	}
}

// lines sends each written line to a channel.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// An interrupted watch fails, and says that the replacement continues.
func TestFollowInterrupted(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := submit(w, replace("")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	err := Follow(ctx, w.Plugin, w.Cluster, map[int]Request{5: {}})

	plugintest.Contains(t, fmt.Sprint(err), "the operator continues")
	plugintest.Contains(t, &w.Out, "osd replace status")
}

// One command requests, and one cancels, the replacement of all OSDs on a metadata device.
func TestRequestForAMetadataDevice(t *testing.T) {
	w := plugintest.NewWorld(t)
	record := func(id int, device string) string {
		return fmt.Sprintf(`{"id":%d,"uuid":"u%[1]d","data":{"serial":"HDD%[1]d"},"db":{"serial":%q}}`, id, device)
	}
	w.Annotate(names.OSDRecordAnnotation, record(5, "FAST"))

	// Only osd.6 shares the device with osd.5, which has no host either.
	for id, o := range map[int]struct{ host, device string }{
		6: {device: "FAST"},
		7: {device: "OTHER"},
		8: {device: "FAST", host: "elsewhere"},
	} {
		d := &appsv1.Deployment{Spec: *w.OSD.Spec.DeepCopy(), Name: spec.Name(id), Namespace: w.Namespace,
			Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: fmt.Sprint(id)},
			Annotations: map[string]string{names.OSDRecordAnnotation: record(id, o.device)}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: o.host}
		w.Add(d)
	}

	// expect compares the requests on all Deployments with want.
	expect := func(when string, want ...string) {
		t.Helper()
		var list appsv1.DeploymentList
		if err := w.List(t.Context(), &list, client.InNamespace(w.Namespace)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, d := range list.Items {
			if value := d.Annotations[names.ReplaceMetadataDeviceAnnotation]; value != "" {
				got = append(got, value)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: requests %v, want %v", when, got, want)
		}
	}

	opt := ReplaceOptions{Metadata: true, Consent: spec.AcceptLoss}
	if err := Replace(t.Context(), w.Plugin, w.LatestCluster(), []int{5}, opt); err == nil {
		t.Error("the loss was accepted without a confirmation")
	}
	expect("unconfirmed")

	var shown strings.Builder
	w.Plugin.Err = &shown
	opt.Confirm = spec.AcceptLoss.Added(spec.MetadataConfirmation(5))
	if err := Replace(t.Context(), w.Plugin, w.LatestCluster(), []int{5}, opt); err != nil {
		t.Fatal(err)
	}
	expect("confirmed", spec.AcceptLoss.Added(spec.MetadataConfirmation(5)), spec.AcceptLoss.Added(spec.MetadataConfirmation(6)))
	plugintest.Contains(t, &shown, "HDD5", "HDD6", "metadata device to replace: serial FAST")

	const follow = false
	if err := CancelReplacement(t.Context(), w.Plugin, w.LatestCluster(), 5, follow); err != nil {
		t.Fatal(err)
	}
	expect("cancelled")
}

// The operator refuses the first OSD of a shared disk until it has seen the request for the second.
func TestWatchOutlastsTheRefusalOfOneOfSeveralOSDs(t *testing.T) {
	w := plugintest.NewWorld(t)
	refused := func(id int) cephv1.OSDReplacement {
		return cephv1.OSDReplacement{ID: id, Phase: cephv1.OSDReplacementRefused, WaitingFor: "no"}
	}
	accepted := func(id int) cephv1.OSDReplacement {
		return cephv1.OSDReplacement{ID: id, Phase: cephv1.OSDReplacementAccepted}
	}

	// The refusal of osd.5 is lifted, which the watch must see. Then both are refused, which ends it.
	w.Report(refused(5), accepted(6))
	w.Plugin.Out = plugintest.OnWrite(func(line string) {
		w.Out.WriteString(line)
		switch line {
		case "osd.6: Accepted\n":
			w.Report(accepted(5), accepted(6))
		case "osd.5: Accepted\n":
			w.Report(refused(5), refused(6))
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	err := Follow(ctx, w.Plugin, w.Cluster, map[int]Request{5: {}, 6: {}})

	plugintest.Contains(t, &w.Out, "osd.5: Accepted")
	plugintest.Contains(t, err, "osd.5: the request was refused", "osd.6: the request was refused")
}

func TestReplaceStatusFitsATerminal(t *testing.T) {
	const pull = "pull the disk serial CL88E1DFA306, slot pci-0000:00:17.0-ata-2 on node node1 and insert a new one"
	const refusal = "osd.0 cannot be drained: only 2 hosts are left"
	waysOn := advice.Do("add a host").Then("or confirm running with one copy fewer").Plugin("storage", "osd replace 0 --one-copy-fewer")
	w := plugintest.NewWorld(t)
	w.Plugin.Now = func() time.Time { return now }
	awaitsSwap := func(id int) cephv1.OSDReplacement {
		return cephv1.OSDReplacement{
			ID: id, Node: "node1", Phase: cephv1.OSDReplacementReadyForSwap, Since: ago(43 * time.Second),
			Reason: spec.AwaitingSwap, WaitingFor: pull, Remedy: advice.Do("keep the old disk until all PGs are clean"),
		}
	}
	w.Report(
		awaitsSwap(4),
		awaitsSwap(5),
		cephv1.OSDReplacement{ID: 0, Phase: cephv1.OSDReplacementRefused, WaitingFor: refusal, Remedy: waysOn},
		cephv1.OSDReplacement{
			ID: 2, Node: "node2", Operation: string(spec.Remove), Phase: cephv1.OSDReplacementDraining, Since: ago(time.Hour),
			WaitingFor: "its data is being moved to node node22", Progress: "42% (118 of 281 PGs left)",
			Forecast: &cephv1.OSDRemovalForecast{BytesToMove: 1 << 30, UsedPercentAfter: 55},
		},
	)

	if err := plugintest.Show(w.Plugin, "")(ReplaceStatus(t.Context(), w.Plugin, w.Target())); err != nil {
		t.Fatal(err)
	}

	want := `osd.0: Refused
  osd.0 cannot be drained: only 2 hosts are left
  Do: add a host
      or confirm running with one copy fewer:
        kubectl castellan -n storage osd replace 0 --one-copy-fewer
  To withdraw the request, run:
    kubectl castellan -n storage osd replace cancel 0

osd.2 on node2: Remove/Draining for 60m
  its data is being moved to node node22
  1 GiB to move; the other OSDs are then 55% full
  42% (118 of 281 PGs left)

osd.4, osd.5: ReadyForSwap for 43s
  pull the disk serial CL88E1DFA306, slot pci-0000:00:17.0-ata-2 on node node1 and insert a new one
  Do: keep the old disk until all PGs are clean
`
	if diff := cmp.Diff(want, w.Out.String()); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
}

// Without its flag or its namespace, a pasted command would ask for something else, or act on another cluster.
func TestReplaceStatusPrintsWholeCommands(t *testing.T) {
	rebuild := advice.Do("go on").Plugin("storage", "osd replace 5 --same-disk").Then("or cancel it")
	for _, phase := range []cephv1.OSDReplacementPhase{cephv1.OSDReplacementRefused, cephv1.OSDReplacementDraining} {
		w := plugintest.NewWorld(t)
		w.Report(cephv1.OSDReplacement{ID: 5, Phase: phase, WaitingFor: "its store is damaged", Remedy: rebuild})

		status, err := ReplaceStatus(t.Context(), w.Plugin, w.Target())
		if err != nil {
			t.Fatal(err)
		}
		if err := status.Render(&w.Out); err != nil {
			t.Fatal(err)
		}

		if want := "  kubectl castellan -n storage osd replace 5 --same-disk\n"; !strings.Contains(w.Out.String(), want) {
			t.Errorf("in phase %s, the output lacks the line %q:\n%s", phase, want, &w.Out)
		}
	}
}
