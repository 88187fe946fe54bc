package objectstoretest

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// asAdmin is the user of a Call that the admin user sends. After the request, a Call lists words that the reply must
// have, or lack if they begin with "!". An error code among them means that the request must fail with it.
const asAdmin = ""

// TestGatewayContract pins the behaviour that the controllers rely on. It passes on the fake gateway
// and, with CASTELLAN_CONTRACT_RGW, on the real one.
func TestGatewayContract(t *testing.T) { onEachRelease(t, gatewayContract) }

// onEachRelease runs a contract on the real gateway, or on the fakes of Ceph 20 and 18.
func onEachRelease(t *testing.T, contract func(*testing.T, *Fixture)) {
	f := New(t)
	contract(t, f)

	isFake := f.Gateway != nil
	if isFake {
		t.Run("reef", func(t *testing.T) { contract(t, New(t).OnReef(t)) })
	}
}

// TestPlacementContract pins how a user's default placement and storage class are set.
func TestPlacementContract(t *testing.T) { onEachRelease(t, placementContract) }

func placementContract(t *testing.T, f *Fixture) {
	const (
		modify    = "POST /admin/user?uid=ann&default-placement=default-placement"
		placed    = `"default_placement":"default-placement"`
		withClass = `"default_storage_class":"STANDARD"`
	)
	f.Play(t,
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=A&default-placement=missing", "InvalidArgument"),
		Call(asAdmin, "GET /admin/user?uid=ann", "NoSuchUser"),
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=A&default-placement=default-placement", placed),
		Call(asAdmin, "POST /admin/user?uid=ann&default-placement=missing", "InvalidArgument"),
		Call(asAdmin, modify+"%2FMISSING", "InvalidArgument"),
		Call(asAdmin, "POST /admin/user?uid=ann&display-name=B", placed),
	)

	// Ceph 18 and 19 take the storage class as part of the placement rule, "placement/CLASS". Later releases have a parameter
	// for it. f.Reef does not tell Ceph 19 from 20, so the gateway is asked.
	_, err := f.Call(t.Context(), asAdmin, modify+"%2FSTANDARD")
	classInRule := err == nil
	if f.Reef && !classInRule {
		t.Errorf("a rule with a class: %v, want Ceph 18 to take it", err)
	}
	if classInRule {
		const noClass = `"default_storage_class":""` // these releases drop STANDARD
		f.Play(t, Call(asAdmin, "GET /admin/user?uid=ann", placed, noClass), Call(asAdmin, modify+"&default-storage-class=MISSING", placed, "!MISSING"))
		return
	}
	f.Play(t,
		Call(asAdmin, modify+"%2FSTANDARD", "InvalidArgument"),
		Call(asAdmin, modify+"&default-storage-class=MISSING", "InvalidArgument"),
		Call(asAdmin, modify+"&default-storage-class=STANDARD", placed, withClass),
	)
}

// TestSetUserKeyContract pins how a key is stored through the user's metadata entry.
func TestSetUserKeyContract(t *testing.T) { onEachRelease(t, setUserKeyContract) }

