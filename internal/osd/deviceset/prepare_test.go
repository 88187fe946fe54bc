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
		request string
		spared  []string
		want    bool
	}{
		"unchanged":             {wiping, []string{"ours"}, false},
		"the setting is off":    {wiping, nil, true},
		"a cluster is back":     {wiping, []string{"ours", "restored"}, true},
		"the Job wipes nothing": {`{}`, []string{"ours"}, false},
	} {
		job := &batchv1.Job{}
		job.Spec.Template.Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: wire.Env, Value: c.request}}}}
		if got := wipeWithdrawn(job, c.spared); got != c.want {
			t.Errorf("%s: wipeWithdrawn = %t, want %t", name, got, c.want)
		}
	}
}
