package main

import (
	"strings"
	"testing"
)

func TestMgrModulesFindTheMons(t *testing.T) {
	for _, c := range []struct{ program, wantEnv string }{
		{program: "ceph-mgr", wantEnv: "A=1 CEPH_ARGS=--mon-host=a,b"},
		{program: "ceph-mon", wantEnv: "A=1"},
	} {
		got := daemonEnv([]string{c.program, "--id=a", "--mon-host=a,b"}, []string{"A=1"})
		if strings.Join(got, " ") != c.wantEnv {
			t.Errorf("%s gets %q, want %q", c.program, got, c.wantEnv)
		}
	}
}

// The AMQP and Kafka clients in radosgw read SSL_CERT_FILE, which is set only if the gateway has a CA bundle.
func TestBrokerClientsGetTheCABundle(t *testing.T) {
	for _, c := range []struct{ env, wantEnv string }{
		{env: "CURL_CA_BUNDLE=/ca", wantEnv: "CURL_CA_BUNDLE=/ca SSL_CERT_FILE=/ca"},
		{env: "A=1", wantEnv: "A=1"},
	} {
		got := daemonEnv([]string{"radosgw"}, []string{c.env})
		if strings.Join(got, " ") != c.wantEnv {
			t.Errorf("radosgw gets %q, want %q", got, c.wantEnv)
		}
	}
}
