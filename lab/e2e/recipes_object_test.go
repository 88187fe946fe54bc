//go:build lab

package e2e

import (
	"fmt"
	"strings"

	"github.com/castellan-storage/castellan/lab/build"
)

func objectRecipes() []recipe {
	return []recipe{
		{link: "guides/object-storage.md#add-or-remove-an-object-store", run: addAndRemoveStore},
		{link: "guides/bucket-claims.md#keep-a-bucket-and-claim-it-again", run: keepBucket},
		{link: "guides/bucket-claims.md#give-an-application-a-bucket", run: giveBucket},
		{link: "guides/bucket-claims.md#limit-a-bucket", run: limitBucket},
		{link: "guides/bucket-claims.md#expire-old-objects", run: expireObjects},
		{link: "guides/bucket-claims.md#share-a-bucket-with-another-namespace", run: shareBucket},
		{link: "guides/bucket-claims.md#rotate-the-key", run: rotateBucketKey},
		{link: "guides/object-users.md#create-a-user-with-your-own-keys", run: createObjectUser},
		{link: "guides/object-storage.md#reach-s3-from-outside", run: reachS3FromOutside},
		{link: "guides/object-storage.md#serve-https", run: serveHTTPS, alone: true},
	}
}

// bucketRecipe has the claim "photos", on which the other recipes for buckets build.
const bucketRecipe = "guides/bucket-claims.md#give-an-application-a-bucket"

// s3ClientManifest is an application's pod. It takes a namespace, a name, an image, and its envFrom. The nodes have the
// machine's rclone.
const s3ClientManifest = `apiVersion: v1
kind: Pod
metadata: {namespace: %s, name: %s}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: rclone, hostPath: {path: /usr/bin/rclone}}]
  containers:
    - name: client
      image: %s
      command: [sleep, infinity]
      workingDir: /tmp
      volumeMounts: [{name: rclone, mountPath: /usr/bin/rclone}]
      %s`

// s3Functions defines "s3" as rclone with the flags of the page, and "signed" as curl with the pod's key.
const s3Functions = `: "${url:=http://$BUCKET_HOST:$BUCKET_PORT}"
s3() { rclone -q --config= --retries=1 --low-level-retries=1 --s3-provider=Ceph --s3-env-auth --s3-no-check-bucket --s3-endpoint=$url "$@"; }
signed() { curl -sS --aws-sigv4 aws:amz:us-east-1:s3 -u $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$@"; }
`

const (
	uploadPicture   = "echo cat >cat.jpg; s3 copy cat.jpg :s3:$BUCKET_NAME"
	downloadPicture = "s3 cat :s3:$BUCKET_NAME/cat.jpg"
	deniedByGateway = "403|AccessDenied|InvalidAccessKeyId"
)

// s3Client is a pod with the environment of a claim.
type s3Client struct{ namespace, name string }

// script returns the command that runs a script in the pod.
func (c s3Client) script(script string) string {
	return fmt.Sprintf("kubectl -n %s exec -i %s -- bash -eo pipefail <<'SCRIPT'\n%s%s\nSCRIPT", c.namespace, c.name, s3Functions, script)
}

// startS3Client starts a pod with the page's envFrom, in which old, new string pairs are replaced.
func (r *reader) startS3Client(namespace, name string, replace ...string) s3Client {
	r.t.Helper()
	envFrom := strings.ReplaceAll(r.blockOf(bucketRecipe, "envFrom", replace...), "\n", "\n      ")
	r.apply(fmt.Sprintf(s3ClientManifest, namespace, name, build.ImageCeph, envFrom))
	r.run("kubectl -n " + namespace + " wait --for=condition=Ready --timeout=5m pod/" + name)
	return s3Client{namespace, name}
}

// photosClaim returns the manifest of the claim "photos", with more lines in its spec.
func (r *reader) photosClaim(more string) string {
	r.t.Helper()
	return r.blockOf(bucketRecipe, "kind: ObjectBucketClaim") + "  " + strings.ReplaceAll(more, "\n", "\n  ")
}

// purgePhotos runs after a recipe has deleted its claims, so that the next one does not get their bucket back.
const purgePhotos = `while test -n "$(kubectl -n shop get obc -o name --field-selector=metadata.name=photos)"; do sleep 1; done
kubectl castellan -n shop bucket purge --all --confirm yes-really-delete`

