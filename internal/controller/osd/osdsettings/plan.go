// Package osdsettings reconciles the primary affinity of existing OSDs and, if the spec allows it,
// their device class and CRUSH weight. It reports the settings that only new OSDs get.
//
// It never changes an OSD the spec does not cover and never lowers a weight. The OSD daemons are
// managed by internal/controller/osd. This is a controller of its own because it waits for the mgr, and for one OSD map
// per change, and neither may delay the start of an OSD.
package osdsettings

import (
	"math"
	"strconv"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// Desired holds one OSD's settings from the spec.
type Desired struct {
	ID int
	// Class is "" if unset.
	Class string
	// Affinity is nil if unset.
	Affinity *float64
	// FixedWeight is true if the user set an explicit weight.
	FixedWeight bool
	// Capacity is that of the OSD's data PVC in bytes, or 0.
	Capacity float64
}

// Actual holds one OSD's current settings in Ceph.
type Actual struct {
	Class    string
	Affinity float64
	// Root is the CRUSH root above it, or "".
	Root string
	// Weight is the CRUSH weight and Size is in bytes; 0 means unknown.
	Weight float64
	Size   uint64
}

// Allowed are the updates of existing OSDs that the spec allows.
type Allowed struct{ Class, Weight bool }

// Update is one change of one OSD.
type Update struct {
	ID int
	// What is class, no-class, weight or affinity.
	What   string
	Class  string
	Number float64
}

// The kinds of Update.
const (
	SetClass    = "class"
	DropClass   = "no-class"
	SetWeight   = "weight"
	SetAffinity = "affinity"
)

func (u Update) change() ceph.Change {
	switch u.What {
	case DropClass:
		return crush.RemoveDeviceClass(u.ID)
	case SetClass:
		return crush.SetDeviceClass(u.Class, u.ID)
	case SetWeight:
		return crush.Reweight(ceph.OSDName(u.ID), u.Number)
	}
	return cephosd.PrimaryAffinity(u.ID, u.Number)
}

// tolerance is the fraction by which a weight may be below the size without being raised. Ceph
// rounds its numbers, and BlueStore reserves some space.
const tolerance = 0.01

// Compare returns the updates needed to reach want. OSDs missing from the OSD tree are skipped.
func Compare(want []Desired, have map[int]Actual, allow Allowed) []Update {
	var out []Update
	for _, w := range want {
		a, ok := have[w.ID]
		if !ok {
			continue
		}
		if allow.Class && w.Class != "" && w.Class != a.Class {
			// Ceph requires removing the old class first. An OSD without a class matches no
			// class-specific rule, so the new one is set immediately.
			if a.Class != "" {
				out = append(out, Update{ID: w.ID, What: DropClass})
			}
			out = append(out, Update{ID: w.ID, What: SetClass, Class: w.Class})
		}
		size := float64(a.Size) / (1 << 40)
		if allow.Weight && !w.FixedWeight && a.Weight > 0 && size > 0 && a.Weight < size*(1-tolerance) {
			out = append(out, Update{ID: w.ID, What: SetWeight, Number: math.Floor(size*1e5) / 1e5})
		}
		if w.Affinity != nil && math.Abs(*w.Affinity-a.Affinity) > 1e-4 {
			out = append(out, Update{ID: w.ID, What: SetAffinity, Number: *w.Affinity})
		}
	}
	return out
}

// desiredOf returns an OSD's desired settings, and whether the spec is known to mean them.
func desiredOf(resolver *selection.Resolver, o selection.OSD) (Desired, bool) {
	s := resolver.Settings(o)
	setIsGone := s.Unlisted && o.Record.Volumes != nil
	// Until the next device scan, the record of an earlier version has only some of the disk's links.
	mayBeListed := s.Unlisted && o.Record.Data.ByID != "" && len(o.Record.Data.Links) == 0
	if s.Invalid != nil || setIsGone || mayBeListed {
		return Desired{}, false
	}
	w := Desired{ID: o.Record.ID, Class: s.Config.DeviceClass, FixedWeight: s.Config.InitialWeight != ""}
	if f, err := strconv.ParseFloat(s.Config.PrimaryAffinity, 64); err == nil {
		w.Affinity = &f
	}
	return w, true
}
