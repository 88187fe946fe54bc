package endpoints

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A removed mon's placement is kept, because its store is still on disk.
func TestFormerMonPlacements(t *testing.T) {
	list := Empty()
	for i, id := range []string{"a", "b", "c"} {
		entry := Mon{ID: id, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), PortV2), Place: &Place{Name: "node-" + id, Hostname: id}}
		if id == "c" {
			entry.Place = nil // on a volume
		}
		var err error
		if list, err = list.With(entry); err != nil {
			t.Fatal(err)
		}
	}

	// Remove mons a and c, and store and parse the list each time. Only mon a has a node to remember.
	for _, id := range []string{"a", "c"} {
		rest, err := list.Without(id)
		if err != nil {
			t.Fatal(err)
		}
		data, err := rest.Data("")
		if err != nil {
			t.Fatal(err)
		}
		if list, err = Parse(data); err != nil {
			t.Fatal(err)
		}
	}

	if diff := cmp.Diff(map[string]Place{"a": {Name: "node-a", Hostname: "a"}}, list.Former); diff != "" {
		t.Errorf("Former (-want +got):\n%s", diff)
	}

	if _, err := Parse(map[string]string{FormerKey: "x"}); err == nil {
		t.Errorf("an invalid %s was accepted, want an error", FormerKey)
	}
}
