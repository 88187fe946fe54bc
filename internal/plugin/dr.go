package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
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
	"github.com/castellan-storage/castellan/internal/cluster/blocknames"
	"github.com/castellan-storage/castellan/internal/cluster/volumes"
	"github.com/castellan-storage/castellan/internal/csi/handle"
)

const conditionMirroring = "MirroringReady"

// storage holds the block storage and CSI objects of all namespaces.
type storage struct {
	pools        cephv1.CephBlockPoolList
	namespaces   cephv1.CephBlockPoolRadosNamespaceList
	filesystems  cephv1.CephFilesystemList
	profiles     csiv1.ClientProfileList
	mappings     csiv1.ClientProfileMappingList
	replications csiv1.ClientProfileReplicationList
}

func (p *Plugin) storage(ctx context.Context) (s storage, err error) {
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

// drReport collects the rows of DRHealth.
type drReport struct {
	now                             time.Time
	mirrored, directories, problems [][]string
}

func (r *drReport) addProblems(name string, conditions []cephv1.Condition, types ...cephv1.ConditionType) {
	for _, c := range conditions {
		if slices.Contains(types, c.Type) && c.Status != corev1.ConditionTrue {
			r.problems = append(r.problems, []string{name, string(c.Reason), c.Message})
		}
	}
}

func (r *drReport) add(name string, enabled bool, conditions []cephv1.Condition, info *cephv1.MirroringInfoSpec, status *cephv1.MirroringStatusSpec) {
	ready := cephv1.FindCondition(conditions, conditionMirroring)
	if ready == nil {
		if enabled {
			r.problems = append(r.problems, []string{name, "NoStatus", "the operator has not reported on its mirroring"})
		}
		return
	}
	r.addProblems(name, conditions, conditionMirroring, "MirroringHealthy")
	link, synced, lag, s := string(ready.Reason), "-", "-", ptr.Deref(status, cephv1.MirroringStatusSpec{})
	if ready.Status == corev1.ConditionTrue {
		link = "Ready"
	}
	if at, err := time.Parse(time.RFC3339, s.LastSyncedSnapshot); err == nil {
		synced, lag = age(r.now, at)+" ago", (time.Duration(s.LagSeconds) * time.Second).String()
	}
	var peers []string
	for _, peer := range ptr.Deref(info, cephv1.MirroringInfoSpec{}).Peers {
		peers = append(peers, peer.SiteName)
	}
	health := ptr.Deref(s.Summary, cephv1.PoolMirroringStatusSummary{}).Health
	r.mirrored = append(r.mirrored, []string{name, dash(strings.Join(peers, ",")), link, dash(health), synced, lag, strconv.Itoa(s.UnsyncedImages)})
}

func (r *drReport) addFilesystem(f *cephv1.CephFilesystem) {
	r.addProblems("filesystem/"+f.Name, f.Status.Conditions, conditionMirroring)
	for _, d := range ptr.Deref(f.Status.MirroringStatus, cephv1.FilesystemMirroringInfoSpec{}).Directories {
		lag := "-"
		if d.LagSeconds != nil {
			lag = (time.Duration(*d.LagSeconds) * time.Second).String()
		}
		r.directories = append(r.directories, []string{f.Name, d.Path, d.State, dash(d.LastSyncedSnapshot), lag})
	}
}

// DRHealth prints the mirroring of a cluster and its mappings. It returns an error if there are problems.
func (p *Plugin) DRHealth(ctx context.Context, w Target) error {
	c, err := p.Cluster(ctx, w)
	if err != nil {
		return err
	}
	s, err := p.storage(ctx)
	if err != nil {
		return err
	}
	r := drReport{now: p.Now()}
	for _, o := range s.pools.Items {
		if o.Namespace == c.Namespace {
			r.add("pool/"+o.Name, o.Spec.Mirroring.Enabled, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
		}
	}
	for _, o := range s.namespaces.Items {
		if o.Namespace == c.Namespace {
			r.add("namespace/"+o.Name, o.Spec.Mirroring != nil, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
		}
	}
	for i := range s.filesystems.Items {
		if o := &s.filesystems.Items[i]; o.Namespace == c.Namespace {
			r.addFilesystem(o)
		}
	}
	r.addProblems("cluster/"+c.Name, c.Status.Conditions, "CSIPoolMapping")
	_, err = fmt.Fprintf(p.Out, "CephCluster %s/%s\n", c.Namespace, c.Name)
	err = cmp.Or(err,
		section(p.Out, "Mirroring", []string{"NAME", "PEER", "LINK", "HEALTH", "LAST SYNCED", "LAG", "UNSYNCED"}, r.mirrored),
		section(p.Out, "Directories", []string{"FILESYSTEM", "PATH", "STATE", "LAST SYNCED", "LAG"}, r.directories),
		section(p.Out, "Mappings", []string{"OBJECT", "PHASE", "LOCAL", "REMOTE", "POOLS"}, s.mappingRows(c.Namespace)),
		section(p.Out, "Problems", []string{"NAME", "REASON", "MESSAGE"}, r.problems))
	switch {
	case len(r.problems) > 0:
		return errors.New("mirroring is not healthy")
	case len(r.mirrored)+len(r.directories) == 0:
		return errors.New("nothing is mirrored")
	}
	return err
}

func (s storage) mappingRows(cluster string) (rows [][]string) {
	for _, r := range s.replications.Items {
		var ids []string
		for _, m := range ptr.Deref(r.Spec.RBD, csiv1.RBDReplicationSpec{}).PoolMapping {
			ids = append(ids, m.Name+"="+m.RemoteID)
		}
		if s.clusterOf(r.Spec.LocalClientProfile) == cluster {
			rows = append(rows, []string{"replication/" + r.Name, dash(r.Status.Phase), r.Spec.LocalClientProfile, r.Spec.RemoteClientProfile, strings.Join(ids, " ")})
		}
	}
	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			var ids []string
			for _, pair := range m.BlockPoolIdMapping {
				ids = append(ids, strings.Join(pair, "="))
			}
			if s.clusterOf(m.LocalClientProfile) == cluster {
				rows = append(rows, []string{"mapping/" + o.Name, dash(o.Status.Phase), m.LocalClientProfile, m.RemoteClientProfile, strings.Join(ids, " ")})
			}
		}
	}
	return rows
}

// StaleHandles lists the PersistentVolumes that need a ClientProfileMapping, and the mappings that none
// needs. A volume that a mapping applies to counts unless its handle is proved to be right.
func (p *Plugin) StaleHandles(ctx context.Context) error {
	s, err := p.storage(ctx)
	if err != nil {
		return err
	}
	var rows, uses [][]string
	needed := map[string]int{}
	stale, err := volumes.Find(ctx, p.Client, func(pv *corev1.PersistentVolume) bool {
		mappings, local := s.staleHandle(pv)
		for _, name := range mappings {
			needed[name]++
		}
		if len(mappings) == 0 && local == "" {
			return false
		}
		claim := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
		rows = append(rows, []string{pv.Name, dash(path.Join(claim.Namespace, claim.Name)), cmp.Or(strings.Join(mappings, ","), "MISSING"), cmp.Or(local, "unknown")})
		return true
	})
	if err != nil {
		return err
	}
	for _, m := range s.mappings.Items {
		name := m.Namespace + "/" + m.Name
		advice := "not needed, unless you restore volumes from the peer or a backup"
		if needed[name] > 0 {
			advice = "keep"
		}
		uses = append(uses, []string{name, strconv.Itoa(needed[name]), advice})
	}
	_, err = fmt.Fprintf(p.Out, "PersistentVolumes that need a ClientProfileMapping: %d\n", len(stale))
	return cmp.Or(err, section(p.Out, "Volumes", []string{"NAME", "CLAIM", "MAPPING", "LOCAL HANDLE"}, rows),
		section(p.Out, "Mappings", []string{"NAME", "VOLUMES", "ADVICE"}, uses))
}

// staleHandle returns the mappings that a volume may need, and its handle in the cluster that it is
// attached from, if that is known and differs.
func (s storage) staleHandle(pv *corev1.PersistentVolume) (mappings []string, local string) {
	v, ok := volumes.Of(pv)
	if !ok || v.Attributes["staticVolume"] == "true" {
		return nil, ""
	}
	h, err := handle.Parse(pv.Spec.CSI.VolumeHandle)
	if err != nil {
		return nil, ""
	}
	block := v.Driver == volumes.RBD || v.Driver == volumes.NVMeoF
	candidates := []string{v.ClusterID, h.ClusterID}
	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			pair := []string{m.LocalClientProfile, m.RemoteClientProfile}
			hasPool := slices.ContainsFunc(m.BlockPoolIdMapping, func(ids csiv1.BlockPoolIDPair) bool { return slices.Contains(ids, strconv.FormatInt(h.Pool, 10)) })
			if slices.Contains(pair, h.ClusterID) && (block && hasPool || !block && s.clusterOf(h.ClusterID) == "") {
				mappings, candidates = append(mappings, o.Namespace+"/"+o.Name), append(candidates, pair...)
			}
		}
	}
	// The key decides which cluster a volume is attached from.
	keyFrom := ptr.Deref(pv.Spec.CSI.NodeStageSecretRef, corev1.SecretReference{}).Namespace
	for _, profile := range candidates {
		cluster := s.clusterOf(profile)
		i := slices.IndexFunc(s.pools.Items, func(p cephv1.CephBlockPool) bool {
			return p.Namespace == cluster && blocknames.Pool(&p) == v.Attributes["pool"] && p.Status.PoolID != 0
		})
		if !block || i < 0 || s.clusterOf(keyFrom) == keyFrom && keyFrom != "" && keyFrom != cluster {
			continue
		}
		right := handle.Handle{Version: h.Version, ClusterID: profile, Pool: int64(s.pools.Items[i].Status.PoolID), UUID: h.UUID}
		if right == h {
			return nil, ""
		}
		local, _ = right.Compose() // unknown if it is too long
		break
	}
	return slices.Compact(mappings), local
}
