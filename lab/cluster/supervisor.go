package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node/cgroup"
	"github.com/castellan-storage/castellan/lab/node/proc"
	"golang.org/x/sys/unix"
)

// Extra file descriptors that the supervisor inherits.
const (
	parentFD = 3 // socket to the command: startup in, control.Messages out, then one byte in
	listenFD = 4 // listening socket on the host's loopback, proxied to the API server
)

// startup is the supervisor's initial configuration.
type startup struct {
	Lab     state.Lab `json:"lab"`
	Options Options   `json:"options"`
	Port    int       `json:"port"`
}

// supervisor owns the processes of a running lab.
type supervisor struct {
	startup
	dir         string
	group       *proc.Group
	hierarchies []cgroup.Hierarchy
	ids         identities
	api         *corev1client.CoreV1Client
	report      func(control.Message)
	fail        context.CancelCauseFunc // ends a bring-up that cannot succeed
	resets      int                     // changes only while all nodes are locked

	mu         sync.Mutex // guards what follows and the fields of nodes
	components []*startedComponent
	nodes      []*labNode
}

type startedComponent struct {
	child   *proc.Child
	hostPid int
}

// Supervise runs as PID 1 of a lab. It returns when ctx is done or startup fails, which terminates
// all of the lab's processes.
func Supervise(ctx context.Context) error {
	if os.Getpid() != 1 {
		return errors.New("supervise is an internal command; use castellan-lab up")
	}
	// Lab mounts must not propagate to the host, but host unmounts must propagate to the lab.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("setting mount propagation: %w", err)
	}
	if err := os.WriteFile("/proc/self/comm", []byte("castellan-lab"), 0o644); err != nil {
		return fmt.Errorf("naming the process: %w", err)
	}
	parent, err := net.FileConn(os.NewFile(parentFD, "parent"))
	if err != nil {
		return fmt.Errorf("connecting to the parent process: %w", err)
	}
	hostListener, err := net.FileListener(os.NewFile(listenFD, "apiserver-listener"))
	if err != nil {
		return fmt.Errorf("opening the API server's listener: %w", err)
	}
	s := &supervisor{}
	messages := json.NewEncoder(parent)
	s.report = func(m control.Message) { _ = messages.Encode(m) }
	lines := json.NewDecoder(parent)
	if err := lines.Decode(&s.startup); err != nil {
		return fmt.Errorf("reading what to do: %w", err)
	}
	if err := s.supervise(ctx, lines, hostListener); err != nil {
		log.Print(err)
		s.abandon()
		s.report(control.Message{Error: err.Error()})
		return err
	}
	return nil
}

// supervise starts and serves the lab. in delivers the parent's acknowledgement of readiness, or
// EOF if the parent died.
func (s *supervisor) supervise(ctx context.Context, in *json.Decoder, hostListener net.Listener) error {
	upCtx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s.fail = fail
	acknowledged := make(chan struct{})
	go func() {
		var ok bool
		if err := in.Decode(&ok); err != nil || !ok {
			fail(errors.New("castellan-lab up exited before the lab was ready"))
			return
		}
		close(acknowledged)
	}()
	if err := s.prepare(); err != nil {
		return err
	}
	stop, err := s.serve()
	if err != nil {
		return err
	}
	defer stop()
	go s.forward(hostListener)
	if err := s.bringUp(upCtx); err != nil {
		if cause := context.Cause(upCtx); cause != nil {
			return cause
		}
		return err
	}
	s.report(control.Message{Ready: true})
	select {
	case <-acknowledged:
	case <-upCtx.Done():
		return context.Cause(upCtx)
	}
	log.Print("ready")
	<-ctx.Done()
	log.Print("shutting down")
	return nil
}

// prepare sets up cgroups, the network, certificates and the API client.
func (s *supervisor) prepare() error {
	var err error
	if s.dir, err = s.Lab.Dir(); err != nil {
		return err
	}
	if s.group, err = proc.NewGroup(); err != nil {
		return err
	}
	if s.hierarchies, err = cgroup.Detect(); err != nil {
		return err
	}
	mine := s.cgroup(controlGroup)
	if err := mine.Make(); err != nil {
		return err
	}
	if err := mine.Add(0); err != nil {
		return err
	}
	if err := network.SetupBridge(); err != nil {
		return err
	}
	if s.ids, err = newIdentities(time.Now()); err != nil {
		return err
	}
	if err := s.ids.write(s.dir, s.Lab.Name, serverURL(s.Port)); err != nil {
		return err
	}
	s.api, err = corev1client.NewForConfig(&rest.Config{
		Host: serverURL(s.Port), Timeout: 10 * time.Second, QPS: -1,
		CAData: s.ids.ca.Cert, CertData: s.ids.admin.Cert, KeyData: s.ids.admin.Key,
	})
	if err != nil {
		return err
	}
	plan, err := network.Plan(s.Options.Nodes)
	if err != nil {
		return err
	}
	for _, p := range plan {
		pair, err := s.ids.node(p)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, &labNode{plan: p, kubelet: pair})
	}
	return nil
}

