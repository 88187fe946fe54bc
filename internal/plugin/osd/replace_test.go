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
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func ask(w *plugintest.World, request func(OSD) (Request, error)) error {
	w.Helper()
	_, err := Submit(w.Context(), w.Plugin, w.Target(), 5, request)
	return err
}

func replace(with string) func(OSD) (Request, error) {
	return func(o OSD) (Request, error) { return RequestReplace(o, with, spec.NoConsent) }
}

// Requesting, naming a disk, a late cancel and abandoning change only the expected annotations.
func TestWrites(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := ask(w, replace("")); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays", "osd.rook.io/replace": "yes-really-replace-osd-5"}, w.Annotations()); diff != "" {
		t.Errorf("asked (-want +got):\n%s", diff)
	}
	version := w.OSD.ResourceVersion
	if err := ask(w, replace("")); err != nil {
		t.Fatal(err)
	}
	if w.Annotations(); w.OSD.ResourceVersion != version {
		t.Error("asking again has written")
	}
	if err := ask(w, RequestCancel); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays"}, w.Annotations()); diff != "" {
		t.Errorf("cancelled (-want +got):\n%s", diff)
	}
	const disk = "/dev/disk/by-id/wwn-0x1"
	if err := ask(w, replace(disk)); err != nil {
		t.Fatal(err)
	}
	w.Annotations()
	w.Annotate(names.ReplaceInProgressAnnotation, "true", names.ReadyForSwapAnnotation, "true")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap})
	if err := ask(w, RequestCancel); err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("cancelling a destroyed OSD: %v", err)
	}
	confirm := func(given string) func(OSD) (Request, error) {
		return func(o OSD) (Request, error) {
			r, err := RequestAbandon(o)
			if err != nil {
				return r, err
			}
			return r, w.Plugin.Confirm("It is purged.", spec.AbandonConfirmation(5), given)
		}
	}
	for _, given := range []string{"", "yes", "yes-really-purge-osd-6"} {
		if err := ask(w, confirm(given)); err == nil || w.Annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("%q: %v, %v", given, err, w.Annotations())
		}
	}
	w.Plugin.Interactive = true
	for _, typed := range []string{"yes\n", ""} {
		w.Plugin.In = strings.NewReader(typed)
		if err := ask(w, confirm("")); err == nil || w.Annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("typed %q: %v", typed, err)
		}
	}
	w.Plugin.In = strings.NewReader("yes-really-purge-osd-5\n")
	if err := ask(w, confirm("")); err != nil {
		t.Fatal(err)
	}
	if got := w.Annotations()[names.ReplaceAbandonAnnotation]; got != "yes-really-purge-osd-5" {
		t.Errorf("abandoned: %q", got)
	}
}

// A concurrent update is not overwritten: the request is validated again.
func TestRace(t *testing.T) {
	w := plugintest.NewWorld(t)
	raced := false
	err := ask(w, func(o OSD) (Request, error) {
		if !raced {
			raced = true
			w.Annotations()
			w.Annotate(names.ReplaceInProgressAnnotation, "true", names.ReplaceAnnotation, "yes-really-replace-osd-5", names.ReadyForSwapAnnotation, "true")
			return Request{Remove: []string{names.ReplaceAnnotation}, Message: "made on an old state"}, nil
		}
		return RequestCancel(o)
	})
	if err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("%v", err)
	}
	if w.Annotations()[names.ReplaceAnnotation] == "" {
		t.Error("the request made on an old state was carried out")
	}
}

func TestNoSuchOSD(t *testing.T) {
	w := plugintest.NewWorld(t)
	_, err := Submit(t.Context(), w.Plugin, w.Target(), 7, replace(""))
	if err == nil || !strings.Contains(err.Error(), "no osd.7") || !strings.Contains(err.Error(), "OSDs there: 5") {
		t.Errorf("%v", err)
	}
	_, err = Submit(t.Context(), w.Plugin, plugin.Target{Namespace: "default", Explicit: true}, 5, replace(""))
	if err == nil || !strings.Contains(err.Error(), "no CephCluster in namespace default") {
		t.Errorf("%v", err)
	}
}

