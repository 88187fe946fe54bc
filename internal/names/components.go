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
