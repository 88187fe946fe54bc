package state_test

import (
	"encoding/json"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/state"
)

var update = flag.Bool("update", false, "add new shapes to "+shapesFile)

// shapesFile has every shape that a release has stored. Lines are added, and never removed.
const shapesFile = "testdata/shapes.txt"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func readPinned() sets.Set[string] {
	return sets.New(strings.Split(strings.TrimSpace(string(must(os.ReadFile(shapesFile)))), "\n")...)
}

// unmigrated returns the pinned shapes that are gone from the source, and that no migration retires.
func unmigrated(format state.Format, pinned, current sets.Set[string]) []string {
	var retired []string
	for _, m := range format.Migrations {
		retired = append(retired, m.Retires...)
	}
	return slices.DeleteFunc(sets.List(pinned.Difference(current)), func(line string) bool {
		return slices.ContainsFunc(retired, func(beginning string) bool {
			rest, found := strings.CutPrefix(line, beginning)
			return found && (rest == "" || strings.ContainsAny(rest[:1], " .[{"))
		})
	})
}

func TestStoredStateIsPinned(t *testing.T) {
	pinned, current := readPinned(), readShapes(t, repository)
	if *update {
		pinned = pinned.Union(current)
		if err := os.WriteFile(shapesFile, []byte(strings.Join(sets.List(pinned), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	const guide = "see docs/development/records.md"
	if added := sets.List(current.Difference(pinned)); len(added) > 0 {
		t.Errorf("these shapes are not pinned; if the last release copes with them, run go test ./internal/state -update (%s):\n%s", guide, strings.Join(added, "\n"))
	}
	if gone := unmigrated(state.Current(), pinned, current); len(gone) > 0 {
		t.Errorf("earlier releases have stored these shapes; keep them, or add a migration (%s):\n%s", guide, strings.Join(gone, "\n"))
	}

	problems, opened := openSamples(t, state.Current(), pinned, current)
	if len(problems) > 0 {
		t.Errorf("this build would not read these parts of the samples; add a migration (%s):\n%s", guide, strings.Join(sets.List(problems), "\n"))
	}
	if len(opened) < 35 {
		t.Errorf("the samples cover only %v, want at least 35 places", sets.List(opened))
	}
}

// The parsers check more than the shape. They must accept each unfinished operation of the samples.
func TestOperationsOfEarlierBuildsContinue(t *testing.T) {
	objects, _ := readSamples(t)
	found := sets.New[string]()
	for _, obj := range state.Current().UpgradeObjects(objects) {
		var err error
		annotations, data := obj.GetAnnotations(), dataOf(obj)
		switch {
		case annotations[names.ReplacementStateAnnotation] != "":
			var d appsv1.Deployment
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.Object, &d); err != nil {
				t.Fatal(err)
			}
			record, _ := reports.OnDeployment(&d)
			var saved *plan.SavedState
			if saved, err = plan.ParseSavedState(annotations[names.ReplacementStateAnnotation], record.ID); err == nil {
				found.Insert(saved.Operation.Noun())
			}
		case obj.GetKind() == "Secret" && identity.RestoreOf(annotations).Volumes:
			found.Insert("restore of volumes")
		case data[osdkey.RecordField] != "":
			_, err = osdkey.Parse(map[string][]byte{osdkey.RecordField: []byte(data[osdkey.RecordField])})
			found.Insert("key of an OSD")
		case data[endpoints.PlacingKey] != "":
			_, err = endpoints.Parse(data)
			found.Insert("new mon")
		case obj.GetKind() == "ObjectBucket":
			found.Insert("bucket with " + fieldpath.String(obj, "spec", "reclaimPolicy"))
		}
		if err != nil {
			t.Errorf("%s %s: %v", obj.GetKind(), obj.GetName(), err)
		}
	}

	// The bucket's class has the policy Delete, and its claim was held.
	want := sets.New("replacement", "removal", "migration", "restore of volumes", "key of an OSD", "new mon", "bucket with Retain")
	if missing := want.Difference(found); len(missing) > 0 {
		t.Errorf("found %v in the samples, want %v too", sets.List(found), sets.List(missing))
	}
}

// Migrations also run on state that has been migrated.
func TestMigrationsChangeNothingTwice(t *testing.T) {
	objects, inCeph := readSamples(t)
	format := state.Current()

	objects = format.UpgradeObjects(objects)
	once := string(must(json.Marshal(objects)))
	if twice := string(must(json.Marshal(format.UpgradeObjects(objects)))); twice != once {
		t.Error("a second run of the migrations has changed an object")
	}
	for _, s := range inCeph {
		name := s.Key
		if s.Omap != "" {
			name = s.Omap
		}
		once := format.UpgradeCephRecord(name, []byte(s.Value))
		if twice := format.UpgradeCephRecord(name, once); string(twice) != string(once) {
			t.Errorf("a second run of the migrations has changed %s from %s to %s", name, once, twice)
		}
	}
}

// Each change is one that a later release might make. It fails TestStoredStateIsPinned until it has its migration.
func TestChangesNeedAMigration(t *testing.T) {
	changes := []struct {
		name string
		edit sourceEdit
		// gone is a part of the pinned shapes that the change ends, and of the problems with the samples.
		gone       string
		migrations []state.Migration
	}{
		{
			name: "the guard of a restore moves to another object",
			edit: sourceEdit{"names/annotations.go", `\+on=Secret[^+]*([^\n]*\n\s*RestoringVolumesAnnotation )`, "+on=CephCluster $1"},
			gone: "key castellan.ceph.io/restoring-volumes on Secret", migrations: moveGuard(),
		},
		{
			name: "the progress of a restore gets other fields",
			edit: sourceEdit{"recovery/restore/restore.go", `json:"repair"`, `json:"mons"`},
			gone: "mon-repair-progress(restore) .repair", migrations: []state.Migration{reshapeProgress()},
		},
		{
			name: "the request for a removal is renamed",
			edit: sourceEdit{"names/annotations.go", `"remove-osd"`, `"retire-osd"`},
			gone: "key castellan.ceph.io/remove-osd", migrations: []state.Migration{renameRemoval()},
		},
		{
			name: "a finalizer is retired",
			edit: sourceEdit{"names/labels.go", `"driver\.csi\.ceph\.io"`, `"volumes.csi.ceph.io"`},
			gone: "key driver.csi.ceph.io", migrations: []state.Migration{state.RetireFinalizer("driver.csi.ceph.io", drivers)},
		},
		{
			name: "a record moves to another ConfigMap",
			edit: sourceEdit{"cluster/cephx/rotation.go", `"rook-ceph-cephx-rotation"`, `"castellan-rotation"`},
			gone: "ConfigMap rook-ceph-cephx-rotation:record", migrations: moveRotation(),
		},
		{
			name: "a field of a record in Ceph is renamed",
			edit: sourceEdit{"storage/pools/pools.go", `json:"settledPlacement`, `json:"placement`},
			gone: "Ceph castellan/pools/<pool> .settledPlacement",
			migrations: []state.Migration{{
				Retires: []string{"Ceph castellan/pools/<pool> .settledPlacement"},
				CephRecord: func(_ string, value []byte) []byte {
					return []byte(strings.Replace(string(value), `"settledPlacement":`, `"placement":`, 1))
				},
			}},
		},
	}

	// Reading the types takes seconds, so all changes are made at once.
	edits := []sourceEdit{{"storage/pools/pools.go", `\z`, "\nconst quotas = record.InCeph[int](\"castellan/quotas/<pool>\")\n"}}
	migrated := state.Current()
	for _, c := range changes {
		edits = append(edits, c.edit)
		migrated.Migrations = append(migrated.Migrations, c.migrations...)
	}
	pinned, changed := readPinned(), readShapes(t, repository, edits...)

	if added := changed.Difference(pinned); !added.Has("Ceph castellan/quotas/<pool> . integer") {
		t.Errorf("the shapes that are not pinned are %v, want the new record among them", sets.List(added))
	}

	gone := unmigrated(state.Current(), pinned, changed)
	problems, _ := openSamples(t, state.Current(), pinned, changed)
	for _, c := range changes {
		mentions := func(line string) bool { return strings.Contains(line, c.gone) }
		if !slices.ContainsFunc(gone, mentions) || !slices.ContainsFunc(sets.List(problems), mentions) {
			t.Errorf("%s: want %q among the shapes %q and among the samples' problems %q", c.name, c.gone, gone, sets.List(problems))
		}
	}

	problems, _ = openSamples(t, migrated, pinned, changed)
	if gone := unmigrated(migrated, pinned, changed); len(gone) > 0 || len(problems) > 0 {
		t.Errorf("with the migrations, %q are gone and %q are not read; want neither", gone, sets.List(problems))
	}
}
