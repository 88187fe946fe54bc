// Package mon provides the commands for mons and their quorum: reading the monmap, asking before a
// mon is stopped or removed, and changing membership. It must not decide which mon to fail over;
// that is the mon plan's work.
package mon

import (
	"context"
	"errors"
	"strings"
	"syscall"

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
	StrategyDisallow     = 2
	StrategyConnectivity = 3
)

// Map is the monmap.
type Map struct {
	Epoch             int    `json:"epoch"`
	FSID              string `json:"fsid"`
	MinMonRelease     int    `json:"min_mon_release"`
	MinMonReleaseName string `json:"min_mon_release_name"`
	ElectionStrategy  int    `json:"election_strategy"`
	DisallowedLeaders string `json:"disallowed_leaders"`
	StretchMode       bool   `json:"stretch_mode"`
	TiebreakerMon     string `json:"tiebreaker_mon"`
	RemovedRanks      string `json:"removed_ranks"`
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
	for _, n := range q.Names {
		if n == name {
			return true
		}
	}
	return false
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
	return ceph.RecentMonJSON[Map](ctx, r, ceph.Query("mon dump"))
}

// Metadata of one mon, as the mon itself reported it at start.
type Metadata struct {
	Name        string `json:"name"`
	Addrs       string `json:"addrs"`
	Hostname    string `json:"hostname"`
	Version     string `json:"ceph_version"`
	VersionName string `json:"ceph_release"`
	Short       string `json:"ceph_version_short"`
}

// Metadata reads what every mon reported about itself.
func (c Client) Metadata(ctx context.Context) ([]Metadata, error) {
	return ceph.MonJSON[[]Metadata](ctx, c.c, ceph.Query("mon metadata"))
}

// Verdict is the result of an ok-to-* check. A failed call returns an error instead.
type Verdict struct {
	OK bool
	// Why is Ceph's status message.
	Why string
}

// OkToStop checks whether quorum survives stopping these mons. Ceph returns only an exit code and
// a message. Unknown names are ignored.
func (c Client) OkToStop(ctx context.Context, names ...string) (Verdict, error) {
	return c.verdict(ctx, ceph.Query("mon ok-to-stop", "ids", names))
}

// OkToAddOffline checks whether the quorum survives when a mon is added to the map before it runs.
func (c Client) OkToAddOffline(ctx context.Context) (Verdict, error) {
	return c.verdict(ctx, ceph.Query("mon ok-to-add-offline"))
}

// OkToRemove checks whether the quorum survives when this mon is taken out of the map. A name that
// is not a mon is OK.
func (c Client) OkToRemove(ctx context.Context, name string) (Verdict, error) {
	return c.verdict(ctx, ceph.Query("mon ok-to-rm", "id", name))
}

func (c Client) verdict(ctx context.Context, cmd ceph.Command) (Verdict, error) {
	r, err := c.c.Mon(ctx, cmd)
	if err == nil {
		return Verdict{OK: true, Why: r.Status}, nil
	}
	var e *ceph.Error
	if errors.As(err, &e) && e.Errno == syscall.EBUSY {
		return Verdict{Why: e.Status}, nil
	}
	return Verdict{}, err
}

// Remove takes a mon out of the map. Removing one that is not in it succeeds.
// EINVAL: it is the last one, or the tiebreaker.
func Remove(name string) ceph.Change {
	return ceph.Change{What: "removing mon " + name + " from the monmap", Command: ceph.Cmd("mon rm", "name", name)}
}

// Remove executes the change [Remove].
func (c Client) Remove(ctx context.Context, name string) error {
	return Remove(name).Do(ctx, c.c)
}

// Cipher settings of the monmap.
const (
	AllowedCiphers  = "auth_allowed_ciphers"
	PreferredCipher = "auth_preferred_cipher"
	ServiceCipher   = "auth_service_cipher"
)

// SetCiphers changes a cipher setting, which starts an election. Ceph does not check whether the
// change locks anyone out. EINVAL: unknown cipher.
func (c Client) SetCiphers(ctx context.Context, setting string, ciphers ...string) error {
	return ceph.Discard(c.c.Mon(ctx, ceph.Cmd("mon set", "name", setting, "value", strings.Join(ciphers, ","))))
}
