package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// kernelGroup is the multicast group of the kernel's own events (linux/netlink.h:
	// NETLINK_KOBJECT_UEVENT has one group for the kernel, 1).
	kernelGroup = 1
	// wakeInterval is how often the reader checks for cancellation.
	wakeInterval = 500 * time.Millisecond
	// eventSize is larger than any event (UEVENT_BUFFER_SIZE is 2048 in the kernel).
	eventSize = 8 << 10
)

// Events subscribes to kernel uevents for block devices, which reach every network namespace. The
// channel closes when ctx ends or the socket fails. An error means that the kernel refused the
// subscription.
func Events(ctx context.Context) (<-chan struct{}, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return nil, fmt.Errorf("listening for uevents: %w", err)
	}

	timeout := unix.NsecToTimeval(wakeInterval.Nanoseconds())
	err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: kernelGroup})
	if err == nil {
		err = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("listening for uevents: %w", err)
	}

	events := make(chan struct{}, 1)
	go func() {
		defer close(events)
		defer func() { _ = unix.Close(fd) }()

		buf := make([]byte, eventSize)
		for ctx.Err() == nil {
			length, _, err := unix.Recvfrom(fd, buf, 0)
			switch {
			case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
				continue // No event came within wakeInterval, or a signal interrupted the wait.
			case err != nil && !errors.Is(err, unix.ENOBUFS):
				return // The socket has failed.
			case err == nil && !aboutDisks(buf[:length]):
				continue
			}

			// Either the event concerns a disk, or ENOBUFS says that events were lost, which may have. One pending signal is
			// enough, because a scan covers all disks.
			select {
			case events <- struct{}{}:
			default:
			}
		}
	}()
	return events, nil
}

// aboutDisks reports whether a uevent concerns a block device.
func aboutDisks(event []byte) bool {
	for field := range bytes.SplitSeq(event, []byte{0}) {
		if bytes.Equal(field, []byte("SUBSYSTEM=block")) {
			return true
		}
	}
	return false
}
