// Package spec builds the Kubernetes objects for mons: Deployment, Service, canary pod, PVC,
// and the objects that publish the mon endpoints.
//
// It is pure. Package plan decides which mons exist.
package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// StoreContainer is the init container that creates a missing mon store.
const StoreContainer = "init-mon-fs"

// JoinedFlag passes StoreContainer the path of the joined list: the mons that have had a store.
const JoinedFlag = "--joined="

// The location of the joined list in a mon pod.
const (
	joinedVolume = "joined-mons"
	joinedDir    = "/etc/castellan-mons"
	joinedFile   = "joined"
)

// App is the app label of mons and the prefix of their object names.
const App = "rook-ceph-mon"

// Mon is one mon to build.
type Mon struct {
	ID   string
	Addr netip.AddrPort
	// KeyVersion restarts the mon after a key rotation. It is empty until the first one.
	KeyVersion string
	// HostNetwork mons bind to the node's own address.
	HostNetwork bool
	// Claim stores the data on a PVC; nil uses a host path.
	Claim *cephv1.VolumeClaimTemplate

	// The next fields apply to a pinned mon: one whose host path or host address ties it to a node.

	// Place is the node that the mon is pinned to, or nil.
	Place *endpoints.Place
	// NodeSelector selects that node if Place.Hostname is the value of a custom label. Otherwise it is nil.
	NodeSelector map[string]string
	// Tolerations are those of the mon's live Deployment. A pinned mon keeps them, because it may need them on its node.
	Tolerations []corev1.Toleration
	// AsPlaced gives a pinned mon the spec's full placement, as its canary had it. Without it, a pinned mon gets only the tolerations.
	AsPlaced bool

	// The next fields apply to a mon that is not pinned: one on a PVC and on the pod network.

	// PlacedLike is the mon's live pod template if the spec's placement no longer allows its node. The mon keeps that
	// template's placement until it is replaced, because its PVC may be usable only there.
	PlacedLike *corev1.PodSpec
	// PreferredZone is the zone of the node that the mon's canary got, or "". It takes the mon's first pod, and with it the
	// new volume, to that zone. It never changes, because that would restart the mon.
	PreferredZone string

	// The next fields spread the mons over zones and nodes.

	// ZoneLabel is the node label that names a zone. Zone is set only if the spec lists the zones.
	ZoneLabel, Zone string
	// Bucket is the zone's name in the mon's CRUSH location; "" means Zone.
	Bucket string
	// AllowMultiplePerNode makes anti-affinity between mons preferred instead of required.
	AllowMultiplePerNode bool
	// NodeName, if set, binds the pod to a node without the scheduler, so that the anti-affinity cannot keep it off a node
	// with another mon. Such a pod requests no resources.
	NodeName string

	// The next fields apply to the canary: the pod with which the scheduler chooses a new mon's node.

	// Exported makes the canary run, because a Service is exported only once it has a ready pod.
	Exported bool
	// Avoid names the nodes that the canary must leave to other mons.
	Avoid []string
	// Replaces is the ID of the mon that will be removed for this one, or "".
	Replaces string
}

// Preserve copies from the live Deployment what a spec change must not alter for an existing mon:
// its storage, since an empty volume would lose the store; its network, since its address is in
// the monmap; the tolerations it may need on its node; and its preferred zone. New mons follow the spec.
func (m *Mon) Preserve(live *appsv1.Deployment) {
	if live == nil {
		return
	}

	m.HostNetwork = live.Spec.Template.Spec.HostNetwork
	m.Tolerations = live.Spec.Template.Spec.Tolerations
	m.PreferredZone = live.Annotations[names.MonZoneAnnotation]
	for _, volume := range live.Spec.Template.Spec.Volumes {
		switch {
		case volume.Name != podspec.VolumeData:
			continue
		case volume.HostPath != nil:
			m.Claim = nil
		case volume.PersistentVolumeClaim != nil && m.Claim == nil:
			// The spec no longer has a template, but the mon has its PVC. Any Claim that is not nil keeps the PVC mounted.
			m.Claim = &cephv1.VolumeClaimTemplate{}
		}
	}
}

// Name returns the name of a mon's Deployment, Service and PVC.
func Name(id string) string { return App + "-" + id }

// CanaryName returns the name of a mon's canary pod.
func CanaryName(id string) string { return Name(id) + "-canary" }

