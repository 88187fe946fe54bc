package view

import (
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
)

// Intact returns the OSD and whether it exists, is not destroyed and still has the given uuid.
func Intact(m cephosd.Map, id int, uuid string) (cephosd.OSD, bool) {
	o, exists := m.Find(id)
	return o, exists && !o.Destroyed() && o.UUID == uuid
}

// Recreated returns the OSD and whether it exists, is not destroyed and has a different uuid.
func Recreated(m cephosd.Map, id int, uuid string) (cephosd.OSD, bool) {
	o, exists := m.Find(id)
	return o, exists && !o.Destroyed() && o.UUID != uuid
}

// NoData reports whether an OSD that fails safe-to-destroy can still be destroyed without loss:
// the OSD map shows that it has no data (see provenEmpty), and the mgr knows of no PG on it. The mgr's
// only objection is then that a down OSD has not reported while other PGs are unclean or unknown.
func NoData(o cephosd.OSD, a cephosd.Safety) bool { return provenEmpty(o) && a.Unreported }

// provenEmpty reports whether the OSD map proves that an OSD has no data: it is destroyed, or it has the
// "new" flag (cleared when marked in) and is out or has never been up. Both cases are needed: a
// first-time id starts in, and a reused id was up as the previous OSD.
func provenEmpty(o cephosd.OSD) bool {
	if bool(o.Up) {
		return false
	}
	if o.Destroyed() {
		return true
	}
	outOrNeverUp := !bool(o.In) || o.UpFrom == 0
	return o.New() && outOrNeverUp
}

// unsettledStates are the states of a PG that is still changing, or may be.
var unsettledStates = []string{
	"recovering", "recovery_wait", "backfilling", "backfill_wait", "peering", "activating", "creating", "unknown", "forced_recovery", "forced_backfill",
}

// Settled reports whether PGs exist and none is recovering, backfilling, peering or unknown.
func Settled(stat pg.Stat) bool {
	for _, n := range stat.ByState {
		for _, word := range unsettledStates {
			if pg.HasState(n.Name, word) && n.Num > 0 {
				return false
			}
		}
	}
	return stat.NumPGs > 0
}
