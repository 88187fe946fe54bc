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
		err := writeRecords(ctx, &out, func(index int) error {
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
	verify := func(records ...[]byte) error {
		if err := os.WriteFile(path, slices.Concat(records...), 0o644); err != nil {
			t.Fatal(err)
		}
		return runVerifier([]string{path, "2"})
	}
	first, second := record(path, 0), record(path, 1)
	if err := verify(first, second, []byte("unacknowledged")); err != nil {
		t.Error(err)
	}
	wantError(t, verify(), "2 of 2")
	wantError(t, verify(second, first), "2 of 2")
	wantError(t, verify(first, second[:recordSize-1], []byte{^second[recordSize-1]}), "1 of 2")
	wantError(t, verify(first, record("b", 1)), "starting at record 1")
}
