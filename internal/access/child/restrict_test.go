package child_test

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/settings"
)

func TestCheckPods(t *testing.T) {
	restricted, problems := settings.Parse(map[string]string{"CASTELLAN_RESTRICT_CHILD_PODS": "true", "CASTELLAN_ALLOWED_CHILD_IMAGES": "a:1, b:2"})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	const mounts = `[{subPath: a, volumeSource: {secret: {}}}, {subPath: b, volumeSource: {hostPath: {path: /}}}]`
	for _, c := range []struct {
		spec        any
		text, field string
	}{
		{&cephv1.NFSGaneshaSpec{}, `server: {image: "b:2", imagePullPolicy: Always, labels: {image: x}}`, ""},
		{&cephv1.NFSGaneshaSpec{}, `server: {image: "b:22"}`, "spec.server.image"},
		{&cephv1.NFSGaneshaSpec{}, `security: {sssd: {sidecar: {image: x}}}`, "spec.security.sssd.sidecar.image"},
		{&cephv1.NFSGaneshaSpec{}, `security: {kerberos: {keytabFile: {volumeSource: {hostPath: {}}}}}`, "keytabFile.volumeSource.hostPath"},
		{&cephv1.NVMeOFGatewaySpec{}, `livenessProbe: {probe: {periodSeconds: 1}}`, ""},
		{&cephv1.NVMeOFGatewaySpec{}, `livenessProbe: {probe: {exec: {command: [id]}}}`, "spec.livenessProbe.probe.exec"},
		{&cephv1.CephCOSIDriverSpec{}, `objectProvisionerImage: x`, "spec.objectProvisionerImage"},
		{&cephv1.ObjectStoreSpec{}, `gateway: {additionalVolumeMounts: ` + mounts + `}`, "spec.gateway.additionalVolumeMounts[1].volumeSource.hostPath"},
	} {
		if err := yaml.UnmarshalStrict([]byte(c.text), c.spec); err != nil {
			t.Fatal(err)
		}
		if err := child.CheckPods(settings.Default().Children, c.spec); err != nil {
			t.Errorf("%s is refused by default: %v", c.text, err)
		}
		err := child.CheckPods(restricted.Children, c.spec)
		if (err == nil) != (c.field == "") || err != nil && !strings.Contains(err.Error(), c.field+":") {
			t.Errorf("%s: got %v, want field %q", c.text, err, c.field)
		}
	}
}
