// Package control defines the supervisor's API and its client: HTTP over a Unix socket in the
// lab's directory, used by the CLI and by tests.
package control

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"time"

	"github.com/castellan-storage/castellan/lab/disk"
)

// Socket returns the path of a lab's control socket.
func Socket(dir string) string { return filepath.Join(dir, "control.sock") }

// Node states.
const (
	Running     = "running"
	Stopped     = "stopped"
	Partitioned = "partitioned" // running without network connectivity
)

// Status is the state of a lab's components and nodes.
type Status struct {
	Name       string      `json:"name"`
	Server     string      `json:"server"` // URL of the API server, on the machine and in the lab
	Kubeconfig string      `json:"kubeconfig"`
	Started    time.Time   `json:"started"`
	Components []Component `json:"components"`
	Nodes      []Node      `json:"nodes"`
}

// Component is the state of a control plane process.
type Component struct {
	Name   string `json:"name"`
	Pid    int    `json:"pid"` // in the host's PID namespace
	Exited string `json:"exited,omitempty"`
}

// Node is the state of a lab node.
type Node struct {
	Name   string   `json:"name"`
	State  string   `json:"state"`
	Pid    int      `json:"pid,omitempty"` // of its init, in the host's PID namespace
	Addr   string   `json:"addr"`
	Disks  []Disk   `json:"disks"`
	Exited []string `json:"exited,omitempty"` // processes that exited unexpectedly
}

// Disk is a disk and its detected content.
type Disk struct {
	disk.Disk
	Content disk.Content `json:"content"`
}

// NewDisk is a request to add a disk. Slot 0 selects the first free slot.
type NewDisk struct {
	Size int64 `json:"size"`
	Slot int   `json:"slot"`
}

// Swap is a request to replace a disk with a blank one. OtherSlot selects a different slot. A zero
// Slot or Size keeps the old disk's value.
type Swap struct {
	Size      int64 `json:"size"`
	Slot      int   `json:"slot"`
	OtherSlot bool  `json:"otherSlot"`
}

// Message is a startup progress report from the supervisor to its parent, sent as one line of
// JSON.
type Message struct {
	Step  string `json:"step,omitempty"`
	Error string `json:"error,omitempty"`
	// Serving means that the API server is ready. Nodes may still be starting.
	Serving bool `json:"serving,omitempty"`
	Ready   bool `json:"ready,omitempty"`
}

// Failure is the body of an error response.
type Failure struct {
	Error string `json:"error"`
}

// Client calls one supervisor.
type Client struct {
	socket string
	http   *http.Client
}

// NewClient returns a client of the lab in dir.
func NewClient(dir string) *Client {
	socket := Socket(dir)
	return &Client{socket: socket, http: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", socket)
		},
	}}}
}

func (c *Client) call(ctx context.Context, method, path string, in, out any) error {
	b, err := json.Marshal(in)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://lab"+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("calling the lab supervisor: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("calling the lab supervisor: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		var f Failure
		if json.Unmarshal(body, &f) != nil || f.Error == "" {
			f.Error = resp.Status
		}
		return errors.New(f.Error)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("reading the lab's answer: %w", err)
	}
	return nil
}

// Status returns the state of the lab.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	return s, c.call(ctx, http.MethodGet, "/status", nil, &s)
}

// Actions for Client.Node.
const (
	Stop      = "stop"      // cut its power
	Start     = "start"     // boot it
	Partition = "partition" // cut its network
	Heal      = "heal"      // undo Partition
	Readdress = "readdress" // give a stopped node its other address
	Reinstall = "reinstall" // empty a stopped node's system, but not its disks
)

// Node applies one of these actions to a node.
func (c *Client) Node(ctx context.Context, node, verb string) error {
	return c.call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(node)+"/"+verb, nil, nil)
}

// Reset cuts the power of all nodes, erases etcd and starts an empty Kubernetes cluster. The nodes keep their disks and
// /var/lib/rook. They and the Services get other addresses, and the nodes other names in Kubernetes; the next reset brings
// back the first ones. The caller stops and starts the kernel node.
func (c *Client) Reset(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, "/reset", nil, nil)
}

// AddDisk plugs in a blank disk.
func (c *Client) AddDisk(ctx context.Context, node string, d NewDisk) (disk.Disk, error) {
	var out disk.Disk
	return out, c.call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(node)+"/disks", d, &out)
}

// PullDisk permanently removes a disk, identified as in disk.Find.
func (c *Client) PullDisk(ctx context.Context, node, what string) (disk.Disk, error) {
	var out disk.Disk
	return out, c.call(ctx, http.MethodDelete, "/nodes/"+url.PathEscape(node)+"/disks/"+url.PathEscape(what), nil, &out)
}

// SwapDisk pulls a disk and plugs in a blank one.
func (c *Client) SwapDisk(ctx context.Context, node, what string, s Swap) (disk.Disk, error) {
	var out disk.Disk
	return out, c.call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(node)+"/disks/"+url.PathEscape(what)+"/swap", s, &out)
}

// KillOperator sends SIGKILL to the operator's processes and returns the affected pods as
// namespace/name.
func (c *Client) KillOperator(ctx context.Context) ([]string, error) {
	var out []string
	return out, c.call(ctx, http.MethodPost, "/operator/kill", nil, &out)
}

// Dial connects to a node, pod or Service IP from the lab's network namespace. Only "tcp" is
// supported.
func (c *Client) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" {
		return nil, fmt.Errorf("connecting to %s in the lab: unsupported network %s, only tcp is available", address, network)
	}
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", c.socket)
	if err != nil {
		return nil, fmt.Errorf("calling the lab supervisor: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if _, err := fmt.Fprintf(conn, "CONNECT /dial?address=%s HTTP/1.1\r\nHost: lab\r\n\r\n", url.QueryEscape(address)); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("connecting to %s in the lab: %w", address, err)
	}
	r := bufio.NewReader(conn)
	resp, err := http.ReadResponse(r, &http.Request{Method: http.MethodConnect})
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("connecting to %s in the lab: %w", address, err)
	}
	if resp.StatusCode != http.StatusOK {
		var f Failure
		_ = json.NewDecoder(resp.Body).Decode(&f)
		_ = conn.Close()
		return nil, fmt.Errorf("connecting to %s in the lab: %s", address, f.Error)
	}
	return &bufferedConn{Conn: conn, r: r}, nil
}

// bufferedConn preserves the bytes buffered while reading Dial's HTTP response.
type bufferedConn struct {
	net.Conn
	r *bufio.Reader
}

func (c *bufferedConn) Read(p []byte) (int, error) { return c.r.Read(p) }

// CloseWrite half-closes the connection.
func (c *bufferedConn) CloseWrite() error {
	if cw, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return cw.CloseWrite()
	}
	return nil
}
