package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// storage holds the block storage and CSI objects of all namespaces.
type storage struct {
	pools        cephv1.CephBlockPoolList
	namespaces   cephv1.CephBlockPoolRadosNamespaceList
	filesystems  cephv1.CephFilesystemList
	profiles     csiv1.ClientProfileList
	mappings     csiv1.ClientProfileMappingList
	replications csiv1.ClientProfileReplicationList
}

func (p *Plugin) readStorage(ctx context.Context) (s storage, err error) {
	for _, list := range []client.ObjectList{&s.pools, &s.namespaces, &s.filesystems, &s.profiles, &s.mappings, &s.replications} {
		if err := p.Client.List(ctx, list); err != nil && !meta.IsNoMatchError(err) {
			return s, Explain(err, "listing pools and CSI objects in all namespaces")
		}
	}
	return s, nil
}

// clusterOf returns the namespace of the CephCluster that a profile leads to, or "".
func (s storage) clusterOf(profile string) string {
	if i := slices.IndexFunc(s.profiles.Items, func(p csiv1.ClientProfile) bool { return p.Name == profile }); i >= 0 {
		return s.profiles.Items[i].Spec.CephConnectionRef.Name
	}
	return ""
}

// DRReport is the result of DRHealth.
type DRReport struct {
	Cluster     string        `json:"cluster"`
	Healthy     bool          `json:"healthy"`
	Mirrored    []drMirrored  `json:"mirrored,omitempty"`
	Directories []drDirectory `json:"directories,omitempty"`
	Mappings    []drMapping   `json:"mappings,omitempty"`
	Problems    []drProblem   `json:"problems,omitempty"`

	now time.Time
}

type drMirrored struct {
	Name   string                     `json:"name"`
	Peers  []string                   `json:"peers,omitempty"`
	Link   string                     `json:"link"`
	Status cephv1.MirroringStatusSpec `json:"status"`
}

type drDirectory struct {
	Filesystem string `json:"filesystem"`
	cephv1.MirroredDirectoryStatus
}

type drMapping struct {
	Object string   `json:"object"`
	Phase  string   `json:"phase"`
	Local  string   `json:"local"`
	Remote string   `json:"remote"`
	Pools  []string `json:"pools,omitempty"`
}

