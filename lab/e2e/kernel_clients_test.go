//go:build lab

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/guest/guesttest"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// kernelClient is a storage guest that reaches the cluster's Services and pods.
type kernelClient struct {
	*cluster
	g *guest.Guest
}

// TestKernelMount uses Linux's RBD, CephFS and NFS clients with what the operator publishes by default.
// The client is the storage guest. The test kills an MDS, and follows the Kerberos guide with MIT's KDC.
func TestKernelMount(t *testing.T) {
	k := kernelClient{cluster: start(t, "e2ekeys", 3)}
	k.up(t)
	k.blockStorage(t)
	k.fileStorage(t)
	join, err := guest.JoinLab(k.lab.Name)
	noError(t, err)
	node, err := k.lab.Kube().CoreV1().Nodes().Get(t.Context(), "node1", metav1.GetOptions{})
	noError(t, err)
	kerberos, err := build.Ensure(t.Context(), build.PartsKerberos()...)
	noError(t, err)
	k.g = guesttest.Start(t, guesttest.Options(t, guest.Options{Name: "client", Memory: guesttest.GiB, Join: join}))
	t.Log("Linux", k.sh(t, "uname -r; ip route replace default via "+node.Status.Addresses[0].Address))
	t.Run("RBD", k.testRBD)
	t.Run("RBD with discard", k.testDiscard)
	t.Run("CephFS", k.testCephFS)
	t.Run("NFS with Kerberos", func(t *testing.T) { k.testKerberos(t, kerberos.Kerberos) })
}

// sh runs a script in the guest's /root.
func (k kernelClient) sh(t *testing.T, script string) string {
	t.Helper()
	return strings.TrimSpace(guesttest.Must(t, k.g, "timeout", "-s", "KILL", "180", "bash", "-eo", "pipefail", "-c", "cd /root; "+script))
}

// refused fails the test unless a command fails with a message that matches a pattern.
func (k kernelClient) refused(t *testing.T, command, pattern string) {
	t.Helper()
	out := k.sh(t, "if "+command+" 2>&1; then echo it succeeded; fi")
	if !regexp.MustCompile(pattern).MatchString(out) || strings.HasSuffix(out, "it succeeded") {
		t.Errorf("%s: want %q, got: %s", command, pattern, out)
	}
}

// login puts the key of a CSI Secret into the guest's file "key". It returns the user, and the mons and
// kernel mount options of config.json.
func (k kernelClient) login(t *testing.T, secret string) (user, mons, options string) {
	t.Helper()
	s, err := k.lab.Kube().CoreV1().Secrets(ceph.Namespace).Get(t.Context(), secret, metav1.GetOptions{})
	noError(t, err)
	if n := len(s.Data["userKey"]); n != 40 {
		t.Fatalf("the key of %s has %d characters, so it is not an aes key", secret, n)
	}
	noError(t, k.g.Put(t.Context(), "/root/key", 0o600, bytes.NewReader(s.Data["userKey"])))
	var config []struct {
		ClusterID string
		Monitors  []string
		CephFS    struct{ KernelMountOptions string }
	}
	noError(t, json.Unmarshal([]byte(k.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "configmap/ceph-csi-config", "-o", `jsonpath={.data.config\.json}`)), &config))
	for _, c := range config {
		if c.ClusterID == ceph.Namespace {
			mons, options = strings.Join(c.Monitors, ","), c.CephFS.KernelMountOptions
		}
	}
	return string(s.Data["userID"]), mons, options
}

// writeData writes a file and its checksum, and checkData reads both.
const (
	writeData = "head -c 8M /dev/urandom | tee data | sha256sum >sum; sync data sum"
	checkData = "sha256sum <data | cmp - sum"
)

