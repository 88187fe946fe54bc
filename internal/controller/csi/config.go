package csi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Wait and condition reasons, in addition to those in kit.
const (
	ReasonConnectionNotFound = "CephConnectionNotFound"
	ReasonConfigInvalid      = "ConfigInvalid"
	ReasonPublishing         = "Publishing"
	ReasonPublished          = "Published"
	ReasonReferenced         = "ReplicationReferences"
	ReasonRemoving           = "RemovingRecord"
	ReasonTerminating        = "NamespaceTerminating"
	ReasonStale              = "CacheStale"
)

// configWriter writes config.json. It is keyed on the ConfigMap of a namespace, so one reconcile
// brings the records of all profiles up to date, with one write.
type configWriter struct {
	client client.Reader
	live   client.Reader
	files  *store.Store
	opt    Options
}

// configState is the observed state of a namespace.
type configState struct {
	namespace plan.Namespace
	files     store.Files
	// mappings is the number of ClientProfileMappings.
	mappings int
	// onlyOurs is true if the ConfigMap has our label, and no data but the two files.
	onlyOurs bool
	// disownActions must be done before anything else: see disown.
	disownActions []kit.Action
	// plugins are the CSI plugins that Rook runs itself. Until the takeover, their ConfigMap gets the same config.json.
	plugins former.Plugins
}

// configParts returns the arguments of kit.Define for configWriter. The other ...Parts functions do so for their
// controllers.
func configParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*corev1.ConfigMap, configState], kit.Options) {
	w := &configWriter{client: env.Client, live: env.Live, files: files, opt: opt}
	return w, kit.Options{
		Name:   "csi-config",
		Report: kit.Report{None: true},
		Watches: []kit.Watch{
			{Object: &csiv1.ClientProfile{}, Map: toFiles, When: kube.SpecChanged()},
			{Object: &csiv1.CephConnection{}, Map: toFiles, When: kube.SpecChanged()},
			{Object: &csiv1.ClientProfileReplication{}, Map: toFiles, When: kube.SpecChanged()},
			{Object: &csiv1.Driver{}, Map: toFiles, When: kube.SpecChanged()},
		},
		Sources: []source.Source{files.Source(onlyFiles), files.Source(opt.onlyPluginConfig)},
	}
}

// onlyFiles selects the ceph-csi-config ConfigMap.
func onlyFiles(_ context.Context, cm *corev1.ConfigMap) []types.NamespacedName {
	if cm.Name != clusterconfig.ConfigMapName {
		return nil
	}
	return []types.NamespacedName{client.ObjectKeyFromObject(cm)}
}

// New implements kit.Controller.
func (*configWriter) New() *corev1.ConfigMap { return &corev1.ConfigMap{} }

// Fetch implements kit.Keyed: a namespace without the ConfigMap gets an empty one
// to work on.
func (w *configWriter) Fetch(ctx context.Context, key kit.Key) (*corev1.ConfigMap, error) {
	return fetchFiles(ctx, w.files, key)
}

// fetchFiles returns the ConfigMap ceph-csi-config of the key's namespace, or an empty one if there is none.
func fetchFiles(ctx context.Context, files *store.Store, key kit.Key) (*corev1.ConfigMap, error) {
	cm, found, err := files.Get(ctx, key.Namespace)
	if err != nil {
		return nil, err
	}
	if !found {
		return store.Empty(key.Namespace), nil
	}
	return cm, nil
}

