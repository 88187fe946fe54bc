package migrate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/names"
)

// The user of osd.0 was removed, and the key of osd.1 changed. osd.2 fails for another reason.
func TestOSDWithRejectedKeyStartsAgain(t *testing.T) {
	const rejected = "monclient(hunting): handle_auth_bad_method server allowed_methods [2] but i only support [2]"
	f := newFixture(t)
	f.Core("sdb")
	f.reconcile()
	caps := must(auth.New(f.ceph).Get(t.Context(), "osd.0")).Caps
	f.check(auth.Remove("osd.0").Do(t.Context(), f.ceph))
	f.check(auth.Rotate("osd.1", "").Do(t.Context(), f.ceph))

	// log is the OSD's last message, and restarted is the Deployment that the operator must change, if any.
	for _, c := range []struct{ id, log, restarted string }{
		{id: "0", log: rejected, restarted: "osd-0"},
		{id: "1", log: rejected, restarted: "osd-1"},
		{id: "2", log: "unable to read label"},
	} {
		before := f.workloads()
		f.Sim.Break("osd."+c.id, true)
		must(f.Sim.Step(t.Context()))
		for _, pod := range f.list(&corev1.Pod{}) {
			if pod.Labels[names.OSDIDLabel] == c.id {
				f.patch(pod, `status: {containerStatuses: [{name: osd, restartCount: 3, state: {waiting: {reason: CrashLoopBackOff}},
  lastState: {terminated: {exitCode: 1, message: "`+c.log+`"}}}]}`)
			}
		}
		f.reconcile()
		f.equal("restarted", c.restarted, f.restarted(before))

		// The OSD can start again.
		f.Sim.Break("osd."+c.id, false)
		for _, pod := range f.list(&corev1.Pod{}) {
			if pod.Labels[names.OSDIDLabel] == c.id {
				f.patch(pod, `status: {containerStatuses: null}`)
			}
		}
		f.reconcile()

		if c.restarted != "" {
			user := must(auth.New(f.ceph).Get(t.Context(), "osd."+c.id))
			secret := f.get(&corev1.Secret{ObjectMeta: meta(f.get(daemon(c.restarted)).Annotations[names.KeyringAnnotation])})
			f.equal("the pod has Ceph's key", true, strings.Contains(string(secret.Data["keyring"]), user.Key.Reveal()))
			f.equal("caps", caps, user.Caps)
		}
	}

	f.expectReady()
}