// Daemon describes a mon for podspec.
func Daemon(cluster podspec.Cluster, mon Mon) podspec.Daemon {
	daemon := podspec.Daemon{
		Type: names.Mon, ID: mon.ID, Name: Name(mon.ID), Keyring: identity.MonsKeyring, KeyringVersion: mon.KeyVersion,
	}

	if mon.Claim != nil {
		daemon.Data = &corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: Name(mon.ID)}}
		daemon.DataSubPath = "data"
	} else {
		daemon.Data = &corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{
			Path: cluster.DataDir + "/mon-" + mon.ID + "/data", Type: new(corev1.HostPathDirectoryOrCreate),
		}}
	}
	return daemon
}

// Deployment builds a mon's Deployment.
func Deployment(cluster podspec.Cluster, mon Mon, user podspec.User) *appsv1.Deployment {
	daemon := Daemon(cluster, mon)
	cluster.HostNetwork = mon.HostNetwork

	pod := corev1.PodSpec{
		InitContainers: []corev1.Container{
			podspec.CopyBin(cluster),
			podspec.Prepare(cluster, daemon, StoreContainer, initStoreCommand(cluster, daemon, mon)...),
		},
		Containers: []corev1.Container{container(cluster, daemon, mon, user)},
		Volumes:    append(podspec.Volumes(cluster, daemon), joinedListVolume()),
		NodeName:   mon.NodeName,
	}
	initStore := &pod.InitContainers[1]
	initStore.VolumeMounts = append(initStore.VolumeMounts, corev1.VolumeMount{Name: joinedVolume, MountPath: joinedDir, ReadOnly: true})

	// A mon is pinned to its node, or keeps its old placement until it has moved, or follows the spec.
	if mon.Place != nil && mon.tiedToNode() {
		pod.NodeSelector = map[string]string{corev1.LabelHostname: mon.Place.Hostname}
		if mon.NodeSelector != nil {
			pod.NodeSelector = mon.NodeSelector
		}
		placePinned(cluster, &pod, mon, user)
	} else if like := mon.PlacedLike; like != nil {
		pod.Affinity = like.Affinity
		pod.Tolerations = slices.Clone(like.Tolerations)
		pod.TopologySpreadConstraints = like.TopologySpreadConstraints
	} else {
		place(cluster, &pod, mon, user)
		preferZone(pod.Affinity, mon)
	}
	if mon.Claim != nil {
		podspec.AddUnreachableToleration(&pod, cluster)
	}

	daemon.Labels = map[string]string{"mon_cluster": cluster.Namespace, "mon_daemon": "true"}
	deployment := podspec.Deployment(cluster, daemon, pod, user)

	// A selector is immutable. It must equal Rook's, or Rook could not update the Deployment after a switch back.
	deployment.Spec.Selector.MatchLabels["mon_cluster"] = cluster.Namespace

	if mon.prefersZone() {
		deployment.Annotations[names.MonZoneAnnotation] = mon.PreferredZone
	}
	if mon.NodeName != "" {
		requestNothing(&deployment.Spec.Template.Spec)
	}
	return deployment
}

// requestNothing sets the CPU and memory requests of a pod to zero, and keeps its limits. No scheduler has made room for a
// bound pod, so the kubelet of a full node would refuse the pod again and again, or evict other pods for it.
func requestNothing(pod *corev1.PodSpec) {
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			// The old list may be the spec's, so it is copied. A missing request would default to the limit.
			requests := corev1.ResourceList{}
			maps.Copy(requests, containers[i].Resources.Requests)
			requests[corev1.ResourceCPU] = resource.MustParse("0")
			requests[corev1.ResourceMemory] = resource.MustParse("0")
			containers[i].Resources.Requests = requests
		}
	}
}

// tiedToNode reports whether a mon's data or address ties it to its node.
func (m Mon) tiedToNode() bool { return m.Claim == nil || m.HostNetwork }

// prefersZone reports whether a mon's pod needs a preference to get to the zone of its canary.
func (m Mon) prefersZone() bool { return m.PreferredZone != "" && m.Zone == "" && !m.tiedToNode() }

// joinedListVolume projects only the joined list from the endpoints ConfigMap. It is optional: the
// key is absent during bootstrap and in another operator's ConfigMap.
func joinedListVolume() corev1.Volume {
	return corev1.Volume{Name: joinedVolume, ConfigMap: &corev1.ConfigMapVolumeSource{
		Name: endpoints.ConfigMap, Optional: new(true), DefaultMode: new(int32(0o444)),
		Items: []corev1.KeyToPath{{Key: endpoints.JoinedKey, Path: joinedFile}},
	}}
}

