package netcheck

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestSelect(t *testing.T) {
	ip := netip.MustParseAddr
	locals := []Local{{"eth0", ip("10.0.0.1")}, {"net1", ip("10.1.0.1")}, {"net1", ip("10.1.1.1")}, {"net1", ip("fd01::1")}, {"net2", ip("10.2.0.1")}}
	on := func(device string, ranges ...string) Source { return Source{device, ranges} }
	for _, c := range []struct {
		req          Request
		podIPs, want string
	}{
		{Request{}, "fd00::1,10.0.0.1", "[10.0.0.1 10.0.0.1 10.0.0.1]"},
		{Request{IPv6: true, Public: on("net1")}, "10.0.0.1,fd00::1", "[fd00::1 fd01::1 fd01::1]"},
		{Request{Cluster: on("net2")}, "10.0.0.1", "[10.0.0.1 10.0.0.1 10.2.0.1]"},
		{Request{Public: on("net1", "10.9.0.0/24", "10.1.1.0/24"), Cluster: on("", "10.2.0.0/24")}, "10.0.0.1", "[10.0.0.1 10.1.1.1 10.2.0.1]"},
		{Request{IPv6: true, Public: on("", "fd01::/64")}, "10.0.0.1", "fd01::1 fd01::1]"},
		{Request{IPv6: true}, "10.0.0.1", "spec.network.ipFamily"},
		{Request{Cluster: on("net3")}, "10.0.0.1", "spec.network.selectors.cluster"},
		{Request{Public: on("net1", "10.2.0.0/24")}, "10.0.0.1", "spec.network.addressRanges.public"},
	} {
		a, err := c.req.Select(c.podIPs, locals)
		if got := fmt.Sprint(a.Substitute([]string{PodIP, PublicIP, ClusterIP}), err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.req, got, c.want)
		}
	}
}

func TestReach(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	targets := []Target{{"osd.1", netip.MustParseAddrPort(l.Addr().String())}}
	for _, port := range []string{"open", "closed"} {
		if got := Reach(t.Context(), targets); got != "" {
			t.Errorf("%s port: %s", port, got)
		}
		_ = l.Close()
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := Reach(expired, targets); got != "cannot reach osd.1 at 127.0.0.1: no answer" {
		t.Errorf("timeout: %q", got)
	}
}
