package guest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/lab/guest/agent"
)

// downLimit bounds how long the processes of a guest may take to end.
const downLimit = 20 * time.Second

// Guest is a running guest. Its methods may be used from several goroutines,
// and several programs may have the same guest open.
type Guest struct {
	dir string
	// rec is the record as of opening the guest. Mutable state (disks) is read from the file under
	// the lock.
	rec    *record
	client *agent.Client
}

func newGuest(dir string, rec *record) *Guest {
	g := &Guest{dir: dir, rec: rec}
	g.client = agent.NewClient(func(ctx context.Context) (net.Conn, error) {
		return g.Dial(ctx, "tcp", netip.AddrPortFrom(rec.Address.Addr(), agent.Port).String())
	}, rec.Token)
	return g
}

// Open returns the running guest with this name. ErrNotUp when there is none;
// another error when it crashed or is still booting.
func Open(name string) (*Guest, error) {
	dir, err := directory(name)
	if err != nil {
		return nil, err
	}
	rec, err := load(dir)
	if err != nil {
		return nil, err
	}
	alive, err := rec.Process.alive()
	switch {
	case err != nil:
		return nil, fmt.Errorf("looking for the guest %s: %w", name, err)
	case rec.Off:
		return nil, fmt.Errorf("the guest %s is powered off", name)
	case !alive:
		return nil, fmt.Errorf("the guest %s has crashed or was killed: remove it with castellan-lab guest down --name %s", name, name)
	case !rec.Ready:
		return nil, fmt.Errorf("the guest %s is still booting", name)
	}
	return newGuest(dir, rec), nil
}

// Name returns the guest's name.
func (g *Guest) Name() string { return g.rec.Name }

// Address returns the guest's IP address and prefix length.
func (g *Guest) Address() netip.Prefix { return g.rec.Address }

// Gateway returns the host's (or lab's) address on the guest's network.
func (g *Guest) Gateway() netip.Addr { return g.rec.Gateway }

// ConsolePath returns the path of the guest's console log.
func (g *Guest) ConsolePath() string { return filepath.Join(g.dir, consoleFile) }

// Pid returns the host PID of the guest's kernel.
func (g *Guest) Pid() int { return g.rec.Process.Pid }

// Result holds the output and exit status of a command run in the guest.
type Result struct {
	Stdout, Stderr string
	// ExitCode is 128 plus the signal's number when a signal ended it.
	ExitCode int
	// Signal is that signal's name, empty otherwise.
	Signal string
}

// Exec runs a program in the guest, without a shell, and captures its output. It returns an error
// if the program cannot start or the connection is lost, but not for a non-zero exit code.
// Cancelling ctx kills the program.
func (g *Guest) Exec(ctx context.Context, argv ...string) (Result, error) {
	return g.ExecInput(ctx, nil, argv...)
}

// Output is like Exec, but returns only the standard output, and an error for a non-zero exit code.
func (g *Guest) Output(ctx context.Context, argv ...string) (string, error) {
	res, err := g.Exec(ctx, argv...)
	if err == nil && res.ExitCode != 0 {
		err = fmt.Errorf("%s: exit code %d: %s", strings.Join(argv, " "), res.ExitCode, strings.TrimSpace(res.Stderr))
	}
	return res.Stdout, err
}

// ExecInput is Exec with a standard input.
func (g *Guest) ExecInput(ctx context.Context, stdin io.Reader, argv ...string) (Result, error) {
	var out, errOut bytes.Buffer
	exit, err := g.Run(ctx, agent.Command{Argv: argv, Stdin: stdin, Stdout: &out, Stderr: &errOut})
	if err != nil {
		return Result{}, err
	}
	return Result{Stdout: out.String(), Stderr: errOut.String(), ExitCode: exit.Code, Signal: exit.Signal}, nil
}

// Run runs a program in the guest with the streams of cmd.
func (g *Guest) Run(ctx context.Context, cmd agent.Command) (agent.Exit, error) {
	return g.client.Run(ctx, cmd)
}

