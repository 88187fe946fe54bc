package cephconf

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// ErrNoFinalNewline means that a file would be valid with a newline at its end.
var ErrNoFinalNewline = errors.New("it does not end with a newline")

// These follow the grammar in Ceph's src/common/ConfUtils.cc.
var (
	// logicalLine captures a line's text with its continuations, its comment, and its newline.
	logicalLine = regexp.MustCompile(`((?:\\(?s:.)|[^#;\n])*)([#;].*)?(\n?)`)
	// escaped matches a backslash and the character after it, other than a newline.
	escaped = regexp.MustCompile(`\\.`)
	// heading matches an unindented [section].
	heading = regexp.MustCompile(`^\[[^\]]+\][ \t]*$`)
	// assignment matches key = value, where the value is quoted, unquoted or empty.
	assignment = regexp.MustCompile(`^[ \t]*[^=\[ \t][^=\[]*=[ \t]*("[^"]*"[ \t]*|'[^']*'[ \t]*|[^"' \t].*)?$`)
	// continuedQuote matches a quoted value that is continued on the next line, which Ceph rejects.
	continuedQuote = regexp.MustCompile(`^[^=]*=[ \t]*("[^"]*|'[^']*)\n`)
)

// Check returns why Ceph's programs would exit with a parse error on a ceph.conf, or nil. It does not know
// options or values. The error never quotes the file, which may hold passwords.
func Check(conf string) error {
	conf = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(conf)

	// inSection is true after the first [section]. beginsWithOption is true if line 1 is an option. Ceph accepts an option
	// outside a section only there, and only if nothing but blank lines and comments follows.
	var inSection, beginsWithOption bool
	lineNumber := 1
	for _, match := range logicalLine.FindAllStringSubmatch(conf, -1) {
		// An escaped character has no meaning in the grammar, so any letter can stand for it.
		withContinuations := escaped.ReplaceAllString(match[1], "x")
		line := strings.ReplaceAll(withContinuations, "\\\n", "")
		hasComment := match[2] != ""
		if hasComment {
			line = strings.TrimRight(line, " \t")
		}

		// The order matters: blank lines are skipped first, and the last two cases see only valid assignments.
		switch {
		case strings.Trim(line, " \t") == "":
			if line != "" && !inSection && !beginsWithOption {
				return fmt.Errorf("line %d has only spaces and precedes the first [section]", lineNumber)
			}
		case beginsWithOption:
			return errors.New("line 1 precedes the first [section]")
		case heading.MatchString(line):
			inSection = true
		case !assignment.MatchString(line) || continuedQuote.MatchString(withContinuations):
			return fmt.Errorf("line %d is neither an unindented [section] nor key = value, or has text after or a # or ; within its quotes", lineNumber)
		case lineNumber == 1:
			beginsWithOption = true // Ceph accepts a file with one option and no section
		case !inSection:
			return fmt.Errorf("line %d precedes the first [section]", lineNumber)
		}

		unterminated := match[3] == ""
		if unterminated && line != "" {
			return ErrNoFinalNewline
		}
		lineNumber += strings.Count(match[0], "\n")
	}
	return nil
}
