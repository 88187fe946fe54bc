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

// radosHandle implements handle with librados in this process.
type radosHandle struct{ c *rados.Conn }

// While librados hunts for a mon, it drops its unfinished logins at each mon_client_hunt_interval and starts new ones.
const (
	// defaultHuntInterval is Ceph's default. It suits distant or overloaded mons, since a login takes about seven round trips.
	defaultHuntInterval = 3 * time.Second
	// quickHuntInterval connects as soon as starting mons have a quorum.
	quickHuntInterval = 500 * time.Millisecond
	// quickAttemptTimeout limits the attempt with quickHuntInterval. It outlasts an election.
	quickAttemptTimeout = 6 * time.Second
)

// dialRados makes up to two attempts to connect. The first uses quickHuntInterval. If that times out, the second uses
// defaultHuntInterval for the rest of the connect timeout. The first is skipped for an isolated cluster, which may be
// far away, and if it would leave no time for the second.
func dialRados(cfg Config, noOpTimeout bool) (handle, error) {
	timeout := cfg.connectTimeout()
	if !cfg.Isolated && timeout > quickAttemptTimeout {
		h, err := connectRados(cfg, noOpTimeout, quickHuntInterval, quickAttemptTimeout)
		if errno, _ := splitErrno(err); errno != syscall.ETIMEDOUT {
			return h, err
		}
		timeout -= quickAttemptTimeout
	}
	return connectRados(cfg, noOpTimeout, defaultHuntInterval, timeout)
}

