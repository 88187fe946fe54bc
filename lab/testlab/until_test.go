package testlab

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestMostInformative(t *testing.T) {
	cause := errors.New("osd.3 is down")
	limiter := errors.New("client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		name      string
		ctx       context.Context
		last, err error
		want      error
	}{
		{"the newest while there is time", t.Context(), errors.New("osd.2 is down"), cause, cause},
		{"a rate limiter error", t.Context(), cause, limiter, cause},
		{"a request that ran into the deadline", t.Context(), cause, fmt.Errorf("listing pods: %w", context.DeadlineExceeded), cause},
		{"a request that was broken off", cancelled, cause, errors.New("signal: killed"), cause},
		{"better than nothing", cancelled, nil, limiter, limiter},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := mostInformative(c.ctx, c.last, c.err); !errors.Is(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
