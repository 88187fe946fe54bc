package volume

import (
	"strings"
	"testing"
)

// Another Kubernetes cluster uses this Ceph. `volume ls` calls its subvolume unknown, and `subvolume ls --stale` must agree.
func TestSubvolumeOfAnotherClusterIsNotStale(t *testing.T) {
	s := newSite(t)
	s.addOrphan("subvolume", "data")
	s.export()

	listing, err := List(t.Context(), s.p, Query{Namespace: "rook-ceph"})
	if err != nil || len(listing.Volumes) != 1 || listing.Volumes[0].State != Unknown {
		t.Fatalf("control: volume ls has %+v, %v", listing.Volumes, err)
	}

	c, err := OpenCephFS(t.Context(), s.p, s.cluster(), Scope{Group: "csi", RadosNamespace: "csi"})
	must(t, err)
	defer c.Close()
	entries, err := c.Subvolumes(t.Context(), true)
	must(t, err)
	var text strings.Builder
	must(t, entries.Render(&text))
	if strings.Contains(text.String(), Stale) && !strings.Contains(text.String(), "--consumer-context") {
		t.Errorf("subvolume ls --stale prints, without a note:\n%s", &text)
	}
}
