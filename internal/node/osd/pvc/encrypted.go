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

// Unlock opens encrypted volumes and returns their plaintext.
func Unlock(ctx context.Context, h crypt.Host, volumes []Volume) (plain []Volume, err error) {
	plain = slices.Clone(volumes)
	for i, v := range volumes {
		plain[i].Unlocked = true
		if plain[i].Path, err = h.Unlock(ctx, v.LUKS()); err != nil {
			return nil, err
		}
	}
	return plain, nil
}

// prepareEncrypted is Prepare inside LUKS. It closes the mappings, because the OSD may start on
// another node.
func (p Preparer) prepareEncrypted(ctx context.Context, req wire.PreparePVC) (osd wire.OSD, err error) {
	defer func() {
		for _, v := range p.Volumes {
			err = errors.Join(err, p.Crypt.Lock(context.WithoutCancel(ctx), v.LUKS().Mapping()))
		}
	}()
	if err := p.encryptBlankVolumes(ctx, req.FSID); err != nil {
		return osd, err
	}
	inner := p
	if inner.Volumes, err = Unlock(ctx, p.Crypt, p.Volumes); err != nil {
		return osd, err
	}
	req.Encrypted = false
	osd, err = inner.Prepare(ctx, req)
	osd.Encrypted = true
	osd.Data.Rotational = rotational(p.dataVolume().Path)
	return osd, err
}

// encryptBlankVolumes encrypts the blank volumes. Nothing is written unless the OSD's key opens all the others.
func (p Preparer) encryptBlankVolumes(ctx context.Context, fsid string) error {
	var blank []crypt.Volume
	for _, v := range p.Volumes {
		header, err := p.Crypt.Header(v.Path)
		if err != nil {
			return fmt.Errorf("reading PVC %s: %w", v.PVC, err)
		}
		switch {
		case header == nil:
			if err := p.CheckBlank(ctx, device.Device{Name: v.PVC, Path: v.Path}); err != nil {
				return err
			}
			blank = append(blank, v.LUKS())
		case header.Keyless && header.For(v.LUKS(), fsid): // an earlier attempt was interrupted in luksFormat
			blank = append(blank, v.LUKS())
		default:
			if _, err := p.Crypt.Unlock(ctx, v.LUKS()); err != nil {
				if header.FSID != "" && header.FSID != fsid {
					return fmt.Errorf("PVC %s is not used: it is encrypted already, by cluster %s; %s", v.PVC, header.FSID, wipeRule)
				}
				return fmt.Errorf("PVC %s is not used: it is encrypted already: %w", v.PVC, err)
			}
		}
	}
	for _, v := range blank {
		if err := p.Crypt.Format(ctx, v, fsid); err != nil {
			return fmt.Errorf("encrypting PVC %s: %w", v.PVC, err)
		}
	}
	return nil
}
