package migrate

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// csiState is what the checks of CSI need besides the installation's objects.
type csiState struct {
	// plugins are the CSI drivers whose pods Rook's operator runs itself, without a Driver resource.
	plugins former.Plugins
	// successors are the objects that will replace the plugins.
	successors []client.Object
	// blockers has, by driver name, the reasons not to replace its node plugin.
	blockers map[string][]former.Blocker
	// alphaCRDs are the CRDs that have stored objects as v1alpha1.
	alphaCRDs []client.Object
	consumers []consumer
}

func (in *Installation) readCSI(ctx context.Context, c client.Reader) (csiState, error) {
	state := csiState{blockers: map[string][]former.Blocker{}}
	var err error

	for _, d := range in.objectsOf[*csiv1.Driver]("") {
		state.blockers[d.Name], err = former.UserspaceMounts(ctx, c, d.Name)
		if err != nil {
			return state, err
		}
	}

	state.plugins, err = former.ReadPlugins(ctx, c, in.namespace)
	if err != nil {
		return state, err
	}
	state.successors, err = state.plugins.Successors(ctx, c)
	if err != nil {
		return state, err
	}

	for _, p := range state.plugins.List {
		state.blockers[p.Name], err = state.plugins.Blockers(ctx, c, p)
		if err != nil {
			return state, err
		}
	}

	state.consumers, err = readConsumers(ctx, c)
	if err != nil {
		return state, err
	}
	state.alphaCRDs, err = former.AlphaCRDs(ctx, c)
	return state, err
}

// checkCSI covers what Rook releases before 1.20 may have besides Drivers: old CRDs, and the CSI pods that Rook runs itself.
func (in *Installation) checkCSI(r *Report) {
	for _, crd := range in.csi.alphaCRDs {
		r.Unsupported.block(crd, "it has stored v1alpha1, which Castellan lacks; convert or delete it first ("+
			names.DocsURL+"reference/migration.md#the-csi-takeover)")
	}
	for _, p := range in.csi.plugins.List {
		in.checkPlugin(p, r)
	}
	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		if in.csi.plugins.EditedRecord(cl.Namespace) {
			r.Unsupported.warn(cl, "its record in %s loses a hand-written RADOS namespace or subvolume group; "+
				"new mounts fail until you set that in its ClientProfile", former.PluginConfigMap)
		}
	}
}

// checkPlugin examines the replacement of a CSI driver that Rook runs itself by a Driver.
func (in *Installation) checkPlugin(p former.Plugin, r *Report) {
	const replaced = "a Driver with the same settings replaces it; kernel mounts go on, new ones pause"
	driver, err := p.Driver()
	if err != nil {
		r.Unsupported.block(driver, "%v", err)
	}

	if p.Node == nil || p.Controller == nil {
		r.Unfinished.block(driver, "Rook runs only one of its two workloads; let Rook create the other")
		return
	}

	in.checkServiceAccount(driver, *driver.Spec.ControllerPlugin.ServiceAccountName, r)
	in.checkServiceAccount(driver, *driver.Spec.NodePlugin.ServiceAccountName, r)

	in.addBlockers(p.Name, r)
	in.addRestart(r, p.Controller, p.Controller.Spec.Selector, replaced)
	in.addRestart(r, p.Node, p.Node.Spec.Selector, replaced)

	if p.WritesLogFiles() {
		r.Unsupported.warn(driver, "its pods log only to their output; set its spec.log.rotation to get files on the nodes again")
	}
}

// addBlockers reports the reasons not to replace a driver's node plugin.
func (in *Installation) addBlockers(driver string, r *Report) {
	for _, b := range in.csi.blockers[driver] {
		r.Unsupported.block(b.Object, "%s; %s", b.Problem, b.Remedy)
	}
}

// checkServiceAccount blocks if a driver's ServiceAccount is missing, or if the upgrade of the operator's Helm release would
// delete it. Castellan's chart keeps Rook's standard CSI accounts, but knows nothing of others in that release.
func (in *Installation) checkServiceAccount(d *csiv1.Driver, name string, r *Report) {
	account := in.objectNamed[*corev1.ServiceAccount](d.Namespace, name)
	if account == nil {
		r.Unfinished.block(d, "ServiceAccount %s does not exist; install the driver's RBAC", name)
	} else if in.inOperatorRelease(account) && !in.inOperatorRelease(d) && !former.IsCSIAccount(name) {
		r.Unsupported.block(account, "the upgrade of Helm release %s would delete it; move it and its RBAC out of that release",
			account.Annotations[releaseAnnotation])
	}
}

// checkSettings reports the operator settings without effect, those of CSI in one finding.
func (in *Installation) checkSettings(f *findings) {
	_, problems := settings.Parse(in.settings())
	ofCSI := 0
	for _, p := range problems {
		if former.IsCSISetting(p.Key) {
			ofCSI++
		} else {
			f.warn(in.Settings(), "%s: %s", p.Key, p.Message)
		}
	}

	// If the user has passed the operator chart's values, that chart already warns of the values behind these settings.
	if ofCSI > 0 && in.givenValues[operatorChart] == nil {
		f.warn(in.Settings(), "%d CSI_* and ROOK_CSI* keys: no longer read. The Drivers keep what is in effect, "+
			"and `kubectl castellan migrate values --chart %s` converts that for the chart that now configures them", ofCSI, driversChart)
	}
}
