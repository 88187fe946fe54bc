//go:build lab

package e2e

import (
	"regexp"
	"strings"
)

func blockRecipes() []recipe {
	return []recipe{
		{link: "guides/block-storage.md#take-and-restore-a-snapshot", run: restoreBlockSnapshot},
		{link: "guides/block-storage.md#move-a-volume-to-another-pool", run: moveBlockVolume},
		{link: "guides/undelete.md#bring-a-pvc-back", run: undeletePVC},
		{link: "guides/block-storage.md#grow-a-volume", run: growBlockVolume},
		{link: "guides/block-storage.md#use-a-volume-from-several-pods", run: useSeveralPods},
		{link: "guides/block-storage.md#give-a-pod-a-volume", run: givePodVolume},
		{link: "guides/block-storage.md#write-as-a-user-other-than-root", run: writeAsUser},
		{link: "guides/block-storage.md#limit-a-namespace", run: limitNamespace},
		{link: "guides/volume-usage.md#space-by-pvc", run: findImage},
		{link: "guides/reclaim-space.md#trim-a-volume-now", run: trimVolume},
		{link: "guides/block-storage.md#use-block-storage-outside-kubernetes", run: mapOutside},
		{link: "guides/block-storage.md#keep-the-data-of-deleted-pvcs", run: retainVolumes, alone: true},
	}
}

// volumeRecipe has the PVC "data" and the Deployment "app", on which the other recipes for volumes build.
const volumeRecipe = "guides/block-storage.md#give-a-pod-a-volume"

const (
	inApp        = "kubectl -n shop exec deployment/app -- "
	awaitApp     = "kubectl -n shop rollout status deployment/app"
	stopApp      = "kubectl -n shop delete deployment app --cascade=foreground"
	volumeOfData = "kubectl -n shop get pvc data -o jsonpath='{.spec.volumeName}'"
)

// blockPVC returns the manifest of the PVC "data", with old, new string pairs replaced.
func (r *reader) blockPVC(replace ...string) string {
	r.t.Helper()
	return r.blockOf(volumeRecipe, "kind: PersistentVolumeClaim", replace...)
}

// blockApp returns the manifest of the Deployment "app", with old, new string pairs replaced.
func (r *reader) blockApp(replace ...string) string {
	r.t.Helper()
	return r.blockOf(volumeRecipe, "kind: Deployment", replace...)
}

// startBlockApp runs the application on a new volume of a class, and writes the file /data/greeting.
func (r *reader) startBlockApp(class string) {
	r.t.Helper()
	r.apply(r.blockPVC("ceph-block", class) + "---\n" + r.blockApp())
	r.run(awaitApp + "\n" + inApp + "sh -c 'echo hello >/data/greeting && sync -f /data'")
}

// expectGreetingIn starts the application on a PVC, which must have the file of startBlockApp.
func (r *reader) expectGreetingIn(pvc string) {
	r.t.Helper()
	r.apply(r.blockApp("claimName: data", "claimName: "+pvc))
	r.expect(awaitApp+"\n"+inApp+"cat /data/greeting", "hello$")
}

// purgeOldVolume runs the command for the old volume that a swap has printed. Ceph counts the volume as open for a moment longer.
func (r *reader) purgeOldVolume(swapped string) {
	r.t.Helper()
	r.await(regexp.MustCompile(`kubectl castellan volume purge [\w/-]+`).FindString(swapped)+" --confirm yes-really-delete", "driver removes")
}

func (r *reader) awaitBound(pvc string) {
	r.t.Helper()
	r.run("kubectl -n shop wait pvc/" + pvc + " --for=jsonpath='{.status.phase}'=Bound --timeout=5m")
}

// copyOfChartPool returns values with a copy of the chart's entry in cephBlockPools, changed by the entries of edits in turn.
func (r *reader) copyOfChartPool(edits ...string) string {
	r.t.Helper()
	return r.copyOfChartEntry("cephBlockPools", edits...)
}

