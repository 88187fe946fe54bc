// Package cleanup determines which hosts hold data of a deleted CephCluster and builds the Jobs
// that remove it.
//
// It is pure. A failed read or a down node never drops a host from the list: only a successful Job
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
	"github.com/castellan-storage/castellan/internal/cluster/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	"github.com/castellan-storage/castellan/internal/cluster/record"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

const hostsRecord = record.InConfigMap[hostList](identity.CleanupConfigMap)

// hostList is the stored form of Hosts, with the cluster whose data they hold.
type hostList struct {
	FSID  string `json:"fsid"`
	Hosts []Host `json:"hosts"`
}

// Host is a machine that holds cluster data.
type Host struct {
	// Name is the value of the node's label kubernetes.io/hostname.
	Name string `json:"name"`
	// Node is the name of the node, where it is known.
	Node string     `json:"node,omitempty"`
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
	Sets    deviceset.Inventory
}

// nodes maps between node names and hostname labels.
type nodes struct{ byName, byHost map[string]string } // each to the other

func index(list []corev1.Node) nodes {
	n := nodes{byName: map[string]string{}, byHost: map[string]string{}}
	for _, node := range list {
		host := cmp.Or(node.Labels[corev1.LabelHostname], node.Name)
		n.byName[node.Name] = host
		n.byHost[host] = node.Name
	}
	return n
}

// Find returns the hosts that hold a mon store or an OSD. An unparsable node report is an error
// because it may list OSDs.
func Find(f Facts) (Hosts, error) {
	found := Hosts{}
	n := index(f.Nodes)
	for _, id := range f.Mons.IDs() {
		if p := f.Mons.Mons[id].Place; p != nil {
			host := cmp.Or(p.Hostname, n.byName[p.Name], p.Name)
			if n.byHost[host] == "" { // Rook may have stored the value of a custom label
				host = cmp.Or(n.byName[p.Name], host)
			}
			found.add(Host{Name: host, Node: cmp.Or(n.byHost[host], p.Name), Mons: []string{id}})
		}
	}
	for id, p := range f.Mons.Former {
		// A deleted node cannot run a Job, and a mon that has moved off it must not block
		// deletion.
		host := cmp.Or(p.Hostname, n.byName[p.Name])
		if node := n.byHost[host]; node != "" {
			found.add(Host{Name: host, Node: node, Mons: []string{id}})
		}
	}
	for i := range f.Deployments {
		d := &f.Deployments[i]
		host := d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		if host == "" {
			continue // its data is on a PVC
		}
		h := Host{Name: host, Node: n.byHost[host]}
		switch d.Labels["app"] {
		case "rook-ceph-mon":
			if id := d.Labels["mon"]; id != "" {
				h.Mons = []string{id}
			}
		case "rook-ceph-osd":
			if o, ok := osdOf(d); ok && d.Labels[names.PVCLabel] == "" {
				h.OSDs = []task.OSD{o}
			}
		default:
			continue
		}
		found.add(h)
	}
	for _, m := range f.Sets.Members {
		if m.UUID != "" && m.FSID == f.FSID && m.PVC != nil && m.PVC.DeletionTimestamp == nil {
			found.add(Host{Name: m.PVC.Name, OSDs: []task.OSD{{ID: m.ID, UUID: m.UUID}}, Volumes: m.Volumes})
		}
	}
	for i := range f.Reports {
		h, holds, err := reported(&f.Reports[i], f.FSID, n)
		if err != nil {
			return nil, err
		}
		if holds {
			found.add(h)
		}
	}
	return found, nil
}

// osdOf returns an OSD's ID and UUID from its Deployment's label and environment, which are the
// same in Rook's Deployments.
func osdOf(d *appsv1.Deployment) (task.OSD, bool) {
	var o task.OSD
	if _, err := fmt.Sscan(d.Labels[names.OSDIDLabel], &o.ID); err != nil {
		return o, false
	}
	for _, c := range d.Spec.Template.Spec.Containers {
		for _, e := range c.Env {
			if e.Name == "ROOK_OSD_UUID" {
				o.UUID = e.Value
			}
		}
	}
	return o, o.UUID != ""
}

// reported parses a node report and returns whether the host needs cleanup. A node whose device
// scan did not complete may hold unreported OSDs.
func reported(cm *corev1.ConfigMap, fsid string, n nodes) (Host, bool, error) {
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
	h := Host{Name: cmp.Or(n.byName[node], node), Node: node}
	for _, o := range osds {
		if o.FSID == fsid {
			h.OSDs = append(h.OSDs, task.OSD{ID: o.ID, UUID: o.UUID})
		}
	}
	return h, node != "" && (len(h.OSDs) > 0 || status.Status != "completed"), nil
}

// add merges a host into the list.
func (hs Hosts) add(h Host) {
	was := hs[h.Name]
	was.Name = h.Name
	was.Node = cmp.Or(was.Node, h.Node)
	was.Volumes = cmp.Or(was.Volumes, h.Volumes)
	was.Mons = slices.Compact(slices.Sorted(slices.Values(slices.Concat(was.Mons, h.Mons))))
	was.OSDs = slices.Concat(was.OSDs, h.OSDs)
	slices.SortFunc(was.OSDs, func(a, b task.OSD) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.UUID, b.UUID))
	})
	was.OSDs = slices.Compact(was.OSDs)
	hs[h.Name] = was
}

// With returns the union of two host lists.
func (hs Hosts) With(more Hosts) Hosts {
	u := Hosts{}
	for _, list := range []Hosts{hs, more} {
		for _, name := range slices.Sorted(maps.Keys(list)) {
			u.add(list[name])
		}
	}
	return u
}

// Names returns the sorted host names.
func (hs Hosts) Names() []string { return slices.Sorted(maps.Keys(hs)) }

// Without returns the hosts not listed, by host or node name, in a names.SkipCleanupAnnotation value. Listing a host
// also skips the PVCs of the OSDs that are pinned to it.
func (hs Hosts) Without(annotation string) Hosts {
	left := maps.Clone(hs)
	for name := range strings.SplitSeq(annotation, ",") {
		name = strings.TrimSpace(name)
		maps.DeleteFunc(left, func(_ string, h Host) bool {
			pinned := h.Volumes != nil && (h.Volumes.Host == name || hs[h.Volumes.Host].Node == name)
			return name != "" && (h.Name == name || h.Node == name || pinned)
		})
	}
	return left
}

// Data encodes the hosts and fsid as ConfigMap data.
func (hs Hosts) Data(fsid string) map[string]string {
	list := hostList{FSID: fsid}
	for _, name := range hs.Names() {
		list.Hosts = append(list.Hosts, hs[name])
	}
	return hostsRecord.Data(list)
}

// Read returns what was stored with Data. The hosts are nil if the ConfigMap does not exist.
func Read(ctx context.Context, from client.Reader, namespace string) (hs Hosts, fsid string, err error) {
	list, cm, err := hostsRecord.Read(ctx, from, namespace)
	if err != nil || cm == nil {
		return nil, "", err
	}
	hs = Hosts{}
	for _, h := range list.Hosts {
		hs.add(h)
	}
	return hs, list.FSID, nil
}
