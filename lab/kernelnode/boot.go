package kernelnode

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node"
	"github.com/castellan-storage/castellan/lab/poll"
)

// readyTimeout limits the wait for containerd, and for the node to be Ready.
const readyTimeout = 3 * time.Minute

// maskRules disables the udev rules that the host to be imitated lacks. No Kubernetes host has Ceph's, which
// gives volumes to the ceph user and so would hide permission faults.
func maskRules(ctx context.Context, g *guest.Guest, b Boot) error {
	mask := func(name string) []string { return []string{"ln", "-s", "/dev/null", "/etc/udev/rules.d/" + name} }
	commands := [][]string{mask("95-ceph-osd-lvm.rules")}
	if b.WithoutLVM {
		commands = append(commands, mask("69-lvm.rules"))
	}
	return runAll(ctx, g, append(commands, []string{"udevadm", "control", "--reload"})...)
}

// multipathConf replaces the default blacklist, which has all disks of the guest's driver, by one with
// exceptions (%s) for certain disks.
const multipathConf = `defaults {
	find_multipaths greedy
	user_friendly_names yes
	uid_attrs "ubd:ID_SERIAL"
	path_checker directio
}
blacklist {
	wwid ".*"
}
blacklist_exceptions {
	devnode "^ubd"
	property "ID_SERIAL"
	wwid "%s"
}
`

// startMultipath installs multipath-tools and starts multipathd for the given disks, if there are any.
func startMultipath(ctx context.Context, g *guest.Guest, serials []string) error {
	if len(serials) == 0 {
		return nil
	}
	paths, err := build.Ensure(ctx, build.PartsMultipath()...)
	if err != nil {
		return err
	}
	archive, err := os.ReadFile(paths.Multipath)
	if err != nil {
		return err
	}
	conf := fmt.Appendf(nil, multipathConf, strings.Join(serials, "|"))
	if err := errors.Join(put(ctx, g, "/run/multipath.tar", archive), put(ctx, g, "/etc/multipath.conf", conf)); err != nil {
		return err
	}
	return runAll(ctx, g,
		[]string{"tar", "-C", "/", "-xf", "/run/multipath.tar"},
		[]string{"modprobe", "--all", "dm-multipath", "dm-service-time"},
		[]string{"udevadm", "control", "--reload"},
		daemon([]string{"multipathd", "-d"}))
}

// startNode turns a freshly booted guest into the node.
func startNode(ctx context.Context, lab, name string, g *guest.Guest) error {
	l, err := state.Running(lab)
	if err != nil {
		return err
	}
	dir, err := l.Dir()
	if err != nil {
		return err
	}
	spec, err := cluster.NodeCredentials(l, name, g.Address())
	if err != nil {
		return err
	}
	id := sha256.Sum256([]byte(l.ID + name))
	spec.MachineID, spec.Pause = hex.EncodeToString(id[:16]), build.ImagePause
	spec.PodCIDR = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244, spec.Addr.Addr().As4()[3], 0}), 24)
	if err := connect(ctx, l, dir, g, spec.PodCIDR); err != nil {
		return err
	}
	if err := mount(ctx, g); err != nil {
		return err
	}
	files, containerd, kubelet := node.ForGuest(spec)
	for file, data := range files {
		if err := put(ctx, g, file, data); err != nil {
			return err
		}
	}
	if err := runAll(ctx, g, []string{"hostname", name}, daemon(containerd)); err != nil {
		return err
	}
	if err := await(ctx, "containerd", func() error { return runAll(ctx, g, []string{"test", "-S", socket}) }); err != nil {
		return err
	}
	if err := runAll(ctx, g, daemon(append(kubelet, "--register-with-taints="+Taint+"=:NoSchedule"))); err != nil {
		return err
	}
	return awaitReady(ctx, dir, name, g)
}

