package chart

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

var server = envtestx.Server{NoRepositoryCRDs: true}

func TestMain(m *testing.M) { os.Exit(envtestx.Main(m, &server)) }

// api is a real API server, with the namespace that releases are installed in.
type api struct {
	client.Client
	kubeconfig, namespace string
}

// TestWithAPIServer installs the operator chart, which provides the CRDs for the subtests.
func TestWithAPIServer(t *testing.T) {
	testlevel.Integration(t)
	cfg := server.Config(t)
	a := api{Client: server.Client(t, scheme.Scheme), kubeconfig: filepath.Join(t.TempDir(), "config")}.in(t, "castellan")
	must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:  map[string]*clientcmdapi.Cluster{"test": {Server: cfg.Host, CertificateAuthorityData: cfg.CAData}},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{"test": {ClientCertificateData: cfg.CertData, ClientKeyData: cfg.KeyData}},
		Contexts:  map[string]*clientcmdapi.Context{"test": {Cluster: "test", AuthInfo: "test"}}, CurrentContext: "test",
	}, a.kubeconfig))

	// Upgrade a stand-in for Rook's operator release, which has a CRD and the Deployment. Both must be kept, and the
	// Deployment must lose Rook's arguments and volume.
	former := a.installFormer(t, operator, readFile(t, deploy+"/crds/csi.ceph.io_cephconnections.yaml")+formerOperator)
	a.install(t, operator, "{obcProvisionerNamePrefix: buckets, image: {repository: mirror/castellan}}")
	expect(t, a.survivors(t, former), `
		Deployment/rook-ceph-operator .spec.template.spec.containers[*].args[0] operator
		Deployment/rook-ceph-operator .spec.template.spec.volumes`)

	t.Run("accepts all objects", a.acceptsAll)
	t.Run("users' values", a.in(t, "users").installsUserValues)
	t.Run("template equals install", a.in(t, "same").templateEqualsInstall)
	t.Run("image features", a.in(t, "features").choosesImageFeatures)
	t.Run("defaults", a.in(t, "defaults").keepsDefaults)
	t.Run("cluster from Rook", a.in(t, "former").clusterFromRook)
	t.Run("drivers from Rook", a.in(t, "drivers").driversFromRook)
	t.Run("no outage", a.in(t, "outage").refusesOutages)
	t.Run("Secrets of StorageClasses", a.in(t, "classes").discoversSecrets)

	// Uninstalling the operator must keep the CRD.
	_, err := helm(t, "", "uninstall", "rook-ceph", "--kubeconfig", a.kubeconfig, "--namespace", a.namespace)
	must(t, err)
	formerCRD := former[:1]
	a.survivors(t, formerCRD)

	t.Run("operator from an old Rook", a.in(t, "old").operatorFromOldRook)
	t.Run("image set of Rook 1.19", a.in(t, "renamed").imageSetOfRook119)
}

// in returns a copy of a that works in another namespace. It creates the namespace if necessary.
func (a api) in(t *testing.T, namespace string) api {
	t.Helper()
	must(t, client.IgnoreAlreadyExists(a.Create(t.Context(), &corev1.Namespace{Name: namespace})))
	a.namespace = namespace
	return a
}

// upgrade runs `helm upgrade --install`. The release is named after the chart's directory.
func (a api) upgrade(t *testing.T, chart, values string, flags ...string) (string, error) {
	t.Helper()
	return helm(t, values, append([]string{"upgrade", "--install", filepath.Base(chart), chart, "--values=-", "--kubeconfig", a.kubeconfig, "--namespace", a.namespace}, flags...)...)
}

// install installs or upgrades a chart and returns its notes.
func (a api) install(t *testing.T, chart, values string, flags ...string) string {
	t.Helper()
	out, err := a.upgrade(t, chart, values, flags...)
	must(t, err)
	return out
}