// ownPool is an edit for copyOfChartPool. Its pool and class have the name of the recipe's namespace.
const ownPool = "cephBlockPools: [{name: shop, storageClass: {name: shop, isDefault: false}}]"

// addPool adds a pool that no other recipe uses, and waits until it is ready.
func (r *reader) addPool(name, values string) {
	r.t.Helper()
	r.setValues(clusterValuesFile, values)
	r.run("kubectl -n rook-ceph wait --for=condition=Ready --timeout=5m cephblockpool/" + name)
}

// removeOwnPool deletes all PVCs and the recipe's values, after which the pool must go.
func (r *reader) removeOwnPool(name string) {
	r.t.Helper()
	r.run("kubectl -n shop delete deployments,pvc --all")
	r.undoValues(clusterValuesFile)
	r.run("kubectl -n rook-ceph wait --for=delete --timeout=5m cephblockpool/" + name)
}

func givePodVolume(r *reader) {
	// Manifests that were written for Rook's examples name another class.
	r.apply(r.block("kind: PersistentVolumeClaim", "ceph-block", "rook-ceph-block"))
	r.apply(r.block("kind: Deployment"))
	answer := r.why("-n shop deployment/app", "rook-ceph-block.* does not exist.*recreate")
	if classes := r.obey(answer, "get storageclasses"); !matches(classes, `ceph-block \(default\)`) {
		r.t.Error("want the advice to lead to the class ceph-block")
	}
	r.run("kubectl -n shop delete pvc data")

	r.apply(r.block("kind: PersistentVolumeClaim"))
	r.expect(r.block("echo hello"), "hello$")
	r.why("-n shop deployment/app", "No problem found")

	// The page warns that the data goes with the PVC.
	r.run("pv=$(" + volumeOfData + ")\nkubectl -n shop delete deployment/app pvc/data\nkubectl wait --for=delete pv/$pv --timeout=5m")
}

func writeAsUser(r *reader) {
	writer := func(securityContext string) string {
		return r.blockApp("[sleep, infinity]", "[sh, -c, 'touch /data/file && sleep infinity']", "      containers:", "      "+securityContext+"      containers:")
	}

	r.apply(r.blockPVC() + "---\n" + writer(r.block("fsGroup", " fsGroup: 1000,", "")))
	r.why("-n shop deployment/app", "may not write to its volume.*fsGroup")

	r.apply(writer(r.block("fsGroup")))
	r.run(awaitApp)
	r.await(inApp+"stat -c %u:%g /data/file", "^1000:1000$")
}

func useSeveralPods(r *reader) {
	const apart = "      affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
		"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: app}}}]}}\n"
	r.apply(r.blockPVC() + "---\n" + r.blockApp("      containers:", apart+"      containers:"))
	r.run(awaitApp + "\nkubectl -n shop scale deployment app --replicas=2")
	r.await("kubectl -n shop get events", "Multi-Attach error")
	r.obey(r.why("-n shop deployment/app", "ReadWriteOnce.*StatefulSet"), "--replicas=1")
	r.run(awaitApp)

	// The next attempt is usually ReadWriteMany.
	shared := r.blockPVC("name: data", "name: shared", "ReadWriteOnce", "ReadWriteMany")
	r.apply(shared)
	r.why("-n shop pvc/shared", "needs a CephFS class.*ceph-filesystem")
	r.remove(shared)

	database := r.block("kind: StatefulSet")
	r.apply(database)
	r.run("kubectl -n shop rollout status statefulset/db")
	r.why("-n shop statefulset/db", "No problem found")
	r.remove(database)
	r.expect("kubectl -n shop get pvc", "data-db-0 Bound .* data-db-1 Bound")
}

func growBlockVolume(r *reader) {
	r.startBlockApp("ceph-block")

	r.await(r.block("patch pvc"), ` (1\.9|2\.0)G .* /data`)
	r.why("-n shop pvc/data", "No problem found")
	r.expect(inApp+"cat /data/greeting", "hello")

	// The manifest still has the old size.
	r.refused(withManifest("apply", r.blockPVC()), "can not be less")
}

