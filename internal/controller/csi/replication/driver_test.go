package replication

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
)

// The condition DriverSupported follows from the tags of the ceph-csi image and, if there is one, of the csi-addons
// image.
func TestDriverSupport(t *testing.T) {
	// driver builds the Deployment as the Driver controller does. Without an addons image, there is no such sidecar.
	driver := func(pluginImage, addonsImage string) *appsv1.Deployment {
		objects, err := layout.Build(layout.Input{
			Name: "rbd.csi.ceph.com", Namespace: "ns", Nodes: 1,
			Spec:   layout.Merge(csiv1.DriverSpec{DeployCsiAddons: new(addonsImage != "")}, nil),
			Images: layout.Overlay(map[string]string{layout.ImagePlugin: pluginImage, layout.ImageAddons: addonsImage}),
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
		drivers        drivers
		want, wantText string
	}{
		"no driver": {want: "Unknown " + ReasonNoDriver, wantText: "no RBD driver"},
		"v3.17": {
			drivers:  drivers{driver("cephcsi:v3.17.9", "")},
			want:     tooOld,
			wantText: "rbd.csi.ceph.com runs cephcsi:v3.17.9 and needs ceph-csi v3.18",
		},
		"v3.9":               {drivers: drivers{driver("cephcsi:v3.9.0", "")}, want: tooOld, wantText: "v3.9.0"},
		"v3.18":              {drivers: drivers{driver("mirror:5000/cephcsi:v3.18.0", "")}, want: recent, wantText: "not checked"},
		"tag and digest":     {drivers: drivers{driver("cephcsi:3.18.1@sha256:ab", "sidecar:v0.15.0")}, want: recent},
		"old sidecar":        {drivers: drivers{driver("cephcsi:v3.18.0", "sidecar:v0.14.0")}, want: tooOld, wantText: "needs csi-addons v0.15"},
		"unknown sidecar":    {drivers: drivers{driver("cephcsi:v3.18.0", "sidecar:latest")}, want: unknown, wantText: "sidecar:latest"},
		"canary":             {drivers: drivers{driver("cephcsi:canary", "")}, want: unknown, wantText: "cephcsi:canary"},
		"digest only":        {drivers: drivers{driver("cephcsi@sha256:3170", "")}, want: unknown},
		"no tag":             {drivers: drivers{driver("mirror:5000/cephcsi", "")}, want: unknown},
		"for older CPUs":     {drivers: drivers{driver("cephcsi:v3.18.2-rocky9", "")}, want: recent},
		"patched build":      {drivers: drivers{driver("cephcsi:v3.17.0-patched", "")}, want: unknown},
		"a vendor's numbers": {drivers: drivers{driver("vendor/cephcsi:v4.19.0", "")}, want: unknown},
		"one of three is old": {
			drivers:  drivers{driver("cephcsi:v3.18.0", ""), driver("cephcsi:canary", ""), driver("cephcsi:v3.17.0", "")},
			want:     tooOld,
			wantText: "v3.17.0",
		},
	} {
		condition := driverSupport(tt.drivers)
		if got := string(condition.Status) + " " + condition.Reason; got != tt.want || !strings.Contains(condition.Message, tt.wantText) {
			t.Errorf("%s: got %s: %s; want %s with %q", name, got, condition.Message, tt.want, tt.wantText)
		}
	}
}
