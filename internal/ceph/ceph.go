// Package ceph is the client API for all access to Ceph. It defines commands as values, the
// Commander that sends them, errno-based errors, and secrets that cannot be printed.
//
// Typed commands are in subpackages, one per subject (mon, osd, pg, pool, auth, config, mgr,
// status, fs). Package conn implements Commander with librados, and cephtest implements it in
// memory. This package must not import Kubernetes or link librados. Interpreting replies is left
// to callers.
package ceph

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// DefaultTimeout applies to commands without a Timeout. A command on an open connection takes 0.2
// to 4 ms, but mons do not respond during an election, which takes up to 5 s
// (mon_election_timeout). The default is a multiple of that.
const DefaultTimeout = 15 * time.Second

// Commander sends commands to one Ceph cluster. Implementations are safe for concurrent use. Each
// method returns an *Error if Ceph replied with an errno, and an *UnreachableError if there was no
// reply (no connection, no quorum, deadline); only the former carries information about the
// cluster. An *Error can come with a Reply, because some commands return both output and an errno
// (osd ok-to-stop).
type Commander interface {
	// Mon sends cmd to the mon quorum.
	Mon(ctx context.Context, cmd Command) (Reply, error)
	// Mgr sends cmd to the active mgr.
	Mgr(ctx context.Context, cmd Command) (Reply, error)
	// Tell sends cmd to one daemon, named as Ceph names it: "mon.a", "osd.3".
	Tell(ctx context.Context, daemon string, cmd Command) (Reply, error)
}

// Args are command arguments, named as in Ceph's command table. Values are JSON types or Secret,
// which is revealed only on the wire.
type Args map[string]any

// Command is one command of Ceph's mon, mgr or daemon command tables.
type Command struct {
	// Prefix names the command, e.g. "osd dump".
	Prefix string
	// Args are sent next to the prefix. Never put a key or password in as a
	// plain string: use Secret, or In.
	Args Args
	// In is the input buffer (what `ceph -i FILE` sends). Never printed.
	In []byte
	// Plain omits "format":"json" to request plain text output.
	Plain bool
	// ReadOnly is true if the command changes nothing. Any other command invalidates shared reads.
	ReadOnly bool
	// Timeout bounds the command; 0 means DefaultTimeout. An earlier deadline
	// of the context wins.
	Timeout time.Duration
}

// Reply is Ceph's response to a command.
type Reply struct {
	// Out is the output buffer, JSON unless the command was Plain. It may hold
	// keys: decode it, never print it.
	Out []byte
	// Status is the line the ceph tool prints on stderr.
	Status string
}

// Cmd builds a Command from a prefix and alternating argument names and values. It panics on an
// odd number of arguments or a non-string name.
func Cmd(prefix string, nameValue ...any) Command {
	if len(nameValue)%2 != 0 {
		panic("ceph.Cmd " + prefix + ": odd number of arguments")
	}

	cmd := Command{Prefix: prefix}
	if len(nameValue) > 0 {
		cmd.Args = make(Args, len(nameValue)/2)
	}
	for i := 0; i < len(nameValue); i += 2 {
		cmd.Args[nameValue[i].(string)] = nameValue[i+1]
	}
	return cmd
}

// Query is Cmd for a command that changes nothing.
func Query(prefix string, nameValue ...any) Command {
	c := Cmd(prefix, nameValue...)
	c.ReadOnly = true
	return c
}

// WithIn returns the command with an input buffer.
func (c Command) WithIn(in []byte) Command {
	c.In = in
	return c
}

// WithTimeout returns a copy of the command with timeout d.
func (c Command) WithTimeout(d time.Duration) Command {
	c.Timeout = d
	return c
}

// Wire is the JSON that goes to Ceph, with secrets in plaintext. It is for Commander
// implementations only. Keys are sorted, so equal commands have equal bytes.
func (c Command) Wire() ([]byte, error) {
	fields := make(map[string]any, len(c.Args)+2)
	for name, value := range c.Args {
		if secret, ok := value.(Secret); ok {
			value = secret.Reveal()
		}
		fields[name] = value
	}

	fields["prefix"] = c.Prefix
	if _, ok := fields["format"]; !ok && !c.Plain {
		fields["format"] = "json"
	}

	wire, err := json.Marshal(fields)
	if err != nil {
		return nil, fmt.Errorf("encoding command %q: %w", c.Prefix, err)
	}
	return wire, nil
}