func restoreBlockSnapshot(r *reader) {
	r.startBlockApp("ceph-block")

	// The chart creates no snapshot class by default.
	snapshot := r.block("apiVersion: snapshot")
	r.apply(snapshot)
	r.why("-n shop volumesnapshot/monday", "VolumeSnapshotClass ceph-block.* does not exist.*cephBlockPoolsVolumeSnapshotClass")
	r.setValues(clusterValuesFile, r.block("cephBlockPoolsVolumeSnapshotClass"))
	r.run(r.block("readyToUse"))
	r.run(inApp + "sh -c 'echo mistake >/data/greeting && sync -f /data'")

	tooSmall := r.block("data-restored", "1Gi", "512Mi")
	r.apply(tooSmall)
	r.why("-n shop pvc/data-restored", "smaller than its source.*recreate")
	r.remove(tooSmall)

	r.apply(r.block("data-restored"))
	r.awaitBound("data-restored")
	r.refused("kubectl castellan -n shop volume swap data --with data-restored", "pod app-.* uses PVC shop/data")
	swapped := r.run(r.block("volume swap"))
	r.expectGreetingIn("data")
	r.purgeOldVolume(swapped)

	r.remove(snapshot)
	r.expect(inApp+"cat /data/greeting", "hello")
	r.why("-n shop deployment/app", "No problem found")
}

func retainVolumes(r *reader) {
	const policyOf = "kubectl get pv -o jsonpath='{.spec.persistentVolumeReclaimPolicy}' "
	r.apply(r.blockPVC())
	r.awaitBound("data")
	r.run("pv=$(" + volumeOfData + ")")

	refusal, err := r.tryValues(clusterValuesFile, r.block("reclaimPolicy: Retain"))
	if err == nil || !matches(refusal, "kubectl delete storageclass ceph-block.*existing volumes keep the policy Delete") {
		r.t.Fatalf("want Helm to refuse, and to warn of the existing volumes; its error is %v", err)
	}

	// This runs before the values are undone, which then creates the class as it was.
	r.cleanUp(r.block("delete storageclass"))
	r.run(r.block("delete storageclass"))
	r.setValues(clusterValuesFile, r.block("reclaimPolicy: Retain"))
	r.apply(r.blockPVC("name: data", "name: new"))
	r.awaitBound("new")
	r.run("new=$(kubectl -n shop get pvc new -o jsonpath='{.spec.volumeName}')")
	r.expect(policyOf+"$new", "Retain")

	r.expect(policyOf+"$pv", "Delete")
	r.run(r.block("xargs"))
	r.run("kubectl -n shop delete pvc data new")
	r.obey(r.why("pv/$pv", "was deleted"), "kubectl patch pv")
	r.apply(r.blockPVC())
	r.awaitBound("data")
	r.run(`[[ $(` + volumeOfData + `) == "$pv" ]]`)

	r.run("kubectl -n shop delete pvc data")
	for _, pv := range []string{"$pv", "$new"} {
		image := "$(kubectl get pv " + pv + " -o jsonpath='{.spec.csi.volumeAttributes.pool}/{.spec.csi.volumeAttributes.imageName}')"
		r.await(r.blockOf("guides/undelete.md#remove-a-volume-early-or-keep-it-longer", "volume purge", storedExample, image), "")
	}
	r.run("kubectl wait --for=delete pv/$pv --timeout=5m")
}

