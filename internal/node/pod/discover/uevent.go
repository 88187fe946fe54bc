package discover

import (
	"bytes"
	"context"

	"github.com/castellan-storage/castellan/internal/node/disk/watch"
)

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
	names := make(chan string)
	forward := func(uevent watch.Uevent) {
		event, ok := ParseEvent(uevent.Message)
		if uevent.Overflow {
			event.Name = "unknown devices (buffer overflow)" // events were lost: rescan all devices
		} else if uevent.FromProcess || !ok || !filter.Includes(event.Name) {
			return
		}

		select {
		case names <- event.Name:
		case <-ctx.Done():
		}
	}

	if err := watch.Subscribe(ctx, forward, func() { close(names) }); err != nil {
		return nil, err
	}
	return names, nil
}
