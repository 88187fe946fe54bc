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

	f := luksFixture{Host: Host{Root: t.TempDir(), Run: run.Exec{}}, t: t, volumes: []Volume{{"data", "block", "/dev/sda"}, {strings.Repeat("m", 60), "db", "/dev/sdb"}}}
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

// Each attempt makes one change to a header and is then killed.
func TestRotateInterruptedAfterEveryWrite(t *testing.T) {
	f := newFormattedFixture(t)
	killed := errors.New("killed")
	killedAfterWrite := Host{Root: f.Root, Run: runnerFunc(func(args []string) ([]byte, error) {
		if out, err := f.Run.Run(t.Context(), "cryptsetup", args...); err != nil || args[0] == "open" || args[0] == "luksDump" {
			return out, err
		}
		return nil, killed
	})}
	for _, step := range []struct {
		current, next, want string
		writes              int
	}{{current: key0, next: "1", want: "0 1 own", writes: 6}, {current: "1", next: "2", want: "1 2 own", writes: 12}} {
		writes, err := 0, f.rotate(killedAfterWrite, step.current, step.next)
		for ; errors.Is(err, killed) && writes < 20; writes++ {
			f.must(f.Check(t.Context(), wire.Fingerprint(step.current), f.mappings))
			err = f.rotate(killedAfterWrite, step.current, step.next)
		}
		f.expectAccepted(step.want)
		if err != nil || writes != step.writes {
			t.Errorf("the rotation ended with %v after %d writes, want success after %d", err, writes, step.writes)
		}
	}

	// A Job that is repeated after the operator has stored the new key must remove nothing.
	f.must(f.rotate(f.Host, "2", "2"))
	f.expectAccepted("1 2 own")
	if m, err := f.readMetadata(t.Context(), f.Root+f.volumes[0].Path); err != nil || len(m.Tokens) != 1 {
		t.Errorf("metadata = %+v, %v; want one token", m, err)
	}
}

func TestKeysOfLaterRotationsAreTried(t *testing.T) {
	f := newFormattedFixture(t)
	f.write(wire.LUKSKeyDir+"/"+wire.CurrentKey, "revoked")
	f.write(wire.LUKSKeyDir+"/"+wire.NextKey+"-0", "also revoked")
	f.write(wire.LUKSKeyDir+"/"+wire.NextKey+"-1", key0)
	got, err := f.acceptedKey(t.Context(), f.Root+f.volumes[0].Path)
	if want := f.keyFile(wire.NextKey + "-1"); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// A restore from a backup makes an older key the current one again. No rotation may then remove a key that is still
// needed.
func TestRotateAfterARestore(t *testing.T) {
	f := newFormattedFixture(t)
	f.must(f.rotate(f.Host, key0, "1"))
	f.must(f.rotate(f.Host, key0, "2")) // The backup is from before the first rotation.
	f.expectAccepted("0 1 2 own")
	f.must(f.rotate(f.Host, "2", "3"))
	f.expectAccepted("1 2 3 own")
	f.must(f.rotate(f.Host, key0, "2")) // The backup is from the middle of the second rotation. Key 2 has been retired since.
	f.expectAccepted("1 2 3 own")
	if err := f.rotate(f.Host, key0, "4"); err == nil {
		t.Error("a removed key has authorized a rotation")
	}
	f.expectAccepted("1 2 3 own")
}

func TestCheck(t *testing.T) {
	f := newFormattedFixture(t)
	f.must(f.Check(t.Context(), wire.Fingerprint(key0), f.mappings))
	for name, err := range map[string]error{
		"another key":      f.Check(t.Context(), wire.Fingerprint("1"), f.mappings),
		"a closed mapping": f.Check(t.Context(), wire.Fingerprint(key0), []string{"closed"}),
	} {
		if err == nil || errors.Is(err, ErrWrongKey) {
			t.Errorf("%s: Check = %v, want an error other than ErrWrongKey", name, err)
		}
	}

	// The current key is removed from both of its slots on the second volume.
	for range 2 {
		f.must(f.cryptsetup(t.Context(), "luksRemoveKey", f.Root+f.volumes[1].Path, "--key-file", f.keyFile(wire.CurrentKey)))
	}
	if err := f.Check(t.Context(), wire.Fingerprint(key0), f.mappings); !errors.Is(err, ErrWrongKey) {
		t.Errorf("the second volume has lost the key: %v", err)
	}
}

func TestRotateKeepsCurrentKeyUnlessNextWorks(t *testing.T) {
	f := newFormattedFixture(t)
	// On this host, luksAddKey reports success without adding the key.
	lossy := Host{Root: f.Root, Run: runnerFunc(func(args []string) ([]byte, error) {
		if args[0] == "luksAddKey" {
			return nil, nil
		}
		return f.Run.Run(t.Context(), "cryptsetup", args...)
	})}
	for want, err := range map[string]error{
		"not the one":     f.Rotate(t.Context(), wire.Fingerprint("another"), f.mappings),
		"does not accept": lossy.Rotate(t.Context(), wire.Fingerprint("the next key"), f.mappings),
		"is not open":     f.Rotate(t.Context(), wire.Fingerprint("the next key"), append(f.mappings, "closed")),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(f.keys(f.volumes[0]), wire.CurrentKey) {
			t.Errorf("Rotate = %v with the keys %s, want the error %q and the current key kept", err, f.keys(f.volumes[0]), want)
		}
	}
}

func TestHeader(t *testing.T) {
	f := newFormattedFixture(t)
	v := f.volumes[1]
	if h, err := f.Header(v.Path); err != nil || !h.For(v, luksFSID) || h.For(v, "other") || h.For(f.volumes[0], luksFSID) || h.Keyless || len(h.UUID) != 36 {
		t.Errorf("Header = %+v, %v; want a uuid, a key slot, and a match only for its own volume and cluster", h, err)
	}
	f.must(f.cryptsetup(t.Context(), "erase", "--batch-mode", f.Root+v.Path))
	if h, err := f.Header(v.Path); err != nil || !h.Keyless {
		t.Errorf("without key slots: Header = %+v, %v; want Keyless", h, err)
	}
}

func TestLockWhenDoneLeavesMappingsToTheNextPod(t *testing.T) {
	f := newFormattedFixture(t)
	var ran []string
	f.Run = runnerFunc(func(args []string) ([]byte, error) { ran = append(ran, args...); return nil, nil })
	successor, err := f.takeLease(f.mappings[0])
	f.must(err)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	f.must(errors.Join(f.LockWhenDone(ctx, f.mappings), successor.Close()))
	if !slices.Equal(ran, []string{"close", f.mappings[1]}) {
		t.Errorf("ran %v, want only the mapping closed that the next pod has no lease on", ran)
	}
}
