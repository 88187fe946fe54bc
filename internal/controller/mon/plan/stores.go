package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
)

// ReasonStoreGone is that of a wait for a mon that has lost its store.
const ReasonStoreGone = "MonStoreGone"

// ReasonStoreForeign is that of a wait for a new mon that has found the store of another
// cluster.
const ReasonStoreForeign = "MonStoreForeign"

// remount is how old a pod is at least that is deleted for having been made with an older
// note. One that is younger may have been made with that of today.
const remount = 30 * time.Second

// firstNote notes of a list in which nobody ever has, that of another operator, that all
// of its mons have joined, as soon as it is known that the cluster has run. A new mon
// that has not joined by then is refused until renew lets it.
func firstNote(s State) (Action, bool) {
	if s.List.Joined != nil || !s.Quorum && s.Ran == "" {
		return Action{}, false
	}
	list := s.List.Note(s.ownIDs(), nil)
	return Action{Kind: Note, IDs: list.Joined, List: &list}, true
}

// noteJoined notes who is in quorum for the first time, and forgets who is gone for good.
// Nothing else is changed before: a mon that is not noted could lose its store unseen.
func noteJoined(s State) (Action, bool) {
	var in, gone []string
	for _, id := range s.ownIDs() {
		if s.Mons[id].InQuorum && !s.List.HasJoined(id) {
			in = append(in, id)
		}
	}
	for _, id := range s.List.Joined {
		if m := s.Mons[id]; !m.Listed && !m.InMap && !m.Deployed {
			gone = append(gone, id)
		}
	}
	if len(in)+len(gone) == 0 {
		return Action{}, false
	}
	list := s.List.Note(in, gone)
	return Action{Kind: Note, IDs: in, List: &list}, true
}

// ownIDs are the listed mons that the operator runs.
func (s State) ownIDs() []string {
	return slices.DeleteFunc(s.List.IDs(), func(id string) bool { return slices.Contains(s.External, id) || slices.Contains(s.List.External, id) })
}

// renew lets a mon that has lost its store make it anew and take everything from the
// quorum, which has to stand without it. One at a time: while any other mon has not
// joined, its store may be empty too.
func renew(s State) (Action, bool) {
	for _, id := range s.ownIDs() {
		m := s.Mons[id]
		if !m.StoreGone || m.InQuorum || m.Stopped || m.Leaving || m.Skipped {
			continue
		}
		if !s.List.HasJoined(id) {
			// The kubelet brings a note into a pod that is there only after a minute or more.
			if s.Now.Sub(m.PodMade) >= remount {
				return Action{Kind: Retry, IDs: []string{id}}, true
			}
			continue
		}
		if s.allJoined() && StandsWithout(s.members(), id) {
			list := s.List.Note(nil, []string{id})
			return Action{Kind: Renew, IDs: []string{id}, List: &list, Message: s.lostStore(id)}, true
		}
	}
	return Action{}, false
}

// allJoined reports whether all listed mons have joined.
func (s State) allJoined() bool {
	return !slices.ContainsFunc(s.ownIDs(), func(id string) bool { return !s.List.HasJoined(id) })
}

// StandsWithout is the rule for letting mon id begin with an empty store, for the last
// look before it too: those that are in quorum now, without id, are a majority of the
// whole map, so that all that was ever committed is with them. members are the mons of
// the monmap and whether each is in quorum.
func StandsWithout(members map[string]bool, id string) bool {
	in := 0
	for name, ok := range members {
		if ok && name != id {
			in++
		}
	}
	return 2*in > len(members)
}

// MayBeginEmpty reports whether an empty volume for mon id harms nobody: the quorum stands
// without it, or there has never been one. Otherwise its place is kept free for the volume
// that was there.
func (s State) MayBeginEmpty(id string) bool {
	return s.Quorum && StandsWithout(s.members(), id) || s.List.Joined != nil && len(s.List.Joined) == 0
}

// lostStore names a store that is gone.
func (s State) lostStore(id string) string {
	return fmt.Sprintf("the store of mon %s on node %s is gone", id, s.Mons[id].Node)
}

// lost names all stores that are gone, "" for none.
func (s State) lost() string {
	var parts []string
	for _, id := range s.ownIDs() {
		if s.Mons[id].StoreGone {
			parts = append(parts, s.lostStore(id))
		}
	}
	return strings.Join(parts, ", ")
}

// foreign is what new mons say that have found stores of other clusters, "" for none.
func (s State) foreign() string {
	var parts []string
	for _, id := range s.ownIDs() {
		if says := s.Mons[id].StoreForeign; says != "" {
			parts = append(parts, says)
		}
	}
	return strings.Join(parts, "; ")
}

// newID is the id that the next new mon has, and whether it was given out to it. It is
// above all that can be seen: the list may be an older one that was restored.
func (s State) newID() (id string, given bool) {
	if id := s.List.Placing; id != "" {
		if m := s.Mons[id]; !m.Listed && !m.Deployed && !m.InMap {
			return id, true
		}
	}
	top := s.List.MaxID
	for id := range s.Mons {
		// Names come from objects that others may have made too. None with so many letters
		// more was ever given out.
		if i, err := endpoints.Index(id); err == nil && len(id) <= len(endpoints.ID(max(s.List.MaxID, 0)))+1 {
			top = max(top, i)
		}
	}
	return endpoints.ID(top + 1), false
}

// reserve gives out an id before anything of its mon is made.
func (s State) reserve(id string) Action {
	list, err := s.List.Give(id)
	if err != nil {
		return await("MonIDsUsedUp", true, "%v", err)
	}
	return Action{Kind: Reserve, IDs: []string{id}, List: &list}
}
