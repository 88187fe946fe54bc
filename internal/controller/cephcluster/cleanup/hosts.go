// Package cleanup determines which hosts hold data of a deleted CephCluster and builds the Jobs
// that remove it.
//
// It changes nothing itself: the lifecycle controller stores the list and creates the Jobs.
// A failed read or a down node never drops a host from the list: only a successful Job
// or names.SkipCleanupAnnotation does.
package cleanup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

const hostsRecord = record.InConfigMap[hostList](identity.CleanupConfigMap)

// hostList is the stored form of Hosts, with the cluster whose data they hold.
type hostList struct {
	FSID  string `json:"fsid"`
	Hosts []Host `json:"hosts"`
}

// Host is a place that holds cluster data, and gets one cleanup Job: a machine, or the PVCs of one OSD.
type Host struct {
	// Name is the value of the node's label kubernetes.io/hostname.
	Name string `json:"name"`
	// Node is the name of the node, where it is known.
	Node string `json:"node,omitempty"`
	// Mons are the IDs of the mons that have, or once had, a store here.
	Mons []string   `json:"mons,omitempty"`
	OSDs []task.OSD `json:"osds,omitempty"`
	// Volumes is set if this is not a machine but the PVCs of one OSD. Name is then the data PVC.
	Volumes *wire.Volumes `json:"volumes,omitempty"`
}

// Hosts maps Host.Name to the host.
type Hosts map[string]Host

// Facts are the persistent objects that record where a cluster's data is.
type Facts struct {
	Namespace, FSID string
	Nodes           []corev1.Node
	Mons            endpoints.List
	// Deployments of mons and OSDs.
	Deployments []appsv1.Deployment
	// Reports are the nodes' status ConfigMaps.
	Reports []corev1.ConfigMap
	// Sets describes the OSDs on PVCs.
	Sets deviceset.Inventory
}

// nodeIndex maps between node names and hostname labels.
type nodeIndex struct{ hostOfNode, nodeOfHost map[string]string }

func indexNodes(list []corev1.Node) nodeIndex {
	index := nodeIndex{hostOfNode: map[string]string{}, nodeOfHost: map[string]string{}}
	for _, node := range list {
		host := cmp.Or(node.Labels[corev1.LabelHostname], node.Name)
		index.hostOfNode[node.Name] = host
		index.nodeOfHost[host] = node.Name
	}
	return index
}

// Find returns the hosts that hold a mon store or an OSD. An unparsable node report is an error
// because it may list OSDs.
func Find(facts Facts) (Hosts, error) {
	nodes := indexNodes(facts.Nodes)
	reported, err := hostsOfReports(facts.Reports, facts.FSID, nodes)
	if err != nil {
		return nil, err
	}

	found := Hosts{}
	for _, h := range slices.Concat(hostsOfMons(facts.Mons, nodes), hostsOfDeployments(facts.Deployments, nodes), hostsOfPVCs(facts.Sets, facts.FSID), reported) {
		found.add(h)
	}
	return found, nil
}

// hostsOfMons returns the hosts to which the mon endpoints assign current and former mons.
func hostsOfMons(mons endpoints.List, nodes nodeIndex) []Host {
	var hosts []Host
	for _, id := range mons.IDs() {
		place := mons.Mons[id].Place
		if place == nil {
			continue // its store is on a PVC
		}

		host := cmp.Or(place.Hostname, nodes.hostOfNode[place.Name], place.Name)

		// If no node has this hostname, Rook may have stored the value of a custom label. The node's name then decides.
		if nodes.nodeOfHost[host] == "" {
			host = cmp.Or(nodes.hostOfNode[place.Name], host)
		}
		hosts = append(hosts, Host{Name: host, Node: cmp.Or(nodes.nodeOfHost[host], place.Name), Mons: []string{id}})
	}

	for id, place := range mons.Former {
		// A deleted node cannot run a Job, and a mon that has moved off it must not block
		// deletion.
		host := cmp.Or(place.Hostname, nodes.hostOfNode[place.Name])
		if node := nodes.nodeOfHost[host]; node != "" {
			hosts = append(hosts, Host{Name: host, Node: node, Mons: []string{id}})
		}
	}
	return hosts
}

// hostsOfDeployments returns the hosts to which the Deployments of mons and OSDs are pinned.
func hostsOfDeployments(deployments []appsv1.Deployment, nodes nodeIndex) []Host {
	var hosts []Host
	for i := range deployments {
		deployment := &deployments[i]
		hostname := deployment.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if hostname == "" {
			continue // its data is on a PVC
		}

		host := Host{Name: hostname, Node: nodes.nodeOfHost[hostname]}
		switch deployment.Labels["app"] {
		case "rook-ceph-mon":
			if id := deployment.Labels["mon"]; id != "" {
				host.Mons = []string{id}
			}
		case "rook-ceph-osd":
			if osd, ok := osdOf(deployment); ok && deployment.Labels[names.PVCLabel] == "" {
				host.OSDs = []task.OSD{osd}
			}
		default:
			continue
		}
		hosts = append(hosts, host)
	}
	return hosts
}

