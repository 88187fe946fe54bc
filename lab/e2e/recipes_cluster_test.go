//go:build lab

package e2e

import (
	"regexp"
	"strings"

	"github.com/castellan-storage/castellan/lab/kernelnode"
)

func clusterRecipes() []recipe {
	return []recipe{
		{link: "guides/block-storage.md#limit-a-pool", run: limitPool},
		{link: "guides/block-storage.md#add-a-pool-on-ssds", run: addSSDPool},
		{link: "guides/block-storage.md#use-erasure-coding", run: useErasureCoding},
		{link: "guides/block-storage.md#change-the-number-of-copies", run: changeCopies},
		{link: "guides/block-storage.md#delete-a-pool-or-namespace", run: deletePool, alone: true}, // it undoes all deletions in the namespace
		{link: "guides/ceph-settings.md#set-an-option", run: setOption, alone: true},
		{link: "guides/ceph-settings.md#speed-up-a-recovery", run: speedUpRecovery, alone: true},
		{link: "guides/ceph-settings.md#keep-applications-fast-during-a-recovery", run: preferClients, alone: true},
		{link: "guides/ceph-settings.md#scrub-less-often", run: scrubLessOften, alone: true},
		{link: "guides/dashboard.md#reach-the-dashboard-from-outside", run: reachDashboard, alone: true},
		{link: "guides/csi-drivers.md#mount-volumes-on-tainted-nodes", run: mountOnTaintedNode, alone: true},
	}
}

// limitPool uses a pool of its own, because the quota stops all volumes of a pool.
func limitPool(r *reader) {
	withQuota := func(size string) string { return r.copyOfChartPool(r.block("maxSize", "500Gi", size), ownPool) }

	// A quantity has no unit B.
	if out, err := r.tryValues(clusterValuesFile, withQuota("16MB")); err == nil || !matches(out, "maxSize") {
		r.t.Fatalf("want Helm to refuse the quota, and to name its field; its error is %v", err)
	}

	r.addPool("shop", withQuota("16Mi"))
	r.startBlockApp("shop")
	r.run(inApp + "sh -c '(dd if=/dev/zero of=/data/large bs=1M count=24 conv=fsync; touch /tmp/first) >/dev/null 2>&1 &'")
	r.why("-n shop pvc/data", "reached its quota.*raise")

	r.run(inApp + "sh -c '(echo more | dd of=/data/more conv=fsync && touch /tmp/second) >/dev/null 2>&1 &'")
	r.refused("sleep 5\n"+inApp+"ls /tmp/second", "No such file")

	r.setValues(clusterValuesFile, withQuota("500Gi"))
	r.await(inApp+"ls /tmp/first /tmp/second", "")
	r.why("-n shop pvc/data", "No problem found")

	r.setValues(clusterValuesFile, r.copyOfChartPool(ownPool))
	r.await("kubectl castellan ceph osd pool get-quota shop", "max bytes : N/A")
	r.removeOwnPool("shop")
}

// replaceClass deletes a StorageClass and sets values. An upgrade by another recipe that has seen the old class creates it
// again, so this repeats both steps until the class has the values.
func (r *reader) replaceClass(name, values string) {
	r.t.Helper()
	for range 5 {
		r.run("kubectl delete storageclass " + name)
		if !matches(r.setValues(clusterValuesFile, values), "existing StorageClass "+name) {
			return
		}
	}
	r.t.Fatalf("Helm still warns that StorageClass %s differs from the values", name)
}

func addSSDPool(r *reader) {
	r.expect("kubectl castellan osd ls", " ssd ")

	// Ceph gives NVMe disks the class ssd too. The entry also lacks the parameters that the page says to copy.
	incomplete := r.block("deviceClass", "ssd", "nvme", "{name: fast,", "{enabled: true, name: fast,", "spec: {", "spec: {replicated: {size: 3}, ")
	r.setValues(clusterValuesFile, incomplete)
	r.why("cephblockpool/fast", "device class nvme does not exist.*name a class that exists: ssd")

	complete := r.copyOfChartPool(r.block("deviceClass"))
	if out := r.setValues(clusterValuesFile, complete); !matches(out, "provisioner-secret-name.*kubectl delete storageclass fast") {
		r.t.Error("want Helm to warn that the class still lacks its Secrets")
	}
	r.run(r.block("wait --for"))
	r.why("storageclass/fast", "Secret for provisioner.*new StorageClass fast")
	r.replaceClass("fast", complete)

	r.apply(r.blockPVC("ceph-block", "fast"))
	r.awaitBound("data")
	r.expect(`kubectl castellan ceph osd crush rule dump $(kubectl castellan ceph osd pool get fast crush_rule | cut -d' ' -f2)`, "default~ssd")
	r.removeOwnPool("fast")
}

