// Package netcheck finds a pod's addresses on Ceph's networks and tests routes to other addresses.
// Daemons and the operator's check pods use the same selection, so a passed check predicts that a
// daemon starts.
package netcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Placeholders in a daemon's arguments, which Addresses.Substitute replaces.
const (
	PodIP     = "@pod-ip@"
	PublicIP  = "@public-ip@"
	ClusterIP = "@cluster-ip@"
)

// PodIPsEnv is the environment variable with status.podIPs, separated by commas.
const PodIPsEnv = "CASTELLAN_POD_IPS"

// Source limits an address to an interface, to CIDRs, or both.
type Source struct {
	Interface string   `json:"interface,omitempty"`
	Ranges    []string `json:"ranges,omitempty"`
}

// IsZero reports whether the source sets no limit.
func (s Source) IsZero() bool { return s.Interface == "" && len(s.Ranges) == 0 }

// Request is the JSON argument of `castellan-node network`.
type Request struct {
	IPv6 bool `json:"ipv6,omitempty"`
	// A zero Public means the pod's IP, and a zero Cluster the public address.
	Public  Source `json:"public,omitzero"`
	Cluster Source `json:"cluster,omitzero"`
	// Targets makes a check test these routes instead of selecting addresses.
	Targets []Target `json:"targets,omitempty"`
}

// Target is an address that must be reachable.
type Target struct {
	// Name describes it in messages: "osd.3 on node2".
	Name string         `json:"name"`
	Addr netip.AddrPort `json:"addr"`
}

// Addresses are a pod's addresses of the requested family.
type Addresses struct {
	Pod     netip.Addr `json:"pod,omitzero"`
	Public  netip.Addr `json:"public,omitzero"`
	Cluster netip.Addr `json:"cluster,omitzero"`
}

// Result is the termination message of a check, as JSON.
type Result struct {
	Addresses
	// Problem is empty if the check passed. It continues a sentence whose subject is the node, as in "node1 gives pods no IPv6
	// address".
	Problem string `json:"problem,omitempty"`
}

// Local is an address of an interface that is up.
type Local struct {
	Interface string
	Addr      netip.Addr
}

// Locals lists the addresses in this network namespace, except loopback and link-local ones.
func Locals() ([]Local, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("listing network interfaces: %w", err)
	}

	var locals []Local
	for _, iface := range interfaces {
		addrs, err := iface.Addrs()
		if err != nil {
			return nil, fmt.Errorf("listing the addresses of %s: %w", iface.Name, err)
		}

		for _, a := range addrs {
			prefix, err := netip.ParsePrefix(a.String())
			isUp := iface.Flags&net.FlagUp != 0
			if err == nil && isUp && prefix.Addr().IsGlobalUnicast() {
				locals = append(locals, Local{iface.Name, prefix.Addr()})
			}
		}
	}
	return locals, nil
}

// Select chooses the addresses. podIPs is the value of PodIPsEnv. An error names the spec field
// that the pod does not satisfy, and reads like Result.Problem.
func (r Request) Select(podIPs string, locals []Local) (addrs Addresses, err error) {
	for text := range strings.SplitSeq(podIPs, ",") {
		if ip, err := netip.ParseAddr(text); err == nil && ip.Is6() == r.IPv6 {
			addrs.Pod = ip
		}
	}

	// The pod needs an IP of the requested family, unless ranges without an interface select the public address. That is the
	// case only on the host network.
	byRange := r.Public.Interface == "" && len(r.Public.Ranges) > 0
	if !addrs.Pod.IsValid() && !byRange {
		return Addresses{}, fmt.Errorf("gives pods no %s address (spec.network.ipFamily)", r.family())
	}

	addrs.Public, err = r.selectAddress("public", r.Public, locals, addrs.Pod)
	if err != nil {
		return Addresses{}, err
	}
	addrs.Cluster, err = r.selectAddress("cluster", r.Cluster, locals, addrs.Public)
	if err != nil {
		return Addresses{}, err
	}
	return addrs, nil
}

func (r Request) family() string {
	if r.IPv6 {
		return "IPv6"
	}
	return "IPv4"
}

// selectAddress returns the first local address that satisfies source, or fallback if source sets no limit.
// network is "public" or "cluster".
func (r Request) selectAddress(network string, source Source, locals []Local, fallback netip.Addr) (netip.Addr, error) {
	if source.IsZero() {
		return fallback, nil
	}

	var candidates []netip.Addr
	for _, local := range locals {
		onInterface := source.Interface == "" || local.Interface == source.Interface
		if onInterface && local.Addr.Is6() == r.IPv6 {
			candidates = append(candidates, local.Addr)
		}
	}
	if source.Interface != "" && len(candidates) == 0 {
		return netip.Addr{}, fmt.Errorf("gives pods no %s address on %s (spec.network.selectors.%s; check that Multus runs there, and the definition's ipam)",
			r.family(), source.Interface, network)
	}

	for _, addr := range candidates {
		if source.rangesAllow(addr) {
			return addr, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("provides no address in %s (spec.network.addressRanges.%s)", strings.Join(source.Ranges, ", "), network)
}

// rangesAllow reports whether addr is in one of the ranges. Without ranges, every address is allowed.
func (s Source) rangesAllow(addr netip.Addr) bool {
	if len(s.Ranges) == 0 {
		return true
	}
	return slices.ContainsFunc(s.Ranges, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(addr)
	})
}

// Substitute returns args with the placeholders replaced.
func (a Addresses) Substitute(args []string) []string {
	r := strings.NewReplacer(PodIP, a.Pod.String(), PublicIP, a.Public.String(), ClusterIP, a.Cluster.String())
	out := make([]string, len(args))
	for i, arg := range args {
		out[i] = r.Replace(arg)
	}
	return out
}

// dialTimeout allows for two lost SYN packets, and for the three seconds of a failed ARP request.
const dialTimeout = 4 * time.Second

// Reach connects to all targets and describes the first that does not answer, or returns "". A
// refused connection is an answer: it proves a route in both directions.
func Reach(ctx context.Context, targets []Target) string {
	problems := make([]string, len(targets))
	var wg sync.WaitGroup
	for i, target := range targets {
		wg.Go(func() {
			conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", target.Addr.String())
			if err == nil {
				_ = conn.Close() // nothing was sent
			} else if !errors.Is(err, syscall.ECONNREFUSED) {
				problems[i] = fmt.Sprintf("cannot reach %s at %s: %s", target.Name, target.Addr.Addr(), describeRoute(ctx, target.Addr))
			}
		})
	}
	wg.Wait()

	return cmp.Or(problems...)
}

// describeRoute explains why an address does not answer: there is no route, or the route uses a certain interface. The
// interface helps because a missing route to a Ceph network usually shows as the interface of the default route.
func describeRoute(ctx context.Context, to netip.AddrPort) string {
	conn, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), "udp", to.String()) // sends no packet
	if err != nil {
		return "no route"
	}
	defer func() { _ = conn.Close() }()

	from, _ := netip.ParseAddrPort(conn.LocalAddr().String())
	locals, _ := Locals() // the interface is only a hint
	if i := slices.IndexFunc(locals, func(l Local) bool { return l.Addr == from.Addr() }); i >= 0 {
		return "no answer through " + locals[i].Interface
	}
	return "no answer"
}
