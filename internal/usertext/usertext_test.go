package usertext

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/saved"
)

func TestEncodingsAndLineEndings(t *testing.T) {
	for form, content := range saved.Forms(" pässword 🔑 \n") {
		if got, want := Value(content), " pässword 🔑 "; got != want {
			t.Errorf("%s: Value = %q, want %q", form, got, want)
		}
		if got, want := Trimmed(content), "pässword 🔑"; got != want {
			t.Errorf("%s: Trimmed = %q, want %q", form, got, want)
		}
	}
}

func TestValueOfSeveralLinesStaysWhole(t *testing.T) {
	for _, text := range []string{"a\nb\n", "a\r\nb\r\n", "a\nb"} {
		if got := Value([]byte(text)); got != text {
			t.Errorf("Value(%q) = %q, want it unchanged", text, got)
		}
	}
}

// Azure's client certificate may be PKCS #12, which is binary.
func TestBytesWithoutBOMAreUnchanged(t *testing.T) {
	for _, content := range []string{"", "\xff", "\xef\xbb", "\x30\x82\xff\xfe\x00\r\n", "Latin-1: \xe4"} {
		if got := Decode([]byte(content)); string(got) != content {
			t.Errorf("Decode(%q) = %q, want it unchanged", content, got)
		}
	}
}

func TestReadStopsAtTheLimit(t *testing.T) {
	if text, err := Read(bytes.NewReader(make([]byte, MaxSize))); err != nil || len(text) != MaxSize {
		t.Errorf("at the limit: got %d bytes and the error %v, want all %d", len(text), err, MaxSize)
	}

	large := &io.LimitedReader{R: rand.Reader, N: 2 * MaxSize}
	_, err := Read(large)
	if read := 2*MaxSize - large.N; !errors.Is(err, ErrTooLarge) || read != MaxSize+1 {
		t.Errorf("above the limit: got %v after %d bytes, want %v after %d", err, read, ErrTooLarge, MaxSize+1)
	}
}
