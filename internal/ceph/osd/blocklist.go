package osd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// BlockedRange is a blocklist entry for all clients in a range of addresses.
type BlockedRange struct {
	Prefix netip.Prefix
	Until  time.Time
}

// BlockedRanges reads the range entries of the blocklist. Those of single clients are left out.
func (c Client) BlockedRanges(ctx context.Context) ([]BlockedRange, error) {
	const command = "osd blocklist ls"
	reply, err := c.c.Mon(ctx, ceph.Query(command))
	if err != nil {
		return nil, err
	}
	ranges, err := decodeRanges(reply.Out)
	if err != nil {
		return nil, &ceph.DecodeError{Prefix: command, Err: err}
	}
	return ranges, nil
}

// decodeRanges reads two arrays in a row: the clients, and then the ranges.
func decodeRanges(out []byte) ([]BlockedRange, error) {
	var entries []struct{ Range, Until string }
	decoder := json.NewDecoder(bytes.NewReader(ceph.StandardJSON(out)))
	if err := decoder.Decode(new([]json.RawMessage)); err != nil {
		return nil, err
	}
	if err := decoder.Decode(&entries); err != nil {
		return nil, err
	}

	var ranges []BlockedRange
	for _, entry := range entries {
		_, length, _ := strings.Cut(entry.Range, "/")
		bits, err := strconv.Atoi(length)
		prefix := netip.PrefixFrom(ceph.IPOf(entry.Range), bits)
		if err != nil || !prefix.IsValid() {
			return nil, fmt.Errorf("%q is not a range", entry.Range)
		}

		until, err := time.Parse("2006-01-02T15:04:05.999999-0700", entry.Until)
		if err != nil {
			return nil, err
		}
		ranges = append(ranges, BlockedRange{Prefix: prefix, Until: until})
	}
	return ranges, nil
}

// Blocklist makes OSDs and MDSs refuse every client at an address, including mgrs and MDSs. An existing entry
// keeps its expiry time. EAGAIN or EPERM: an OSD is older than Ceph 16.2.10.
func Blocklist(ip netip.Addr, lifetime time.Duration) ceph.Change {
	command := rangeCommand("add", ip)
	command.Args["expire"] = ceph.Float(lifetime.Seconds())
	return ceph.Change{What: "blocklisting " + ip.String(), Command: command}
}

// BlocklistClient makes OSDs and MDSs refuse one client, and no other at its address. With the nonce 0, however, Ceph
// blocks the whole address. An existing entry gets the new expiry time.
func BlocklistClient(ip netip.Addr, nonce uint32, lifetime time.Duration) ceph.Change {
	addr := fmt.Sprintf("%s/%d", netip.AddrPortFrom(ip, 0), nonce)
	command := ceph.Cmd("osd blocklist", "blocklistop", "add", "addr", addr)
	command.Args["expire"] = ceph.Float(lifetime.Seconds())
	return ceph.Change{What: "blocklisting client " + addr, Command: command}
}

// Unblocklist removes the range entry for exactly one address, if there is one.
func Unblocklist(ip netip.Addr) ceph.Change {
	return ceph.Change{What: "removing " + ip.String() + " from the blocklist", Command: rangeCommand("rm", ip)}
}

func rangeCommand(operation string, ip netip.Addr) ceph.Command {
	addr := fmt.Sprintf("%s/%d", netip.AddrPortFrom(ip, 0), ip.BitLen())
	return ceph.Cmd("osd blocklist", "range", "range", "blocklistop", operation, "addr", addr)
}
