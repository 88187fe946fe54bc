package crypt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// This file rotates the LUKS key of an OSD's PVCs while they are open. A rotation adds the next key, and marks the key slot
// of the current key as retired. That slot is removed only by the following rotation, so backups of the current key stay
// usable until then.

// retiredToken is the type of the LUKS2 token on the key slot of a replaced key. cryptsetup detaches a
// token when its slot is removed, so it never applies to another key.
const retiredToken = "castellan-retired"

// Check returns ErrWrongKey unless the current key opens every volume. names are the volumes' open mappings. It returns
// another error if the current key does not have the given fingerprint. It changes nothing.
func (h Host) Check(ctx context.Context, fingerprint string, names []string) error {
	current, err := os.ReadFile(h.keyFile(wire.CurrentKey))
	if err != nil {
		return err
	}
	if wire.Fingerprint(string(current)) != fingerprint {
		return errors.New("the stored key is not the one that this check is for")
	}

	for _, name := range names {
		device, err := h.deviceUnder(name)
		if err != nil {
			return err
		}
		accepted, err := h.acceptsKey(ctx, device, wire.CurrentKey)
		if err != nil {
			return err
		}
		if !accepted {
			return fmt.Errorf("%s: %w", name, ErrWrongKey)
		}
	}
	return nil
}

// deviceUnder returns the path of the encrypted device below an open mapping.
func (h Host) deviceUnder(name string) (string, error) {
	mapping, err := h.findMapping(name)
	if err != nil {
		return "", err
	}
	if mapping == nil || len(mapping.slaves) != 1 {
		return "", fmt.Errorf("%s is not open on this node", name)
	}
	return filepath.Join(h.Root, "dev", mapping.slaves[0]), nil
}

// Rotate makes the volumes accept the next key, which must have the given fingerprint. names are the volumes' open
// mappings.
//
// The current key is in backups, so it stays valid until the following rotation. Only keys that an earlier rotation
// replaced are removed. Rotate can be interrupted and repeated.
func (h Host) Rotate(ctx context.Context, fingerprint string, names []string) error {
	current, currentErr := os.ReadFile(h.keyFile(wire.CurrentKey))
	next, err := os.ReadFile(h.keyFile(wire.NextKey))
	if err := errors.Join(err, currentErr); err != nil {
		return err
	}
	if wire.Fingerprint(string(next)) != fingerprint {
		return errors.New("the next key is not the one that this rotation is for")
	}

	// Every volume must accept the next key before any key slot is removed.
	var devices []string
	for _, name := range names {
		device, err := h.deviceUnder(name)
		if err != nil {
			return err
		}
		if err := h.addNextKey(ctx, device); err != nil {
			return fmt.Errorf("adding the next key to %s: %w", name, err)
		}
		devices = append(devices, device)
	}

	// The keys are equal if this rotation is repeated after the operator has made the next key the current one. No key is
	// being replaced then, so none is retired.
	if bytes.Equal(current, next) {
		return nil
	}
	for _, device := range devices {
		if err := h.retireKeySlots(ctx, device); err != nil {
			return err
		}
		if err := h.removeDetachedTokens(ctx, device); err != nil {
			return err
		}
	}
	return nil
}

// addNextKey adds a key slot for the next key, unless there is one, and verifies that the key opens the device.
func (h Host) addNextKey(ctx context.Context, device string) error {
	accepted, err := h.acceptsKey(ctx, device, wire.NextKey)
	if err != nil {
		return err
	}
	if accepted {
		return nil // an earlier run has added it
	}

	add := []string{"luksAddKey", device, h.keyFile(wire.NextKey), "--batch-mode", "--key-file", h.keyFile(wire.CurrentKey)}
	if err := h.cryptsetup(ctx, append(add, cheapKDF...)...); err != nil {
		return err
	}

	accepted, err = h.acceptsKey(ctx, device, wire.NextKey)
	if err != nil {
		return err
	}
	if !accepted {
		return errors.New("the volume does not accept it afterwards")
	}
	return nil
}

// metadata is part of the JSON area of a LUKS2 header. The maps are keyed by ID.
type metadata struct {
	Keyslots map[string]struct{}
	Tokens   map[string]struct {
		Type     string
		Keyslots []string
	}
}

// readMetadata returns the key slots and tokens in a device's LUKS2 header.
func (h Host) readMetadata(ctx context.Context, device string) (m metadata, _ error) {
	out, err := h.Run.Run(ctx, "cryptsetup", "luksDump", device, "--dump-json-metadata")
	if err != nil {
		return m, fmt.Errorf("a rotation needs a LUKS2 header (see cryptsetup-convert): %w", err)
	}
	err = json.Unmarshal(out, &m)
	return m, err
}

// isRetired reports whether a key slot has a retiredToken.
func (m metadata) isRetired(slot string) bool {
	for _, t := range m.Tokens {
		if t.Type == retiredToken && slices.Contains(t.Keyslots, slot) {
			return true
		}
	}
	return false
}

// retireKeySlots marks the key slots of the current key with retiredToken, and removes the slots that an earlier
// rotation marked. A marked slot is kept if it holds the current or next key, as it may after a restore. The
// current key can be in two slots after an interrupted rotation by Rook.
func (h Host) retireKeySlots(ctx context.Context, device string) error {
	header, err := h.readMetadata(ctx, device)
	if err != nil {
		return err
	}

	for _, slot := range slices.Sorted(maps.Keys(header.Keyslots)) {
		holdsCurrentKey, err := h.acceptsKey(ctx, device, wire.CurrentKey, "--key-slot", slot)
		if err != nil {
			return err
		}

		switch {
		case holdsCurrentKey && !header.isRetired(slot):
			err = h.markRetired(ctx, device, slot)
		case !holdsCurrentKey && header.isRetired(slot):
			err = h.removeUnlessNext(ctx, device, slot)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markRetired attaches a retiredToken to a key slot.
func (h Host) markRetired(ctx context.Context, device, slot string) error {
	file, err := os.CreateTemp("", "token")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()

	_, err = fmt.Fprintf(file, `{"type":%q,"keyslots":[%q]}`, retiredToken, slot)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}

	return h.cryptsetup(ctx, "token", "import", device, "--json-file", file.Name())
}

// removeUnlessNext removes a key slot, unless it holds the next key.
func (h Host) removeUnlessNext(ctx context.Context, device, slot string) error {
	holdsNextKey, err := h.acceptsKey(ctx, device, wire.NextKey, "--key-slot", slot)
	if err != nil {
		return err
	}
	if holdsNextKey {
		return nil
	}
	return h.cryptsetup(ctx, "luksKillSlot", device, slot, "--batch-mode", "--key-file", h.keyFile(wire.NextKey))
}

// removeDetachedTokens removes the retiredTokens whose key slots are gone. A header holds only 32 tokens.
func (h Host) removeDetachedTokens(ctx context.Context, device string) error {
	header, err := h.readMetadata(ctx, device)
	if err != nil {
		return err
	}

	for id, token := range header.Tokens {
		if token.Type != retiredToken || len(token.Keyslots) > 0 {
			continue
		}
		if err := h.cryptsetup(ctx, "token", "remove", device, "--token-id", id); err != nil {
			return err
		}
	}
	return nil
}