// warns installs or upgrades a chart and checks the warnings in its notes.
func (a api) warns(t *testing.T, chart, values string, words ...string) {
	t.Helper()
	notes := warnings(a.install(t, chart, values))
	for _, word := range words {
		if !strings.Contains(notes, word) {
			t.Errorf("the warnings lack %q:\n%s", word, notes)
		}
	}
}

// refuses checks that an upgrade fails with an error that has the words, and that it changes nothing. Helm records a revision
// in a Secret before its first change, so the number of Secrets must stay the same.
func (a api) refuses(t *testing.T, chart, values string, words ...string) {
	t.Helper()
	var before, after corev1.SecretList
	must(t, a.List(t.Context(), &before, client.InNamespace(a.namespace)))
	_, err := a.upgrade(t, chart, values)
	wantError(t, err, words...)
	must(t, a.List(t.Context(), &after, client.InNamespace(a.namespace)))
	if len(after.Items) != len(before.Items) {
		t.Errorf("Helm started to apply %s", values)
	}
}

// installFormer installs a manifest as the release of chart, as a stand-in for Rook's chart. It returns the
// stored objects, in the order of the manifest.
func (a api) installFormer(t *testing.T, chart, manifest string) []*unstructured.Unstructured {
	t.Helper()
	dir := filepath.Join(t.TempDir(), filepath.Base(chart))
	must(t, os.MkdirAll(dir+"/templates", 0o700))
	must(t, os.WriteFile(dir+"/Chart.yaml", []byte("{apiVersion: v2, version: 1.20.0, name: "+filepath.Base(chart)+"}"), 0o600))
	must(t, os.WriteFile(dir+"/templates/all.yaml", []byte(manifest), 0o600))
	a.install(t, dir, "")
	return a.survivors(t, objects(t, manifest))
}

// survivors returns the current state of the objects, and fails the test if any was deleted or recreated.
func (a api) survivors(t *testing.T, list []*unstructured.Unstructured) (live []*unstructured.Unstructured) {
	t.Helper()
	for _, old := range list {
		u := old.DeepCopy()
		must(t, a.Get(t.Context(), client.ObjectKey{Namespace: a.namespace, Name: u.GetName()}, u))

		// An object that was parsed from a manifest has no UID to compare.
		recreated := old.GetUID() != "" && old.GetUID() != u.GetUID()
		if u.GetDeletionTimestamp() != nil || recreated {
			t.Errorf("%s was deleted", id(u))
		}
		live = append(live, u)
	}
	return live
}

func (a api) create(t *testing.T, manifest string) []*unstructured.Unstructured {
	t.Helper()
	list := objects(t, manifest)
	for _, u := range list {
		must(t, a.Create(t.Context(), u))
	}
	return list
}

func (a api) list(t *testing.T, apiVersion, kind string) (out []*unstructured.Unstructured) {
	t.Helper()
	list := unstructured.UnstructuredList{Object: map[string]any{"apiVersion": apiVersion, "kind": kind + "List"}}
	must(t, a.List(t.Context(), &list, client.InNamespace(a.namespace)))
	for i := range list.Items {
		out = append(out, &list.Items[i])
	}
	return out
}

// acceptsAll applies the rendered cases and the CSI manifests. Apply rejects unknown fields. The server must
// also store the specs of the CSI kinds exactly as they were sent.
func (a api) acceptsAll(t *testing.T) {
	files, err := filepath.Glob(deploy + "/csi/rbac/*.yaml")
	must(t, err)
	var all []*unstructured.Unstructured
	for _, file := range files {
		all = append(all, objects(t, readFile(t, file))...)
	}
	for _, c := range renderCases {
		all = append(all, c.render(t)...)
	}

	skipped := regexp.MustCompile(`openshift|coreos|snapshot|gateway|apiextensions`) // not served, or already installed
	for _, u := range slices.DeleteFunc(all, func(u *unstructured.Unstructured) bool { return skipped.MatchString(u.GetAPIVersion()) }) {
		if u.GetNamespace() != "" {
			a.in(t, u.GetNamespace())
		}

		got := u.DeepCopy()
		if err := a.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(got), client.FieldOwner("test"), client.ForceOwnership, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", id(u), err)
		} else if diff := cmp.Diff(u.Object["spec"], got.Object["spec"]); u.GetAPIVersion() == "csi.ceph.io/v1" && diff != "" {
			t.Errorf("%s (-sent +stored):\n%s", id(u), diff)
		}
	}
}

