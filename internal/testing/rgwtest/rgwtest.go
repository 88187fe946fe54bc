// Package rgwtest adds radosgw-admin to the fake Ceph. Like the real tool, it keeps its state in RADOS
// objects. It fails the test where the real tool would create a pool or a default zone.
//
// Package contract and the object store controller's lifecycle tests check it against real Ceph.
package rgwtest

import (
	"cmp"
	"context"
	_ "embed" // the zone template
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// newZone is the output of `zone create` in Ceph 20.2.4.
//
//go:embed testdata/zone.json
var newZone string

// Cluster is a fake Ceph that implements rgw.Backend.
type Cluster struct {
	*cephtest.Cluster
	T testing.TB
	// Salt ends the IDs that this cluster generates, to tell them from those of another.
	Salt string
}

// ListNamespace implements rgw.Backend.
func (c Cluster) ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error) {
	list, err := c.ListObjects(ctx, pool, math.MaxInt, skip)
	list = slices.DeleteFunc(list, func(o ceph.Object) bool { return o.Namespace != namespace })
	return list[:min(limit, len(list))], err
}

// Run implements tool.Runner.
func (c Cluster) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	if call.Program != "radosgw-admin" {
		return c.Cluster.Run(ctx, call)
	}
	r := run{Cluster: c, ctx: ctx, args: call.Args, flags: map[string]string{}, input: call.Input.Reveal()}
	for _, arg := range call.Args[2:] {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		r.flags[name] = value
	}
	if r.flags["rgw-realm"] == "" || r.flags["rgw-zonegroup"] == "" || r.flags["rgw-zone"] == "" {
		c.T.Errorf("%s would create a default zone", call)
	}
	r.needPool(rgw.RootPool)
	if call.Args[0] == "mdlog" {
		out, err := json.Marshal(r.metadataLog())
		return tool.Output{Stdout: out}, err
	}
	if call.Args[0] == "bucket" && call.Args[1] == "stats" {
		return r.bucketStats()
	}
	out, err := r.execute(call.Args[0], call.Args[1])
	return tool.Output{Stdout: []byte(out.JSON())}, err
}

type run struct {
	Cluster
	ctx   context.Context
	args  []string
	flags map[string]string
	input string
}

func exit(errno syscall.Errno, message string) error {
	return &tool.ExitError{Program: "radosgw-admin", Code: int(errno), Stderr: message}
}

func (r run) needPool(name string) {
	if names, _ := pool.New(r).Names(r.ctx); !slices.Contains(names, name) {
		r.T.Errorf("radosgw-admin would create pool %s", name)
	}
}

func (r run) object(kind string) ceph.Object {
	if kind == "period" {
		return ceph.Object{Pool: rgw.RootPool, Name: "periods." + r.flags["rgw-realm"] + ".latest_epoch"}
	}
	if kind == "account" {
		return rgw.Location(r.load(r.object("zone")).Text("account_pool")).Object("account." + r.flags["account-id"])
	}
	return object(kind, r.flags["rgw-"+kind])
}

func object(kind, name string) ceph.Object {
	return ceph.Object{Pool: rgw.RootPool, Name: kind + "_info." + id(kind, name)}
}

func id(kind, name string) string { return kind + "-" + name + "-id" }

func (r run) has(flag string) bool {
	_, ok := r.flags[flag]
	return ok
}

func (r run) parse(data string) (d rgw.Document) {
	if err := json.Unmarshal([]byte(cmp.Or(data, "null")), &d); err != nil {
		r.T.Error(err)
	}
	return d
}

func (r run) load(o ceph.Object) rgw.Document {
	data, _ := r.ReadObject(r.ctx, o, math.MaxInt)
	return r.parse(string(data))
}

func (r run) store(o ceph.Object, d rgw.Document) error {
	return r.WriteObject(r.ctx, o, []byte(d.JSON()))
}

func (r run) execute(kind, verb string) (rgw.Document, error) {
	switch kind {
	case "user", "caps", "metadata":
		return r.user(verb)
	case "key":
		return r.user(kind + " " + verb)
	case "quota":
		account := r.load(r.object("account"))
		if account == nil {
			return nil, exit(syscall.ENOENT, "failed to set account quota")
		}
		account["quota"] = AccountQuota(r.args)
		return account, r.store(r.object("account"), account)
	}
	at := r.object(kind)
	switch have := r.load(at); {
	case verb == "create" && have != nil:
		return nil, exit(syscall.EEXIST, "File exists")
	case verb == "create":
		return nil, r.create(kind)
	case verb == "set":
		return nil, r.store(at, r.parse(r.input))
	case verb == "pull":
		return nil, r.pull()
	case have == nil:
		return nil, exit(syscall.ENOENT, "failed to load "+kind)
	case verb == "get":
		return have, nil
	case verb == "add" || verb == "modify" && kind == "zone":
		return nil, r.addZone(r.load(r.object("zone")))
	case verb == "delete" && kind == "zone" && r.load(r.object("zonegroup")) != nil:
		group := r.load(r.object("zonegroup"))
		group["zones"] = slices.DeleteFunc(group.List("zones"), func(z rgw.Document) bool { return z["id"] == have["id"] })
		return nil, errors.Join(r.store(r.object("zonegroup"), group), r.RemoveObject(r.ctx, at))
	case verb == "delete" || verb == "rm":
		return nil, r.RemoveObject(r.ctx, at)
	case verb == "default":
		return nil, r.store(ceph.Object{Pool: rgw.RootPool, Name: "default.realm"}, have)
	case verb == "update":
		if staged, err := r.stage(); err != nil || !r.has("commit") {
			return staged, err
		}
		return nil, r.commit()
	case verb == "commit":
		return nil, r.commit()
	}
	r.T.Errorf("rgwtest: unknown command %s %s", kind, verb)
	return nil, exit(syscall.EINVAL, "unknown command")
}

