package netcheck

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
)

// want is a part of "[pod public cluster]", the three selected addresses, or the spec field that the error names.
func TestSelect(t *testing.T) {
	ip := netip.MustParseAddr
	locals := []Local{{"eth0", ip("10.0.0.1")}, {"net1", ip("10.1.0.1")}, {"net1", ip("10.1.1.1")}, {"net1", ip("fd01::1")}, {"net2", ip("10.2.0.1")}}
	source := func(device string, ranges ...string) Source { return Source{device, ranges} }
	for _, c := range []struct {
		req          Request
		podIPs, want string
	}{
		{req: Request{}, podIPs: "fd00::1,10.0.0.1", want: "[10.0.0.1 10.0.0.1 10.0.0.1]"},
		{req: Request{IPv6: true, Public: source("net1")}, podIPs: "10.0.0.1,fd00::1", want: "[fd00::1 fd01::1 fd01::1]"},
		{req: Request{Cluster: source("net2")}, podIPs: "10.0.0.1", want: "[10.0.0.1 10.0.0.1 10.2.0.1]"},
		{
			req:    Request{Public: source("net1", "10.9.0.0/24", "10.1.1.0/24"), Cluster: source("", "10.2.0.0/24")},
			podIPs: "10.0.0.1",
			want:   "[10.0.0.1 10.1.1.1 10.2.0.1]",
		},
		{req: Request{IPv6: true, Public: source("", "fd01::/64")}, podIPs: "10.0.0.1", want: "fd01::1 fd01::1]"},
		{req: Request{IPv6: true}, podIPs: "10.0.0.1", want: "spec.network.ipFamily"},
		{req: Request{Cluster: source("net3")}, podIPs: "10.0.0.1", want: "spec.network.selectors.cluster"},
		{req: Request{Public: source("net1", "10.2.0.0/24")}, podIPs: "10.0.0.1", want: "spec.network.addressRanges.public"},
	} {
		addrs, err := c.req.Select(c.podIPs, locals)
		if got := fmt.Sprint(addrs.Substitute([]string{PodIP, PublicIP, ClusterIP}), err); !strings.Contains(got, c.want) {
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
			t.Errorf("%s port: Reach = %q, want no problem", port, got)
		}
		_ = l.Close()
	}

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := Reach(expired, targets); got != "cannot reach osd.1 at 127.0.0.1: no answer" {
		t.Errorf("after a timeout: Reach = %q, want that osd.1 does not answer", got)
	}
}
