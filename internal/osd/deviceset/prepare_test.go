package deviceset

import (
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func TestWipeWithdrawn(t *testing.T) {
	const wiping = `{"wipeExcept":["ours"]}`
	for name, c := range map[string]struct {
		// request is that of the existing Job, and spared is the current list of the clusters that must not be wiped.
		request string
		spared  []string
		want    bool
	}{
		"unchanged":             {request: wiping, spared: []string{"ours"}, want: false},
		"the setting is off":    {request: wiping, spared: nil, want: true},
		"a cluster is back":     {request: wiping, spared: []string{"ours", "restored"}, want: true},
		"the Job wipes nothing": {request: `{}`, spared: []string{"ours"}, want: false},
	} {
		job := &batchv1.Job{}
		job.Spec.Template.Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: wire.Env, Value: c.request}}}}
		if got := wipeWithdrawn(job, c.spared); got != c.want {
			t.Errorf("%s: wipeWithdrawn = %t, want %t", name, got, c.want)
		}
	}
}
