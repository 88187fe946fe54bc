package operator

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

var benchPGs = flag.Int("pgs-per-osd", 32, "PGs of replicated pools per OSD in BenchmarkScale, which decide what osd dump costs a mon, and the size of lists of PGs")

// topCommands is how many commands reportMon names.
const topCommands = 4

// monUsage is a snapshot of how much time a mon has spent on the operator's commands, by command prefix.
type monUsage struct {
	at       time.Time
	commands map[string]cephtest.Usage
}

func (r *benchRig) monUsage() monUsage {
	if r.mon == nil {
		return monUsage{}
	}
	return monUsage{time.Now(), r.mon.Usage()}
}

// reportMon prints the share of a mon's time that the operator has used since before.
func (r *benchRig) reportMon(name string, before monUsage) {
	if r.mon == nil {
		return
	}

	now := r.monUsage()
	used := map[string]cephtest.Usage{}
	var total cephtest.Usage
	for prefix, u := range now.commands {
		earlier := before.commands[prefix]
		used[prefix] = cephtest.Usage{Commands: u.Commands - earlier.Commands, Busy: u.Busy - earlier.Busy}
		total.Busy += used[prefix].Busy
		total.Abandoned += u.Abandoned - earlier.Abandoned
	}

	busiestFirst := slices.SortedFunc(maps.Keys(used), func(a, b string) int { return cmp.Compare(used[b].Busy, used[a].Busy) })
	var top []string
	for _, prefix := range busiestFirst[:min(topCommands, len(busiestFirst))] {
		top = append(top, fmt.Sprintf("%s %.2f s (%d)", prefix, used[prefix].Busy.Seconds(), used[prefix].Commands))
	}

	elapsed := now.at.Sub(before.at).Seconds()
	percent := 100 * total.Busy.Seconds() / elapsed
	fmt.Printf("  mon in %s: %.2f %% of %.1f s, %d timeouts; %s\n", name, percent, elapsed, total.Abandoned, strings.Join(top, ", "))
	r.ReportMetric(percent, name+"-mon-%")
}
