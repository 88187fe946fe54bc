package backup

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"
)

// The build of 86fdde05 wrote testdata/format1.age, for a classic key. It holds a simulated cluster with every kind of resource.
func TestBackupOfFormat1OpensWhole(t *testing.T) {
	file := must(os.ReadFile("testdata/format1.age"))
	keys := must(age.ParseIdentities(bytes.NewReader(must(os.ReadFile("testdata/format1.key")))))

	archive, err := Read(bytes.NewReader(file), keys...)
	if err != nil {
		t.Fatal(err)
	}

	// A field that this build no longer knows would be missing once the archive is encoded again.
	var stored, read any
	if err := json.Unmarshal(must(decrypt(bytes.NewReader(file), maxSize, keys)), &stored); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(must(json.Marshal(archive)), &read); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(stored, read); diff != "" {
		t.Errorf("(-stored +read):\n%s", diff)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
