package child_test

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/settings"
)

// The default settings allow every spec. The restriction refuses host paths, exec probes, and images other than a:1 and b:2.
func TestCheckPods(t *testing.T) {
	restricted, problems := settings.Parse(map[string]string{"CASTELLAN_RESTRICT_CHILD_PODS": "true", "CASTELLAN_ALLOWED_CHILD_IMAGES": "a:1, b:2"})
	if len(problems) > 0 {
		t.Fatal(problems)
	}

	const mounts = `[{subPath: a, volumeSource: {secret: {}}}, {subPath: b, volumeSource: {hostPath: {path: /}}}]`
	for _, c := range []struct {
		// text is the YAML that is decoded into spec.
		spec any
		text string
		// refusedField is the end of the path that the error must name, or "" if the spec is allowed.
		refusedField string
	}{
		{
			spec: &cephv1.NFSGaneshaSpec{},
			text: `server: {image: "b:2", imagePullPolicy: Always, labels: {image: x}}`,
		},
		{
			spec:         &cephv1.NFSGaneshaSpec{},
			text:         `server: {image: "b:22"}`,
			refusedField: "spec.server.image",
		},
		{
			spec:         &cephv1.NFSGaneshaSpec{},
			text:         `security: {sssd: {sidecar: {image: x}}}`,
			refusedField: "spec.security.sssd.sidecar.image",
		},
		{
			spec:         &cephv1.NFSGaneshaSpec{},
			text:         `security: {kerberos: {keytabFile: {volumeSource: {hostPath: {}}}}}`,
			refusedField: "keytabFile.volumeSource.hostPath",
		},
		{
			spec: &cephv1.NVMeOFGatewaySpec{},
			text: `livenessProbe: {probe: {periodSeconds: 1}}`,
		},
		{
			spec:         &cephv1.NVMeOFGatewaySpec{},
			text:         `livenessProbe: {probe: {exec: {command: [id]}}}`,
			refusedField: "spec.livenessProbe.probe.exec",
		},
		{
			spec:         &cephv1.CephCOSIDriverSpec{},
			text:         `objectProvisionerImage: x`,
			refusedField: "spec.objectProvisionerImage",
		},
		{
			spec:         &cephv1.ObjectStoreSpec{},
			text:         `gateway: {additionalVolumeMounts: ` + mounts + `}`,
			refusedField: "spec.gateway.additionalVolumeMounts[1].volumeSource.hostPath",
		},
	} {
		if err := yaml.UnmarshalStrict([]byte(c.text), c.spec); err != nil {
			t.Fatal(err)
		}

		if err := child.CheckPods(settings.Default().Children, c.spec); err != nil {
			t.Errorf("%s is refused by default: %v", c.text, err)
		}

		err := child.CheckPods(restricted.Children, c.spec)
		switch {
		case c.refusedField == "" && err != nil:
			t.Errorf("%s: got %v, want it to be allowed", c.text, err)
		case c.refusedField != "" && (err == nil || !strings.Contains(err.Error(), c.refusedField+":")):
			t.Errorf("%s: got %v, want a refusal of field %q", c.text, err, c.refusedField)
		}
	}
}
