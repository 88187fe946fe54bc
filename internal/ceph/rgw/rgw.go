// Package rgw manages what the Admin Ops API cannot: realms, zone groups, zones, periods and the
// first users. It runs radosgw-admin, which needs no gateway.
package rgw

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// RootPool holds the realms, zone groups and zones of a cluster.
const RootPool = ".rgw.root"

// toolTimeout bounds radosgw-admin, which hangs while a PG is inactive.
const toolTimeout = 45 * time.Second

// changeTimeout replaces toolTimeout for a change in the local cluster, because an interrupted change starts over at
// the next attempt. Creating a zone's first user takes two minutes with some builds, and a store's reconcile may take five.
const changeTimeout = 4 * time.Minute

// Site names a zone. Every command carries all three names: without them radosgw-admin creates a
// zone and pools called "default".
type Site struct{ Realm, Group, Zone string }

// Flags returns the flags of radosgw-admin that select the site.
func (s Site) Flags() []string {
	return []string{"--rgw-realm=" + s.Realm, "--rgw-zonegroup=" + s.Group, "--rgw-zone=" + s.Zone}
}

// Advice returns the command line with which a user runs radosgw-admin in the site.
func (s Site) Advice(command string) string {
	return "kubectl castellan radosgw-admin " + command + " " + strings.Join(s.Flags(), " ")
}

// Backend is what the connection behind a Commander must offer to this package.
type Backend interface {
	tool.Runner
	ceph.Objects
	ListNamespace(ctx context.Context, pool, namespace string, limit int, skip func(string) bool) ([]ceph.Object, error)
}

func backend(c ceph.Commander) (Backend, error) {
	if b, ok := ceph.ObjectsOf(c).(Backend); ok {
		return b, nil
	}
	return nil, errors.New("this connection cannot run radosgw-admin")
}

// Tool returns what runs radosgw-admin for a connection. If the connection is no Backend, every run fails.
func Tool(c ceph.Commander) tool.Runner { return connectionTool{c} }

type connectionTool struct{ commander ceph.Commander }

func (t connectionTool) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	b, err := backend(t.commander)
	if err != nil {
		return tool.Output{}, err
	}
	return b.Run(ctx, call)
}

// Command is one run of radosgw-admin. It serves as an action.
type Command struct {
	Site Site
	// Verb is the subcommand, such as "zone create". Flags have the form --name[=value].
	Verb  string
	Flags []string
	// Input is a JSON document, which may hold keys.
	Input ceph.Secret
	// Ignore lists the exit codes that Do treats as success.
	Ignore []syscall.Errno
	// Via is the gateway that a realm is pulled from, or a period is sent to.
	Via Gateway
}

// Command returns a command for the site.
func (s Site) Command(verb string, flags ...string) Command {
	return Command{Site: s, Verb: verb, Flags: flags}
}

// Set returns the command that replaces the "zone" or the "zonegroup".
func (s Site) Set(kind string, d Document) Command {
	return s.Command(kind + " set").withInput(d)
}

// NoSizeLimit stands for no limit on an account's size. radosgw-admin 20.2.4 stores a negative size as 0,
// which refuses every write.
const NoSizeLimit = 1 << 62

// SetAccountQuota returns the command that limits an account's bytes, rounded up to KiB, and objects. A
// negative number means no limit. The Admin Ops API cannot do this: it reads both numbers as 32 bits.
// ENOENT: no such account.
func (s Site) SetAccountQuota(account string, bytes, objects int64) Command {
	verb := "quota enable"
	if bytes < 0 && objects < 0 {
		verb = "quota disable"
	}
	if bytes < 0 {
		bytes = NoSizeLimit
	}
	return s.Command(verb, "--quota-scope=account", "--account-id="+account, fmt.Sprint("--max-size=", bytes), fmt.Sprint("--max-objects=", objects))
}

func (c Command) withInput(d Document) Command {
	c.Flags = append(c.Flags, "--infile="+tool.InputPath)
	c.Input = ceph.NewSecret(d.JSON())
	return c
}

// String describes the command.
func (c Command) String() string {
	kind, _, _ := strings.Cut(c.Verb, " ")
	switch kind {
	case "realm", "period":
		return fmt.Sprintf("running %q for realm %s", c.Verb, c.Site.Realm)
	case "zonegroup":
		return fmt.Sprintf("running %q for zone group %s", c.Verb, c.Site.Group)
	}
	return fmt.Sprintf("running %q for zone %s", c.Verb, c.Site.Zone)
}

