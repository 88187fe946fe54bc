package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
)

var deleteOrForce = advice.Do("delete them, or set the annotation " + names.ForceDeletionAnnotation + "=true to destroy the account with its data")

const reasonAccountsDenied = "AccountsDenied"

func accountStore(a *cephv1.CephObjectStoreAccount) kit.Key {
	return kit.Key{Namespace: a.Namespace, Name: a.Spec.Store}
}

// recordedID returns the account that belongs to the object. It is recorded before it is created.
func recordedID(a *cephv1.CephObjectStoreAccount) string {
	return ptr.Deref(a.Status, cephv1.ObjectStoreAccountStatus{}).AccountID
}

// accountID returns the account's ID: the recorded one, the one in the spec, or else one derived from the object's UID.
func accountID(account *cephv1.CephObjectStoreAccount) string {
	n, _ := strconv.ParseUint(names.Hash(string(account.UID))[:14], 16, 64) // 14 hex digits fit in 17 decimal ones
	return cmp.Or(recordedID(account), account.Spec.AccountID, fmt.Sprintf("RGW%017d", n))
}

// inherits reports whether a new object asks for the account of a deleted one, by its ID or else by its name. Both are in
// the store's namespace, so the account does not change its tenant.
func inherits(heir, earlier *cephv1.CephObjectStoreAccount) bool {
	isNew := heir.DeletionTimestamp == nil && recordedID(heir) == ""
	if !isNew || earlier.DeletionTimestamp == nil || recordedID(earlier) == "" {
		return false
	}
	if heir.Spec.AccountID != "" {
		return heir.Spec.AccountID == recordedID(earlier)
	}
	return heir.EffectiveName() == earlier.EffectiveName()
}

type accounts struct {
	base[*cephv1.CephObjectStoreAccount]
}

// DefineAccounts returns the controller of CephObjectStoreAccounts.
func DefineAccounts(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	c := accounts{base[*cephv1.CephObjectStoreAccount]{reader, stores, accountStore}}
	options := c.options(&cephv1.CephObjectStoreAccountList{})

	// An account is deleted only after the users that have joined it.
	options.Dependents = []kit.Dependent{{Object: &cephv1.CephObjectStoreUser{}, Parents: func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
		if u := obj.(*cephv1.CephObjectStoreUser); u.Spec.AccountRef != nil {
			return []kit.Key{{Namespace: u.Namespace, Name: u.Spec.AccountRef.Name}}
		}
		return nil
	}}}

	return child.Define(reader, c, options)
}

// accountState is the observed state of a CephObjectStoreAccount.
type accountState struct {
	// login is the account's root user and its Secret. As with Rook, the user's ID is the object's UID.
	login
	// account is the account in RGW, or nil.
	account *admin.Account
	// nameTaken means that another account has the name that this one is about to get.
	nameTaken bool
	// rival is another object that has recorded the same ID.
	rival *cephv1.CephObjectStoreAccount
	// When an object is renamed, the new one takes over the account of the deleted one. In the new object's state, earlier is
	// the deleted one. In the deleted object's state, heir is the new one. Otherwise they are nil.
	earlier, heir *cephv1.CephObjectStoreAccount
	// purgeSite and quotaSite are the realm, zone group and zone for radosgw-admin, which works only for a local store.
	// purgeSite is set for a forced deletion, which destroys the account with its data.
	purgeSite *rgw.Site
	// quotaSite is set if the account has managed quotas.
	quotaSite *rgw.Site
}

// New implements child.Controller.
func (accounts) New() *cephv1.CephObjectStoreAccount { return &cephv1.CephObjectStoreAccount{} }

