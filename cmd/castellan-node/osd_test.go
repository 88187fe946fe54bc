package main

import (
	"context"
	"testing"
)

// prints is a run.Runner for which every program prints this text.
type prints string

func (p prints) Run(context.Context, string, ...string) ([]byte, error) { return []byte(p), nil }

// New OSDs get elastic shared blobs turned off only with the Ceph releases in which they are unsafe.
func TestMkfsOptions(t *testing.T) {
	const off = "[osd]\nbluestore_elastic_shared_blobs = false\n"
	for version, want := range map[string]string{"18.2.7": "", "19.2.0": off, "19.2.3": off, "19.2.4": "", "20.2.4": ""} {
		if got, err := mkfsOptions(t.Context(), prints("ceph version "+version)); got != want || err != nil {
			t.Errorf("on %s: %q, %v, want %q", version, got, err, want)
		}
	}
	if _, err := mkfsOptions(t.Context(), prints("")); err == nil {
		t.Error("no error for an unknown version, want no OSD to be created")
	}
}