func limitNamespace(r *reader) {
	misspelled := r.block("kind: ResourceQuota", "ceph-block.", "rook-ceph-block.")
	r.apply(misspelled)
	r.apply(r.blockPVC("1Gi", "10Gi"))
	r.awaitBound("data")
	r.await(r.block("get resourcequota"), "0/10Gi")

	quota := r.block("kind: ResourceQuota")
	r.apply(quota)
	r.await(r.block("get resourcequota"), " 10Gi/10Gi")
	r.refused(withManifest("apply", r.blockPVC("name: data", "name: more")), "exceeded quota")
	r.refused(withManifest("apply", r.blockPVC("1Gi", "11Gi")), "exceeded quota")

	// Nobody sees the refusal of a StatefulSet's PVC, and there is no pod to ask about.
	r.apply(r.blockOf("guides/block-storage.md#use-a-volume-from-several-pods", "kind: StatefulSet", "replicas: 2", "replicas: 1"))
	r.why("-n shop statefulset/db", "exceeded quota.*raise")

	r.remove(quota)
	r.await("kubectl -n shop get pvc data-db-0", "Bound")
}

func moveBlockVolume(r *reader) {
	r.addPool("shop", r.copyOfChartPool(ownPool))
	r.startBlockApp("ceph-block")
	r.run(inApp + "dd if=/dev/zero of=/data/large bs=1M count=24 conv=fsync")

	r.refused(withManifest("apply", r.blockPVC("ceph-block", "shop")), "spec is immutable")

	r.run(stopApp)
	r.apply(r.blockPVC("name: data", "name: data-new", "ceph-block", "shop", "1Gi", "16Mi"))
	r.apply(r.block("kind: Pod"))
	r.why("-n shop pod/copy", "volume is probably full")
	r.run("kubectl -n shop delete pod copy")
	r.apply(r.blockPVC("name: data", "name: data-new", "ceph-block", "shop"))
	r.await("kubectl -n shop get pvc data-new -o jsonpath='{.status.conditions[*].type}'", "FileSystemResizePending")

	r.apply(r.block("kind: Pod"))
	r.purgeOldVolume(r.run(r.block("wait pod/copy")))
	r.expectGreetingIn("data")
	r.expect(inApp+"du -m /data/large", "^24 ")
	r.expect("kubectl castellan -n shop volume ls -o wide", "data bound .* shop/csi-vol")

	r.removeOwnPool("shop")
}

func undeletePVC(r *reader) {
	const turnOn = "guides/undelete.md#turn-it-on"

	// With the chart's class, the volumes of the other recipes would be kept too.
	r.cleanUp("kubectl delete storageclass shop")
	r.run(`kubectl get storageclass ceph-block -o json | jq '.metadata = {name: "shop"}' | kubectl create -f -`)
	r.startBlockApp("shop")
	r.run(r.blockOf(turnOn, "helm upgrade"))

	// The permission alone protects nothing.
	r.apply(r.blockPVC("name: data", "name: early", "ceph-block", "shop"))
	r.awaitBound("early")
	r.run("pv=$(kubectl -n shop get pvc early -o jsonpath='{.spec.volumeName}')\nkubectl -n shop delete pvc early\nkubectl wait --for=delete pv/$pv --timeout=5m")
	r.refused(r.block("volume undelete data", "undelete data", "undelete early"), "no volume is kept")

	r.run(r.blockOf(turnOn, "keep-deleted-for", "rook-ceph-block", "shop"))
	r.run("pv=$(" + volumeOfData + ")")
	r.await(r.blockOf(turnOn, "get pv -L", "get pv", "get pv $pv"), " 7d$")
	r.run("kubectl -n shop delete deployment/app pvc/data")
	r.await(r.block("volume ls --deleted"), "shop data deleted, expires in")
	r.why("pv/$pv", "was deleted.*volume undelete data")
	r.expect(r.block("volume undelete data"), "PVC shop/data is back")

	// The application's manifest is applied again, which gives it an empty volume.
	r.await("kubectl -n shop get pvc data -o jsonpath='{.metadata.finalizers}'", "castellan")
	r.run("kubectl -n shop delete pvc data")
	r.await(r.block("volume ls --deleted"), "shop data deleted, expires in")
	r.apply(r.blockPVC())
	r.refused(r.block("volume undelete data"), "choose another name with --to")
	r.expect(r.block("--to old-data"), "PVC shop/old-data is back")

	// The volume becomes an orphan, and then moves to another namespace.
	r.cleanUp("kubectl delete namespace shop-wiki --wait=false")
	r.run(`kubectl patch pv $pv -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
image=$(kubectl get pv $pv -o jsonpath='{.spec.csi.volumeAttributes.pool}/{.spec.csi.volumeAttributes.imageName}')
kubectl -n shop delete pvc old-data
kubectl delete pv $pv
kubectl create namespace shop-wiki`)
	r.await(r.block("--to wiki/peek", "replicapool/csi-vol-0be1a7d4-9c42-47f3-a6e8-51d0c8f2b793", "$image", "wiki/", "shop-wiki/"), "PVC shop-wiki/peek is back")
	r.apply(r.blockApp("namespace: shop", "namespace: shop-wiki", "claimName: data", "claimName: peek"))
	r.expect(strings.ReplaceAll(awaitApp+"\n"+inApp+"cat /data/greeting", "shop", "shop-wiki"), "hello$")

	r.run("kubectl -n shop-wiki delete deployment/app pvc/peek")
	r.await("kubectl castellan volume purge $image --confirm yes-really-delete", "")
}