// initStoreCommand returns the command that creates a store for a mon that has never had one.
func initStoreCommand(cluster podspec.Cluster, daemon podspec.Daemon, mon Mon) []string {
	command := []string{podspec.Bin, "make-mon", "--id=" + daemon.ID, "--fsid=" + cluster.FSID, JoinedFlag + joinedDir + "/" + joinedFile, "--", "ceph-mon"}
	return append(append(command, flags(cluster, daemon, mon)...), "--mkfs")
}

// flags returns the flags that ceph-mon gets both to create its store and to run.
func flags(cluster podspec.Cluster, daemon podspec.Daemon, mon Mon) []string {
	return append(podspec.Flags(cluster, daemon), addressFlag+mon.Addr.Addr().String())
}

const (
	// startupSeconds allows for a store of gigabytes that replays its log or is compacted.
	startupSeconds = 30 * 60
	// stopDelaySeconds keeps a mon serving while the OSDs and the MDS of a drained node hand over. An election
	// would lose their messages, and clients would wait for a timeout. The MDS's successor takes about 4 s to start,
	// and 3 s more to become active.
	stopDelaySeconds = 10
)

// container builds the container that runs the mon.
func container(cluster podspec.Cluster, daemon podspec.Daemon, mon Mon, user podspec.User) corev1.Container {
	// Do not add a flag that shortens Ceph's election timeout. In a new cluster, two mons would then form a quorum without
	// a third that starts a second late, and their monmap would lack its address. Mons have crashed when the third then joined.
	args := append(flags(cluster, daemon, mon), "--foreground", "--setuser-match-path="+daemon.DataDir()+"/store.db")

	v2only := mon.Addr.Port() == endpoints.PortV2

	// On the pod network, the mon announces its Service's address, and has to bind to its pod's address.
	if !mon.HostNetwork {
		bind := "$(ROOK_POD_IP)"
		if v2only {
			if mon.Addr.Addr().Is6() {
				bind = "[" + bind + "]"
			}
			bind += ":" + strconv.Itoa(endpoints.PortV2)
		}
		args = append(args, "--public-bind-addr="+bind)
	}
	if v2only {
		args = append(args, "--ms-bind-msgr1=false")
	}

	if mon.Zone != "" {
		args = append(args, locationFlag, path.Base(mon.ZoneLabel)+"="+cmp.Or(mon.Bucket, mon.Zone))
	}

	startup, liveness := podspec.Probes(daemon, startupSeconds)
	return corev1.Container{
		Name: "mon", Image: cluster.CephImage, ImagePullPolicy: cluster.PullPolicy, Command: podspec.ExecCommand("ceph-mon"), Args: args,
		Env:           append(podspec.Env(cluster), podspec.FieldEnv("ROOK_POD_IP", "status.podIP")),
		Ports:         ports(mon),
		VolumeMounts:  podspec.Mounts(daemon),
		WorkingDir:    "/var/log/ceph",
		Resources:     user.Resources,
		StartupProbe:  podspec.Override(startup, user.Startup),
		LivenessProbe: podspec.Override(liveness, user.Liveness),
		Lifecycle:     &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: stopDelaySeconds}}},
		// No readiness probe: clients reach a mon through its Service, which also publishes
		// unready mons.
		SecurityContext: podspec.DaemonSecurityContext(cluster),
	}
}

const locationFlag = "--set-crush-location"

// LocationOf returns the CRUSH bucket of a type that a mon's Deployment names, or "". deployment may be nil.
func LocationOf(deployment *appsv1.Deployment, bucketType string) string {
	if deployment == nil {
		return ""
	}
	for _, c := range deployment.Spec.Template.Spec.Containers {
		for _, arg := range c.Args {
			if bucket, ok := strings.CutPrefix(strings.TrimPrefix(arg, locationFlag+"="), bucketType+"="); ok {
				return bucket
			}
		}
	}
	return ""
}

func ports(mon Mon) []corev1.ContainerPort {
	list := []corev1.ContainerPort{{Name: "tcp-msgr2", ContainerPort: endpoints.PortV2, Protocol: corev1.ProtocolTCP}}
	if mon.Addr.Port() != endpoints.PortV2 {
		list = append(list, corev1.ContainerPort{Name: "tcp-msgr1", ContainerPort: endpoints.PortV1, Protocol: corev1.ProtocolTCP})
	}
	return list
}