// String is the command as a person would type it, without the input buffer
// and with secrets redacted.
func (c Command) String() string {
	var b strings.Builder
	b.WriteString(c.Prefix)
	for _, k := range slices.Sorted(maps.Keys(c.Args)) {
		fmt.Fprintf(&b, " %s=%v", k, c.Args[k])
	}
	if len(c.In) > 0 {
		fmt.Fprintf(&b, " <%d bytes", len(c.In))
	}
	return b.String()
}

// Format prints String for every verb, so that %+v and %#v do not show In.
func (c Command) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, c.String()) }

// MarshalJSON writes String: a structured log must not show In. What goes to Ceph
// is Wire.
func (c Command) MarshalJSON() ([]byte, error) { return json.Marshal(c.String()) }

// Bound returns the context in which a Commander runs the command. It expires after the command's
// Timeout (or DefaultTimeout), or at the caller's deadline if that is earlier.
func (c Command) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	d := c.Timeout
	if d <= 0 {
		d = DefaultTimeout
	}
	return context.WithTimeout(ctx, d)
}

// Target is the recipient of a command: ToMon, ToMgr or a daemon name.
type Target string

// Targets for the mon quorum and the active mgr.
const (
	ToMon Target = "mon"
	ToMgr Target = "mgr"
)

// Func adapts a function to Commander, for wrappers that count, trace or inject faults.
type Func func(ctx context.Context, to Target, cmd Command) (Reply, error)

// Mon sends cmd to the mon quorum.
func (f Func) Mon(ctx context.Context, cmd Command) (Reply, error) { return f(ctx, ToMon, cmd) }

// Mgr sends cmd to the active mgr.
func (f Func) Mgr(ctx context.Context, cmd Command) (Reply, error) { return f(ctx, ToMgr, cmd) }

// Tell sends cmd to one daemon.
func (f Func) Tell(ctx context.Context, daemon string, cmd Command) (Reply, error) {
	return f(ctx, Target(daemon), cmd)
}

// Do sends cmd with the Commander method that matches the target.
func Do(ctx context.Context, c Commander, to Target, cmd Command) (Reply, error) {
	switch to {
	case ToMon:
		return c.Mon(ctx, cmd)
	case ToMgr:
		return c.Mgr(ctx, cmd)
	default:
		return c.Tell(ctx, string(to), cmd)
	}
}

// WithTimeout returns a Commander that gives every command the timeout d.
func WithTimeout(c Commander, d time.Duration) Commander {
	send := func(ctx context.Context, to Target, cmd Command) (Reply, error) {
		return Do(ctx, c, to, cmd.WithTimeout(d))
	}
	return withTimeout{Func: send, next: c}
}

// withTimeout remembers the Commander that it wraps, so that sharingOf can find the cache behind it.
type withTimeout struct {
	Func
	next Commander
}

// MonJSON sends cmd to the mons and decodes the reply. A reply that is not one whole JSON value of
// T's shape is a *DecodeError, never a zero value.
func MonJSON[T any](ctx context.Context, c Commander, cmd Command) (T, error) {
	r, err := c.Mon(ctx, cmd)
	return decoded[T](cmd.Prefix, r, err)
}

// MgrJSON sends cmd to the active mgr and decodes the reply, as MonJSON does.
func MgrJSON[T any](ctx context.Context, c Commander, cmd Command) (T, error) {
	r, err := c.Mgr(ctx, cmd)
	return decoded[T](cmd.Prefix, r, err)
}

// decoded decodes the result of a command, or passes its error on.
func decoded[T any](prefix string, r Reply, err error) (T, error) {
	if err != nil {
		var zero T
		return zero, err
	}
	return Decode[T](prefix, r.Out)
}

// Decode parses exactly one JSON value, ignoring the blank lines that Ceph puts around replies.
// Trailing data and empty input are errors. Numbers that are not finite count as null: see StandardJSON.
func Decode[T any](prefix string, out []byte) (T, error) {
	var v, zero T
	err := json.Unmarshal(out, &v)

	// A syntax error may be a bare inf or nan. Unmarshal checks the syntax before it writes, so v is still zero for the retry.
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = json.Unmarshal(StandardJSON(out), &v)
	}
	if err != nil {
		return zero, &DecodeError{Prefix: prefix, Err: err}
	}
	return v, nil
}
