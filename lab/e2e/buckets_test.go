//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// tenant names a store, its StorageClass and a namespace that the operator does not watch.
const tenant = "e2e-tenant"

const (
	tenantUser  = "store: " + tenant + ", clusterNamespace: " + ceph.Namespace
	tenantClaim = "storageClassName: " + tenant + ", generateBucketName: app"
	tenantAdmin = "rook-ceph-rgw-" + tenant + "-admin-ops"
)

type tenants struct {
	*cluster
	t     testing.TB
	store cephObject
}

func startTenants(t testing.TB) tenants {
	c := start(t, "tenants", 3)
	c.up(t)
	const pool = `{replicated: {size: 1, requireSafeReplicaSize: false}}`
	e := tenants{c, t, c.newCephObject(t, "CephObjectStore", tenant, "metadataPool: "+pool+", dataPool: "+pool+", allowUsersInNamespaces: ["+tenant+"]")}
	c.lab.Apply(t, "apiVersion: v1\nkind: Namespace\nmetadata: {name: "+tenant+"}")
	t.Cleanup(func() {
		if _, err := c.lab.Kubectl(context.Background(), nil, "delete", "storageclass,namespace", tenant, tenant+"-shared", tenant+"-hung", tenant+"-bare", "--ignore-not-found", "--timeout=10m"); err != nil {
			t.Error(err)
		}
	})
	e.class(tenant, tenant, "")
	e.store.kubectl("wait", "--for=condition=Ready", "--timeout=10m")
	return e
}

func (e tenants) class(name, store, parameters string) {
	e.lab.Apply(e.t, fmt.Sprintf("apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: %s}\nprovisioner: %s.ceph.rook.io/bucket\nparameters: {objectStoreName: %s, %s}",
		name, ceph.Namespace, store, parameters))
}

func (e tenants) kubectl(args ...string) string {
	e.t.Helper()
	return e.lab.MustKubectl(e.t, append([]string{"-n", tenant}, args...)...)
}

// create creates the users or claims name-1 to name-n, and returns the time until the Ready
// condition of each has the reason.
func (e tenants) create(kind, name string, n int, spec, reason string) time.Duration {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), 10*time.Minute)
	defer cancel()
	version, config := clusters.GroupVersion(), e.lab.Config()
	if config.QPS = -1; kind == "ObjectBucketClaim" {
		version = schema.GroupVersion{Group: "objectbucket.io", Version: "v1alpha1"}
	}
	resource := dynamic.NewForConfigOrDie(config).Resource(version.WithResource(strings.ToLower(kind) + "s")).Namespace(tenant)
	var template unstructured.Unstructured
	noError(e.t, yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {labels: {batch: %s}}, spec: {%s}}", version, kind, name, spec), &template.Object))
	watch, err := resource.Watch(ctx, metav1.ListOptions{LabelSelector: "batch=" + name})
	noError(e.t, err)
	defer watch.Stop()

	const writers = tenantWorkers
	var writing sync.WaitGroup
	defer writing.Wait()
	begun := time.Now()
	for first := range writers {
		writing.Go(func() {
			for i := first + 1; i <= n && ctx.Err() == nil; i += writers {
				obj := template.DeepCopy()
				obj.SetName(fmt.Sprint(name, "-", i))
				if _, err := resource.Create(ctx, obj, metav1.CreateOptions{}); err != nil {
					e.t.Error(err)
					cancel()
				}
			}
		})
	}
	done, last := map[string]bool{}, ""
	for event := range watch.ResultChan() {
		if obj, ok := event.Object.(*unstructured.Unstructured); ok {
			if last = fmt.Sprint(obj.Object["status"]); strings.Contains(last, "reason:"+reason) {
				done[obj.GetName()] = true
			}
		}
		if len(done) == n {
			return time.Since(begun)
		}
	}
	e.t.Fatalf("%d of %d objects %s have reason %s; last status: %s", len(done), n, name, reason, last)
	return 0
}

// shellVariables is a kubectl template that prints a Secret or ConfigMap as shell assignments.
const shellVariables = `{{$secret := eq .kind "Secret"}}{{range $k, $v := .data}}{{$k}}='{{if $secret}}{{base64decode $v}}{{else}}{{$v}}{{end}}';{{end}}`

