package budget

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmgr "github.com/castellan-storage/castellan/internal/ceph/mgr"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// Each row of the tables in testdata sets the fields of facts, and gives the outcome that facts.decide must describe.
func TestDecisions(t *testing.T) {
	for _, file := range []string{"testdata/osds.txt", "testdata/others.txt"} {
		decisiontest.Run(t, file, decisiontest.Table[facts]{
			Names: map[string]any{
				// Values of the PDB's turn annotation: node n0 had its turn so long before decisiontest.Now.
				"n0Before5s": "2026-11-30T11:59:55Z n0",
				"n0Before1m": "2026-11-30T11:59:00Z n0",
				"n0Before5m": "2026-11-30T11:55:00Z n0",
			},
			Decide: func(f *facts) string {
				outcome := f.decide(t.Context())
				return outcome + "; sent: " + strings.Join(f.sent, ", ")
			},
		})
	}
}

// facts is what Kubernetes and Ceph have of the daemons of one Type. Unlike a world, it can hold any
// combination of replies.
type facts struct {
	Request
	decisiontest.Fault
	Type names.DaemonType
	// Ask names the method of Budget to call, such as "Evictions". With "", the Request is decided.
	Ask     string
	Cluster cephv1.CephCluster
	// Daemon is keyed by ID. The OSDs 0 and 1 are on node n0, 2 and 3 on n1, and so on.
	Daemon   map[string]*daemonFacts
	PDB      *policyv1.PodDisruptionBudget
	Key      *corev1.Secret
	Cordoned []string
	// Ledger, if set, is the raw content of the Ledger, in place of the daemons' grants.
	Ledger string
	// Named is the argument deployments of AskGateways.
	Named []string

	Map      cephosd.Map
	OkToStop cephosd.StopAnswer
	// PGs is the state of the PGs in the first reply to pg stat. LaterPGs, if set, is their state in later replies.
	PGs, LaterPGs string
	// Mapped lists the OSDs to which the mgr still maps PGs.
	Mapped []int
	// MgrBehind makes pg ls-by-osd fail with EAGAIN, as when the mgr still has the OSD down.
	MgrBehind bool
	// PG is the reply to pg dump.
	PG    []pg.PG
	Rules []crush.Rule
	// Latency makes every command fail whose timeout is shorter.
	Latency time.Duration
	// sent collects the commands that Ceph has received.
	sent []string
}

// daemonFacts describes one daemon. Of the embedded OSD, Up applies to every type of daemon. Purged leaves the daemon out of
// Ceph's maps. Deleting and Switching are states of an NVMe-oF gateway.
type daemonFacts struct {
	cephosd.OSD
	Class                       string
	Purged, Deleting, Switching bool
	Deployment                  *appsv1.Deployment
	Pod                         *corev1.Pod
	Grant                       *grant
}

// nodeOf returns the node of an OSD: n0 for the IDs 0 and 1, n1 for 2 and 3, and so on.
func nodeOf(id string) string { return "n" + strconv.Itoa(int(id[0]-'0')/2) }

// kubernetes returns a reader with the objects of the facts, after giving them their names and labels.
func (f *facts) kubernetes() client.Reader {
	objects := []client.Object{f.PDB, f.Key}
	grants := map[string]grant{}
	for _, id := range slices.Sorted(maps.Keys(f.Daemon)) {
		d := f.Daemon[id]
		name := string(f.Type) + "." + id
		labels := map[string]string{"app": f.Type.App(), names.OSDIDLabel: id}
		if d.Pod != nil {
			d.Pod.Labels = labels
		}
		if d.Deployment != nil {
			maps.Copy(labels, d.Deployment.Labels)
			d.Deployment.Name = deploymentOf(name)
			d.Deployment.Labels = labels
			d.Deployment.Spec.Template.Labels = labels
			if selector := d.Deployment.Spec.Template.Spec.NodeSelector; selector != nil {
				selector[corev1.LabelHostname] = nodeOf(id)
			}
		}
		if d.Grant != nil {
			d.Grant.Instance = cmp.Or(d.Grant.Instance, instanceOf(d.Deployment))
			grants[name] = *d.Grant
		}
		objects = append(objects, d.Deployment, d.Pod)
	}

	if data, _ := json.Marshal(grants); len(grants) > 0 || f.Ledger != "" {
		objects = append(objects, &corev1.ConfigMap{
			Name: Ledger,
			Data: map[string]string{ledgerKey: cmp.Or(f.Ledger, string(data))},
		})
	}
	for _, name := range f.Cordoned {
		objects = append(objects, &corev1.Node{
			Name: name, Labels: map[string]string{corev1.LabelHostname: name},
			Spec: corev1.NodeSpec{Unschedulable: true},
		})
	}
	return f.Reader(objects...)
}

