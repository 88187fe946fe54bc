package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/cluster/pki"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node"
	"github.com/castellan-storage/castellan/lab/node/proc"
)

// labNode is a node of a running lab.
type labNode struct {
	plan    network.Node
	kubelet pki.Pair

	op sync.Mutex // one change at a time

	// Guarded by supervisor.mu.
	child       *proc.Child
	hostPid     int
	partitioned bool
	exited      []string
	reinstalls  int
	disks       []*plugged
	started     chan error // receives the result of startup
}

// plugged is a disk attached to a node.
type plugged struct {
	disk.Disk
	loop  *disk.Loop
	image string
}

// provision creates a new node's containerd root and disks.
func (s *supervisor) provision(n *labNode) error {
	dir := nodeDir(s.dir, n.plan.Name)
	root := node.ContainerdRoot(dir)
	if err := os.MkdirAll(filepath.Dir(root), 0o755); err != nil {
		return fmt.Errorf("creating the directory of %s: %w", n.plan.Name, err)
	}
	if err := image.SeedRoot(s.Options.Paths.Golden, root); err != nil {
		return fmt.Errorf("cloning images for %s: %w", n.plan.Name, err)
	}
	for slot := 1; slot <= s.Options.Disks; slot++ {
		if _, err := s.plugIn(n, s.Options.DiskSize, slot); err != nil {
			return err
		}
	}
	return nil
}

// startNode boots a stopped node with the state in its directory.
func (s *supervisor) startNode(n *labNode) error {
	var all []network.Node
	s.mu.Lock()
	for _, o := range s.nodes {
		all = append(all, o.plan)
	}
	id := sha256.Sum256([]byte(s.Lab.ID + n.plan.Name + strings.Repeat("+", n.reinstalls)))
	s.mu.Unlock()
	spec := node.Spec{
		Name: s.registered(n.plan).Name, MachineID: hex.EncodeToString(id[:16]), Dir: nodeDir(s.dir, n.plan.Name),
		Addr: n.plan.Addr, PodCIDR: n.plan.PodCIDR, Routes: network.NodeRoutes(n.plan, all), Server: nodeServerURL(s.Port),
		Bin: s.Options.Paths.Bin, CNI: s.Options.Paths.CNI, Pause: s.Options.Paths.Pause,
		CA: s.ids.ca.Cert, Kubelet: n.kubelet, Proxy: s.ids.proxy,
		Disks: s.disksOf(n), Cgroups: s.hierarchies, DualStack: s.Options.DualStack, Hardened: s.Options.Hardened,
	}
	child, reports, err := node.Start(s.group, spec, s.cgroup(n.plan.Name), func(pid int) error { return network.Plug(n.plan, pid) })
	if err != nil {
		return err
	}
	host, err := hostPid(child.Pid)
	if err != nil {
		return errors.Join(err, child.Kill(syscall.SIGKILL))
	}
	started := make(chan error, 1)
	s.mu.Lock()
	n.child, n.hostPid, n.partitioned, n.exited, n.started = child, host, false, nil, started
	s.mu.Unlock()
	go s.listen(n, child, reports, started)
	return s.setRoutes()
}

// listen handles a node's reports until the node exits.
func (s *supervisor) listen(n *labNode, child *proc.Child, reports <-chan node.Report, started chan<- error) {
	for r := range reports {
		switch {
		case r.Started:
			started <- nil
		case r.Error != "":
			s.fail(fmt.Errorf("starting %s: %s", n.plan.Name, r.Error))
			started <- errors.New(r.Error)
		case r.Exited != "":
			log.Printf("%s: %s", n.plan.Name, r.Exited)
			s.fail(fmt.Errorf("starting %s: %s", n.plan.Name, r.Exited))
			s.mu.Lock()
			if n.child == child {
				n.exited = append(n.exited, r.Exited)
			}
			s.mu.Unlock()
		}
	}
	<-child.Done()
	log.Print(child.Exit())
	s.fail(fmt.Errorf("starting %s: init exited: %s", n.plan.Name, lastLines(filepath.Join(nodeDir(s.dir, n.plan.Name), "init.log"))))
	select {
	case started <- errors.New("init exited"):
	default:
	}
}