// startPhotos claims a bucket, starts an application with it, and uploads cat.jpg.
func (r *reader) startPhotos() s3Client {
	r.t.Helper()
	r.cleanUp(purgePhotos)
	r.apply(r.photosClaim(""))
	r.run(r.blockOf(bucketRecipe, "wait"))
	app := r.startS3Client("shop", "app")
	r.run(app.script(uploadPicture))
	return app
}

func giveBucket(r *reader) {
	r.cleanUp(purgePhotos)

	// Manifests that were written for Rook's examples name another class.
	r.apply(r.block("kind: ObjectBucketClaim", "ceph-bucket", "rook-ceph-bucket"))
	r.why("-n shop obc/photos", "rook-ceph-bucket.* does not exist")

	claim := r.block("kind: ObjectBucketClaim")
	r.apply(claim)
	r.run(r.block("wait"))
	r.block("envFrom")
	app := r.startS3Client("shop", "app")
	r.run(app.script("mkdir pictures; echo cat >pictures/cat.jpg\n" + r.block("rclone copy")))
	r.expect(app.script(downloadPicture), "^cat$")
	r.why("-n shop obc/photos", "No problem found")
	r.refused(app.script("s3 mkdir --s3-no-check-bucket=false :s3:shop-other"), "TooManyBuckets")

	// The key goes with the claim, and the objects stay.
	r.remove(claim)
	r.refused(app.script(downloadPicture), deniedByGateway)
	r.expect("kubectl castellan bucket ls", "shop/photos")
}

func limitBucket(r *reader) {
	app := r.startPhotos()
	r.apply(r.photosClaim(r.block("maxSize", "50Gi", "50GB")))
	r.why("-n shop obc/photos", "maxSize.*for example 10Gi")

	const uploadMore = "head -c 100K /dev/urandom >$RANDOM.raw; s3 move --include='*.raw' . :s3:$BUCKET_NAME"
	r.apply(r.photosClaim(r.block("maxSize", "50Gi", "1Mi")))
	r.why("-n shop obc/photos", "No problem found")

	// Each of the two gateways counts for itself, and may accept ten uploads.
	r.refused(app.script("for i in $(seq 25); do "+uploadMore+"; done"), "QuotaExceeded")

	r.obey(r.expect(r.block("why"), "bucket claim shop/photos.* used up"), "patch obc")
	r.await(app.script(uploadMore), "")

	r.apply(r.photosClaim(""))
	r.await(app.script("head -c 3M /dev/zero >large; s3 copy large :s3:$BUCKET_NAME"), "")
	r.why("-n shop obc/photos", "No problem found")
}

func expireObjects(r *reader) {
	app := r.startPhotos()
	r.run(app.script("s3 copy cat.jpg :s3:$BUCKET_NAME/tmp"))
	headers := app.script("signed --fail --head $url/$BUCKET_NAME/tmp/cat.jpg")

	r.apply(r.photosClaim(r.block("bucketLifecycle: |")))
	r.why("-n shop obc/photos", "not allowed.*obcAllowAdditionalConfigFields")
	r.cleanUp(r.block("helm upgrade", `\,bucketLifecycle`, ""))
	r.run(r.block("helm upgrade"))
	r.await(headers, `x-amz-expiration: .*rule-id="tmp"`)
	r.why("-n shop obc/photos", "No problem found")

	r.apply(r.photosClaim(""))
	r.await(app.script("signed $url/$BUCKET_NAME?lifecycle="), "NoSuchLifecycleConfiguration")
}

func shareBucket(r *reader) {
	r.createTestNamespace()
	owner := r.startPhotos()

	// The first attempt is usually the same claim in the other namespace.
	second := r.blockOf(bucketRecipe, "kind: ObjectBucketClaim", "namespace: shop", "namespace: shop-test")
	r.apply(second)
	r.why("-n shop-test obc/photos", "does not belong to this claim.*StorageClass that names the bucket")
	r.remove(second)

	r.apply(r.block("kind: StorageClass"))
	r.run("kubectl -n shop-test wait --for=condition=Ready obc/photos")
	r.why("-n shop-test obc/photos", "No problem found")
	r.run("kubectl delete storageclass shop-photos")

	guest := r.startS3Client("shop-test", "app")
	r.expect(guest.script("echo dog >dog.jpg; s3 copy dog.jpg :s3:$BUCKET_NAME; "+downloadPicture), "^cat$")
	r.expect(owner.script("signed $url/$BUCKET_NAME/dog.jpg"), "AccessDenied")
	r.why("-n shop-test obc/photos", "No problem found")

	r.run("kubectl -n shop-test delete obc photos")
	r.refused(guest.script(downloadPicture), deniedByGateway)
	r.expect(owner.script("s3 lsf :s3:$BUCKET_NAME"), "^cat.jpg dog.jpg$")
}