// A replacement is followed to its end.
func TestFollow(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := ask(w, replace("")); err != nil {
		t.Fatal(err)
	}
	w.Annotations()
	done := make(chan error, 1)
	observed := make(chan string, 100)
	w.Plugin.Out = lines(observed)
	go func() { done <- Follow(t.Context(), w.Plugin, w.Cluster, 5, Request{}) }()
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
	expect("Draining  10%")
	w.Annotate(names.ReadyForSwapAnnotation, "true")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap, WaitingFor: "pull the disk (serial S1)", Since: metav1.Now()})
	expect("pull the disk (serial S1)")
	w.Report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementProvisioning, Since: metav1.Now()})
	expect("Provisioning")
	w.Annotate(names.ReplaceInProgressAnnotation, "", names.ReadyForSwapAnnotation, "", names.ReplaceAnnotation, "")
	w.Report()
	expect("starting")
	before := w.OSD.DeepCopy()
	w.OSD.Status.Replicas, w.OSD.Status.ReadyReplicas, w.OSD.Status.AvailableReplicas = 1, 1, 1
	if err := w.Status().Patch(t.Context(), w.OSD, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	expectEnd := <-observed
	if !strings.Contains(expectEnd, "replaced, and running on its new disk") {
		t.Errorf("the end is %q", expectEnd)
	}
}

func TestFollowAbandonedBeforeFirstPoll(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := w.Delete(t.Context(), w.OSD); err != nil {
		t.Fatal(err)
	}
	err := Follow(t.Context(), w.Plugin, w.Cluster, 5, Request{Set: map[string]string{names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(5)}})
	if err != nil || !strings.Contains(w.Out.String(), "abandoned and purged") {
		t.Errorf("%q, %v", w.Out.String(), err)
	}
}

// lines sends each written line to a channel.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// Interrupting a watch prints that the replacement continues.
func TestFollowInterrupted(t *testing.T) {
	w := plugintest.NewWorld(t)
	if err := ask(w, replace("")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := Follow(ctx, w.Plugin, w.Cluster, 5, Request{}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(w.Out.String(), "the replacement continues") {
		t.Errorf("%s", w.Out.String())
	}
}

// One command requests, and one cancels, the replacement of all OSDs on a metadata device.
func TestRequestForAMetadataDevice(t *testing.T) {
	w := plugintest.NewWorld(t)
	record := func(id int, device string) string {
		return fmt.Sprintf(`{"id":%d,"uuid":"u%[1]d","data":{"serial":"HDD%[1]d"},"db":{"serial":%q}}`, id, device)
	}
	w.Annotate(names.OSDRecordAnnotation, record(5, "FAST"))
	for id, o := range map[int]struct{ host, device string }{6: {"", "FAST"}, 7: {"", "OTHER"}, 8: {"elsewhere", "FAST"}} {
		d := &appsv1.Deployment{Spec: *w.OSD.Spec.DeepCopy(), ObjectMeta: metav1.ObjectMeta{Name: spec.Name(id), Namespace: w.Namespace,
			Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: fmt.Sprint(id)},
			Annotations: map[string]string{names.OSDRecordAnnotation: record(id, o.device)}}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: o.host}
		w.Add(d)
	}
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
	if _, err := SubmitMetadataSiblings(t.Context(), w.Plugin, w.Target(), 5, ReplaceOptions{Consent: spec.AcceptLoss}); err == nil {
		t.Error("the loss was accepted without a confirmation")
	}
	expect("unconfirmed")
	request, err := SubmitMetadataSiblings(t.Context(), w.Plugin, w.Target(), 5, ReplaceOptions{Consent: spec.AcceptLoss, Confirm: spec.AcceptLoss.Added(spec.MetadataConfirmation(5))})
	if err == nil {
		_, err = Submit(t.Context(), w.Plugin, w.Target(), 5, request)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect("confirmed", spec.AcceptLoss.Added(spec.MetadataConfirmation(5)), spec.AcceptLoss.Added(spec.MetadataConfirmation(6)))
	if err := CancelMetadataSiblings(t.Context(), w.Plugin, w.Target(), 5); err != nil {
		t.Fatal(err)
	}
	expect("the others cancelled", spec.AcceptLoss.Added(spec.MetadataConfirmation(5)))
}
