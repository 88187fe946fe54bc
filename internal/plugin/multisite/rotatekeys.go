package multisite

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// RotateRealmKeys puts a new key into the realm's Secret, and copies it to the Secret in the other cluster. The operators
// then switch their zones to it, and RotateRealmKeys waits until the previous key is invalid. If an earlier rotation is
// unfinished, it continues that one instead of making another key.
func RotateRealmKeys(
	ctx context.Context, p *plugin.Plugin, target plugin.Target, realm string, other *plugin.Plugin, otherTarget plugin.Target,
) (none plugin.Outcome, _ error) {
	found, err := readZones(ctx, p, target, func(s rgw.Site) bool { return s.Realm == realm })
	if err != nil {
		return none, err
	}

	found = slices.DeleteFunc(found, func(z *zone) bool { return z.Secondary() })
	if len(found) == 0 {
		return none, fmt.Errorf("this cluster does not have the master zone of a realm %s; run the command against the one that does", realm)
	}

	master := found[0]
	user, err := master.site.ReadSystemUser(ctx, master)
	if err != nil {
		return none, err
	}
	currentAccessKey := rgw.SystemKey(master.Zone).Access
	if rgw.UserKey(user, currentAccessKey).IsZero() {
		return none, fmt.Errorf("the zone's system key is not one of user %s; rotate it with radosgw-admin", master.site.SystemUser())
	}

	keys, err := master.editKeys(ctx, func(have rgw.RealmKeys) rgw.RealmKeys {
		// A rotation is unfinished for as long as the system user still has the key that the Secret names as the previous one.
		if rgw.UserKey(user, have.Previous).IsZero() {
			return rgw.RealmKeys{Key: rgw.NewKey(), Previous: currentAccessKey}
		}
		p.Progress("Continuing the unfinished rotation")
		return have
	})
	if err != nil {
		return none, err
	}

	unfinished := func(err error) error {
		return fmt.Errorf("%w; the previous key stays valid until all zones use the new one, and running the command again continues", err)
	}
	peers, err := master.readPeers(ctx, other, otherTarget)
	if err != nil {
		return none, unfinished(err)
	}

	// The zones of one cluster share the realm's Secret, so one edit is enough.
	if len(peers) > 0 {
		if _, err := peers[0].editKeys(ctx, func(rgw.RealmKeys) rgw.RealmKeys { return keys }); err != nil {
			return none, unfinished(err)
		}
	}

	err = p.Await(ctx, func(ctx context.Context) (string, error) {
		rotating, err := master.readCondition(ctx, names.ConditionRotatingKeys, "")
		if err != nil {
			return "", err
		}
		if rotating.Message != "" {
			return strings.TrimPrefix(rotating.Message, "waiting for "), nil
		}

		// Without the condition, the operator has either finished or not begun. Only Ceph shows which.
		user, err = master.site.ReadSystemUser(ctx, master)
		if err != nil {
			return "", err
		}
		if rgw.UserKey(user, keys.Previous).IsZero() {
			return "", nil
		}
		return "the operator to read the Secret, which it does every minute", nil
	})
	if err != nil {
		return none, unfinished(err)
	}

	done := plugin.Done("all zones of realm %s use the new key, and the previous one has been removed", realm)
	if n := len(user.List("keys")); n > 1 { // as when the Secret was reverted during an earlier rotation
		done.Notes = []string{fmt.Sprintf("User %s still has %d keys, each with full access. Remove those that are not in the Secret with `%s`",
			master.site.SystemUser(), n, master.site.Advice("key rm --uid="+master.site.SystemUser()+" --access-key=KEY"))}
	}
	return done, nil
}

// editKeys changes the keys in the realm's Secret, and returns them.
func (z *zone) editKeys(ctx context.Context, edit func(rgw.RealmKeys) rgw.RealmKeys) (keys rgw.RealmKeys, _ error) {
	var secret corev1.Secret
	name := (&cephv1.CephObjectRealm{Name: z.site.Realm}).KeysSecretName()
	action := fmt.Sprintf("changing Secret %s/%s", z.object.Namespace, name)
	if err := z.p.Client.Get(ctx, client.ObjectKey{Namespace: z.object.Namespace, Name: name}, &secret); err != nil {
		return keys, plugin.Explain(err, action)
	}

	keys = edit(rgw.ParseRealmKeys(secret.Data))
	data := map[string][]byte{}
	maps.Copy(data, secret.Data)
	maps.Copy(data, keys.Data())
	secret.Data = data
	err := z.p.Client.Update(ctx, &secret)
	return keys, plugin.Explain(err, action)
}
