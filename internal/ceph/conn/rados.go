//go:build cgo

package conn

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rados"

	"github.com/castellan-storage/castellan/internal/ceph"
)

type radosHandle struct{ c *rados.Conn }

// librados drops its logins in progress at each mon_client_hunt_interval, and starts new ones.
const (
	// defaultHuntInterval is Ceph's default. A login takes about seven round trips.
	defaultHuntInterval = 3 * time.Second
	// quickHuntInterval connects as soon as starting mons have a quorum. It is tried for quickFor, which outlasts an election.
	quickHuntInterval   = 500 * time.Millisecond
	quickAttemptTimeout = 6 * time.Second
)

// dialRados first tries quick logins, unless the cluster may be far away. Overloaded mons get the rest of the time.
func dialRados(cfg Config, unbounded bool) (handle, error) {
	timeout := cfg.connectTimeout()
	if !cfg.Isolated && timeout > quickAttemptTimeout {
		h, err := connectRados(cfg, unbounded, quickHuntInterval, quickAttemptTimeout)
		if errno, _ := splitErrno(err); errno != syscall.ETIMEDOUT {
			return h, err
		}
		timeout -= quickAttemptTimeout
	}
	return connectRados(cfg, unbounded, defaultHuntInterval, timeout)
}

func connectRados(cfg Config, unbounded bool, hunt, timeout time.Duration) (handle, error) {
	c, err := rados.NewConnWithClusterAndUser("ceph", cfg.User)
	if err != nil {
		return nil, fmt.Errorf("creating a librados handle for %s: %w", cfg.User, err)
	}
	op := cfg.OpTimeout
	if op <= 0 {
		op = DefaultOpTimeout
	}
	if unbounded {
		op = 0
	}
	seconds := func(d float64) string { return strconv.Itoa(int(math.Ceil(d))) }
	opts := [][2]string{
		{"mon_host", cfg.MonHost},
		{"client_mount_timeout", seconds(timeout.Seconds())},
		{"mon_client_hunt_interval", fmt.Sprint(hunt.Seconds())},
		{"rados_mon_op_timeout", seconds(op.Seconds())},
		{"rados_osd_op_timeout", seconds(op.Seconds())},
		// Ignore local configuration and keyrings.
		{"keyring", "/dev/null"},
		{"admin_socket", ""},
		{"log_file", ""},
		{"log_to_file", "false"},
		{"log_to_stderr", "false"},
		{"err_to_stderr", "false"},
		// For mounts, which cannot set these later. The operator is not root, but must see every
		// directory.
		{"client_permissions", "false"},
		{"client_snapdir", ceph.SnapDir},
		{"client_metadata", sessionTag + "=operator"},
		// One messenger thread is enough for sequential commands.
		{"ms_async_op_threads", "1"},
	}
	for k, v := range cfg.Options {
		opts = append(opts, [2]string{k, v})
	}
	for _, o := range opts {
		if err := c.SetConfigOption(o[0], o[1]); err != nil {
			return nil, fmt.Errorf("setting option %s: %w", o[0], err)
		}
	}
	if err := c.SetConfigOption("key", cfg.Key.Reveal()); err != nil {
		return nil, fmt.Errorf("setting the key of %s: %w", cfg.User, err)
	}
	// A handle that does not connect is freed by go-ceph's finalizer.
	if err := c.Connect(); err != nil {
		if errno, _ := splitErrno(err); errno == syscall.EACCES || errno == syscall.EPERM {
			err = fmt.Errorf("%w: %w", ErrKeyRejected, err)
		}
		return nil, fmt.Errorf("connecting to %s as %s: %w", cfg.MonHost, cfg.User, err)
	}
	if err := c.SetConfigOption("client_mount_timeout", seconds(cfg.connectTimeout().Seconds())); err != nil { // for mounts
		c.Shutdown()
		return nil, fmt.Errorf("setting option client_mount_timeout: %w", err)
	}
	return radosHandle{c}, nil
}

func (h radosHandle) fsid() (string, error) { return h.c.GetFSID() }

func (h radosHandle) close() { h.c.Shutdown() }

