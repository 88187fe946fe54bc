package choice

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const (
	unusedAtAdoption = " was unused when the cluster was adopted"
	consentHint      = "; the CephCluster's status says how to allow its use"
)

// needConsent returns the indexes of the devices that were unused at adoption, except those that only a
// later edit of the spec can have selected.
func needConsent(devices []device.Device, facts Facts) map[int]bool {
	if facts.Adopted == nil {
		return nil
	}
	original, err := Compile(facts.Adopted.Selection)
	named, _ := resolve(devices, original)
	meta := metadataDevices(devices, original)
	need := map[int]bool{}
	for i, d := range devices {
		inUse := slices.ContainsFunc(d.OSDs, func(o device.OSD) bool { return o.FSID == facts.FSID })
		if inUse || !facts.Adopted.Had(d) {
			continue
		}
		_, selected := selects(d, named[i].Ref, original, facts)
		wasSelected := slices.ContainsFunc(facts.Adopted.Unused, func(u wire.UnusedDisk) bool { return u.Selected && u.MayBe(d) })
		need[i] = selected || wasSelected || meta[i] || err != nil
	}
	return need
}

// withhold returns the verdicts, one for each device, changed so that nothing is written without consent.
func withhold(verdicts []Verdict, devices []device.Device, sel Selection, facts Facts) []Verdict {
	need := needConsent(devices, facts)
	if len(need) == 0 {
		return verdicts
	}
	facts.Adopted = nil
	wipeableWithConsent := Wipeable(devices, sel, facts)
	out := slices.Clone(verdicts)
	for i, v := range verdicts {
		if d := v.Device; len(d.OSDs) > 0 && need[i] && !stacked(d) {
			out[i].Foreign = wipeableWithConsent[d.OSDs[0].UUID]
			out[i].Withheld = out[i].Foreign != ""
		}
		if !v.Use {
			continue
		}
		if m := device.Find(devices, v.Config.MetadataDevice); need[m] {
			out[m] = awaitingConsent(verdicts[m], "this metadataDevice")
			out[i] = awaitingConsent(v, "its metadataDevice")
		}
		if need[i] {
			out[i] = awaitingConsent(v, "it")
		}
	}
	return out
}

func awaitingConsent(v Verdict, subject string) Verdict {
	return Verdict{Device: v.Device, Ref: v.Ref, Withheld: true, Reason: wire.AwaitsConsent, Message: subject + unusedAtAdoption + consentHint}
}