// Observe implements child.Controller.
func (c accounts) Observe(ctx context.Context, account *cephv1.CephObjectStoreAccount, cluster access.Cluster) (observed accountState, err error) {
	deleting := !account.DeletionTimestamp.IsZero()
	if deleting && recordedID(account) == "" {
		return observed, nil
	}

	store, err := c.open(ctx, account, cluster)
	if errors.Is(err, errStoreGone) {
		return observed, nil
	}
	if err != nil {
		return observed, err
	}

	if observed.login, err = c.observeLogin(ctx, account, store, string(account.UID), account.RootUserSecretName(), account.Spec.KeyOverlap); err != nil {
		return observed, err
	}
	if observed.account, err = readAccount(ctx, store, account); err != nil {
		return observed, err
	}

	all, err := c.inStore(ctx, &cephv1.CephObjectStoreAccountList{}, accountStore(account), client.InNamespace(account.Namespace))
	if err != nil {
		return observed, err
	}
	for _, other := range all {
		sameAccount := other.Name != account.Name && recordedID(other) == accountID(account)
		otherStays := other.DeletionTimestamp == nil
		switch {
		case inherits(account, other):
			observed.earlier = other
		case inherits(other, account):
			observed.heir = other
		// A deletion must leave an account that any other object has recorded.
		case sameAccount && deleting:
			observed.rival = other
		// An object that has recorded the ID wins over one that has not. If both have, the older one wins.
		case sameAccount && otherStays && child.Precedes(other, account, true, recordedID(account) != ""):
			observed.rival = other
		}
	}

	switch {
	case deleting && child.Forced(account) && !observed.store.Spec.IsExternal():
		observed.purgeSite, err = bucketnames.SiteOf(ctx, c.reader.Live, observed.store)
	case deleting && observed.User != nil:
		observed.buckets, err = store.Admin.ListUsersBuckets(ctx, observed.User.ID)
	case !deleting && (observed.account == nil || observed.account.Name != account.EffectiveName()):
		// The account is about to be created or renamed, so its name must be free.
		_, err = store.Request(ctx, store.AdminKey(), http.MethodGet, "/admin/account?name="+url.QueryEscape(account.EffectiveName()), nil)
		observed.nameTaken = err == nil
		err = objectstore.Ignore(err, "NoSuchKey")
	}
	if err != nil {
		return observed, err
	}

	if !deleting && managesQuotas(account) && !observed.store.Spec.IsExternal() {
		observed.quotaSite, err = bucketnames.SiteOf(ctx, c.reader.Live, observed.store)
	}
	return observed, err
}

// readAccount returns the object's account in RGW, or nil if it does not exist.
func readAccount(ctx context.Context, store *objectstore.Store, obj *cephv1.CephObjectStoreAccount) (*admin.Account, error) {
	account, err := store.Admin.GetAccount(ctx, accountID(obj))
	switch {
	case err == nil:
		return &account, nil
	case objectstore.HasCode(err, "MethodNotAllowed"):
		return nil, kit.Waiting(*kit.NeedsCeph("spec.store: an account in store "+obj.Spec.Store, "19"))
	case objectstore.HasCode(err, "AccessDenied"):
		// Ceph 19 checks for the capability "account", which does not exist, instead of "accounts".
		return nil, kit.Waiting(kit.Wait{Reason: reasonAccountsDenied, Severity: cephv1.Blocked, For: time.Minute,
			Message: fmt.Sprintf("the gateway of store %s does not let %s read accounts", obj.Spec.Store, objectstore.AdminUser),
			Remedy: advice.Do("give that user the capability accounts=*").
				Then("on Ceph 19, upgrade to Ceph 20, or give it the flag --system in the store's realm")})
	case objectstore.HasCode(err, "NoSuchKey"):
		return nil, nil
	}
	return nil, fmt.Errorf("reading account %s: %w", accountID(obj), err)
}

// managesQuotas reports whether the spec has quotas, or had some that are not reset yet. Otherwise the
// limits are left alone: under Rook they could only be set by hand.
func managesQuotas(a *cephv1.CephObjectStoreAccount) bool {
	return a.Spec.Quotas != nil || (a.Status != nil && a.Status.QuotasManaged)
}

