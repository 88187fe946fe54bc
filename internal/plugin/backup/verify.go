package backup

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
)

// Verification is the result of comparing a backup with its cluster.
type Verification struct {
	// Backup describes the backup and its contents.
	Backup string `json:"backup"`
	// Outdated says what a restore would lack.
	Outdated []string `json:"outdated,omitempty"`
	// Omitted names the objects that the backup left out, because they were oversized or could not be read.
	Omitted []string `json:"omitted,omitempty"`
	// Refused names each object that the API server would not accept, and why.
	Refused []string `json:"refused,omitempty"`
}

// Verify compares a backup with the cluster, and checks that the API server would accept its objects. A backup of
// another cluster is an error.
func Verify(ctx context.Context, p *plugin.Plugin, target plugin.Target, file, keyFile string) (Verification, error) {
	archive, err := Open(file, keyFile)
	if err != nil {
		return Verification{}, err
	}

	current, err := collectBackup(ctx, p, target)
	if err != nil {
		return Verification{}, fmt.Errorf("%s is a readable %s, but cannot be compared: %w", file, archive, err)
	}
	if archive.FSID != current.FSID {
		return Verification{}, fmt.Errorf("%s belongs to another cluster: it is a %s, and this cluster has the fsid %s", file, archive, current.FSID)
	}

	refused, err := restore.TryObjects(ctx, p.Client, archive)
	if err != nil {
		return Verification{}, err
	}
	return Verification{
		Backup:   fmt.Sprintf("%s, with %s", archive, contents(archive)),
		Outdated: archive.Outdated(current),
		Omitted:  archive.Omitted,
		Refused:  refused,
	}, nil
}

// Render implements Result.
func (v Verification) Render(out io.Writer) error {
	o := plugin.Outcome{Message: "current: " + v.Backup, Notes: slices.Concat(v.Outdated, v.Refused)}
	if len(v.Outdated) > 0 {
		o.Message = "outdated: " + v.Backup
	}
	if len(v.Refused) > 0 {
		o.Message = "refused in part: " + v.Backup
	}

	if len(v.Omitted) > 0 {
		o.Notes = append(o.Notes, "left out, because they are oversized or the operator may not read them: "+kit.Few(v.Omitted))
	}
	return o.Render(out)
}

// Err returns plugin.CheckFailed if the backup is outdated or refused.
func (v Verification) Err() error {
	if len(v.Outdated)+len(v.Refused) > 0 {
		return plugin.CheckFailed
	}
	return nil
}
