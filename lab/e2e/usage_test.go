//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

type listedVolume struct {
	Namespace, PVC, State, StoredAs string
	Size                            uint64
	Used                            *uint64
}

// list returns the volumes by where they are stored.
func (g volumeGuide) list(t *testing.T) map[string]listedVolume {
	t.Helper()
	var listing struct{ Volumes []listedVolume }
	out := g.expect(t, "", "volume ls -o json", 0, `"volumes"`)
	noError(t, json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &listing))
	all := map[string]listedVolume{}
	for _, v := range listing.Volumes {
		all[v.StoredAs] = v
	}
	return all
}

func (g volumeGuide) tool(t *testing.T, line string) []byte {
	t.Helper()
	out, err := g.ceph.Tool(stepContext(t), nil, strings.Fields(line)...)
	noError(t, err)
	return out
}

// TestVolumeUsage follows docs/guides/volume-usage.md while a block and a file volume are written to.
func TestVolumeUsage(t *testing.T) {
	g := volumeGuide{diagnosis{start(t, "e2eusage", 3)}, "volume-usage.md"}
	g.up(t)
	g.blockStorage(t)
	g.fileStorage(t)
	data := g.createPVC(t, "pvc-rbd.yaml")
	files := g.createPVCIn(t, data.Namespace, "pvc-cephfs.yaml")
	g.lab.Apply(t, serviceMonitorCRD)
	g.lab.MustKubectl(t, "wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com")
	g.lab.MustKubectl(t, "apply", "-f", repository+"/deploy/monitoring/operator.yaml")
	g.patch(t, `{"spec":{"monitoring":{"enabled":true,"metricsDisabled":false}}}`)
	g.run(t, `{"enableRBDStats":true}}'`, 0, "")
	defer g.run(t, `{"enableRBDStats":true}}'`, 0, "", "true", "false") // or the next run would wait five minutes for its new image
	blockWriter, fileWriter := g.startWriter(t, data, "node1"), g.startWriter(t, files, "node1")
	image := g.volumeOf(t, data).VolumeAttributes["imageName"]

	t.Run("top", func(t *testing.T) {
		g.run(t, "volume top", 0, data.Namespace+` +rbd-pvc +1 GiB +\S+ MiB +\d+ +[1-9]\d* .* \d+\.\d ms\n`, "top", "top -o wide")
		g.run(t, "volume top", 0, data.Namespace+` +1 +1 GiB`, "top", "top --by-namespace -o wide")
	})
	t.Run("ls", func(t *testing.T) { testVolumeList(t, g, data) })
	t.Run("status", func(t *testing.T) {
		g.newCephObject(t, "CephBlockPool", "pair", "replicated: {size: 2}").ready()
		testlab.Until(t, volumeTimeout, "Ceph reports the pool", func(ctx context.Context) error {
			_, err := g.try(ctx, t, "status --pools", 0, `pair .* GiB +recovers`)
			return err
		})
		g.run(t, "status --pools", 0, `(?s)Usable +\S+ GiB in .*Single fault +(degraded|I/O stops): if host node\d fails.*Pools.*it needs 3 and has 3`)
		g.run(t, "status --pools", 0, `pair [^\n]*recovers if host node\d is lost`)
		g.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephblockpool", "pair", "--wait=false")
	})
	t.Run("dashboard", func(t *testing.T) {
		p := g.startPrometheus(t, alertValues, "rook-ceph-mgr", "rook-ceph-operator")
		p.await(t, fmt.Sprintf(`castellan_volume_info{pvc_namespace=%q,persistentvolumeclaim="rbd-pvc",pool="replicapool",image=%q}`, data.Namespace, image))
		p.await(t, fmt.Sprintf(`rate(ceph_rbd_write_ops{image=%q}[1m] offset 5s) > 0`, image))
		g.tool(t, "rbd bench --io-type read --io-total 1M replicapool/"+image)
		p.await(t, fmt.Sprintf(`rate(ceph_rbd_read_ops{image=%q}[1m] offset 5s) > 0`, image))
		// The dashboard takes these for nanoseconds.
		p.await(t, fmt.Sprintf(`ceph_rbd_write_latency_sum{image=%[1]q} / ceph_rbd_write_latency_count{image=%[1]q} > 1e5 < 1e10`, image))
		testGrafanaQueries(t, p, "volumes")
	})
	g.verify(t, data, "node2", blockWriter.stop(t))
	g.verify(t, files, "node2", fileWriter.stop(t))
}

func testVolumeList(t *testing.T, g volumeGuide, data ceph.PVC) {
	const id = "-11111111-2222-3333-4444-55555555555"
	states := map[string]string{
		"csi-vol" + id + "1": "orphaned", "csi-vol" + id + "2-temp": "", "csi-snap" + id + "3": "", "by-hand": "unmanaged",
	}
	for name := range states {
		features := map[bool]string{true: " --image-feature layering"}[name == "by-hand"]
		g.tool(t, "rbd create --size 101M replicapool/"+name+features)
		defer g.tool(t, "rbd rm --no-progress replicapool/"+name)
		if states[name] != "" {
			g.tool(t, "rbd bench --io-type write --io-size 4K --io-pattern rand --io-total 40K replicapool/"+name)
		}
	}
	g.tool(t, "ceph fs subvolume create myfs csi-vol"+id+"4 --size 1048576 --group_name csi")
	defer g.tool(t, "ceph fs subvolume rm myfs csi-vol"+id+"4 --group_name csi")
	all := g.list(t)
	for name, state := range states {
		got := all["replicapool/"+name]
		if got.State != state {
			t.Errorf("%s is %q, want %q", name, got.State, state)
		} else if state != "" {
			var du struct {
				Images [1]struct {
					Used uint64 `json:"used_size"`
				}
			}
			noError(t, json.Unmarshal(g.tool(t, "rbd du --format json replicapool/"+name), &du))
			// rbd counts only 1 MiB for the last object.
			if want := du.Images[0].Used; got.Size != 101<<20 || got.Used == nil || *got.Used != want && *got.Used != want+3<<20 {
				t.Errorf("%s: %+v, but rbd du counts %d", name, got, want)
			}
		}
	}
	g.run(t, "volume ls", 0, fmt.Sprintf(`(?s)%[1]s +cephfs-pvc +bound +1 GiB +\S+ [KM]iB +myfs:csi/.*%[1]s +rbd-pvc +bound +1 GiB +\S+ MiB +replicapool/`+
		`.*- +- +orphaned +1 MiB +0 B +myfs:csi/csi-vol`+id+"4", data.Namespace), "volume ls", "volume ls -o wide")
	g.run(t, "volume ls --by-namespace", 0, data.Namespace+` +2 +2 GiB +\S+ MiB`)
}
