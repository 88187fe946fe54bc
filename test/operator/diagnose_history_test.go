package operator_test

import (
	"fmt"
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
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// answerAbout returns the output of why, without its wrapping.
func (w *world) answerAbout(subject string) string {
	w.Helper()
	answer, err := why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: ns}, subject)
	w.must(err)
	var text strings.Builder
	w.must(answer.Render(&text))
	return plugintest.Unwrap(text.String())
}

// reasonsOfCauses returns the operator's codes for the root causes, which -o json has and the text leaves out.
func (w *world) reasonsOfCauses(subject string) (reasons string) {
	w.Helper()
	answer, err := why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: ns}, subject)
	w.must(err)

	for _, cause := range answer.RootCauses {
		reasons += cause.Reason + " "
	}
	return reasons
}

// Every pod gets an evicted predecessor on n1, in phase Failed or Succeeded. Those leftovers are no problem.
func TestWhyIgnoresEvictedPods(t *testing.T) {
	w := newWorld(t)
	var pods corev1.PodList
	w.must(w.client.List(w.Context(), &pods))
	for i, p := range pods.Items {
		w.must(w.sim.AddEvictedPod(w.Context(), &p, "n1", []corev1.PodPhase{corev1.PodFailed, corev1.PodSucceeded}[i%2]))
	}

	w.settle()

	for _, subject := range []string{"cluster", "osd.0", "osd.1", "mon.a", "mon.b", "pool/vms"} {
		if answer := w.answerAbout(subject); !strings.Contains(answer, "No problem found") {
			t.Errorf("why %s finds a problem:\n%s", subject, answer)
		}
	}
}

// The OSDs of n1 are moved to the CRUSH host n2, which leaves two hosts for three copies. why must find that by itself: Ceph stays
// healthy, and the operator has not looked at the pool again.
func TestWhyClusterSeesAHostThatHasLostItsOSDs(t *testing.T) {
	w := newWorld(t)
	tree, err := cephosd.New(w.ceph).Tree(w.Context())
	w.must(err)
	for osd, host := range tree.Buckets("host") {
		if host == "n1" {
			w.must(ceph.Discard(w.ceph.Mon(w.Context(), ceph.Cmd("osd crush move", "name", osd, "args", []string{"host=n2"}))))
		}
	}

	w.ceph.Tick(20)

	const want = "pool vms: cannot become clean: it needs 3 failure domains of type host, and 2 have OSDs"
	w.contains(w.answerAbout("cluster"), want)
	w.statusMatches("HEALTH_OK")
}

// The operator reports a CRUSH host that it has not chosen, leaves it alone, and gives a command that ends the mismatch.
func TestNodeWithTwoCRUSHHostsIsReported(t *testing.T) {
	const warning = "redundancy is lower than Ceph reports"
	const withWarning, withoutWarning = true, false
	w := newWorld(t)
	node, _ := w.diskOf(0)

	// elsewhere becomes the ID of an OSD on another node, which must never get the warning.
	elsewhere := 1
	for other, _ := w.diskOf(elsewhere); other == node; other, _ = w.diskOf(elsewhere) {
		elsewhere++
	}

	setLocation := func(location string) {
		var d appsv1.Deployment
		w.must(w.client.Get(w.Context(), client.ObjectKey{Namespace: ns, Name: spec.Name(0)}, &d))
		d.Annotations[names.CrushLocationAnnotation] = location
		w.must(w.client.Update(w.Context(), &d))
	}

	moveInCeph := func(args ...string) {
		_, err := w.ceph.Mon(w.Context(), ceph.Cmd("osd crush move", "name", "osd.0", "args", args))
		w.must(err)
	}

	// expect checks the CRUSH host of osd.0, and whether why warns of it.
	expect := func(host string, reported bool) {
		t.Helper()
		w.settle()
		w.settle()
		tree, err := cephosd.New(w.ceph).Tree(w.Context())
		if got := tree.Location(0)["host"]; err != nil || got != host {
			t.Fatalf("osd.0 is in CRUSH host %s, error %v; want %s", got, err, host)
		}
		for subject, want := range map[string]bool{"cluster": reported, "pool/vms": reported, "osd.0": reported, fmt.Sprint("osd.", elsewhere): false} {
			if answer := w.answerAbout(subject); strings.Contains(answer, warning) != want {
				t.Errorf("want %q in why %s: %t\n%s", warning, subject, want, answer)
			}
		}
	}

	// advised returns the first group of the pattern, which must match the remedy of "why cluster".
	advised := func(pattern string) string {
		t.Helper()
		answer := w.answerAbout("cluster")
		match := regexp.MustCompile("Do: .*" + pattern).FindStringSubmatch(answer)
		if match == nil {
			t.Fatalf("want the advice %q in:\n%s", pattern, answer)
		}
		return match[1]
	}

	// osd.0 is moved by its annotation, and the advice is to set the annotation back.
	setLocation("root=default host=shelf")
	expect("shelf", withWarning)
	setLocation(advised(`annotate --overwrite deployment rook-ceph-osd-0 castellan.ceph.io/crush-location='(.*)'`))
	expect(node, withoutWarning)

	// osd.0 is moved in Ceph, and the advice is to move it back there.
	moveInCeph("host=shelf")
	expect("shelf", withWarning)
	moveInCeph(advised(`ceph osd crush move osd.0 (\S+)`))
	expect(node, withoutWarning)

	// A second host in another CRUSH root is harmless, because no pool takes copies from both roots.
	moveInCeph("host=fast", "root=ssd")
	expect("fast", withoutWarning)
}
