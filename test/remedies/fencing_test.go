package remedies

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

var fencingSituations = map[string]situation{
	"the timeout of a lost node has not ended": {
		reasons: []string{"WaitingForTimeout", "NodeLost"}, nodes: 3, spec: fenceAfter(time.Hour),
		cause: func(w *world) hands {
			w.mountOnApp1()
			w.apps.SetFault("app1", apptest.CutOff)
			w.pass(2 * time.Minute)
			return hands{"AwaitingReboot": w.rebooting("app1")}
		},
	},
	"a fenced machine is gone for good": {reasons: []string{"AwaitingReboot"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(5 * time.Minute)
		return hands{"AwaitingReboot": follow.FirstCommand}
	}},
	"only the kubelet has failed": {reasons: []string{"StillConnected"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.SetFault("app1", apptest.KubeletDead)
		w.pass(5 * time.Minute)
		return hands{"AwaitingReboot": w.rebooting("app1")}
	}},
	"a lost node shares its address": {reasons: []string{"AddressShared"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.addMachines(2)
		w.apps.Machine("app2").NodeIP = w.apps.Machine("app1").NodeIP // as behind NAT
		w.mount("db", "app1")
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(5 * time.Minute)
		return hands{"AddressShared": w.switchingOff("app1")}
	}},
	"the mounts of a lost node are not known": {reasons: []string{"AddressUnknown"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.Machine("app1").HasMon = true
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(time.Minute)
		w.kubectl("delete configmap -l %s", names.NodeRecordLabel)
		w.pass(5 * time.Minute)
		return hands{"AddressUnknown": w.switchingOff("app1")}
	}},
	"a lost node has a volume of another driver": {
		reasons: []string{"OtherVolumesAttached"}, nodes: 3, spec: fenceAfter(time.Minute),
		cause: func(w *world) hands {
			w.mountOnApp1()
			foreign := &storagev1.VolumeAttachment{Name: "foreign"}
			foreign.Spec = storagev1.VolumeAttachmentSpec{Attacher: "disk.example.com", NodeName: "app1"}
			foreign.Spec.Source.PersistentVolumeName = new("foreign")
			w.must(w.Client.Create(w.T.Context(), foreign))
			w.apps.SetFault("app1", apptest.CutOff)
			w.pass(5 * time.Minute)

			detach := func(a follow.Advice) error {
				return errors.Join(follow.FirstCommand(a), w.Client.Delete(w.T.Context(), foreign))
			}
			return hands{"OtherVolumesAttached": detach, "AwaitingReboot": w.rebooting("app1")}
		},
	},
	"a third node is lost while two are fenced": {reasons: []string{"ManyNodesFenced"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.addMachines(4)
		lost := []string{"app1", "app2", "app3"}
		for _, name := range lost {
			w.mount("db-"+name, name)
		}
		for _, name := range lost {
			w.apps.SetFault(name, apptest.CutOff)
			w.pass(5 * time.Minute)
		}
		return w.beginWith("ManyNodesFenced", follow.FirstCommand, hands{"AwaitingReboot": w.rebooting(lost...)})
	}},
	"the operator may not taint nodes": {
		reasons: []string{"PermissionMissing"}, nodes: 3, spec: fenceAfter(time.Minute), operator: mayNotTaint,
		cause: func(w *world) hands {
			w.mountOnApp1()
			w.apps.SetFault("app1", apptest.CutOff)
			w.pass(5 * time.Minute)

			// node fence waits for the taint, and prints its command meanwhile.
			w.afterRound = func() error {
				if lost := w.Get().Status.LostNodes; len(lost) > 0 && lost[0].Reason == "TaintMissing" {
					return w.user.Run(w.T.Context(), lost[0].Remedy[0].Command)
				}
				return nil
			}
			return hands{"PermissionMissing": follow.FirstCommand, "AwaitingReboot": w.rebooting("app1")}
		},
	},
	"a fence is requested of an operator that may not taint": {reasons: []string{"TaintMissing"}, nodes: 3, operator: mayNotTaint, cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(2 * time.Minute)
		w.kubectl("annotate cephcluster rook-ceph %s=app1", names.FenceNodesAnnotation)
		return hands{"AwaitingReboot": w.rebooting("app1")}
	}},
	"a node that the user has tainted reboots": {reasons: []string{"TaintRemains"}, nodes: 3, cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(2 * time.Minute)
		w.run("kubectl taint node app1 %s=nodeshutdown:NoExecute", corev1.TaintNodeOutOfService)
		w.pass(2 * time.Minute)
		w.apps.Reboot("app1")
		return nil
	}},
	"the address of a healthy node is blocklisted": {reasons: []string{"Blocklisted"}, nodes: 3, cause: func(w *world) hands {
		w.must(cephosd.Blocklist(netip.MustParseAddr("192.0.2.1"), 24*time.Hour).Do(w.T.Context(), w.Ceph))
		return nil
	}},
	"the successor of a fenced machine is lost too": {reasons: []string{"NameReused"}, nodes: 3, spec: fenceAfter(time.Minute), cause: func(w *world) hands {
		w.mountOnApp1()
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(5 * time.Minute)

		// Another machine registers under the name, with another address.
		w.must(w.apps.DeleteNode(w.T.Context(), "app1"))
		w.apps.Reinstall("app1")
		w.apps.Machine("app1").SystemUUID = "successor"
		w.apps.Machine("app1").NodeIP = "198.51.100.99"
		w.apps.Machine("app1").ClientIPs = []string{"198.51.100.99"}
		w.mount("logs", "app1")
		w.apps.SetFault("app1", apptest.CutOff)
		w.pass(5 * time.Minute)
		return hands{"AwaitingReboot": w.rebooting("app1")}
	}},
}

