package plan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// facts is the input of one row of testdata/decisions.txt. The endpoints in State are derived from its mons.
type facts struct {
	State
	// NeverJoined names the listed mons that are left out of the joined list.
	NeverJoined []string
	// Ask names the function that the row tests, if that is not Next. Such a function is mostly asked about mon b.
	Ask string
}

func TestDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts {
			s := State{Now: decisiontest.Now, List: endpoints.Empty()}
			s.List.Joined = []string{}
			return &facts{State: s}
		},
		Decide: func(f *facts) string {
			// Complete the state: without a quorum the monmap is unknown, and each listed mon needs an entry in the endpoints.
			s := f.State
			for _, id := range s.ids() {
				changeMon(&s, id, func(m *Mon) {
					m.InMap = m.InMap && s.Quorum
					m.InQuorum = m.InQuorum && m.InMap
				})
				if !s.Mons[id].Listed {
					continue
				}
				index, _ := endpoints.Index(id)
				addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(index)}), endpoints.PortV2)
				s.List.Mons[id] = endpoints.Mon{ID: id, Addr: addr, OutOfQuorum: s.List.Mons[id].OutOfQuorum}
				s.List.MaxID = max(s.List.MaxID, index)
				if s.List.Joined != nil && !slices.Contains(f.NeverJoined, id) {
					s.List.Joined = append(s.List.Joined, id)
				}
			}

			switch f.Ask {
			case "MembershipChange":
				return fmt.Sprintf("%q", s.MembershipChange())
			case "MayStartEmpty":
				return fmt.Sprint(s.MayStartEmpty("b"))
			case "NodeToShare":
				return fmt.Sprintf("%q", s.NodeToShare("b"))
			case "Rival":
				return fmt.Sprintf("%q", s.rival("b"))
			case "StaysStopped":
				return fmt.Sprint(s.vacated("b"))
			case "MayVacate":
				return fmt.Sprint(s.mayVacate("b"))
			case "AddressInherited":
				return fmt.Sprint(s.addressInherited("b", s.Mons["d"]))
			case "KeepsQuorum":
				return fmt.Sprint(KeepsQuorum(s.members(), "d"))
			case "ToMove":
				return fmt.Sprint(s.ToMove())
			case "ZoneFor":
				return fmt.Sprintf("%q", s.ZoneFor("b"))
			}

			if singleStep := map[string]step{"giveUpMove": giveUpMove, "dropRival": dropRival}[f.Ask]; singleStep != nil {
				action, _ := singleStep(s)
				return fmt.Sprint(action.IDs)
			}

			action := Next(s)
			summary := slices.Concat([]string{string(action.Kind)}, action.IDs, strings.Fields(action.Reason))
			if action.List != nil {
				action.Message += fmt.Sprintf("listed %s, joined %v", action.List.Members(), action.List.Joined)
			}
			return strings.Join(summary, " ") + " | " + strings.TrimSuffix(action.Message+" ("+action.Hint()+")", " ()")
		},
	})
}