// place applies the scheduling constraints shared by a mon and its canary.
func place(cluster podspec.Cluster, pod *corev1.PodSpec, mon Mon, user podspec.User) {
	podspec.Place(pod, user.Placement)
	required := !mon.AllowMultiplePerNode || mon.HostNetwork
	podspec.AddAntiAffinity(pod, map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}, corev1.LabelHostname, required)
	if mon.Zone != "" {
		zones.Require(pod, mon.ZoneLabel, mon.Zone)
	}
}

// zoneWeight is the highest weight of a preference. It outweighs the preference for a node without a mon.
const zoneWeight = 100

// preferZone draws a mon to its PreferredZone. It requires nothing, because the mon's StorageClass may have no volume there.
func preferZone(affinity *corev1.Affinity, mon Mon) {
	if !mon.prefersZone() {
		return
	}

	inZone := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
		{Key: mon.ZoneLabel, Operator: corev1.NodeSelectorOpIn, Values: []string{mon.PreferredZone}},
	}}
	affinity.NodeAffinity = cmp.Or(affinity.NodeAffinity, &corev1.NodeAffinity{})
	preferred := &affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	*preferred = append(*preferred, corev1.PreferredSchedulingTerm{Weight: zoneWeight, Preference: inZone})
}

// preferZoneWithFewestMons makes each mon or canary count against the zone that it is in. The mon that is being replaced
// does not count, or its successor would be as likely to join another mon as to take its place.
func preferZoneWithFewestMons(cluster podspec.Cluster, anti *corev1.PodAntiAffinity, mon Mon) {
	staying := &metav1.LabelSelector{MatchLabels: map[string]string{"app": App, names.ClusterLabel: cluster.Namespace}}
	if mon.Replaces != "" {
		staying.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "mon", Operator: metav1.LabelSelectorOpNotIn, Values: []string{mon.Replaces}}}
	}

	anti.PreferredDuringSchedulingIgnoredDuringExecution = append(anti.PreferredDuringSchedulingIgnoredDuringExecution,
		corev1.WeightedPodAffinityTerm{Weight: zoneWeight, PodAffinityTerm: corev1.PodAffinityTerm{LabelSelector: staying, TopologyKey: mon.ZoneLabel}})
}

// placePinned applies the scheduling constraints of a pinned mon, which are normally only the anti-affinity and the tolerations.
// The canary has already chosen the node, and later placement edits must not separate the mon from its store. If they exclude
// its node, the mon is replaced.
func placePinned(cluster podspec.Cluster, pod *corev1.PodSpec, mon Mon, user podspec.User) {
	if !mon.AsPlaced {
		// mon and user are copies. Without a zone and with only tolerations, they make place add no node affinity.
		mon.Zone = ""

		// The mon keeps its tolerations in addition to the spec's, apart from those with a time limit.
		tolerations := slices.Clone(user.Placement.Tolerations)
		for _, t := range mon.Tolerations {
			isListed := slices.ContainsFunc(tolerations, func(o corev1.Toleration) bool { return o.MatchToleration(&t) })
			if t.TolerationSeconds == nil && !isListed {
				tolerations = append(tolerations, t)
			}
		}
		user.Placement = cephv1.Placement{Tolerations: tolerations}
	}
	place(cluster, pod, mon, user)
}

// NonexistentConfigMap is never created. Canaries mount it so that the kubelet never starts them:
// only the scheduling decision is needed, and starting a canary costs as much as starting a mon.
const NonexistentConfigMap = "rook-ceph-mon-canary-is-placed-but-never-started"