// connect routes the traffic between the node and the ordinary nodes through the first of them, in both
// directions, so that its kube-proxy also sees the replies and need not masquerade. Ceph thus sees the node
// under its own address. An ordinary node that is restarted loses its routes until the guest's next boot.
func connect(ctx context.Context, l state.Lab, dir string, g *guest.Guest, pods netip.Prefix) error {
	status, err := control.NewClient(dir).Status(ctx)
	if err != nil {
		return err
	}
	relay := status.Nodes[0]
	if relay.Pid == 0 {
		return fmt.Errorf("%s is stopped, and the kernel node reaches Services through it: start it first", relay.Name)
	}
	own, via := g.Address().Addr(), netip.MustParseAddr(relay.Addr)
	errs := []error{
		network.AddRouteIn(relay.Pid, network.Route{To: pods, Via: own}),
		network.KeepSourceIn(relay.Pid, own),
		network.AddRouteIn(l.Pid, network.Route{To: pods, Via: via}),
	}
	commands := [][]string{{"ip", "route", "replace", "default", "via", relay.Addr}}
	for _, n := range status.Nodes[1:] {
		commands = append(commands, []string{"ip", "route", "replace", n.Addr, "via", relay.Addr})
		if n.Pid == 0 {
			continue
		}
		for _, to := range []netip.Prefix{pods, netip.PrefixFrom(own, own.BitLen())} {
			errs = append(errs, network.AddRouteIn(n.Pid, network.Route{To: to, Via: via}))
		}
	}
	// The CNI plugin turns on forwarding.
	return errors.Join(append(errs, runAll(ctx, g, commands...))...)
}

// mount mounts the lab's programs and the state disk.
func mount(ctx context.Context, g *guest.Guest) error {
	paths, err := build.Lookup("bin")
	if err != nil {
		return err
	}
	// The kubelet exits if it finds no clock speed.
	cpus, err := g.Output(ctx, "cat", "/proc/cpuinfo")
	if err != nil {
		return err
	}
	if err := put(ctx, g, "/run/cpuinfo", []byte(cpus+"cpu MHz : 2000.0\n")); err != nil {
		return err
	}

	// Before Linux 6.9, hostfs takes only a bare path, which only the old system call passes on.
	fromHost := func(dir, target string) []string {
		return []string{"env", "LIBMOUNT_FORCE_MOUNT2=always", "mount", "--mkdir", "-t", "hostfs", "-o", "ro," + dir, "none", target}
	}
	commands := [][]string{
		{"mount", "--bind", "/run/cpuinfo", "/proc/cpuinfo"},
		fromHost(paths.Bin, binDir),
		fromHost(paths.CNI, "/opt/cni/bin"),
		{"mount", "--mkdir", guest.Disk{Serial: stateDisk.Serial}.ByID(), "/state"},
	}
	for _, d := range node.PersistentDirs() {
		commands = append(commands, []string{"mkdir", "-p", "/state/" + d}, []string{"mount", "--mkdir", "--bind", "/state/" + d, "/var/" + d})
	}
	return runAll(ctx, g, append(commands, []string{"mount", "--make-rshared", "/"})...)
}

// daemon returns the command that starts one of the lab's programs in the background, with a log in /var/log.
func daemon(args []string) []string {
	const script = `PATH=` + binDir + `:$PATH GOGC=400 setsid --fork "$0" "$@" </dev/null >>"/var/log/$0.log" 2>&1`
	return append([]string{"sh", "-c", script}, args...)
}

// awaitReady waits until the node has reported Ready since this boot.
func awaitReady(ctx context.Context, dir, name string, g *guest.Guest) error {
	bootID, err := g.Output(ctx, "cat", "/proc/sys/kernel/random/boot_id")
	if err != nil {
		return err
	}
	config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig(dir))
	if err != nil {
		return err
	}
	api, err := corev1client.NewForConfig(config)
	if err != nil {
		return err
	}
	err = await(ctx, "the node "+name+" to be Ready", func() error {
		n, err := api.Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		ready := func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}
		if n.Status.NodeInfo.BootID != strings.TrimSpace(bootID) || !slices.ContainsFunc(n.Status.Conditions, ready) {
			return errors.New("it is not")
		}
		return nil
	})
	if err != nil {
		log, _ := g.Output(ctx, "tail", "-n", "5", "/var/log/kubelet.log")
		return fmt.Errorf("%w; the kubelet's log ends with:\n%s", err, log)
	}
	return nil
}

func put(ctx context.Context, g *guest.Guest, name string, data []byte) error {
	if err := runAll(ctx, g, []string{"mkdir", "-p", path.Dir(name)}); err != nil {
		return err
	}
	return g.Put(ctx, name, 0o644, bytes.NewReader(data))
}

func runAll(ctx context.Context, g *guest.Guest, commands ...[]string) error {
	for _, argv := range commands {
		if _, err := g.Output(ctx, argv...); err != nil {
			return err
		}
	}
	return nil
}

// await waits for at most readyTimeout until try succeeds.
func await(ctx context.Context, what string, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return poll.Until(ctx, 500*time.Millisecond, what, try)
}
