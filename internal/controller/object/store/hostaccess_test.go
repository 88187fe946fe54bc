package store

import (
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestRefusedHostPathLeavesGatewaysRunning(t *testing.T) {
	f, store := running(t, "")
	before := f.template()
	f.play(
		childtest.Restrict(""),
		setStoreSpec(store, `gateway: {port: 80, additionalVolumeMounts: [{subPath: a, volumeSource: {hostPath: {path: /}}}]}`),
		childtest.Expect(store, "Ready", "InvalidSpec", "additionalVolumeMounts[0].volumeSource.hostPath"),
	)
	if f.template() != before {
		t.Error("the pod template changed, want the gateways left running")
	}
}

func TestGatewaysMountOnlyTheirOwnSockets(t *testing.T) {
	f, _ := running(t, "")
	if pod := f.template(); strings.Contains(pod, "/exporter") || !strings.Contains(pod, "/gateway-sockets/my-store") {
		t.Errorf("the pod template is %s, want /gateway-sockets/my-store and no /exporter in it", pod)
	}
}
