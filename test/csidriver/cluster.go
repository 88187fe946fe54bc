package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/google/uuid"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// configDir is where the operator mounts the ceph-csi-config ConfigMap. Tests change it.
var configDir = "/etc/ceph-csi-config"

// Prefixes of the names that ceph-csi gives to objects in Ceph.
const (
	volumePrefix   = "csi-vol-"
	snapshotPrefix = "csi-snap-"
)

// handle identifies a volume or snapshot. The format and config.json are
// implemented here again so that the lab checks the operator independently.
type handle struct {
	prefix    string
	clusterID string
	location  int64 // pool or filesystem ID
	uuid      string
}

// newHandle derives the UUID from the request's name, which makes retries
// idempotent without a lookup in the journal.
func newHandle(prefix, clusterID string, location int64, name string) handle {
	return handle{prefix, clusterID, location, uuid.NewSHA1(uuid.Nil, []byte(name)).String()}
}

var handlePattern = regexp.MustCompile(`^0001-[0-9a-f]{4}-(.+)-([0-9a-f]{16})-(.{36})$`)

func parseHandle(prefix, id string) (handle, error) {
	if m := handlePattern.FindStringSubmatch(id); m != nil {
		location, err := strconv.ParseInt(m[2], 16, 64)
		if h := (handle{prefix, m[1], location, m[3]}); err == nil && h.String() == id {
			return h, nil
		}
	}
	return handle{}, status.Errorf(codes.InvalidArgument, "%q is not a ceph-csi handle", id)
}

func (h handle) String() string {
	return fmt.Sprintf("0001-%04x-%s-%016x-%s", len(h.clusterID), h.clusterID, h.location, h.uuid)
}

// name is the name of the image, subvolume or snapshot in Ceph.
func (h handle) name() string { return h.prefix + h.uuid }

// clusterConfig is an entry of config.json.
type clusterConfig struct {
	ClusterID string
	Monitors  []string
	RBD       struct {
		RadosNamespace             string
		ControllerPublishSecretRef secretRef
	}
	CephFS struct {
		SubvolumeGroup, RadosNamespace, KernelMountOptions string
		ControllerPublishSecretRef                         secretRef
	}
}

func readConfig(clusterID string) (clusterConfig, error) {
	var all []clusterConfig
	b, err := os.ReadFile(configDir + "/config.json")
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	if err != nil {
		return clusterConfig{}, fmt.Errorf("reading config.json: %w", err)
	}
	for _, c := range all {
		if c.ClusterID == clusterID {
			return c, nil
		}
	}
	return clusterConfig{}, fmt.Errorf("config.json has no clusterID %q", clusterID)
}

// cluster is a connection to Ceph.
type cluster struct {
	*rados.Conn
	clusterConfig
}

// login is what ceph-csi pools its connections by.
type login struct{ monitors, user, key string }

// connections maps a login to its *rados.Conn. ceph-csi means to close a connection after 10 to 25 idle
// minutes, but was seen to keep some for much longer. The stand-in keeps all of them.
var connections sync.Map

func (l login) connect() (*rados.Conn, error) {
	if conn, ok := connections.Load(l); ok {
		return conn.(*rados.Conn), nil
	}
	conn, err := rados.NewConnWithUser(l.user)
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{
		"mon_host": l.monitors, "key": l.key, "keyring": os.DevNull,
		"client_mount_timeout": "30",
		// Like krbd, acknowledge a write only when the OSDs have it.
		"rbd_cache": "false",
	} {
		if err := conn.SetConfigOption(name, value); err != nil {
			return nil, fmt.Errorf("setting %s: %w", name, err)
		}
	}
	if err := conn.Connect(); err != nil {
		return nil, fmt.Errorf("connecting to %s as %s: %w", l.monitors, l.user, err)
	}
	first, lost := connections.LoadOrStore(l, conn)
	if lost {
		conn.Shutdown()
	}
	return first.(*rados.Conn), nil
}

