//go:build lab

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/castellan-storage/castellan/lab/testlab"
)

// largeExport saves an image as the guide to disaster recovery does, which erases the image next.
func (d diagnosis) largeExport(t *testing.T) {
	const size = 128 << 20
	image := make([]byte, size)
	_, _ = rand.Read(image)
	d.expect(t, string(image), "rbd import --no-progress - replicapool/large", 0, "")
	defer d.expect(t, "", "rbd rm --no-progress replicapool/large", 0, "")

	export := func(flags ...string) (sum []byte, stderr string, err error) {
		args := append(flags, "--kubeconfig", d.lab.Kubeconfig, "rbd", "export", "--no-progress", "replicapool/large", "-")
		cmd := exec.CommandContext(stepContext(t), filepath.Join(binDir(), "kubectl-castellan"), args...)
		hash := sha256.New()
		var errs strings.Builder
		cmd.Stdout = hash
		cmd.Stderr = &errs
		err = cmd.Run()
		return hash.Sum(nil), errs.String(), err
	}

	want := sha256.Sum256(image)
	for run := range 10 {
		if sum, stderr, err := export(); err != nil || !bytes.Equal(sum, want[:]) {
			t.Fatalf("export %d has the checksum %x, want %x; %v: %s", run, sum, want, err, stderr)
		}
	}

	config, err := clientcmd.BuildConfigFromFlags("", d.lab.Kubeconfig)
	noError(t, err)
	server, err := url.Parse(config.Host)
	noError(t, err)
	proxy := cuttingProxy(t, server.Host, size/4)
	if _, stderr, err := export("--server=https://"+proxy, "--tls-server-name="+server.Hostname()); err == nil || !strings.Contains(stderr, "incomplete") {
		t.Errorf("an export whose connection is cut ends with %v and %q, want it to fail as incomplete", err, stderr)
	}

	// The tool in the pod must end with its connection, or its watch would keep the image from being removed.
	testlab.Until(t, stepTimeout, "the image has no watcher", func(ctx context.Context) error {
		_, err := d.try(ctx, "", "rbd status replicapool/large", 0, "Watchers: none")
		return err
	})
}

// cuttingProxy returns an address that leads to server, and closes each connection after limit bytes from the server.
func cuttingProxy(t *testing.T, server string, limit int64) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	relay := func(client net.Conn) {
		defer func() { _ = client.Close() }()
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			return // the plugin reports it
		}
		defer func() { _ = upstream.Close() }()
		go func() { _, _ = io.Copy(upstream, client) }()
		_, _ = io.CopyN(client, upstream, limit)
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return listener.Addr().String()
}
