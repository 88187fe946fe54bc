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
func Known() []string {
	return []string{
		DatabaseSizeMB, WalSizeMB, OSDsPerDevice, EncryptedDevice, MetadataDevice,
		DeviceClass, InitialWeight, PrimaryAffinity, CrushRoot, StoreType,
	}
}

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

		problem, hint, known := settings.set(key, value)
		switch {
		case !known:
			problems = append(problems, validate.UnknownKey(key, Known()))
		case problem != "":
			problems = append(problems, validate.Problem{Key: key, Problem: problem, Hint: hint})
		}
	}

	return settings, problems
}

// set parses a value into the field for key. problem is empty if the value is valid. hint describes a valid value,
// and is returned in either case. known is false for an unknown key.
func (s *Settings) set(key, value string) (problem, hint string, known bool) {
	switch key {
	case DatabaseSizeMB:
		s.DatabaseSizeMB, problem = parseSizeMB(value, MinDatabaseSizeMB)
		return problem, "use a size in MiB of 1024 or more, for example 65536", true
	case WalSizeMB:
		s.WalSizeMB, problem = parseSizeMB(value, 1)
		return problem, "use a size in MiB, for example 1024", true
	case OSDsPerDevice:
		var n int64
		n, problem = validate.Int(value, 1, MaxOSDsPerDevice)
		s.OSDsPerDevice = int(n)
		return problem, "use the number of OSDs per disk, for example 2", true
	case EncryptedDevice:
		s.EncryptedDevice, problem = parseBool(value)
		return problem, "use true or false", true
	case MetadataDevice:
		s.MetadataDevice, problem = parseDevice(value)
		return problem, "use a kernel name such as nvme0n1, or better a path such as /dev/disk/by-id/...", true
	case DeviceClass:
		s.DeviceClass, problem = parseCrushName(value)
		return problem, "use letters, digits, '_', '.' and '-', for example ssd", true
	case InitialWeight:
		s.InitialWeight, problem = parseFloat(value, maxWeight)
		return problem, "use a weight in TiB, for example 1.0", true
	case PrimaryAffinity:
		s.PrimaryAffinity, problem = parseFloat(value, 1)
		return problem, "use a number from 0 to 1, for example 0.5", true
	case CrushRoot:
		s.CrushRoot, problem = parseCrushName(value)
		return problem, "use letters, digits, '_', '.' and '-', for example default", true
	case StoreType:
		switch value {
		case BlueStore, BlueStoreRDR:
			s.StoreType = value
		default:
			problem = fmt.Sprintf("%q is not a store type", value)
		}
		return problem, "use bluestore or bluestore-rdr", true
	}
	return "", "", false
}

// parseSizeMB reads a size in MiB that is at least lo, or "0" for unset. Like the other parse functions, it returns
// the value, or else a description of the problem.
func parseSizeMB(value string, lo int64) (int64, string) {
	if value == "0" {
		return 0, ""
	}
	return validate.Int(value, lo, maxSizeMB)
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

func parseFloat(value string, hi float64) (*float64, string) {
	f, problem := validate.Float(value, 0, hi)
	if problem != "" {
		return nil, problem
	}
	return &f, ""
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
