package wire

import (
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
)

// Wipe is a scan's evidence that a whole disk is unused, and that nothing but old data keeps it from holding an OSD.
// Only swap.WipeOf creates one.
type Wipe struct {
	// ByID is a link that leads to no other device of the node, or "".
	ByID string `json:"byID,omitempty"`
}

// Advice tells the user how to wipe the disk on a node. It is the only source of a command that destroys the data on a
// disk, and returns nothing if w is nil. instead says what to do in order to keep the data, and is printed first.
//
// A command is given only for a by-id link, because a reboot can give a kernel name or a by-path link to another disk. If the disk has come
// into use since the scan, wipefs refuses it.
func (w *Wipe) Advice(node string, instead advice.Text) advice.Remedy {
	if w == nil {
		return nil
	}

	keep := advice.Do("to keep the disk's data, %s", instead)
	id, isID := strings.CutPrefix(w.ByID, "/dev/disk/by-id/")
	if isID && !strings.Contains(id, "/") && advice.Valid(w.ByID) {
		return keep.Then("only if nothing on it is needed, wipe it on node %s", node).Command("wipefs --all %s", w.ByID)
	}
	return keep.Then("only if nothing on it is needed, wipe it: find it with lsblk -f on node %s, because no link is sure to lead to it, "+
		"and erase it with wipefs", node)
}
