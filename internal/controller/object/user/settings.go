package user

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// defaultMaxBuckets is Rook's default, and that of rgw_user_max_buckets and of accounts.
const defaultMaxBuckets = 1000

// iamName matches the display names that RGW accepts in an account.
var iamName = regexp.MustCompile(`^[\w+=,.@-]{1,64}$`)

// planSettings creates the user, or updates everything but its keys.
func (s userState) planSettings(user *cephv1.CephObjectStoreUser) (plan kit.Plan) {
	have := ptr.Deref(s.User, admin.User{})
	limits := ptr.Deref(user.Spec.Quotas, cephv1.ObjectUserQuotaSpec{})
	want := admin.User{
		ID:          user.Name,
		DisplayName: user.EffectiveDisplayName(),
		OpMask:      opMask(user.Spec.OpMask),
		MaxBuckets:  new(min(max(-1, ptr.Deref(limits.MaxBuckets, defaultMaxBuckets)), math.MaxInt32)),
	}

	quota, err := parseQuota(limits)
	if err != nil {
		return kit.Plan{Err: err}
	}
	if !placementOf(have).satisfies(desiredPlacement(user)) {
		if err := s.zone.check(desiredPlacement(user)); err != nil {
			return kit.Plan{Err: err}
		}
	}

	haveCaps := capSet(have.Caps)
	wantCaps := capSet(capabilities(user.Spec.Capabilities))
	add := strings.Join(sets.List(wantCaps.Difference(haveCaps)), ";")
	remove := strings.Join(sets.List(haveCaps.Difference(wantCaps)), ";")
	untrusted := refusal.Capabilities(s.store, user.Namespace)

	// The capabilities and the display name are checked first, so that a user with an invalid spec is not created.
	switch {
	case add != "" && untrusted != nil:
		plan.Err = child.Refuse(untrusted)
	case s.account != "" && !iamName.MatchString(want.DisplayName):
		plan.Err = kit.Terminal("spec.displayName", "in an account it must be at most 64 letters, digits and _+=,.@-")
	case s.User == nil:
		// The request that creates the user also grants its capabilities, so none are left to add below.
		want.Email = markerEmail(user)
		want.AccountID = s.account
		want.UserCaps = add
		add = ""
		want.GenerateKey = new(len(s.Supplied) == 0) // supplied keys follow, because this request would have them in its URL

		// The request also sets the placement, which have must reflect for setPlacement below. The storage class follows in a
		// request of its own, whose form depends on the gateway's version.
		want.DefaultPlacement = user.Spec.DefaultPlacement
		have.DefaultPlacement = user.Spec.DefaultPlacement
		plan.Do = append(plan.Do, rgwuser.Create(want))
	case s.account != "" && have.AccountID != s.account:
		plan.Err = kit.Terminal("spec.accountRef", "the user exists outside this account; create another user")
	case have.DisplayName != want.DisplayName || have.OpMask != want.OpMask || !ptr.Equal(have.MaxBuckets, want.MaxBuckets):
		plan.Do = append(plan.Do, rgwuser.Modify(want))
	}
	if plan.Err != nil {
		return plan
	}

	plan.Do = slices.Concat(
		plan.Do,
		quota.Set(have.UserQuota, user.Name, ""),
		changeCaps("revoking", (*admin.API).RemoveUserCap, user.Name, remove),
		changeCaps("granting", (*admin.API).AddUserCap, user.Name, add),
		setPlacement(user.Name, placementOf(have), desiredPlacement(user)),
	)
	return plan
}

// parseQuota returns the limits on size and objects. An error is terminal.
func parseQuota(limits cephv1.ObjectUserQuotaSpec) (rgwuser.Quota, error) {
	quota := rgwuser.Quota{Bytes: rgwuser.Unlimited, Objects: max(rgwuser.Unlimited, ptr.Deref(limits.MaxObjects, rgwuser.Unlimited))}
	if limits.MaxSize != nil {
		size := limits.MaxSize.DeepCopy() // its methods modify it
		var ok bool
		quota.Bytes, ok = validate.Whole(size)
		if !ok || quota.Bytes < rgwuser.Unlimited {
			return quota, kit.Terminal("spec.quotas.maxSize", "%s is not a number of bytes such as 10Gi", &size)
		}
	}
	return quota, nil
}

// changeCaps returns the action, if any is needed, that passes caps, such as "users=read;usage=read", to call.
func changeCaps(verb string, call func(*admin.API, context.Context, string, string) ([]admin.UserCapSpec, error), id, caps string) []kit.Action {
	if caps == "" {
		return nil
	}

	run := func(ctx context.Context, store *objectstore.Store) error {
		_, err := call(store.Admin, ctx, id, caps)
		return err
	}
	return []kit.Action{objectstore.Change{What: verb + " " + caps + " for spec.capabilities", Run: run}}
}

// opMask returns the mask as RGW prints it. An absent list allows everything, an empty one nothing.
func opMask(ops []cephv1.ObjectUserOpMask) string {
	names := slices.DeleteFunc([]string{"read", "write", "delete"}, func(op string) bool {
		return ops != nil && !slices.Contains(ops, cephv1.ObjectUserOpMask(op))
	})
	return cmp.Or(strings.Join(names, ", "), "<none>")
}

// capabilities returns the capabilities of a spec under RGW's names. Those that are not set have no permission.
func capabilities(spec *cephv1.ObjectUserCapSpec) (caps []admin.UserCapSpec) {
	perms := ptr.Deref(spec, cephv1.ObjectUserCapSpec{})
	for kind, perm := range map[string]string{
		"users":                  perms.User + "," + perms.Users,
		"buckets":                perms.Bucket + "," + perms.Buckets,
		"user-info-without-keys": perms.UserInfoWithoutKeys,
		"accounts":               perms.Accounts,
		"metadata":               perms.MetaData,
		"usage":                  perms.Usage,
		"zone":                   perms.Zone,
		"roles":                  perms.Roles,
		"info":                   perms.Info,
		"amz-cache":              perms.AMZCache,
		"bilog":                  perms.BiLog,
		"mdlog":                  perms.MdLog,
		"datalog":                perms.DataLog,
		"user-policy":            perms.UserPolicy,
		"oidc-provider":          perms.OidcProvider,
		"ratelimit":              perms.RateLimit,
	} {
		caps = append(caps, admin.UserCapSpec{Type: kind, Perm: perm})
	}
	return caps
}

// capSet splits capabilities into "users=read" and "users=write", so that a change never revokes
// one that stays.
func capSet(caps []admin.UserCapSpec) sets.Set[string] {
	set := sets.New[string]()
	for _, c := range caps {
		for _, perm := range []string{"read", "write"} {
			if strings.Contains(c.Perm, perm) || strings.Contains(c.Perm, "*") {
				set.Insert(c.Type + "=" + perm)
			}
		}
	}
	return set
}