// Observe implements kit.Controller.
func (w *configWriter) Observe(ctx context.Context, configMap *corev1.ConfigMap) (configState, error) {
	var state configState
	var err error
	state.files, err = w.files.Files(ctx, configMap.Namespace)
	if err != nil {
		return state, err
	}

	var (
		profiles     csiv1.ClientProfileList
		connections  csiv1.CephConnectionList
		replications csiv1.ClientProfileReplicationList
		drivers      csiv1.DriverList
		mappings     csiv1.ClientProfileMappingList
	)
	for _, list := range []client.ObjectList{&profiles, &connections, &replications, &drivers, &mappings} {
		if _, err := kube.List(ctx, w.client, list, client.InNamespace(configMap.Namespace)); err != nil {
			return state, err
		}
	}

	state.namespace = plan.Namespace{Profiles: profiles.Items, Connections: connections.Items, Replications: replications.Items, Drivers: len(drivers.Items)}
	state.namespace.Frozen = profilesWithUnreadableInput(state.namespace)
	state.namespace.InUse, err = w.profilesInUse(ctx, configMap.Namespace, profiles.Items, state.files)
	if err != nil {
		return state, err
	}
	state.mappings = len(mappings.Items)
	state.onlyOurs = holdsOnlyOurFiles(configMap)

	if configMap.Namespace == w.opt.OperatorNamespace {
		state.plugins, err = former.ReadPlugins(ctx, w.live, configMap.Namespace)
		if err != nil {
			return state, err
		}
	}

	state.disownActions, err = findDisownActions(ctx, w.client, w.files, configMap.Namespace)
	return state, err
}

// profilesInUse returns the profiles that are being deleted or edited while volumes still need their published record.
// See plan.Namespace.InUse.
func (w *configWriter) profilesInUse(ctx context.Context, namespace string, profiles []csiv1.ClientProfile, files store.Files) (inUse []string, _ error) {
	// A profile whose finalizer was removed is gone although its record remains. That also happens for a moment while its
	// deletion is undone. A terminating stand-in is checked in its place.
	gone := sets.New(files.Ours...)
	for i := range profiles {
		gone.Delete(profiles[i].Name)
	}
	for _, name := range sets.List(gone) {
		standIn := metav1.ObjectMeta{Namespace: namespace, Name: name, DeletionTimestamp: &metav1.Time{}}
		profiles = append(slices.Clip(profiles), csiv1.ClientProfile{ObjectMeta: standIn})
	}

	for i := range profiles {
		blockingVolumes, err := volumeFinder{w.client, w.live}.ofProfile(ctx, &profiles[i], files)
		if err != nil {
			return nil, err
		}
		if len(blockingVolumes) > 0 {
			inUse = append(inUse, profiles[i].Name)
		}
	}
	return inUse, nil
}

// profilesWithUnreadableInput names the profiles whose records would be built from a kube.Unreadable profile, connection
// or replication. Such an object lacks fields, which the record would lose.
func profilesWithUnreadableInput(ns plan.Namespace) (names []string) {
	unreadableConnections := map[string]bool{}
	for i := range ns.Connections {
		unreadableConnections[ns.Connections[i].Name] = kube.Unreadable(&ns.Connections[i])
	}

	for i := range ns.Profiles {
		if p := &ns.Profiles[i]; kube.Unreadable(p) || unreadableConnections[p.Spec.CephConnectionRef.Name] {
			names = append(names, p.Name)
		}
	}
	for i := range ns.Replications {
		if r := &ns.Replications[i]; kube.Unreadable(r) {
			names = append(names, r.Spec.LocalClientProfile)
		}
	}
	return names
}

// holdsOnlyOurFiles returns the value of configState.onlyOurs.
func holdsOnlyOurFiles(cm *corev1.ConfigMap) bool {
	if cm.Labels[names.OwnedLabel] != "true" || len(cm.BinaryData) > 0 {
		return false
	}
	for key := range cm.Data {
		if key != clusterconfig.ConfigKey && key != clusterconfig.MappingKey {
			return false
		}
	}
	return true
}

// writeConfig is the action that writes config.json.
type writeConfig struct {
	// Version is the resourceVersion that the ConfigMap must still have, or "" if it must not exist.
	Namespace, Version, Text string
	// Ours and Orphans are as in plan.Config.
	Ours, Orphans []string
}

// String implements kit.Action.
func (a writeConfig) String() string {
	return fmt.Sprintf("writing %s of %d client profiles to namespace %s", clusterconfig.ConfigKey, len(a.Ours), a.Namespace)
}

// Kind is the label of the action's metric.
func (writeConfig) Kind() string { return "write-config" }

// Plan implements kit.Controller.
func (*configWriter) Plan(cm *corev1.ConfigMap, s configState) kit.Plan {
	p := s.planFile(cm)
	if len(s.namespace.InUse) > 0 {
		p.Next = volumePoll
	}
	return p
}

