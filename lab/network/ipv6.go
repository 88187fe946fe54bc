package network

import (
	"fmt"
	"net/netip"
	"os"
)

// IPv6 returns the counterpart of an IPv4 prefix in a dual-stack lab: the same bits within fd00::/96.
func IPv6(p netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(netip.MustParseAddr("fd00::"+p.Addr().String()), 96+p.Bits())
}

// Families returns an IPv4 CIDR, followed by a comma and its counterpart if dualStack is set.
func Families(cidr string, dualStack bool) string {
	if !dualStack {
		return cidr
	}
	return cidr + "," + IPv6(netip.MustParsePrefix(cidr)).String()
}

// SetupNodeIPv6 adds the counterparts of what SetupNode has configured.
func SetupNodeIPv6(addr netip.Prefix, routes []Route) error {
	for name, value := range map[string]string{"all/forwarding": "1", "eth0/accept_dad": "0", "default/accept_dad": "0"} {
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+name, []byte(value), 0o644); err != nil {
			return fmt.Errorf("configuring IPv6: %w", err)
		}
	}
	if err := addAddr("eth0", IPv6(addr)); err != nil {
		return err
	}
	var mapped []Route
	for _, r := range routes {
		mapped = append(mapped, Route{To: IPv6(r.To), Via: IPv6(netip.PrefixFrom(r.Via, 32)).Addr()})
	}
	return addRoutes(mapped)
}
