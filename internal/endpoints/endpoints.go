// Package endpoints encodes and parses the rook-ceph-mon-endpoints ConfigMap, which users, the CSI
// driver and the kubectl plugin read, and derives mon_host from it.
//
// It is pure and does not decide which mons should exist. It enforces that IDs are never reused,
// addresses are unique and the list is never written empty. It also records which mons have had a
// store, so that an empty store can be recognized as data loss.
package endpoints

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Names of the objects, which must stay compatible with Rook.
const (
	ConfigMap = "rook-ceph-mon-endpoints"
	Secret    = "rook-ceph-config"
	// Service is the name of the headless Service whose EndpointSlices have the mons' addresses.
	Service = "rook-ceph-active-mons"
)

// Keys of the ConfigMap that Rook does not have.
const (
	// JoinedKey holds List.Joined. Mon pods read it directly.
	JoinedKey = "joinedMons"
	// PlacingKey holds List.Placing.
	PlacingKey = "placingMon"
	// FormerKey holds List.Former.
	FormerKey = "formerMons"
	// FailedMoveKey holds List.FailedMove.
	FailedMoveKey = "failedMove"
	// VersionKey holds List.CephVersion.
	VersionKey = "cephVersion"
)

// Ports of a mon: messenger v1 and v2.
const (
	PortV1 = 6789
	PortV2 = 3300
)

// Place is the node of a mon. A mon on a host path or on the host network is pinned to it. For any other mon, it is the node on
// which the mon has last run.
type Place struct {
	// Name is the name of the Node, Hostname is the value of its hostname label, and Address is its IP address.
	Name     string `json:"Name"`
	Hostname string `json:"Hostname"`
	Address  string `json:"Address"`
	Zone     string `json:"zone,omitempty"`
	// OnPVC means that the mon's store is on a PVC, and not on the node.
	OnPVC bool `json:"pvc,omitempty"`
}

// Mon is one mon in a List.
type Mon struct {
	ID string
	// Addr is the mon's address and the port in the list: 3300 where only
	// messenger v2 is used, else 6789.
	Addr netip.AddrPort
	// Place is nil if no node is recorded for the mon.
	Place *Place
	// OutOfQuorum is set while the mon has been missing from the quorum.
	OutOfQuorum bool
}

// List is the parsed mon endpoints ConfigMap.
type List struct {
	// Mons holds the mons by ID.
	Mons map[string]Mon
	// MaxID is the index of the highest ID ever allocated (a is 0), initially -1. It only grows,
	// so IDs are never reused.
	MaxID int
	// Placing is the ID allocated to a mon that is not listed yet, or "".
	Placing string
	// Joined lists the mons that have ever been in quorum and therefore have a store. It is nil if
	// not yet recorded, as in a ConfigMap written by another operator. Clusters bootstrapped by
	// this operator always have it.
	Joined []string
	// Former holds the placements of removed mons. Their stores may remain on disk, and cluster
	// cleanup has no other record of them.
	Former map[string]Place
	// FailedMove records a move of the mons that has failed, or is "". It has a hash of the settings that
	// asked for the move, a space, and the cause.
	FailedMove string
	// CephVersion is the last accepted Ceph version, or "" if not recorded. It duplicates the
	// CephCluster status, which the ConfigMap outlives.
	CephVersion string
	// External lists the mons not managed by the operator.
	External []string
}

// Empty is the list of a cluster that has no mon yet.
func Empty() List { return List{Mons: map[string]Mon{}, MaxID: -1, Joined: []string{}} }

// ID is the name of the mon with index i: a..z, aa..az, ba...
func ID(i int) string {
	name := ""
	for i >= 0 {
		name = string(rune('a'+i%26)) + name
		i = i/26 - 1
	}
	return name
}

// Index is the inverse of ID. It returns an error for an invalid ID.
func Index(id string) (int, error) {
	if !validID.MatchString(id) {
		return 0, fmt.Errorf("mon id %q is invalid: expected a to z, then aa, ab and so on", id)
	}

	// An ID is a number in base 26 without a zero digit: a is 1, z is 26, and aa is 27.
	n := 0
	for _, c := range id {
		n = n*26 + int(c-'a') + 1
	}

	return n - 1, nil
}

var validID = regexp.MustCompile(`^[a-z]{1,6}$`)

// Allocate reserves id for a new mon. Store the result before creating anything for the mon, so
// that no two mons get the same ID.
func (l List) Allocate(id string) (List, error) {
	i, err := Index(id)
	if err != nil {
		return List{}, err
	}
	if i <= l.MaxID {
		return List{}, fmt.Errorf("mon id %s cannot be reused: ids up to %s are already allocated", id, ID(l.MaxID))
	}

	l = l.clone()
	l.MaxID = i
	l.Placing = id
	return l, nil
}

