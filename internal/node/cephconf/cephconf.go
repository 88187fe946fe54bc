// Package cephconf writes the small ceph.conf that tools on a node need, with
// the user's override in it.
//
// It does no I/O. Daemons do not use this file: they get fsid and mon_host as flags.
package cephconf

import (
	"fmt"
	"strings"
)

// OSDKeyDir is where an OSD's pod mounts the Secret with its rotated keys, if it has one.
const OSDKeyDir = "/etc/castellan/keys"

// Compose returns override with fsid and mon_host appended; ceph-volume reads the fsid only from
// this file. They go last, in their own section, because the last value wins: an override cannot
// redirect a tool to another cluster.
func Compose(override, fsid, monHost string) string {
	var b strings.Builder
	b.WriteString(override)
	if override != "" && !strings.HasSuffix(override, "\n") {
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "[global]\nfsid = %s\nmon_host = %s\n", fsid, monHost)
	return b.String()
}

// Keyring returns a keyring file for one entity. The result is a secret.
func Keyring(entity, key string) string {
	return fmt.Sprintf("[%s]\n\tkey = %s\n", entity, key)
}

// Keys parses a keyring file into keys by entity. The result is a secret.
func Keys(keyring string) map[string]string {
	keys := map[string]string{}
	entity := ""
	for line := range strings.Lines(keyring) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			entity = strings.Trim(line, "[]")
		} else if name, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(name) == "key" {
			keys[entity] = strings.TrimSpace(value)
		}
	}
	return keys
}

// Lockbox returns the entity that fetches the dm-crypt key of an OSD.
func Lockbox(uuid string) string { return "client.osd-lockbox." + uuid }
