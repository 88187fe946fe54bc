package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	eventSize = 16 << 10
)

// Events subscribes to kernel uevents for block devices, which reach every network namespace. The
// channel closes when ctx ends or the socket fails. An error means that the kernel refused the
// subscription.
func Events(ctx context.Context) (<-chan struct{}, error) {
	events := make(chan struct{}, 1)
	signal := func(event Uevent) {
		if !event.Overflow && !aboutDisks(event.Message) {
			return
		}

		// One pending signal is enough, because a scan covers all disks.
		select {
		case events <- struct{}{}:
		default:
		}
	}

	if err := Subscribe(ctx, signal, func() { close(events) }); err != nil {
		return nil, err
	}
	return events, nil
}

// Uevent is one result of reading the uevent socket.
type Uevent struct {
	// Message is valid only until the handler returns.
	Message []byte
	// FromProcess is true if a process has sent the message, and not the kernel.
	FromProcess bool
	// Overflow is true if events were lost. There is then no message.
	Overflow bool
}

// Subscribe calls handle for each uevent, in a goroutine of its own, and then calls closed when ctx ends or the socket fails.
// After an error it calls neither.
func Subscribe(ctx context.Context, handle func(Uevent), closed func()) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return fmt.Errorf("listening for uevents: %w", err)
	}

	timeout := unix.NsecToTimeval(wakeInterval.Nanoseconds())
	err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: kernelGroup})
	if err == nil {
		err = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout)
	}
	if err != nil {
		_ = unix.Close(fd)
		return fmt.Errorf("listening for uevents: %w", err)
	}

	go func() {
		defer closed()
		defer func() { _ = unix.Close(fd) }()

		buf := make([]byte, eventSize)
		for ctx.Err() == nil {
			length, from, err := unix.Recvfrom(fd, buf, 0)
			switch {
			case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
				continue // No event came within wakeInterval, or a signal interrupted the wait.
			case errors.Is(err, unix.ENOBUFS):
				handle(Uevent{Overflow: true})
			case err != nil:
				return // The socket has failed.
			default:
				sender, ok := from.(*unix.SockaddrNetlink)
				handle(Uevent{Message: buf[:length], FromProcess: ok && sender.Pid != 0})
			}
		}
	}()

	return nil
}

// aboutDisks reports whether a uevent concerns a block device.
func aboutDisks(event []byte) bool {
	return slices.Contains(strings.Split(string(event), "\x00"), "SUBSYSTEM=block")
}