// Canary builds a pod with a mon's placement and requests that is scheduled but never started. The node that the
// scheduler gives it becomes the mon's node. A deadline keeps a leaked canary from reserving resources forever.
func Canary(cluster podspec.Cluster, mon Mon, user podspec.User) *corev1.Pod {
	labels := podspec.Labels(cluster, Daemon(cluster, mon))
	labels[names.MonCanaryLabel] = "true"

	cluster.HostNetwork = mon.HostNetwork
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, HostNetwork: mon.HostNetwork,
		ActiveDeadlineSeconds:         new(int64((30 * time.Minute).Seconds())),
		TerminationGracePeriodSeconds: new(int64(0)),
		Containers: []corev1.Container{{
			Name: "mon", Image: cluster.NodeImage, ImagePullPolicy: cluster.OwnPullPolicy, Command: []string{"castellan-node", "pause"},
			Resources: user.Resources, SecurityContext: podspec.RestrictedSecurityContext(cluster), Ports: canaryPorts(mon),
			// The kubelet only waits for volumes that a container mounts.
			VolumeMounts: []corev1.VolumeMount{{Name: "never-there", MountPath: "/never-there"}},
		}},
		Volumes: []corev1.Volume{{Name: "never-there", ConfigMap: &corev1.ConfigMapVolumeSource{
			Name: NonexistentConfigMap,
		}}},
	}

	// This canary has to run, because its Service is exported only once it has a ready pod.
	if mon.Exported {
		pod.Volumes = nil
		pod.Containers[0].VolumeMounts = nil
		pod.ActiveDeadlineSeconds = nil
	}

	if mon.Claim != nil && mon.tiedToNode() {
		// The mon is pinned to the canary's node, so the volume must be reachable there. The
		// kubelet ignores it because no container mounts it.
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: podspec.VolumeData, VolumeSource: *Daemon(cluster, mon).Data})
	}

	place(cluster, &pod, mon, user)
	preferZoneWithFewestMons(cluster, pod.Affinity.PodAntiAffinity, mon)
	avoid(pod.Affinity, mon.Avoid)
	// The canary must fit wherever the mon does, and a mon runs on a fenced node that has returned.
	pod.Tolerations = append(pod.Tolerations, podspec.FenceToleration())

	template := podspec.Template(labels, pod, user)
	return &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Name:            CanaryName(mon.ID),
		Namespace:       cluster.Namespace,
		Labels:          template.Labels,
		Annotations:     template.Annotations,
		OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Spec:            template.Spec,
	}
}

// avoid excludes nodes by name. Anti-affinity alone does not keep a node for a mon whose pod is being replaced.
func avoid(affinity *corev1.Affinity, nodes []string) {
	if len(nodes) == 0 {
		return
	}

	var excluded []corev1.NodeSelectorRequirement
	for _, name := range nodes { // a field requirement takes only one value
		excluded = append(excluded, corev1.NodeSelectorRequirement{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{name}})
	}

	affinity.NodeAffinity = cmp.Or(affinity.NodeAffinity, &corev1.NodeAffinity{})
	required := affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if required == nil {
		required = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: excluded}}}
		affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution = required
		return
	}

	// The terms are alternatives, so each of them has to exclude the nodes.
	for i, term := range required.NodeSelectorTerms {
		if len(term.MatchExpressions)+len(term.MatchFields) > 0 { // an empty term matches no node
			required.NodeSelectorTerms[i].MatchFields = slices.Concat(term.MatchFields, excluded)
		}
	}
}

// canaryPorts returns host ports for a host-network mon, so that the scheduler avoids nodes where
// they are in use.
func canaryPorts(mon Mon) []corev1.ContainerPort {
	if !mon.HostNetwork {
		return nil
	}
	list := ports(mon)
	for i := range list {
		list[i].HostPort = list[i].ContainerPort
	}
	return list
}

// Service builds the Service that provides a mon's stable address. It publishes unready pods
// because mons use it to form quorum.
func Service(cluster podspec.Cluster, id string, v2only bool, families []corev1.IPFamily, policy *corev1.IPFamilyPolicy) *corev1.Service {
	port := func(name string, number int32) corev1.ServicePort {
		return corev1.ServicePort{Name: name, Port: number, TargetPort: intstr.FromInt32(number), Protocol: corev1.ProtocolTCP}
	}
	ports := []corev1.ServicePort{port("tcp-msgr2", endpoints.PortV2)}
	if !v2only {
		ports = []corev1.ServicePort{port("tcp-msgr1", endpoints.PortV1), port("tcp-msgr2", endpoints.PortV2)}
	}

	daemon := Daemon(cluster, Mon{ID: id})
	return &corev1.Service{
		APIVersion: "v1", Kind: "Service",
		Name: daemon.Name, Namespace: cluster.Namespace, Labels: podspec.Labels(cluster, daemon),
		Spec: corev1.ServiceSpec{
			Selector:                 map[string]string{"app": App, "mon": id, names.ClusterLabel: cluster.Namespace},
			Ports:                    ports,
			PublishNotReadyAddresses: true,
			IPFamilies:               families,
			IPFamilyPolicy:           policy,
		},
	}
}