// Put atomically writes a file in the guest.
func (g *Guest) Put(ctx context.Context, path string, perm fs.FileMode, r io.Reader) error {
	return g.client.Put(ctx, path, perm, r)
}

// Get copies a file out of the guest.
func (g *Guest) Get(ctx context.Context, path string, w io.Writer) error {
	return g.client.Get(ctx, path, w)
}

// Info returns the guest's system information.
func (g *Guest) Info(ctx context.Context) (agent.Info, error) { return g.client.Info(ctx) }

// Dial connects to an address on the guest's network, such as a mon in the
// guest; nothing else of this machine can reach it.
func (g *Guest) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return dialIn(ctx, g.rec.Process.Pid, network, address)
}

// StartBeside starts a host program in the guest's network namespace, where it can reach the guest
// at Address but nothing outside.
func (g *Guest) StartBeside(cmd *exec.Cmd) error {
	return inNetNS(netNSOf(g.rec.Process.Pid), cmd.Start)
}

// Close takes the guest down; it is Down for this guest.
func (g *Guest) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), lockWait+downLimit)
	defer cancel()
	return Down(ctx, g.rec.Name)
}

// Down stops a guest in any state and deletes its files, including disks. A missing guest is not
// an error.
func Down(ctx context.Context, name string) error {
	dir, err := directory(name)
	if err != nil {
		return err
	}
	unlock, err := lock(dir, lockWait)
	if errors.Is(err, fs.ErrNotExist) {
		// Its directory may have been removed by hand under a running guest.
		return clean(ctx, dir)
	}
	if err != nil {
		return err
	}
	defer unlock()
	return clean(ctx, dir)
}

// clean ends the processes of the guest in dir and removes the directory.
func clean(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, downLimit)
	defer cancel()
	pids, err := marked(dir)
	if err != nil {
		return err
	}
	if err := killAll(ctx, pids); err != nil {
		return fmt.Errorf("ending the guest %s: %w", filepath.Base(dir), err)
	}
	if err := leaveLab(dir); err != nil {
		return fmt.Errorf("taking the guest %s off the lab's network: %w", filepath.Base(dir), err)
	}
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("removing the guest %s: %w", filepath.Base(dir), err)
	}
	// Remove the parent directory with the last guest. This fails harmlessly if others remain.
	_ = os.Remove(filepath.Dir(dir))
	return nil
}

// Status describes a guest as observed from the host.
type Status struct {
	Name string
	// State is "up", "booting", "off" or "crashed".
	State   string
	Pid     int
	Created time.Time
	// Memory is the guest's limit and Resident its host memory usage, in bytes.
	Memory, Resident int64
	Lab              string
	Address          netip.Addr
	Disks            int
}

// List describes all guests of this machine.
func List() ([]Status, error) {
	all, err := names()
	if err != nil {
		return nil, err
	}
	var out []Status
	for _, n := range all {
		s, err := statusOf(n)
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

func statusOf(name string) (Status, error) {
	dir, err := directory(name)
	if err != nil {
		return Status{}, err
	}
	rec, err := load(dir)
	if errors.Is(err, ErrNotUp) {
		return Status{Name: name, State: "crashed"}, nil
	}
	if err != nil {
		return Status{}, err
	}
	alive, err := rec.Process.alive()
	if err != nil {
		return Status{}, err
	}
	s := Status{
		Name: name, State: "crashed", Created: rec.Created, Memory: rec.Memory, Lab: rec.Lab, Address: rec.Address.Addr(),
	}
	for _, d := range rec.Disks {
		if d.Slot != 0 {
			s.Disks++
		}
	}
	if rec.Off {
		s.State = "off"
	}
	if alive {
		s.State, s.Pid, s.Resident = "booting", rec.Process.Pid, resident(rec.Process.Pid)
		if rec.Ready {
			s.State = "up"
		}
	}
	return s, nil
}

// resident is the memory of a process in bytes; 0 when it has just ended.
func resident(pid int) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	fields := bytes.Fields(b)
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(string(fields[1]), 10, 64)
	return pages * int64(os.Getpagesize())
}
