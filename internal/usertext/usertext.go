// Package usertext turns what users have saved, in a file or in a Secret, into text. Like kubectl, it honors the byte order
// mark (BOM) of UTF-8 and UTF-16, which Windows writes. Bytes without a BOM stay as they are.
//
// It is not for what must stay the same to the byte, such as a dm-crypt key, nor for a Secret that a daemon mounts, because
// that daemon gets the raw bytes.
package usertext

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxSize limits a file, in bytes. It is 20 times the largest object that Kubernetes stores.
const MaxSize = 32 << 20

// ErrTooLarge is the error for a file above MaxSize.
var ErrTooLarge = fmt.Errorf("the file is above the limit of %d MiB", MaxSize>>20)

// Decode returns saved as UTF-8 without a BOM.
func Decode(saved []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), saved) // the decoders replace what is invalid, and never fail
	return text
}

// Trimmed decodes a value that cannot begin or end with white space, such as a token.
func Trimmed(saved []byte) string { return strings.TrimSpace(string(Decode(saved))) }

// Value decodes a value in which spaces count, such as a password. A value of one line loses the line break that echo and
// editors add.
func Value(saved []byte) string {
	text := string(Decode(saved))
	line, rest, _ := strings.Cut(text, "\n")
	if rest != "" {
		return text
	}
	return strings.TrimSuffix(line, "\r")
}

// Read returns the text of a stream. It stops reading at MaxSize.
func Read(r io.Reader) ([]byte, error) {
	saved, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(saved) > MaxSize {
		return nil, ErrTooLarge
	}
	return Decode(saved), nil
}

// ReadFile returns the text of a file, as Read does.
func ReadFile(name string) ([]byte, error) {
	file, err := os.Open(name) //nolint:gosec // the user names the file
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return Read(file)
}
