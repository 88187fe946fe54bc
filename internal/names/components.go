package names

// Keys of status.components of a CephCluster. Each belongs to one controller.
const (
	ComponentLifecycle    = "lifecycle"
	ComponentMon          = "mon"
	ComponentMgr          = "mgr"
	ComponentProvisioning = "provisioning"
	ComponentOSD          = "osd"
	ComponentCSI          = "csi"
	ComponentConfig       = "config"
	ComponentNetwork      = "network"
	ComponentStretch      = "stretch"
	ComponentNodeDaemons  = "nodeDaemons"
	ComponentDisruption   = "disruption"
	ComponentOSDSettings  = "osdSettings"
	ComponentEncryption   = "encryption"
	ComponentCephx        = "cephx"
)

// Components returns all components. A component usually depends on those before it.
func Components() []string {
	return []string{
		ComponentLifecycle, ComponentMon, ComponentMgr, ComponentProvisioning, ComponentOSD, ComponentCSI, ComponentConfig, ComponentNetwork,
		ComponentStretch, ComponentNodeDaemons, ComponentDisruption, ComponentOSDSettings, ComponentEncryption, ComponentCephx,
	}
}
