//go:build lab

package e2e

import (
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

func fileRecipes() []recipe {
	return []recipe{
		{link: "guides/file-storage.md#give-a-tenant-a-quota", run: limitTenant},
		{link: "guides/nfs.md#export-a-pvc-over-nfs", run: exportOverNFS},
		{link: "guides/file-storage.md#add-or-remove-a-filesystem", run: addAndRemoveFilesystem},
		{link: "guides/file-storage.md#get-a-file-back-from-a-snapshot", run: restoreFile},
		{link: "guides/file-storage.md#use-the-same-files-in-another-namespace", run: shareFilesWithNamespace},
		{link: "guides/file-storage.md#share-files-between-pods", run: shareFiles},
		{link: "guides/file-storage.md#grow-a-shared-volume", run: growSharedVolume},
		{link: "guides/file-storage.md#mount-cephfs-outside-kubernetes", run: mountFilesOutside},
		{link: "guides/file-storage.md#store-files-with-erasure-coding", run: addDataPool, alone: true},
		{link: "guides/file-storage.md#give-the-mds-more-memory", run: enlargeMDS, alone: true},
	}
}

// filesRecipe has the PVC "files" and the Deployment "web", on which the other recipes for files build.
const filesRecipe = "guides/file-storage.md#share-files-between-pods"

const (
	inWeb    = "kubectl -n shop exec deployment/web -- "
	awaitWeb = "kubectl -n shop rollout status deployment/web"
	// writeMore writes a new file, so that repeating it fills a volume.
	writeMore = inWeb + "sh -c 'dd if=/dev/zero of=/files/$$ bs=1M count=4 conv=fsync'"
)

// filesPVC returns the manifest of the PVC "files", with old, new string pairs replaced.
func (r *reader) filesPVC(replace ...string) string {
	r.t.Helper()
	return r.blockOf(filesRecipe, "kind: PersistentVolumeClaim", replace...)
}

// web returns the manifest of the Deployment "web" with one replica, and with old, new string pairs replaced.
func (r *reader) web(replace ...string) string {
	r.t.Helper()
	return r.blockOf(filesRecipe, "kind: Deployment", append(replace, "replicas: 2", "replicas: 1")...)
}

// startWeb runs the application on the PVC of a manifest, and writes the file /files/greeting.
func (r *reader) startWeb(pvc string) {
	r.t.Helper()
	r.apply(pvc + "---\n" + r.web())
	r.run(r.blockOf(filesRecipe, "echo hello") + inWeb + "sync /files/greeting")
}

// directoryOfFiles returns the directory of the PVC "files", and sets the variable pv.
func (r *reader) directoryOfFiles() string {
	r.t.Helper()
	return strings.TrimSpace(r.expect(r.blockOf("guides/file-storage.md#find-a-pvcs-directory", "subvolumePath"), "^/volumes/csi/csi-vol-"))
}

// createTestNamespace creates the pages' second namespace.
func (r *reader) createTestNamespace() {
	r.t.Helper()
	r.apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop-test}}")
}

// copyOfChartEntry returns values with a copy of the chart's entry in a list, changed by the entry that each edit has in that list.
func (r *reader) copyOfChartEntry(list string, edits ...string) string {
	r.t.Helper()
	defaults := readValues(r.t, filepath.Join(repository, "deploy", "charts", ceph.ClusterChart, "values.yaml"))
	entry := defaults[list].([]any)[0]

	for _, edit := range edits {
		var values map[string][]any
		noError(r.t, yaml.Unmarshal([]byte(edit), &values))
		entry = mergeValues(entry, values[list][0])
	}

	text, err := yaml.Marshal(map[string]any{list: []any{entry}})
	noError(r.t, err)
	return string(text)
}

// lacks returns a script that succeeds if a command does, and prints no line that matches a pattern.
func lacks(command, pattern string) string {
	return command + " >listed\n! grep -E '" + pattern + "' listed"
}

// fillFiles writes until the volume refuses that.
func (r *reader) fillFiles() {
	r.t.Helper()
	r.await("! "+writeMore, "Disk quota exceeded")
}

