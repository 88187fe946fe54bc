//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// powerCutLab is a cluster with block, file, NFS and S3 data.
type powerCutLab struct {
	diagnosis
	nfs     testNFS
	written map[ceph.PVC]writerReport
	// nfsChecksum is that of the files that were written through NFS.
	nfsChecksum string
}

// recoveryTimeout allows for an MDS that waits five minutes for the session of an NFS server.
const recoveryTimeout = 12 * time.Minute

// TestSitePowerCut cuts the power of all nodes under writes, and then reads the data through every protocol. It changes
// nothing between the boot and those reads. Its steps depend on each other.
// In the end, an NFS server starts without the directory of one export. It needs a lab of its own.
func TestSitePowerCut(t *testing.T) {
	c := start(t, "e2ecut", 3)
	s := &powerCutLab{diagnosis: diagnosis{c}, nfs: testNFS{testFS{c, ceph.Namespace, "myfs"}}, written: map[ceph.PVC]writerReport{}}
	s.ceph.Patch = `{"spec":{"mgr":{"count":1}}}`
	s.up(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"fill", s.fill}, {"power cut", s.powerCut}, {"read", s.read}, {"a broken export", s.brokenExport}} {
		s.ceph.Out = lineWriter{t}
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (s *powerCutLab) fill(t *testing.T) {
	const pool = `{replicated: {size: 3}, parameters: {pg_num: "1", pg_autoscale_mode: "off"}}`
	s.lab.Apply(t, cephManifest("CephObjectStore", "e2e-store", "{metadataPool: "+pool+", dataPool: "+pool+"}"))
	s.blockStorage(t)
	s.fileStorage(t)
	s.lab.Apply(t, fmt.Sprintf(nfsManifest, s.nfs.name))
	s.nfs.edit(t, "cephnfs", s.nfs.exports(""))

	s.nfs.kubectl(t, "wait", "--for=condition=Ready", "--timeout=3m", "cephobjectstore", "--all")
	s.toolboxScript(t, stopObject+`admin user create --uid=u --display-name=u --access-key=a --secret=s >/dev/null
s3 -X PUT $host/bucket; s3 -X PUT -H Content-Type:a/b --data-binary @data $host/bucket/data`)

	// libnfs 4.0 cannot send more than 4 KiB in an NFSv4 request.
	address := s.nfs.address(t, "a")
	s.nfsChecksum = s.nfs.client(t, address, "cd /var/tmp; head -c 30000 /dev/urandom | split -d -b 3000 - part; cat part* | sha256sum")[:64]
	s.nfs.client(t, address, `cd /var/tmp; for f in part*; do nfs-cp $f "$0/shared/$f?version=4" || { sleep 3; exit 1; }; rm $f; done`)
}

// serverStart returns when the NFS server's container has started, and whether it is ready.
func (s *powerCutLab) serverStart(ctx context.Context) (started string, ready bool, err error) {
	const fields = `jsonpath={range .items[*].status.containerStatuses[0]}{.state.running.startedAt} {.ready}{end}`
	r, err := s.lab.Kubectl(ctx, nil, "-n", ceph.Namespace, "get", "pods", "-l", "ceph_nfs="+s.nfs.name, "-o", fields)
	started, state, _ := strings.Cut(r.Stdout, " ")
	return started, state == "true", err
}

// awaitReadyServer waits for a ready NFS server that has started after another, and checks that it has its export.
func (s *powerCutLab) awaitReadyServer(t *testing.T, earlier, export string) {
	t.Helper()
	testlab.Until(t, recoveryTimeout, "a new NFS server is ready", func(ctx context.Context) error {
		started, ready, err := s.serverStart(ctx)
		return errors.Join(err, unless(ready && started != earlier, "the server of %q is ready: %t", started, ready))
	})

	// The Service may need a moment more, but the server must never answer without the export.
	listing := s.nfs.client(t, s.nfs.address(t, "a"), `nfs-ls "$0/?version=4" || { sleep 1; exit 1; }`)
	if !strings.Contains(listing, export) {
		t.Fatalf("the server is ready with the exports %q, want %s", listing, export)
	}
}

func (s *powerCutLab) powerCut(t *testing.T) {
	writers := map[ceph.PVC]*writer{}
	for example, node := range map[string]string{"pvc-rbd.yaml": "node1", "pvc-cephfs.yaml": "node2"} {
		pvc := ceph.PVC{Namespace: "default", Name: s.createExample(t, "default", example)}
		writers[pvc] = s.startWriter(t, pvc, node)
	}
	before, _, err := s.serverStart(t.Context())
	noError(t, err)

	nodes := []string{"node1", "node2", "node3"}
	for _, node := range nodes {
		s.lab.Node(t, node, control.Stop)
	}
	begun := time.Now()
	for _, node := range nodes {
		s.lab.Node(t, node, control.Start)
	}

	s.awaitReadyServer(t, before, "shared")
	measured(t, "power cut/NFS server ready", time.Since(begun))

	// The statuses may still be those from before the cut, so Ceph is asked too.
	testlab.Until(t, recoveryTimeout, "the toolbox reaches Ceph, and the cluster is Ready", func(ctx context.Context) error {
		_, err := s.ceph.Tool(ctx, nil, "ceph", "status")
		return errors.Join(err, s.ready(ctx))
	})
	s.nfs.kubectl(t, "wait", "--for=condition=Ready", "--timeout="+recoveryTimeout.String(), "cephfs,cephblockpool,cephobjectstore,cephnfs", "--all")
	measured(t, "power cut/all Ready", time.Since(begun))
	t.Log(s.nfs.kubectl(t, "logs", "--tail=60", "-l", "ceph_nfs="+s.nfs.name, "-c", "nfs-ganesha"))

	for pvc, w := range writers {
		s.written[pvc] = w.afterPowerCut(t)
	}
}

func (s *powerCutLab) read(t *testing.T) {
	for pvc, report := range s.written {
		s.verify(t, pvc, "node3", report)
	}
	s.toolboxScript(t, stopObject+`s3 --retry 60 --retry-delay 3 --retry-all-errors $host/bucket/data | cmp - data`)

	const readParts = `for i in {00..09}; do nfs-cat "$0/shared/part$i?version=4" || { sleep 3; exit 1; }; done | sha256sum`
	if got := s.nfs.client(t, s.nfs.address(t, "a"), readParts)[:64]; got != s.nfsChecksum {
		t.Errorf("the files have the checksum %s through NFS, want %s", got, s.nfsChecksum)
	}
}

// brokenExport starts the server while the directory of a second export is missing.
func (s *powerCutLab) brokenExport(t *testing.T) {
	s.nfs.libcephfs(t, "fs.mkdir('/second', 0o777)")
	s.nfs.toolbox(t, "ceph", "nfs", "export", "create", "cephfs", s.nfs.name, "/second", s.nfs.name, "/second")
	s.nfs.libcephfs(t, "fs.rename('/second', '/renamed')")
	before, _, err := s.serverStart(t.Context())
	noError(t, err)
	s.nfs.kubectl(t, "delete", "pods", "-l", "ceph_nfs="+s.nfs.name)

	testlab.Until(t, recoveryTimeout, "why names the export", func(ctx context.Context) error {
		_, err := s.try(ctx, "", "why cephnfs/"+s.nfs.name, 0, `Cause: .*lacks the export /second.*\nDo: +restore the export's directory`)
		return err
	})
	s.nfs.client(t, s.nfs.address(t, "a"), `nfs-ls "$0/shared?version=4" || { sleep 1; exit 1; }`)

	s.nfs.libcephfs(t, "fs.rename('/renamed', '/second')")
	s.awaitReadyServer(t, before, "second")
}
