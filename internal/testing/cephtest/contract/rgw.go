package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

var site = rgw.Site{Realm: "contract", Group: "contract", Zone: "contract"}

// admin runs radosgw-admin and checks its exit code.
func (s *suite) admin(t *testing.T, errno syscall.Errno, commands ...rgw.Command) {
	t.Helper()
	for _, c := range commands {
		if err := c.Do(t.Context(), s.c); (err != nil || errno != 0) && !errors.Is(err, errno) {
			t.Errorf("%v: %v, want %v", c, err, wantErrno(errno))
		}
	}
}

func (s *suite) document(t *testing.T, kind string) rgw.Document {
	t.Helper()
	d, err := site.Get(t.Context(), rgw.Tool(s.c), kind)
	succeeds(t, err)
	return d
}

// radosgwAdmin takes a realm through its lifecycle.
func (s *suite) radosgwAdmin(t *testing.T) {
	ctx, command := t.Context(), site.Command
	s.usePools(t, rgw.RootPool, "contract-rgw")
	prints(t, "{map[] map[] map[] map[]}")(site.Read(ctx, rgw.Tool(s.c)))
	create := []rgw.Command{
		command("realm create"), command("zonegroup create", "--master", "--disable-feature=notification_v2"), command("zone create", "--master"),
	}
	s.admin(t, 0, create...)
	s.admin(t, syscall.EEXIST, create...)
	s.admin(t, 0, command("realm default"))
	prints(t, "[resharding]")(s.document(t, "zonegroup").Strings("enabled_features"), nil)

	// Each of the zone's pools becomes a namespace of one.
	inOnePool := regexp.MustCompile(`contract\.rgw\.([\w.-]+):?`).ReplaceAllString(s.document(t, "zone").JSON(), "contract-rgw:$1")
	zone, err := ceph.Decode[rgw.Document]("zone get", []byte(inOnePool))
	succeeds(t, err)
	s.admin(t, 0, site.Set("zone", zone))
	for _, join := range []rgw.Command{
		command("zone modify", "--master", "--endpoints=http://127.0.0.1:1"), command("zonegroup add", "--endpoints=http://127.0.0.1:1"),
	} {
		group := s.document(t, "zonegroup")
		group["zones"] = []rgw.Document{}
		s.admin(t, 0, site.Set("zonegroup", group), join)
		zones := s.document(t, "zonegroup").List("zones")
		if len(zones) != 1 || zones[0].Text("id") != zone.Text("id") || fmt.Sprint(zones[0].Strings("endpoints")) != "[http://127.0.0.1:1]" {
			t.Fatalf("after %v the zones are %v", join, zones)
		}
	}

	s.admin(t, 0, command("period update", "--commit"))
	first, err := site.Read(ctx, rgw.Tool(s.c))
	if err != nil || first.Master().Text("name") != site.Zone || first.Secondary() || first.Foreign() {
		t.Fatalf("after the first commit: %+v, %v", first, err)
	}
	commit := rgw.Commit{Site: site, Base: first.Period, Group: first.Committed()}
	succeeds(t, commit.Run(ctx, rgw.Tool(s.c)))
	if err := commit.Run(ctx, rgw.Tool(s.c)); !errors.Is(err, rgw.ErrStalePeriod) {
		t.Errorf("a commit on an old period: %v", err)
	}
	realm, period := s.document(t, "realm"), s.document(t, "period")
	prints(t, "1")(rgw.ComparePeriods(period, first.Period), nil)

	t.Run("users", s.gatewayUsers)
	// A master syncs from nobody. TestMultisiteFailover has the secondary's side.
	head, err := site.MetadataLog(ctx, rgw.Tool(s.c), period)
	prints(t, "64")(len(head), err)
	prints(t, "64")(site.MetadataBehind(ctx, rgw.Tool(s.c), period, head))

	s.admin(t, 0, command("zone delete"), command("zonegroup delete"), command("realm rm"))
	prints(t, "{map[] map[] map[] map[]}")(site.Read(ctx, rgw.Tool(s.c)))
	s.admin(t, 0, site.Pull(func(_ context.Context, _, target string, _ []byte) ([]byte, error) {
		if strings.HasPrefix(target, "/admin/realm/period") {
			return []byte(period.JSON()), nil
		}
		return []byte(realm.JSON()), nil
	}))
	pulled, err := site.Read(ctx, rgw.Tool(s.c))
	if err != nil || pulled.Realm.Text("id") != realm.Text("id") || rgw.ComparePeriods(pulled.Period, period) != 0 || pulled.Group == nil || pulled.Zone != nil {
		t.Errorf("pulled: %+v, %v", pulled, err)
	}
}