func useErasureCoding(r *reader) {
	r.setValues(clusterValuesFile, r.block("erasureCoded", "dataChunks: 2, codingChunks: 1", "dataChunks: 4, codingChunks: 2"))
	r.why("cephblockpool/archive", "needs 6 .*only 3.*at most 3 chunks")

	r.addPool("archive", r.block("erasureCoded"))
	r.startBlockApp("archive")
	r.expect("kubectl castellan rbd info archive-metadata/$(kubectl castellan rbd ls archive-metadata)", "data_pool: archive")

	r.setValues(clusterValuesFile, r.block("erasureCoded", "codingChunks: 1", "codingChunks: 2"))
	r.why("cephblockpool/archive", "codingChunks.*values of Helm release")
	r.expect(inApp+"cat /data/greeting", "hello")
	r.setValues(clusterValuesFile, r.block("erasureCoded"))
	r.why("cephblockpool/archive", `RedundancyReduced.*two coding chunks`)

	r.removeOwnPool("archive")
}

func deletePool(r *reader) {
	scratch := r.copyOfChartPool(strings.ReplaceAll(ownPool, "shop", "scratch"))
	r.addPool("scratch", scratch)
	r.apply(r.blockPVC("ceph-block", "scratch"))
	r.awaitBound("data")

	// The pool leaves the values while a PVC uses it.
	r.undoValues(clusterValuesFile)
	answer := r.await(r.block("why cephblockpool"), "shop/data.*restore-deleted")
	r.run(regexp.MustCompile(`kubectl castellan .*restore-deleted[^;\n]*`).FindString(answer) + " --confirm yes")
	r.addPool("scratch", scratch)
	r.why("-n shop pvc/data", "No problem found")

	// An image without a PVC blocks the deletion too.
	r.run("kubectl castellan rbd create scratch/forgotten --size 8M\nkubectl -n shop delete pvc data")
	r.undoValues(clusterValuesFile)
	r.await(r.block("why cephblockpool"), "forgotten")
	r.run(r.block("force-deletion"))
	r.run("kubectl -n rook-ceph wait --for=delete --timeout=5m cephblockpool/scratch")
	r.refused("kubectl castellan ceph osd pool get scratch size", "unrecognized pool")
}

func changeCopies(r *reader) {
	withSize := func(spec string) string { return r.copyOfChartPool(r.block("size: 2", "{size: 2}", spec), ownPool) }
	minSize := r.block("min_size", "ceph-blockpool", "shop")
	r.addPool("shop", r.copyOfChartPool(ownPool))

	r.setValues(clusterValuesFile, withSize("{size: 2}"))
	r.await(minSize, "min_size: 1")
	r.why("pool/shop", `single copy.*min_size to "1"`)
	r.setValues(clusterValuesFile, withSize("{size: 2}\n      parameters: {min_size: \"1\"}"))
	r.why("pool/shop", "No problem found")

	r.setValues(clusterValuesFile, withSize("{size: 1}"))
	r.why("pool/shop", "requireSafeReplicaSize")

	r.setValues(clusterValuesFile, withSize("{size: 4}"))
	r.why("pool/shop", "needs 4 .*size to 3")

	r.setValues(clusterValuesFile, withSize("{size: 3}"))
	r.await(minSize, "min_size: 2")
	r.why("pool/shop", "No problem found")
	r.removeOwnPool("shop")
}

func setOption(r *reader) {
	r.setValues(clusterValuesFile, r.block("cephConfig", "osd_scrub_end_hour", "osd_scrub_stop_hour"))
	r.why("cluster", "osd_scrub_stop_hour")

	r.setValues(clusterValuesFile, r.block("cephConfig"))
	r.await(r.block("config show"), "^5$")
	r.await("kubectl -n rook-ceph get cephcluster rook-ceph -o jsonpath='{.status.components.config.state}'", "^Ready$")

	r.undoValues(clusterValuesFile)
	r.await(r.block("config show"), "^0$")
}

