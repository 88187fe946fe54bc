//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestDiskSelection checks which of six disks become OSDs, and with which settings.
// It covers inherited selectors, device classes, a rook-config-override without a final newline, and an OSD whose cephx user was removed.
// It needs an empty lab.
func TestDiskSelection(t *testing.T) {
	c := startWith(t, "e2eselect", testlab.Options{Nodes: 3, Disks: 2})
	if c.preexisting {
		t.Skip("needs a lab without a CephCluster")
	}
	byPath := c.lab.Disks(t, "node1")[0]
	byName := c.lab.Disks(t, "node2")[0]
	byWWN := c.lab.Disks(t, "node2")[1]
	byFilter := c.lab.Disks(t, "node3")[1]
	// node1 inherits the path filter, which beats its useAllDevices. The other nodes have stronger selectors.
	storage := func(moreDevices string) string {
		return fmt.Sprintf(`{"spec": {"storage": {"useAllNodes": false, "allowDeviceClassUpdate": true, "devicePathFilter": "%s$", "nodes": [
  {"name": "node1", "useAllDevices": true},
  {"name": "node2", "config": {"deviceClass": "slow"}, "devices": [{"name": "/dev/%s", "config": {"deviceClass": "fast", "primaryAffinity": "0.5"}}%s]},
  {"name": "node3", "deviceFilter": "^%s$"}]}}}`, byPath.Path(), byWWN.Links()[1], moreDevices, byFilter.Name())
	}
	c.ceph.Patch = storage("")
	c.ceph.Config = []string{"osd_class_update_on_start = false"} // so every class comes from a prepare Job
	c.ceph.OSDs = 3
	c.up(t)
	want := map[string]selectedOSD{
		byPath.Serial:   {classByRotation(t, byPath), 1},
		byWWN.Serial:    {"fast", 0.5},
		byFilter.Serial: {classByRotation(t, byFilter), 1},
	}
	t.Run("selectors and classes", func(t *testing.T) { c.untilSelected(t, want) })

	t.Run("an override without a final newline", func(t *testing.T) {
		configMaps := c.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace)
		testlab.Until(t, stepTimeout, "the override is edited", func(ctx context.Context) error {
			override, err := configMaps.Get(ctx, "rook-config-override", metav1.GetOptions{})
			if err != nil {
				return err
			}
			override.Data["config"] += "osd_max_markdown_count = 7"
			_, err = configMaps.Update(ctx, override, metav1.UpdateOptions{})
			return err
		})
		// A prepare Job that starts before the repair fails, and is retried only much later.
		testlab.Until(t, 90*time.Second, "the operator adds the newline", func(ctx context.Context) error {
			override, err := configMaps.Get(ctx, "rook-config-override", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if text := override.Data["config"]; !strings.HasSuffix(text, "\n") {
				return fmt.Errorf("the override is %q, want a final newline", text)
			}
			return nil
		})
		c.patch(t, storage(fmt.Sprintf(`, {"name": %q}`, byName.Name())))
		want[byName.Serial] = selectedOSD{"slow", 1}
		c.untilSelected(t, want)
		c.untilHealthy(t, stepTimeout, len(want))
		var options map[string]string
		if err := c.cephJSON(t.Context(), &options, "tell", "osd.3", "config", "get", "osd_max_markdown_count"); err != nil {
			t.Fatal(err)
		}
		if got := options["osd_max_markdown_count"]; got != "7" {
			t.Errorf("the new OSD has osd_max_markdown_count = %q, want 7 from the override's last line", got)
		}
		c.readBack(t)
	})

	t.Run("a removed cephx user", func(t *testing.T) {
		var before, now struct {
			Up     int `json:"up"`
			UpFrom int `json:"up_from"`
		}
		noError(t, c.cephJSON(t.Context(), &before, "osd", "info", "osd.0"))
		_, err := c.ceph.Tool(t.Context(), nil, "ceph", "auth", "rm", "osd.0")
		noError(t, err)
		itsPod := metav1.ListOptions{LabelSelector: "app=rook-ceph-osd,ceph-osd-id=0"}
		noError(t, c.lab.Kube().CoreV1().Pods(ceph.Namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, itsPod))
		testlab.Until(t, 3*time.Minute, "osd.0 has booted again", func(ctx context.Context) error {
			if err := c.cephJSON(ctx, &now, "osd", "info", "osd.0"); err != nil {
				return err
			}
			if now.Up == 0 || now.UpFrom <= before.UpFrom {
				return fmt.Errorf("osd.0 is %+v, want it up from an epoch after %d", now, before.UpFrom)
			}
			return c.healthy(ctx, len(want))
		})
		c.readBack(t)
	})
}

type selectedOSD struct {
	Class    string  `json:"device_class"`
	Affinity float64 `json:"primary_affinity"`
}

// classByRotation returns the default class of a loop device, which rotates if the disk below its file does.
func classByRotation(t *testing.T, d control.Disk) string {
	t.Helper()
	rotational, err := os.ReadFile("/sys/block/" + d.Name() + "/queue/rotational")
	if err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(string(rotational)) == "1" {
		return "hdd"
	}
	return "ssd"
}

// untilSelected waits until Ceph has exactly these OSDs, by the serial number of their disks.
func (c *cluster) untilSelected(t *testing.T, want map[string]selectedOSD) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the selected disks are OSDs", func(ctx context.Context) error {
		var tree struct {
			Nodes []struct {
				ID int
				selectedOSD
			}
		}
		if err := c.cephJSON(ctx, &tree, "osd", "tree"); err != nil {
			return err
		}
		deployments, err := c.deployments(ctx)
		if err != nil {
			return err
		}
		got := map[string]selectedOSD{}
		for _, n := range tree.Nodes {
			if n.ID < 0 {
				continue
			}
			d := deployments[fmt.Sprint("rook-ceph-osd-", n.ID)]
			var record struct{ Data struct{ Serial string } }
			if err := json.Unmarshal([]byte(d.Annotations["castellan.ceph.io/osd-record"]), &record); err != nil {
				return fmt.Errorf("reading the record of osd.%d: %w", n.ID, err)
			}
			if label := d.Labels["device-class"]; label != n.Class {
				return fmt.Errorf("osd.%d has the label %q, want its class %q", n.ID, label, n.Class)
			}
			got[record.Data.Serial] = n.selectedOSD
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the OSDs are %v, want %v", got, want)
		}
		return nil
	})
}
