package restore

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// restoreRecord is what the restore of a cluster must remember, also if the CephCluster is deleted and applied again.
type restoreRecord struct {
	FSID string `json:"fsid"`
	// Unusable has the mons, such as "mon.d", whose stores a restore must not start from.
	Unusable []string `json:"unusable,omitempty"`

	// Source and Hosts are the progress's Restoring and Hosts. They are set once Ceph is back, when the progress is removed.
	Source string            `json:"source,omitempty"`
	Hosts  map[string]string `json:"hosts,omitempty"`
	// Incomplete means that objects of applications from the backup were not created. Missing has those, by plan.Describe.
	// It is empty if there were more than maxMissing, or after an abort; the next run then tries every object.
	Incomplete bool     `json:"incomplete,omitempty"`
	Missing    []string `json:"missing,omitempty"`
	// Skipped has the volumes and buckets that the user has left without a claim.
	Skipped []string `json:"skipped,omitempty"`
	// Notes have not been shown yet.
	Notes recovery.Notes `json:"notes,omitempty"`
}

const recordMap = record.InConfigMap[restoreRecord](backup.RestoreRecordName)

func (r *run) saveRecord(ctx context.Context) error {
	return r.saveConfigMap(ctx, recordMap.Name(), recordMap.DataOver(r.storedRecord, r.record))
}

// saveConfigMap creates a ConfigMap, or replaces its data.
func (r *run) saveConfigMap(ctx context.Context, name string, data map[string]string) error {
	cm := &corev1.ConfigMap{ObjectMeta: r.Meta(name), Data: data}
	if err := r.Client.Create(ctx, cm); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return cli.Edit(ctx, r.Client, cm, func(cm *corev1.ConfigMap) error {
		cm.Data = data
		return nil
	})
}
