package contract

import (
	"slices"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
)

func (s *suite) ciphers(t *testing.T) {
	allow := func(list string) ceph.Command {
		return mon.SetCiphers(mon.AllowedCiphers, list).Command
	}
	create := auth.Create("client.aes", auth.Caps{"mon": "allow r"}, "aes").Command
	if s.reef || s.squid { // it has only aes, and ignores the request for a type
		s.refused(t, syscall.EINVAL, allow("aes,aes256k"))
		monmap, err := mon.New(s.c).Dump(t.Context())
		prints(t, "[]")(monmap.AllowedCiphers, err)
		if key, _ := s.read(t, ceph.ToMon, auth.Create("client.aes", auth.Caps{"mon": "allow r"}, "aes256k").Command).at("0.key").(string); len(key) != 40 {
			t.Errorf("a key has %d characters", len(key))
		}
		s.apply(t, 0, auth.Remove("client.aes"))
		s.refused(t, syscall.EINVAL, ceph.Cmd("osd new", "uuid", uuid(1)).WithIn(secrets(aes256kKeys[0], "")))
		return
	}
	s.refused(t, syscall.EINVAL, create)
	s.refused(t, syscall.EINVAL, allow("rot13"))
	s.monOK(t, allow("aes,aes256k"))
	if got := s.read(t, ceph.ToMon, ceph.Query("mon dump")).at("auth_allowed_ciphers.0.name"); got != "aes" {
		t.Errorf("the first allowed cipher is %v", got)
	}
	s.eventually(t, "aes keys can be created", func() bool { return ceph.Discard(s.c.Mon(t.Context(), create)) == nil })
	if key, _ := s.read(t, ceph.ToMon, create).at("0.key").(string); len(key) != 40 {
		t.Errorf("an aes key has %d characters", len(key))
	}
	s.monOK(t, allow("aes256k")) // Ceph does not protect client.aes
	s.apply(t, 0, auth.Remove("client.aes"))
}

func (s *suite) pendingKeys(t *testing.T) {
	const name = "client.pending"
	users := auth.New(s.c)
	find := func(list []auth.Entity, err error) auth.Entity {
		if err != nil {
			t.Fatal(err)
		}
		return list[slices.IndexFunc(list, func(e auth.Entity) bool { return e.Name == name })]
	}
	after := func(change ceph.Change) auth.Entity {
		s.apply(t, 0, change)
		return find(users.Export(t.Context()))
	}
	s.apply(t, syscall.ENOENT, auth.CreatePending(name))
	old := after(auth.Create(name, auth.Caps{"mon": "allow r"}, "")).Key
	after(auth.CreatePending(name))
	if e := after(auth.ClearPending(name)); !e.Key.Equal(old) || !e.PendingKey.IsZero() {
		t.Error("clear-pending did not restore the entity")
	}
	next := after(auth.CreatePending(name)).PendingKey
	if e := after(auth.CreatePending(name)); !e.Key.Equal(old) || !e.PendingKey.Equal(next) {
		t.Error("get-or-create-pending is not idempotent")
	}
	if !find(users.List(t.Context())).PendingKey.IsZero() {
		t.Error("auth ls shows pending keys")
	}
	for range 2 {
		if e := after(auth.CommitPending(name)); !e.Key.Equal(next) || !e.PendingKey.IsZero() {
			t.Error("commit-pending did not replace the key")
		}
	}
	s.apply(t, 0, auth.Remove(name))
}