func setUserKeyContract(t *testing.T, f *Fixture) {
	const adminCaps = "/admin/user?caps&user-caps=metadata%3Dwrite&uid=" + objectstore.AdminUser
	gateway := f.RGW.As(f.RGW.AdminKey())
	set := func(user, access, secret string) error {
		return gateway.SetUserKey(t.Context(), user, rgw.Key{Access: ceph.NewSecret(access), Secret: ceph.NewSecret(secret)})
	}

	if state, err := gateway.State(t.Context()); err != nil || state.Secondary() {
		t.Errorf("State: secondary = %t, error = %v, want a zone that is its own master", state.Secondary(), err)
	}

	f.Play(t,
		Call(asAdmin, "DELETE "+adminCaps), // an earlier test may have granted it
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=Ann%C3%A9&email=a%40example.com&generate-key=false&max-buckets=7&op-mask=read&user-caps=usage%3Dread", "!access_key"),
		Call(asAdmin, "PUT /admin/user?quota&quota-type=user&uid=ann&enabled=true&max-size=1001&max-objects=5"),
		Call(asAdmin, "PUT /admin/user?uid=bo&display-name=B&access-key=BO&secret-key=s"),
	)
	if err := set("ann", "ANN", "s"); !objectstore.HasCode(err, "AccessDenied") {
		t.Errorf("without the capability: %v, want AccessDenied", err)
	}

	f.Play(t, Call(asAdmin, "PUT "+adminCaps))
	want, err := f.RGW.User(t.Context(), "ann")
	if err != nil {
		t.Fatal(err)
	}
	const secret = `a+b%2B/<&>"\ =`
	if err := errors.Join(set("ann", "ANN", "first"), set("ann", "ANN", secret), set("ann", "SECOND", "s")); err != nil {
		t.Fatal(err)
	}
	if err := set("ann", "BO", "stolen"); !objectstore.HasCode(err, "BucketAlreadyExists") {
		t.Errorf("with another user's access key: %v, want BucketAlreadyExists", err)
	}
	if err := set("nobody", "NONE", "s"); !objectstore.HasCode(err, "NoSuchKey") {
		t.Errorf("without the user: %v, want NoSuchKey", err)
	}

	got, err := f.RGW.User(t.Context(), "ann")
	if err != nil {
		t.Fatal(err)
	}
	if keys := objectstore.Keys(got); len(keys) != 2 || keys[0].Secret.Reveal() != secret {
		t.Errorf("the keys are %+v, want ANN with the secret %s, and SECOND", got.Keys, secret)
	}
	got.Keys = want.Keys
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the user is %+v, want only the keys of %+v to change", got, want)
	}
	f.Play(t, Call("ann", "GET /"), Call(asAdmin, "GET /admin/user?access-key=SECOND", `"user_id":"ann"`))
}

// TestQuotaContract pins how radosgw-admin prints quotas and usage. The tool must reach the gateway's cluster with its
// default configuration, and the gateway must serve the zone "default".
func TestQuotaContract(t *testing.T) {
	f := New(t)
	if f.Gateway != nil {
		t.Skip("needs a real gateway: CASTELLAN_CONTRACT_RGW")
	}
	f.Play(t,
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=A"),
		Call(asAdmin, "PUT /admin/user?quota&quota-type=user&uid=ann&enabled=true&max-size=2097152&max-objects=-1"),
		Call("ann", "PUT /one"),
		Call(asAdmin, "PUT /admin/bucket?quota&uid=ann&bucket=one&enabled=true&max-size=1048576&max-objects=10"),
		Call("ann", "PUT /one/file data"),
	)
	site := rgw.Site{Group: "default", Zone: "default"}

	user, err := site.User(t.Context(), tool.OS{}, "ann")
	if err != nil || user == nil {
		t.Fatalf("User = %v, %v, want the user ann", user, err)
	}
	if want := (rgw.Quota{Enabled: true, MaxSize: 2 << 20, MaxObjects: -1}); user.Quota != want {
		t.Errorf("the user's quota is %+v, want %+v", user.Quota, want)
	}

	want := rgw.BucketStats{Owner: "ann", Quota: rgw.Quota{Enabled: true, MaxSize: 1 << 20, MaxObjects: 10}}
	want.Usage.Main.Size = 4096 // four bytes take a whole block
	want.Usage.Main.Objects = 1

	stats, err := site.BucketStats(t.Context(), tool.OS{}, "one")
	if err != nil || stats != want {
		t.Errorf("BucketStats = %+v, %v, want %+v", stats, err, want)
	}

	buckets, err := site.BucketStatsOfUser(t.Context(), tool.OS{}, "ann")
	if err != nil || !slices.Equal(buckets, []rgw.BucketStats{want}) {
		t.Errorf("BucketStatsOfUser = %+v, %v, want only %+v", buckets, err, want)
	}
}

