package api_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The documented command that substitutes the image must match the current image name, or it
// silently does nothing.
func TestInstallGuideReplacesTheImage(t *testing.T) {
	read := func(path string) string {
		t.Helper()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}

	command := regexp.MustCompile(`name: (\S+), newName: \$REGISTRY/`).FindStringSubmatch(read("../../docs/getting-started/install-offline.md"))
	if command == nil {
		t.Fatal("the offline install guide has no command that replaces the image, want one")
	}

	image := command[1]
	for _, file := range []string{"operator.yaml", "toolbox.yaml"} {
		if !strings.Contains(read("../../deploy/"+file), "image: "+image+":latest\n") {
			t.Errorf("%s has no image %s", file, image)
		}
	}
}