// RecordJoined returns the list with joined added to Joined and gone removed from it. gone are
// mons that were permanently removed or whose store is to be recreated.
func (l List) RecordJoined(joined, gone []string) List {
	l = l.clone()
	l.Joined = slices.DeleteFunc(append(l.Joined, joined...), func(id string) bool { return slices.Contains(gone, id) })
	slices.SortFunc(l.Joined, byAge)
	l.Joined = slices.Compact(l.Joined)

	if l.Joined == nil {
		l.Joined = []string{}
	}
	return l
}

// WithOutOfQuorum returns the list with exactly the given mons marked out of quorum.
func (l List) WithOutOfQuorum(ids []string) List {
	l = l.clone()
	for id, m := range l.Mons {
		m.OutOfQuorum = slices.Contains(ids, id)
		l.Mons[id] = m
	}
	return l
}

// HasJoined reports whether mon id has a store of this cluster, or had one.
func (l List) HasJoined(id string) bool { return slices.Contains(l.Joined, id) }

// NeverJoined reports whether mon id is known to have no store that the cluster uses: it has not been in quorum, or has been
// removed. Without a joined list, any mon may have one.
func (l List) NeverJoined(id string) bool { return l.Joined != nil && !l.HasJoined(id) }

// With returns the list with mon m, or an error when its address is taken.
func (l List) With(m Mon) (List, error) {
	for _, id := range l.IDs() {
		if other := l.Mons[id]; id != m.ID && other.Addr == m.Addr {
			return List{}, fmt.Errorf("mon %s cannot have address %s: mon %s has it", m.ID, m.Addr, id)
		}
	}

	i, err := Index(m.ID)
	if err != nil {
		return List{}, err
	}

	l = l.clone()
	l.Mons[m.ID] = m
	l.MaxID = max(l.MaxID, i)
	if l.Placing == m.ID {
		l.Placing = ""
	}
	return l, nil
}

// Without returns the list without mon id. The last mon cannot be taken out: a
// list without mons would make every daemon and every client lose the cluster.
func (l List) Without(id string) (List, error) {
	if _, ok := l.Mons[id]; ok && len(l.Mons) == 1 {
		return List{}, fmt.Errorf("cannot remove mon %s: it is the last mon endpoint", id)
	}

	l = l.clone()

	// The mon's store stays on its node, so the node is remembered for the cluster's cleanup.
	if p := l.Mons[id].Place; p != nil && p.Name != "" {
		if l.Former == nil {
			l.Former = map[string]Place{}
		}
		l.Former[id] = *p
	}

	delete(l.Mons, id)
	return l, nil
}

// IDs returns the IDs of the mons, oldest first.
func (l List) IDs() []string {
	ids := slices.Collect(maps.Keys(l.Mons))
	slices.SortFunc(ids, byAge)
	return ids
}

// byAge orders IDs by allocation.
func byAge(a, b string) int {
	return cmp.Or(len(a)-len(b), strings.Compare(a, b))
}

// clone returns a copy of l whose Mons, Joined and Former can be changed without affecting l.
func (l List) clone() List {
	l.Mons = maps.Clone(l.Mons)
	if l.Mons == nil {
		l.Mons = map[string]Mon{}
	}
	l.Joined = slices.Clone(l.Joined)
	l.Former = maps.Clone(l.Former)
	return l
}

// MonHost returns the value of Ceph's mon_host. A mon that is listed with the port of v2 gets only that protocol. An external
// mon on a custom port gets its bare address. Any other mon gets both protocols.
func (l List) MonHost() string {
	var hosts []string
	for _, id := range l.IDs() {
		addr := l.Mons[id].Addr
		v2 := "v2:" + netip.AddrPortFrom(addr.Addr(), PortV2).String()
		if addr.Port() == PortV2 {
			hosts = append(hosts, "["+v2+"]")
		} else if addr.Port() != PortV1 && slices.Contains(l.External, id) {
			hosts = append(hosts, addr.String()) // Ceph tries both protocols
		} else {
			hosts = append(hosts, "["+v2+",v1:"+netip.AddrPortFrom(addr.Addr(), PortV1).String()+"]")
		}
	}
	return strings.Join(hosts, ",")
}

// Members is the value of Ceph's mon_initial_members.
func (l List) Members() string { return strings.Join(l.IDs(), ",") }

