package choice

import (
	"slices"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// A cluster that is adopted from Rook may have disks that its spec selects but that Rook has not used. This file keeps such
// disks from being formatted or wiped until the user consents. See "Unused disks" in docs/reference/migration.md.

const (
	unusedAtAdoption = " was unused when the cluster was adopted"
	consentHint      = "; the CephCluster's status says how to allow its use"
)

// needConsent returns, by index, whether a device may be written only with the user's consent. That applies to
// a device that was unused at adoption although the spec of that time selected it. A device that only a later
// edit of the spec selects needs no consent.
func needConsent(devices []device.Device, facts Facts) map[int]bool {
	if facts.Adopted == nil {
		return nil
	}

	original, err := Compile(facts.Adopted.Selection)
	originalInvalid := err != nil // any device may then have been selected
	named, _ := resolveNamed(devices, original)
	isMetadataDevice := metadataDevices(devices, original)

	need := map[int]bool{}
	for i, dev := range devices {
		inUse := slices.ContainsFunc(dev.OSDs, func(o device.OSD) bool { return o.FSID == facts.FSID })
		if inUse || !facts.Adopted.Had(dev) {
			continue
		}

		// What was selected at adoption counts too, because a disk's kernel name may have changed since, so that the original
		// spec no longer matches it.
		_, selected := selects(dev, named[i].Ref, original, facts)
		wasSelected := slices.ContainsFunc(facts.Adopted.Unused, func(u wire.UnusedDisk) bool { return u.Selected && u.MayBe(dev) })
		need[i] = selected || wasSelected || isMetadataDevice[i] || originalInvalid
	}

	return need
}

// withholdWithoutConsent changes the verdicts so that no device is written without consent. verdicts[i] is about devices[i].
func withholdWithoutConsent(verdicts []Verdict, devices []device.Device, sel Selection, facts Facts) []Verdict {
	need := needConsent(devices, facts)
	if len(need) == 0 {
		return verdicts
	}

	// Wipeable is asked again as if consent had been given, so that the report can say what consent would allow.
	facts.Adopted = nil
	wipeableWithConsent := Wipeable(devices, sel, facts)

	out := slices.Clone(verdicts)
	for i, verdict := range verdicts {
		if d := verdict.Device; len(d.OSDs) > 0 && need[i] && !judgedByDisk(d) {
			out[i].Foreign = wipeableWithConsent[d.OSDs[0].UUID]
			out[i].Withheld = out[i].Foreign != ""
		}

		if !verdict.Use {
			continue
		}

		// An OSD also writes to its metadata device, so the data device waits for consent to that device too.
		if metadata := device.Find(devices, verdict.Config.MetadataDevice); need[metadata] {
			out[metadata] = awaitingConsent(verdicts[metadata], "this metadataDevice")
			out[i] = awaitingConsent(verdict, "its metadataDevice")
		}
		if need[i] {
			out[i] = awaitingConsent(verdict, "it")
		}
	}

	return out
}

// awaitingConsent returns the verdict that replaces v until the user consents. subject is how its message names the unused device.
func awaitingConsent(v Verdict, subject string) Verdict {
	return Verdict{Device: v.Device, Ref: v.Ref, Withheld: true, Reason: wire.AwaitsConsent, Message: subject + unusedAtAdoption + consentHint}
}
