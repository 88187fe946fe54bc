package config

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// answering returns a Client that gets the reply out to every command.
func answering(out string) Client {
	return New(ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
		return ceph.Reply{Out: []byte(out)}, nil
	}))
}

func TestDump(t *testing.T) {
	// As Ceph 20.2.4 writes it.
	c := answering("\n" + `[{"section":"osd","name":"osd_max_backfills","value":"2","level":"advanced","can_update_at_runtime":true,"mask":"class:hdd"},{"section":"global","name":"mon_allow_pool_delete","value":"true","level":"advanced","can_update_at_runtime":true,"mask":""}]`)
	options, err := c.Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"osd/class:hdd", "global"}, []string{options[0].Who(), options[1].Who()}); d != "" {
		t.Error(d)
	}
}

func TestSecretsDoNotShow(t *testing.T) {
	c := answering("canary")
	for _, change := range []ceph.Change{SetSecret("client.rgw", "password", ceph.NewSecret("canary")), SetKey("k", []byte("canary"))} {
		wire, err := change.Command.Wire()
		if printed := fmt.Sprintf("%+v %#v", change, change); strings.Contains(printed, "canary") {
			t.Errorf("the change prints its secret: %s", printed)
		}
		if err != nil || !strings.Contains(string(wire)+string(change.Command.In), "canary") {
			t.Errorf("%v does not send the value: %v", change, err)
		}
	}
	if v, err := c.GetKey(t.Context(), "k"); err != nil || strings.Contains(fmt.Sprint(v), "canary") || v.Reveal() != "canary" {
		t.Errorf("GetKey = %v, %v, want the value as a Secret that does not print", v, err)
	}
}