func gatewayContract(t *testing.T, f *Fixture) {
	const account = "RGW00000000000000007"
	decoded := `"a b+c"` // the gateway decodes a query parameter twice, and Ceph 18 only once
	if f.Reef {
		decoded = `"a+b%2Bc"`
	}
	f.Play(t,

		// Users, keys and quotas.
		Call(asAdmin, "GET /admin/user?uid=ann", "NoSuchUser"),
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=A&access-key=ANN&secret-key=s&max-buckets=1", `"op_mask":"read, write, delete"`),
		Call(asAdmin, "PUT /admin/user?uid=ann&display-name=A", "UserAlreadyExists"),
		Call(asAdmin, "PUT /admin/user?uid=bo&display-name=B&access-key=ANN&secret-key=s", "KeyExists"),
		Call(asAdmin, "PUT /admin/user?uid=bo&display-name=B&max-buckets=-5&user-caps=usage%3D*", `"max_buckets":-1`),
		Call(asAdmin, "DELETE /admin/user?caps&uid=bo&user-caps=usage%3Dwrite", `[{"type":"usage","perm":"read"}]`),
		Call(asAdmin, "POST /admin/user?uid=bo&display-name=a%2Bb%252Bc", decoded),
		Call(asAdmin, "GET /admin/user?access-key=ANN", `"user_id":"ann"`),
		Call(asAdmin, "GET /admin/user?access-key=NONE", "InvalidArgument"),
		Call(asAdmin, "PUT /admin/user?key&uid=bo&access-key=ANN&secret-key=x", "KeyExists"),
		Call(asAdmin, "PUT /admin/user?key&uid=nobody&access-key=ANN&secret-key=overwritten", `"user":"ann"`, "overwritten"),
		Call(asAdmin, "DELETE /admin/user?key&uid=ann&access-key=NONE", "InvalidAccessKeyId"),
		Call(asAdmin, "PUT /admin/user?quota&quota-type=user&uid=bo&enabled=true&max-size=1001&max-objects=0"),
		Call(asAdmin, "GET /admin/user?uid=bo", `"max_size":1001`, `"max_objects":0`),

		// Buckets and their owners.
		Call(asAdmin, "GET /admin/bucket?bucket=one", "NoSuchBucket"),
		Call("ann", "PUT /Not_Valid", "InvalidBucketName"),
		Call("ann", "PUT /one"),
		Call("ann", "PUT /two", "TooManyBuckets"),
		Call("bo", "PUT /two", "AccessDenied"),
		Call(asAdmin, "PUT /one", "BucketAlreadyExists"),
		Call("ann", "GET /one?policy", "NoSuchBucketPolicy"),
		Call("ann", "GET /one?lifecycle", "NoSuchLifecycleConfiguration"),
		Call("ann", `PUT /one?policy {"Statement":[{"Effect":"Allow","Action":"s3:Nope"}]}`, "InvalidArgument", "`s3:Nope` is not a valid action"),
		Call("ann", "PUT /one/file data"),
		Call("bo", "GET /one/file", "AccessDenied"),
		Call(asAdmin, "GET /one?policy", "AccessDenied"),
		Call(asAdmin, "GET /admin/bucket?bucket=one", `"owner":"ann"`, `"num_objects":1`),
		Call(asAdmin, "DELETE /admin/bucket?bucket=one", "BucketNotEmpty"),
		Call(asAdmin, "DELETE /admin/user?uid=ann", "BucketAlreadyExists"),
		Call(asAdmin, "PUT /admin/bucket?bucket=one&uid=bo"),
		Call(asAdmin, "GET /admin/bucket?uid=bo", `["one"]`),
		Call(asAdmin, "DELETE /admin/user?uid=ann"),
	)

	// Accounts, which Ceph 18 lacks.
	if f.Reef {
		f.Play(t, Call(asAdmin, "GET /admin/account?id="+account, "MethodNotAllowed"),
			Call(asAdmin, "PUT /admin/user?caps&uid=bo&user-caps=accounts%3Dread", "InvalidCapability"),
			Call(asAdmin, "PUT /admin/user?uid=cy&display-name=C&user-caps=user-info-without-keys%3Dread", "InvalidCapability"))
		return
	}
	f.Play(t,
		Call(asAdmin, "GET /admin/account?id="+account, "NoSuchKey"),
		Call(asAdmin, "POST /admin/account?name=team&id="+account),
		Call(asAdmin, "POST /admin/account?name=team&id=RGW00000000000000008", "AccountAlreadyExists"),
		Call(asAdmin, "GET /admin/account?name=team", account),
		Call(asAdmin, "PUT /admin/user?uid=root&display-name=root&account-root=true&account-id="+account, `"type":"root"`),
		Call("root", "PUT /three"),
		Call(asAdmin, "GET /admin/bucket?bucket=three", `"owner":"`+account),
		Call(asAdmin, "GET /admin/bucket?uid=root", `["three"]`),
		Call(asAdmin, "PUT /admin/bucket?bucket=one&uid=root", "InvalidArgument"),
		Call(asAdmin, "DELETE /admin/account?id="+account, "BucketNotEmpty", "all users"),
		Call(asAdmin, "DELETE /admin/user?uid=root"),
		Call(asAdmin, "DELETE /admin/account?id="+account, "BucketAlreadyExists", "all buckets"),
	)
}
