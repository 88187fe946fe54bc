package spec

import (
	"encoding/json"

	"github.com/castellan-storage/castellan/internal/names"
)

// Accepted describes a replacement, removal or migration that the operator has accepted. It is the part of the state on the
// OSD's Deployment that other packages read. Unlike the CephCluster's status, that state changes in the same write as the
// Deployment's other annotations.
type Accepted struct {
	Operation Operation
	// OnMetadataDevice holds the old UUIDs, by id, of the OSDs whose metadata device is being replaced. It is
	// nil for any other request.
	OnMetadataDevice map[int]string
	// PrepareFailed is true if the last attempt to prepare a new disk has failed.
	PrepareFailed bool
	// InPlace is true while the OSD waits for its new disk without being destroyed.
	InPlace bool
	// Together is true if the OSD is replaced together with the others on its device.
	Together bool
}

// AcceptedOf reads the annotations of an OSD's Deployment. It returns false if there is no readable state.
func AcceptedOf(annotations map[string]string) (Accepted, bool) {
	// These are the needed fields of the JSON that the replacement controller saves.
	var saved struct {
		Operation Operation
		InPlace   bool
		Attempt   struct{ Failed string }
		Set       struct {
			Kind    string
			Members []struct {
				ID   int
				UUID string
			}
		}
	}
	err := json.Unmarshal([]byte(annotations[names.ReplacementStateAnnotation]), &saved)
	if err != nil {
		return Accepted{}, false
	}

	accepted := Accepted{Operation: saved.Operation, Together: saved.Set.Kind != "", InPlace: saved.InPlace, PrepareFailed: saved.Attempt.Failed != ""}
	if saved.Set.Kind == "metadata" {
		accepted.OnMetadataDevice = map[int]string{}
		for _, member := range saved.Set.Members {
			accepted.OnMetadataDevice[member.ID] = member.UUID
		}
	}
	return accepted, true
}