func (k kernelClient) testRBD(t *testing.T) {
	pvc := k.createPVC(t, "pvc-rbd.yaml")
	user, mons, _ := k.login(t, "rook-csi-rbd-node")
	rbd := fmt.Sprintf("rbd --id %s --keyfile key -m %s", user, mons)
	k.sh(t, fmt.Sprintf(`device=$(%[1]s map replicapool/%s); mkfs.ext4 -q -Enodiscard,assume_storage_prezeroed=1 $device
mount $device /mnt; (cd /mnt; %s); umount /mnt; %[1]s unmap $device`, rbd, k.volumeOf(t, pvc).VolumeAttributes["imageName"], writeData))
	k.runOnVolume(t, pvc, "node2", "sh", "-ec", checkData)
}

// testDiscard times deletions with and without the mount option. ext4 sends its discards in the background, and drops
// those that are left when it is unmounted.
func (k kernelClient) testDiscard(t *testing.T) {
	user, mons, _ := k.login(t, "rook-csi-rbd-node")
	rbd := fmt.Sprintf("rbd --id %s --keyfile key -m %s", user, mons)
	for _, option := range []string{"nodiscard", "discard"} {
		image := "replicapool/" + k.volumeOf(t, k.createPVC(t, "pvc-rbd.yaml")).VolumeAttributes["imageName"]
		device := k.sh(t, rbd+" map "+image)
		k.sh(t, fmt.Sprintf(`mkfs.ext4 -q -Enodiscard,assume_storage_prezeroed=1 %[1]s; mount -o %[2]s %[1]s /mnt; cd /mnt; mkdir large small synced
head -c 256M /dev/urandom >large/file; head -c 80M /dev/urandom | split -a 4 -b 16K - small/; head -c 50M /dev/urandom | split -b 256K - synced/
sync -f .`, device, option))

		for _, deletion := range [][2]string{
			{"one-file-of-256-MiB", "rm -r large"},
			{"5120-files-of-16-KiB", "rm -r small"},
			{"200-files-each-with-fsync", "for file in synced/*; do rm $file; sync synced; done"},
		} {
			begun := time.Now()
			k.sh(t, "cd /mnt; "+deletion[1]+"; sync -f .")
			measured(t, "discard/"+option+"/"+deletion[0], time.Since(begun))
		}

		var usage struct {
			Images [1]struct {
				Used int64 `json:"used_size"`
			}
		}
		testlab.Until(t, time.Minute, "only discard returns the space", func(context.Context) error {
			noError(t, json.Unmarshal([]byte(k.sh(t, rbd+" du --exact --format json "+image)), &usage))
			freed := usage.Images[0].Used < 150<<20
			return unless(freed == (option == "discard"), "with %s, the image uses %+v bytes", option, usage.Images[0])
		})
		measured(t, "discard/"+option+"/MiB-left", usage.Images[0].Used>>20)
		k.sh(t, "umount /mnt; "+rbd+" unmap "+device)
	}
}

// testCephFS shares a volume between the kernel and a pod, across the loss of the MDS.
func (k kernelClient) testCephFS(t *testing.T) {
	pvc := k.createPVC(t, "pvc-cephfs.yaml")
	k.runOnVolume(t, pvc, "node2", "sh", "-ec", writeData)
	user, mons, options := k.login(t, "rook-csi-cephfs-node")
	// The command of ceph-csi's kernel mounter.
	mount := fmt.Sprintf("mount -t ceph %s:%s /mnt -o name=%s,secretfile=key,mds_namespace=myfs,_netdev,%s",
		mons, k.volumeOf(t, pvc).VolumeAttributes["subvolumePath"], user, options)
	k.sh(t, mount+"; cd /mnt; "+checkData)
	if size := k.sh(t, "df -BM --output=size /mnt | tail -1"); size != "1024M" {
		t.Errorf("the volume has %s, want its quota of 1024M", size)
	}
	k.replaceMDS(t, func(selector string) { k.signal(t, selector, "ceph-mds", syscall.SIGKILL) })
	written := k.sh(t, "cd /mnt; "+writeData+"; cat sum")
	if read := k.runOnVolume(t, pvc, "node3", "sh", "-ec", "sha256sum <data"); read != written {
		t.Errorf("the kernel wrote %s, and the pod read %s", written, read)
	}
	k.sh(t, "umount /mnt")
}

