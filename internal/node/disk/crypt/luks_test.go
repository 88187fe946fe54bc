package crypt

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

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
