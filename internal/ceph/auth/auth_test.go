package auth

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/replay"
)

// client returns a Client that gets the captured reply in file to the command prefix.
func client(t *testing.T, prefix, file string) Client {
	t.Helper()
	return New(replay.New(t, map[string]string{prefix: filepath.Join("testdata", file)}))
}

// key is that of client.fixture in the captured replies.
const key = "AgAOvQxrMDHgASAAiThwj08V24ConfBxiJmpK91Jq/FWkM/shturspTW+Ks="

func TestList(t *testing.T) {
	c := client(t, "auth ls", "auth-ls.json")
	list, err := c.List(t.Context())
	if err != nil || len(list) != 15 {
		t.Fatalf("List = %d entities, %v, want 15", len(list), err)
	}
	for _, entity := range list {
		if len(entity.Key.Reveal()) != 60 {
			t.Errorf("%s has a key of %d characters, want 60", entity.Name, len(entity.Key.Reveal()))
		}
	}
	if s := fmt.Sprintf("%+v %v", list, list[0]); strings.Contains(s, "AgB") || !strings.Contains(s, ceph.Redacted) {
		t.Errorf("the entities print as %s, want their keys, which start with AgB, redacted", s)
	}
}

func TestCreateAndGet(t *testing.T) {
	caps := Caps{"osd": "profile rbd pool=rbdpool", "mon": "profile rbd"}
	const sent = "auth get-or-create caps=[mon profile rbd osd profile rbd pool=rbdpool] entity=client.fixture key_type=aes256k"
	if got := Create("client.fixture", caps, "aes256k").Command.String(); got != sent {
		t.Errorf("Create sends %q, want %q", got, sent)
	}
	c := client(t, "auth get", "auth-get-or-create.json") // both commands have the same reply
	e, err := c.Get(t.Context(), "client.fixture")
	want := Entity{Name: "client.fixture", Key: ceph.NewSecret(key), Caps: caps}
	if d := cmp.Diff(want, e); d != "" || err != nil {
		t.Errorf("%v %s", err, d)
	}
}

func TestGetKey(t *testing.T) {
	c := client(t, "auth get-key", "auth-get-or-create-key.json")
	k, err := c.GetKey(t.Context(), "client.fixture")
	if err != nil || k.Reveal() != key {
		t.Errorf("GetKey = %v, %v, want the key of client.fixture", k, err)
	}
}

func TestAReplyWithoutAKeyIsAnError(t *testing.T) {
	for _, out := range []string{`[]`, `[{"entity":"client.x","caps":{}}]`, `[{"key":""}]`, `{}`, `[{"key":"a"},{"key":"b"}]`} {
		c := New(ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			return ceph.Reply{Out: []byte(out)}, nil
		}))
		isDecodeError := func(err error) bool {
			_, ok := errors.AsType[*ceph.DecodeError](err)
			return ok
		}
		if _, err := c.Get(t.Context(), "client.x"); !isDecodeError(err) {
			t.Errorf("Get with the reply %s = %v, want a DecodeError", out, err)
		}
		if _, err := c.GetKey(t.Context(), "client.x"); !isDecodeError(err) {
			t.Errorf("GetKey with the reply %s = %v, want a DecodeError", out, err)
		}
	}
}

func TestKeysArePassedAsInput(t *testing.T) {
	e := Entity{Name: "client.x", Key: ceph.NewSecret(key), Caps: Caps{"mon": "allow r"}}
	for _, got := range []ceph.Command{Import(e.Keyring()).Command, StoreKey("osd.0", e.Key).Command} {
		if !strings.Contains(string(got.In), key) || strings.Contains(fmt.Sprint(got.Args), key) || strings.Contains(got.String(), key) {
			t.Errorf("command %v: want the key in its input buffer and nowhere else", got)
		}
	}
	want := "[client.x]\n\tkey = " + key + "\n\tcaps mon = \"allow r\"\n"
	if d := cmp.Diff(want, e.Keyring().Reveal()); d != "" {
		t.Error(d)
	}
}

func FuzzEntities(f *testing.F) {
	f.Add([]byte(`{"auth_dump":[{"entity":"a","key":"k","caps":{"mon":"allow"}}]}`))
	f.Add([]byte(`[{"entity":"a","key":"k","pending_key":"p"}]`))
	ctx := f.Context()
	f.Fuzz(func(t *testing.T, in []byte) {
		c := New(ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			return ceph.Reply{Out: in}, nil
		}))
		_, _ = c.List(ctx)
		if e, err := c.Get(ctx, "x"); err == nil && e.Key.IsZero() {
			t.Error("an entity without a key")
		}
	})
}
