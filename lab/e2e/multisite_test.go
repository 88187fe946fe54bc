//go:build lab

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
)

const (
	westURL = "http://rook-ceph-rgw-west." + ceph.Namespace + ".svc:80"
	eastURL = "http://rook-ceph-rgw-east." + ceph.SiteNamespace + ".svc:80"

	smallPool = `{failureDomain: osd, replicated: {size: 1, requireSafeReplicaSize: false}, parameters: {pg_num: "1", pg_autoscale_mode: "off"}}`
	smallZone = `zoneGroup: eu, preservePoolsOnDelete: false, metadataPool: ` + smallPool + `, dataPool: ` + smallPool

	// multisitePrelude is for toolbox scripts. "soon" repeats a request until sync makes it succeed.
	multisitePrelude = `west=` + westURL + ` east=` + eastURL + `
admin() { zone=$1; shift; radosgw-admin "$@" --rgw-realm=world --rgw-zonegroup=eu --rgw-zone=$zone; }
s3() { curl -sSf --max-time 60 --aws-sigv4 aws:amz:default:s3 -u "$keys" -H content-type:text/plain "$@"; }
soon() { s3 --retry 120 --retry-delay 2 --retry-all-errors "$@"; }
`
	// receiver prints the notification ID, key and opaque data of each event.
	receiver = `
import http.server, json
class Hook(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        for r in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]:
            print(r["s3"]["configurationId"], r["s3"]["object"]["key"], r["opaqueData"], flush=True)
        self.send_response(200); self.send_header("Content-Length", 0); self.end_headers()
http.server.ThreadingHTTPServer(("", 8300), Hook).serve_forever()
`
)

// newZone creates a realm, zone group, zone and store, and returns them in that order.
func (c *cluster) newZone(t *testing.T, name, realm, gateway string) [4]cephObject {
	t.Helper()
	return [4]cephObject{
		c.newCephObject(t, "CephObjectRealm", "world", realm), c.newCephObject(t, "CephObjectZoneGroup", "eu", "realm: world"),
		c.newCephObject(t, "CephObjectZone", name, smallZone),
		c.newCephObject(t, "CephObjectStore", name, "zone: {name: "+name+"}, gateway: {"+gateway+"}, allowUsersInNamespaces: [default]"),
	}
}