// installsUserValues installs the cluster before its drivers, with Helm's server-side apply.
func (a api) installsUserValues(t *testing.T) {
	a.warns(t, cluster, readFile(t, userValues[cluster])+"csiDriverNamePrefix: users", "the driver users.rbd.csi.ceph.com does not exist yet")
	a.warns(t, drivers, strings.Replace(readFile(t, userValues[drivers]), "not-yet", "missing", 1), "the namespace missing does not exist")
	a.uninstall(t, cluster, drivers)
}

// uninstall removes releases, and then the CephCluster that Helm keeps. Later subtests would see it as a second release.
func (a api) uninstall(t *testing.T, charts ...string) {
	t.Helper()
	for _, chart := range charts {
		_, err := helm(t, "", "uninstall", filepath.Base(chart), "--kubeconfig", a.kubeconfig, "--namespace", a.namespace)
		must(t, err)
	}

	kept := a.list(t, "ceph.rook.io/v1", "CephCluster")
	if len(kept) != 1 {
		t.Fatalf("the uninstallation has left %d CephClusters, want 1", len(kept))
	}
	must(t, a.Delete(t.Context(), kept[0]))
}

// templateEqualsInstall checks that the charts render the same with and without access to the cluster, although the installed
// operator has its own image and bucket provisioner, which a chart could look up.
func (a api) templateEqualsInstall(t *testing.T) {
	const clusterValues = `{operatorNamespace: castellan, toolbox: {enabled: true}}`
	for chart, values := range map[string]string{operator: "", drivers: "", cluster: clusterValues} {
		args := []string{"template", "test", chart, "--values=-", "--namespace", a.namespace}
		offline, err := helm(t, values, args...)
		must(t, err)
		online, err := helm(t, values, append(args, "--dry-run=server", "--take-ownership", "--kubeconfig", a.kubeconfig)...)
		must(t, err)
		if diff := cmp.Diff(offline, online); diff != "" {
			t.Errorf("%s (-template +install):\n%s", chart, diff)
		}
	}
}

// choosesImageFeatures checks that only new block classes get exclusive-lock.
func (a api) choosesImageFeatures(t *testing.T) {
	const values = `
operatorNamespace: castellan
cephFileSystems: []
cephObjectStores: []
cephECBlockPools:
  - name: ec
    spec: {metadataPool: {replicated: {size: 3}}, dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}
    storageClass: {name: block-ec}
`
	classes := func() []*unstructured.Unstructured { return a.list(t, "storage.k8s.io/v1", "StorageClass") }
	a.install(t, cluster, values+"blockImageFeatures: layering") // as Rook's chart creates them
	existing := classes()

	// An upgrade keeps the features of existing classes. It warns only if the user asked for other features.
	notes := warnings(a.install(t, cluster, values))
	if strings.Contains(notes, "imageFeatures") {
		t.Errorf("an upgrade with default values warns about imageFeatures:\n%s", notes)
	}
	a.warns(t, cluster, values+"blockImageFeatures: layering,exclusive-lock", "cannot change parameters.imageFeatures of the existing StorageClass ceph-block")

	// Argo CD applies what the chart renders without the cluster.
	for _, u := range render(t, cluster, values+"blockImageFeatures: layering", "--namespace="+a.namespace, "--show-only=templates/storageclasses.yaml") {
		must(t, a.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(u), client.FieldOwner("argocd"), client.ForceOwnership, client.DryRunAll))
	}
	expect(t, a.survivors(t, existing), `
		StorageClass/ceph-block .parameters.imageFeatures layering
		StorageClass/block-ec .parameters.imageFeatures layering`)

	// Classes that are recreated get the new default.
	for _, class := range existing {
		must(t, a.Delete(t.Context(), class))
	}
	a.install(t, cluster, values)
	expect(t, classes(), `
		StorageClass/ceph-block .parameters.imageFeatures layering,exclusive-lock
		StorageClass/block-ec .parameters.imageFeatures layering,exclusive-lock`)

	a.uninstall(t, cluster)
}