// fenceAfter returns the edit that turns on automatic fencing.
func fenceAfter(timeout time.Duration) func(*cephv1.CephCluster) {
	return func(cl *cephv1.CephCluster) { cl.Spec.NodeFencing.Timeout = &metav1.Duration{Duration: timeout} }
}

func mayNotTaint(_ *world, p *operator.Parts) { p.MayNotTaint = true }

// addMachines adds the nodes app1, app2 and so on, which run no daemon of Ceph.
func (w *world) addMachines(count int) {
	w.apps = &apptest.World{Client: w.Client, Ceph: w.Ceph, ClusterID: w.Namespace, Now: w.Operator.Now}
	for i := range count {
		ip := fmt.Sprint("198.51.100.", i+1)
		w.apps.Machines = append(w.apps.Machines, apptest.Machine{Name: fmt.Sprint("app", i+1), NodeIP: ip, ClientIPs: []string{ip}, Reserved: true})
	}
}

// mount adds a volume of the pool p to a machine.
func (w *world) mount(volume, machine string) {
	w.apps.Volumes = append(w.apps.Volumes, apptest.Volume{Name: volume, Pool: "p", First: machine})
	w.pass(time.Minute)
}

// mountOnApp1 adds two machines, of which the first has a volume.
func (w *world) mountOnApp1() {
	w.addMachines(2)
	w.mount("db", "app1")
}

// rebooting is the Hand that reboots machines.
func (w *world) rebooting(machines ...string) follow.Hand {
	return by(func() {
		for _, name := range machines {
			w.apps.Reboot(name)
		}
	})
}

// switchingOff is the Hand that switches a machine off, runs the remedy's command, and starts the machine once its volumes have moved.
func (w *world) switchingOff(machine string) follow.Hand {
	return func(a follow.Advice) error {
		w.apps.Scrap(machine)
		err := errors.Join(follow.FirstCommand(a), w.wait(2*time.Minute))
		w.apps.Reboot(machine)
		return err
	}
}
