package wire

import (
	"strings"
	"testing"
)

func TestWipeCommandNeedsAnID(t *testing.T) {
	for link, want := range map[string]bool{
		"/dev/disk/by-id/ata-X_1":        true,
		"":                               false,
		"/dev/sdb":                       false,
		"/dev/disk/by-path/ata-1":        false,
		"/dev/disk/by-id/../../sda":      false,
		"/dev/disk/by-id/ata-*":          false,
		"/dev/disk/by-id/x` && `reboot":  false,
		"/dev/disk/by-id/x /dev/nvme0n1": false,
	} {
		text := (&Wipe{ByID: link}).Advice("n1", "use another").String()
		if got := strings.Contains(text, "wipefs --all"); got != want || !strings.HasPrefix(text, "to keep the disk's data, use another;") {
			t.Errorf("the advice for %q is %q, want the way to keep the data first, and a command: %t", link, text, want)
		}
	}

	if got := (*Wipe)(nil).Advice("n1", "use another"); got != nil {
		t.Errorf("the advice without evidence is %q, want none", got)
	}
}
