package mon

import (
	"context"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Session is a connection to a mon.
type Session struct {
	// Entity is the cephx user, and Type is client, osd, mon and so on.
	Entity string `json:"entity_name"`
	Type   string `json:"con_type"`
	// GlobalID identifies a client for as long as it runs, also towards OSDs and MDSs.
	GlobalID uint64 `json:"global_id"`
	// Addr is the peer's address. Its type is "v1" for a client that uses msgr1.
	Addr ceph.Addr `json:"socket_addr"`
	// Host is the short host name that a client reports with its first subscription. Linux's clients report none, and
	// neither does a connection that only carries commands to this mon.
	Host string `json:"remote_host"`
}

// Sessions lists the connections to one mon, which must be running.
func (c Client) Sessions(ctx context.Context, name string) ([]Session, error) {
	r, err := c.c.Tell(ctx, "mon."+name, ceph.Query("sessions"))
	if err != nil {
		return nil, err
	}
	return ceph.Decode[[]Session]("sessions", r.Out)
}
