// Package config provides the commands for the mons' configuration database (config) and key-value
// store (config-key). Values can be secrets there, so they are ceph.Secret where Ceph keeps
// secrets (config-key) and plain where `ceph config dump` shows them to anyone with a read cap.
package config

import (
	"context"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends config commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Option is one setting of the database.
type Option struct {
	// Section is the option's target: global, mon, osd.3, client.rgw.a, ...
	Section string `json:"section"`
	Name    string `json:"name"`
	Value   string `json:"value"`
	// Level is basic, advanced or dev; unknown for a name Ceph does not know.
	Level string `json:"level"`
	// Mask limits it further: "host:a", "class:ssd", "rack:r1"; often empty.
	Mask string `json:"mask"`
	// Runtime reports whether a change takes effect without a restart.
	Runtime bool `json:"can_update_at_runtime"`
}

// Who formats section and mask as Set and Remove take them: "osd/class:ssd".
func (o Option) Who() string {
	if o.Mask == "" {
		return o.Section
	}
	return o.Section + "/" + o.Mask
}

// Find returns the value that options have for exactly this target, which has the form of Option.Who.
func Find(options []Option, who, name string) (value string, found bool) {
	if i := slices.IndexFunc(options, func(o Option) bool { return o.Name == name && o.Who() == who }); i >= 0 {
		return options[i].Value, true
	}
	return "", false
}

// Dump reads the whole database.
func (c Client) Dump(ctx context.Context) ([]Option, error) {
	return ceph.MonJSON[[]Option](ctx, c.c, ceph.Query("config dump"))
}

// Recent is like Dump, but the result may be up to ceph.RecentAge old.
func Recent(ctx context.Context, r ceph.Recent) ([]Option, error) {
	return r.MonJSON[[]Option](ctx, ceph.Query("config dump"))
}

// Set sets an option. force allows a name that no daemon knows yet. EINVAL: unknown option or
// invalid value.
func Set(who, name, value string, force bool) ceph.Change {
	cmd := ceph.Cmd("config set", "who", who, "name", name, "value", value)
	if force {
		cmd.Args["force"] = true
	}
	return ceph.Change{What: "setting " + name + " for " + who, Command: cmd}
}

// SetSecret sets an option whose value must not be printed.
func SetSecret(who, name string, value ceph.Secret) ceph.Change {
	return ceph.Change{What: "setting " + name + " for " + who,
		Command: ceph.Cmd("config set", "who", who, "name", name, "value", value)}
}

// Remove clears an option. It succeeds if the option is not set.
func Remove(who, name string) ceph.Change {
	return ceph.Change{What: "removing " + name + " for " + who, Command: ceph.Cmd("config rm", "who", who, "name", name)}
}

// GetKey reads a value of the key-value store as it was stored. ENOENT: no such
// key.
func (c Client) GetKey(ctx context.Context, key string) (ceph.Secret, error) {
	cmd := ceph.Query("config-key get", "key", key)
	cmd.Plain = true
	r, err := c.c.Mon(ctx, cmd)
	if err != nil {
		return ceph.Secret{}, err
	}
	return ceph.NewSecret(string(r.Out)), nil
}

// binaryBlob begins what `config-key dump` prints in place of a value that is not printable ASCII.
const binaryBlob = "<<< binary blob of length "

// ExportKeys reads the whole key-value store, with its secrets. It leaves out the history of the configuration,
// which is never trimmed and has a binary value for each change.
func (c Client) ExportKeys(ctx context.Context) (map[string][]byte, error) {
	dump, err := ceph.MonJSON[map[string]ceph.Secret](ctx, c.c, ceph.Query("config-key dump"))
	if err != nil {
		return nil, err
	}

	values := map[string][]byte{}
	for key, value := range dump {
		if strings.HasPrefix(key, "config-history/") {
			continue
		}
		if strings.HasPrefix(value.Reveal(), binaryBlob) {
			value, err = c.GetKey(ctx, key)
			if ceph.NotFound(err) {
				continue // the key was removed after the dump
			}
			if err != nil {
				return nil, err
			}
		}
		values[key] = []byte(value.Reveal())
	}
	return values, nil
}

// MaxKeySize is the default of mon_config_key_max_entry_size, in bytes.
const MaxKeySize = 64 << 10

// SetKey stores a value of at most MaxKeySize (EFBIG above). It is sent
// in the input buffer to keep it out of the audit log.
func SetKey(key string, value []byte) ceph.Change {
	return ceph.Change{What: "setting config key " + key, Command: ceph.Cmd("config-key set", "key", key).WithIn(value)}
}

// RemoveKey removes a key. It succeeds if the target does not exist.
func RemoveKey(key string) ceph.Change {
	return ceph.Change{What: "removing config key " + key, Command: ceph.Cmd("config-key rm", "key", key)}
}

// RecentKeys reads the keys that start with prefix, and their values. The result may be up to
// ceph.RecentAge old. It is shared and must not be modified.
func RecentKeys(ctx context.Context, r ceph.Recent, prefix string) (map[string]string, error) {
	return r.MonJSON[map[string]string](ctx, ceph.Query("config-key dump", "key", prefix))
}