// bucketStats finds no buckets, because only a gateway can create one.
func (r run) bucketStats() (tool.Output, error) {
	if r.has("bucket") {
		return tool.Output{}, exit(syscall.ENOENT, "failure: (2) No such file or directory")
	}
	return tool.Output{Stdout: []byte("[]")}, nil
}

func (r run) create(kind string) error {
	name, realm := r.flags["rgw-"+kind], r.load(r.object("realm")).Text("id")
	d := rgw.Document{"id": id(kind, name) + r.Salt, "name": name, "endpoints": strings.Fields(r.flags["endpoints"])}
	switch kind {
	case "account":
		return r.store(r.object(kind), rgw.Document{"id": r.flags["account-id"]})
	case "realm":
		return errors.Join(r.store(r.object(kind), d), r.store(r.object("period"), rgw.Document{"realm_id": d["id"], "id": "period-1", "epoch": 1, "realm_epoch": 1}))
	case "zonegroup":
		d["realm_id"], d["default_placement"], d["is_master"] = realm, "default-placement", r.has("master")
		d["enabled_features"] = slices.DeleteFunc([]string{"notification_v2", "resharding"}, func(f string) bool { return f == r.flags["disable-feature"] })
		d["placement_targets"] = []rgw.Document{{"name": "default-placement", "tags": []string{}, "storage_classes": []string{"STANDARD"}}}
		return r.store(r.object(kind), d)
	}
	zone := r.parse(strings.NewReplacer("NAME", name, "ZONE-ID", d.Text("id"), "REALM-ID", realm).Replace(newZone))
	return errors.Join(r.store(r.object(kind), zone), r.addZone(zone))
}

func (r run) addZone(zone rgw.Document) error {
	group := r.load(r.object("zonegroup"))
	others := slices.DeleteFunc(group.List("zones"), func(z rgw.Document) bool { return z["id"] == zone["id"] })
	group["zones"] = append(others, rgw.Document{"id": zone["id"], "name": zone["name"], "endpoints": strings.Fields(r.flags["endpoints"])})
	if r.has("master") {
		group["master_zone"] = zone["id"]
	}
	return r.store(r.object("zonegroup"), group)
}

func (r run) user(verb string) (rgw.Document, error) {
	zone, id := r.load(r.object("zone")), r.flags["uid"]
	for _, field := range []string{"control_pool", "log_pool", "restore_pool", "user_uid_pool"} {
		r.needPool(rgw.Location(zone.Text(field)).Pool())
	}
	users := rgw.Location(zone.Text("user_uid_pool"))
	at := users.Object(id)
	u := r.load(at)
	switch {
	case verb == "sync":
		return rgw.Document{"sync_status": r.metadataSync()}, nil
	case verb == "get":
		if u = r.load(users.Object(strings.TrimPrefix(r.flags["metadata-key"], "user:"))); u == nil {
			return nil, exit(syscall.ENOENT, "ERROR: can't get key: (2) No such file or directory")
		}
		return rgw.Document{"key": r.flags["metadata-key"], "data": u}, nil
	case verb != "info" && !r.has("yes-i-really-mean-it") && r.load(r.object("period")).Text("master_zone") != zone.Text("id"):
		return nil, exit(syscall.EINVAL, "Please run the command on master zone")
	case verb == "put":
		u = r.parse(r.input).Child("data")
		return nil, r.putUser(users.Object(u.Text("user_id")), u, rgw.Location(zone.Text("user_keys_pool")))
	case verb == "create" && u != nil:
		return nil, exit(syscall.EEXIST, "user exists")
	case verb == "create":
		u = rgw.Document{"keys": []rgw.Document{{"access_key": zone.Text("name") + "-" + id, "secret_key": "canary-" + id}}}
		u["user_quota"] = rgw.Quota{MaxSize: -1, MaxObjects: -1}
	case u == nil && verb == "rm":
		return nil, exit(syscall.ENOENT, "user does not exist")
	case u == nil:
		return nil, exit(syscall.EINVAL, "could not fetch user info: no user info saved")
	case verb == "info":
		return u, nil
	case verb == "rm":
		return nil, r.RemoveObject(r.ctx, at)
	case verb == "key create":
		u["keys"] = append(u.List("keys"), rgw.Document{"access_key": fmt.Sprint(id, "-", len(u.List("keys"))), "secret_key": "canary-" + id})
	}
	for c := range strings.SplitSeq(r.flags["caps"], ";") {
		if kind, perm, ok := strings.Cut(c, "="); ok {
			caps := append(slices.DeleteFunc(u.List("caps"), func(c rgw.Document) bool { return c["type"] == kind }), rgw.Document{"type": kind, "perm": perm})
			slices.SortFunc(caps, func(a, b rgw.Document) int { return cmp.Compare(a.Text("type"), b.Text("type")) })
			u["caps"] = caps
		}
	}
	return u, r.store(at, u)
}

// putUser replaces a user and its entries in the index of access keys.
func (r run) putUser(at ceph.Object, u rgw.Document, index rgw.Location) (err error) {
	for _, key := range r.load(at).List("keys") {
		err = errors.Join(err, r.RemoveObject(r.ctx, index.Object(key.Text("access_key"))))
	}
	for _, key := range u.List("keys") {
		err = errors.Join(err, r.store(index.Object(key.Text("access_key")), nil))
	}
	return errors.Join(err, r.store(at, u))
}