func speedUpRecovery(r *reader) {
	r.setValues(clusterValuesFile, r.block("high_recovery_ops"))
	r.await(r.block("osd.0 osd_mclock_profile"), "^high_recovery_ops$")

	// Older posts advise the limit alone, which the OSDs remove.
	r.setValues(clusterValuesFile, r.block("osd_mclock_override_recovery_settings", `"true"`, `"false"`))
	r.why("cluster", "osd_mclock_override_recovery_settings")

	r.setValues(clusterValuesFile, r.block("osd_mclock_override_recovery_settings"))
	r.await(r.block("osd.0 osd_max_backfills"), "^4$")

	r.undoValues(clusterValuesFile)
	r.await(r.block("osd.0 osd_mclock_profile"), "^balanced$")
}

func preferClients(r *reader) {
	r.setValues(clusterValuesFile, r.block("cephConfig"))
	r.await(r.block("config show"), "^high_client_ops$")

	r.undoValues(clusterValuesFile)
	r.await(r.block("config show"), "^balanced$")
}

func scrubLessOften(r *reader) {
	r.setValues(clusterValuesFile, r.block("cephConfig"))
	r.await(r.block("config show"), "^2419200")

	r.undoValues(clusterValuesFile)
	r.await(r.block("config show"), "^604800")
}

func reachDashboard(r *reader) {
	logIn := func(url string) string {
		return `curl -sSfk -m 30 -H 'Accept: application/vnd.ceph.api.v1.0+json' -H 'Content-Type: application/json' ` +
			`-d "$(jq -n --arg p "$password" '{username: "admin", password: $p}')" ` + url + "/api/auth | jq .username"
	}
	password, _, _ := strings.Cut(r.blockOf("guides/dashboard.md#open-the-dashboard", "dashboard-password"), "\n")
	r.run("password=$(" + password + ")\nnode=$(kubectl get node node2 -o jsonpath='{.status.addresses[0].address}')")

	service := r.block("kind: Service")
	r.apply(service)
	r.outside().await(logIn("https://$node:30443"), "admin")
	r.outside().refused(logIn("http://$node:30443"), "curl: ")
	r.remove(service)

	// In place of an ingress controller, the test follows the Ingress to its Service's endpoint.
	r.setValues(clusterValuesFile, r.block("ingressClassName"))
	r.outside().await(`backend=$(kubectl -n rook-ceph get ingress rook-ceph-dashboard -o jsonpath='{.spec.rules[?(@.host=="ceph.example.com")].http.paths[0].backend.service}')
endpoint=$(kubectl -n rook-ceph get endpointslices -l kubernetes.io/service-name=$(jq -r .name <<<$backend) -o json |
  jq -er --argjson backend "$backend" '.items[0] | "\(.endpoints[0].addresses[0]):\(.ports[] | select(.name == $backend.port.name).port)"')
`+logIn("http://$endpoint")+"\necho $endpoint", "admin.*:7000")

	r.undoValues(clusterValuesFile)
	r.refused("kubectl -n rook-ceph get ingress rook-ceph-dashboard", "not found")
}

func mountOnTaintedNode(r *reader) {
	const node = kernelnode.SecondName
	r.cleanUp("kubectl taint node " + node + " dedicated-")

	// The installation's values list a toleration, so the node plugins tolerate no other taint, like those of an older driver.
	// The deletion stands for an update of the driver, or for a node that has joined with its taint.
	r.run("kubectl taint node " + node + " dedicated=gpu:NoSchedule\n" +
		"kubectl -n rook-ceph delete pods -l app=rook-ceph.rbd.csi.ceph.com-nodeplugin --field-selector spec.nodeName=" + node)

	const onNode = "      nodeSelector: {kubernetes.io/hostname: " + node + "}\n      tolerations: [{key: dedicated, operator: Exists}]\n"
	r.apply(r.blockPVC() + "---\n" + r.blockApp("      containers:", onNode+"      containers:"))
	r.why("-n shop deployment/app", "no node plugin on "+node+".*operatorConfig.driverSpecDefaults.nodePlugin")

	r.setValues(driversValuesFile, r.block("tolerations"))
	r.await(r.block("get pods"), `Running \S+ \S+ \S+ `+node)
	r.run(awaitApp)
	r.why("-n shop deployment/app", "No problem found")
	r.run(stopApp)
}