func (n *labNode) waitStarted(ctx context.Context) error {
	select {
	case err := <-n.started:
		if err != nil {
			return fmt.Errorf("starting %s: %w", n.plan.Name, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("starting %s: %w", n.plan.Name, ctx.Err())
	}
}

// setRoutes installs routes to the running nodes in the lab's network namespace.
func (s *supervisor) setRoutes() error {
	var running, all []network.Node
	s.mu.Lock()
	for _, n := range s.nodes {
		all = append(all, n.plan)
		if n.running() {
			running = append(running, n.plan)
		}
	}
	s.mu.Unlock()
	return network.SetControlRoutes(running, all)
}

// running reports whether the node is running. The caller holds supervisor.mu.
func (n *labNode) running() bool { return n.child != nil && n.child.Alive() }

func (n *labNode) state() string {
	switch {
	case !n.running():
		return control.Stopped
	case n.partitioned:
		return control.Partitioned
	default:
		return control.Running
	}
}

// nodeVerb implements control.Client.Node.
func (s *supervisor) nodeVerb(ctx context.Context, name, verb string) error {
	n, err := s.find(name)
	if err != nil {
		return err
	}
	n.op.Lock()
	defer n.op.Unlock()
	s.mu.Lock()
	now := n.state()
	s.mu.Unlock()
	refuse := func(why string) error { return fmt.Errorf("%s is %s: %s", name, now, why) }
	switch verb {
	case control.Stop:
		if now == control.Stopped {
			return refuse("nothing to stop")
		}
		return s.stopNode(ctx, n)
	case control.Start:
		if now != control.Stopped {
			return refuse("nothing to start")
		}
		if err := s.startNode(n); err != nil {
			return err
		}
		return n.waitStarted(ctx)
	case control.Partition:
		if now != control.Running {
			return refuse("only a running node can be partitioned")
		}
		return s.setPartitioned(n, true, network.Partition)
	case control.Heal:
		if now != control.Partitioned {
			return refuse("nothing to heal")
		}
		return s.setPartitioned(n, false, network.Heal)
	case control.Readdress:
		if now != control.Stopped {
			return refuse("only a stopped node can get another address")
		}
		return s.readdress(n)
	case control.Reinstall:
		if now != control.Stopped {
			return refuse("only a stopped node can be reinstalled")
		}
		return s.reinstall(n)
	default:
		return fmt.Errorf("unknown node action %q", verb)
	}
}

// reinstall gives a stopped node a new machine ID and erases its state. It keeps its disks and its images.
func (s *supervisor) reinstall(n *labNode) error {
	s.mu.Lock()
	n.reinstalls++
	s.mu.Unlock()

	dir := nodeDir(s.dir, n.plan.Name)
	return errors.Join(os.RemoveAll(filepath.Join(dir, "var/lib/kubelet")), os.RemoveAll(filepath.Join(dir, "var/lib/rook")))
}

// readdress changes a stopped node's address and certificate, and the other nodes' routes.
func (s *supervisor) readdress(n *labNode) (err error) {
	if len(s.nodes) > network.MaxNodes/2 {
		return errors.New("the lab has too many nodes for a second address each")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.plan.Addr = n.plan.Readdressed().Addr
	n.kubelet, err = s.ids.node(s.registered(n.plan))
	for _, other := range s.nodes {
		if other.running() {
			err = errors.Join(err, network.Reroute(n.plan, other.hostPid, s.Options.DualStack))
		}
	}
	return err
}

func (s *supervisor) setPartitioned(n *labNode, on bool, do func(network.Node) error) error {
	if err := do(n.plan); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.partitioned = on
	return nil
}

// stopNode simulates a power failure by killing all of a node's processes.
func (s *supervisor) stopNode(ctx context.Context, n *labNode) error {
	if err := n.child.Kill(syscall.SIGKILL); err != nil {
		return err
	}
	select {
	case <-n.child.Done():
	case <-ctx.Done():
		return fmt.Errorf("stopping %s: %w", n.plan.Name, ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	return errors.Join(network.Unplug(n.plan), s.setRoutes(), s.cgroup(n.plan.Name).Remove(ctx), detachOver(s.disksOf(n)))
}

// detachOver detaches the loop devices that the kubelet created for block volumes, as a reboot
// would.
func detachOver(disks []disk.Disk) error {
	all, err := disk.ListAttached()
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range all {
		if slices.ContainsFunc(disks, func(d disk.Disk) bool { return d.Number == a.Over }) {
			errs = append(errs, disk.Detach(a.Number))
		}
	}
	return errors.Join(errs...)
}

func (s *supervisor) find(name string) (*labNode, error) {
	for _, n := range s.nodes {
		if n.plan.Name == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("no node %s: there are node1 to node%d", name, len(s.nodes))
}

func (s *supervisor) disksOf(n *labNode) []disk.Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []disk.Disk
	for _, d := range n.disks {
		out = append(out, d.Disk)
	}
	return out
}

// rootOf returns the host path of a node's root, or "" if the node is stopped.
func (s *supervisor) rootOf(n *labNode) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !n.running() {
		return ""
	}
	return "/proc/" + strconv.Itoa(n.hostPid) + "/root"
}

// plugIn puts a blank disk into a slot; 0 is the first free one.
func (s *supervisor) plugIn(n *labNode, size int64, slot int) (disk.Disk, error) {
	have := s.disksOf(n)
	if slot == 0 {
		slot = disk.FreeSlot(have)
	}
	for _, d := range have {
		if d.Slot == slot {
			return disk.Disk{}, fmt.Errorf("slot %d of %s holds disk %s", slot, n.plan.Name, d.Serial)
		}
	}
	p := &plugged{Slot: slot, Serial: disk.NewSerial(), Size: size}
	dir := filepath.Join(nodeDir(s.dir, n.plan.Name), "disks")
	p.image = filepath.Join(dir, p.Serial+".img")
	if err := makeSparse(p.image, size); err != nil {
		return disk.Disk{}, err
	}
	loop, err := disk.Attach(p.image)
	if err != nil {
		return disk.Disk{}, errors.Join(err, os.Remove(p.image))
	}
	p.loop, p.Number = loop, loop.Number
	if root := s.rootOf(n); root != "" {
		if err := disk.Expose(root, p.Disk); err != nil {
			return disk.Disk{}, errors.Join(err, disk.Hide(root, p.Disk), loop.Close(), os.Remove(p.image))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.disks = append(n.disks, p)
	slices.SortFunc(n.disks, func(a, b *plugged) int { return a.Slot - b.Slot })
	return p.Disk, nil
}

func makeSparse(path string, size int64) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("creating a disk: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("creating a disk: %w", err)
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return fmt.Errorf("creating a disk: %w", errors.Join(err, os.Remove(path)))
	}
	return nil
}

// pullOut removes a disk from a node. I/O fails for processes that have it open.
func (s *supervisor) pullOut(n *labNode, what string) (disk.Disk, error) {
	d, ok := disk.Find(s.disksOf(n), what)
	if !ok {
		return disk.Disk{}, fmt.Errorf("%s has no disk %s: castellan-lab disk list lists its disks", n.plan.Name, what)
	}
	var p *plugged
	s.mu.Lock()
	n.disks = slices.DeleteFunc(n.disks, func(q *plugged) bool {
		if q.Serial == d.Serial {
			p = q
		}
		return q.Serial == d.Serial
	})
	s.mu.Unlock()
	var errs []error
	if root := s.rootOf(n); root != "" {
		errs = append(errs, disk.Hide(root, d))
	}
	errs = append(errs, p.loop.Fail(), p.loop.Close(), os.Remove(p.image))
	return d, errors.Join(errs...)
}

// swap implements control.Client.SwapDisk.
func (s *supervisor) swap(n *labNode, what string, sw control.Swap) (disk.Disk, error) {
	old, ok := disk.Find(s.disksOf(n), what)
	if !ok {
		return disk.Disk{}, fmt.Errorf("%s has no disk %s: castellan-lab disk list lists its disks", n.plan.Name, what)
	}
	slot := sw.Slot
	switch {
	case sw.OtherSlot:
		slot = disk.FreeSlot(s.disksOf(n))
	case slot == 0:
		slot = old.Slot
	}
	for _, d := range s.disksOf(n) {
		if d.Slot == slot && d.Serial != old.Serial {
			return disk.Disk{}, fmt.Errorf("slot %d of %s holds disk %s", slot, n.plan.Name, d.Serial)
		}
	}
	size := sw.Size
	if size == 0 {
		size = old.Size
	}
	if _, err := s.pullOut(n, old.Serial); err != nil {
		return disk.Disk{}, err
	}
	return s.plugIn(n, size, slot)
}

// cleanupTimeout limits the wait for the kernel to release the resources of killed processes.
const cleanupTimeout = 20 * time.Second
