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

func (a Allowed) managesClass(want Desired) bool { return a.Class && want.Class != "" }

func (a Allowed) managesWeight(want Desired) bool { return a.Weight && !want.FixedWeight }

// Update is one change of one OSD.
type Update struct {
	ID int
	// What is SetClass, DropClass, SetWeight or SetAffinity.
	What string
	// Class is the value for SetClass.
	Class string
	// Number is the value for SetWeight and SetAffinity.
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
	var updates []Update
	for _, desired := range want {
		actual, ok := have[desired.ID]
		if !ok {
			continue
		}

		if allow.managesClass(desired) && desired.Class != actual.Class {
			// Ceph requires removing the old class first. An OSD without a class matches no
			// class-specific rule, so the new one is set immediately.
			if actual.Class != "" {
				updates = append(updates, Update{ID: desired.ID, What: DropClass})
			}
			updates = append(updates, Update{ID: desired.ID, What: SetClass, Class: desired.Class})
		}

		sizeTiB := float64(actual.Size) / (1 << 40)
		weightTooLow := actual.Weight > 0 && sizeTiB > 0 && actual.Weight < sizeTiB*(1-tolerance)
		if allow.managesWeight(desired) && weightTooLow {
			updates = append(updates, Update{ID: desired.ID, What: SetWeight, Number: math.Floor(sizeTiB*1e5) / 1e5})
		}

		if desired.Affinity != nil && math.Abs(*desired.Affinity-actual.Affinity) > 1e-4 {
			updates = append(updates, Update{ID: desired.ID, What: SetAffinity, Number: *desired.Affinity})
		}
	}
	return updates
}

// desiredOf returns an OSD's desired settings. It returns false if the spec is invalid, or if it is unclear which part of the spec
// applies to the OSD.
func desiredOf(resolver *selection.Resolver, osd selection.OSD) (Desired, bool) {
	settings := resolver.Settings(osd)
	setIsGone := settings.Unlisted && osd.Record.Volumes != nil
	if settings.Invalid != nil || setIsGone {
		return Desired{}, false
	}

	want := Desired{ID: osd.Record.ID, Class: settings.Config.DeviceClass, FixedWeight: settings.Config.InitialWeight != ""}
	if affinity, err := strconv.ParseFloat(settings.Config.PrimaryAffinity, 64); err == nil {
		want.Affinity = &affinity
	}
	return want, true
}
