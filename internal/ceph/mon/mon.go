// Package mon provides the commands for mons and their quorum: reading the monmap and changing
// membership. It must not decide which mon to fail over; that is the mon plan's work.
package mon

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends mon commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Mon is one mon of the monmap.
type Mon struct {
	// Rank is the mon's place in the elections, lowest first; it changes when
	// mons are added or removed.
	Rank int    `json:"rank"`
	Name string `json:"name"`
	// PublicAddrs are the addresses clients use.
	PublicAddrs ceph.Addrs `json:"public_addrs"`
	Priority    int        `json:"priority"`
	Weight      int        `json:"weight"`
	// CrushLocation is empty unless the mons are spread over zones.
	CrushLocation Location `json:"crush_location,omitempty"`
}

// Election strategies as the monmap numbers them.
const (
	StrategyClassic      = 1
	StrategyConnectivity = 3
)

// Map is the monmap.
type Map struct {
	Epoch             int    `json:"epoch"`
	FSID              string `json:"fsid"`
	MinMonRelease     int    `json:"min_mon_release"`
	MinMonReleaseName string `json:"min_mon_release_name"`
	ElectionStrategy  int    `json:"election_strategy"`
	StretchMode       bool   `json:"stretch_mode"`
	TiebreakerMon     string `json:"tiebreaker_mon"`
	Mons              []Mon  `json:"mons"`
	// AllowedCiphers are the key types that can authenticate, PreferredCipher is the default type
	// of new keys, and ServiceCipher encrypts tickets. All are empty in releases without aes256k.
	AllowedCiphers  []Cipher `json:"auth_allowed_ciphers"`
	PreferredCipher Cipher   `json:"auth_preferred_cipher"`
	ServiceCipher   Cipher   `json:"auth_service_cipher"`
	// Quorum holds ranks; only Dump fills it in.
	Quorum []int `json:"quorum,omitempty"`
}

// Cipher is a cephx cipher in the monmap.
type Cipher struct {
	// Name is aes or aes256k.
	Name string `json:"name"`
}

// Find returns the mon of that name.
func (m Map) Find(name string) (Mon, bool) {
	for _, x := range m.Mons {
		if x.Name == name {
			return x, true
		}
	}
	return Mon{}, false
}

// Quorum is the output of quorum_status.
type Quorum struct {
	ElectionEpoch int `json:"election_epoch"`
	// Ranks of the mons in quorum.
	Ranks  []int    `json:"quorum"`
	Names  []string `json:"quorum_names"`
	Leader string   `json:"quorum_leader_name"`
	// Age in seconds since the last election.
	Age    int `json:"quorum_age"`
	Monmap Map `json:"monmap"`
}

// In reports whether the mon of that name is in quorum.
func (q Quorum) In(name string) bool {
	return slices.Contains(q.Names, name)
}

// Absent returns the mons that are out of quorum, as "mon.a".
func (q Quorum) Absent() (names []string) {
	for _, m := range q.Monmap.Mons {
		if !q.In(m.Name) {
			names = append(names, "mon."+m.Name)
		}
	}
	return names
}

// QuorumStatus reads the quorum and the monmap. Without quorum it returns an
// *ceph.UnreachableError. A reply with an empty monmap or quorum is a *ceph.DecodeError: it cannot
// be correct, and acting on it could remove every mon.
func (c Client) QuorumStatus(ctx context.Context) (Quorum, error) {
	q, err := ceph.MonJSON[Quorum](ctx, c.c, ceph.Query("quorum_status"))
	if err == nil && (len(q.Monmap.Mons) == 0 || len(q.Names) == 0) {
		err = &ceph.DecodeError{Prefix: "quorum_status", Err: errors.New("empty monmap or quorum")}
	}
	if err != nil {
		return Quorum{}, err
	}
	return q, nil
}

// Dump reads the monmap.
func (c Client) Dump(ctx context.Context) (Map, error) {
	return ceph.MonJSON[Map](ctx, c.c, ceph.Query("mon dump"))
}

// Recent is like Dump, but the result may be up to ceph.RecentAge old.
func Recent(ctx context.Context, r ceph.Recent) (Map, error) {
	return r.MonJSON[Map](ctx, ceph.Query("mon dump"))
}

// Remove takes a mon out of the map. Removing one that is not in it succeeds.
// EINVAL: it is the last one, or the tiebreaker.
func Remove(name string) ceph.Change {
	return ceph.Change{What: "removing mon " + name + " from the monmap", Command: ceph.Cmd("mon rm", "name", name)}
}

// Cipher settings of the monmap.
const (
	AllowedCiphers  = "auth_allowed_ciphers"
	PreferredCipher = "auth_preferred_cipher"
	ServiceCipher   = "auth_service_cipher"
)

// SetCiphers changes a cipher setting, which starts an election. Ceph does not check whether the
// change locks anyone out. EINVAL: unknown cipher.
func SetCiphers(setting string, ciphers ...string) ceph.Change {
	value := strings.Join(ciphers, ",")
	return ceph.Change{What: "setting " + setting + " to " + value, Command: ceph.Cmd("mon set", "name", setting, "value", value)}
}