// env returns a script that loads a Secret and the ConfigMap of the same name, as envFrom does, and
// defines two independent clients that use only those.
func (e tenants) env(namespace, name string) string {
	e.t.Helper()
	var script string
	for _, kind := range []string{"secret", "configmap"} {
		script += e.lab.MustKubectl(e.t, "-n", namespace, "get", kind, name, "--ignore-not-found", "-o", "go-template="+shellVariables)
	}
	return script + `mkdir -p /tmp/tenant; cd /tmp/tenant
url=${Endpoint:-${endpoint:-http://$BUCKET_HOST:$BUCKET_PORT}} id=$AccessKey$accessKey$AWS_ACCESS_KEY_ID secret=$SecretKey$secretKey$AWS_SECRET_ACCESS_KEY
rclone() { ./rclone -q --retries=1 --s3-provider=Ceph --s3-no-check-bucket --s3-endpoint=$url --s3-access-key-id=$id --s3-secret-access-key=$secret "$@"; }
s3() { curl -sS --max-time 60 --aws-sigv4 aws:amz:default:s3 -u "$id:$secret" "$@"; }
`
}

// TestObjectTenants uses users, accounts and claims as applications do. Its steps depend on each other.
// It covers isolation, a shared bucket, key rotation with a killed gateway, deletion, and a CephCOSIDriver with stand-ins for its images.
// The steady state must make no writes, and claims must bind beside a hung gateway.
func TestObjectTenants(t *testing.T) {
	rclone, err := os.ReadFile("/usr/bin/rclone")
	if err != nil {
		unavailable(t, fmt.Errorf("%w (make lab installs it)", err))
	}
	e := startTenants(t)
	_, err = e.ceph.Tool(t.Context(), rclone, "sh", "-c", "mkdir -p /tmp/tenant && cat >/tmp/tenant/rclone && chmod +x /tmp/tenant/rclone")
	noError(t, err)

	t.Log("reconciled users and claims cause no writes")
	const users, claims = 20, 10
	e.create("CephObjectStoreUser", "many", users, tenantUser, "ReconcileSucceeded")
	e.create("ObjectBucketClaim", "many", claims, tenantClaim, "ReconcileSucceeded")
	e.idle(t, stepTimeout)
	e.checkSteadyState(users + claims)

	t.Log("a user and a claim, with multipart and many-object uploads")
	e.create("CephObjectStoreUser", "ann", 1, tenantUser+", quotas: {maxSize: 1Mi}", "ReconcileSucceeded")
	e.create("ObjectBucketClaim", "app", 1, tenantClaim, "ReconcileSucceeded")
	ann, app := e.env(tenant, "rook-ceph-object-user-"+tenant+"-ann-1"), e.env(tenant, "app-1")
	bucket := e.kubectl("get", "obc", "app-1", "-o", "jsonpath={.spec.bucketName}")
	e.toolboxScript(t, app+`mkdir -p data; head -c 12M /dev/urandom >data/large; for i in $(seq 300); do echo $i >data/$i; done
rclone copy --s3-upload-cutoff=5M data :s3:$BUCKET_NAME; s3 -X POST "$url/$BUCKET_NAME/unfinished?uploads="`, "UploadId")
	e.toolboxScript(t, ann+`s3 -f -X PUT $url/anns; s3 -T data/large $url/anns/large; s3 $url/`+bucket+`/1`, "QuotaExceeded", "AccessDenied")

	t.Log("no takeover, but a grant")
	e.create("ObjectBucketClaim", "thief", 1, tenantClaim+", bucketName: anns", "BucketNotOwned")
	e.class(tenant+"-shared", tenant, "bucketName: "+bucket)
	e.create("ObjectBucketClaim", "guest", 5, "storageClassName: "+tenant+"-shared", "ReconcileSucceeded")
	guest := e.env(tenant, "guest-1")
	e.toolboxScript(t, guest+`rclone copy --s3-upload-cutoff=5M data/large :s3:$BUCKET_NAME/guest; s3 -f $url/$BUCKET_NAME/1; s3 -X DELETE $url/$BUCKET_NAME`, "AccessDenied")
	e.toolboxScript(t, app+`s3 "$url/$BUCKET_NAME?policy="`, "guest-1", "guest-2", "guest-3", "guest-4", "guest-5")
	e.kubectl("delete", "obc", "-l", "batch in (thief, guest)", "--timeout=3m")
	e.toolboxScript(t, guest+`s3 $url/$BUCKET_NAME/1`, "InvalidAccessKeyId")

	t.Log("a key rotation while the gateway is killed")
	pod := e.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "rgw="+tenant, "-o", "jsonpath={.items[0].metadata.name}")
	_, _ = e.lab.PodExec(t.Context(), ceph.Namespace, pod, "rgw", "setpriv", "--reuid=ceph", "pkill", "-9", "-x", "radosgw") // may die with its container
	e.kubectl("patch", "obc", "app-1", "--type=merge", "-p", `{"spec":{"keyOverlap":"2s"}}`)
	e.kubectl("annotate", "obc", "app-1", "castellan.ceph.io/rotate-key=1")
	e.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "pod", pod, "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout=3m")
	e.toolboxScript(t, app+`for i in $(seq 120); do s3 $url | grep InvalidAccessKeyId && break; sleep 2; done`, "InvalidAccessKeyId")
	e.toolboxScript(t, e.env(tenant, "app-1")+`rclone check --download --one-way data :s3:$BUCKET_NAME`)

	t.Run("a rename with generateBucketName is reverted", func(t *testing.T) { tenants{e.cluster, t, e.store}.revertRename() })

	t.Log("an account with quotas, deleted by force")
	account := e.newCephObject(t, "CephObjectStoreAccount", tenant, "store: "+tenant+", quotas: {maxSize: 1Mi, maxBuckets: 1}")
	account.ready()
	root := e.env(ceph.Namespace, "rook-ceph-object-root-user-"+tenant)
	e.toolboxScript(t, root+`s3 -f -X PUT $url/teams; rclone copy data/1 :s3:teams; s3 -T data/large $url/teams/large; s3 -X PUT $url/more`,
		"QuotaExceeded", "TooManyBuckets")
	account.kubectl("patch", "--type=merge", "-p", `{"spec":{"quotas":{"maxSize":null,"maxObjects":100}}}`)
	e.toolboxScript(t, root+`for i in $(seq 30); do s3 -f -T data/large $url/teams/large && echo stored && break; sleep 2; done`, "stored")
	account.kubectl("delete", "--wait=false")
	account.expect("DeletionIsBlocked", "teams")
	account.kubectl("annotate", "rook.io/force-deletion=true")
	account.delete()

	t.Log("a StorageClass with an endpoint and no CephObjectStore")
	keys := strings.Fields(e.toolboxScript(t, e.env(ceph.Namespace, tenantAdmin)+`echo $id $secret`))
	e.lab.Apply(t, fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: rgw-admin-ops-user, namespace: %s}\nstringData: {accessKey: %q, secretKey: %q}",
		ceph.Namespace, keys[0], keys[1]))
	address := e.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "service", "rook-ceph-rgw-"+tenant, "-o", "jsonpath={.spec.clusterIP}:{.spec.ports[0].port}")
	e.class(tenant+"-endpoint", "absent", "endpoint: '"+address+"'")
	e.create("ObjectBucketClaim", "far", 1, "generateBucketName: far, storageClassName: "+tenant+"-endpoint", "ReconcileSucceeded")
	e.toolboxScript(t, e.env(tenant, "far-1")+`rclone copy data/1 :s3:$BUCKET_NAME; echo $url`, address)
	e.kubectl("delete", "storageclass/"+tenant+"-endpoint", "obc/far-1", "--timeout=3m")
	e.purgeKeptBuckets(t)
	e.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "secret", "rgw-admin-ops-user")

	// The hung store is deleted when this subtest ends, so that its claims do not hold up the namespace.
	t.Run("beside a hung store", func(t *testing.T) { tenants{e.cluster, t, e.store}.bindBesideHungStore(40) })
	e.kubectl("delete", "storageclass", tenant+"-hung", "--ignore-not-found")

	t.Log("deletion without the StorageClass")
	e.toolboxScript(t, ann+`s3 -f -X DELETE $url/anns`)
	e.kubectl("delete", "storageclass,namespace", tenant, "--timeout=5m")
	e.purgeKeptBuckets(t)
	e.toolboxScript(t, e.env(ceph.Namespace, tenantAdmin)+`echo buckets $(s3 $url/admin/bucket) users $(s3 $url/admin/metadata/user | jq -c '. - ["dashboard-admin"]'); rm -r /tmp/tenant`,
		`buckets [] users ["rgw-admin-ops-user"]`)

	t.Run("COSI driver", func(t *testing.T) { testCOSIDriver(t, e.cluster) })
}