// hostsOfPVCs returns a Host for each of the cluster's OSDs on PVCs.
func hostsOfPVCs(sets deviceset.Inventory, fsid string) []Host {
	var hosts []Host
	for _, m := range sets.Members {
		isOurOSD := m.UUID != "" && m.FSID == fsid
		hasPVC := m.PVC != nil && m.PVC.DeletionTimestamp == nil
		if isOurOSD && hasPVC {
			hosts = append(hosts, Host{Name: m.PVC.Name, OSDs: []task.OSD{{ID: m.ID, UUID: m.UUID}}, Volumes: m.Volumes})
		}
	}
	return hosts
}

// hostsOfReports returns the hosts that need cleanup according to their node reports.
func hostsOfReports(configMaps []corev1.ConfigMap, fsid string, nodes nodeIndex) ([]Host, error) {
	var hosts []Host
	for i := range configMaps {
		host, needsCleanup, err := parseReport(&configMaps[i], fsid, nodes)
		if err != nil {
			return nil, err
		}
		if needsCleanup {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// osdOf returns an OSD's ID and UUID from its Deployment's label and environment, which are the
// same in Rook's Deployments.
func osdOf(deployment *appsv1.Deployment) (task.OSD, bool) {
	var osd task.OSD
	if _, err := fmt.Sscan(deployment.Labels[names.OSDIDLabel], &osd.ID); err != nil {
		return osd, false
	}

	for _, c := range deployment.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			if e.Name == "ROOK_OSD_UUID" {
				osd.UUID = e.Value
			}
		}
	}
	return osd, osd.UUID != ""
}

// parseReport parses a node report and returns whether the host needs cleanup. A node whose device
// scan did not complete may hold unreported OSDs.
func parseReport(cm *corev1.ConfigMap, fsid string, nodes nodeIndex) (Host, bool, error) {
	var status struct {
		Status string `json:"status"`
	}
	if err := json.Unmarshal([]byte(cm.Data["status"]), &status); err != nil {
		return Host{}, false, fmt.Errorf("reading the report of a node from ConfigMap %s: %w", cm.Name, err)
	}
	osds, err := reports.Records(cm)
	if err != nil {
		return Host{}, false, err
	}

	node := reports.Node(cm)
	host := Host{Name: cmp.Or(nodes.hostOfNode[node], node), Node: node}
	for _, osd := range osds {
		if osd.FSID == fsid {
			host.OSDs = append(host.OSDs, task.OSD{ID: osd.ID, UUID: osd.UUID})
		}
	}

	mayHoldOSDs := len(host.OSDs) > 0 || status.Status != "completed"
	return host, node != "" && mayHoldOSDs, nil
}

// add merges a host into the list.
func (hs Hosts) add(host Host) {
	merged := hs[host.Name]
	merged.Name = host.Name
	merged.Node = cmp.Or(merged.Node, host.Node)
	merged.Volumes = cmp.Or(merged.Volumes, host.Volumes)
	merged.Mons = slices.Compact(slices.Sorted(slices.Values(slices.Concat(merged.Mons, host.Mons))))

	merged.OSDs = slices.Concat(merged.OSDs, host.OSDs)
	slices.SortFunc(merged.OSDs, func(a, b task.OSD) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.UUID, b.UUID))
	})
	merged.OSDs = slices.Compact(merged.OSDs)

	hs[host.Name] = merged
}

// With returns the union of two host lists.
func (hs Hosts) With(more Hosts) Hosts {
	union := Hosts{}
	for _, list := range []Hosts{hs, more} {
		for _, name := range slices.Sorted(maps.Keys(list)) {
			union.add(list[name])
		}
	}
	return union
}

// Names returns the sorted host names.
func (hs Hosts) Names() []string { return slices.Sorted(maps.Keys(hs)) }

// Without returns the hosts not listed, by host or node name, in a names.SkipCleanupAnnotation value. Listing a host
// also skips the PVCs of the OSDs that are pinned to it.
func (hs Hosts) Without(annotation string) Hosts {
	left := maps.Clone(hs)
	for name := range strings.SplitSeq(annotation, ",") {
		name = strings.TrimSpace(name)
		if name == "" {
			continue
		}
		maps.DeleteFunc(left, func(_ string, h Host) bool {
			return h.Name == name || h.Node == name || hs.isPinnedTo(h, name)
		})
	}
	return left
}

// isPinnedTo reports whether h stands for the PVCs of an OSD that is pinned to the given host or node.
func (hs Hosts) isPinnedTo(h Host, name string) bool {
	if h.Volumes == nil {
		return false
	}
	return h.Volumes.Host == name || hs[h.Volumes.Host].Node == name
}

// Data encodes the hosts and fsid as ConfigMap data. stored is the ConfigMap that Read has returned, or nil.
func (hs Hosts) Data(stored *corev1.ConfigMap, fsid string) map[string]string {
	list := hostList{FSID: fsid}
	for _, name := range hs.Names() {
		list.Hosts = append(list.Hosts, hs[name])
	}
	return hostsRecord.DataOver(stored, list)
}

// Read returns what was stored with Data, and its ConfigMap. Both are nil if that does not exist.
func Read(ctx context.Context, from client.Reader, namespace string) (hs Hosts, fsid string, _ *corev1.ConfigMap, _ error) {
	list, cm, err := hostsRecord.Read(ctx, from, namespace)
	if err != nil || cm == nil {
		return nil, "", nil, err
	}

	hs = Hosts{}
	for _, h := range list.Hosts {
		hs.add(h)
	}
	return hs, list.FSID, cm, nil
}
