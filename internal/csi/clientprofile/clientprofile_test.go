package clientprofile_test

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/release"
)

func TestOptions(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"":                    nil,
		" , ":                 nil,
		"noatime":             {"noatime": ""},
		"a=b":                 {"a": "b"},
		" a = b ,c,=d,e=f=g ": {"a": " b", "c": "", "e": "f=g"},
	} {
		if d := cmp.Diff(want, clientprofile.Options(text)); d != "" {
			t.Errorf("%q (-want +got):\n%s", text, d)
		}
	}
}

func managedSpec(kernelMountOptions string, connections *cephv1.ConnectionsSpec) *cephv1.ClusterSpec {
	s := &cephv1.ClusterSpec{}
	s.CSI.CephFS.KernelMountOptions = kernelMountOptions
	s.Network.Connections = connections
	return s
}

func externalSpec(connections *cephv1.ConnectionsSpec) *cephv1.ClusterSpec {
	s := managedSpec("", connections)
	s.External.Enable = true
	return s
}

// Kernel adds ms_mode to the user's mount options if the cluster needs msgr2. Only encryption overrides the user's own
// mode.
func TestKernel(t *testing.T) {
	encrypted := &cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}
	for name, tt := range map[string]struct {
		spec *cephv1.ClusterSpec
		want map[string]string
	}{
		"by default": {spec: managedSpec("", nil)},
		"required": {
			spec: managedSpec("a", &cephv1.ConnectionsSpec{RequireMsgr2: true}),
			want: map[string]string{"a": "", "ms_mode": "prefer-crc"},
		},
		"compressed": {
			spec: managedSpec("", &cephv1.ConnectionsSpec{Compression: &cephv1.CompressionSpec{Enabled: true}}),
			want: map[string]string{"ms_mode": "prefer-crc"},
		},
		"the user's mode": {
			spec: managedSpec("ms_mode=crc", &cephv1.ConnectionsSpec{RequireMsgr2: true}),
			want: map[string]string{"ms_mode": "crc"},
		},
		"encrypted":                {spec: managedSpec("", encrypted), want: map[string]string{"ms_mode": "secure"}},
		"encrypted, another mode":  {spec: managedSpec("ms_mode=crc", encrypted), want: map[string]string{"ms_mode": "secure"}},
		"messenger v1 is allowed":  {spec: managedSpec("a=b", &cephv1.ConnectionsSpec{}), want: map[string]string{"a": "b"}},
		"external gets no mode":    {spec: externalSpec(nil)},
		"external, but encrypted":  {spec: externalSpec(encrypted), want: map[string]string{"ms_mode": "secure"}},
		"nothing at all to be set": {spec: managedSpec("", &cephv1.ConnectionsSpec{})},
	} {
		if d := cmp.Diff(tt.want, clientprofile.Kernel(tt.spec, endpoints.List{})); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func TestMsgr2StaysRequiredWhileAMonSpeaksNothingElse(t *testing.T) {
	mons := endpoints.List{Mons: map[string]endpoints.Mon{
		"a": {ID: "a", Addr: netip.MustParseAddrPort("10.0.0.1:6789")},
		"b": {ID: "b", Addr: netip.MustParseAddrPort("10.0.0.2:3300")},
	}}
	cl := &cephv1.CephCluster{}
	if got := clientprofile.Of(cl, mons, "").Kernel; got["ms_mode"] != "prefer-crc" || cl.Spec.Network.Connections != nil {
		t.Errorf("the options are %v, and the spec has %+v; want ms_mode=prefer-crc, and the spec unchanged", got, cl.Spec.Network.Connections)
	}

	mons.External = []string{"b"}
	if clientprofile.RequiresMsgr2(&cl.Spec, mons) {
		t.Error("RequiresMsgr2 = true because of an external mon, want false")
	}
}

// Mons stay in creation order, regardless of map order or removals.
func TestMonitors(t *testing.T) {
	const withMsgr2, withoutMsgr2 = true, false

	// With more than 26 mons, creation order differs from the alphabetical order of their IDs.
	list := endpoints.Empty()
	for i := range 30 {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), 6789)
		var err error
		list, err = list.With(endpoints.Mon{ID: endpoints.ID(i), Addr: addr})
		if err != nil {
			t.Fatal(err)
		}
	}

	first := clientprofile.Monitors(list, withMsgr2)
	if first[0] != "10.0.0.1:3300" || first[25] != "10.0.0.26:3300" || first[26] != "10.0.0.27:3300" {
		t.Errorf("Monitors = %v, want them in creation order on port 3300", first)
	}
	for range 20 {
		if d := cmp.Diff(first, clientprofile.Monitors(list, withMsgr2)); d != "" {
			t.Fatalf("another order:\n%s", d)
		}
	}

	withoutB, err := list.Without("b")
	if err != nil {
		t.Fatal(err)
	}
	if got := clientprofile.Monitors(withoutB, withoutMsgr2); got[0] != "10.0.0.1:6789" || got[1] != "10.0.0.3:6789" || len(got) != 29 {
		t.Errorf("without mon b, Monitors = %v, want the other 29 in the same order on port 6789", got)
	}

	ipv6, err := endpoints.Empty().With(endpoints.Mon{ID: "a", Addr: netip.MustParseAddrPort("[fd00::1]:6789")})
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"[fd00::1]:3300"}, clientprofile.Monitors(ipv6, withMsgr2)); d != "" {
		t.Errorf("Monitors on IPv6 (-want +got):\n%s", d)
	}
}

