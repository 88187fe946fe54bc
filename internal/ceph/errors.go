package ceph

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"
)

// Error is an errno returned by Ceph. It supports checks such as errors.Is(err, syscall.EBUSY).
type Error struct {
	// Prefix is the command that was refused.
	Prefix string
	// Errno is positive, as in errno.h.
	Errno syscall.Errno
	// Status is Ceph's status message, possibly empty.
	Status string
}

// Error returns the command, Ceph's status message and the errno's name.
func (e *Error) Error() string {
	name := cmp.Or(errnoName(e.Errno), fmt.Sprintf("errno %d", int(e.Errno)))
	if e.Status == "" {
		return fmt.Sprintf("ceph %s: %s", e.Prefix, name)
	}
	return fmt.Sprintf("ceph %s: %s (%s)", e.Prefix, e.Status, name)
}

// Unwrap returns the errno.
func (e *Error) Unwrap() error { return e.Errno }

// UnreachableError indicates that Ceph did not reply: no connection, no quorum, no active mgr, or
// the deadline passed. It implies nothing about cluster state; a mutating command may or may not
// have been executed.
type UnreachableError struct {
	// Prefix is the command that got no answer; empty when connecting.
	Prefix string
	// Err is the cause. An errno is deliberately excluded from the errors.Is chain: librados
	// returns ENOENT for an unresolvable mon address, which must never be mistaken for "not
	// found".
	Err error
}

// Error implements error.
func (e *UnreachableError) Error() string {
	if e.Prefix == "" {
		return fmt.Sprintf("connecting to Ceph: %v", e.Err)
	}
	return fmt.Sprintf("ceph %s: no answer: %v", e.Prefix, e.Err)
}

// Unwrap returns context.Canceled or context.DeadlineExceeded when that is the cause, and nothing
// otherwise.
func (e *UnreachableError) Unwrap() error {
	switch {
	case errors.Is(e.Err, context.Canceled):
		return context.Canceled
	case errors.Is(e.Err, context.DeadlineExceeded):
		return context.DeadlineExceeded
	}
	return nil
}

// Is makes every unreachable error match syscall.ETIMEDOUT, except one that the
// caller cancelled.
func (e *UnreachableError) Is(target error) bool {
	return target == syscall.ETIMEDOUT && !errors.Is(e.Err, context.Canceled)
}

// DecodeError indicates that a command succeeded but its reply cannot be decoded.
type DecodeError struct {
	// Prefix is the command.
	Prefix string
	// Err is the cause. It excludes the reply, which may contain keys.
	Err error
}

// Error names the command.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("ceph %s: reading the reply: %v", e.Prefix, e.Err)
}

// Unwrap returns the cause.
func (e *DecodeError) Unwrap() error { return e.Err }

// Errno returns the errno of Ceph's reply, or 0 if err did not come from Ceph.
func Errno(err error) syscall.Errno {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Errno
	}
	return 0
}

// NotFound reports whether Ceph itself returned ENOENT.
func NotFound(err error) bool { return Errno(err) == syscall.ENOENT }

// IgnoreNotFound returns nil if Ceph itself returned ENOENT, and otherwise err.
func IgnoreNotFound(err error) error {
	if NotFound(err) {
		return nil
	}
	return err
}

// Again reports whether Ceph returned EAGAIN (peering, missing statistics).
func Again(err error) bool { return Errno(err) == syscall.EAGAIN }

// Unreachable reports whether err is an *UnreachableError.
func Unreachable(err error) bool {
	_, ok := errors.AsType[*UnreachableError](err)
	return ok
}
