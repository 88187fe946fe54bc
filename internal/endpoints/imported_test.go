package endpoints

import (
	"strings"
	"testing"
)

// The zone of an IPv6 address may have any length, so even a single mon can exceed the limit.
func TestProviderCannotFillTheSharedCSIConfig(t *testing.T) {
	if _, err := ParseImported("a=[fe80::1%" + strings.Repeat("x", 400_000) + "]:3300"); err == nil {
		t.Error("a list of 400 kB was accepted, want an error")
	}
}