func TestReadAffinity(t *testing.T) {
	on := cephv1.ReadAffinitySpec{Enabled: true}
	if affinity, withheld := clientprofile.ReadAffinity(cephv1.ReadAffinitySpec{CrushLocationLabels: []string{"x"}}, release.V(20, 2, 4)); affinity != nil || withheld {
		t.Errorf("when it is off, ReadAffinity = %v, %t; want nil and false", affinity, withheld)
	}
	if affinity, withheld := clientprofile.ReadAffinity(on, release.V(20, 2, 0)); affinity != nil || !withheld {
		t.Errorf("on Ceph 20.2.0, ReadAffinity = %v, %t; want nil and true", affinity, withheld)
	}

	affinity, withheld := clientprofile.ReadAffinity(on, release.V(20, 2, 4))
	want := []string{
		"kubernetes.io/hostname", "topology.kubernetes.io/region", "topology.kubernetes.io/zone", "topology.rook.io/chassis", "topology.rook.io/rack",
		"topology.rook.io/row", "topology.rook.io/pdu", "topology.rook.io/pod", "topology.rook.io/room", "topology.rook.io/datacenter",
	}
	if d := cmp.Diff(&csiv1.ReadAffinitySpec{CrushLocationLabels: want}, affinity); d != "" || withheld {
		t.Errorf("on Ceph 20.2.4, withheld = %t, want false; ReadAffinity (-want +got):\n%s", withheld, d)
	}
}

// The default profile's config.json matches ceph-csi-operator's byte for byte, except for
// mirrorDaemonCount. The cluster's mount options also apply to user-created profiles.
func TestRecord(t *testing.T) {
	cluster := clientprofile.Cluster{Namespace: "rook-ceph", Name: "rook-ceph", Drivers: "rook-ceph"}
	conn := cluster.Connection([]string{"10.0.0.1:3300", "10.0.0.2:3300"}, &csiv1.ReadAffinitySpec{CrushLocationLabels: []string{"kubernetes.io/hostname"}}, 1)
	wantRecord := func(p *csiv1.ClientProfile, conn *csiv1.CephConnection, want string) {
		t.Helper()
		raw, err := json.Marshal(clusterconfig.Build(p, conn, nil))
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(want, string(raw)); d != "" {
			t.Errorf("%s (-want +got):\n%s", p.Name, d)
		}
	}

	wantRecord(
		cluster.Default(),
		conn,
		`{"clusterID":"rook-ceph","monitors":["10.0.0.1:3300","10.0.0.2:3300"],`+
			`"cephFS":{"kernelMountOptions":"","fuseMountOptions":"",`+
			`"controllerPublishSecretRef":{"name":"rook-csi-cephfs-provisioner","namespace":"rook-ceph"}},`+
			`"rbd":{"mirrorCount":1,"mirrorDaemonCount":1,`+
			`"controllerPublishSecretRef":{"name":"rook-csi-rbd-provisioner","namespace":"rook-ceph"},`+
			`"nodePublishSecretRef":{"name":"rook-csi-rbd-node","namespace":"rook-ceph"}},"nfs":{},"nvmeof":{"controllerPublishSecretRef":{}},`+
			`"readAffinity":{"enabled":true,"crushLocationLabels":["kubernetes.io/hostname"]}}`,
	)

	// The cluster's mount options reach the profile of a subvolume group, but not that of a RADOS namespace.
	cluster.Kernel = map[string]string{"ms_mode": "secure", "noatime": ""}
	cluster.Fuse = map[string]string{"debug": ""}
	conn = cluster.Connection([]string{"m"}, nil, 0)
	const rest = `"nfs":{},"nvmeof":{"controllerPublishSecretRef":{}},"readAffinity":{}}`
	const options = `"kernelMountOptions":"ms_mode=secure,noatime","fuseMountOptions":"debug"`
	wantRecord(
		cluster.SubVolumeGroup("svg", "group", "csi", ""),
		conn,
		`{"clusterID":"svg","monitors":["m"],"cephFS":{"subvolumeGroup":"group",`+options+`,"radosNamespace":"csi",`+
			`"controllerPublishSecretRef":{"name":"rook-csi-cephfs-provisioner","namespace":"rook-ceph"}},`+
			`"rbd":{"controllerPublishSecretRef":{},"nodePublishSecretRef":{}},`+rest,
	)
	wantRecord(
		cluster.RadosNamespace("rns", "ns1", "mine", ""),
		conn,
		`{"clusterID":"rns","monitors":["m"],`+
			`"cephFS":{"kernelMountOptions":"","fuseMountOptions":"","controllerPublishSecretRef":{}},`+
			`"rbd":{"radosNamespace":"ns1","controllerPublishSecretRef":{"name":"mine","namespace":"rook-ceph"},`+
			`"nodePublishSecretRef":{"name":"rook-csi-rbd-node","namespace":"rook-ceph"}},`+rest,
	)

	// A user's profile gets them through the connection.
	userProfile := &csiv1.ClientProfile{
		Name: "mine",
		Spec: csiv1.ClientProfileSpec{CephFs: &csiv1.CephFsConfigSpec{SubVolumeGroup: "g"}},
	}
	wantRecord(userProfile, conn,
		`{"clusterID":"mine","monitors":["m"],"cephFS":{"subvolumeGroup":"g",`+options+`,"controllerPublishSecretRef":{}},`+
			`"rbd":{"controllerPublishSecretRef":{},"nodePublishSecretRef":{}},`+rest)

	// Its own kernel options replace the cluster's.
	userProfile.Spec.CephFs.KernelMountOptions = map[string]string{"own": ""}
	wantRecord(userProfile, conn,
		`{"clusterID":"mine","monitors":["m"],`+
			`"cephFS":{"subvolumeGroup":"g","kernelMountOptions":"own","fuseMountOptions":"debug","controllerPublishSecretRef":{}},`+
			`"rbd":{"controllerPublishSecretRef":{},"nodePublishSecretRef":{}},`+rest)
}
