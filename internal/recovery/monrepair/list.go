package monrepair

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/castellan-storage/castellan/internal/recovery"
)

// Mon is a mon's name and its address with port.
type Mon struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Mons are a cluster's mons, oldest first.
type Mons []Mon

// Render writes the addresses, separated by commas.
func (m Mons) Render(out io.Writer) error {
	var addresses []string
	for _, one := range m {
		addresses = append(addresses, one.Address)
	}
	_, err := fmt.Fprintln(out, strings.Join(addresses, ","))
	return err
}

// ListMons reads the mon endpoints. It needs no quorum.
func ListMons(ctx context.Context, cluster recovery.Cluster) (Mons, error) {
	mons := Mons{}
	list, err := cluster.ReadEndpoints(ctx)
	for _, id := range list.IDs() {
		mons = append(mons, Mon{id, list.Mons[id].Addr.String()})
	}
	return mons, err
}