// ceph returns a Ceph that replies from the facts. Every daemon is put into the maps of all types, because the code under test
// reads only the maps of f.Type.
func (f *facts) ceph() ceph.Commander {
	var tree cephosd.Tree
	var quorum cephmon.Quorum
	var mgrMap cephmgr.Map
	var group nvmegw.Map
	hosts := map[string][]int{}
	for _, id := range slices.Sorted(maps.Keys(f.Daemon)) {
		d := f.Daemon[id]
		if d.Purged {
			continue
		}
		d.ID, _ = strconv.Atoi(id)

		gateway := nvmegw.Gateway{Name: deploymentOf("nvmeof." + id), State: nvmegw.Unavailable}
		if d.Deleting {
			gateway.State = nvmegw.Deleting
		}
		if d.Up {
			quorum.Names = append(quorum.Names, id)
			mgrMap.Standbys = append(mgrMap.Standbys, cephmgr.Standby{Name: id})
			gateway.State = nvmegw.Available
		}
		if d.Switching {
			gateway.Paths = "WAIT_FAILBACK_PREPARED"
		}

		f.Map.OSDs = append(f.Map.OSDs, d.OSD)
		quorum.Monmap.Mons = append(quorum.Monmap.Mons, cephmon.Mon{Name: id})
		group.Gateways = append(group.Gateways, gateway)
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: d.ID, Name: ceph.OSDName(d.ID), Type: "osd", DeviceClass: d.Class})
		hosts[nodeOf(id)] = append(hosts[nodeOf(id)], d.ID)
	}
	for i, name := range slices.Sorted(maps.Keys(hosts)) {
		tree.Nodes = append(tree.Nodes, cephosd.Node{ID: -1 - i, Name: name, Type: "host", TypeID: 1, Children: hosts[name]})
	}

	var onOSD any = map[string]any{"pg_stats": []pg.PG{{ID: "1.0", ReportedEpoch: 5}}}
	if f.MgrBehind {
		onOSD = &ceph.Error{Errno: syscall.EAGAIN}
	}
	stub := f.Ceph(map[string]any{
		"quorum_status":       quorum,
		"mgr dump":            mgrMap,
		"nvme-gw show":        group,
		"osd dump":            f.Map,
		"osd tree":            tree,
		"osd crush rule dump": append([]crush.Rule{}, f.Rules...),
		"osd ok-to-stop":      f.OkToStop,
		"osd safe-to-destroy": cephosd.SafeAnswer{Active: f.Mapped},
		"pg ls-by-osd":        onOSD,
		"pg dump":             map[string]any{"pg_ready": true, "pg_stats": f.PG},
		"pg stat": func() any {
			state := f.PGs
			f.PGs = cmp.Or(f.LaterPGs, f.PGs)
			return decisiontest.PGStat(state)
		},
	})

	return ceph.Func(func(ctx context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if f.Latency > cmp.Or(cmd.Timeout, ceph.DefaultTimeout) {
			return ceph.Reply{}, &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
		}
		f.sent = append(f.sent, cmd.Prefix)
		if cmd.Args["ids"] != nil {
			f.sent[len(f.sent)-1] += fmt.Sprint(" ", cmd.Args["ids"])
		}
		return stub.Mon(ctx, cmd)
	})
}

// planned describes the plan for a PDB as "summary | detail", the form of an outcome in the tables.
func planned(p kit.Plan) string {
	if len(p.Apply) == 0 {
		summary, _, _ := strings.Cut(decisiontest.Plan(p), " | ")
		return summary + " | "
	}
	var summary []string
	var detail string
	for _, obj := range p.Apply {
		pdb := obj.(*policyv1.PodDisruptionBudget)
		summary = append(summary, "allow "+describePDB(pdb))
		detail = fmt.Sprintf("%s; annotations %v", metav1.FormatLabelSelector(pdb.Spec.Selector), pdb.Annotations)
	}
	return strings.Join(summary, ", ") + " | " + detail
}

// decide calls the method that the facts ask for, and describes its result.
func (f *facts) decide(ctx context.Context) string {
	api := f.kubernetes()
	managed := ptr.Deref(f.Cluster.Spec.DisruptionManagement.ManagePodBudgets, false)
	b := Budget{Cluster: &f.Cluster, Cache: api, Live: api, Ceph: f.ceph(), Now: decisiontest.Now, Unguarded: !managed}
	switch f.Ask {
	case "Evictions":
		e := b.Evictions(ctx)
		return fmt.Sprintf("%s; closed: %v; down %v, draining %v, waiting %v; blocked: %v", planned(e.Plan), e.Closed, e.Down, e.Draining, e.Waiting, e.Blocked)
	case "StaysOpen":
		_, open := b.StaysOpen(ctx)
		return fmt.Sprint(open, " | ")
	case "MonEvictions":
		inQuorum := map[string]bool{}
		for id, d := range f.Daemon {
			inQuorum[id] = bool(d.Up)
		}
		p, err := b.MonEvictions(ctx, inQuorum, false)
		p.Err = err
		return planned(p)
	case "NoEvictions":
		p, err := b.NoEvictions(ctx)
		var allowed []string
		for _, pdb := range p.Apply {
			allowed = append(allowed, pdb.GetName()+"="+pdb.(*policyv1.PodDisruptionBudget).Spec.MaxUnavailable.String())
		}
		return fmt.Sprintf("%v, failed: %t | ", allowed, err != nil)
	case "Grants":
		g, err := b.Grants(ctx)
		return fmt.Sprintf("%v, %d to save, failed: %t | ", g.Holders(), len(b.DesiredLedger(g)), err != nil)
	}

	answer, err := map[names.DaemonType]func() (Answer, error){
		names.OSD:    func() (Answer, error) { return b.AskOSDs(ctx, f.Request) },
		names.Mon:    func() (Answer, error) { return b.AskMons(ctx, f.Request) },
		names.Mgr:    func() (Answer, error) { return b.AskMgrs(ctx, slices.Sorted(maps.Keys(f.Daemon)), f.Request) },
		names.NVMeOF: func() (Answer, error) { return b.AskGateways(ctx, nvmegw.Group{}, f.Named, f.Request) },
	}[f.Type]()
	for _, obj := range answer.Claim {
		if pdb, ok := obj.(*policyv1.PodDisruptionBudget); ok {
			return fmt.Sprintf("granted | %d writes, allow %s", len(answer.Claim), describePDB(pdb))
		}
	}
	if len(answer.Claim) > 0 {
		return fmt.Sprintf("granted | %d writes", len(answer.Claim))
	}
	return decisiontest.Wait(answer.Refusal, err)
}
