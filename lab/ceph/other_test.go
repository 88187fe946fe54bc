package ceph

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/build"
)

func TestOtherImagesChangeTheManifests(t *testing.T) {
	for source, other := range map[string]bool{"": false, "registry.example/image:1": true} {
		t.Setenv(build.EnvCephImage, source)
		t.Setenv(build.EnvCSIImage, source)
		settings, err := (&Lab{}).settings()
		if err != nil {
			t.Fatal(err)
		}
		if conf := string(settings); strings.Contains(conf, "osd_class_dir") == other || !strings.Contains(conf, "    [global]\n    # ") {
			t.Errorf("with the image %q, want osd_class_dir only for the lab's own:\n%s", source, conf)
		}
		if set := string(forCSIImage([]byte(ImageSet))); strings.Contains(set, "plugin: "+build.ImageCSI) != other {
			t.Errorf("with the image %q, the drivers get:\n%s", source, set)
		}
	}
}
