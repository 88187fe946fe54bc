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
	logicalLine    = regexp.MustCompile(`((?:\\(?s:.)|[^#;\n])*)([#;].*)?(\n?)`)
	escaped        = regexp.MustCompile(`\\.`)
	heading        = regexp.MustCompile(`^\[[^\]]+\][ \t]*$`)
	assignment     = regexp.MustCompile(`^[ \t]*[^=\[ \t][^=\[]*=[ \t]*("[^"]*"[ \t]*|'[^']*'[ \t]*|[^"' \t].*)?$`)
	continuedQuote = regexp.MustCompile(`^[^=]*=[ \t]*("[^"]*|'[^']*)\n`)
)

// Check returns why Ceph's programs would exit with a parse error on a ceph.conf, or nil. It does not know
// options or values. The error never quotes the file, which may hold passwords.
func Check(conf string) error {
	conf = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(conf)

	var inSection, loneOption bool
	number := 1
	for _, match := range logicalLine.FindAllStringSubmatch(conf, -1) {
		// An escaped character has no meaning in the grammar, so any letter can stand for it.
		raw := escaped.ReplaceAllString(match[1], "x")
		line := strings.ReplaceAll(raw, "\\\n", "")
		hasComment := match[2] != ""
		if hasComment {
			line = strings.TrimRight(line, " \t")
		}

		switch {
		case strings.Trim(line, " \t") == "":
			if line != "" && !inSection && !loneOption {
				return fmt.Errorf("line %d has only spaces and precedes the first [section]", number)
			}
		case loneOption:
			return errors.New("line 1 precedes the first [section]")
		case heading.MatchString(line):
			inSection = true
		case !assignment.MatchString(line) || continuedQuote.MatchString(raw):
			return fmt.Errorf("line %d is neither an unindented [section] nor key = value, or has text after or a # or ; within its quotes", number)
		case number == 1:
			loneOption = true // Ceph accepts a file with one option and no section
		case !inSection:
			return fmt.Errorf("line %d precedes the first [section]", number)
		}

		unterminated := match[3] == ""
		if unterminated && line != "" {
			return ErrNoFinalNewline
		}
		number += strings.Count(match[0], "\n")
	}
	return nil
}
