package plugin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// capacityRows sums up any number of pools in two lines.
func capacityRows(pools []capacity.Pool) [][]string {
	if len(pools) == 0 {
		return nil
	}
	var free []string
	for _, p := range pools[:min(len(pools), 2)] {
		free = append(free, kit.Bytes(float64(p.Free))+" in "+p.Name)
	}
	usable := strings.Join(free, ", ")
	if len(pools) > len(free) {
		usable += fmt.Sprintf(" (--pools lists all %d)", len(pools))
	}
	worst := slices.MinFunc(pools, func(a, b capacity.Pool) int { return capacity.Worse(a.Recovery, b.Recovery) })
	verdict := "yes; the fullest pool "
	if !worst.Recovery.Possible {
		failing := slices.DeleteFunc(slices.Clone(pools), func(p capacity.Pool) bool { return p.Recovery.Possible })
		verdict = fmt.Sprintf("not for %d of %d pools; %s ", len(failing), len(pools), worst.Name)
	}
	return [][]string{{"Usable", usable}, {"Can recover", verdict + worst.Recovery.String()}}
}

func poolRows(pools []capacity.Pool) (rows [][]string) {
	for _, p := range pools {
		rows = append(rows, []string{p.Name, kit.Bytes(float64(p.Stored)), kit.Bytes(float64(p.Free)), p.Recovery.String()})
	}
	return rows
}
