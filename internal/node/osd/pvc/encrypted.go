package pvc

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// LUKS returns the volume as package crypt describes it.
func (v Volume) LUKS() crypt.Volume {
	return crypt.Volume{PVC: v.PVC, Role: string(v.Role), Path: v.Path}
}

// Unlock opens encrypted volumes, and returns the same volumes with the paths of their plaintext.
func Unlock(ctx context.Context, host crypt.Host, volumes []Volume) (plain []Volume, err error) {
	plain = slices.Clone(volumes)
	for i, v := range volumes {
		plain[i].Unlocked = true
		plain[i].Path, err = host.Unlock(ctx, v.LUKS())
		if err != nil {
			return nil, err
		}
	}
	return plain, nil
}

// prepareEncrypted encrypts the volumes and prepares the OSD on their plaintext.
func (p Preparer) prepareEncrypted(ctx context.Context, req wire.PreparePVC) (osd wire.OSD, err error) {
	// The mappings are always closed, even after a cancellation, because the OSD may start on another node.
	defer func() {
		for _, v := range p.Volumes {
			err = errors.Join(err, p.Crypt.Lock(context.WithoutCancel(ctx), v.LUKS().Mapping()))
		}
	}()

	if err := p.encryptBlankVolumes(ctx, req.FSID); err != nil {
		return osd, err
	}

	// Inside the mappings, the OSD is prepared like an unencrypted one.
	plaintext := p
	plaintext.Volumes, err = Unlock(ctx, p.Crypt, p.Volumes)
	if err != nil {
		return osd, err
	}
	req.Encrypted = false
	osd, err = plaintext.Prepare(ctx, req)

	// Prepare has seen only the mapping, so the type of disk is read again from the volume below it.
	osd.Encrypted = true
	osd.Data.Rotational = isRotational(p.dataVolume().Path)
	return osd, err
}

// encryptBlankVolumes formats the blank volumes with LUKS. Nothing is written unless the OSD's key opens all the others.
func (p Preparer) encryptBlankVolumes(ctx context.Context, fsid string) error {
	// All volumes are checked before any is formatted, so that a refusal leaves every volume as it was.
	var blank []crypt.Volume
	for _, vol := range p.Volumes {
		header, err := p.Crypt.Header(vol.Path)
		if err != nil {
			return fmt.Errorf("reading PVC %s: %w", vol.PVC, err)
		}

		switch {
		case header == nil:
			if err := p.CheckBlank(ctx, device.Device{Name: vol.PVC, Path: vol.Path}); err != nil {
				return err
			}
			blank = append(blank, vol.LUKS())
		case header.Keyless && header.For(vol.LUKS(), fsid):
			// An earlier attempt for this PVC was interrupted in luksFormat. A header without a key slot protects no data,
			// so the volume can be formatted again.
			blank = append(blank, vol.LUKS())
		default:
			// A header that this OSD's key opens is kept. Any other header may protect someone's data.
			if _, err := p.Crypt.Unlock(ctx, vol.LUKS()); err != nil {
				if header.FSID != "" && header.FSID != fsid {
					return fmt.Errorf("PVC %s is not used: it is encrypted already, by cluster %s; %s", vol.PVC, header.FSID, wipeRule)
				}
				return fmt.Errorf("PVC %s is not used: it is encrypted already: %w", vol.PVC, err)
			}
		}
	}

	for _, vol := range blank {
		if err := p.Crypt.Format(ctx, vol, fsid); err != nil {
			return fmt.Errorf("encrypting PVC %s: %w", vol.PVC, err)
		}
	}
	return nil
}
