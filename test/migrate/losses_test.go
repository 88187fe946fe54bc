package migrate

import (
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

// These tests check that "migrate check" and "migrate values" name or prevent what the switch would lose.

// installation reads the installation in the cluster's namespace, as the migrate commands do.
func (f *fixture) installation() *migrate.Installation {
	const explicitNamespace = true
	return must(migrate.Read(f.T.Context(), f.Client, ns, explicitNamespace))
}

// screenWith returns what the check prints for the values of a chart.
func (f *fixture) screenWith(chart, values string) string {
	file := f.T.TempDir() + "/values.yaml"
	f.check(os.WriteFile(file, []byte(values), 0o600))
	report := must(must(migrate.ReadValues([]string{chart + "=" + file})).CheckWith(f.T.Context(), f.Client, f.installation()))

	var screen strings.Builder
	unwrapped := display.Open(&screen)
	unwrapped.Width = math.MaxInt32
	f.check(report.Render(unwrapped))
	return screen.String()
}

// expectScreen checks that a screen has each text, or does not if the text starts with "!".
func (f *fixture) expectScreen(screen string, texts ...string) {
	f.T.Helper()
	for _, text := range texts {
		if rest, absent := strings.CutPrefix(text, "!"); strings.Contains(screen, rest) == absent {
			f.T.Errorf("want %q in:\n%s", text, screen)
		}
	}
}

// The check names the fields and kinds that Castellan's CRDs do not have. Empty values are no loss.
func TestCheckNamesWhatTheCRDsLack(t *testing.T) {
	f := withEveryKind(t)
	pool := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "ceph.rook.io/v1", "kind": "CephBlockPool"}}
	pool.SetNamespace(ns)
	pool.SetName("replicapool")
	f.patch(pool, `spec: {erasureCoded: {technique: cauchy}, parameters: {any: key}, unset: {text: "", list: []},
  mirroring: {snapshotSchedules: [{interval: 1h, keep: false}]}}`)
	f.create(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: cephtapes.ceph.rook.io},
  spec: {group: ceph.rook.io, names: {kind: CephTape}, versions: [{name: v1, storage: true}]}}`)
	f.create(`{apiVersion: ceph.rook.io/v1, kind: CephTape, metadata: {name: archive, namespace: rook-ceph}}`)

	f.expectScreen(f.report().String(), "so they are lost: spec.erasureCoded.technique, spec.mirroring.snapshotSchedules[0].keep\n",
		"CephTape rook-ceph/archive: Castellan does not know this kind")
}

func TestCheckNamesWhatTheChartsDelete(t *testing.T) {
	const helm = "annotations: {meta.helm.sh/release-name: %s, meta.helm.sh/release-namespace: rook-ceph%s}"
	inHelm := func(release string) string { return fmt.Sprintf(helm, release, "") }
	inArgo := func(name string) string {
		return `annotations: {argocd.argoproj.io/tracking-id: "csi:csi.ceph.io/Driver:rook-ceph/` + name + `"}`
	}

	const nfsDriver = ns + ".nfs.csi.ceph.com"
	f := withEveryKind(t)

	t.Run("Argo CD prunes a Driver", func(*testing.T) {
		f.useFreshCopy()
		f.patch(daemon("operator"), "metadata: {labels: {helm.sh/chart: rook-ceph}}")
		f.patch(&csiv1.Driver{ObjectMeta: meta(rbdDriver)}, "metadata: {"+inArgo(rbdDriver)+"}")
		f.create(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {namespace: rook-ceph, name: ` + nfsDriver + `, ` + inArgo(nfsDriver) + `}, spec: {}}`)

		const lost = ": the new chart does not render it, so csi loses it"
		f.expectScreen(f.screenWith("ceph-csi-drivers", "drivers: {rbd: {name: "+rbdDriver+"}}"), "\n  Driver rook-ceph/"+nfsDriver+lost, "!"+rbdDriver+lost)
		f.expectScreen(f.screenWith("ceph-csi-drivers", "drivers: {rbd: {name: "+rbdDriver+"}, nfs: {enabled: true, name: "+nfsDriver+"}}"), "!"+lost)
	})

	t.Run("Helm deletes a class, but not one that is kept", func(*testing.T) {
		f.useFreshCopy()
		f.patch(cluster(), "metadata: {"+inHelm("cluster")+"}")
		for name, metadata := range map[string]string{
			"ceph-block": inHelm("cluster"), "fast": inHelm("cluster"), "foreign": inHelm("other"), "kept": fmt.Sprintf(helm, "cluster", ", helm.sh/resource-policy: keep"),
		} {
			f.create(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ` + name + `, ` + metadata + `}, provisioner: ` + rbdDriver + `}`)
		}
		f.create(`{apiVersion: v1, kind: Secret, metadata: {name: tls, namespace: rook-ceph, ` + inHelm("cluster") + `}}`)

		f.expectScreen(f.screenWith("rook-ceph-cluster", "toolbox: {enabled: true}"),
			"\n  StorageClass fast, Secret rook-ceph/tls: the new chart does not render it, so the upgrade of Helm release cluster deletes it\n", "!what it would delete")
	})

	t.Run("the operator's release loses a CRD and RBAC", func(*testing.T) {
		f.useFreshCopy()
		f.patch(daemon("operator"), "metadata: {"+inHelm("rook-ceph")+"}")
		f.patch(&corev1.ServiceAccount{ObjectMeta: meta("ceph-csi-rbd-nodeplugin-sa")}, "metadata: {"+inHelm("rook-ceph")+"}")
		f.create(`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: rook-ceph-osd, ` + inHelm("rook-ceph") + `}}`)
		for _, name := range []string{"drivers", "tapes"} {
			f.create(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ` + name + `.csi.ceph.io, ` + inHelm("rook-ceph") + `},
  spec: {group: csi.ceph.io, names: {kind: Tape}, versions: [{name: v1, storage: true}]}}`)
		}

		f.expectScreen(f.screenWith("rook-ceph", "logLevel: INFO"), "\n  CustomResourceDefinition tapes.csi.ceph.io: the new chart does not render it",
			"\n  1 of Rook's own roles, bindings and ServiceAccounts", "!ClusterRole rook-ceph-osd", "!what it would delete", "!to prevent that")

		f.create(`{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: mine, namespace: shop},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rook-ceph-osd}}`)
		f.expectScreen(f.screenWith("rook-ceph", "logLevel: INFO"), "\n  ClusterRole rook-ceph-osd: the new chart has other RBAC")
	})
}