func shareFiles(r *reader) {
	// The default class is one for block volumes.
	withoutClass := r.block("kind: PersistentVolumeClaim", "  storageClassName: ceph-filesystem\n", "")
	r.apply(withoutClass)
	r.why("-n shop pvc/files", "needs a CephFS class.*recreate the PVC")
	r.remove(withoutClass)

	const apart = "      affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
		"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}\n"
	all := r.block("kind: PersistentVolumeClaim") + "---\n" + r.block("kind: Deployment", "      containers:", apart+"      containers:")
	r.apply(all)
	r.run(r.block("echo hello"))
	// Each pod compares for itself, so that a wrong read cannot be mistaken for output that kubectl exec has lost.
	const compare = "kubectl -n shop exec $pod -- sh -c 'echo hello | cmp - /files/greeting'"
	r.expect("for pod in $(kubectl -n shop get pods -o name); do "+compare+"; echo same; done", "^same same$")
	r.why("-n shop deployment/web", "No problem found")

	r.directoryOfFiles()
	r.remove(all)
	r.run("kubectl wait --for=delete pv/$pv --timeout=5m")
}

func growSharedVolume(r *reader) {
	r.startWeb(r.filesPVC("1Gi", "16Mi"))
	r.fillFiles()

	r.obey(r.why("-n shop pvc/files", "PVC shop/files.* used up"), "patch pvc")
	r.await(writeMore, "")

	r.await(r.block("patch pvc"), ` 2\.0G .* /files`)
	r.why("-n shop pvc/files", "No problem found")
	r.refused(r.block("patch pvc", "2Gi", "1Gi"), "can not be less")
}

func shareFilesWithNamespace(r *reader) {
	r.createTestNamespace()
	r.startWeb(r.filesPVC())
	directory := r.directoryOfFiles()
	r.cleanUp(`kubectl patch pv $pv -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`)

	// The first attempt is usually a second PVC for the same PersistentVolume.
	volume := strings.TrimSpace(r.run("echo $pv"))
	second := r.filesPVC("namespace: shop", "namespace: shop-test", "spec:\n", "spec:\n  volumeName: "+volume+"\n")
	r.apply(second)
	r.why("-n shop-test pvc/files", "belongs to PVC shop/files.*second PersistentVolume")
	r.remove(second)

	const inTest = "kubectl -n shop-test exec deployment/web -- "
	static := r.block("staticVolume", "DIRECTORY", directory)
	otherWeb := r.web("namespace: shop", "namespace: shop-test")
	r.apply(static + "---\n" + otherWeb)
	r.run("kubectl -n shop-test rollout status deployment/web\n" + inTest + "sh -c 'echo again >>/files/greeting'")
	r.expect(inWeb+"cat /files/greeting", "^hello again$")
	r.run("kubectl castellan -n shop-test volume ls")

	r.obey(r.why("-n shop-test pvc/files", "PVC shop/files.* deletes them for both"), "kubectl patch pv")
	r.expect(r.block("kubectl patch pv"), `\(no change\)`)
	r.why("-n shop-test pvc/files", "No problem found")

	r.run("kubectl -n shop delete deployment/web pvc/files\nkubectl wait pv/$pv --for=jsonpath='{.status.phase}'=Released --timeout=5m")
	r.expect(inTest+"cat /files/greeting", "^hello again$")

	// A static volume that cannot be detached would stay.
	r.remove(otherWeb + "---\n" + static)
	r.await(lacks("kubectl get volumeattachments", "shop-test-files"), "")
}

func restoreFile(r *reader) {
	r.startWeb(r.filesPVC())

	// The chart creates no snapshot class by default.
	snapshot := r.block("apiVersion: snapshot")
	r.apply(snapshot)
	r.why("-n shop volumesnapshot/monday", "VolumeSnapshotClass ceph-filesystem.* does not exist")
	r.setValues(clusterValuesFile, r.block("cephFileSystemVolumeSnapshotClass"))
	r.run("kubectl -n shop wait volumesnapshot/monday --for=jsonpath='{.status.readyToUse}'=true --timeout=5m")
	r.run(inWeb + "rm /files/greeting")

	restore := r.block("ReadOnlyMany")
	r.apply(restore)
	r.run("kubectl -n shop wait pod/restore --for=jsonpath='{.status.phase}'=Succeeded --timeout=5m")
	r.expect(inWeb+"sh -c 'echo again >>/files/greeting && cat /files/greeting'", "^hello again$")
	r.why("-n shop pvc/monday", "No problem found")

	r.remove(restore + "---\n" + snapshot)
}

