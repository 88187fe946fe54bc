package identity

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestKeyFormat(t *testing.T) {
	const headerBytes = 12 // type, creation time and length

	// The prefix of a key encodes its type and the start of its creation time, so the time is fixed.
	now := time.Unix(0x6b0cbc52, 0x172062f2)
	for cipher, want := range map[Cipher]struct {
		chars  int
		prefix string
	}{
		AES:     {chars: 40, prefix: "AQB"},
		AES256K: {chars: 60, prefix: "AgB"},
	} {
		key, err := NewKey(rand.Reader, cipher, now)
		if err != nil {
			t.Fatal(err)
		}

		text := key.Reveal()
		if len(text) != want.chars || !strings.HasPrefix(text, want.prefix) {
			t.Errorf("cipher %d: %d characters beginning with %.3s, want %d and %s", cipher, len(text), text, want.chars, want.prefix)
		}
		raw, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(raw) != headerBytes+cipher.size() {
			t.Errorf("cipher %d: decoded %d bytes with the error %v, want %d bytes", cipher, len(raw), err, headerBytes+cipher.size())
		}
	}

	if _, err := NewKey(bytes.NewReader([]byte("short")), AES256K, now); err == nil {
		t.Error("NewKey succeeds with five random bytes, want an error")
	}
}

func TestNewThenParse(t *testing.T) {
	id, err := New(rand.Reader, AES256K, time.Unix(1790000000, 0))
	if err != nil {
		t.Fatal(err)
	}

	if !regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`).MatchString(id.FSID) {
		t.Errorf("fsid %q is no version 4 uuid", id.FSID)
	}
	if id.Mon.Equal(id.Key) {
		t.Error("mon. and client.admin have the same key, want different ones")
	}

	parsed, err := Parse(id.Data())
	if err != nil || parsed.FSID != id.FSID || !parsed.Mon.Equal(id.Mon) || !parsed.Key.Equal(id.Key) || parsed.User != AdminUser {
		t.Errorf("Parse = %+v, %v; want the identity that was written, %+v", parsed, err, id)
	}

	if printed := fmt.Sprintf("%v %+v %#v", id, id, id); strings.Contains(printed, id.Key.Reveal()) || strings.Contains(printed, id.Mon.Reveal()) {
		t.Error("a printed identity contains its keys, want them redacted")
	}

	for _, section := range []string{"[mon.]", "[client.admin]"} {
		if !strings.Contains(id.MonsKeyringFile(), section) {
			t.Errorf("the mons' keyring lacks %s", section)
		}
	}
}

func TestPartialIdentityIsAnError(t *testing.T) {
	id, err := New(rand.Reader, AES256K, time.Unix(1790000000, 0))
	if err != nil {
		t.Fatal(err)
	}

	for key := range id.Data() {
		data := id.Data()
		delete(data, key)
		if _, err := Parse(data); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("Parse without %s returns %v, want an error that names the key", key, err)
		}
	}

	// The legacy form has admin-secret in place of ceph-username and ceph-secret, and is complete.
	old := map[string][]byte{"fsid": []byte("f"), "mon-secret": []byte("m"), "admin-secret": []byte("a")}
	if got, err := Parse(old); err != nil || got.User != AdminUser || got.Key.Reveal() != "a" {
		t.Errorf("Parse of the legacy form = %+v, %v; want client.admin with the key of admin-secret", got, err)
	}
}

func TestMissingKeysAreListedInOrder(t *testing.T) {
	const want = "Secret rook-ceph-mon lacks ceph-secret, ceph-username, fsid, mon-secret"

	// A map's order is random, so a single attempt could pass by chance.
	for range 20 {
		if _, err := Parse(nil); err == nil || err.Error() != want {
			t.Fatalf("Parse of an empty Secret returns %v, want %q", err, want)
		}
	}
}

func TestCanBootstrapOnlyWithoutExistingState(t *testing.T) {
	if ok, why := (Evidence{}).CanBootstrap(); !ok {
		t.Errorf("without evidence, CanBootstrap refuses with %q, want true", why)
	}

	for _, evidence := range []Evidence{
		{Secret: true},
		{Endpoints: true},
		{Mons: []string{"Deployment rook-ceph-mon-a"}},
		{Ran: "3 Deployments of OSDs"},
	} {
		if ok, why := evidence.CanBootstrap(); ok || why == "" {
			t.Errorf("%+v: CanBootstrap = %t, %q; want false with a reason", evidence, ok, why)
		}
	}
}
