package main

import "testing"

func TestClientIP(t *testing.T) {
	for address, want := range map[string]string{
		"10.244.1.1:0/2686266785": "10.244.1.1", "v1:172.30.0.250:0/1": "172.30.0.250", "[fd00::1]:0/7": "fd00::1",
	} {
		if got, err := clientIP(address); err != nil || got.String() != want {
			t.Errorf("clientIP(%q) = %v, %v, want %s", address, got, err, want)
		}
	}
	_, err := clientIP("-")
	wantError(t, err, "parsing")
}
