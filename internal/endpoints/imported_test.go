package endpoints

import (
	"strings"
	"testing"
)

func TestProviderCannotFillTheSharedCSIConfig(t *testing.T) {
	if _, err := ParseImported("a=[fe80::1%" + strings.Repeat("x", 400_000) + "]:3300"); err == nil {
		t.Error("the list was accepted")
	}
}