// TestMultisite replicates a claim's bucket between two Ceph clusters, and sends its notifications.
// It also covers lag, sync errors, filters and deletion.
func TestMultisite(t *testing.T) {
	const realm, zone, store = 0, 2, 3
	c := start(t, "multisite", 3)
	c.up(t)
	second := &cluster{lab: c.lab, dyn: c.dyn, ceph: *c.addSite(t)}
	west := c.newZone(t, "west", "", "port: 80")
	west[store].ready()
	c.checkOpenFiles(t, "radosgw")

	c.lab.Apply(t, `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: west}
provisioner: rook-ceph.ceph.rook.io/bucket
parameters: {objectStoreName: west, objectStoreNamespace: rook-ceph}
---
apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: replicated, namespace: default}
spec: {bucketName: replicated, storageClassName: west}`)
	t.Cleanup(func() {
		for _, args := range []string{"-n default obc/replicated storageclass/west", "-n " + ceph.SiteNamespace + " secret/world-keys"} {
			_, _ = c.lab.Kubectl(context.Background(), nil, strings.Fields("delete --timeout=60s "+args)...) // they may be gone
		}
	})
	tenant := &cluster{lab: c.lab, dyn: c.dyn, ceph: ceph.Lab{Site: "default"}}
	claim := cephObject{tenant, t, "ObjectBucketClaim", "replicated"}
	claim.kubectl("wait", "--for=condition=Ready", "--timeout=3m")
	prelude := multisitePrelude + cephObject{tenant, t, "Secret", claim.name}.kubectl("get",
		"-o=go-template=keys={{base64decode .data.AWS_ACCESS_KEY_ID}}:{{base64decode .data.AWS_SECRET_ACCESS_KEY}}") + "\n"
	sh := func(script string, words ...string) string {
		t.Helper()
		return c.toolboxScript(t, prelude+script, words...)
	}
	sh(`s3 -X PUT -d before-the-join $west/replicated/old`)

	t.Log("the second cluster pulls the realm")
	begun := time.Now()
	c.lab.Apply(t, fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: world-keys, namespace: %s}\ndata: %s",
		ceph.SiteNamespace, cephObject{c, t, "Secret", "world-keys"}.kubectl("get", "-o=jsonpath={.data}")))
	east := second.newZone(t, "east", `pull: {endpoint: "`+westURL+`"}`, "port: 80")
	east[store].ready()
	measured(t, "multisite/secondary-ready", time.Since(begun))
	sh(`soon $east/replicated/old; s3 -X PUT -d from-west $west/replicated/w; s3 -X PUT -d from-east $east/replicated/e
soon $east/replicated/w; soon $west/replicated/e`, "before-the-join", "from-west", "from-east")
	east[zone].expect("Synced", "CaughtUp", "metadata from zone west", "data from zone west")
	west[zone].expect("Synced", "CaughtUp", "data from zone east")

	t.Run("a claim on the secondary", func(t *testing.T) { testSecondaryClaim(t, tenant) })
	sh(`admin west bucket list | jq -c .`, `["replicated"]`)
	// Ceph keeps the index of a deleted bucket until it trims the sync logs. That would block the zone's deletion below.
	sh(`marker=$(admin west bucket stats --bucket=replicated | jq -r .marker)
rados -p west.rgw.buckets.index ls | grep -vF "$marker" | xargs rados -p west.rgw.buckets.index rm`)

	t.Log("the endpoint follows the store, and a slow zone reports its lag")
	east[store].apply(`zone: {name: east}, gateway: {port: 81, rgwCommandFlags: {rgw_data_sync_poll_interval: "3600"}}`)
	east[store].ready()
	t.Run("notifications", func(t *testing.T) { testNotifications(t, c, tenant, prelude) })
	// The new gateway reads the log once, when it gets the old one's locks.
	sh(`touch /tmp/lagging; (for i in $(seq 30); do test -e /tmp/lagging; s3 -X PUT -d x $west/replicated/late$i; sleep 10; done) >/dev/null 2>&1 &`)
	east[zone].expect("Synced", "Behind", "data from zone west: lag")
	sh(`rm /tmp/lagging; admin west period get`, ".svc:81")

	t.Log("objects that fail to sync are reported")
	sh(`head -c 5M /dev/zero >/tmp/broken; s3 -T /tmp/broken $west/replicated/broken; rm /tmp/broken
rados -p west.rgw.buckets.data ls | grep shadow | xargs rados -p west.rgw.buckets.data rm`)
	east[store].apply(`zone: {name: east}, gateway: {port: 81}`)
	east[zone].expect("Synced", "SyncErrors")

	t.Log("a zone without a record is adopted as it is")
	period := sh(`admin west period get | jq -c '[.id, .epoch]'`)
	for _, z := range []cephObject{west[zone], east[zone]} {
		record := cephObject{z.c, t, "ConfigMap", "rook-ceph-zone-" + z.name + "-record"}
		record.kubectl("delete", "--wait=false")
		z.kubectl("annotate", "adopted=true")
		record.kubectl("wait", "--for=create", "--timeout=3m")
		z.ready()
	}
	sh(`admin west period get | jq -c '[.id, .epoch]'`, period)

	t.Log("deletion, in the wrong order")
	for _, o := range append(west[:], east[:]...) {
		o.kubectl("delete", "--wait=false")
	}
	west[store].expect("DeletionIsBlocked", "zone east")
	east[store].delete() // it goes once west has its objects
	east[zone].expect("DeletionIsBlocked", "bucket replicated")
	east[zone].kubectl("annotate", "rook.io/force-deletion=true")
	east[realm].delete()
	sh(`soon $west/replicated/e; admin west zonegroup get | jq -c '[.zones[].name]'`, "from-east", `["west"]`)
	claim.delete()
	c.purgeKeptBuckets(t)
	west[realm].delete()
	for _, site := range []*cluster{c, second} {
		for line := range strings.Lines(site.toolboxScript(t, `ceph osd pool ls; ceph config dump; rados -p .rgw.root ls || true`)) {
			for _, word := range []string{"west.", "east.", "names.west", "names.east", "names.eu", "world", "default.rgw"} {
				if strings.Contains(line, word) {
					t.Errorf("left behind: %s", line)
				}
			}
		}
	}
}