func TestCheckOfRook119ShowsWhatMatters(t *testing.T) {
	f := ofRelease(t, origin{rook: "v1.19.5", ceph: "20.2.4"})
	f.patch(cluster(), `status: {version: {version: 19.2.1-0}}`)
	f.CSI()
	f.patch(daemon("operator"), "metadata: {annotations: {meta.helm.sh/release-name: rook-ceph, meta.helm.sh/release-namespace: rook-ceph}}")
	f.patch(&csiv1.Driver{ObjectMeta: meta(rbdDriver)}, "metadata: {annotations: {meta.helm.sh/release-name: ceph-csi-drivers, meta.helm.sh/release-namespace: rook-ceph}}")
	f.patch(configMap("rook-ceph-operator-config"), "data: {CSI_PLUGIN_PRIORITY_CLASSNAME: a}")

	screen := f.screenWith("rook-ceph", "csi: {pluginPriorityClassName: a, kubeletDirPath: /k0s, logLevel: 1}")
	f.expectScreen(screen, "csi.kubeletDirPath, csi.logLevel, csi.pluginPriorityClassName: no longer read", "!the values of ceph-csi-drivers")
	f.equal("lines about the old CSI settings", 1, strings.Count(screen, "no longer read"))
	f.equal("the advice about Ceph comes last", true, strings.Index(screen, "Ceph 19.2.1") > strings.Index(screen, "no longer read"))
}