// withCluster calls f with a connection as the Secret's user to the mons that config.json has now.
func withCluster(clusterID string, secret map[string]string, f func(*cluster) error) error {
	if secret["userID"] == "" || secret["userKey"] == "" {
		return status.Error(codes.InvalidArgument, "the Secret must have userID and userKey")
	}
	config, err := readConfig(clusterID)
	if err != nil {
		return err
	}
	conn, err := login{strings.Join(config.Monitors, ","), secret["userID"], secret["userKey"]}.connect()
	if err != nil {
		return err
	}
	return f(&cluster{conn, config})
}

// withObjects calls f with a pool and RADOS namespace.
func (c *cluster) withObjects(poolID int64, namespace string, f func(*rados.IOContext) error) error {
	name, err := c.GetPoolByID(poolID)
	if err != nil {
		return fmt.Errorf("looking up pool %d: %w", poolID, err)
	}
	pool, err := c.OpenIOContext(name)
	if err == nil {
		defer pool.Destroy()
		pool.SetNamespace(namespace)
		err = f(pool)
	}
	if err != nil {
		return fmt.Errorf("pool %s: %w", name, err)
	}
	return nil
}

type arguments map[string]any

// mgr sends a command, omitting empty arguments, and decodes the response into result unless that is nil.
func (c *cluster) mgr(command string, args arguments, result any) error {
	maps.DeleteFunc(args, func(_ string, v any) bool { return v == "" })
	maps.Copy(args, arguments{"prefix": command, "format": "json"})
	request, err := json.Marshal(args)
	if err != nil {
		return err
	}
	out, message, err := c.MgrCommand([][]byte{request})
	if err == nil && result != nil {
		err = json.Unmarshal(out, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, message)
	}
	return nil
}

// withHandle parses id and calls f with a connection to its cluster. Like
// ceph-csi, it consults cluster-mapping.json if that cluster rejects the key or
// lacks the volume, but not if it is unknown or unreachable.
func withHandle(prefix, id string, secret map[string]string, f func(*cluster, handle) error) error {
	h, err := parseHandle(prefix, id)
	if err != nil {
		return err
	}
	mapped, err := mappedHandles(h)
	if err != nil {
		return err
	}
	for _, h := range append([]handle{h}, mapped...) {
		err = withCluster(h.clusterID, secret, func(c *cluster) error { return f(c, h) })
		if err == nil || ignoreErrno(ignoreErrno(ignoreErrno(err, syscall.ENOENT), syscall.EACCES), syscall.EPERM) != nil {
			break
		}
	}
	return err
}

// mappedHandles translates h with each pool pair of cluster-mapping.json.
func mappedHandles(h handle) (mapped []handle, err error) {
	var mappings []struct {
		ClusterIDMapping map[string]string
		RBDPoolIDMapping []map[string]string
	}
	b, err := os.ReadFile(configDir + "/cluster-mapping.json")
	if err == nil {
		err = json.Unmarshal(b, &mappings)
	}
	for _, m := range mappings {
		for _, pools := range m.RBDPoolIDMapping {
			pool, err := strconv.ParseInt(counterpart(pools, strconv.FormatInt(h.location, 10)), 10, 64)
			if clusterID := counterpart(m.ClusterIDMapping, h.clusterID); clusterID != "" && err == nil {
				mapped = append(mapped, handle{h.prefix, clusterID, pool, h.uuid})
			}
		}
	}
	return mapped, ignore(err, os.ErrNotExist)
}

// counterpart looks up id in either direction.
func counterpart(pair map[string]string, id string) string {
	for a, b := range pair {
		if b == id {
			return a
		}
	}
	return pair[id]
}

// ignoreErrno returns nil if err is a Ceph error with that number.
func ignoreErrno(err error, errno syscall.Errno) error {
	if coded, ok := errors.AsType[codedError](err); ok && coded.ErrorCode() == -int(errno) {
		return nil
	}
	return err
}

// codedError is an error of go-ceph that carries an errno.
type codedError interface {
	error
	ErrorCode() int
}
