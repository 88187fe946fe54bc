package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// This file writes the shell commands that "migrate check" prints for the user to run. It runs none of them.

// These annotations name the Helm release that an object belongs to.
const (
	releaseAnnotation          = "meta.helm.sh/release-name"
	releaseNamespaceAnnotation = "meta.helm.sh/release-namespace"
)

// applicationLabel names the Application if Argo CD tracks its objects by a label of their own.
const applicationLabel = "argocd.argoproj.io/instance"

// Settings returns the operator's ConfigMap, including the settings that Rook has in its environment.
func (in *Installation) Settings() *corev1.ConfigMap {
	return &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Namespace: in.namespace, Name: settings.ConfigMap, Data: in.settings(),
	}
}

// inOperatorRelease reports whether obj belongs to the same Helm release as Rook's operator.
func (in *Installation) inOperatorRelease(obj client.Object) bool {
	ofObject := obj.GetAnnotations()
	ofOperator := in.operators[0].Object.GetAnnotations()
	sameName := ofObject[releaseAnnotation] == ofOperator[releaseAnnotation]
	sameNamespace := ofObject[releaseNamespaceAnnotation] == ofOperator[releaseNamespaceAnnotation]
	return ofObject[releaseAnnotation] != "" && sameName && sameNamespace
}

func (in *Installation) usesCOSI() bool { return len(in.objectsOf[*cephv1.CephCOSIDriver]("")) > 0 }

// needsAllNamespaces reports whether there are Drivers that the default RBAC does not reach.
func (in *Installation) needsAllNamespaces() bool {
	clusters := in.otherNamespaces("CephCluster")
	return slices.ContainsFunc(in.otherNamespaces("Driver"), func(namespace string) bool { return !slices.Contains(clusters, namespace) })
}

// These are parts of the printed commands. helmForce and apply take fields back from Rook and kubectl.
// helmFiles passes the values and Castellan's image.
const (
	helmForce = "--server-side=true --force-conflicts"
	helmHint  = "# With Helm 3, use 3.18 or newer, and omit --server-side and --force-conflicts."
	helmFiles = `-f rook-values.yaml -f migration-values.yaml --set-string "image.repository=${IMAGE%:*},image.tag=${IMAGE##*:}"`
	apply     = "kubectl apply --server-side --force-conflicts"
)

// These commands occur in several steps. endAdoption also restarts the mons, because Rook's pods would start with an empty store.
const (
	runCheck    = "kubectl castellan -n {ns} migrate check"
	endAdoption = "kubectl -n {ns} annotate $(kubectl -n {ns} get deployments,daemonsets -o name | grep -F -e csi.ceph.com- -e /rook-ceph-mon-) " +
		names.AdoptedAnnotation + "-"
	awaitDrivers = "kubectl -n {ns} wait drivers.csi.ceph.io --all --for=condition=Ready --timeout=20m"
)

// tool is how the operator is installed, which decides the steps of the migration.
type tool int

const (
	withManifests tool = iota
	withHelm
	withFlux
	// withUmbrella is one chart of the user's that installs both the operator and its resources.
	withUmbrella
	// withArgoCD also stands for any other use of `helm template`, which records no release.
	withArgoCD
)

// tool infers how the operator is installed from the labels and annotations of its Deployment.
func (in *Installation) tool() tool {
	operator := in.operators[0].Object
	release := operator.GetAnnotations()[releaseAnnotation]

	// The order matters, because each of these also has the annotations of those below it.
	switch {
	case slices.ContainsFunc(in.resources, in.inOperatorRelease):
		return withUmbrella
	case in.fluxRelease().Name != "": // Flux would undo a `helm upgrade`
		return withFlux
	case isName(release) && managedByHelm(operator):
		return withHelm
	case release != "" || operator.GetLabels()["helm.sh/chart"] != "":
		return withArgoCD
	}
	return withManifests
}

// isName reports whether text from an annotation can be part of a command.
func isName(text string) bool { return len(validation.IsDNS1123Subdomain(text)) == 0 }

// script collects shell commands. In their formats, {ns} stands for the operator's namespace.
type script struct {
	namespace string
	lines     []string
}

func (s *script) add(format string, args ...any) {
	s.lines = append(s.lines, strings.ReplaceAll(fmt.Sprintf(format, args...), "{ns}", s.namespace))
}

// stop scales operators down. A running Rook would react to the new settings and RBAC, and be replaced halfway through.
func (s *script) stop(operators []former.Operator) {
	for _, o := range operators {
		s.add("kubectl -n %s scale deployment %s --replicas=0", o.Object.GetNamespace(), o.Object.GetName())
	}
	s.add("kubectl -n {ns} wait pod -l app=%s --for=delete --timeout=2m", former.RookDeployment)
}

