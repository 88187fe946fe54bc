// Package noout decides when the operator sets and clears Ceph's noout flag, which keeps Ceph from moving the data of OSDs
// that are down. Each controller that uses the flag keeps its own record, and follows the same rules:
//
//   - A flag is recorded before it is set, so that a crash cannot leave it without an owner.
//   - A flag that is set but not recorded is somebody else's, and is never cleared.
//   - A flag that is no longer desired stays until its OSDs are up, or until a timeout. Ceph would otherwise at once mark
//     out an OSD that has been down for long.
package noout

// Flag is the state of one flag.
type Flag struct {
	// Who names the OSD, the CRUSH bucket or the cluster that the flag is for.
	Who string
	// Set is true if Ceph has the flag, and Recorded if the controller's record has it.
	Set, Recorded bool
	// Desired is true while the controller needs the flag.
	Desired bool
	// Down is true if the flag covers an OSD that is down and still in. TimedOut is true once the controller has waited
	// long enough for that OSD.
	Down, TimedOut bool
}

// Changes holds the values of Flag.Who, in the order of the flags.
type Changes struct {
	// Record is the controller's new record, which must be saved before the flags in Set are set. A flag in Unset stays
	// in the record until a later reconcile sees that Ceph no longer has it.
	Record     []string
	Set, Unset []string
}

// Plan returns the next changes to the flags.
func Plan(flags []Flag) Changes {
	var next Changes
	for _, flag := range flags {
		switch {
		case flag.Desired && !flag.Set:
			next.Record = append(next.Record, flag.Who)
			next.Set = append(next.Set, flag.Who)
		case flag.Recorded && flag.Set:
			next.Record = append(next.Record, flag.Who)
			waitsForOSD := flag.Down && !flag.TimedOut
			if !flag.Desired && !waitsForOSD {
				next.Unset = append(next.Unset, flag.Who)
			}
		}
	}
	return next
}
