package store

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestRefusedHostPathLeavesGatewaysRunning(t *testing.T) {
	f, store := running(t, "")
	before := f.template()
	f.play(childtest.Restrict(""),
		respec(store, `gateway: {port: 80, additionalVolumeMounts: [{subPath: a, volumeSource: {hostPath: {path: /}}}]}`),
		childtest.Expect(store, "Ready", "InvalidSpec", "additionalVolumeMounts[0].volumeSource.hostPath"))
	if f.template() != before {
		t.Error("the gateways were restarted")
	}
}

func TestGatewaysMountOnlyTheirOwnSockets(t *testing.T) {
	f, _ := running(t, "")
	if pod := f.template(); strings.Contains(pod, "/exporter") || !strings.Contains(pod, "/gateway-sockets/my-store") {
		t.Error(pod)
	}
}
