package replication

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
)

func TestDriverSupport(t *testing.T) {
	// driver builds the Deployment as the Driver controller does. Without an addons image, there is no such sidecar.
	driver := func(plugin, addons string) *appsv1.Deployment {
		objects, err := layout.Build(layout.Input{
			Name: "rbd.csi.ceph.com", Namespace: "ns", Nodes: 1,
			Spec:   layout.Merge(csiv1.DriverSpec{DeployCsiAddons: new(addons != "")}, nil),
			Images: layout.Overlay(map[string]string{layout.ImagePlugin: plugin, layout.ImageAddons: addons}),
		})
		if err != nil {
			t.Fatal(err)
		}
		return objects.Deployment
	}
	type drivers = []*appsv1.Deployment
	const (
		tooOld  = "False " + ReasonDriverTooOld
		unknown = "Unknown " + ReasonDriverVersionUnknown
		recent  = "True " + ReasonDriverRecent
	)
	for name, tt := range map[string]struct {
		drivers    drivers
		want, text string
	}{
		"no driver":          {nil, "Unknown " + ReasonNoDriver, "no RBD driver"},
		"v3.17":              {drivers{driver("cephcsi:v3.17.9", "")}, tooOld, "rbd.csi.ceph.com runs cephcsi:v3.17.9 and needs ceph-csi v3.18"},
		"v3.9":               {drivers{driver("cephcsi:v3.9.0", "")}, tooOld, "v3.9.0"},
		"v3.18":              {drivers{driver("mirror:5000/cephcsi:v3.18.0", "")}, recent, "not checked"},
		"tag and digest":     {drivers{driver("cephcsi:3.18.1@sha256:ab", "sidecar:v0.15.0")}, recent, ""},
		"old sidecar":        {drivers{driver("cephcsi:v3.18.0", "sidecar:v0.14.0")}, tooOld, "needs csi-addons v0.15"},
		"unknown sidecar":    {drivers{driver("cephcsi:v3.18.0", "sidecar:latest")}, unknown, "sidecar:latest"},
		"canary":             {drivers{driver("cephcsi:canary", "")}, unknown, "cephcsi:canary"},
		"digest only":        {drivers{driver("cephcsi@sha256:3170", "")}, unknown, ""},
		"no tag":             {drivers{driver("mirror:5000/cephcsi", "")}, unknown, ""},
		"for older CPUs":     {drivers{driver("cephcsi:v3.18.2-rocky9", "")}, recent, ""},
		"patched build":      {drivers{driver("cephcsi:v3.17.0-patched", "")}, unknown, ""},
		"a vendor's numbers": {drivers{driver("vendor/cephcsi:v4.19.0", "")}, unknown, ""},
		"one of three is old": {
			drivers{driver("cephcsi:v3.18.0", ""), driver("cephcsi:canary", ""), driver("cephcsi:v3.17.0", "")}, tooOld, "v3.17.0",
		},
	} {
		c := driverSupport(tt.drivers)
		if got := string(c.Status) + " " + c.Reason; got != tt.want || !strings.Contains(c.Message, tt.text) {
			t.Errorf("%s: got %s: %s; want %s with %q", name, got, c.Message, tt.want, tt.text)
		}
	}
}
