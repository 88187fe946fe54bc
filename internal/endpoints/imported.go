package endpoints

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
)

// maxImported limits the text of an imported list of mons, in bytes. The list comes from the provider of an external cluster, and
// ends up in the CSI configuration that all clusters share. Fifteen mons with long names and IPv6 addresses need half the limit.
const maxImported = 4096

// ParseImported parses "name=address:port,..." for mons that the operator does not manage, which may
// have any name and port. An empty list is an error.
func ParseImported(pairs string) (List, error) {
	if len(pairs) > maxImported {
		return List{}, fmt.Errorf("data: the list of mons has more than %d bytes", maxImported)
	}

	var names []string
	for _, pair := range split(pairs) {
		name, _, _ := strings.Cut(pair, "=")
		names = append(names, name)
	}
	if len(names) == 0 {
		return List{}, errors.New("data: no mon is listed")
	}

	return Parse(map[string]string{"data": pairs, "externalMons": strings.Join(names, ",")})
}

// Pairs formats the mons as "name=address:port,...". It is the inverse of ParseImported.
func (l List) Pairs() string {
	var pairs []string
	for _, id := range l.IDs() {
		pairs = append(pairs, id+"="+l.Mons[id].Addr.String())
	}
	return strings.Join(pairs, ",")
}

// OnPortV2 reports whether any mon is listed with the port of messenger v2.
func (l List) OnPortV2() bool {
	return slices.ContainsFunc(l.IDs(), func(id string) bool { return l.Mons[id].Addr.Port() == PortV2 })
}

// FromMonmap lists the mons of an external cluster. All get the same protocol, because a kernel client cannot mix them. That is v2
// if more mons offer v2 than v1, or if preferV2 is set and any mon offers it. Otherwise it is v1. The result v2 says which was chosen.
func FromMonmap(monmap cephmon.Map, preferV2 bool) (l List, v2 bool, err error) {
	pairs := map[string][]string{}
	for _, m := range monmap.Mons {
		for _, protocol := range []string{"v1", "v2"} {
			// An initial member that has never joined has a blank address.
			if addr, err := netip.ParseAddrPort(m.PublicAddrs.Of(protocol)); err == nil && !addr.Addr().IsUnspecified() {
				pairs[protocol] = append(pairs[protocol], m.Name+"="+addr.String())
			}
		}
	}

	chosen := pairs["v1"]
	v2 = len(pairs["v2"]) > len(chosen) || (preferV2 && len(pairs["v2"]) > 0)
	if v2 {
		chosen = pairs["v2"]
	}

	l, err = ParseImported(strings.Join(chosen, ","))
	return l, v2, err
}
