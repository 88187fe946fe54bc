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
)

// These tests run the real cryptsetup (see hack/packages) on files. Mappings need the storage
// guest: lab/guest/noderun.

type runnerFunc func(args []string) error

func (f runnerFunc) Run(_ context.Context, _ string, args ...string) ([]byte, error) {
	return nil, f(args)
}

type luksFixture struct {
	Host
	t       *testing.T
	volumes []Volume
	names   []string
}

const luksFSID = "0d8cbe1a-6b6f-4c1e-9f52-3f1f4f3c7a10"

func (f luksFixture) ok(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f luksFixture) write(path, content string) {
	path = filepath.Join(f.Root, path)
	f.ok(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)))
}

// keys lists the keys that open a volume.
func (f luksFixture) keys(v Volume) string {
	return strings.Join(slices.DeleteFunc([]string{wire.CurrentKey, wire.NextKey, "recovery"}, func(key string) bool {
		ok, err := f.accepts(f.t.Context(), f.Root+v.Path, key)
		f.ok(err)
		return !ok
	}), " ")
}

// formatted returns two volumes that appear open, with the current key in two slots and a user's own key.
func formatted(t *testing.T) luksFixture {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	f := luksFixture{Host: Host{Root: t.TempDir(), Run: run.Exec{}}, t: t, volumes: []Volume{{"data", "block", "/dev/sda"}, {strings.Repeat("m", 60), "db", "/dev/sdb"}}}
	for _, key := range []string{wire.CurrentKey, wire.NextKey, "recovery"} {
		f.write(wire.LUKSKeyDir+"/"+key, "the "+key+" key")
	}
	for i, v := range f.volumes {
		f.names = append(f.names, v.Mapping())
		for _, file := range []string{"dm/name", "dm/uuid", "holders/x", "slaves/" + filepath.Base(v.Path)} {
			f.write(fmt.Sprintf("sys/block/dm-%d/%s", i, file), v.Mapping())
		}
		f.write(v.Path, "")
		f.ok(os.Truncate(f.Root+v.Path, 2<<20))
		f.ok(f.Format(t.Context(), v, luksFSID))
		for _, key := range []string{"recovery", wire.CurrentKey} {
			f.ok(f.cryptsetup(t.Context(), append([]string{"luksAddKey", f.Root + v.Path, f.keyFile(key), "--key-file", f.keyFile(wire.CurrentKey)}, cheapKDF...)...))
		}
	}
	return f
}

// Each attempt makes one change to a header and is then killed.
func TestRotateInterruptedAfterEveryWrite(t *testing.T) {
	f := formatted(t)
	killed, writes := errors.New("killed"), 0
	dying := Host{Root: f.Root, Run: runnerFunc(func(args []string) error {
		if err := f.cryptsetup(t.Context(), args...); err != nil || args[0] == "open" {
			return err
		}
		return killed
	})}
	for ; writes < 10; writes++ {
		err := dying.Rotate(t.Context(), wire.Fingerprint("the next key"), f.names)
		keys := f.keys(f.volumes[0]) + ", " + f.keys(f.volumes[1])
		if strings.Count(keys, wire.CurrentKey) < 2 && strings.Count(keys, wire.NextKey) < 2 {
			t.Fatalf("no stored key opens both volumes: %s", keys)
		}
		if !errors.Is(err, killed) {
			if err != nil || keys != "next recovery, next recovery" {
				t.Errorf("ended with %s: %v", keys, err)
			}
			break
		}
	}
	if writes != 6 {
		t.Errorf("%d writes", writes)
	}
	// A Job that is repeated after the operator has stored the new key must not remove it.
	f.write(wire.LUKSKeyDir+"/"+wire.CurrentKey, "the next key")
	f.ok(f.Rotate(t.Context(), wire.Fingerprint("the next key"), f.names))
	if keys := f.keys(f.volumes[0]); keys != "current next recovery" {
		t.Errorf("after a repetition: %s", keys)
	}
}

func TestRotateKeepsCurrentKeyUnlessNextWorks(t *testing.T) {
	f := formatted(t)
	lossy := Host{Root: f.Root, Run: runnerFunc(func(args []string) error {
		if args[0] == "luksAddKey" {
			return nil
		}
		return f.cryptsetup(t.Context(), args...)
	})}
	for want, err := range map[string]error{
		"not the one":     f.Rotate(t.Context(), wire.Fingerprint("another"), f.names),
		"does not accept": lossy.Rotate(t.Context(), wire.Fingerprint("the next key"), f.names),
		"is not open":     f.Rotate(t.Context(), wire.Fingerprint("the next key"), append(f.names, "closed")),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(f.keys(f.volumes[0]), wire.CurrentKey) {
			t.Errorf("%s: %v, keys %s", want, err, f.keys(f.volumes[0]))
		}
	}
}

func TestHeader(t *testing.T) {
	f := formatted(t)
	v := f.volumes[1]
	if h, err := f.Header(v.Path); err != nil || !h.For(v, luksFSID) || h.For(v, "other") || h.For(f.volumes[0], luksFSID) || h.Keyless || len(h.UUID) != 36 {
		t.Errorf("%+v, %v", h, err)
	}
	f.ok(f.cryptsetup(t.Context(), "erase", "--batch-mode", f.Root+v.Path))
	if h, err := f.Header(v.Path); err != nil || !h.Keyless {
		t.Errorf("without key slots: %+v, %v", h, err)
	}
}

func TestLockWhenDoneLeavesMappingsToTheNextPod(t *testing.T) {
	f := formatted(t)
	var ran []string
	f.Run = runnerFunc(func(args []string) error { ran = append(ran, args...); return nil })
	successor, err := f.lease(f.names[0])
	f.ok(err)
	ctx, stop := context.WithCancel(t.Context())
	stop()
	f.ok(errors.Join(f.LockWhenDone(ctx, f.names), successor.Close()))
	if !slices.Equal(ran, []string{"close", f.names[1]}) {
		t.Errorf("ran %v", ran)
	}
}
