package crypt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/needs"
)

// These tests run the real cryptsetup on files. Mappings need the storage
// guest: lab/guest/noderun.

type runnerFunc func(args []string) ([]byte, error)

func (f runnerFunc) Run(_ context.Context, _ string, args ...string) ([]byte, error) {
	return f(args)
}

// luksFixture is a node with the two encrypted volumes of one OSD. mappings are the names of their mappings.
type luksFixture struct {
	Host
	t        *testing.T
	volumes  []Volume
	mappings []string
}

const luksFSID = "0d8cbe1a-6b6f-4c1e-9f52-3f1f4f3c7a10"

func (f luksFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f luksFixture) write(path, content string) {
	path = filepath.Join(f.Root, path)
	f.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)))
}

// keys lists the keys that open a volume.
func (f luksFixture) keys(v Volume) string {
	return strings.Join(slices.DeleteFunc([]string{wire.CurrentKey, wire.NextKey, "recovery"}, func(key string) bool {
		ok, err := f.acceptsKey(f.t.Context(), f.Root+v.Path, key)
		f.must(err)
		return !ok
	}), " ")
}

// newFormattedFixture returns two volumes that appear open, with the current key in two slots and a user's own key.
func newFormattedFixture(t *testing.T) luksFixture {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	needs.Program(t, "cryptsetup")

	f := luksFixture{Root: t.TempDir(), Run: run.Exec{}, t: t, volumes: []Volume{{"data", "block", "/dev/sda"}, {strings.Repeat("m", 60), "db", "/dev/sdb"}}}
	for _, key := range []string{wire.CurrentKey, wire.NextKey, "recovery"} {
		f.write(wire.LUKSKeyDir+"/"+key, "the "+key+" key")
	}
	for i, v := range f.volumes {
		f.mappings = append(f.mappings, v.Mapping())
		for _, file := range []string{"dm/name", "dm/uuid", "holders/x", "slaves/" + filepath.Base(v.Path)} {
			f.write(fmt.Sprintf("sys/block/dm-%d/%s", i, file), v.Mapping())
		}
		f.write(v.Path, "")
		f.must(os.Truncate(f.Root+v.Path, 2<<20))
		f.must(f.Format(t.Context(), v, luksFSID))
		for _, key := range []string{"recovery", wire.CurrentKey} {
			f.must(f.cryptsetup(t.Context(), append([]string{"luksAddKey", f.Root + v.Path, f.keyFile(key), "--key-file", f.keyFile(wire.CurrentKey)}, cheapKDF...)...))
		}
	}
	return f
}

// rotate stores two keys and rotates from one to the other.
func (f luksFixture) rotate(with Host, current, next string) error {
	f.write(wire.LUKSKeyDir+"/"+wire.CurrentKey, current)
	f.write(wire.LUKSKeyDir+"/"+wire.NextKey, next)
	return with.Rotate(f.t.Context(), wire.Fingerprint(next), f.mappings)
}

// expectAccepted checks which keys open every volume. In want, "0" is key0, "1" to "3" are the keys of later rotations,
// and "own" is the user's recovery key.
func (f luksFixture) expectAccepted(want string) {
	f.t.Helper()
	for _, v := range f.volumes {
		got := slices.DeleteFunc([]string{key0, "1", "2", "3", "the recovery key"}, func(key string) bool {
			f.write(wire.LUKSKeyDir+"/probe", key)
			ok, err := f.acceptsKey(f.t.Context(), f.Root+v.Path, "probe")
			f.must(err)
			return !ok
		})
		if text := strings.NewReplacer(key0, "0", "the recovery key", "own").Replace(strings.Join(got, " ")); text != want {
			f.t.Fatalf("%s accepts %s, want %s", v.Path, text, want)
		}
	}
}

// key0 is the key with which the volumes are formatted.
const key0 = "the current key"