// migrateCheck does what `migrate check` does with a values file. That needs a Rook operator in the namespace, so its
// Deployment exists for the duration of the call.
func (a api) migrateCheck(t *testing.T, values string) migrate.ValuesReport {
	t.Helper()
	former := objects(t, formerOperator)[0]
	former.SetNamespace(a.namespace)
	must(t, a.Create(t.Context(), former))
	defer func() { must(t, a.Delete(t.Context(), former)) }()

	s := runtime.NewScheme()
	must(t, errors.Join(scheme.AddToScheme(s), cephv1.AddToScheme(s), csiv1.AddToScheme(s), bucketv1alpha1.AddToScheme(s)))
	c := server.Client(t, s)

	installation, err := migrate.Read(t.Context(), c, a.namespace, true)
	must(t, err)
	files, err := migrate.ReadValues([]string{tempFile(t, values)})
	must(t, err)
	r, err := files.CheckWith(t.Context(), c, installation)
	must(t, err)
	return r
}

// formerOperator and formerCluster stand for what Rook's operator chart and cluster chart have installed.
const formerOperator = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rook-ceph-operator}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: rook-ceph-operator}}
  template:
    metadata: {labels: {app: rook-ceph-operator}}
    spec:
      containers: [{name: rook-ceph-operator, image: rook/ceph, args: [ceph, operator]}]
      volumes: [{name: rook-config, emptyDir: {}}]
`

const formerCluster = `apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: former}
spec:
  cephVersion: {image: "quay.io/ceph/ceph:v19.2.3"}
  dataDirHostPath: /var/lib/rook
  network: {connections: {requireMsgr2: true}}