// controlGroup is the cgroup of the supervisor and the control plane.
const controlGroup = "control"

func (s *supervisor) cgroup(part string) cgroup.Set {
	return cgroup.New(s.hierarchies, s.Lab.Name, part)
}

// startComponent starts a control plane process. If it exits, it is reported rather than
// restarted, so that crashes are noticed.
func (s *supervisor) startComponent(c component) error {
	path := filepath.Join(logDir(s.dir), c.name+".log")
	out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("opening the log of %s: %w", c.name, err)
	}
	defer func() { _ = out.Close() }()
	child, err := s.group.Start(proc.Command{
		Name: c.name, Path: filepath.Join(s.Options.Paths.Bin, c.name), Args: append([]string{c.name}, c.args...),
		// GOGC trades memory for CPU, which is scarcer.
		Env:   []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "GOGC=400", state.EnvID + "=" + s.Lab.ID},
		Files: []*os.File{nil, out, out},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return err
	}
	awaitExit := func() error {
		<-child.Done()
		log.Print(child.Exit())
		return fmt.Errorf("%s: %s", child.Exit(), lastLines(path))
	}
	host, err := hostPid(child.Pid)
	if errors.Is(err, unix.ESRCH) { // it has exited already
		return awaitExit()
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.components = append(s.components, &startedComponent{child: child, hostPid: host})
	s.mu.Unlock()
	go func() { s.fail(awaitExit()) }()
	return nil
}

// abandon cleans up after a failed startup. The parent, if still alive, finishes with Down.
func (s *supervisor) abandon() {
	s.mu.Lock()
	var children []*proc.Child
	for _, n := range s.nodes {
		if n.child != nil {
			children = append(children, n.child)
		}
	}
	for _, c := range s.components {
		children = append(children, c.child)
	}
	s.mu.Unlock()
	for _, c := range children {
		if err := c.Kill(syscall.SIGKILL); err != nil {
			log.Print(err)
		}
	}
	for _, c := range children {
		<-c.Done()
	}
	for _, n := range s.nodes {
		for _, d := range n.disks {
			_ = d.loop.Close()
		}
	}
	if s.hierarchies != nil {
		// A cgroup with a process in it cannot be removed.
		if err := cgroup.LeaveAll(s.hierarchies); err != nil {
			log.Print(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if err := cleanUp(ctx, s.Lab); err != nil {
		log.Print(err)
	}
}

// forward proxies connections from the host listener to the API server.
func (s *supervisor) forward(hostListener net.Listener) {
	for {
		c, err := hostListener.Accept()
		if err != nil {
			log.Printf("the API server proxy stopped: %v", err)
			return
		}
		go func() {
			server, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.Port)))
			if err != nil {
				_ = c.Close()
				return
			}
			join(c, c, server)
		}()
	}
}

// join copies data in both directions until both sides close. The first connection is read through
// from.
func join(a net.Conn, from io.Reader, b net.Conn) {
	var wg sync.WaitGroup
	pipe := func(dst net.Conn, src io.Reader) {
		defer wg.Done()
		_, _ = io.Copy(dst, src)
		if cw, ok := dst.(interface{ CloseWrite() error }); ok {
			_ = cw.CloseWrite()
		}
	}
	wg.Add(2)
	go pipe(b, from)
	go pipe(a, b)
	wg.Wait()
	_ = a.Close()
	_ = b.Close()
}

// hostPid returns a child's PID in the host's namespace, read from its pidfd through the host's
// /proc.
func hostPid(pid int) (int, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return 0, fmt.Errorf("inspecting process %d: %w", pid, err)
	}
	defer func() { _ = unix.Close(fd) }()
	b, err := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(fd))
	if err != nil {
		return 0, fmt.Errorf("inspecting process %d: %w", pid, err)
	}
	for line := range strings.Lines(string(b)) {
		if v, ok := strings.CutPrefix(line, "Pid:"); ok {
			return strconv.Atoi(strings.TrimSpace(v))
		}
	}
	return 0, fmt.Errorf("inspecting process %d: no PID in fdinfo", pid)
}

// lastLines returns the tail of a log, for error messages.
func lastLines(path string) string {
	const tail = 600
	f, err := os.Open(path)
	if err != nil {
		return "no log"
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err == nil && info.Size() > tail {
		if _, err := f.Seek(-tail, io.SeekEnd); err != nil {
			return "no log"
		}
	}
	b, err := io.ReadAll(f)
	if err != nil {
		return "no log"
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return lines[len(lines)-1]
}
