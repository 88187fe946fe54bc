package kit

import (
	"context"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// creatingDiskJob is a mutex for all controllers of the process; it is a channel so that waiting can be canceled. It is held
// from the check for other disk writers until the Job is created. A lock in memory is enough: only the leader acts, and once
// the Job exists, it is the Job that keeps others off the node.
var creatingDiskJob = make(chan struct{}, 1)

// createIfDisksIdle runs create unless the API server has a Job or pod that writes to the host's disks.
func (p *run) createIfDisksIdle(ctx context.Context, namespace, host string, create func() error) error {
	select {
	case creatingDiskJob <- struct{}{}:
		defer func() { <-creatingDiskJob }()
	case <-ctx.Done():
		return fmt.Errorf("waiting to start a Job on node %s: %w", host, ctx.Err())
	}

	onHost := []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{names.WritesDisksLabel: host}}
	// List Jobs before pods, so that the pod of a Job that is deleted between the two lists is still found.
	jobs, err := kube.List(ctx, p.env.Live, &batchv1.JobList{}, onHost...)
	if err != nil {
		return err
	}
	pods, err := kube.List(ctx, p.env.Live, &corev1.PodList{}, onHost...)
	if err != nil {
		return err
	}

	if other := kube.DiskWriters(jobs.Items, pods.Items)[host]; other != "" {
		return Waiting(Wait{Reason: "NodeBusy", Message: other + " is using the disks of node " + host, Subject: other, For: time.Second})
	}
	return create()
}