// Kind is the metric label.
func (Command) Kind() string { return "radosgw-admin" }

// Do runs the command. Errors are those of tool.Runner.
func (c Command) Do(ctx context.Context, commander ceph.Commander) error {
	return c.do(ctx, Tool(commander))
}

func (c Command) do(ctx context.Context, r tool.Runner) error {
	_, err := c.run(ctx, r, changeTimeout)
	if slices.ContainsFunc(c.Ignore, func(errno syscall.Errno) bool { return errors.Is(err, errno) }) {
		return nil
	}
	return err
}

func (c Command) run(ctx context.Context, r tool.Runner, timeout time.Duration) ([]byte, error) {
	if c.Via != nil {
		return c.relay(ctx, r)
	}

	args := slices.Concat(strings.Fields(c.Verb), c.Flags, c.Site.Flags())
	out, err := r.Run(ctx, tool.Call{Program: "radosgw-admin", Args: args, Input: c.Input, Timeout: timeout})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w; look for inactive PGs in `ceph health detail`", err)
	}
	return out.Stdout, err
}

// query runs the command and decodes its output into v.
func (c Command) query(ctx context.Context, r tool.Runner, v any) error {
	out, err := c.run(ctx, r, toolTimeout)
	if err == nil {
		err = decode(out, v)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c, err)
	}
	return nil
}

// read is like query, for an object that may not exist. If the tool exits with absentErrno and its message contains
// absentText, read leaves v unchanged. The exit code alone could also mean that the tool did not start properly.
func (c Command) read(ctx context.Context, r tool.Runner, v any, absentErrno syscall.Errno, absentText string) error {
	err := c.query(ctx, r, v)
	if errors.Is(err, absentErrno) && strings.Contains(err.Error(), absentText) {
		return nil
	}
	return err
}

// State is the configuration of a Site. What does not exist is nil.
type State struct{ Realm, Group, Zone, Period Document }

// Get reads the site's "realm", "period", "zonegroup" or "zone", or returns nil if there is none.
func (s Site) Get(ctx context.Context, r tool.Runner, kind string) (d Document, err error) {
	err = s.Command(kind+" get").read(ctx, r, &d, syscall.ENOENT, "failed to load")
	return d, err
}

// Read reads a site's configuration. RootPool must exist, or the tool would create it.
func (s Site) Read(ctx context.Context, runner tool.Runner) (state State, err error) {
	// get does nothing after the first error.
	get := func(kind string, into *Document) {
		if err == nil {
			*into, err = s.Get(ctx, runner, kind)
		}
	}

	get("realm", &state.Realm)
	if state.Realm != nil {
		get("period", &state.Period)
	}
	get("zonegroup", &state.Group)
	get("zone", &state.Zone)
	return state, err
}

// Committed returns the zone group as the gateways see it, or nil if the period lacks the zone.
func (s State) Committed() Document {
	_, group := FindZone(s.Period, "id", s.Zone.Text("id"))
	return group
}

// Foreign reports whether the zone or its group belongs to another realm. Their names are global.
func (s State) Foreign() bool {
	return slices.ContainsFunc([]Document{s.Group, s.Zone}, func(d Document) bool {
		return d != nil && (s.Realm == nil || d.Text("realm_id") != s.Realm.Text("id"))
	})
}

// Peers returns the sorted names of the realm's zones other than the given one.
func (s State) Peers(zone string) (names []string) {
	for _, group := range append(Groups(s.Period), s.Group) {
		for _, z := range group.List("zones") {
			if z.Text("name") != zone {
				names = append(names, z.Text("name"))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Key is an S3 key pair.
type Key struct {
	Access ceph.Secret `json:"access_key"`
	Secret ceph.Secret `json:"secret_key"`
}

// Cap is a capability for the Admin Ops API. Perm is "read", "write" or "*".
type Cap struct {
	Type string `json:"type"`
	Perm string `json:"perm"`
}

// User is the part of a user that the operator and the plugin read.
type User struct {
	Keys []Key `json:"keys"`
	Caps []Cap `json:"caps"`
	// Quota limits all the user's buckets together.
	Quota Quota `json:"user_quota"`
}

// User reads a user, or returns nil if there is none. Like all user commands, it creates the zone's
// pools if they are missing.
func (s Site) User(ctx context.Context, r tool.Runner, id string) (u *User, err error) {
	err = s.Command("user info", "--uid="+id).read(ctx, r, &u, syscall.EINVAL, "no user info saved")
	return u, err
}
