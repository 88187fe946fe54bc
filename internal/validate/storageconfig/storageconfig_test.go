package storageconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParse(t *testing.T) {
	for _, tc := range []struct {
		title       string
		config      map[string]string
		want        Settings
		problemKeys []string
		problemText string // a part of the joined problems
	}{
		{title: "nothing"},
		{
			title: "everything",
			config: map[string]string{
				"databaseSizeMB": "65536", "walSizeMB": "1024", "osdsPerDevice": "2", "encryptedDevice": "true",
				"metadataDevice": "/dev/disk/by-id/nvme-x:1", "deviceClass": "fast-1", "initialWeight": "1.5",
				"primaryAffinity": "0", "crushRoot": "default~ssd", "storeType": "bluestore-rdr",
			},
			want: Settings{
				DatabaseSizeMB: 65536, WalSizeMB: 1024, OSDsPerDevice: 2, EncryptedDevice: true,
				MetadataDevice: "/dev/disk/by-id/nvme-x:1", DeviceClass: "fast-1", InitialWeight: new(1.5),
				PrimaryAffinity: new(0.0), CrushRoot: "default~ssd", StoreType: "bluestore-rdr",
			},
		},
		{title: "empty values are unset", config: map[string]string{"deviceClass": "", "databaseSizeMB": " ", "encryptedDevice": ""}},
		{title: "blanks around a value", config: map[string]string{"osdsPerDevice": " 3\n"}, want: Settings{OSDsPerDevice: 3}},
		{title: "zero sizes are unset", config: map[string]string{"databaseSizeMB": "0", "walSizeMB": "0"}},
		{
			title:       "a database too small",
			config:      map[string]string{"databaseSizeMB": "1023"},
			problemKeys: []string{"databaseSizeMB"}, problemText: "1023 is not between 1024",
		},
		{title: "the smallest database", config: map[string]string{"databaseSizeMB": "1024"}, want: Settings{DatabaseSizeMB: 1024}},
		{
			title:       "a size with a unit",
			config:      map[string]string{"databaseSizeMB": "64Gi"},
			problemKeys: []string{"databaseSizeMB"}, problemText: "not a whole number",
		},
		{
			title:       "a size beyond any disk",
			config:      map[string]string{"walSizeMB": "99999999999"},
			problemKeys: []string{"walSizeMB"}, problemText: "is not between",
		},
		{title: "a negative size", config: map[string]string{"walSizeMB": "-1"}, problemKeys: []string{"walSizeMB"}},
		{title: "no OSD per device", config: map[string]string{"osdsPerDevice": "0"}, problemKeys: []string{"osdsPerDevice"}},
		{title: "a fractional number of OSDs", config: map[string]string{"osdsPerDevice": "1.5"}, problemKeys: []string{"osdsPerDevice"}},
		{
			title:       "yes is not true",
			config:      map[string]string{"encryptedDevice": "yes"},
			problemKeys: []string{"encryptedDevice"}, problemText: "use true or false",
		},
		{title: "True is not true", config: map[string]string{"encryptedDevice": "True"}, problemKeys: []string{"encryptedDevice"}},
		{title: "a class like a flag", config: map[string]string{"deviceClass": "--force"}, problemKeys: []string{"deviceClass"}},
		{title: "a class with a command", config: map[string]string{"deviceClass": "ssd;reboot"}, problemKeys: []string{"deviceClass"}},
		{
			title:       "a weight that is not a number",
			config:      map[string]string{"initialWeight": "NaN"},
			problemKeys: []string{"initialWeight"}, problemText: "not a number",
		},
		{title: "a negative weight", config: map[string]string{"initialWeight": "-1"}, problemKeys: []string{"initialWeight"}},
		{title: "an affinity above 1", config: map[string]string{"primaryAffinity": "1.01"}, problemKeys: []string{"primaryAffinity"}},
		{title: "filestore is gone", config: map[string]string{"storeType": "filestore"}, problemKeys: []string{"storeType"}, problemText: "use bluestore"},
		{title: "a metadata device by name", config: map[string]string{"metadataDevice": "nvme0n1"}, want: Settings{MetadataDevice: "nvme0n1"}},
		{
			title:  "a metadata device on a volume",
			config: map[string]string{"metadataDevice": "/dev/vg-1/lv.1"},
			want:   Settings{MetadataDevice: "/dev/vg-1/lv.1"},
		},
		{
			title:       "a metadata device outside /dev",
			config:      map[string]string{"metadataDevice": "/etc/passwd"},
			problemKeys: []string{"metadataDevice"}, problemText: "not under /dev",
		},
		{
			title:       "a metadata device that leaves /dev through ..",
			config:      map[string]string{"metadataDevice": "/dev/../etc/passwd"},
			problemKeys: []string{"metadataDevice"},
		},
		{
			title:       "a metadata device without name",
			config:      map[string]string{"metadataDevice": "/dev/"},
			problemKeys: []string{"metadataDevice"}, problemText: "empty part",
		},
		{title: "a metadata device with a command", config: map[string]string{"metadataDevice": "/dev/sdb$(id)"}, problemKeys: []string{"metadataDevice"}},
		{
			title:       "a key in the wrong case",
			config:      map[string]string{"databaseSizeMb": "2048"},
			problemKeys: []string{"databaseSizeMb"}, problemText: "did you mean databaseSizeMB?",
		},
		{
			title:       "an unknown key that resembles no known key",
			config:      map[string]string{"journalSize": "2048"},
			problemKeys: []string{"journalSize"}, problemText: "known keys are crushRoot, databaseSizeMB",
		},
		{
			title:       "valid values are kept beside invalid ones",
			config:      map[string]string{"osdsPerDevice": "many", "deviceClass": "ssd", "colour": "red"},
			want:        Settings{DeviceClass: "ssd"},
			problemKeys: []string{"colour", "osdsPerDevice"},
		},
	} {
		t.Run(tc.title, func(t *testing.T) {
			got, problems := Parse(tc.config)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("settings (-want +got):\n%s", diff)
			}
			var keys []string
			for _, p := range problems {
				keys = append(keys, p.Key)
				if p.Problem == "" || p.Hint == "" {
					t.Errorf("%s: problem %+v lacks a description or a hint", p.Key, p)
				}
			}
			if diff := cmp.Diff(tc.problemKeys, keys); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
			if tc.problemText != "" && !strings.Contains(fmt.Sprint(problems), tc.problemText) {
				t.Errorf("want %q in %q", tc.problemText, fmt.Sprint(problems))
			}
		})
	}
}
