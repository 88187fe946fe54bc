//go:build lab

package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	contractPodManifest = `apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: default}
spec:
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  shareProcessNamespace: true
  containers:
    - {name: clients, image: %s, command: [sleep, "3600"], volumeMounts: &mounts [{name: data, mountPath: /contract}, {name: etc, mountPath: /etc/ceph}]}
    - {name: daemons, image: %s, command: [sh, -c, "echo $$$$ >/contract/pid; exec sleep 3600"], volumeMounts: *mounts}
  volumes: [{name: data, emptyDir: {}}, {name: etc, emptyDir: {}}]`

	// mdsWrapper lets the tests start an MDS of the daemons' release.
	mdsWrapper = `mkdir bin; printf '#!/bin/sh\nexec chroot /proc/%s/root /usr/bin/ceph-mds "$@"\n' $(cat pid) >bin/ceph-mds; chmod +x bin/ceph-mds`

	contractEnv = `export CASTELLAN_CONTRACT_MON_HOST=$(cat /contract/mon-host) CASTELLAN_CONTRACT_KEYRING=/etc/ceph/ceph.client.admin.keyring \
CASTELLAN_CONTRACT_RGW=http://ADMIN:secret@127.0.0.1:7480 PATH=/contract/bin:$PATH TMPDIR=/contract
`
	createAdmin = `radosgw-admin user create --uid=rgw-admin-ops-user --display-name=admin --access-key=ADMIN --secret=secret \
	--caps='accounts=*;buckets=*;users=*;usage=read;metadata=read;zone=read'`
	startGateway = `radosgw -n client.admin --keyring=/etc/ceph/ceph.client.admin.keyring --rgw-frontends='beast endpoint=127.0.0.1:7480 tcp_nodelay=1' --rgw-thread-pool-size=16
curl -sSf --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:7480`
)

// progressLine matches the lines of go test -v that say nothing about a failure.
var progressLine = regexp.MustCompile(`(?m)^\s*(=== |--- PASS|--- SKIP).*\n`)

// TestContract runs the tests that the fakes pass against real Ceph and a real gateway. They remove
// daemons and pause I/O, so they get Ceph clusters of their own, each inside one pod. The lab's
// CephCluster, if there is one, is not touched.
func TestContract(t *testing.T) { runContract(t, start(t, "e2econtract", 1).lab, build.ImageCeph) }

// TestContractOnReef is TestContract with the daemons of Ceph 18. The clients remain those of the operator's image.
func TestContractOnReef(t *testing.T) {
	lab := start(t, "e2econtract", 1).lab
	noError(t, load.Reef(t.Context()))
	runContract(t, lab, build.ImageReef)
}

func runContract(t *testing.T, lab *testlab.Lab, image string) {
	t.Run("ceph", func(t *testing.T) {
		t.Parallel()
		p := startContractPod(t, lab, image, "bluestore 4 a b c")
		p.test(t, "internal/ceph/conn", "TestRealTell", "TestRealWrongKey", "TestRealObjects")
		p.test(t, "internal/testing/cephtest/contract", "TestReal")
	})
	t.Run("radosgw-admin", func(t *testing.T) {
		t.Parallel()
		startContractPod(t, lab, image, "memstore 1 a").test(t, "internal/controller/object/store",
			"TestLifecycleDedicatedPools", "TestLifecycleSharedPools", "TestLifecycleAdoption", "TestLifecycleMasterZone")
	})
	t.Run("gateway", func(t *testing.T) {
		t.Parallel()
		p := startContractPod(t, lab, image, "memstore 1 a")
		p.mustRun(t, nil, createAdmin)
		p.daemons().mustRun(t, nil, startGateway)
		p.test(t, "internal/testing/objectstoretest", "TestGatewayContract", "TestPlacementContract", "TestSetUserKeyContract", "TestQuotaContract", "TestClientContract")
		for _, controller := range []string{"user", "claim", "notification"} {
			p.test(t, "internal/controller/object/"+controller)
		}
	})
}

// contractPod is a container of a pod with a whole Ceph cluster in it.
type contractPod struct {
	lab             *testlab.Lab
	name, container string
}

