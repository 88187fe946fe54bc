package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGeneratedNamesAreCurrent(t *testing.T) {
	files, err := namesFiles(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run make generate (%v)", path, err)
		}
	}
}

func TestIncompleteConditionIsRefused(t *testing.T) {
	// The keys are the last line of a condition's comment. The values are a part of the error, or empty if the line is valid.
	for markers, want := range map[string]string{
		"+on=CephCluster +polarity=healthy +cluster=degrades": "",
		"no markers":                "ends with markers",
		"+polarity=healthy":         "lacks the marker +on",
		"+on=CephNFS":               "+polarity must be",
		"+on=CephNFS +polarty=info": "unknown marker",
		"+on=CephCluster +polarity=healthy +cluster=required": "+cluster must be",
	} {
		dir := t.TempDir()
		source := "package names\nconst (\n// C is new.\n// " + markers + "\nC = \"NewReady\"\n)\n"
		if err := os.WriteFile(filepath.Join(dir, "c.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}

		conditions, err := declarations(dir, "c.go")
		if err == nil {
			err = checkMarkers(conditions, nil)
		}

		wrongOutcome := (err == nil) != (want == "")
		wrongMessage := err != nil && !strings.Contains(err.Error(), want)
		if wrongOutcome || wrongMessage {
			t.Errorf("%s: error %v, want %q", markers, err, want)
		}
	}
}

func TestBlockOfConditionsDegradesAlike(t *testing.T) {
	condition := func(name, role string) declaration {
		return declaration{section: "Conditions", value: name, markers: map[string]string{"polarity": "problem", "cluster": role}}
	}

	err := checkMarkers([]declaration{condition("Degrades", "degrades"), condition("OnlyWarns", "")}, nil)
	if err == nil || !strings.Contains(err.Error(), "OnlyWarns") {
		t.Errorf("error %v, want one that names OnlyWarns", err)
	}
}