func (s *suite) gatewayUsers(t *testing.T) {
	ctx, command := t.Context(), site.Command
	user := func(id string, keys int, caps string) *rgw.User {
		t.Helper()
		u, err := site.User(ctx, rgw.Tool(s.c), id)
		if err != nil || u == nil || len(u.Keys) != keys || fmt.Sprint(u.Caps) != caps {
			t.Fatalf("user %s: %+v, %v; want %d keys and %s", id, u, err, keys, caps)
		}
		return u
	}
	s.admin(t, 0, command("user create", "--uid=ann", "--display-name=A", "--caps=users=*"))
	s.admin(t, syscall.EEXIST, command("user create", "--uid=ann", "--display-name=B"))
	s.admin(t, 0, command("caps add", "--uid=ann", "--caps=users=*;usage=read", "--yes-i-really-mean-it"),
		command("key create", "--uid=ann", "--key-type=s3", "--gen-access-key", "--gen-secret"))
	ann := user("ann", 2, "[{usage read} {users *}]")
	prints(t, "{false -1 -1}")(ann.Quota, nil)

	// A bucket needs a gateway, so TestQuotaContract in package objectstoretest has the stats of one that exists.
	prints(t, "[]")(site.BucketStatsOfUser(ctx, rgw.Tool(s.c), "ann"))
	if stats, err := site.BucketStats(ctx, rgw.Tool(s.c), "missing"); err == nil {
		t.Errorf("the stats of a missing bucket are %+v, want an error", stats)
	}

	s.admin(t, 0, command("user rm", "--uid=ann"))
	s.admin(t, syscall.ENOENT, command("user rm", "--uid=ann"))
	prints(t, "<nil>")(site.User(ctx, rgw.Tool(s.c), "ann"))

	key := rgw.Key{Access: ceph.NewSecret("ACCESS"), Secret: ceph.NewSecret("secret")}
	prints(t, "map[]")(site.ReadSystemUser(ctx, rgw.Tool(s.c)))
	s.admin(t, 0, site.PutSystemUser(key))
	prints(t, "true")(user(site.SystemUser(), 1, "[]").Keys[0].Equal(key), nil)
	s.rotateSystemKey(t, key)

	if s.reef {
		return // it has no accounts
	}
	const id = "RGW00000000000000007"
	const account = "--account-id=" + id
	s.admin(t, 0, command("account create", account))
	s.accountQuota(t, site.SetAccountQuota(id, 10<<30+1, -1), "{true 10737419264 -1}")
	s.accountQuota(t, site.SetAccountQuota(id, -1, 5e9), "{true 4611686018427387904 5000000000}")
	s.accountQuota(t, site.SetAccountQuota(id, -1, -1), "{false 4611686018427387904 -1}")
	s.admin(t, 0, command("account rm", account, "--purge-data"))
	s.admin(t, syscall.ENOENT, command("account rm", account, "--purge-data"), site.SetAccountQuota(id, 1, 1))
}

func (s *suite) rotateSystemKey(t *testing.T, old rgw.Key) {
	key, index := rgw.NewKey(), rgw.Location(s.document(t, "zone").Text("user_keys_pool"))
	read := func(hasOld, hasNew bool) rgw.Document {
		t.Helper()
		user, err := site.ReadSystemUser(t.Context(), rgw.Tool(s.c))
		prints(t, fmt.Sprint(hasOld, hasNew))(fmt.Sprint(rgw.UserKey(user, old.Access).Equal(old), rgw.UserKey(user, key.Access).Equal(key)), err)
		prints(t, "true")(user["system"], nil)
		prints(t, fmt.Sprint(hasOld))(index.Has(t.Context(), s.c, old.Access.Reveal()))
		return user
	}
	s.admin(t, 0, site.AddSystemKey(read(true, false), key))
	s.admin(t, 0, site.RemoveSystemKey(read(true, true), old.Access))
	read(false, true)
}

// accountQuota runs a quota command, which prints the account.
func (s *suite) accountQuota(t *testing.T, c rgw.Command, want string) {
	t.Helper()
	args := slices.Concat(strings.Fields(c.Verb), c.Flags, []string{"--rgw-realm=" + site.Realm, "--rgw-zonegroup=" + site.Group, "--rgw-zone=" + site.Zone})
	out, err := ceph.ObjectsOf(s.c).(tool.Runner).Run(t.Context(), tool.Call{Program: "radosgw-admin", Args: args, Timeout: time.Minute})
	succeeds(t, err)
	var account struct{ Quota rgw.Quota }
	succeeds(t, json.Unmarshal(out.Stdout, &account))
	prints(t, want)(account.Quota, nil)
}
