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
	if err := holdFlapping(t.Context(), time.Hour, marker, []string{"false"}); err == nil {
		t.Error("a crash must end the container at once")
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error)
	go func() { done <- holdFlapping(ctx, time.Hour, marker, []string{"true"}) }()
	for _, err := os.Stat(marker); err != nil; _, err = os.Stat(marker) {
		select {
		case err := <-done:
			t.Fatalf("the OSD was not held: %v", err)
		case <-time.After(time.Millisecond):
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("deleting the pod: %v", err)
	}
}