// connectRados makes one attempt to connect, with the given mon_client_hunt_interval and timeout.
func connectRados(cfg Config, noOpTimeout bool, hunt, timeout time.Duration) (handle, error) {
	cluster, err := rados.NewConnWithClusterAndUser("ceph", cfg.User)
	if err != nil {
		return nil, fmt.Errorf("creating a librados handle for %s: %w", cfg.User, err)
	}

	opTimeout := cmp.Or(cfg.OpTimeout, DefaultOpTimeout)
	if noOpTimeout {
		opTimeout = 0
	}

	seconds := func(d float64) string { return strconv.Itoa(int(math.Ceil(d))) }
	opts := [][2]string{
		{"mon_host", cfg.MonHost},
		{"client_mount_timeout", seconds(timeout.Seconds())},
		{"mon_client_hunt_interval", fmt.Sprint(hunt.Seconds())},
		{"rados_mon_op_timeout", seconds(opTimeout.Seconds())},
		{"rados_osd_op_timeout", seconds(opTimeout.Seconds())},
		// Ignore local configuration and keyrings.
		{"keyring", "/dev/null"},
		{"admin_socket", ""},
		{"log_file", ""},
		{"log_to_file", "false"},
		{"log_to_stderr", "false"},
		{"err_to_stderr", "false"},
		// Nothing reads the log in memory either. These subsystems write to it at every tick.
		{"log_max_recent", "1"},
		{"debug_monc", "0/0"},
		{"debug_auth", "0/0"},
		// For mounts, which cannot set these later. The operator is not root, but must see every
		// directory.
		{"client_permissions", "false"},
		{"client_snapdir", ceph.SnapDir},
		{"client_metadata", sessionTag + "=operator"},
		// One messenger thread is enough for sequential commands.
		{"ms_async_op_threads", "1"},
	}

	for _, option := range opts {
		if err := cluster.SetConfigOption(option[0], option[1]); err != nil {
			return nil, fmt.Errorf("setting option %s: %w", option[0], err)
		}
	}
	if err := cluster.SetConfigOption("key", cfg.Key.Reveal()); err != nil {
		return nil, fmt.Errorf("setting the key of %s: %w", cfg.User, err)
	}

	// A handle that does not connect is freed by go-ceph's finalizer.
	if err := cluster.Connect(); err != nil {
		if errno, _ := splitErrno(err); errno == syscall.EACCES || errno == syscall.EPERM {
			err = fmt.Errorf("%w: %w", ErrKeyRejected, err)
		}
		return nil, fmt.Errorf("connecting to %s as %s: %w", cfg.MonHost, cfg.User, err)
	}
	// The timeout above was that of this attempt. A mount gets the whole connect timeout.
	if err := cluster.SetConfigOption("client_mount_timeout", seconds(cfg.connectTimeout().Seconds())); err != nil {
		cluster.Shutdown()
		return nil, fmt.Errorf("setting option client_mount_timeout: %w", err)
	}
	return radosHandle{cluster}, nil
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

// splitErrno returns either the errno of a go-ceph error, as a positive number, or an error that has no errno. A
// failure with an errno therefore comes with a nil error: the call has succeeded only if both results are zero.
func splitErrno(err error) (syscall.Errno, error) {
	if code, ok := errors.AsType[codedError](err); ok && code.ErrorCode() != 0 {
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

	var reply objectReply
	switch op.kind {
	case objRead:
		reply, err = readObject(io, op.at.Name, op.max)
	case objReadStart:
		reply, err = readStart(io, op.at.Name, op.max)
	case objStat:
		reply.data, err = modifiedOf(io, op.at.Name)
	case objWrite:
		err = writeObject(io, op.at.Name, op.data)
	case objRemove:
		err = io.Delete(op.at.Name)
	case objOmap:
		reply.kv, err = omapOf(io, op.at.Name)
	case objList, objListNamespace:
		reply.list, err = listObjects(io, op)
	case objRemoveOmapKey:
		err = removeOmapKey(io, op)
	case objSetOmap:
		err = io.SetOmap(op.at.Name, op.kv)
	}
	if err != nil {
		errno, err := splitErrno(err)
		return objectReply{errno: errno}, err
	}
	return reply, nil
}

// modifiedOf returns the time of an object's last write, in the format of time.Time.MarshalBinary.
func modifiedOf(io *rados.IOContext, name string) ([]byte, error) {
	stat, err := io.Stat(name)
	if err != nil {
		return nil, err
	}
	return stat.ModTime.UTC().MarshalBinary()
}

// readObject returns an object's content, or the errno EFBIG in the reply if it has more than limit bytes.
func readObject(io *rados.IOContext, name string, limit int) (objectReply, error) {
	stat, err := io.Stat(name)
	if err != nil {
		return objectReply{}, err
	}
	if stat.Size > uint64(max(limit, 0)) {
		return objectReply{errno: syscall.EFBIG}, nil
	}
	if stat.Size == 0 {
		return objectReply{data: []byte{}}, nil
	}
	return readStart(io, name, int(stat.Size))
}

// readStart returns up to length bytes from the start of an object.
func readStart(io *rados.IOContext, name string, length int) (objectReply, error) {
	buf := make([]byte, length)
	n, err := io.Read(name, buf, 0)
	return objectReply{data: buf[:max(n, 0)]}, err
}

// writeObject replaces an object's content, and creates the object if necessary.
func writeObject(io *rados.IOContext, name string, data []byte) error {
	if len(data) > 0 {
		return io.WriteFull(name, data)
	}
	// go-ceph's WriteFull panics on empty data.
	if err := io.Create(name, rados.CreateIdempotent); err != nil {
		return err
	}
	return io.Truncate(name, 0)
}

func omapOf(io *rados.IOContext, name string) (map[string][]byte, error) {
	return readOmap(func(after string) (map[string][]byte, error) { return io.GetOmapValues(name, after, "", omapPage) })
}

// maxRewriteSize limits the content that removeOmapKey passes to a ceph.Rewrite, in bytes.
const maxRewriteSize = 4096

// removeOmapKey removes a key and rewrites the content in one operation, which fails if the object has changed since
// it was read. If the rewrite returns no data, the object keeps its old content.
func removeOmapKey(io *rados.IOContext, op objectOp) error {
	data := make([]byte, maxRewriteSize+1) // the extra byte reveals a larger object
	n, err := io.Read(op.at.Name, data, 0)
	if err != nil {
		return err
	}
	if n > maxRewriteSize {
		return syscall.EFBIG
	}

	version, err := io.GetLastVersion()
	if err != nil {
		return err
	}
	omap, err := omapOf(io, op.at.Name)
	if err != nil {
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
	if failed, ok := errors.AsType[rados.OperationError](err); ok && failed.OpError != nil {
		return failed.OpError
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

// codedError is an error of go-ceph that carries an errno.
type codedError interface {
	error
	ErrorCode() int
}