func (p contractPod) daemons() contractPod { return contractPod{p.lab, p.name, "daemons"} }

// startContractPod passes args to testdata/contract-ceph.sh.
func startContractPod(t *testing.T, lab *testlab.Lab, image, args string) contractPod {
	t.Helper()
	p, begun := contractPod{lab, uniqueName("contract"), "clients"}, time.Now()
	lab.Apply(t, fmt.Sprintf(contractPodManifest, p.name, build.ImageCeph, image))
	t.Cleanup(func() {
		if r, err := lab.Kubectl(context.Background(), nil, "-n", "default", "delete", "pod", p.name); err != nil || r.Code != 0 {
			t.Errorf("deleting pod %s: %v %s", p.name, err, r.Stderr)
		}
	})
	lab.MustKubectl(t, "-n", "default", "wait", "pod", p.name, "--for=condition=Ready", "--timeout="+stepTimeout.String())
	p.copy(t, "testdata/contract-ceph.sh")
	p.daemons().mustRun(t, nil, fmt.Sprintf("timeout %.0f ./contract-ceph.sh %s", stepTimeout.Seconds(), args))
	p.mustRun(t, nil, mdsWrapper)
	measured(t, t.Name()+"/start", time.Since(begun))
	return p
}

// run runs a script in /contract. Its output goes through a file, because daemons would keep a pipe open.
func (p contractPod) run(t *testing.T, stdin io.Reader, script string) (output string, ok bool) {
	t.Helper()
	r, err := p.lab.Kubectl(t.Context(), stdin, "-n", "default", "exec", "-i", p.name, "-c", p.container, "--",
		"sh", "-c", `cd /contract; sh -ec "$0" >output 2>&1; code=$?; cat output; rm output; exit $code`, script)
	noError(t, err)
	return r.Stdout + r.Stderr, r.Code == 0
}

func (p contractPod) mustRun(t *testing.T, stdin io.Reader, script string) {
	t.Helper()
	if output, ok := p.run(t, stdin, script); !ok {
		logs, _ := p.run(t, nil, "tail -n 20 log/*")
		t.Fatalf("%s:\n%s\n%s", script, output, logs)
	}
}

// copy copies a program to /contract.
func (p contractPod) copy(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	noError(t, err)
	defer func() { _ = f.Close() }()
	p.mustRun(t, f, fmt.Sprintf("cat >%s; chmod +x %[1]s", filepath.Base(path)))
}

// test runs the named tests of a package, none of which may be missing or skipped, or else all its tests.
func (p contractPod) test(t *testing.T, pkg string, names ...string) {
	t.Run(filepath.Base(pkg), func(t *testing.T) {
		binary := filepath.Join(t.TempDir(), filepath.Base(pkg)+".test")
		compile := exec.CommandContext(t.Context(), "go", "-C", repository, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, "./"+pkg)
		if output, err := compile.CombinedOutput(); err != nil {
			t.Fatalf("compiling %s: %v\n%s", pkg, err, output)
		}
		p.copy(t, binary)
		if data := os.DirFS(filepath.Join(repository, pkg, "testdata")); hasFiles(data) {
			var archive bytes.Buffer
			w := tar.NewWriter(&archive)
			noError(t, errors.Join(w.AddFS(data), w.Close()))
			p.mustRun(t, &archive, "rm -rf testdata; mkdir testdata; tar -xf - -C testdata")
		}
		command := "./" + filepath.Base(binary) + " -test.v -test.parallel=1 -test.timeout=15m"
		if len(names) > 0 {
			command += " -test.run='^(" + strings.Join(names, "|") + ")$'"
		}
		output, ok := p.run(t, nil, contractEnv+command)
		for _, name := range names {
			ok = ok && strings.Contains(output, "--- PASS: "+name+" ")
		}
		if t.Log(output); !ok {
			t.Errorf("%s did not pass on real Ceph; where a fake disagrees with Ceph, the fake is wrong\n%s", pkg, progressLine.ReplaceAllString(output, ""))
		}
	})
}

func hasFiles(dir fs.FS) bool {
	entries, _ := fs.ReadDir(dir, ".")
	return len(entries) > 0
}
