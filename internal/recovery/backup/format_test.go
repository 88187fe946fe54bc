package backup

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/state"
)

// The build of 86fdde05 wrote testdata/format1.age, for a classic key. That of f6fa19cc, the first that could collect a backup, wrote
// the other file. Each holds a simulated cluster with every kind of resource.
func TestBackupOfFormat1OpensWhole(t *testing.T) {
	for _, name := range []string{"format1", "format1-f6fa19cc"} {
		file := must(os.ReadFile("testdata/" + name + ".age"))
		keys := must(age.ParseIdentities(bytes.NewReader(must(os.ReadFile("testdata/" + name + ".key")))))

		archive, err := Read(bytes.NewReader(file), keys...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		// The objects may differ from the stored ones only by the migrations.
		plain := must(decrypt(bytes.NewReader(file), maxSize, keys))
		stored := decoded[map[string]any](plain)
		migrated := state.Current().UpgradeObjects(decoded[struct{ Objects []*object }](plain).Objects)
		stored["objects"] = decoded[any](must(json.Marshal(migrated)))

		// A field that this build no longer knows would be missing once the archive is encoded again.
		if diff := cmp.Diff(stored, decoded[map[string]any](must(json.Marshal(archive))), onlyStoredFields); diff != "" {
			t.Errorf("%s (-stored +read):\n%s", name, diff)
		}
	}
}

// onlyStoredFields ignores the fields that were added to the format after a file was written.
var onlyStoredFields = cmp.FilterPath(func(path cmp.Path) bool {
	stored, _ := path.Last().Values()
	_, isField := path.Last().(cmp.MapIndex)
	return isField && !stored.IsValid()
}, cmp.Ignore())

func TestObjectsOfABackupAreMigrated(t *testing.T) {
	key := newKey(t)
	driver := newObject("csi.ceph.io/v1", "Driver")
	driver.SetFinalizers([]string{"castellan.ceph.io/csidriver", "example.com/hold"})
	old := sample()
	old.Objects = append(old.Objects, driver)

	archive := must(Read(bytes.NewReader(encrypted(t, old, key.Recipient())), key))
	if got := archive.OfKind("Driver")[0].GetFinalizers(); !slices.Equal(got, []string{"example.com/hold"}) {
		t.Errorf("the Driver has the finalizers %v, want only the one that is not retired", got)
	}
}

func TestBackupOfNewerStateIsRefused(t *testing.T) {
	key := newKey(t)
	newer := sample()
	newer.State = state.Stamp{Version: state.Current().Version + 1, Release: "v9.0.0"}

	if _, err := Read(bytes.NewReader(encrypted(t, newer, key.Recipient())), key); err == nil || !strings.Contains(err.Error(), "v9.0.0 or later") {
		t.Errorf("Read = %v, want an error that names v9.0.0", err)
	}
}

func decoded[T any](data []byte) (value T) {
	err := json.Unmarshal(data, &value)
	return must(value, err)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