// revertRename renames the claim app-1, whose bucket has the directory data, and renames it back.
func (e tenants) revertRename() {
	before := e.env(tenant, "app-1")
	e.create("ObjectBucketClaim", "renamed", 1, tenantClaim, "ReconcileSucceeded")
	begun := time.Now()
	e.kubectl("delete", "obc", "app-1", "--timeout=30s")
	measured(e.t, "tenants/delete-claim-with-objects", time.Since(begun))
	e.toolboxScript(e.t, before+`s3 $url/$BUCKET_NAME/1`, "InvalidAccessKeyId")

	sh := e.terminal(e.t)
	sh.expect(e.t, "kubectl castellan bucket ls", 0, tenant+`/app-1 +[\d.]+ MiB`)
	sh.expect(e.t, "kubectl castellan -n "+ceph.Namespace+" status || true", 0, `Kept buckets:? +[\d.]+ MiB in 1 bucket`)

	e.kubectl("delete", "obc", "renamed-1", "--timeout=30s")
	e.create("ObjectBucketClaim", "app", 1, tenantClaim, "ReconcileSucceeded")
	e.toolboxScript(e.t, e.env(tenant, "app-1")+`rclone check --download --one-way data :s3:$BUCKET_NAME`)
}

// purgeKeptBuckets runs the command of the guide to uninstalling, and waits until the buckets are gone.
func (c *cluster) purgeKeptBuckets(t testing.TB) {
	t.Helper()
	c.terminal(t).run(t,
		guide.Page("operations/uninstall.md").Command(t, "bucket purge"),
		`while test -n "$(kubectl get objectbuckets -l castellan.ceph.io/kept-for -o name)"; do sleep 1; done`)
}