// switchCommands returns step 2 of docs/getting-started/migrate-from-rook.md for this installation.
func (in *Installation) switchCommands() []string {
	const saveValues = "kubectl castellan -n {ns} migrate values > migration-values.yaml"
	s := &script{namespace: in.namespace}

	switch tool := in.tool(); tool {
	case withManifests:
		in.switchManifests(s)
	case withHelm:
		release := in.operators[0].Object.GetAnnotations()[releaseAnnotation]
		s.add("helm -n {ns} get values %s -o yaml > rook-values.yaml", release)
		s.add(saveValues)
		s.stop(in.operators)
		s.add(helmHint)
		s.add("helm -n {ns} upgrade %s deploy/charts/rook-ceph %s %s", release, helmForce, helmFiles)
	case withFlux:
		release := in.fluxRelease()
		s.add(saveValues)
		s.add("flux -n %s suspend helmrelease %s", release.Namespace, release.Name)
		s.add("# In one commit, change the chart source of the existing HelmRelease, add these values and the image, and set the strategy RetryOnFailure.")
		s.add("# Go on only when the live HelmRelease shows that commit, its new source is Ready, and the check passes.")
		s.add(runCheck)
		s.stop(in.operators)
		s.add("flux -n %s resume helmrelease %s", release.Namespace, release.Name)
	case withUmbrella, withArgoCD:
		change := "the source of the chart rook-ceph in its application"
		if tool == withUmbrella {
			change = "the dependency rook-ceph of your umbrella chart"
		}
		s.add(saveValues)
		s.add("# Set scaleDownOperator: true in the values of Rook's chart, and apply that first.")
		s.stop(in.operators[1:]) // only the ceph-csi-operators, because that value stops Rook's
		s.add("# Change %s, remove scaleDownOperator, and add these values and the image.", change)
	}
	return s.lines
}

// switchManifests adds the commands of the switch for an installation from plain manifests.
func (in *Installation) switchManifests(s *script) {
	operator := in.operators[0].Object
	if _, byFlux := names.Kustomization(operator); byFlux || hasTrackingID(operator) {
		s.add("# Suspend Flux or Argo CD first. The migration guide lists the objects that they must not prune.")
	}
	if in.namespace != "rook-ceph" {
		s.add("sed -i.orig 's/rook-ceph # namespace:/{ns} # namespace:/' deploy/*.yaml")
	}

	// An apply cannot change the strategy to Recreate, because it does not remove the defaulted field rollingUpdate.
	if operator.(*appsv1.Deployment).Spec.Strategy.Type == appsv1.RollingUpdateDeploymentStrategyType {
		s.add(`kubectl -n {ns} patch deployment %s --type=merge -p '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}'`, former.RookDeployment)
	}

	s.add("kubectl castellan -n {ns} migrate settings > settings.yaml")
	s.stop(in.operators)

	s.add(apply + " --field-manager=settings -f settings.yaml")
	s.add(apply + " -f deploy/crds -f deploy/common.yaml -f deploy/bucket-claims.yaml")
	for _, namespace := range in.otherNamespaces("CephCluster") {
		s.add("sed s/rook-ceph-secondary/%s/ deploy/common-second-cluster.yaml | "+apply+" -f -", namespace)
	}
	if in.needsAllNamespaces() {
		s.add("kubectl create clusterrolebinding castellan-all-namespaces --clusterrole=rook-ceph-cluster-mgmt --serviceaccount={ns}:rook-ceph-system")
	}
	s.add(`sed "s|image: .*|image: $IMAGE|" deploy/operator.yaml | ` + apply + " -f -")
}

// finishCommands returns step 4 of the guide for this installation. The drivers come first, because
// the value "migration" may hold the ServiceAccounts of their old pods.
func (in *Installation) finishCommands() []string {
	s := &script{namespace: in.namespace}
	tool := in.tool()

	s.add("# To see what a chart would change or delete, also run the check with --values CHART=FILE.")
	s.add(runCheck)
	if len(in.drivers()) > 0 {
		in.finishDrivers(s, tool)
	}

	switch tool {
	case withManifests:
		s.add("# Keep drivers.yaml and the Drivers' image set with your manifests, and remove the Drivers from your other files. " +
			"Images that you delete from that ConfigMap follow the operator.")
		in.warnOfSkippedReleases(s, "the key plugin of that ConfigMap")
	case withHelm:
		in.removePins(s, tool)
		in.switchClusterReleases(s)
	case withFlux, withUmbrella, withArgoCD:
		in.removePins(s, tool)
		s.add("# Switch the chart rook-ceph-cluster, if you use it.")
	}

	// The chart's values set this up only where a ServiceMonitor scrapes Ceph.
	if tool == withManifests || !in.monitored() {
		s.add("# If you scrape Ceph, scrape the operator too, or Castellan's own alerts cannot fire: %sguides/monitoring.md", names.DocsURL)
	}
	return s.lines
}

