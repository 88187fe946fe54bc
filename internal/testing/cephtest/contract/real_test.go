//go:build cgo

package contract

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

func TestMain(m *testing.M) {
	conn.ServeChild()
	m.Run()
}

// TestReal runs the contract on a real cluster, as client.admin. It starts the MDS daemons that it needs itself.
func TestReal(t *testing.T) {
	host, keyringPath := os.Getenv("CASTELLAN_CONTRACT_MON_HOST"), os.Getenv("CASTELLAN_CONTRACT_KEYRING")
	if host == "" || keyringPath == "" {
		t.Skip("needs a real cluster: CASTELLAN_CONTRACT_MON_HOST and CASTELLAN_CONTRACT_KEYRING")
	}

	keyring, err := os.ReadFile(keyringPath)
	if err != nil {
		t.Fatal(err)
	}
	var key string
	for line := range strings.SplitSeq(string(keyring), "\n") {
		if k, v, ok := strings.Cut(line, "="); ok && strings.TrimSpace(k) == "key" {
			key = strings.TrimSpace(v)
		}
	}

	connections := conn.New()
	defer connections.Close()
	c := connections.Cluster("contract", conn.Config{MonHost: host, User: "client.admin", Key: ceph.NewSecret(key)})

	startMDS := func(t *testing.T, name, filesystem string) {
		user, err := cephtest.NewUser(t.Context(), c, "mds."+name, auth.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"})
		succeeds(t, err)
		dir := t.TempDir()
		succeeds(t, os.WriteFile(dir+"/keyring", []byte(user.Keyring().Reveal()), 0o600))
		mds := exec.CommandContext(t.Context(), "ceph-mds", "-f", "-i", name, "-m", host, "--mds-data", dir, "--mds-join-fs", filesystem)
		succeeds(t, mds.Start())
		t.Cleanup(func() { _ = mds.Wait() })
	}

	Run(t, c, Options{MonHost: host, StartMDS: startMDS, Real: true, Steps: 600, Step: func() { time.Sleep(200 * time.Millisecond) }})
}
