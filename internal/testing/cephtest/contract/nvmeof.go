package contract

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
)

func (s *suite) nvmeof(t *testing.T) {
	g := nvmegw.Group{Pool: ".nvmeof", Name: "contract"}
	if s.reef || s.squid {
		s.apply(t, syscall.EINVAL, g.Register("a"))
		return
	}
	after := func(want string, changes ...ceph.Change) {
		t.Helper()
		for _, change := range changes {
			s.apply(t, 0, change)
		}
		m, err := g.Show(t.Context(), s.c)
		if got := m.State("a") + "," + m.State("b"); err != nil || got != want || len(m.Gateways) > 0 && !strings.Contains(m.Gateways[0].Paths, "STANDBY") {
			t.Errorf("after %v: %+v, %v; want %s", changes, m, err, want)
		}
	}
	after(",", g.Deregister("a"))
	after("CREATED,CREATED", g.Register("a"), g.Register("a"), g.Register("b"))
	after("CREATED,DELETING", g.Deregister("b"), g.Deregister("b"))
	after("CREATED,CREATED", g.Register("b"))
	after(",", g.Deregister("a"), g.Deregister("b"))
	for i := range nvmegw.MaxGateways {
		s.apply(t, 0, g.Register(fmt.Sprint("g", i)))
	}
	s.apply(t, syscall.EINVAL, g.Register("a"))
	for i := range nvmegw.MaxGateways {
		s.apply(t, 0, g.Deregister(fmt.Sprint("g", i)))
	}
}
