package guest

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestWithFault(t *testing.T) {
	const current = `vg-a: 0 8 linear 98:16 2048
vg-a: 8 8 linear 98:32 2048
vg-b: 0 8 delay 98:16 4096 3600000
vg-c: 0 8 linear 98:32 4096
pulled: 0 8 error
`
	want := map[string]string{"vg-a": "0 8 flakey 98:16 2048 0 3600\n8 8 linear 98:32 2048\n", "vg-b": "0 8 flakey 98:16 4096 0 3600\n"}
	if diff := cmp.Diff(want, withFault(current, "98:16", Failing)); diff != "" {
		t.Error(diff)
	}
}
