package monrepair

import (
	"context"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

// This file has the parts of a repair that only package restore calls.

// FindNewerOSD returns an OSD whose newest map is newer than State.Epoch, and that map's epoch. The epoch is 0 if there is
// no such OSD. Encrypted OSDs are left out, because they need the mon to be unlocked.
func (r *Repair) FindNewerOSD(ctx context.Context) (id, epoch int, _ error) {
	readable := slices.DeleteFunc(r.sourceOSDs(), keyInMons)
	pods, err := maintenance.StartPods(ctx, r.Cluster, r.addTools, readable...)
	if err != nil {
		return 0, 0, err
	}

	var mu sync.Mutex
	err = cli.Each(readable, func(daemon *appsv1.Deployment) error {
		_, osdEpoch, err := r.inspectOSD(ctx, daemon, pods[daemon.Name], "")

		mu.Lock()
		defer mu.Unlock()
		if osdEpoch > max(r.Epoch, epoch) {
			id = recovery.OSDID(daemon)
			epoch = osdEpoch
		}
		return err
	})
	return id, epoch, err
}

// OSDs returns the Deployments of the OSDs.
func (r *Repair) OSDs() []*appsv1.Deployment { return slices.Clone(r.osds) }

// DeleteOSD deletes the Deployment of an OSD that must not be started.
func (r *Repair) DeleteOSD(ctx context.Context, d *appsv1.Deployment) error {
	if err := maintenance.DeleteCopies(ctx, r.Cluster, d); err != nil {
		return err
	}
	r.osds = slices.DeleteFunc(r.osds, func(other *appsv1.Deployment) bool { return other == d })
	return client.IgnoreNotFound(r.Client.Delete(ctx, d))
}

// HandOverOSDs deletes the Deployments of the OSDs, so that the operator creates its own once it resumes. Only the operator
// knows which disk is the current one, and that Rook rotates an OSD's keys without updating its disk.
func (r *Repair) HandOverOSDs(ctx context.Context) error {
	if err := maintenance.Delete(ctx, r.Cluster, r.osds...); err != nil {
		return err
	}
	r.osds = nil

	// The OSDs have all stopped at once, so none has reported the others. Ceph would believe them to be up for 15 minutes,
	// and the operator repairs only an OSD that is down.
	osdMap, err := osd.New(r.ceph).Dump(ctx)
	if err != nil {
		return err
	}
	up := slices.DeleteFunc(slices.Clone(osdMap.OSDs), func(o osd.OSD) bool { return !bool(o.Up) })
	return cli.Each(up, func(o osd.OSD) error { return osd.Down(o.ID).Do(ctx, r.ceph) })
}

// StartMonAndRecoverKeys starts the kept mon, and waits for its quorum. If the identity Secret has the wrong keys, it reads the
// right ones from the mon's store. That happens if the keys were rotated after the backup, and in a restore without a backup,
// which begins with a random admin key.
func (r *Repair) StartMonAndRecoverKeys(ctx context.Context) error {
	return r.startMonAndAwait(ctx, func(ctx context.Context, pod *corev1.Pod) (string, error) {
		asking, cancel := context.WithTimeout(ctx, recovery.QuorumTimeout)
		defer cancel()
		_, err := mon.New(r.ceph).QuorumStatus(asking)
		if err == nil {
			return "", nil
		}

		// A rebuilt store has the identity's keys. With any other store, a mon that is ready and does not answer may be
		// rejecting the admin key.
		waiting := recovery.Pending("a quorum", []string{err.Error()})
		keysMayDiffer := !r.Rebuild && cli.PodReady(pod)
		if !keysMayDiffer {
			return waiting, nil
		}
		return waiting, r.recoverRotatedKeys(ctx)
	})
}

// recoverRotatedKeys saves the keys in the mon's store if they differ from those in the identity Secret.
func (r *Repair) recoverRotatedKeys(ctx context.Context) error {
	stored, secret, err := r.ReadIdentity(ctx)
	if err != nil {
		return err
	}

	id, err := findKeys(ctx, r.Cluster, stored)
	if err != nil {
		return nil // the mon may not answer yet, and the caller tries again
	}
	if id.Key.Equal(stored.Key) {
		return nil
	}

	if r.Backup != nil {
		r.Notes.Add("The keys were rotated after the backup, and have been read from the mon.")
	}
	return saveKeys(ctx, r.Cluster, secret, id)
}
