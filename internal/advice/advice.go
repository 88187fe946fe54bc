// Package advice builds remedies, which administrators paste into a shell. A remedy consists of our own words and of
// valid names and paths. Nothing else that a tenant or a node has written gets into one. The package is pure.
package advice

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// Text is a remedy, or a part of one. A string constant is assignable to Text, so our own words need no conversion.
// Any other string must go through Format, which checks it.
type Text string

// Placeholder stands in a remedy for a value that is no valid name or path.
const Placeholder = "NAME"

// valid matches a name, optionally with a prefix as in a label key, or an absolute path. Such a value has no
// character that a shell interprets, and cannot be an option, a URL or a sentence.
var valid = regexp.MustCompile(`^(?:(?:[\w.][\w.-]*/)?[\w.][\w.-]*|/[\w/:.+@=,-]*)$`)

// maxLength limits a name or path, in bytes. It is enough for a namespace with the longest name of an object.
const maxLength = 320

// Valid reports whether a value may go into a remedy as it is.
func Valid(value string) bool {
	return len(value) <= maxLength && valid.MatchString(value) && !strings.Contains(value, "..")
}

// Name returns a valid name or path unchanged, and otherwise Placeholder.
func Name(value string) Text { return NameOr(value, Placeholder) }

// NameOr is like Name, with another placeholder.
func NameOr(value string, placeholder Text) Text {
	if !Valid(value) {
		return placeholder
	}
	return Text(value)
}

// Format is like fmt.Sprintf, but only a Text or a number goes in unchanged. Any other argument goes through Name,
// and so becomes Placeholder unless it is a valid name or path. Without arguments, format is returned as it is, so
// that it may contain a percent sign.
func Format(format Text, args ...any) Text {
	if len(args) == 0 {
		return format
	}

	checked := make([]any, len(args))
	for i, arg := range args {
		_, isText := arg.(Text)
		value := reflect.ValueOf(arg)
		if isText || value.CanInt() || value.CanUint() || value.CanFloat() {
			checked[i] = arg
		} else {
			checked[i] = Name(fmt.Sprint(arg))
		}
	}
	return Text(fmt.Sprintf(string(format), checked...))
}

// List joins names or numbers. It checks each item as Format does.
func List[T any](items []T, separator Text) Text {
	var list Text
	for i, item := range items {
		if i > 0 {
			list += separator
		}
		list += Format("%v", item)
	}
	return list
}
