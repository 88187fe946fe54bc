package v1

import "testing"

func TestClientNames(t *testing.T) {
	for _, tc := range []struct {
		title                string
		in                   CephClient
		name, entity, secret string
	}{
		{
			title: "all names default to metadata.name",
			in:    CephClient{ObjectMeta: named("rook-ceph", "glance")},
			name:  "glance", entity: "client.glance", secret: "rook-ceph-client-glance",
		},
		{
			title: "spec.name changes the user but not the Secret",
			in:    CephClient{ObjectMeta: named("rook-ceph", "glance"), Spec: ClientSpec{Name: "Glance_images"}},
			name:  "Glance_images", entity: "client.Glance_images", secret: "rook-ceph-client-glance",
		},
		{
			title: "spec.secretName changes only the Secret",
			in:    CephClient{ObjectMeta: named("rook-ceph", "glance"), Spec: ClientSpec{SecretName: "images-key"}},
			name:  "glance", entity: "client.glance", secret: "images-key",
		},
	} {
		t.Run(tc.title, func(t *testing.T) {
			if got := tc.in.ClientName(); got != tc.name {
				t.Errorf("ClientName = %q, want %q", got, tc.name)
			}
			if got := tc.in.EntityName(); got != tc.entity {
				t.Errorf("EntityName = %q, want %q", got, tc.entity)
			}
			if got := tc.in.SecretName(); got != tc.secret {
				t.Errorf("SecretName = %q, want %q", got, tc.secret)
			}
		})
	}
}

func TestReservedClientName(t *testing.T) {
	for name, want := range map[string]bool{
		"admin":                true,
		"admin-rotator":        true,
		"operator":             true,
		"crash":                true,
		"ceph-exporter":        true,
		"fs-mirror":            true,
		"rbd-mirror":           true,
		"rbd-mirror.a":         true,
		"rbd-mirror-peer":      true,
		"rgw.my.store.a":       true,
		"nfs-ganesha.my-nfs.a": true,
		"nvmeof.gw.a":          true,
		"bootstrap-osd":        true,
		"osd-lockbox.1-2-3":    true,

		"":                    false,
		"glance":              false,
		"administrator":       false,
		"my-admin":            false,
		"rgw":                 false,
		"rgwuser":             false,
		"crasher":             false,
		"csi-rbd-provisioner": false, // see csi.skipUserCreation
		"osd-lockbox":         false,
	} {
		if got := ReservedClientName(name); got != want {
			t.Errorf("ReservedClientName(%q) = %v, want %v", name, got, want)
		}
	}
}