// Data returns the ConfigMap's data. csi is the legacy CSI configuration, which is stored as it is.
func (l List) Data(csi string) (map[string]string, error) {
	if len(l.Mons) == 0 {
		return nil, fmt.Errorf("refusing to write empty mon endpoints")
	}

	nodes := map[string]*Place{}
	var outOfQuorum []string
	for _, id := range l.IDs() {
		m := l.Mons[id]
		nodes[id] = m.Place
		if m.OutOfQuorum {
			outOfQuorum = append(outOfQuorum, id)
		}
	}

	mapping, _ := json.Marshal(map[string]any{"node": nodes}) // plain values always encode

	data := map[string]string{
		"data": l.Pairs(), "maxMonId": strconv.Itoa(l.MaxID), "mapping": string(mapping),
		"outOfQuorum": strings.Join(outOfQuorum, ","), "externalMons": strings.Join(l.External, ","),
	}

	// An absent key means "not recorded", which differs from an empty list.
	if l.Joined != nil {
		data[JoinedKey] = strings.Join(l.Joined, ",")
	}
	if l.Placing != "" {
		data[PlacingKey] = l.Placing
	}
	if len(l.Former) > 0 {
		former, _ := json.Marshal(l.Former)
		data[FormerKey] = string(former)
	}
	if l.FailedMove != "" {
		data[FailedMoveKey] = l.FailedMove
	}
	if l.CephVersion != "" {
		data[VersionKey] = l.CephVersion
	}
	if csi != "" {
		data["csi-cluster-config-json"] = csi
	}

	return data, nil
}

// Parse parses the ConfigMap's data. Any invalid value is an error that names the key, because a
// partly parsed list could cause a new mon to be created.
func Parse(data map[string]string) (List, error) {
	list := Empty()
	list.Joined = nil // not recorded, unless the key exists
	if joined, recorded := data[JoinedKey]; recorded {
		ids, err := ParseJoined(joined)
		if err != nil {
			return List{}, fmt.Errorf("%s: %w", JoinedKey, err)
		}
		list.Joined = ids
	}

	list.Placing = data[PlacingKey]
	if list.Placing != "" {
		if _, err := Index(list.Placing); err != nil {
			return List{}, fmt.Errorf("%s: %w", PlacingKey, err)
		}
	}

	list.CephVersion = data[VersionKey]
	list.FailedMove = data[FailedMoveKey]
	if s := data[FormerKey]; s != "" {
		if err := json.Unmarshal([]byte(s), &list.Former); err != nil {
			return List{}, fmt.Errorf("%s: %w", FormerKey, err)
		}
	}

	if s := data["maxMonId"]; s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			return List{}, fmt.Errorf("maxMonId %q is not a number", s)
		}
		list.MaxID = n
	}

	mapping := struct {
		Node map[string]*Place `json:"node"`
	}{}
	if s := data["mapping"]; s != "" {
		if err := json.Unmarshal([]byte(s), &mapping); err != nil {
			return List{}, fmt.Errorf("mapping: %w", err)
		}
	}

	outOfQuorum := split(data["outOfQuorum"])
	list.External = split(data["externalMons"])
	for _, pair := range split(data["data"]) {
		id, addr, ok := strings.Cut(pair, "=")
		if !ok {
			return List{}, fmt.Errorf("data: %q is not of the form id=address:port", pair)
		}

		// An external mon may have any name.
		i, err := Index(id)
		if err != nil && !slices.Contains(list.External, id) {
			return List{}, fmt.Errorf("data: %w", err)
		}

		addrPort, err := netip.ParseAddrPort(addr)
		if err != nil {
			return List{}, fmt.Errorf("data: address of mon %s: %w", id, err)
		}

		if _, twice := list.Mons[id]; twice {
			return List{}, fmt.Errorf("data: mon %s is listed twice", id)
		}

		list.Mons[id] = Mon{ID: id, Addr: addrPort, Place: mapping.Node[id], OutOfQuorum: slices.Contains(outOfQuorum, id)}
		if !slices.Contains(list.External, id) {
			list.MaxID = max(list.MaxID, i)
		}
	}

	return list, nil
}

// ParseJoined parses the value of JoinedKey. It is strict because a mon missing from the result is
// allowed to create a new store.
func ParseJoined(s string) ([]string, error) {
	ids := []string{}
	for _, id := range split(s) {
		if _, err := Index(id); err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// split returns the items of a comma-separated list, without surrounding spaces and without empty items.
func split(s string) []string {
	var parts []string
	for p := range strings.SplitSeq(s, ",") {
		p = strings.TrimSpace(p)
		if p != "" {
			parts = append(parts, p)
		}
	}
	return parts
}
