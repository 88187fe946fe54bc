package replace

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
)

// Patch returns the action that changes d, the Deployment of OSD id, unless that has changed since it was read.
func Patch(d *appsv1.Deployment, id int, what string, change func(*appsv1.Deployment)) kit.Patch {
	return kit.Edit(fmt.Sprintf("patching osd.%d: %s", id, what), d, change)
}

// Command is one mutation of Ceph.
type Command struct {
	Change ceph.Change
	// NoData is true if Ceph's safety check is skipped because the OSD cannot hold data.
	NoData bool
}

// String implements kit.Action.
func (c Command) String() string { return c.Change.What }

// Kind is the metric label.
func (c Command) Kind() string { return "ceph" }

// Do implements access.Action. If Ceph refuses a step as unsafe, the result is a wait.
func (c Command) Do(ctx context.Context, commander ceph.Commander) error {
	return refused(c.Change.Do(ctx, commander))
}

// refused converts Ceph's EBUSY and EAGAIN into a wait.
func refused(err error) error {
	var e *ceph.Error
	if errors.As(err, &e) && (e.Errno == syscall.EBUSY || e.Errno == syscall.EAGAIN) {
		return kit.Waiting(kit.Wait{Reason: "NotSafeToDestroy", Message: "Ceph refuses: " + e.Status, For: time.Second})
	}
	return err
}
