// Package pid1 is the init process of a storage guest. Boot runs from the initramfs, mounts an
// overlay on the read-only root file system and switches to it. Init mounts the rest, configures
// the network, starts udev and loads modules. It then reaps orphans and supervises the agent as a
// separate process, so that reaping never steals a command's exit status.
//
// It knows nothing about the guest's workload beyond the configured modules and files.
package pid1

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
)

// ConfigPath is the configuration file's path in both the initramfs and the guest.
const ConfigPath = "/etc/castellan-guest.json"

// AgentPath is the agent's path in the guest. In the initramfs it is /init.
const AgentPath = "/usr/sbin/castellan-guest-agent"

// ReadyMark and FailMark prefix the console lines that report a successful or failed boot.
const (
	ReadyMark = "castellan-guest: ready"
	FailMark  = "castellan-guest: cannot start: "
)

// Config is the guest's configuration. It is passed in the initramfs to keep the token out of
// command lines and the environment.
type Config struct {
	Hostname string `json:"hostname"`
	// Rootfs is the host directory used as the read-only root.
	Rootfs string `json:"rootfs"`
	// OverlaySize bounds the memory that changes to the root may take, in the
	// syntax of tmpfs ("1G").
	OverlaySize string `json:"overlaySize"`
	// Address is the guest's IP address and prefix length.
	Address netip.Prefix `json:"address"`
	// Gateway is the host side of the link.
	Gateway netip.Addr `json:"gateway"`
	// Token authenticates clients to the agent.
	Token string `json:"token"`
	// Modules are loaded at boot. Failures are reported by the agent and do not stop the boot.
	Modules []string `json:"modules"`
	// FastLUKS puts a wrapper in the place of cryptsetup that makes
	// luksFormat derive keys cheaply. For tests only: such keys are weak.
	FastLUKS bool `json:"fastLuks"`
}

// ReadConfig reads the configuration at path.
func ReadConfig(path string) (Config, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return Config{}, err
	}
	var c Config
	if err := json.Unmarshal(b, &c); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// environment returns the environment for programs in the guest.
func environment() []string {
	return []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"HOME=/root", "LANG=C.UTF-8", "TERM=dumb",
	}
}
