package pools

import (
	"cmp"
	"fmt"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/storage/loss"
)

// This file keeps a managed pool from being deleted by hand, and notices if it is gone anyway.

const flagNoDelete = "nodelete"

// protectionRecord exists for as long as a resource manages the pool. hack/prepare-rollback reads it too.
const protectionRecord = record.InCeph[protection]("castellan/protected-pools/<pool>")

// protection identifies a managed pool.
type protection struct {
	// PoolID tells the pool from a later one of the same name. Ceph never reuses an ID.
	PoolID int `json:"poolID"`
	// NoDelete means that the operator has set the pool's nodelete flag, and so may lift it.
	NoDelete bool `json:"nodelete,omitempty"`
}

// protectionOf returns the record of the named pool, or the zero value. The records in an external cluster are those of
// its own operator, and do not count.
func (s State) protectionOf(name string) protection {
	if s.External {
		return protection{}
	}
	stored, _ := protectionRecord.Of(name).Read(s.Records) // Plan refuses a damaged record
	return stored
}

// protect records that a pool is managed, and gives it the nodelete flag. A flag that the pool has already, or that the spec
// names, is the user's.
func (s State) protect(desired Desired, have pool.Detail) []kit.Action {
	// The deletion of a resource leaves an external cluster alone, so nothing would ever lift the flag there.
	if s.External || s.Releasing {
		return nil
	}

	_, inSpec := desired.Spec.Parameters[flagNoDelete]
	ours := !inSpec && !s.HasUsersNoDelete(have)

	// The record comes first. A flag without it would pass for the user's after a crash.
	do := protectionRecord.Of(have.Name).Update(s.Records, protection{PoolID: have.ID, NoDelete: ours})
	if ours && !have.HasFlag(flagNoDelete) {
		do = append(do, pool.Set(have.Name, flagNoDelete, "true"))
	}
	return do
}

// ProtectShared protects a pool that several resources need, and whose settings none of them has to define. A flag that is
// recorded as the user's is left alone, because the spec of another resource may name it.
func (s State) ProtectShared(name string) []kit.Action {
	have, exists := s.Pools[name]
	if !exists || s.protectionOf(name) == (protection{PoolID: have.ID}) {
		return nil
	}
	return s.protect(Desired{Name: name}, have)
}

// HasUsersNoDelete reports whether a pool has a nodelete flag that the operator has not set, and so never lifts.
func (s State) HasUsersNoDelete(have pool.Detail) bool {
	return have.HasFlag(flagNoDelete) && s.protectionOf(have.Name) != protection{PoolID: have.ID, NoDelete: true}
}

// ReleasePool returns the action that ends the management of a pool, or none if it has ended. It lifts the operator's own nodelete
// flag, and afterwards the pool may be deleted without being reported as lost.
func (s State) ReleasePool(name string) []kit.Action {
	stored := s.protectionOf(name)
	if stored.PoolID == 0 {
		return nil
	}

	release := kit.Sequence{What: "releasing pool " + name}
	if currentName, exists := s.NameOf(stored.PoolID); exists && stored.NoDelete {
		release.Steps = append(release.Steps, pool.Set(currentName, flagNoDelete, "false"))
	}
	release.Steps = append(release.Steps, protectionRecord.Of(name).Remove())
	return []kit.Action{release}
}

// Evidence is what a resource itself knows of a pool. Unlike the operator's record, it outlasts the mons' store, and comes
// with a resource that is adopted from Rook.
type Evidence struct {
	// ID is the pool's ID when the resource last saw it, or 0.
	ID int
	// Existed means that the resource has had the pool, whose ID it does not know.
	Existed bool
}

// Lost returns the loss of the named pool if that was deleted or renamed in Ceph. Do not call Plan until the loss is accepted.
//
// A new pool of the same name does not end the loss, because an object gateway creates an empty pool in place of a missing one.
func (s State) Lost(name string, known Evidence) loss.List {
	have, exists := s.Pools[name]
	recordedID := s.protectionOf(name).PoolID
	id := cmp.Or(recordedID, known.ID)

	// A restore may have brought back an outdated record or an outdated status, so one matching ID is enough. Without a record,
	// the status may be Rook's, and the pool may have been replaced on purpose long ago.
	isSamePool := exists && (recordedID == 0 || have.ID == recordedID || have.ID == known.ID)
	neverExisted := id == 0 && !known.Existed
	if isSamePool || neverExisted {
		return nil
	}

	lost := loss.Loss{ID: fmt.Sprint("pool-", id)}
	newName, renamed := s.NameOf(id)
	switch {
	case id == 0:
		lost.Message = "pool " + name + " was deleted or renamed in Ceph"
		lost.Undo = advice.Do("if the pool was renamed, give it its name back")
	case renamed:
		lost.Message = fmt.Sprintf("pool %s (ID %d) was renamed to %s in Ceph", name, id, newName)
		lost.Undo = advice.Do("give the pool its name back").Plugin(s.Namespace, "ceph osd pool rename %s %s", newName, name)
	default:
		lost.Message = fmt.Sprintf("pool %s (ID %d) was deleted in Ceph", name, id)
	}

	if exists {
		lost.Message += fmt.Sprintf(", and another pool (ID %d) has its name", have.ID)
	}
	if exists && renamed {
		lost.Undo = advice.Do("give the other pool a new name").And(lost.Undo)
	}
	return loss.List{lost}
}