func rotateBucketKey(r *reader) {
	old := r.startPhotos()
	const readKey = "kubectl -n shop get secret photos -o jsonpath='{.data.AWS_ACCESS_KEY_ID}'"
	r.run("key=$(" + readKey + ")")
	r.run(r.block("rotate-key"))
	r.await(`[[ $(`+readKey+`) != "$key" ]]`, "")

	// A rotation alone does not lock out a key that has leaked.
	r.expect(old.script(downloadPicture), "^cat$")
	r.apply(r.photosClaim("keyOverlap: 0s"))
	r.await(old.script("signed $url/$BUCKET_NAME/cat.jpg"), "InvalidAccessKeyId")

	r.expect(r.startS3Client("shop", "restarted").script(downloadPicture), "^cat$")
	r.why("-n shop obc/photos", "No problem found")
}

func keepBucket(r *reader) {
	old := r.startPhotos()
	r.cleanUp(r.block("patch objectbucket", "Retain", "Delete") + "kubectl -n shop delete obc photos --wait=false")
	r.run(r.block("patch objectbucket"))
	r.remove(r.photosClaim(""))
	r.refused(old.script(downloadPicture), deniedByGateway)

	// This ends the three days in which the claim would get its bucket back by itself.
	r.run(purgePhotos)
	r.await("kubectl castellan -n shop bucket ls", "No bucket is kept")

	r.run(withManifest("apply", r.photosClaim("")))
	r.obey(r.await(r.block("why"), "kubectl annotate"), "kubectl annotate")
	r.run(r.blockOf(bucketRecipe, "wait"))
	app := r.startS3Client("shop", "restarted")
	r.expect(app.script(downloadPicture), "^cat$")
	r.why("-n shop obc/photos", "No problem found")

	// An empty bucket goes at once.
	r.run(app.script("s3 delete :s3:$BUCKET_NAME"))
	r.run(r.block("patch objectbucket", "Retain", "Delete"))
	r.remove(r.photosClaim(""))
	r.run(lacks("kubectl castellan radosgw-admin bucket list --rgw-realm=ceph-objectstore", "shop-photos"))
}

func createObjectUser(r *reader) {
	r.run(r.block("create secret"))
	user := r.block("kind: CephObjectStoreUser", "500Gi", "1Mi")
	r.apply(user)
	r.why("-n shop cephobjectstoreuser/shop-backup", "allowUsersInNamespaces.* add shop")
	r.setValues(clusterValuesFile, r.block("allowUsersInNamespaces"))
	r.run(r.block("wait"))

	endpoint := r.run("kubectl -n shop get secret rook-ceph-object-user-ceph-objectstore-shop-backup -o jsonpath='{.data.Endpoint}' | base64 -d")
	app := r.startS3Client("shop", "app", "configMapRef: {name: photos}", "secretRef: {name: backup-key}", "{name: photos}", "{name: backup-key}")
	asUser := func(script string) string { return app.script("url=" + endpoint + "\n" + script) }
	r.run(asUser("s3 mkdir --s3-no-check-bucket=false :s3:shop-backup; head -c 1M /dev/zero >large; s3 copy large :s3:shop-backup"))

	// The second gateway has not counted that upload, and may accept one more.
	const uploadMore = "s3 copy large :s3:shop-backup/$RANDOM"
	r.refused(asUser(uploadMore+"; "+uploadMore), "QuotaExceeded")
	r.why("-n shop cephobjectstoreuser/shop-backup", "used up.*raise spec.quotas.maxSize")
	r.apply(r.block("kind: CephObjectStoreUser"))
	r.await(asUser(uploadMore), "")

	r.run(withManifest("delete --wait=false", user))
	r.why("-n shop cephobjectstoreuser/shop-backup", "bucket shop-backup.*copy out their data.*delete those that are left")
	r.run(asUser("s3 purge :s3:shop-backup"))
	r.run("kubectl -n shop wait --for=delete --timeout=5m cephobjectstoreuser/shop-backup")
	r.refused(asUser("s3 lsd :s3:"), deniedByGateway)
}

