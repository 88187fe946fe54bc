package view

import (
	"slices"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// Intact returns the OSD and whether it exists, is not destroyed and still has the given uuid.
func Intact(osdMap cephosd.Map, id int, uuid string) (cephosd.OSD, bool) {
	osd, exists := osdMap.Find(id)
	return osd, exists && !osd.Destroyed() && osd.UUID == uuid
}

// Recreated returns the OSD and whether it exists, is not destroyed and has a different uuid.
func Recreated(osdMap cephosd.Map, id int, uuid string) (cephosd.OSD, bool) {
	osd, exists := osdMap.Find(id)
	return osd, exists && !osd.Destroyed() && osd.UUID != uuid
}

// NoData reports whether an OSD that fails safe-to-destroy can still be destroyed without loss:
// the OSD map shows that it has no data (see provenEmpty), and the mgr knows of no PG on it. The mgr's
// only objection is then that a down OSD has not reported while other PGs are unclean or unknown.
// lastBoot is the epoch in which the previous OSD with this id last started; see plan.SavedState.LastBoot.
func NoData(osd cephosd.OSD, lastBoot int, answer cephosd.Safety) bool {
	return provenEmpty(osd, lastBoot) && answer.Unreported
}

// provenEmpty reports whether the OSD map proves that an OSD has no data. The OSD must be down, and either be destroyed, or have
// the flag "new" and be out or never have been up. Ceph clears that flag when it marks the OSD in.
//
// A reused id keeps the UpFrom of the previous OSD, which is lastBoot. So that value also means "never up".
func provenEmpty(osd cephosd.OSD, lastBoot int) bool {
	if bool(osd.Up) {
		return false
	}
	if osd.Destroyed() {
		return true
	}
	outOrNeverUp := !bool(osd.In) || osd.UpFrom == 0 || osd.UpFrom == lastBoot
	return osd.New() && outOrNeverUp
}

// Settled reports whether PGs exist and none is peering or moving data. A PG that waits for room is not moving.
func Settled(stat pg.Stat) bool {
	moving := func(c pg.Count) bool {
		busy := hasAny(c.Name, "recovering", "recovery_wait", "backfilling", "backfill_wait", "peering", "activating", "creating")
		return c.Num > 0 && busy && !lacksRoom(c)
	}
	return stat.NumPGs > 0 && !slices.ContainsFunc(stat.ByState, moving)
}

// LacksRoom reports whether PGs wait for an OSD that is too full to take them.
func LacksRoom(stat pg.Stat) bool { return slices.ContainsFunc(stat.ByState, lacksRoom) }

func lacksRoom(c pg.Count) bool { return hasAny(c.Name, "backfill_toofull", "recovery_toofull") }

func hasAny(state string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return pg.HasState(state, word) })
}
