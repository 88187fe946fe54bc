package operator_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	osdcmd "github.com/castellan-storage/castellan/internal/plugin/osd"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// "osd ls" combines what Ceph and Kubernetes know, and still lists an OSD if one of them has nothing to say.
func TestListOSDs(t *testing.T) {
	w := newWorld(t)
	w.settle()
	expect := func(want string) {
		t.Helper()
		var list osdcmd.Listing
		var err error
		w.readOnly(func() { list, err = osdcmd.List(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, ns)) })
		w.must(err)
		var text strings.Builder
		w.must(list.Render(&text))
		if !regexp.MustCompile(want).MatchString(text.String()) {
			t.Errorf("want %q in:\n%s", want, &text)
		}
	}

	expect(`ID +NODE +DISK +SERIAL +CLASS +USE +STATE +DISK HEALTH\n0 +n\d +/dev/\w+ +\w\S* +\w+ +\d+% of \S+ [GT]iB +up, in +no SMART data\n`)

	_, err := w.ceph.Mon(t.Context(), ceph.Cmd("osd out", "ids", []string{"1"}))
	w.must(err)
	expect(`\n1 .* up, out `)

	// An OSD without its Deployment keeps its node and disk.
	deployment := &appsv1.Deployment{}
	deployment.Namespace = ns
	deployment.Name = "rook-ceph-osd-2"
	w.must(w.client.Delete(t.Context(), deployment))
	expect(`\n2 +n\d +/dev/\w+ +SERIAL\d+ +\w+ .*, in `)

	// Without Ceph, the state is unknown.
	w.plugin.Exec = func(context.Context, *corev1.Pod, string, []string, plugin.Streams) error {
		return errors.New("forbidden")
	}
	expect(`(?s)\n0 +n\d +/dev/\w+ [^\n]* - +unknown .*Not read: connecting to the operator`)
}

// A node reports a new OSD's disk as it found the disk: blank and selected. status must show the OSD that is on it now.
func TestStatusListsDevicesByCephsState(t *testing.T) {
	w := newWorld(t)
	w.settle()
	_, err := w.ceph.Mon(t.Context(), ceph.Cmd("osd out", "ids", []string{"1"}))
	w.must(err)

	v, err := statuscmd.Read(t.Context(), w.plugin, plugin.Target{Namespace: ns})
	w.must(err)
	v.AllDevices = true
	var text strings.Builder
	w.must(v.Render(&text))

	const want = "it holds osd.1 (up, out)"
	if !strings.Contains(text.String(), want) || strings.Contains(text.String(), " Selected ") {
		t.Errorf("want %q and no disk that is only selected in:\n%s", want, &text)
	}
}

func TestReplaceAsksBeforeItTakesAWorkingOSDOut(t *testing.T) {
	w := newWorld(t)
	w.settle()
	_, err := w.ceph.Mon(t.Context(), ceph.Cmd("osd down", "ids", []string{"1"}))
	w.must(err)

	var shown strings.Builder
	w.plugin.Err = &shown
	w.plugin.Out = io.Discard

	const accepted = ""

	// expect runs "osd replace". It must fail with the refusal and write no request, or, if refusal is accepted, write the request.
	expect := func(id int, opt osdcmd.ReplaceOptions, refusal string) {
		t.Helper()
		err := osdcmd.Replace(t.Context(), w.plugin, plugintest.ClusterIn(t, w.plugin, ns), []int{id}, opt)
		w.contains(fmt.Sprint(err), cmp.Or(refusal, "<nil>"))

		var d appsv1.Deployment
		w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: spec.Name(id)}, &d))
		if requested := d.Annotations[names.ReplaceAnnotation] != ""; requested != (refusal == accepted) {
			t.Errorf("with %+v, osd.%d has a request: %t, want %t", opt, id, requested, refusal == accepted)
		}
	}

	expect(0, osdcmd.ReplaceOptions{}, "--confirm yes-really-replace-osd-0")
	if want := `\n0 +n\d +/dev/\w+ +SERIAL\d+ .* up, in [^\n]*\n$`; !regexp.MustCompile(want).MatchString(shown.String()) {
		t.Errorf("want %q before the question, got:\n%s", want, &shown)
	}
	expect(0, osdcmd.ReplaceOptions{With: spec.SameDisk}, "erased")
	expect(0, osdcmd.ReplaceOptions{Consent: spec.OneCopyFewer}, "one copy fewer")
	expect(0, osdcmd.ReplaceOptions{Confirm: "yes-really-replace-osd-2"}, "is incorrect")

	w.plugin.Interactive = true
	w.plugin.In = strings.NewReader("yes-really-replace-osd-0\n")
	expect(0, osdcmd.ReplaceOptions{}, accepted)
	w.plugin.Interactive = false

	// Naming the new disk takes nothing out, and an OSD that is down needs a confirmation only for a loss or an erasure.
	expect(0, osdcmd.ReplaceOptions{With: "/dev/disk/by-id/new"}, accepted)
	expect(1, osdcmd.ReplaceOptions{Consent: spec.AcceptLoss}, "is lost")
	expect(1, osdcmd.ReplaceOptions{With: spec.SameDisk}, "osd.1 (down) may be erased and rebuilt on the same disk at once")
	expect(1, osdcmd.ReplaceOptions{}, accepted)
	w.contains(shown.String(), "osd.1 (down) may be destroyed")

	// Only the request for the OSD that is down has the proof of that.
	osdMap, err := cephosd.New(w.ceph).Dump(t.Context())
	w.must(err)
	for id, want := range []string{"", spec.SeenDown(1, osdMap.OSDs[1].UpFrom)} {
		var d appsv1.Deployment
		w.must(w.client.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: spec.Name(id)}, &d))
		if got := d.Annotations[names.ReplaceSeenDownAnnotation]; got != want {
			t.Errorf("osd.%d is recorded as down with %q, want %q", id, got, want)
		}
	}

	// An OSD may be working if Ceph cannot be asked.
	w.plugin.Exec = func(context.Context, *corev1.Pod, string, []string, plugin.Streams) error {
		return errors.New("forbidden")
	}
	expect(2, osdcmd.ReplaceOptions{}, "--confirm yes-really-replace-osd-2")
}