func reachS3FromOutside(r *reader) {
	app := r.startPhotos()

	// An ingress controller passes the host name on, which the gateway must not take for that of a bucket.
	r.setValues(clusterValuesFile, r.block("ingress:"))
	backend := r.run("kubectl -n rook-ceph get ingress ceph-objectstore " +
		`-o jsonpath='{range .spec.rules[?(@.host=="s3.example.com")].http.paths[0].backend.service}{.name}.rook-ceph.svc:{.port.number}{end}'`)
	r.expect(app.script("signed --connect-to ::"+backend+" http://s3.example.com/shop-photos/cat.jpg"), "^cat$")

	service := r.block("kind: Service")
	r.apply(service)
	r.run(r.block("export AWS_ACCESS_KEY_ID"))
	node := r.run(`kubectl get node node1 -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}'`)
	port := r.run("kubectl -n rook-ceph get service s3-outside -o jsonpath='{.spec.ports[0].nodePort}'")

	// This release of rclone cannot load the CA bundle that a machine may have configured.
	list := "unset AWS_CA_BUNDLE\n" + r.block("rclone ls", "https://s3.example.com", "http://"+node+":"+port)
	r.outside().await(list, "4 cat.jpg")
	r.outside().expect("curl -sS http://"+node+":"+port+"/shop-photos/cat.jpg", "AccessDenied")
	r.why("cephobjectstore/ceph-objectstore", "No problem found")

	r.remove(service)
	r.undoValues(clusterValuesFile)
	r.refused("kubectl -n rook-ceph get ingress ceph-objectstore", "NotFound")
}

func serveHTTPS(r *reader) {
	const host = "rook-ceph-rgw-ceph-objectstore.rook-ceph.svc"
	const portOfClaim = "kubectl -n shop get configmap photos -o jsonpath='{.data.BUCKET_PORT}'"
	app := r.startPhotos()
	r.run("openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=s3 -addext subjectAltName=DNS:" + host + " -keyout tls.key -out tls.crt 2>/dev/null")
	r.run("kubectl -n shop exec -i app -- tee tls.crt <tls.crt >/dev/null")

	// The values come before their Secret.
	r.setValues(clusterValuesFile, r.block("securePort"))
	r.why("cephobjectstore/ceph-objectstore", "sslCertificateRef.*s3-tls")
	r.expect(app.script(downloadPicture), "^cat$")

	r.cleanUp("kubectl -n rook-ceph delete secret s3-tls")
	r.run(r.block("create secret"))
	r.await(app.script("signed --cacert tls.crt https://"+host+"/$BUCKET_NAME/cat.jpg"), "^cat$")
	r.await(r.block("get cephobjectstore"), "Ready .* https://"+host)
	r.await(portOfClaim, "^443$")
	r.expect(app.script(downloadPicture), "^cat$")

	// Ceph 20.2.4 can crash a gateway that is told of a new address while it stops; see docs/reference/object-stores.md.
	r.await("kubectl -n rook-ceph get pods -l rgw=ceph-objectstore -o name | wc -l", "^2$")
	r.undoValues(clusterValuesFile)
	r.await(portOfClaim, "^80$")
	r.why("cephobjectstore/ceph-objectstore", "No problem found")
	r.await(app.script(downloadPicture), "^cat$")
}

func addAndRemoveStore(r *reader) {
	// The other recipes use the chart's store, so this one has another name, and another port of the host network.
	const own = "cephObjectStores: [{name: shop, spec: {gateway: {port: 8081}}, storageClass: {name: shop}}]"
	r.setValues(clusterValuesFile, r.copyOfChartEntry("cephObjectStores", r.block("preservePoolsOnDelete"), own))
	r.run(r.block("wait", "ceph-objectstore", "shop"))
	r.apply(r.blockOf(bucketRecipe, "kind: ObjectBucketClaim", "ceph-bucket", "shop"))
	r.run(r.blockOf(bucketRecipe, "wait"))

	r.undoValues(clusterValuesFile)
	r.why("cephobjectstore/shop", "shop/photos.*restore-deleted")
	r.expect(r.block("bucket list", "ceph-objectstore", "shop"), `"shop-photos"`)

	r.run("kubectl -n shop delete obc photos\nkubectl -n rook-ceph wait --for=delete --timeout=5m cephobjectstore/shop")
	r.run(lacks("kubectl castellan ceph osd pool ls", "shop.rgw|default.rgw"))
}