func (h radosHandle) command(to ceph.Target, wire, in []byte) ([]byte, string, syscall.Errno, error) {
	var (
		out    []byte
		status string
		err    error
	)
	kind, id, _ := strings.Cut(string(to), ".")
	switch {
	case to == ceph.ToMon:
		out, status, err = h.c.MonCommandWithInputBuffer(wire, in)
	case to == ceph.ToMgr:
		out, status, err = h.c.MgrCommandWithInputBuffer([][]byte{wire}, in)
	case kind == "mon":
		out, status, err = h.c.MonCommandTargetWithInputBuffer(id, [][]byte{wire}, in)
	case kind == "osd":
		n, perr := strconv.Atoi(id)
		if perr != nil {
			return nil, "", 0, fmt.Errorf("invalid OSD name %q", to)
		}
		out, status, err = h.c.OsdCommandWithInputBuffer(n, [][]byte{wire}, in)
	default:
		return nil, "", 0, fmt.Errorf("librados cannot address %q", to)
	}
	errno, err := splitErrno(err)
	return out, status, errno, err
}

// splitErrno takes the errno out of a go-ceph error, which carries it negative.
func splitErrno(err error) (syscall.Errno, error) {
	if err == nil {
		return 0, nil
	}
	var code interface{ ErrorCode() int }
	if errors.As(err, &code) && code.ErrorCode() != 0 {
		n := code.ErrorCode()
		return syscall.Errno(max(n, -n)), nil
	}
	return 0, err
}

func (h radosHandle) object(op objectOp) (objectReply, error) {
	io, err := h.c.OpenIOContext(op.at.Pool)
	if err != nil {
		errno, err := splitErrno(err)
		return objectReply{errno: errno}, err
	}
	defer io.Destroy()
	io.SetNamespace(op.at.Namespace)
	var r objectReply
	switch op.kind {
	case objRead:
		var st rados.ObjectStat
		if st, err = io.Stat(op.at.Name); err != nil {
			break
		}
		if st.Size > uint64(max(op.max, 0)) {
			return objectReply{errno: syscall.EFBIG}, nil
		}
		if st.Size == 0 {
			r.data = []byte{}
			break
		}
		buf := make([]byte, st.Size)
		var n int
		n, err = io.Read(op.at.Name, buf, 0)
		r.data = buf[:max(n, 0)]
	case objWrite:
		if len(op.data) > 0 { // go-ceph panics otherwise
			err = io.WriteFull(op.at.Name, op.data)
		} else {
			err = io.Create(op.at.Name, rados.CreateIdempotent)
			if err == nil {
				err = io.Truncate(op.at.Name, 0)
			}
		}
	case objRemove:
		err = io.Delete(op.at.Name)
	case objOmap:
		r.kv, err = omapOf(io, op.at.Name)
	case objList, objListNamespace:
		r.list, err = listObjects(io, op)
	case objRemoveOmapKey:
		err = removeOmapKey(io, op)
	case objSetOmap:
		err = io.SetOmap(op.at.Name, op.kv)
	}
	if err != nil {
		errno, err := splitErrno(err)
		return objectReply{errno: errno}, err
	}
	return r, nil
}

// omapPage is the number of omap entries read in one request.
const omapPage = 512

func omapOf(io *rados.IOContext, name string) (map[string][]byte, error) {
	return readOmap(func(after string) (map[string][]byte, error) { return io.GetOmapValues(name, after, "", omapPage) })
}

func removeOmapKey(io *rados.IOContext, op objectOp) error {
	data := make([]byte, 4096+1)
	n, err := io.Read(op.at.Name, data, 0)
	if err != nil || n == len(data) {
		return cmp.Or[error](err, syscall.EFBIG)
	}
	version, versionErr := io.GetLastVersion()
	omap, err := omapOf(io, op.at.Name)
	if err = cmp.Or(err, versionErr); err != nil {
		return err
	}
	delete(omap, op.key)
	write := rados.CreateWriteOp()
	defer write.Release()
	write.AssertVersion(version)
	write.RmOmapKeys([]string{op.key})
	data = op.rewrite(data[:n], omap)
	if len(data) > 0 {
		write.WriteFull(data)
	}
	err = write.Operate(io, op.at.Name, rados.OperationNoFlag)
	if failed, ok := errors.AsType[rados.OperationError](err); ok {
		return cmp.Or(failed.OpError, err)
	}
	return err
}

func listObjects(io *rados.IOContext, op objectOp) (list []ceph.Object, err error) {
	if op.kind == objList {
		io.SetNamespace(rados.AllNamespaces)
	}
	iter, err := io.Iter()
	if err != nil {
		return nil, err
	}
	defer iter.Close()
	for len(list) < op.max && iter.Next() {
		if !op.skip(iter.Value()) {
			list = append(list, ceph.Object{Pool: op.at.Pool, Namespace: iter.Namespace(), Name: iter.Value()})
		}
	}
	return list, iter.Err()
}