// startRealm starts a KDC and the client's rpc.gssd. The server's image also has the user www-data, but not alice.
const startRealm = `tar -C / -xf kerberos.tar; mkdir -p /etc/krb5kdc /var/lib/krb5kdc /run/rpc_pipefs
printf '[libdefaults]\ndefault_realm = EXAMPLE.COM\n[realms]\nEXAMPLE.COM = {\nkdc = 127.0.0.1\n}\n' >/etc/krb5.conf
printf '[General]\nDomain = example.com\n' >/etc/idmapd.conf
hostname client.example.com; echo 127.0.0.2 client.example.com >>/etc/hosts; useradd alice
kdb5_util create -s -P "$(openssl rand -hex 16)"; krb5kdc
for user in www-data alice host/client.example.com; do kadmin.local addprinc -randkey $user; done
kadmin.local ktadd -k /tmp/users.keytab www-data alice; chmod 644 /tmp/users.keytab
modprobe -a nfsv4 rpcsec_gss_krb5; mount -t rpc_pipefs none /run/rpc_pipefs; rpc.gssd -p /run/rpc_pipefs`

// testKerberos follows "Kerberos" in docs/guides/nfs.md, with MIT's KDC in the guest.
func (k kernelClient) testKerberos(t *testing.T, tools string) {
	page, err := os.ReadFile(filepath.Join(repository, "docs", "guides", "nfs.md"))
	noError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Kerberos\n")
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)\n```").FindAllStringSubmatch(section, 3)
	kadmin, createSecret, _ := strings.Cut(blocks[0][1], "kubectl ")
	manifests, mount := blocks[1][1], blocks[2][1]

	archive, err := os.ReadFile(tools)
	noError(t, err)
	noError(t, k.g.Put(t.Context(), "/root/kerberos.tar", 0o600, bytes.NewReader(archive)))
	k.sh(t, startRealm+"\n"+strings.ReplaceAll(kadmin, "kadmin", "kadmin.local"))
	var keytab bytes.Buffer
	noError(t, k.g.Get(t.Context(), "/root/krb5.keytab", &keytab))
	file := filepath.Join(t.TempDir(), "krb5.keytab")
	noError(t, os.WriteFile(file, keytab.Bytes(), 0o600))
	k.lab.MustKubectl(t, strings.Fields(strings.Replace(createSecret, "krb5.keytab", file, 1))...)
	k.newCephObject(t, "CephFilesystemSubVolumeGroup", "shared", "filesystemName: myfs").ready()
	k.lab.Apply(t, manifests)
	n, myfs := testNFS{testFS{k.cluster, ceph.Namespace, "secure-nfs"}}, testFS{k.cluster, ceph.Namespace, "myfs"}
	n.kubectl(t, "wait", "cephnfs/"+n.name, "--for=condition=Ready", "--timeout="+stepTimeout.String())
	k.sh(t, "echo "+n.address(t, "a")+" nfs.example.com >>/etc/hosts")
	withFlavor := func(flavor string) string { return strings.Replace(mount, "krb5p", flavor, 1) }

	// A host without a key.
	k.refused(t, withFlavor("sys"), "not permitted")
	k.refused(t, mount, "Protocol not supported")

	k.sh(t, "kadmin.local ktadd host/client.example.com")
	k.refused(t, withFlavor("krb5i"), "not permitted")
	// Users create their own directories, because Ganesha 9.14 reads beyond the owner's name in a chown.
	k.sh(t, mount+"; install -d -m 1777 /mnt /mnt/public")
	as := func(user, script string) string {
		return fmt.Sprintf("setpriv --reuid %[1]s --regid %[1]s --clear-groups bash -eo pipefail -c '%s'", user, script)
	}
	k.refused(t, as("www-data", "ls /mnt/public"), "Permission denied|Stale file handle") // without a ticket
	const kinit = "kinit.mit -kt /tmp/users.keytab $(whoami); "
	written := k.sh(t, as("www-data", kinit+"mkdir -m 700 /mnt/private; cd /mnt/private; "+writeData+"; cat sum"))
	k.sh(t, as("alice", kinit+"touch /mnt/public/anonymous"))
	k.refused(t, as("alice", "ls /mnt/private"), "Permission denied")
	if owner := k.sh(t, "stat -c %U /mnt/private/data"); owner != "www-data" {
		t.Errorf("the client shows the owner %s", owner)
	}
	myfs.libcephfs(t, `import hashlib, pwd; fs.chdir('/volumes/shared'); `+
		`assert hashlib.sha256(fs.read(fs.open('private/data', 'r'), 0, 8 << 20)).hexdigest() == '`+written[:64]+`'; `+
		`assert fs.stat('private/data').st_uid == pwd.getpwnam('www-data').pw_uid; assert fs.stat('public/anonymous').st_uid >= 65534`)
	if log := n.kubectl(t, "logs", "deploy/rook-ceph-nfs-"+n.name+"-a"); strings.Contains(log, "managed groups") || strings.Contains(log, "www-data@") {
		t.Errorf("the server logs every request:\n%s", log[max(0, len(log)-2000):])
	}

	// A new server has none of the security contexts, and the file stays open.
	copyLater := as("www-data", "exec 3>/mnt/private/copy; read </tmp/go; cat /mnt/private/data >&3; exec 3>&-; echo >/tmp/done")
	k.sh(t, "mkfifo -m 666 /tmp/go /tmp/done; "+copyLater+" &>/tmp/copy.log & until test -e /mnt/private/copy; do sleep 0.1; done")
	begun := time.Now()
	n.kubectl(t, "delete", "pods", "-l", "ceph_nfs="+n.name)
	k.sh(t, "exec 4<>/tmp/done; echo >/tmp/go; read -t 170 -u 4 || { cat /tmp/copy.log; exit 1; }")
	measured(t, "nfs/kerberos-restart-to-write", time.Since(begun))
	if read := k.sh(t, "umount /mnt; "+mount+"; sha256sum </mnt/private/copy; umount /mnt"); read != written {
		t.Errorf("wrote %s across a restart, and read %s", written, read)
	}

	n.kubectl(t, "patch", "cephnfs", n.name, "--type=json", "-p", `[{"op":"add","path":"/spec/exports/0/squash","value":"root"},
		{"op":"add","path":"/spec/exports/0/sectype","value":["krb5","krb5i"]}]`)
	testlab.Until(t, time.Minute, "the server accepts krb5i", func(ctx context.Context) error {
		_, err := k.g.Output(ctx, "sh", "-ec", withFlavor("krb5i")+"; umount /mnt")
		return err
	})
	for _, flavor := range []string{"krb5", "krb5i"} {
		k.sh(t, withFlavor(flavor))
		k.refused(t, "cat /mnt/private/sum", "Permission denied") // as root
		k.sh(t, as("www-data", "cd /mnt/private; "+checkData)+"; umount /mnt")
	}

	n.kubectl(t, "delete", "cephnfs/"+n.name, "secret/secure-nfs-keytab", "configmap/secure-nfs-krb5", "--timeout="+stepTimeout.String())
	// The MDS keeps the session of a stopped server for five minutes, and a failover would wait for it.
	n.toolbox(t, "ceph", "tell", "mds.myfs:0", "client", "evict", "client_metadata.hostname=rook-ceph-"+n.name)
	myfs.libcephfs(t, `fs.chdir('/volumes/shared'); `+
		`[fs.unlink(f) for f in ('private/data', 'private/sum', 'private/copy', 'public/anonymous')]; fs.rmdir('private'); fs.rmdir('public')`)
}
