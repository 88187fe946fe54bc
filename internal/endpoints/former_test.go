package endpoints

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A removed mon's placement is kept, because its store is still on disk.
func TestFormerMonPlacements(t *testing.T) {
	l := Empty()
	for i, id := range []string{"a", "b", "c"} {
		m := Mon{ID: id, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), PortV2), Place: &Place{Name: "node-" + id, Hostname: id}}
		if id == "c" {
			m.Place = nil // on a volume
		}
		var err error
		if l, err = l.With(m); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"a", "c"} {
		left, err := l.Without(id)
		if err != nil {
			t.Fatal(err)
		}
		data, err := left.Data("")
		if err != nil {
			t.Fatal(err)
		}
		if l, err = Parse(data); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(map[string]Place{"a": {Name: "node-a", Hostname: "a"}}, l.Former); diff != "" {
		t.Error(diff)
	}
	if _, err := Parse(map[string]string{FormerKey: "x"}); err == nil {
		t.Error("a note that cannot be read is passed over")
	}
}
