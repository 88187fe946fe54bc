package main

import (
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestMDSWaitsOnlyWhileItIsActive(t *testing.T) {
	const (
		active  = `{"whoami":0,"state":"up:active"}`
		hasRank = `{"pool":{"items":0,"bytes":0}}`
		noRank  = "ERROR: (38) Function not implemented\n"
		status  = `{"format":"json","prefix":"status"}`
		cache   = `{"format":"json","prefix":"cache status"}`
	)
	for name, test := range map[string]struct{ replies, want []string }{
		"no reply":              {nil, []string{status}},
		"standby":               {[]string{`{"whoami":0,"state":"up:standby-replay"}`, hasRank}, []string{status}},
		"stops answering":       {[]string{active, hasRank}, []string{status, cache, cache}},
		"restarts as a standby": {[]string{active, hasRank, hasRank, noRank, hasRank}, []string{status, cache, cache, cache}},
	} {
		t.Run(name, func(t *testing.T) {
			socket, asked := daemonSocket(t, func(string) (reply string) {
				if len(test.replies) == 0 {
					<-t.Context().Done() // the daemon answers no more
					return ""
				}
				reply, test.replies = test.replies[0], test.replies[1:]
				return reply
			})
			awaitHandover(t.Context(), socket)

			if sent := asked(); !slices.Equal(sent, test.want) {
				t.Errorf("it sent %q, want %q", sent, test.want)
			}
		})
	}

	// The wait also ends without a socket, and at its timeout, so that a drain goes on if no successor comes.
	awaitHandover(t.Context(), filepath.Join(t.TempDir(), "none.asok"))
	waitWhile(t.Context(), time.Millisecond, func() bool { return true })
}
