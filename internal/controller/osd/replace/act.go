package replace

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file has the two actions that a step can consist of besides those of kit: a patch of the OSD's Deployment, and a command to Ceph.

// Patch returns the action that changes the Deployment of OSD id. The patch fails if the Deployment has changed since it was read.
func Patch(deployment *appsv1.Deployment, id int, what string, change func(*appsv1.Deployment)) kit.Patch {
	return kit.Edit(fmt.Sprintf("patching osd.%d: %s", id, what), deployment, change)
}

// Command is one mutation of Ceph.
type Command struct {
	Change ceph.Change
	// ProvenEmpty records that Change skips Ceph's safety check because the OSD cannot hold data. It does
	// not affect Do.
	ProvenEmpty bool
	// Retires names the OSD whose disk leaves the cluster with Change, such as "osd.5", or is "". Its crash reports are archived.
	Retires string
}

// String implements kit.Action.
func (c Command) String() string { return c.Change.What }

// Kind is the metric label.
func (c Command) Kind() string { return "ceph" }

// Do implements access.Action. If Ceph refuses a step as unsafe, the result is a wait.
func (c Command) Do(ctx context.Context, commander ceph.Commander) error {
	if err := c.Change.Do(ctx, commander); err != nil {
		return waitIfRefused(err)
	}
	if c.Retires == "" {
		return nil
	}

	// The crash reports of the old disk would keep the health warning RECENT_CRASH raised. They are archived
	// after the change, so that the change directly follows its safety check (package guard). A failure is
	// only logged, because the OSD is already gone.
	if err := status.New(commander).ArchiveCrashes(ctx, c.Retires); err != nil {
		log.FromContext(ctx).Error(err, "archiving crash reports", "daemon", c.Retires)
	}
	return nil
}

// waitIfRefused converts Ceph's EBUSY and EAGAIN into a wait.
func waitIfRefused(err error) error {
	cephErr, ok := errors.AsType[*ceph.Error](err)
	if !ok {
		return err
	}
	if cephErr.Errno == syscall.EBUSY || cephErr.Errno == syscall.EAGAIN {
		return kit.Waiting(kit.Wait{Reason: "NotSafeToDestroy", Message: "Ceph refuses: " + cephErr.Status, For: time.Second})
	}
	return err
}