// DefaultClaimSize is the default size of a mon PVC.
const DefaultClaimSize = "10Gi"

// Claim builds a mon's PVC.
func Claim(cluster podspec.Cluster, mon Mon) *corev1.PersistentVolumeClaim {
	pvc := mon.Claim.ToPVC()
	pvc.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"}

	// The operator's labels win over the template's.
	labels := map[string]string{}
	maps.Copy(labels, pvc.Labels)
	maps.Copy(labels, podspec.Labels(cluster, Daemon(cluster, mon)))
	pvc.ObjectMeta = metav1.ObjectMeta{
		Name: Name(mon.ID), Namespace: cluster.Namespace, Labels: labels, Annotations: pvc.Annotations,
	}

	if len(pvc.Spec.AccessModes) == 0 {
		pvc.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	}
	if _, ok := pvc.Spec.Resources.Requests[corev1.ResourceStorage]; !ok {
		pvc.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(DefaultClaimSize)}
	}
	return pvc
}

// EndpointObjects builds the mon endpoints ConfigMap and the Secret that provides mon_host to
// daemons. csi is the value of the ConfigMap's key csi-cluster-config-json, which is passed through unchanged.
func EndpointObjects(cluster podspec.Cluster, list endpoints.List, csi string) (*corev1.ConfigMap, *corev1.Secret, error) {
	data, err := list.Data(csi)
	if err != nil {
		return nil, nil, fmt.Errorf("encoding the mon endpoints: %w", err)
	}

	cm := &corev1.ConfigMap{
		APIVersion: "v1", Kind: "ConfigMap",
		Name: endpoints.ConfigMap, Namespace: cluster.Namespace, Finalizers: []string{names.DisasterProtectionFinalizer},
		Data: data,
	}
	cm.Annotations = maps.Clone(cluster.Metadata)

	secret := &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Name: endpoints.Secret, Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Type: identity.SecretType,
		Data: map[string][]byte{"mon_host": []byte(list.MonHost()), "mon_initial_members": []byte(list.Members())},
	}
	return cm, secret, nil
}

// Slices builds the EndpointSlices of rook-ceph-active-mons, one per address family in use.
func Slices(cluster podspec.Cluster, list endpoints.List) []*discoveryv1.EndpointSlice {
	byFamily := map[discoveryv1.AddressType][]discoveryv1.Endpoint{}
	for _, id := range list.IDs() {
		mon := list.Mons[id]
		family := discoveryv1.AddressTypeIPv4
		if mon.Addr.Addr().Is6() {
			family = discoveryv1.AddressTypeIPv6
		}
		byFamily[family] = append(byFamily[family], discoveryv1.Endpoint{
			Addresses: []string{mon.Addr.Addr().String()}, Conditions: discoveryv1.EndpointConditions{Ready: new(!mon.OutOfQuorum)},
		})
	}

	var ports []discoveryv1.EndpointPort
	for _, port := range activePorts(list) {
		ports = append(ports, discoveryv1.EndpointPort{Name: new(port.Name), Port: new(port.Port), Protocol: new(port.Protocol)})
	}

	var result []*discoveryv1.EndpointSlice
	for _, variant := range []struct {
		family discoveryv1.AddressType
		suffix string
	}{{discoveryv1.AddressTypeIPv4, "-ipv4"}, {discoveryv1.AddressTypeIPv6, "-ipv6"}} {
		if len(byFamily[variant.family]) == 0 {
			continue
		}
		result = append(result, &discoveryv1.EndpointSlice{
			APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice",
			Name: endpoints.Service + variant.suffix, Namespace: cluster.Namespace, OwnerReferences: []metav1.OwnerReference{cluster.Owner},
			Labels:      map[string]string{discoveryv1.LabelServiceName: endpoints.Service},
			AddressType: variant.family, Endpoints: byFamily[variant.family], Ports: ports,
		})
	}
	return result
}

// activePorts returns the ports that the mons serve.
func activePorts(list endpoints.List) []corev1.ServicePort {
	ports := []corev1.ServicePort{{Name: "tcp-msgr2", Port: endpoints.PortV2, Protocol: corev1.ProtocolTCP}}
	for _, m := range list.Mons {
		if m.Addr.Port() != endpoints.PortV2 {
			return append(ports, corev1.ServicePort{Name: "tcp-msgr1", Port: endpoints.PortV1, Protocol: corev1.ProtocolTCP})
		}
	}
	return ports
}
