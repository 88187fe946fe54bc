package discover

import (
	"bytes"
	"context"
	"fmt"

	"golang.org/x/sys/unix"
)

// kernelGroup is the netlink group for kernel uevents. They reach every network namespace, so the
// pod needs no host network.
const kernelGroup = 1

// Event is an event of the kernel about a block device.
type Event struct{ Action, Name string }

// ParseEvent parses a kernel uevent: "add@/devices/...", then KEY=value fields, each
// NUL-terminated. It returns false unless the event is about a block device.
func ParseEvent(msg []byte) (Event, bool) {
	var event Event
	isBlock := false
	for i, part := range bytes.Split(msg, []byte{0}) {
		if i == 0 {
			if !bytes.Contains(part, []byte("@/")) {
				return Event{}, false // from udev or an unknown sender
			}
			continue
		}

		key, value, _ := bytes.Cut(part, []byte("="))
		switch string(key) {
		case "SUBSYSTEM":
			isBlock = string(value) == "block"
		case "ACTION":
			event.Action = string(value)
		case "DEVNAME":
			event.Name = string(bytes.TrimPrefix(value, []byte("/dev/")))
		}
	}

	return event, isBlock && event.Name != "" && event.Action != ""
}

// Listen subscribes to kernel uevents and sends the names of devices that pass filter. The channel
// closes when ctx ends or the socket fails.
func Listen(ctx context.Context, filter Filter) (<-chan string, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return nil, fmt.Errorf("opening the uevent socket: %w", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: kernelGroup}); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("listening for uevents: %w", err)
	}
	// Time out reads so that cancellation is noticed.
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("listening for uevents: %w", err)
	}

	names := make(chan string)
	go func() {
		defer close(names)
		defer func() { _ = unix.Close(fd) }()
		forwardEvents(ctx, fd, filter, names)
	}()
	return names, nil
}

// forwardEvents forwards events until ctx ends or the socket fails.
func forwardEvents(ctx context.Context, fd int, filter Filter, names chan<- string) {
	buf := make([]byte, 16<<10)
	for ctx.Err() == nil {
		length, from, err := unix.Recvfrom(fd, buf, 0)
		name := ""
		switch {
		case err == unix.EAGAIN || err == unix.EINTR:
			continue
		case err == unix.ENOBUFS:
			name = "unknown devices (buffer overflow)" // events were lost: rescan all devices
		case err != nil:
			return
		default:
			if sender, ok := from.(*unix.SockaddrNetlink); ok && sender.Pid != 0 {
				continue // A process sent this message, not the kernel.
			}
			event, ok := ParseEvent(buf[:length])
			if !ok || !filter.Includes(event.Name) {
				continue
			}
			name = event.Name
		}

		select {
		case names <- name:
		case <-ctx.Done():
			return
		}
	}
}
