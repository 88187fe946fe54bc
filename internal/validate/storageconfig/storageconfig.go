// Package storageconfig parses the OSD config maps of a CephCluster: storage.config and the config
// of a node, device or device set. An invalid value is reported with its key, never coerced.
//
// The package is pure and does not know how the settings are used.
package storageconfig

import (
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/internal/validate"
)

// Keys of the settings.
const (
	DatabaseSizeMB  = "databaseSizeMB"
	WalSizeMB       = "walSizeMB"
	OSDsPerDevice   = "osdsPerDevice"
	EncryptedDevice = "encryptedDevice"
	MetadataDevice  = "metadataDevice"
	DeviceClass     = "deviceClass"
	InitialWeight   = "initialWeight"
	PrimaryAffinity = "primaryAffinity"
	CrushRoot       = "crushRoot"
	StoreType       = "storeType"
)

// Bounds of the settings.
const (
	// MinDatabaseSizeMB is the smallest usable database size, 1 GiB.
	MinDatabaseSizeMB = 1024
	// maxSizeMB is 100 TiB: larger than any disk that holds a database.
	maxSizeMB = 100 << 20
	// MaxOSDsPerDevice is a generous upper limit; each OSD needs its own memory.
	MaxOSDsPerDevice = 100
	// maxWeight is the maximum CRUSH weight: it is stored as 16.16 bits.
	maxWeight = 65535
)

// Store types.
const (
	BlueStore    = "bluestore"
	BlueStoreRDR = "bluestore-rdr"
)

// Settings are parsed OSD settings. A zero value means unset.
type Settings struct {
	// DatabaseSizeMB is the size of the database in MiB. If it is 0, the OSDs that share the metadata device divide all
	// of it.
	DatabaseSizeMB int64
	// WalSizeMB is the size of the write-ahead log in MiB. If it is 0, the log is kept within the database.
	WalSizeMB int64
	// OSDsPerDevice is how many OSDs share one disk. 0 means one.
	OSDsPerDevice int
	// EncryptedDevice encrypts the disk.
	EncryptedDevice bool
	// MetadataDevice holds the databases of the node's OSDs.
	MetadataDevice string
	// DeviceClass is the CRUSH device class. If it is empty, Ceph detects the class.
	DeviceClass string
	// InitialWeight is the CRUSH weight of a new OSD. Nil means the OSD's size in TiB.
	InitialWeight *float64
	// PrimaryAffinity is the OSD's likelihood of being chosen as a PG's primary, from 0 to 1. nil
	// means 1.
	PrimaryAffinity *float64
	// CrushRoot is the CRUSH root of the OSDs. Empty means "default".
	CrushRoot string
	// StoreType is bluestore or bluestore-rdr. Empty means the cluster's store type.
	StoreType string
}

// Known returns the keys of all settings.
func Known() []string { return new(Settings).fields().Keys() }

// Parse reads the settings, and returns the problems sorted by key. A setting with a problem is
// left unset; an empty value counts as unset.
func Parse(config map[string]string) (Settings, []validate.Problem) {
	var settings Settings
	var problems []validate.Problem
	for _, key := range validate.Keys(config) {
		value := strings.TrimSpace(config[key])
		if value == "" {
			continue
		}

		problems = append(problems, settings.fields().Set(key, value)...)
	}

	return settings, problems
}

// fields binds each key to its field of s.
func (s *Settings) fields() validate.Fields {
	return validate.Fields{
		validate.FieldOf(DatabaseSizeMB, &s.DatabaseSizeMB, sizeMBFrom(MinDatabaseSizeMB), "use a size in MiB of 1024 or more, for example 65536"),
		validate.FieldOf(WalSizeMB, &s.WalSizeMB, sizeMBFrom(1), "use a size in MiB, for example 1024"),
		validate.FieldOf(OSDsPerDevice, &s.OSDsPerDevice, parseOSDCount, "use the number of OSDs per disk, for example 2"),
		validate.FieldOf(EncryptedDevice, &s.EncryptedDevice, parseBool, "use true or false"),
		validate.FieldOf(MetadataDevice, &s.MetadataDevice, parseDevice, "use a kernel name such as nvme0n1, or better a path such as /dev/disk/by-id/..."),
		validate.FieldOf(DeviceClass, &s.DeviceClass, parseCrushName, "use letters, digits, '_', '.' and '-', for example ssd"),
		validate.FieldOf(InitialWeight, &s.InitialWeight, floatUpTo(maxWeight), "use a weight in TiB, for example 1.0"),
		validate.FieldOf(PrimaryAffinity, &s.PrimaryAffinity, floatUpTo(1), "use a number from 0 to 1, for example 0.5"),
		validate.FieldOf(CrushRoot, &s.CrushRoot, parseCrushName, "use letters, digits, '_', '.' and '-', for example default"),
		validate.FieldOf(StoreType, &s.StoreType, parseStoreType, "use bluestore or bluestore-rdr"),
	}
}

func parseOSDCount(value string) (int, string) {
	n, problem := validate.Int(value, 1, MaxOSDsPerDevice)
	return int(n), problem
}

func parseStoreType(value string) (string, string) {
	switch value {
	case BlueStore, BlueStoreRDR:
		return value, ""
	}
	return "", fmt.Sprintf("%q is not a store type", value)
}

// sizeMBFrom returns the parser of a size in MiB that is at least lowest, or "0" for unset. Like the other parsers, that
// returns the value, or else a description of the problem.
func sizeMBFrom(lowest int64) func(string) (int64, string) {
	return func(value string) (int64, string) {
		if value == "0" {
			return 0, ""
		}
		return validate.Int(value, lowest, maxSizeMB)
	}
}

func parseBool(value string) (bool, string) {
	switch value {
	case "true":
		return true, ""
	case "false":
		return false, ""
	}
	return false, fmt.Sprintf("%q is neither true nor false", value)
}

func floatUpTo(highest float64) func(string) (*float64, string) {
	return func(value string) (*float64, string) {
		f, problem := validate.Float(value, 0, highest)
		if problem != "" {
			return nil, problem
		}
		return &f, ""
	}
}

func parseCrushName(value string) (string, string) {
	if !validate.IsCrushName(value) {
		return "", fmt.Sprintf("%q is not a valid CRUSH name", value)
	}
	return value, ""
}

// parseDevice reads a kernel name or a path under /dev. A relative path, such as mapper/db, is relative to /dev.
func parseDevice(value string) (string, string) {
	path := value
	if strings.HasPrefix(path, "/") {
		rest, ok := strings.CutPrefix(path, "/dev/")
		if !ok {
			return "", fmt.Sprintf("%q is not under /dev", value)
		}
		path = rest
	}

	for part := range strings.SplitSeq(path, "/") {
		switch {
		case part == "":
			return "", fmt.Sprintf("%q has an empty part", value)
		case strings.HasPrefix(part, "."), strings.HasPrefix(part, "-"):
			return "", fmt.Sprintf("a part of %q starts with '.' or '-'", value)
		case strings.ContainsFunc(part, isUnsafeInShell):
			return "", fmt.Sprintf("%q contains a space or a shell metacharacter", value)
		}
	}
	return value, ""
}

func isUnsafeInShell(r rune) bool {
	return r <= ' ' || r == 0x7f || strings.ContainsRune(";&|<>$\"'`(){}*?!", r)
}
