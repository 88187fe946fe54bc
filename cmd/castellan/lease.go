package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// Leader election settings, using the defaults of the Kubernetes components. Another replica takes
// the lease leaseDuration after the last renewal it saw; a leader that cannot renew within
// renewDeadline exits.
const (
	leaseName     = "castellan.ceph.io"
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second
)

// lease is a leader election lock that tracks its last renewal for fencing.
type lease struct {
	resourcelock.Interface
	identity string
	started  time.Time
	now      func() time.Time
	// renewed is the offset from started, plus one, at which the last successful renewal began; 0
	// means none.
	renewed atomic.Int64
}

// newLease creates the lock. identity names the pod rather than the process, so a restarted
// container reacquires its lease without waiting for expiry. This is safe because the kubelet
// starts a container only after the previous one has exited.
func newLease(cfg *rest.Config, namespace, identity string) (*lease, error) {
	c, err := coordinationv1.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("creating a client for the lease: %w", err)
	}
	return &lease{
		Interface: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: namespace, Name: leaseName},
			Client:    c, LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
		},
		identity: identity, started: time.Now(), now: time.Now,
	}, nil
}

// Create implements resourcelock.Interface.
func (l *lease) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.recordRenewal(r, func() error { return l.Interface.Create(ctx, r) })
}

// Update implements resourcelock.Interface.
func (l *lease) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return l.recordRenewal(r, func() error { return l.Interface.Update(ctx, r) })
}

func (l *lease) recordRenewal(r resourcelock.LeaderElectionRecord, write func() error) error {
	began := l.now().Sub(l.started) + 1
	err := write()
	switch {
	case err != nil:
	case r.HolderIdentity == l.identity:
		l.renewed.Store(int64(began))
	default:
		l.renewed.Store(0) // released
	}
	return err
}

// Fence is called before every effect. It fails if the lease was not renewed within renewDeadline,
// because another replica may now be the leader.
func (l *lease) Fence(context.Context) error {
	renewed := time.Duration(l.renewed.Load())
	if renewed == 0 {
		return fmt.Errorf("this process does not hold the lease %s", leaseName)
	}
	if ago := l.now().Sub(l.started) - renewed; ago > renewDeadline {
		return fmt.Errorf("the lease %s was last renewed %s ago", leaseName, ago.Round(time.Second))
	}
	return nil
}