// Plan implements child.Controller.
func (accounts) Plan(account *cephv1.CephObjectStoreAccount, _ access.Cluster, observed accountState) (plan kit.Plan) {
	want := admin.Account{ID: accountID(account), Name: account.EffectiveName()}
	status := ptr.Deref(account.Status, cephv1.ObjectStoreAccountStatus{})
	status.AccountID = want.ID
	// The status records the ID, and that quotas are managed, before RGW is changed. A crash then cannot leave an account or a
	// quota that the object does not know of.
	statusUpToDate := status.QuotasManaged == managesQuotas(account) && recordedID(account) != ""
	status.QuotasManaged = managesQuotas(account)
	plan.Status = &cephv1.CephObjectStoreAccount{Status: &status}

	refusal := observed.checkSecret(account)
	switch {
	case observed.earlier != nil:
		status.AccountID = recordedID(observed.earlier)
		status.QuotasManaged = managesQuotas(observed.earlier)
		return child.Record(plan.Status, "taking over the account of "+kit.Name(observed.earlier))
	case account.Spec.AccountID != "" && account.Spec.AccountID != want.ID:
		return kit.Plan{Err: kit.Terminal("spec.accountID", "the account already has the ID %s", want.ID)}
	case observed.rival != nil:
		return child.Conflict("spec.accountID", "account %s belongs to %s", want.ID, kit.Name(observed.rival))
	case observed.account != nil && recordedID(account) == "":
		return child.Conflict("spec.accountID", "account %s exists and was not created for this object", want.ID)
	case observed.nameTaken:
		return child.Conflict("spec.name", "another account is named %q", want.Name)
	case refusal != nil:
		return *refusal
	case !statusUpToDate:
		return child.Record(plan.Status, "setting up account "+want.ID)
	case observed.account == nil:
		plan.Do = append(plan.Do, saveAccount("creating", (*admin.API).CreateAccount, want))
	case observed.account.Name != want.Name:
		plan.Do = append(plan.Do, saveAccount("renaming", (*admin.API).ModifyAccount, want))
	}

	if observed.account != nil && status.QuotasManaged {
		quotas := observed.planQuotas(ptr.Deref(account.Spec.Quotas, cephv1.ObjectUserQuotaSpec{}))
		plan.Do = append(plan.Do, quotas.Do...)
		plan.Err = quotas.Err
		plan.Wait = quotas.Wait
		// Quotas that were removed from the spec stay managed until they have been reset.
		status.QuotasManaged = account.Spec.Quotas != nil || len(quotas.Do) > 0
	}

	// The rest of the plan is for the root user and its Secret.
	root := admin.User{
		ID:          string(account.UID),
		DisplayName: cmp.Or(ptr.Deref(account.Spec.RootUser, cephv1.AccountRootUserSpec{}).DisplayName, fmt.Sprintf("%.64s", "root-"+account.Name)),
	}
	switch {
	case !account.RootUserWanted():
		status.RootAccountSecretName = nil
		if observed.User != nil {
			plan.Do = append(plan.Do, rgwuser.Remove(root.ID))
		}
		if observed.Published != nil {
			plan.Do = append(plan.Do, kit.Delete{Object: observed.Published})
		}
		return plan
	case observed.User == nil:
		root.AccountID = want.ID
		root.AccountRoot = new(true)
		plan.Do = append(plan.Do, rgwuser.Create(root))
		return plan
	case observed.User.DisplayName != root.DisplayName:
		plan.Do = append(plan.Do, rgwuser.Modify(root))
	}

	status.RootAccountSecretName = new(account.RootUserSecretName())
	keys, _ := observed.Plan(observed.secret(account, "account"))
	return kit.Join(plan, keys)
}

