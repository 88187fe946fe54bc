package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestInvalidArguments(t *testing.T) {
	for args, want := range map[string]string{
		"": "usage", "destination x": "usage", "verify x": "usage", "verify x 0": "positive",
		"plugin word": "does not begin", "plugin --type=nfs": "not supported", "plugin --type=rbd": "--drivername",
	} {
		wantError(t, run(t.Context(), strings.Fields(args)), want)
	}
}

func TestHandle(t *testing.T) {
	const uuid = "b0285c97-a0ce-11eb-8c66-0242ac110002"
	h, err := parseHandle(volumePrefix, "0001-0009-rook-ceph-000000000000001a-"+uuid)
	if want := (handle{volumePrefix, "rook-ceph", 26, uuid}); err != nil || h != want {
		t.Errorf("got %v, %v, want %v", h, err, want)
	}
	for _, id := range []string{"static-volume", "0001-0008-rook-ceph-000000000000001a-" + uuid} {
		_, err := parseHandle(volumePrefix, id)
		wantError(t, err, "not a ceph-csi handle")
	}
}

func TestUnsupportedVolumesAreRejected(t *testing.T) {
	d := &driver{backend: &rbdBackend{}}
	mount := func(fsType string, mode csi.VolumeCapability_AccessMode_Mode) []*csi.VolumeCapability {
		return []*csi.VolumeCapability{{
			AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: fsType}},
			AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
		}}
	}
	for want, r := range map[string]*csi.CreateVolumeRequest{
		"encrypted":  {Parameters: map[string]string{"encrypted": "true"}},
		"Block":      {VolumeCapabilities: []*csi.VolumeCapability{{AccessType: &csi.VolumeCapability_Block{}}}},
		"xfs":        {VolumeCapabilities: mount("xfs", csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER)},
		"MULTI_NODE": {VolumeCapabilities: mount("ext4", csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER)},
		"userKey":    {Secrets: map[string]string{"userID": "a"}},
	} {
		_, err := d.CreateVolume(t.Context(), r)
		wantError(t, err, want)
	}
}

func TestPublishNeedsAStagedVolume(t *testing.T) {
	_, err := new(driver).NodePublishVolume(t.Context(), &csi.NodePublishVolumeRequest{StagingTargetPath: t.TempDir(), TargetPath: t.TempDir()})
	wantError(t, err, "nothing is mounted")
}

func TestWriterReportsErrorsAndPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var out bytes.Buffer
		var indexes []int
		err := writeRecords(ctx, &out, writeInterval, func(index int) error {
			time.Sleep(time.Second)
			switch indexes = append(indexes, index); len(indexes) {
			case 2:
				return errors.New("EIO")
			case 4:
				cancel()
			}
			return nil
		})
		var got report
		for decoder := json.NewDecoder(&out); err == nil && decoder.More(); {
			err = decoder.Decode(&got)
		}
		want := report{Writes: 3, Errors: 1, LongestPause: 2*time.Second + writeInterval, FirstError: "EIO"}
		if err != nil || got != want || !slices.Equal(indexes, []int{0, 1, 1, 2}) {
			t.Errorf("got %+v, %v after writing %v, want %+v", got, err, indexes, want)
		}
	})
}

func TestVerifierFindsLostWrites(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	// Write 1 overwrites record 0, and write 5 record 2.
	for n := range 6 {
		if err := write(f, n); err != nil {
			t.Fatal(err)
		}
	}
	written, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	with := func(index int, content []byte) []byte {
		data := slices.Clone(written)
		copy(data[index*recordSize:], content)
		return data
	}
	old := record(path, 2, false)
	for _, c := range []struct {
		name         string
		data         []byte
		acknowledged string
		lost         string
	}{
		{"complete", written, "6", ""},
		{"unacknowledged write is present", written, "5", ""},
		{"unacknowledged write is absent", with(2, old)[:5*recordSize], "5", ""},
		{"unacknowledged overwrite is torn", with(2, old[:sectorSize]), "5", ""},
		{"unacknowledged overwrite destroys the record", with(2, make([]byte, sectorSize)), "5", "at record 2"},
		{"overwrite is lost", with(2, old), "6", "at record 2"},
		{"overwrite is torn", with(2, old[:sectorSize]), "6", "at record 2"},
		{"append is lost", written[:5*recordSize], "6", "at record 5"},
		{"append is short", written[:len(written)-1], "6", "at record 5"},
		{"empty", nil, "6", "6 of 6"},
		{"damaged", with(3, []byte{^written[3*recordSize]}), "6", "at record 3"},
		{"misplaced", with(1, record(path, 3, false)), "6", "at record 1"},
		{"of another file", with(1, record("b", 1, false)), "6", "at record 1"},
		{"overwritten by no write", with(1, record(path, 1, true)), "6", "at record 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := os.WriteFile(path, c.data, 0o644); err != nil {
				t.Fatal(err)
			}
			if err := runVerifier([]string{path, c.acknowledged}); c.lost != "" {
				wantError(t, err, c.lost)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}
