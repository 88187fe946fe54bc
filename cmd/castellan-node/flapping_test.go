package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestHoldFlapping(t *testing.T) {
	marker := filepath.Join(t.TempDir(), "held")

	// The program false stands for an OSD that crashes.
	if err := holdFlapping(t.Context(), time.Hour, marker, []string{"false"}); err == nil {
		t.Error("got no error after a crash, want one that ends the container at once")
	}

	// The program true stands for an OSD that shuts itself down. The marker must appear, and holdFlapping must keep running.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error)
	go func() { done <- holdFlapping(ctx, time.Hour, marker, []string{"true"}) }()
	for _, err := os.Stat(marker); err != nil; _, err = os.Stat(marker) {
		select {
		case err := <-done:
			t.Fatalf("holdFlapping returned %v, want it to delay the restart", err)
		case <-time.After(time.Millisecond):
		}
	}

	// The deletion of the pod ends the delay.
	cancel()
	if err := <-done; err != nil {
		t.Errorf("deleting the pod: got %v, want no error", err)
	}
}