// planQuotas plans the limits of an existing account.
func (s accountState) planQuotas(limits cephv1.ObjectUserQuotaSpec) (plan kit.Plan) {
	id := s.account.ID
	buckets := int64(min(ptr.Deref(limits.MaxBuckets, defaultMaxBuckets), math.MaxInt32))
	want, err := parseQuota(limits)
	switch {
	case err != nil:
		return kit.Plan{Err: err}
	case buckets < 0: // the gateway would store 0, which means no limit
		return kit.Plan{Err: kit.Terminal("spec.quotas.maxBuckets", "it cannot be negative for an account; use 0 for no limit")}
	case !ptr.Equal(s.account.MaxBuckets, &buckets):
		plan.Do = append(plan.Do, saveAccount("limiting the buckets of", (*admin.API).ModifyAccount, admin.Account{ID: id, MaxBuckets: &buckets}))
	}

	want = asStored(want)
	if want == asStored(rgwuser.QuotaOf(s.account.Quota)) {
		return plan
	}

	switch {
	case s.quotaSite != nil:
		plan.Do = append(plan.Do, s.quotaSite.SetAccountQuota(id, want.Bytes, want.Objects))
	// The store is external. If the spec sets no limit, the provider's limits stay, and there is nothing to report.
	case want != rgwuser.Quota{Bytes: rgwuser.Unlimited, Objects: rgwuser.Unlimited}:
		plan.Wait = &kit.Wait{Reason: kit.ReasonInvalidSpec, Severity: cephv1.Blocked, For: time.Minute,
			Message: "spec.quotas: the operator cannot limit size or objects in the external store " + s.store.Name,
			Remedy:  advice.Do("remove maxSize and maxObjects, or have the provider set and enable the same quota for account %s", id)}
	}
	return plan
}

// asStored returns an account's quota as RGW reports it after it was set, with the size rounded up to whole KiB.
func asStored(quota rgwuser.Quota) rgwuser.Quota {
	if quota.Bytes >= rgw.NoSizeLimit-1023 {
		quota.Bytes = rgwuser.Unlimited
	} else if quota.Bytes > 0 {
		quota.Bytes = (quota.Bytes + 1023) &^ 1023
	}
	return quota
}

// saveAccount returns the action that passes account to call, which creates or modifies it. verb begins the description.
func saveAccount(verb string, call func(*admin.API, context.Context, admin.Account) (admin.Account, error), account admin.Account) kit.Action {
	return objectstore.Change{What: verb + " account " + account.ID, Run: func(ctx context.Context, store *objectstore.Store) error {
		_, err := call(store.Admin, ctx, account)
		return err
	}}
}

// Teardown implements child.Controller. The root user stays while there are buckets to empty.
func (accounts) Teardown(account *cephv1.CephObjectStoreAccount, _ access.Cluster, observed accountState) kit.Plan {
	switch {
	case observed.account == nil:
		return kit.Plan{}
	case observed.rival != nil && observed.User != nil: // the account stays with the other object, which has a root user of its own
		return kit.Plan{Do: []kit.Action{rgwuser.Remove(observed.User.ID)}}
	case observed.rival != nil:
		return kit.Plan{}
	case observed.heir != nil:
		message := "waiting for " + kit.Name(observed.heir) + " to take over the account"
		return kit.Plan{Wait: &kit.Wait{Reason: kit.ReasonInProgress, Message: message, For: 2 * time.Second}}
	case observed.zonesWait != nil:
		return kit.Plan{Wait: observed.zonesWait}
	case observed.purgeSite != nil:
		if hold := kit.HoldDestruction(account); hold != nil {
			return kit.Plan{Wait: hold}
		}
		return kit.Plan{Do: []kit.Action{kit.IfStillPlanned(observed.purgeSite.Command("account rm", "--account-id="+observed.account.ID, "--purge-data"))}}
	case len(observed.buckets) > 0:
		return observed.awaitBuckets("", deleteOrForce)
	case observed.User != nil:
		return kit.Plan{Do: []kit.Action{rgwuser.Remove(observed.User.ID)}}
	}

	deleteAccount := func(ctx context.Context, store *objectstore.Store) error {
		err := store.Admin.DeleteAccount(ctx, observed.account.ID)
		if objectstore.HasCode(err, "BucketNotEmpty", "BucketAlreadyExists") { // the message says what is left
			return kit.Waiting(kit.Wait{Reason: kit.ReasonHasDependents, Message: err.Error(), Remedy: deleteOrForce, Severity: cephv1.Blocked})
		}
		return objectstore.Ignore(err, "NoSuchKey")
	}
	return kit.Plan{Do: []kit.Action{objectstore.Change{What: "deleting account " + observed.account.ID, Run: deleteAccount}}}
}
