//go:build lab

package e2e

import "testing"

// TestSharedPools deletes the pools of a running object store by force, and then the store.
func TestSharedPools(t *testing.T) {
	c := start(t, "e2eshared", 3)
	c.up(t)
	const pool = `application: rgw, replicated: {size: 3}, parameters: {pg_num: "4", pg_autoscale_mode: "off"}`
	storeOn := func(data string) string {
		return "sharedPools: {preserveRadosNamespaceDataOnDelete: true, " +
			"poolPlacements: [{name: main, default: true, metadataPoolName: shared-meta, dataPoolName: " + data + "}]}"
	}
	meta, data := c.newCephObject(t, "CephBlockPool", "shared-meta", pool), c.newCephObject(t, "CephBlockPool", "shared-data", pool)
	store := c.newCephObject(t, "CephObjectStore", "shared", storeOn("shared-data"))
	store.ready()
	user := c.newCephObject(t, "CephObjectStoreUser", "ann", "store: shared")
	user.ready()
	const s3 = `keys=$(radosgw-admin user info --uid=ann --rgw-realm=shared --rgw-zonegroup=shared --rgw-zone=shared |
			python3 -c 'import json, sys; k = json.load(sys.stdin)["keys"][0]; print(k["access_key"] + ":" + k["secret_key"])')
		s3() { curl -sSf --aws-sigv4 aws:amz:default:s3 -u "$keys" -H content-type:text/plain "$@"; }
		bucket=http://rook-ceph-rgw-shared.rook-ceph.svc/photos
	`
	c.toolboxScript(t, s3+"s3 -X PUT $bucket; s3 -X PUT --data-binary precious $bucket/cat")

	data.kubectl("annotate", "rook.io/force-deletion=true")
	data.kubectl("delete", "--wait=false")
	meta.kubectl("delete", "--wait=false")
	data.expect("DeletionIsBlocked", "CephObjectStore rook-ceph/shared")

	t.Log("an edit that the store refuses does not release the pool")
	store.apply(storeOn("shared-meta"))
	data.expect("DeletionIsBlocked", "zone in Ceph")
	store.apply(storeOn("shared-data"))

	store.kubectl("delete", "--wait=false")
	store.expect("DeletionIsBlocked", "CephObjectStoreUser rook-ceph/ann", "bucket photos")
	c.toolboxScript(t, s3+"s3 $bucket/cat; s3 -X DELETE $bucket/cat; s3 -X DELETE $bucket", "precious")
	user.delete()
	store.delete()
	data.delete()
	meta.expect("DeletionIsBlocked", "a deleted object store left")
	meta.kubectl("annotate", "rook.io/force-deletion=true")
	meta.delete()
}