type drProblem struct {
	Name    string `json:"name"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (r *DRReport) addProblems(name string, conditions []cephv1.Condition, types ...cephv1.ConditionType) {
	for _, c := range conditions {
		if slices.Contains(types, c.Type) && c.Status != corev1.ConditionTrue {
			r.Problems = append(r.Problems, drProblem{name, string(c.Reason), c.Message})
		}
	}
}

func (r *DRReport) addMirrored(name string, enabled bool, conditions []cephv1.Condition, info *cephv1.MirroringInfoSpec, status *cephv1.MirroringStatusSpec) {
	ready := cephv1.FindCondition(conditions, names.ConditionMirroringReady)
	if ready == nil {
		if enabled {
			r.Problems = append(r.Problems, drProblem{name, "NoStatus", "the operator has not reported on its mirroring"})
		}
		return
	}
	r.addProblems(name, conditions, names.ConditionMirroringReady, "MirroringHealthy")
	m := drMirrored{Name: name, Link: string(ready.Reason), Status: ptr.Deref(status, cephv1.MirroringStatusSpec{})}
	if ready.Status == corev1.ConditionTrue {
		m.Link = "Ready"
	}
	for _, peer := range ptr.Deref(info, cephv1.MirroringInfoSpec{}).Peers {
		m.Peers = append(m.Peers, peer.SiteName)
	}
	r.Mirrored = append(r.Mirrored, m)
}

func (r *DRReport) addFilesystem(f *cephv1.CephFilesystem) {
	r.addProblems("filesystem/"+f.Name, f.Status.Conditions, names.ConditionMirroringReady)
	for _, d := range ptr.Deref(f.Status.MirroringStatus, cephv1.FilesystemMirroringInfoSpec{}).Directories {
		r.Directories = append(r.Directories, drDirectory{f.Name, d})
	}
}

// Err returns an error if there are problems, or if nothing is mirrored.
func (r *DRReport) Err() error {
	switch {
	case len(r.Problems) > 0:
		return errors.New("mirroring is not healthy")
	case len(r.Mirrored)+len(r.Directories) == 0:
		return errors.New("nothing is mirrored")
	}
	return nil
}

// Render writes the report as tables.
func (r *DRReport) Render(out io.Writer) error {
	var mirrored, directories, mappings, problems [][]string
	for _, m := range r.Mirrored {
		synced := "-"
		lag := "-"
		if at, err := time.Parse(time.RFC3339, m.Status.LastSyncedSnapshot); err == nil {
			synced = age(r.now, at) + " ago"
			lag = (time.Duration(m.Status.LagSeconds) * time.Second).String()
		}
		health := ptr.Deref(m.Status.Summary, cephv1.PoolMirroringStatusSummary{}).Health
		peers := strings.Join(m.Peers, ",")
		unsynced := strconv.Itoa(m.Status.UnsyncedImages)
		mirrored = append(mirrored, []string{m.Name, dash(peers), m.Link, dash(health), synced, lag, unsynced})
	}
	for _, d := range r.Directories {
		lag := "-"
		if d.LagSeconds != nil {
			lag = (time.Duration(*d.LagSeconds) * time.Second).String()
		}
		directories = append(directories, []string{d.Filesystem, d.Path, d.State, dash(d.LastSyncedSnapshot), lag})
	}
	for _, m := range r.Mappings {
		mappings = append(mappings, []string{m.Object, dash(m.Phase), m.Local, m.Remote, strings.Join(m.Pools, " ")})
	}
	for _, p := range r.Problems {
		problems = append(problems, []string{p.Name, p.Reason, p.Message})
	}
	_, err := fmt.Fprintln(out, "CephCluster", r.Cluster)
	return cmp.Or(err,
		section(out, "Mirroring", []string{"NAME", "PEER", "LINK", "HEALTH", "LAST SYNCED", "LAG", "UNSYNCED"}, mirrored),
		section(out, "Directories", []string{"FILESYSTEM", "PATH", "STATE", "LAST SYNCED", "LAG"}, directories),
		section(out, "Mappings", []string{"OBJECT", "PHASE", "LOCAL", "REMOTE", "POOLS"}, mappings),
		section(out, "Problems", []string{"NAME", "REASON", "MESSAGE"}, problems))
}

// DRHealth reads the mirroring of a cluster and its mappings.
func (p *Plugin) DRHealth(ctx context.Context, w Target) (*DRReport, error) {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return nil, err
	}
	s, err := p.readStorage(ctx)
	if err != nil {
		return nil, err
	}
	r := &DRReport{Cluster: c.Namespace + "/" + c.Name, Mappings: s.mappingRows(c.Namespace), now: p.Now()}
	for _, o := range s.pools.Items {
		if o.Namespace == c.Namespace {
			r.addMirrored("pool/"+o.Name, o.Spec.Mirroring.Enabled, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
		}
	}
	for _, o := range s.namespaces.Items {
		if o.Namespace == c.Namespace {
			r.addMirrored("namespace/"+o.Name, o.Spec.Mirroring != nil, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
		}
	}
	for i := range s.filesystems.Items {
		if o := &s.filesystems.Items[i]; o.Namespace == c.Namespace {
			r.addFilesystem(o)
		}
	}
	r.addProblems("cluster/"+c.Name, c.Status.Conditions, names.ConditionCSIPoolsMapped)
	r.Healthy = r.Err() == nil
	return r, nil
}

func (s storage) mappingRows(cluster string) (rows []drMapping) {
	for _, r := range s.replications.Items {
		var ids []string
		for _, m := range ptr.Deref(r.Spec.RBD, csiv1.RBDReplicationSpec{}).PoolMapping {
			ids = append(ids, m.Name+"="+m.RemoteID)
		}
		if s.clusterOf(r.Spec.LocalClientProfile) == cluster {
			rows = append(rows, drMapping{"replication/" + r.Name, r.Status.Phase, r.Spec.LocalClientProfile, r.Spec.RemoteClientProfile, ids})
		}
	}
	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			var ids []string
			for _, pair := range m.BlockPoolIdMapping {
				ids = append(ids, strings.Join(pair, "="))
			}
			if s.clusterOf(m.LocalClientProfile) == cluster {
				rows = append(rows, drMapping{"mapping/" + o.Name, o.Status.Phase, m.LocalClientProfile, m.RemoteClientProfile, ids})
			}
		}
	}
	return rows
}