---
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: ceph-blockpool}
spec: {replicated: {size: 3}}
---
apiVersion: ceph.rook.io/v1
kind: CephFilesystemSubVolumeGroup
metadata: {name: ceph-filesystem-csi}
spec: {name: csi, filesystemName: ceph-filesystem}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: ceph-block}
provisioner: castellan.rbd.csi.ceph.com
parameters: {clusterID: former, pool: ceph-blockpool, imageFormat: "2", imageFeatures: layering, csi.storage.k8s.io/fstype: ext4}
`

// clusterFromRook upgrades a release of Rook's cluster chart to ours.
func (a api) clusterFromRook(t *testing.T) {
	const values = "operatorNamespace: castellan\n"
	former := a.installFormer(t, cluster, formerCluster)
	formerClass := former[3]

	// Helm and `migrate check` both refuse values that would delete or replace what holds data.
	const lossy = values + "clusterName: other\ncephBlockPools: []"
	lost := []string{"would delete CephBlockPool ceph-blockpool", "would replace CephCluster former"}
	a.refuses(t, cluster, lossy, lost...)
	wantError(t, errors.New(blockers(a.migrateCheck(t, lossy))), lost...)

	// The switch keeps the Ceph image, the msgr2 setting and the parameters of the existing StorageClass.
	a.warns(t, cluster, values, "castellan.cephfs.csi.ceph.com does not exist yet", "set cephObjectStores[0].storageClass.provisioner to buckets.ceph.rook.io/bucket")
	expect(t, append(a.survivors(t, former), a.list(t, "storage.k8s.io/v1", "StorageClass")...), `
		CephCluster/former .spec.cephVersion.image quay.io/ceph/ceph:v19.2.3
		CephCluster/former .spec.network.connections.requireMsgr2 true
		StorageClass/ceph-bucket .provisioner former.ceph.rook.io/bucket
		StorageClass/ceph-block .allowVolumeExpansion true
		StorageClass/ceph-block .parameters `+field(t, formerClass, ".parameters"))

	// Kubernetes forbids these changes to a StorageClass. Some are refused, while other image features only cause a warning.
	a.refuses(t, cluster, values+`cephBlockPools: [{name: ceph-blockpool, spec: {}, storageClass: {enabled: true, name: ceph-block, reclaimPolicy: Retain, parameters: {encrypted: "true"}}}]`,
		"cannot change reclaimPolicy, parameters.encrypted of the existing StorageClass ceph-block", "existing volumes keep the policy Delete")
	a.warns(t, cluster, values+`cephBlockPools: [{name: ceph-blockpool, spec: {replicated: {size: 3}}, storageClass: {enabled: true, name: ceph-block, parameters: {imageFeatures: none}}}]`,
		"cannot change parameters.imageFeatures of the existing StorageClass ceph-block")

	// The Ceph version changes only when the values name a tag.
	a.install(t, cluster, values+"cephImage: {repository: mirror/ceph}")
	expect(t, a.survivors(t, former), `CephCluster/former .spec.cephVersion.image mirror/ceph:v19.2.3`)
	a.install(t, cluster, values+"cephImage: {tag: v20.2.4}\ncephObjectStores: []") // after the switch, removing is allowed
	expect(t, a.survivors(t, former), `CephCluster/former .spec.cephVersion.image quay.io/ceph/ceph:v20.2.4`)
}

// driversFromRook checks that adoption and upgrades keep Drivers and the user's fields.
func (a api) driversFromRook(t *testing.T) {
	former := a.create(t, `{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: drivers}, spec: {controllerPlugin: {replicas: 3}}}`)
	a.install(t, drivers, "drivers: {nfs: {enabled: true}}", "--take-ownership")

	// The user edits the adopted Driver by hand, and then upgrades with other values.
	must(t, a.Patch(t.Context(), a.survivors(t, former)[0], client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"mine":"a"}},"spec":{"clusterName":"east"}}`))))
	a.warns(t, drivers, `{operatorConfig: {driverSpecDefaults: {log: {rotation: null}}}, drivers: {rbd: {deployCsiAddons: true}, cephfs: {enabled: false}}}`,
		"Driver cephfs.csi.ceph.com has left the values, and keeps running")

	a.survivors(t, former)
	expect(t, append(a.list(t, "csi.ceph.io/v1", "Driver"), a.list(t, "csi.ceph.io/v1", "OperatorConfig")...), `
		Driver/rbd.csi.ceph.com .spec['clusterName','deployCsiAddons','controllerPlugin'] east true {"replicas":3,"serviceAccountName":"rbd-csi-ceph-com-ctrlplugin-sa"}
		Driver/rbd.csi.ceph.com .metadata.labels.mine a
		Driver/cephfs.csi.ceph.com .metadata.generation 1
		Driver/nfs.csi.ceph.com .metadata.generation 1
		OperatorConfig/ceph-csi-operator-config .spec.driverSpecDefaults {"log":{"verbosity":0}}`)
}

