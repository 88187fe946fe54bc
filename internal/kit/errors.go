package kit

import (
	"errors"
	"fmt"

	"github.com/castellan-storage/castellan/internal/advice"
)

// TerminalError is a spec error that only the user can fix. It is reported in a condition that
// names the field, and is not retried until the object changes.
type TerminalError struct {
	// Field is the path of the field: "spec.storage.deviceFilter". It may be empty if
	// the error is about the object as a whole.
	Field string
	// Reason is the reason of the condition: "InvalidSpec" unless set.
	Reason string
	// Message says what is wrong and what is allowed.
	Message string
	// Remedy is for a fault that correcting the field does not simply end. It may be empty.
	Remedy advice.Remedy
	// Err is the cause, if there is one.
	Err error
}

// Terminal creates a TerminalError about a field.
func Terminal(field, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &TerminalError{Field: field, Message: err.Error(), Err: errors.Unwrap(err)}
}

// Error implements error.
func (e *TerminalError) Error() string {
	if e.Field == "" {
		return e.Message
	}
	return e.Field + ": " + e.Message
}

// Unwrap returns the cause.
func (e *TerminalError) Unwrap() error { return e.Err }

// AsTerminal returns the TerminalError in a chain of errors.
func AsTerminal(err error) (*TerminalError, bool) { return errors.AsType[*TerminalError](err) }

// WaitError lets Observe or Do end a reconcile with a Wait.
type WaitError struct{ Wait Wait }

// Waiting returns an error that ends the reconcile with w instead of a failure.
func Waiting(w Wait) error { return &WaitError{Wait: w} }

// Error implements error.
func (e *WaitError) Error() string { return "waiting: " + e.Wait.String() }

// PanicError is a recovered controller panic. It is retried like any other error.
type PanicError struct {
	Value any
	Stack string
}

// Error implements error. The stack is logged, not shown to the user.
func (e *PanicError) Error() string { return fmt.Sprint("panic: ", e.Value) }

// WaitsFor reports whether err is a WaitError with this reason.
func WaitsFor(err error, reason string) bool {
	waiting, ok := errors.AsType[*WaitError](err)
	return ok && waiting.Wait.Reason == reason
}