func limitTenant(r *reader) {
	// The class and the PVC come before their group.
	createClass, showGroup, _ := strings.Cut(r.block("jq "), "kubectl -n rook-ceph get")
	showGroup = "kubectl -n rook-ceph get" + showGroup
	r.cleanUp("kubectl delete storageclass shop-files")
	r.run(createClass)
	pvc := r.filesPVC("ceph-filesystem", "shop-files")
	r.apply(pvc)
	r.why("-n shop pvc/files", "does not exist.*apply the .*CephFilesystemSubVolumeGroup")

	group := r.block("kind: CephFilesystemSubVolumeGroup", "100Gi", "16Mi")
	r.apply(group)

	// After this kind of failure, the provisioner makes its next attempt only after more than five minutes.
	r.why("-n shop pvc/files", "wait two minutes, and recreate a PVC")
	r.run("sleep 120")
	r.remove(pvc)
	r.startWeb(pvc)
	r.fillFiles()
	r.why("-n shop pvc/files", "subvolume group shop.* used up.*raise spec.quota")
	r.why("cephfilesystemsubvolumegroup/shop", "used up")

	r.apply(r.block("kind: CephFilesystemSubVolumeGroup"))
	r.await(writeMore, "")
	r.why("-n shop pvc/files", "No problem found")
	r.run(showGroup)

	r.run(withManifest("delete --wait=false", group))
	r.why("cephfilesystemsubvolumegroup/shop", "PVC shop/files")
	r.run("kubectl -n shop delete deployment/web pvc/files\nkubectl -n rook-ceph wait --for=delete --timeout=5m cephfilesystemsubvolumegroup/shop")
}

func addDataPool(r *reader) {
	r.setValues(clusterValuesFile, r.block("dataPools"))
	r.await("kubectl castellan ceph fs ls", "ceph-filesystem-archive")

	// In Ceph, the pool's name begins with that of the filesystem.
	r.cleanUp("kubectl delete --ignore-not-found storageclass archive")
	r.run(r.block("jq ", "ceph-filesystem-archive", "archive"))
	r.why("storageclass/archive", "not a data pool.*ceph-filesystem-archive")
	r.run("kubectl delete storageclass archive")

	r.run(r.block("jq "))
	r.startWeb(r.filesPVC("ceph-filesystem", "archive"))
	r.expect("kubectl castellan rados -p ceph-filesystem-archive ls", `\.00000000`)

	r.undoValues(clusterValuesFile)
	r.why("cephfilesystem/ceph-filesystem", "cannot remove pool ceph-filesystem-archive.*PVC shop/files")
	r.expect(inWeb+"cat /files/greeting", "hello")

	r.run("kubectl -n shop delete deployment/web pvc/files\nkubectl delete storageclass archive")
	r.await(lacks("kubectl castellan ceph fs ls", "ceph-filesystem-archive"), "")
	r.why("cephfilesystem/ceph-filesystem", "No problem found")
}

func enlargeMDS(r *reader) {
	r.startWeb(r.filesPVC())

	// No node has room for the standby, so the active daemon must stay.
	r.setValues(clusterValuesFile, r.block("metadataServer", "1Gi", "1Ti", "2Gi", "1Ti"))
	r.why("cephfilesystem/ceph-filesystem", "Insufficient memory.*lower the requests")
	r.run(writeMore)

	r.setValues(clusterValuesFile, r.block("metadataServer"))
	r.await(r.block("mds_cache_memory_limit"), "^1073741824$")
	r.why("cephfilesystem/ceph-filesystem", "No problem found")
	r.run(writeMore)
}