// repairConfig is the remedy for a config.json that cannot be parsed.
var repairConfig = advice.Do("fix the file, or delete the key " + clusterconfig.ConfigKey + " of ConfigMap " + clusterconfig.ConfigMapName +
	" to regenerate it, which drops the entries that others have added")

// planFile writes config.json if it is out of date, and deletes the ConfigMap once the namespace no longer uses it.
func (s configState) planFile(cm *corev1.ConfigMap) kit.Plan {
	if len(s.disownActions) > 0 {
		return kit.Plan{Do: s.disownActions}
	}

	want, err := s.desired()
	if errors.Is(err, clusterconfig.ErrBroken) {
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonConfigInvalid, Message: err.Error(), Severity: cephv1.Blocked, For: time.Hour,
			Remedy: repairConfig}}
	}
	if err != nil {
		return kit.Plan{Err: err}
	}

	unused := s.namespace.Drivers == 0 && len(s.namespace.Profiles) == 0 && want.Text == "[]"
	upToDate := s.files.Exists && want.Text == s.files.Text && slices.Equal(want.Ours, s.files.Ours)
	switch {
	// The ConfigMap is deleted only if nothing in it belongs to anyone else.
	case unused && s.mappings == 0 && s.files.Exists && s.onlyOurs:
		gone := store.Empty(cm.Namespace)
		gone.ResourceVersion = s.files.Version
		return kit.Plan{Delete: []kit.Object{gone}}
	// The ConfigMap is not created for a namespace that does not use it.
	case unused:
		return kit.Plan{}
	case upToDate:
		const imported = true // the Drivers have this file, which allows the takeover
		return kit.Plan{Do: s.plugins.Publish(want.Text, imported)}
	}

	write := writeConfig{Namespace: cm.Namespace, Version: s.files.Version, Text: want.Text, Ours: want.Ours, Orphans: want.Orphans}
	const imported = false // the Drivers do not have this file yet

	// Rook's ConfigMap is written first. Otherwise the next reconcile could import a removed record from there again.
	return kit.Plan{Do: append(s.plugins.Publish(want.Text, imported), write)}
}

// desired returns the desired config.json. It imports the records of Rook's plugins, applies the ClientProfiles, and
// updates the mons in the records that Rook used to maintain.
func (s configState) desired() (plan.Config, error) {
	text, err := s.plugins.Records(s.files.Text, s.files.Ours)
	if err != nil {
		return plan.Config{}, err
	}

	want, err := plan.Decide(s.namespace, text, s.files.Ours)
	if err != nil {
		return plan.Config{}, err
	}

	want.Text, err = former.FollowMons(want.Text, want.Ours, s.namespace.Connections)
	return want, err
}

// Teardown implements kit.Controller: a ConfigMap that is being deleted is recreated when it is
// gone.
func (*configWriter) Teardown(*corev1.ConfigMap, configState) kit.Plan { return kit.Plan{} }

// Do implements kit.Doer.
func (w *configWriter) Do(ctx context.Context, _ *corev1.ConfigMap, action kit.Action) error {
	write := action.(writeConfig)

	// An orphan's record is removed only if the API server confirms that the profile is gone.
	for _, name := range write.Orphans {
		// The cache may be older than the write that made the record.
		found, err := kube.Get(ctx, w.live, types.NamespacedName{Namespace: write.Namespace, Name: name}, &csiv1.ClientProfile{})
		if err != nil {
			return err
		}
		if found {
			return kit.Waiting(kit.Wait{Reason: ReasonStale, Message: "ClientProfile " + name + " is not in the cache yet", For: time.Second})
		}
	}

	if err := store.WriteConfig(ctx, write.Namespace, write.Version, write.Text, write.Ours); err != nil {
		return waitIfTerminating(err)
	}

	if err := w.refreshPods(ctx, write.Namespace, write.Text); err != nil {
		log.FromContext(ctx).Error(err, "driver pods may see the new configuration only after a minute")
	}
	return nil
}

// waitIfTerminating converts the error of a write to a terminating namespace into a wait. It returns other errors
// unchanged.
func waitIfTerminating(err error) error {
	if store.IsNamespaceTerminating(err) {
		return kit.Waiting(kit.Wait{Reason: ReasonTerminating, Message: "the namespace is being deleted", For: time.Minute})
	}
	return err
}