// finishDrivers adds the commands that hand the Drivers to the chart ceph-csi-drivers.
func (in *Installation) finishDrivers(s *script, tool tool) {
	s.add("kubectl castellan -n {ns} migrate values --chart ceph-csi-drivers > drivers-values.yaml")

	if slices.ContainsFunc(in.csi.consumers, consumer.usesKMS) {
		s.add("# The drivers get new ServiceAccounts. If your KMS knows the old ones by name, add the new ones there first.")
	}

	for _, name := range slices.Sorted(maps.Keys(in.drivers())) {
		kind, err := layout.TypeOf(name)
		if err == nil && in.holdsImages(in.drivers()[name]) {
			s.add("# If you use your own values instead, add this to them, or the driver's images are never updated: drivers: {%s: {imageSet: {name: %s}}}",
				kind, former.ChartImageSet)
		}
	}

	switch tool {
	case withManifests:
		s.add("helm -n {ns} template ceph-csi-drivers deploy/charts/ceph-csi-drivers -f drivers-values.yaml > drivers.yaml")
		s.add(apply + " -f drivers.yaml")
		s.add(endAdoption)
	case withHelm:
		release := string(driversChart)
		for _, d := range in.objectsOf[*csiv1.Driver](in.namespace) {
			if name := d.Annotations[releaseAnnotation]; isName(name) {
				release = name
			}
		}
		s.add(helmHint)
		s.add("helm -n {ns} upgrade --install %s deploy/charts/ceph-csi-drivers %s --take-ownership -f drivers-values.yaml", release, helmForce)
	case withFlux:
		s.add("# Add or switch the HelmRelease of the chart ceph-csi-drivers, with these values. The next step can be part of the same commit.")
		return
	case withUmbrella, withArgoCD:
		s.add("# Add or switch the chart ceph-csi-drivers, with these values, and apply that first.")
	}
	s.add(awaitDrivers)
}

// removePins adds the commands that remove the temporary value "migration" of the operator's chart. That upgrades the drivers.
func (in *Installation) removePins(s *script, tool tool) {
	hasDrivers := len(in.drivers()) > 0
	if pinned := in.pinnedImages(); hasDrivers && len(pinned) > 0 {
		s.add("# The next step UPGRADES the CSI images whose tag your values do not set. A repository that you have set stays, and needs the new tag.")
		for _, key := range slices.Sorted(maps.Keys(pinned)) {
			if next := layout.BuiltInImages()[key]; next != "" {
				s.add("#   %q becomes %q", pinned[key], next)
			}
		}
		s.add("# The new ceph-csi needs an x86-64-v3 CPU, and group snapshots need CRDs that serve v1: %sguides/csi-drivers.md#versions", names.DocsURL)
		in.warnOfSkippedReleases(s, "the value csi.cephcsi.tag")
	}

	if tool == withHelm {
		s.add("kubectl castellan -n {ns} migrate values --final > migration-values.yaml")
		s.add("helm -n {ns} upgrade %s deploy/charts/rook-ceph %s %s", in.operators[0].Object.GetAnnotations()[releaseAnnotation], helmForce, helmFiles)
	} else {
		s.add(runCheck)
		s.add("# Only if the check passes, delete the value migration of the chart rook-ceph, and apply that.")
	}
	if hasDrivers {
		// Pods whose images have not changed are still those of the former operator.
		s.add(endAdoption)
		s.add(awaitDrivers)
	}
}

const stepwiseUpgrade = names.DocsURL + "getting-started/migrate-from-rook.md#upgrade-ceph-csi-one-release-at-a-time"

// warnOfSkippedReleases names the releases of ceph-csi between the running one and the default. Its upgrade guide advises
// against skipping a minor release. setting is where the user chooses one.
func (in *Installation) warnOfSkippedReleases(s *script, setting string) {
	running, _ := in.pinnedImages()[layout.ImagePlugin].(string)
	if skipped := layout.SkippedReleases(running, layout.BuiltInImages()[layout.ImagePlugin]); len(skipped) > 0 {
		s.add("# ceph-csi advises against skipping a release. First use %s to take each release in turn: %s. See %s",
			setting, strings.Join(skipped, ", "), stepwiseUpgrade)
	}
}

// switchClusterReleases adds the commands that upgrade the Helm releases of the clusters to Castellan's chart.
func (in *Installation) switchClusterReleases(s *script) {
	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		release := cl.Annotations[releaseAnnotation]
		if !isName(release) || !managedByHelm(cl) {
			continue
		}

		file := "cluster-values.yaml"
		if cl.Namespace != in.namespace {
			file = cl.Namespace + "-" + file
		}

		s.add("helm -n %s get values %s -o yaml > %s", cl.Namespace, release, file)
		s.add("helm -n %s upgrade %s deploy/charts/rook-ceph-cluster %s -f %s", cl.Namespace, release, helmForce, file)
	}
}
