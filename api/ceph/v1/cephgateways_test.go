package v1

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestNFSDefaults(t *testing.T) {
	n := CephNFS{ObjectMeta: named("rook-ceph", "my-nfs")}
	n.Spec.RADOS = GaneshaRADOSSpec{Pool: "old-pool", Namespace: "old-ns"}
	if got := n.RADOSPool() + "/" + n.RADOSNamespace(); got != ".nfs/my-nfs" {
		t.Errorf("place of the exports = %q, want .nfs/my-nfs whatever the deprecated fields say", got)
	}
	if got := n.Spec.Server.EffectivePort(); got != 2049 {
		t.Errorf("EffectivePort = %d, want 2049", got)
	}
	n.Spec.Server.Port = 12049
	if got := n.Spec.Server.EffectivePort(); got != 12049 {
		t.Errorf("EffectivePort = %d, want 12049", got)
	}
	if got := (&KerberosSpec{}).EffectivePrincipalName(); got != "nfs" {
		t.Errorf("EffectivePrincipalName = %q, want nfs", got)
	}
	if got := (&KerberosSpec{PrincipalName: "files"}).EffectivePrincipalName(); got != "files" {
		t.Errorf("EffectivePrincipalName = %q, want files", got)
	}
}

func TestUsesHostNetwork(t *testing.T) {
	for _, tc := range []struct {
		title           string
		hostNetwork     *bool
		clusterUsesHost bool
		want            bool
	}{
		{title: "unset in a cluster on the pod network", want: false},
		{title: "unset in a cluster on the host network", clusterUsesHost: true, want: true},
		{title: "false overrides the cluster", hostNetwork: new(false), clusterUsesHost: true, want: false},
		{title: "true overrides the cluster", hostNetwork: new(true), want: true},
	} {
		if got := (&GaneshaServerSpec{HostNetwork: tc.hostNetwork}).UsesHostNetwork(tc.clusterUsesHost); got != tc.want {
			t.Errorf("%s: UsesHostNetwork of NFS = %v, want %v", tc.title, got, tc.want)
		}
		if got := (&NVMeOFGatewaySpec{HostNetwork: tc.hostNetwork}).UsesHostNetwork(tc.clusterUsesHost); got != tc.want {
			t.Errorf("%s: UsesHostNetwork of NVMe-oF = %v, want %v", tc.title, got, tc.want)
		}
	}
}

func TestNVMeOFPorts(t *testing.T) {
	for _, tc := range []struct {
		title    string
		in       *NVMeOFGatewayPorts
		want     NVMeOFGatewayPorts
		conflict string
	}{
		{
			title: "no port is set",
			want:  NVMeOFGatewayPorts{IOPort: 4420, GatewayPort: 5500, MonitorPort: 5499, DiscoveryPort: 8009},
		},
		{
			title: "only one port is set",
			in:    &NVMeOFGatewayPorts{IOPort: 4421},
			want:  NVMeOFGatewayPorts{IOPort: 4421, GatewayPort: 5500, MonitorPort: 5499, DiscoveryPort: 8009},
		},
		{
			title:    "a port conflicts with the default of another",
			in:       &NVMeOFGatewayPorts{DiscoveryPort: 4420},
			want:     NVMeOFGatewayPorts{IOPort: 4420, GatewayPort: 5500, MonitorPort: 5499, DiscoveryPort: 4420},
			conflict: "ports.ioPort and ports.discoveryPort are both 4420",
		},
	} {
		t.Run(tc.title, func(t *testing.T) {
			s := NVMeOFGatewaySpec{Ports: tc.in}
			if diff := cmp.Diff(tc.want, s.EffectivePorts()); diff != "" {
				t.Errorf("EffectivePorts (-want +got):\n%s", diff)
			}
			if got := s.PortsConflict(); got != tc.conflict {
				t.Errorf("PortsConflict = %q, want %q", got, tc.conflict)
			}
		})
	}
}