func findImage(r *reader) {
	r.startBlockApp("ceph-block")
	r.run(inApp + "dd if=/dev/zero of=/data/large bs=1M count=32 conv=fsync")

	r.await(r.block("volume ls"), `shop data bound 1 GiB \d\d MiB`)
	list := r.expect(r.block("-o wide"), "STORED AS")
	r.expect(r.block("--by-namespace"), `shop 1 1 GiB \d\d MiB`)

	image := regexp.MustCompile(`ceph-blockpool/csi-vol-\S+`).FindString(list)
	r.expect("kubectl castellan rbd info "+image, "size 1 GiB")

	// Users look for the name of the PersistentVolume in Ceph.
	r.refused("kubectl castellan rbd info ceph-blockpool/$("+volumeOfData+")", "No such file")
}

func trimVolume(r *reader) {
	// The chart's class has the mount option discard, which leaves nothing to trim.
	r.cleanUp("kubectl delete storageclass shop")
	r.run(`kubectl get storageclass ceph-block -o json | jq '.metadata = {name: "shop"} | del(.mountOptions)' | kubectl create -f -`)
	r.startBlockApp("shop")
	r.run(inApp + "sh -c 'dd if=/dev/zero of=/data/large bs=1M count=100 conv=fsync && rm /data/large && sync -f /data'")
	r.run("pv=$(" + volumeOfData + ")")
	r.expect(r.block("rbd du"), `1 GiB 1\d\d MiB`)

	r.refused(inApp+"fstrim /data", "not permitted")

	r.expect(r.block("fstrim -v"), "trimmed")
	r.expect(r.block("rbd du"), `1 GiB ([\d.]+ KiB|[1-4]?\d(\.\d)? MiB)`)
	r.expect(inApp+"cat /data/greeting", "hello")
}

func mapOutside(r *reader) {
	manifest := r.block("kind: CephClient")
	r.apply(manifest)
	r.run(r.block("generate-minimal-conf"))

	// Each script on the machine begins with the page's first line, which sets the user.
	commands := r.block("rbd map")
	login, _, _ := strings.Cut(commands, "\n")
	onMachine := func(script string) string { return r.onLinux(login+"\n"+script, "ceph.conf", "vms.key") }

	onMachine(strings.Replace(commands, "rbd map vms/disk1", "device=$(rbd map vms/disk1)", 1) +
		"echo $device; echo hello | dd of=$device conv=fsync status=none; rbd unmap vms/disk1")
	if out := onMachine("device=$(rbd map vms/disk1); head -c 5 $device; rbd unmap vms/disk1"); !matches(out, "hello$") {
		r.t.Error("want to read what was written before the image was unmapped")
	}

	if out := onMachine("! rbd ls ceph-blockpool"); !matches(out, "not permitted") {
		r.t.Error("want the user to have no access to the pool of the PVCs")
	}

	onMachine("rbd rm --no-progress vms/disk1")
	r.remove(manifest)
}