// refusesOutages checks that an upgrade is refused if it would take away an object or a permission that is in use.
func (a api) refusesOutages(t *testing.T) {
	const account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: %s}\n"

	// The former operator release contains a pool.
	a.installFormer(t, operator, "apiVersion: ceph.rook.io/v1\nkind: CephBlockPool\nmetadata: {name: data}\nspec: {replicated: {size: 3}}")
	a.refuses(t, operator, "", "would delete CephBlockPool data")

	// The former operator release contains a ServiceAccount that a DaemonSet uses. The volume and the classes are for the next step.
	a.installFormer(t, operator, fmt.Sprintf(account, "my-plugin-sa"))
	a.create(t, `{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: plugin, namespace: outage}, spec: {selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {serviceAccountName: my-plugin-sa, containers: [{name: c, image: c}]}}}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: outage.rbd.csi.ceph.com, volumeHandle: h}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: encrypted}, provisioner: outage.rbd.csi.ceph.com,
  parameters: {encryptionKMSID: vault}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: tenants}, provisioner: outage.rbd.csi.ceph.com,
  parameters: {csi.storage.k8s.io/provisioner-secret-namespace: "${pvc.namespace}"}}`)
	a.refuses(t, operator, "", "would delete ServiceAccount my-plugin-sa")

	// The former drivers release contains a Driver that has a volume, and may read Secrets in all namespaces.
	former := a.installFormer(t, drivers, fmt.Sprintf(account, "mine")+`---
apiVersion: csi.ceph.io/v1
kind: Driver
metadata: {name: outage.rbd.csi.ceph.com}
spec: {}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: outage-rbd-csi-ceph-com-ctrlplugin-cr}
rules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]`)
	a.refuses(t, drivers, "", "would delete Driver outage.rbd.csi.ceph.com, which PersistentVolume data uses")

	// These values keep the Driver, but the two StorageClasses also need its access to Secrets.
	const values = "drivers: {rbd: {name: outage.rbd.csi.ceph.com, nodePlugin: {serviceAccountName: mine}}, cephfs: {enabled: false}}\n"
	a.refuses(t, drivers, values, "encryption keys of StorageClass encrypted", "Secrets of StorageClass tenants")
	a.refuses(t, drivers, values+"rbac: {nodeSecrets: [vault]}", "Secrets of StorageClass tenants")
	a.install(t, drivers, values+"rbac: {secretsClusterWide: true}")
	a.survivors(t, former)
}

// discoversSecrets checks that the drivers chart grants access to the Secrets that existing StorageClasses of its drivers name,
// and that its notes name the classes that it cannot cover.
func (a api) discoversSecrets(t *testing.T) {
	one := a.in(t, "one")
	for _, class := range []struct{ name, driver, secretNamespace string }{
		{name: "one", driver: "classes.rbd.csi.ceph.com", secretNamespace: "one"},
		{name: "by-claim", driver: "classes.rbd.csi.ceph.com", secretNamespace: "${pvc.namespace}"},
		{name: "not-ours", driver: "other.example.com", secretNamespace: "other"},
		{name: "lost", driver: "lost.rbd.csi.ceph.com", secretNamespace: "other"},
	} {
		// The node's Secret has the name of the class.
		a.create(t, `{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: `+class.name+`}, provisioner: `+class.driver+
			`, parameters: {csi.storage.k8s.io/node-stage-secret-name: `+class.name+`, csi.storage.k8s.io/provisioner-secret-namespace: "`+class.secretNamespace+`"}}`)
	}

	notes := a.install(t, drivers, `drivers: {rbd: {name: classes.rbd.csi.ceph.com}, cephfs: {enabled: false}}`)
	expect(t, one.list(t, "rbac.authorization.k8s.io/v1", "Role"), `
		Role/classes-ceph-csi-drivers-secrets-r .rules[0].resources[0] secrets
		Role/classes-rbd-csi-ceph-com-nodeplugin-secrets-r .rules[*].resourceNames[*] by-claim one rook-csi-rbd-node`)

	for text, want := range map[string]bool{
		"these namespaces only: classes, one.": true, "StorageClass by-claim uses Secrets in namespaces that are not known": true,
		"StorageClass lost uses the driver": true, "not-ours": false,
	} {
		if strings.Contains(notes, text) != want {
			t.Errorf("the notes contain %q: %t, want %t\n%s", text, !want, want, notes)
		}
	}
}