func TestCheckNamesChangedConnectionsAndLabels(t *testing.T) {
	f := withEveryKind(t)
	const monitor = `{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: %s, namespace: rook-ceph}, spec: {endpoints: [{%s}]}}`
	f.create(fmt.Sprintf(monitor, "rook-ceph-mgr", "port: http-metrics"))
	f.create(fmt.Sprintf(monitor, "rook-ceph-exporter", "relabelings: [{targetLabel: cluster}]"))
	f.patch(&cephv1.CephObjectStore{ObjectMeta: meta("my-store")}, "spec: {hosting: {advertiseEndpoint: {dnsName: s3.example.com, port: 443}}}")

	f.expectScreen(f.report().String(), "\n  ServiceMonitor rook-ceph/rook-ceph-mgr: its series get the label cluster=rook-ceph",
		"admit the pods app=rook-ceph-operator to the gateways' port in Service rook-ceph-rgw-my-store")
}

// A HelmRelease that would roll a failed upgrade back blocks the switch once it is suspended, and is a warning before that.
func TestFluxMayNotRollBackTheSwitch(t *testing.T) {
	f := withEveryKind(t)
	f.patch(daemon("operator"), "metadata: {labels: {helm.toolkit.fluxcd.io/name: storage, helm.toolkit.fluxcd.io/namespace: flux}}")

	// The HelmRelease does not exist yet.
	f.expectScreen(f.report().String(), "Could not read:", "HelmRelease flux/storage: make sure", "flux -n flux resume helmrelease storage")

	for spec, want := range map[string][]string{
		"upgrade: {remediation: {retries: 2}}":                                                  {"Blockers: none", "spec.upgrade.remediation"},
		"suspend: true, upgrade: {remediation: {retries: -1}}":                                  {"Blockers:\n  HelmRelease flux/storage: spec.upgrade.remediation"},
		"suspend: true, upgrade: {remediation: {remediateLastFailure: true}}":                   {"Blockers:\n  HelmRelease flux/storage: spec.upgrade.remediation"},
		"suspend: true, upgrade: {strategy: {name: RetryOnFailure}, remediation: {retries: 2}}": {"Blockers: none", "!spec.upgrade.remediation"},
		"suspend: true, upgrade: {remediation: {retries: 0}}":                                   {"Blockers: none", "!spec.upgrade.remediation"},
	} {
		f.useFreshCopy()
		f.create("{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: storage, namespace: flux}, spec: {" + spec + "}}")
		f.expectScreen(f.report().String(), want...)
	}
}

func TestCheckNamesAHelmReleaseThatUndoesARollout(t *testing.T) {
	f := withEveryKind(t)
	f.patch(cluster(), "metadata: {labels: {helm.toolkit.fluxcd.io/name: cluster, helm.toolkit.fluxcd.io/namespace: flux}}")
	const retry = "strategy: {name: RetryOnFailure}"

	for _, switched := range []bool{false, true} {
		for spec, want := range map[string]string{
			"suspend: true, upgrade: {remediation: {retries: 2}}":            "HelmRelease flux/cluster: spec.upgrade.remediation: a rollout that outlasts",
			"install: {remediation: {retries: 3}}, upgrade: {" + retry + "}": "HelmRelease flux/cluster: spec.install.remediation",
			"upgrade: {" + retry + ", cleanupOnFail: true}":                  "HelmRelease flux/cluster: spec.upgrade.cleanupOnFail",
			"install: {" + retry + "}, upgrade: {" + retry + "}":             "!HelmRelease flux/cluster",
		} {
			f.useFreshCopy()
			if switched {
				f.replaceOperator()
			}
			f.create("{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: cluster, namespace: flux}, spec: {" + spec + "}}")
			f.expectScreen(f.report().String(), "Blockers: none", want)
		}
	}
}

