package remedies

import (
	"slices"
	"syscall"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/test/lib/follow"
)

var settingSituations = map[string]situation{
	"the OSDs remove an option": {reasons: []string{"CephUndoesSetting"}, nodes: 3, cause: func(w *world) hands {
		w.afterRound = w.undoLikeMClock
		w.kubectl(`patch cephcluster rook-ceph -p '{"spec":{"cephConfig":{"osd":{"osd_max_backfills":"8"}}}}'`)
		return nil
	}},
	"a client of msgr1 holds up encryption": {reasons: []string{"ClientsUseMsgr1"}, cause: func(w *world) hands {
		const session = `[{"entity_name":"client.old","con_type":"client","socket_addr":{"type":"v1","addr":"198.51.100.1:0"}}]`
		w.Ceph.Inject(cephtest.Fault{Prefix: "sessions", Answer: []byte(session)})
		w.Edit(encrypted)
		w.user.Faults = 2 // the mons are older than the setting
		return hands{"ClientsUseMsgr1": follow.FirstCommand}
	}},
	"the mons cannot list their clients": {reasons: []string{"NetworkCheckFailed"}, cause: func(w *world) hands {
		w.Ceph.Inject(cephtest.Fault{Prefix: "sessions", Errno: syscall.EIO})
		w.Edit(encrypted)
		w.user.Faults = 2
		return hands{"NetworkCheckFailed": follow.FirstCommand}
	}},
	"a mount of the kernel holds up dual stack": {reasons: []string{"KernelMounts"}, nodes: 3, cause: func(w *world) hands {
		w.addVolume()
		w.run(`kubectl patch pv database -p '{"spec":{"csi":{"nodeStageSecretRef":{"namespace":"%s","name":"node"}}}}'`, w.Namespace)
		w.Edit(func(cl *cephv1.CephCluster) { cl.Spec.Network.DualStack = true })
		return hands{"KernelMounts": follow.FirstCommand}
	}},
	"a node fails the check of a new network": {reasons: []string{"NetworkCheckFailed"}, nodes: 3, spec: onHostNetwork, cause: func(w *world) hands {
		routes := "host routes " + w.Node(1)
		w.Sim.Break(routes, true)
		w.kubectl(`patch cephcluster rook-ceph -p '{"spec":{"network":{"addressRanges":{"public":["192.0.2.0/24"]}}}}'`)
		return hands{"NetworkCheckFailed": byAnd(func() { w.Sim.Break(routes, false) }, follow.FirstCommand)}
	}},
}

func encrypted(cl *cephv1.CephCluster) {
	cl.Spec.Network.Connections = &cephv1.ConnectionsSpec{Encryption: &cephv1.EncryptionSpec{Enabled: true}}
}

// undoLikeMClock removes osd_max_backfills unless it may override the scheduler's limit, as the OSDs do.
func (w *world) undoLikeMClock() error {
	options, err := config.New(w.Ceph).Dump(w.T.Context())
	isSet := func(name string) bool {
		return slices.ContainsFunc(options, func(o config.Option) bool { return o.Name == name })
	}
	if isSet("osd_max_backfills") && !isSet("osd_mclock_override_recovery_settings") {
		_, err = w.Ceph.RunLine(w.T.Context(), "config", "rm", "osd", "osd_max_backfills")
	}
	return err
}