// BenchmarkObjectTenants compares 1,000 users and 500 claims with a baseline of the same gateway requests
// and the unavoidable Kubernetes writes. CASTELLAN_E2E_USERS changes the number.
func BenchmarkObjectTenants(b *testing.B) {
	users := 1000
	if n, err := strconv.Atoi(os.Getenv("CASTELLAN_E2E_USERS")); err == nil {
		users = n
	}
	e := startTenants(b)
	e.lab.Apply(b, "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: "+tenant+"-bare}\nprovisioner: example.com/bucket")
	compare := func(name string, bare, took time.Duration) {
		measured(b, name+"/until-ready", took)
		measured(b, name+"/baseline", bare)
		measured(b, name+"/ratio", fmt.Sprintf("%.2f", took.Seconds()/bare.Seconds()))
	}

	e.bindClaims("alone")
	compare(fmt.Sprint("users-", users), userBaseline.measure(e, users), e.create("CephObjectStoreUser", "many", users, tenantUser, "ReconcileSucceeded"))
	compare(fmt.Sprint("claims-", users/2), claimBaseline.measure(e, users/2), e.create("ObjectBucketClaim", "many", users/2, tenantClaim, "ReconcileSucceeded"))
	e.timed(e.requests(users/2, "K$i:s DELETE bare$i"))

	e.checkSteadyState(users + users/2)
	e.bindBesideHungStore(max(users/10, 40))
	e.toolboxScript(b, "rm -r /tmp/tenant")
}

// bindClaims creates five bucket claims, each once the last is bound.
func (e tenants) bindClaims(name string) {
	var times []time.Duration
	for i := range 5 {
		times = append(times, e.create("ObjectBucketClaim", fmt.Sprint(name, i), 1, tenantClaim, "ReconcileSucceeded"))
	}
	slices.Sort(times)
	measured(e.t, "claim/"+name, fmt.Sprintf("median %dms, maximum %dms", times[2].Milliseconds(), times[4].Milliseconds()))
}

// checkSteadyState changes the store, which must reconcile that many users and claims without a write.
func (e tenants) checkSteadyState(count int) {
	t := e.t
	total := func(name string) float64 {
		m, err := e.metrics(t.Context())
		noError(t, err)
		return sum(m, name+`{controller="cephobjectstoreuser"`) + sum(m, name+`{controller="objectbucketclaim"`)
	}
	effects, reconciles := total("castellan_effects_total"), total("castellan_reconciles_total")
	e.store.kubectl("annotate", "--overwrite", "e2e="+time.Now().String())
	testlab.Until(t, stepTimeout, "all are reconciled", func(context.Context) error {
		if n := int(total("castellan_reconciles_total") - reconciles); n < count {
			return fmt.Errorf("%d reconciles", n)
		}
		return nil
	})
	if after := total("castellan_effects_total"); after != effects || effects == 0 {
		t.Errorf("%v effects before, %v after", effects, after)
	}
}

// bindBesideHungStore checks that claims bind while others wait for a gateway that accepts connections and never answers.
func (e tenants) bindBesideHungStore(waiting int) {
	t := e.t
	toolbox := e.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "app=rook-ceph-tools", "-o", "jsonpath={.items[0].status.podIP}")
	listener := e.toolboxScript(t, `python3 -c 'import socket, time; s = socket.create_server(("", 8201)); time.sleep(300)' >/dev/null 2>&1 & echo $!; sleep 2`)
	e.lab.MustKubectl(t, "-n", ceph.Namespace, "create", "secret", "generic", "rgw-admin-ops-user", "--from-literal=accessKey=a", "--from-literal=secretKey=s")
	defer e.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "secret", "rgw-admin-ops-user")
	e.newCephObject(t, "CephObjectStore", "e2e-hung", "gateway: {port: 8201, externalRgwEndpoints: [{ip: "+toolbox+"}]}")
	e.class(tenant+"-hung", "e2e-hung", "")
	e.create("ObjectBucketClaim", "hung", waiting, "generateBucketName: app, storageClassName: "+tenant+"-hung", "GatewayUnreachable")
	e.bindClaims("beside-hung-store")
	e.toolboxScript(t, "kill "+listener)
}
