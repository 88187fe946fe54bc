package contract

import (
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
)

func (s *suite) ciphers(t *testing.T) {
	allow := func(list string) ceph.Command {
		return ceph.Cmd("mon set", "name", "auth_allowed_ciphers", "value", list)
	}
	create := ceph.Cmd("auth get-or-create", "entity", "client.aes", "caps", []string{"mon", "allow r"}, "key_type", "aes")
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
	s.monOK(t, ceph.Cmd("auth rm", "entity", "client.aes"))
}
