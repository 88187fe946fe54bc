package kit

import (
	"errors"
	"fmt"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestBytes(t *testing.T) {
	for n, want := range map[float64]string{
		0.00001:          "0 B",
		1023:             "1023 B",
		999.7 * 1024:     "1000 KiB",
		1010 << 10:       "1010 KiB",
		1.65 * (1 << 20): "1.65 MiB",
		6 << 40:          "6 TiB",
		1 << 61:          "2048 PiB",
	} {
		if got := Bytes(n); got != want {
			t.Errorf("Bytes(%v) = %q, want %q", n, got, want)
		}
	}
}

// Just after a CRD is installed, admission may forbid an owner reference to its kind. That is a wait, unlike other
// refusals.
func TestUndiscoveredOwnerKindIsAWait(t *testing.T) {
	for refusal, want := range map[string]outcome{
		"cannot set blockOwnerDeletion in this case because cannot find RESTMapping": waiting,
		"denied": failed,
	} {
		err := fmt.Errorf("creating Job j: %w", apierrors.NewForbidden(schema.GroupResource{Resource: "jobs"}, "j", errors.New(refusal)))
		if got := (&run{}).classify(Plan{}, err).outcome; got != want {
			t.Errorf("Forbidden with %q: outcome = %s, want %s", refusal, got, want)
		}
	}
}
