package choice

import (
	"fmt"
	"regexp"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

// maxPattern limits the length of a regular expression, to keep errors readable. Go's regexps run
// in linear time, so it is not a safety limit.
const maxPattern = 4096

// FieldError identifies which field of the selection cannot be used.
type FieldError struct {
	Field string
	Err   error
}

// Error names the field.
func (e *FieldError) Error() string { return e.Field + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *FieldError) Unwrap() error { return e.Err }

// Compile turns the text into a selection. The operator calls it before it
// starts a Job, so that a bad pattern is a condition and not a failed pod.
func Compile(text wire.Selection) (Selection, error) {
	sel := Selection{UseAll: text.UseAll, Named: text.Named, Config: text.Config, Doubt: text.Doubt}
	var err error
	sel.Filter, err = pattern("deviceFilter", text.Filter)
	if err != nil {
		return Selection{}, err
	}
	sel.PathFilter, err = pattern("devicePathFilter", text.PathFilter)
	if err != nil {
		return Selection{}, err
	}
	return sel, nil
}

// pattern compiles the regular expression of a spec field. An empty one gives nil, because it would match every device.
func pattern(field, expr string) (*regexp.Regexp, error) {
	if expr == "" {
		return nil, nil
	}
	if len(expr) > maxPattern {
		return nil, &FieldError{field, fmt.Errorf("the pattern has %d bytes, %d are allowed", len(expr), maxPattern)}
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, &FieldError{field, fmt.Errorf("%q is not a valid regular expression: %w", expr, err)}
	}
	return re, nil
}