// The Argo CD application "mine" has objects from the user's own files that Castellan's charts would render too.
func TestCheckNamesObjectsWithTwoSources(t *testing.T) {
	const (
		account  = "ceph-csi-rbd-nodeplugin-sa"
		ownFiles = `metadata: {annotations: {argocd.argoproj.io/tracking-id: "mine:%s"}}`
	)
	f := withDriver(t, driverSetup{})
	f.patch(daemon("operator"), "metadata: {labels: {helm.sh/chart: rook-ceph}, annotations: {"+argoAnnotation+"}}")
	f.patch(adoptedDriver(), fmt.Sprintf(ownFiles, "csi.ceph.io/Driver:rook-ceph/"+rbdDriver))
	f.patch(configMap(former.ChartImageSet), fmt.Sprintf(ownFiles, "/ConfigMap:rook-ceph/"+former.ChartImageSet))
	f.patch(&corev1.ServiceAccount{ObjectMeta: meta(account)}, fmt.Sprintf(ownFiles, "/ServiceAccount:rook-ceph/"+account))
	f.create(`{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: external, namespace: rook-ceph}, spec: {external: {enable: true}}}`)

	warnings := fmt.Sprint(f.report().Unsupported)
	f.expectScreen(warnings, rbdDriver+" the chart ceph-csi-drivers renders it", former.ChartImageSet+" the chart rook-ceph renders it", "rookDefaults", `!image: ""`)
	f.expectScreen(fmt.Sprint(f.installation().Values()), "!"+account)

	// What comes from Rook's charts has one source.
	f.patch(adoptedDriver(), "metadata: {annotations: {argocd.argoproj.io/tracking-id: null, meta.helm.sh/release-name: drivers}}")
	f.patch(&corev1.ServiceAccount{ObjectMeta: meta(account)}, `metadata: {annotations: {argocd.argoproj.io/tracking-id: "storage:/ServiceAccount:rook-ceph/`+account+`"}}`)
	f.expectScreen(fmt.Sprint(f.report().Unsupported), "!"+rbdDriver+" the chart ceph-csi-drivers renders it", "!"+account)
	f.expectScreen(fmt.Sprint(f.installation().Values()), account)
}

func TestValuesPinOnlyWhatDiffers(t *testing.T) {
	plugin := layout.BuiltInImages()[layout.ImagePlugin]
	f := withDriver(t, driverSetup{podEdits: []string{"$plugin", plugin}})
	f.patch(configMap(former.ChartImageSet), `data: {plugin: "`+plugin+`"}`)
	f.expectScreen(fmt.Sprint(f.installation().Values()), "resizer:example.com/resizer:v1", "!cephcsi/cephcsi")
	f.expectPinsStay("while Rook runs")
}

func TestDriversValuesKeepWhatTheAccountsNeed(t *testing.T) {
	f := withRooksPlugin(t)
	f.patch(&corev1.ServiceAccount{ObjectMeta: meta("rook-csi-rbd-plugin-sa")}, "imagePullSecrets: [{name: registry}]")
	for parameters, want := range map[string]string{
		"csi.storage.k8s.io/provisioner-secret-namespace: east, csi.storage.k8s.io/node-stage-secret-name: east-node": "nodeSecrets:\n- east-node\nsecretNamespaces:\n- east\n",
		`csi.storage.k8s.io/provisioner-secret-namespace: "${pvc.namespace}"`:                                         "secretsClusterWide: true\n",
		"encryptionKMSID: vault": "kmsTenants:\n  clusterWide: true\nsecretsClusterWide: true\n",
	} {
		f.useFreshCopy()
		f.create(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: a}, provisioner: ` + rbdDriver + `, parameters: {` + parameters + `}}`)

		values := must(f.installation().ValuesOf("ceph-csi-drivers"))
		f.equal("rbac for "+parameters, want, string(must(yaml.Marshal(values["rbac"]))))
		f.equal("imagePullSecrets", "[map[name:registry]]", fmt.Sprint(values["imagePullSecrets"]))
	}
}

// The last steps restart the node plugins, which would break an nbd mount.
func TestLastStepsWaitForUserspaceMounts(t *testing.T) {
	f := withEveryKind(t)
	f.replaceOperator()
	f.attachVolume("mounter: rbd-nbd")
	f.expectScreen(f.report().String(), "Blockers:\n  PersistentVolume data", "!drivers-values.yaml")
	f.expectPinsStay("while an nbd volume is attached")

	f.detachVolume()
	f.expectScreen(f.report().String(), "Castellan has replaced Rook", "drivers-values.yaml", "!--replicas=0")
	f.equal("the final value migration", nil, must(f.installation().FinalValues())["migration"])
}