func mountFilesOutside(r *reader) {
	r.startWeb(r.filesPVC())
	directory := r.directoryOfFiles()
	client := r.block("kind: CephClient", "DIRECTORY", directory)
	r.apply(client)
	r.run(r.block("generate-minimal-conf"))

	r.onLinux("if (set -e\n"+r.block("mount -t ceph", "DIRECTORY", "/")+"); then echo the root was mounted; exit 1; fi", "ceph.conf", "files.key")
	r.onLinux(r.block("mount -t ceph", "DIRECTORY", directory)+"echo again >>/srv/shop/greeting\numount /srv/shop", "ceph.conf", "files.key")
	r.expect(inWeb+"cat /files/greeting", "^hello again$")
	r.why("cephclient/shop-files", "No problem found")

	r.remove(client)
	r.refused("kubectl castellan ceph auth get client.shop-files", "ENOENT")
}

func exportOverNFS(r *reader) {
	r.startWeb(r.filesPVC())
	directory := r.directoryOfFiles()

	// This is the name that "volume ls -o wide" shows.
	stored := strings.TrimPrefix(filepath.Dir(directory), "/volumes")
	r.apply(r.block("kind: CephNFS", "DIRECTORY", stored))
	r.why("cephnfs/shop", "subvolumePath")

	r.apply(r.block("kind: CephNFS", "DIRECTORY", directory))
	r.run(r.block("cephnfs/shop"))
	address := r.run("kubectl -n rook-ceph get pods -l ceph_nfs=shop -o jsonpath='{.items[0].status.hostIP}'")
	port := r.run("kubectl -n rook-ceph get service shop-nfs -o jsonpath='{.spec.ports[0].nodePort}'")
	mount := "modprobe nfsv4\n" + r.block("mount -t nfs4", "ADDRESS:", "-o port="+port+" "+address+":")

	// The machine is not in the page's network.
	if out := r.onLinux("! (set -e\n" + mount + ")"); !matches(out, "No such file|denied|not permitted") {
		r.t.Fatal("want the server to refuse that client")
	}

	machine := r.run("kubectl get node " + kernelnode.SecondName + ` -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}'`)
	server := r.block("kind: CephNFS", "DIRECTORY", directory, "192.168.1.0/24", machine)
	r.apply(server)
	r.await("kubectl castellan ceph nfs export info shop /files", machine)
	r.onLinux("for attempt in 1 2 3 4 5; do (set -e\n" + mount + ") && break; sleep 2; done\n" +
		"mountpoint /srv/shop\necho again >>/srv/shop/greeting\numount /srv/shop")
	r.expect(inWeb+"cat /files/greeting", "^hello again$")
	r.why("cephnfs/shop", "No problem found")

	// A session that outlives the server would keep the pods from the files.
	r.remove(server)
	r.expect("timeout 30 "+inWeb+"sh -c 'echo later >>/files/greeting && cat /files/greeting'", "^hello again later$")
	r.run(lacks("kubectl castellan ceph tell mds.ceph-filesystem:0 client ls", "nfs.shop."))
}

func addAndRemoveFilesystem(r *reader) {
	// The other recipes use the chart's filesystem, so this one has another name.
	const own = "cephFileSystems: [{name: shop, storageClass: {name: shop}}]"
	r.setValues(clusterValuesFile, r.copyOfChartEntry("cephFileSystems", r.block("metadataServer"), own))
	r.run(r.block("wait", "ceph-filesystem", "shop"))
	r.apply(r.filesPVC("ceph-filesystem", "shop"))
	r.run("kubectl -n shop wait pvc/files --for=jsonpath='{.status.phase}'=Bound --timeout=5m")

	r.undoValues(clusterValuesFile)
	r.why("cephfilesystem/shop", "PVC shop/files.*restore-deleted")
	r.run("kubectl -n shop delete pvc files\nkubectl -n rook-ceph wait --for=delete --timeout=5m cephfilesystem/shop")
	r.run(lacks("kubectl castellan ceph osd pool ls", "shop-data0|shop-metadata"))
}