// testSecondaryClaim makes the secondary forward the operator's requests, which an SDK has signed, to the master.
func testSecondaryClaim(t *testing.T, tenant *cluster) {
	tenant.lab.Apply(t, `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: east}
provisioner: `+ceph.SiteNamespace+`.ceph.rook.io/bucket
parameters: {objectStoreName: east, objectStoreNamespace: `+ceph.SiteNamespace+`}
---
apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: forwarded, namespace: default}
spec: {bucketName: forwarded, storageClassName: east}`)
	claim := cephObject{tenant, t, "ObjectBucketClaim", "forwarded"}
	claim.kubectl("wait", "--for=condition=Ready", "--timeout=3m")
	claim.delete()
	tenant.lab.MustKubectl(t, "delete", "storageclass", "east")
}

func testNotifications(t *testing.T, c, tenant *cluster, prelude string) {
	toolbox := c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "app=rook-ceph-tools", "-o", "jsonpath={.items[0].status.podIP}")
	// The topic is not persistent, so an upload returns only after its events were delivered.
	expect := func(uploads, want string) {
		t.Helper()
		got := c.toolboxScript(t, prelude+`timeout 120 python3 -c '`+receiver+`' >/tmp/events 2>/dev/null & trap "kill $!" EXIT
curl -so /dev/null --retry 30 --retry-delay 1 --retry-connrefused 127.0.0.1:8300
put() { s3 -X PUT -d x -H x-amz-meta-public:$2 -H x-amz-tagging:colour=$3 $west/replicated/$1; }
`+uploads+`; sort /tmp/events`)
		if got != want {
			t.Errorf("the receiver got:\n%swant:\n%s", got, want)
		}
	}
	topic := tenant.newCephObject(t, "CephBucketTopic", "uploads",
		`objectStoreName: west, objectStoreNamespace: rook-ceph, opaqueData: hello, endpoint: {http: {uri: "http://`+toolbox+`:8300"}}`)
	topic.ready()
	expect(`s3 -X PUT "$west/replicated?notification=" -d '<NotificationConfiguration><TopicConfiguration><Id>theirs</Id><Topic>`+
		topic.kubectl("get", "-o=jsonpath={.status.ARN}")+`</Topic><Event>s3:ObjectRemoved:*</Event></TopicConfiguration></NotificationConfiguration>'`, "")
	claim := cephObject{tenant, t, "ObjectBucketClaim", "replicated"}
	claim.kubectl("label", "bucket-notification-images=images")
	notification := tenant.newCephObject(t, "CephBucketNotification", "images", `topic: uploads, events: ["s3:ObjectCreated:*"], filter: {
  keyFilters: [{name: prefix, value: in/}, {name: regex, value: '.*\.jpe?g'}],
  metadataFilters: [{name: x-amz-meta-public, value: "yes"}], tagFilters: [{name: colour, value: red}]}`)
	notification.ready()
	expect(`put in/a.jpg yes red; put out/b.jpg yes red; put in/c.txt yes red; put in/d.jpg no red; put in/e.jpg yes blue; s3 -X DELETE $west/replicated/in/a.jpg`,
		"images in/a.jpg hello\ntheirs in/a.jpg hello\n")
	notification.delete()
	expect(`put in/f.jpg yes red; s3 -X DELETE $west/replicated/in/f.jpg`, "theirs in/f.jpg hello\n")
	topic.delete()
	c.toolboxScript(t, prelude+`admin west metadata list topic | jq -c`, "[]")
}
