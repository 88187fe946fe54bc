// Package monhost parses the mon_host option, for both the Ceph client and mon bootstrap.
//
// It is pure: it does not resolve names, connect, or decide which mons exist. Anything but a plain
// list of addresses with ports is an error, never a partial result.
package monhost

import (
	"fmt"
	"net/netip"
	"strings"
)

// V1 and V2 are the messenger protocol prefixes of an address.
const (
	V1 = "v1"
	V2 = "v2"
)

// Addr is one address of a mon.
type Addr struct {
	// Proto is V1, V2, or "" if unspecified.
	Proto string
	netip.AddrPort
}

// Parse returns the addresses of each mon of a list.
func Parse(list string) ([][]Addr, error) {
	var mons [][]Addr
	for _, entry := range Split(list) {
		addrs, err := Addrs(entry)
		if err != nil {
			return nil, err
		}
		mons = append(mons, addrs)
	}
	return mons, nil
}

// Split returns one unparsed entry per mon, splitting at commas outside brackets.
func Split(list string) []string {
	var entries []string
	depth := 0
	from := 0
	cut := func(to int) {
		if e := strings.TrimSpace(list[from:to]); e != "" {
			entries = append(entries, e)
		}
		from = to + 1
	}

	for i, c := range list {
		switch {
		case c == '[':
			depth++
		case c == ']':
			depth--
		case c == ',' && depth == 0:
			cut(i)
		}
	}
	cut(len(list))
	return entries
}

// Addrs parses an entry: an address and port with an optional protocol prefix, or a vector such as
// [v2:10.0.0.1:3300,v1:10.0.0.1:6789].
func Addrs(entry string) ([]Addr, error) {
	words := []string{entry}
	if Vector(entry) {
		words = strings.Split(entry[1:len(entry)-1], ",")
	}

	var addrs []Addr
	for _, word := range words {
		addr := Addr{}
		text := strings.TrimSpace(word)
		for _, proto := range []string{V1, V2} {
			if rest, ok := strings.CutPrefix(text, proto+":"); ok {
				addr.Proto = proto
				text = rest
				break
			}
		}

		var err error
		addr.AddrPort, err = netip.ParseAddrPort(text)
		if err != nil {
			return nil, fmt.Errorf("reading the mon's address %q: %w", entry, err)
		}
		if addr.Port() == 0 {
			return nil, fmt.Errorf("reading the mon's address %q: it has no port", entry)
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// Vector reports whether an entry is a bracketed address vector with protocols, as used in the
// monmap.
func Vector(entry string) bool {
	return strings.HasPrefix(entry, "[v") && strings.HasSuffix(entry, "]")
}
