package layout_test

import (
	"os"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/csi/layout"
)

func TestLabBuildsTheDefaultSidecars(t *testing.T) {
	goMod, err := os.ReadFile("../../../lab/modules/sidecars/go.mod")
	if err != nil {
		t.Fatal(err)
	}

	for _, key := range []string{layout.ImageAttacher, layout.ImageProvisioner, layout.ImageResizer, layout.ImageSnapshotter} {
		_, version, _ := strings.Cut(layout.BuiltInImages()[key], ":")
		major, _, _ := strings.Cut(version, ".")
		if want := "external-" + key + "/" + major + " " + version + " "; !strings.Contains(string(goMod), want) {
			t.Errorf("the lab does not require %q; run hack/pin-sidecars", want)
		}
	}
}
