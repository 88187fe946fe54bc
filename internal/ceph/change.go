package ceph

import (
	"cmp"
	"context"
	"strings"
)

// Change is one idempotent mutation whose reply does not matter. It is a plain value, so a pure
// planner can return it as an action and a test can compare it.
type Change struct {
	// What describes the change for logs and errors: "enabling mgr module stats". It must not
	// contain secrets.
	What string
	// To is the recipient; the mons if empty.
	To      Target
	Command Command
}

// For returns the change with its cause, such as a field of a spec, added to the description.
func (c Change) For(cause string) Change {
	c.What += " (" + cause + ")"
	return c
}

// String returns What.
func (c Change) String() string { return c.What }

// Kind returns the first word of the command, for use as a metric label.
func (c Change) Kind() string {
	kind, _, _ := strings.Cut(c.Command.Prefix, " ")
	return kind
}

// Do sends the command. Errors are those of Commander.
func (c Change) Do(ctx context.Context, commander Commander) error {
	return Discard(Do(ctx, commander, cmp.Or(c.To, ToMon), c.Command))
}
