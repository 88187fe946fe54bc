package rook

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// adminKey is the access key that the fake radosgw-admin gives the admin user of my-store.
const adminKey = "my-store-rgw-admin-ops-user"

// NewGateway returns a fake radosgw for Builder.Gateway. It stands for the gateways of both stores.
func NewGateway() *rgwtest.Gateway {
	g := rgwtest.NewGateway("rgw-admin-ops-user", adminKey, "secret")
	maps.Copy(g.Users, rgwtest.NewGateway("west-admin", "west-rgw-admin-ops-user", "secret").Users)
	g.Extensions = append(g.Extensions, (&rgwtest.Topics{Gateway: g}).Serve)
	return g
}

// request sends "METHOD /path body" to the gateway with an access key.
func (b *Builder) request(accessKey, line string) {
	b.T.Helper()
	method, path, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(path, " ")
	req := httptest.NewRequestWithContext(b.ctx(), method, path, strings.NewReader(body))
	req.Header.Set("Authorization", "Credential="+accessKey+"/")
	resp, err := b.Gateway.RoundTrip(req)
	b.check(err)
	if b.check(resp.Body.Close()); resp.StatusCode != http.StatusOK {
		b.T.Fatalf("%s: status %d", line, resp.StatusCode)
	}
}

// S3 adds a user, an account and a bucket claim with a notification to my-store.
func (b *Builder) S3() {
	host := "rook-ceph-rgw-my-store." + b.ns() + ".svc"
	user := func(id, key, more string) {
		b.request(adminKey, "PUT /admin/user?uid="+id+"&access-key="+key+"&secret-key=secret&"+more)
	}
	publish := func(own *Builder, name, key string) {
		own.create(name, secret("AccessKey", key, "SecretKey", "secret", "Endpoint", "http://"+host+":80"))
	}
	const userSecret, accountID = "rook-ceph-object-user-my-store-my-user", "RGW00000000000000001"
	user("my-user", "USER", "display-name=my+user")
	publish(b.resource("CephObjectStoreUser", "my-user", `store: my-store, displayName: my user`, `info: {secretName: `+userSecret+`}`), userSecret, "USER")

	if !b.Before(20) {
		account := b.resource("CephObjectStoreAccount", "team", `store: my-store`, `accountID: `+accountID)
		b.request(adminKey, "POST /admin/account?name=team&id="+accountID)
		user(string(account.owner.UID), "ROOT", "display-name=root-team&account-root=true&account-id="+accountID)
		publish(account, "rook-ceph-object-root-user-team", "ROOT")
	}

	const metadata = `metadata: {finalizers: [objectbucket.io/finalizer], labels: {bucket-provisioner: $NS.ceph.rook.io-bucket}}, `
	const store = `objectStoreName: my-store, objectStoreNamespace: $NS`
	provisioner := "$NS.ceph.rook.io/bucket"
	if b.BornLongAgo {
		provisioner = "ceph.rook.io/bucket"
	}
	config := ""
	if b.Before(17) {
		config = "additionalConfig: {bucketMaxSize: 1Gi}"
	}
	b.object("storage.k8s.io/v1 StorageClass bucket", `provisioner: %s, reclaimPolicy: Delete, parameters: {`+store+`}`, provisioner)
	claim := b.object("objectbucket.io/v1alpha1 ObjectBucketClaim photos",
		`%s spec: {storageClassName: bucket, bucketName: photos, objectBucketName: obc-$NS-photos, %s}, status: {phase: Bound}`,
		strings.Replace(metadata, "labels: {", "labels: {bucket-notification-uploads: uploads, ", 1), config)
	owner := "obc-" + b.ns() + "-photos-" + string(claim.GetUID())
	user(owner, "CLAIM", "max-buckets=1&display-name="+owner)
	b.request("CLAIM", "PUT /photos")
	b.object("objectbucket.io/v1alpha1 ObjectBucket obc-"+b.ns()+"-photos", metadata+`status: {phase: Bound}, spec: {storageClassName: bucket, reclaimPolicy: Delete,
		claimRef: {namespace: $NS, name: photos, uid: %q}, endpoint: {bucketHost: %s, bucketPort: 80, bucketName: photos, %s}, additionalState: {cephUser: %s, `+store+`}}`,
		claim.GetUID(), host, config, owner)
	own := b.ownedBy(claim)
	own.object("v1 Secret photos", metadata+`type: Opaque, data: %s`, b.json(secret("AWS_ACCESS_KEY_ID", "CLAIM", "AWS_SECRET_ACCESS_KEY", "secret").Data))
	own.object("v1 ConfigMap photos", metadata+`data: {BUCKET_NAME: photos, BUCKET_HOST: %s, BUCKET_PORT: "80", BUCKET_REGION: "", BUCKET_SUBREGION: ""}`, host)

	const arn, uri = "arn:aws:sns:default::events", "http://127.0.0.1:1"
	var form strings.Builder
	form.WriteString("Action=CreateTopic&Name=events")
	for i, pair := range [][2]string{{"push-endpoint", uri}, {"OpaqueData", ""}, {"persistent", "false"}, {"verify-ssl", "true"}, {"cloudevents", "false"}} {
		fmt.Fprintf(&form, "&Attributes.entry.%d.key=%s&Attributes.entry.%[1]d.value=%[3]s", i+1, pair[0], pair[1])
	}
	b.request(adminKey, "POST / "+form.String())
	b.request("CLAIM", "PUT /photos?notification <NotificationConfiguration><TopicConfiguration><Id>uploads</Id><Topic>"+arn+
		"</Topic><Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event></TopicConfiguration></NotificationConfiguration>")
	b.resource("CephBucketTopic", "events", store+`, endpoint: {http: {uri: "`+uri+`"}}`, `ARN: "`+arn+`"`)
	b.object("ceph.rook.io/v1 CephBucketNotification uploads", `spec: {topic: events}`)
}
