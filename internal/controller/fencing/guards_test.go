package fencing

import (
	"context"
	"net/netip"
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/apptest"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestBootEnded(t *testing.T) {
	for name, c := range map[string]struct {
		fenced, now boot
		want        bool
	}{
		"rebooted":           {fenced: boot{BootID: "1", SystemUUID: "m"}, now: boot{BootID: "2", SystemUUID: "m"}, want: true},
		"the same boot":      {fenced: boot{BootID: "1", SystemUUID: "m"}, now: boot{BootID: "1", SystemUUID: "m"}, want: false},
		"another machine":    {fenced: boot{BootID: "1", SystemUUID: "m"}, now: boot{BootID: "2", SystemUUID: "n"}, want: false},
		"no boot ID now":     {fenced: boot{BootID: "1", SystemUUID: "m"}, now: boot{BootID: "", SystemUUID: "m"}, want: false},
		"no boot ID earlier": {fenced: boot{BootID: "", SystemUUID: "m"}, now: boot{BootID: "2", SystemUUID: "m"}, want: false},
	} {
		node := &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: c.now.BootID, SystemUUID: c.now.SystemUUID}}}
		if got := c.fenced.ended(node); got != c.want {
			t.Errorf("%s: ended = %t, want %t", name, got, c.want)
		}
	}
}

func TestMountSession(t *testing.T) {
	for name, c := range map[string]struct {
		entity, host             string
		wantMayMount, wantKernel bool
	}{
		"the kernel with the driver's user":     {entity: "client.csi-rbd-node.2", wantMayMount: true, wantKernel: true},
		"the kernel with a user of its own":     {entity: "client.static-volumes", wantMayMount: true, wantKernel: true},
		"rbd-nbd or the driver":                 {entity: "client.csi-rbd-node", host: "a", wantMayMount: true, wantKernel: false},
		"ceph-fuse":                             {entity: "client.csi-cephfs-node", host: "a", wantMayMount: true, wantKernel: false},
		"a gateway":                             {entity: "client.rgw.a", host: "rgw-a", wantMayMount: false, wantKernel: false},
		"the connection that asks for sessions": {entity: "client.admin", wantMayMount: false, wantKernel: false},
		"a daemon":                              {entity: "mon.", wantMayMount: false, wantKernel: false},
	} {
		got, mayMount := mountSession(cephmon.Session{Entity: c.entity, Host: c.host, Addr: ceph.Addr{Addr: "10.1.0.1:0", Nonce: 7}})
		if mayMount != c.wantMayMount || mayMount && got.Kernel != c.wantKernel {
			t.Errorf("%s: may mount = %t and kernel = %t, want %t and %t", name, mayMount, got.Kernel, c.wantMayMount, c.wantKernel)
		}
	}
}

// A librbd client at 10.2.0.1 has the image open. Its address is fenced only if the volume's mounter is rbd-nbd.
func TestLibrbdClientIsAMountOnlyWithNBD(t *testing.T) {
	for mounter, want := range map[string]string{"": "10.1.0.1", "rbd-nbd": addressesOfDB} {
		t.Run(mounter, func(t *testing.T) {
			prepare := func(w *world) {
				onlyDB(w)
				w.apps.Staging = true
			}
			open := step("open the image", func(ctx context.Context, w *world) error {
				w.apps.Bystanders = []cephtest.Mount{{Client: 77, User: "csi-rbd-node", IP: "10.2.0.1", Image: cephtest.Image{Pool: "rbd", Name: "db"}}}
				var pv corev1.PersistentVolume
				if err := w.Client.Get(ctx, kit.Key{Name: "db"}, &pv); err != nil {
					return err
				}
				pv.Spec.CSI.VolumeAttributes["mounter"] = mounter
				return w.Client.Update(ctx, &pv)
			})
			play(t, prepare, open, letPass(detachTime), cutOff("a"), fenceRequest("a"), expect(fenced, want, ""))
		})
	}
}

// Each case checks what keeps a fence that has begun from releasing the volumes, or from being lifted too early.
func TestGuardsOfABegunFence(t *testing.T) {
	begun := together(blocklistByHand("10.1.0.1"), step("save a fence", func(ctx context.Context, w *world) error {
		f := fence{Node: "a", Boot: boot{BootID: "boot-0", SystemUUID: "a"}, Cause: causeTimeout, Since: w.apps.Now(), Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")}}
		return w.Client.Create(ctx, f.configMap(w.cluster(ctx), nil))
	}))
	slowDetach := func(slow bool) kittest.Act {
		return change("set the pace of detaches", func(w *world) { w.apps.SlowDetach = slow })
	}
	for name, c := range map[string]struct {
		prepare func(*world)
		acts    []kittest.Act
	}{
		"another driver's volume has come": {acts: []kittest.Act{
			attachOther("ebs.csi.aws.com", "", corev1.ReadWriteOnce), cutOff("a"), begun, expect("a Lost OtherVolumesAttached", addressesOfA, ""), expectUntainted("a")}},
		"a client is unknown": {
			prepare: func(w *world) { w.recorderOff = true },
			acts:    []kittest.Act{cutOff("a"), begun, expectUntainted("a")}},
		"it stays until the old attachments are gone": {acts: []kittest.Act{
			slowDetach(true), cutOff("a"), fenceRequest("a"), reboot("a"), expect("a Fenced Detaching", addressesOfA, ""),
			slowDetach(false), expectNoFence("a")}},
		"it does not wait for the old attachments for good": {acts: []kittest.Act{
			slowDetach(true), cutOff("a"), fenceRequest("a"), reboot("a"), letPass(detachTime), expectNoFence("a"), expectUntainted("a")}},
		"an entry that another fence needs stays": {acts: []kittest.Act{
			cutOff("a"), fenceRequest("a"), restoreFence("gone", "10.2.0.1"), unfenceRequest("gone"), expectMoved()}},
		"a returned node that is given a volume stays fenced": {acts: []kittest.Act{
			cutOff("a"), fenceRequest("a"), fault(apptest.None, "a"), attachOther("x.rbd.csi.ceph.com", "rook-ceph", corev1.ReadWriteOnce), expectMoved()}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, c.prepare, c.acts...)
		})
	}
}

// A client at 10.9.0.1 has no known node. Each case gives node a one volume for each lookup.
func TestFindings(t *testing.T) {
	stranger := []netip.Addr{netip.MustParseAddr("10.9.0.1")}
	mounted := lookup{answered: true, done: true, unassigned: stranger}
	readOnly := lookup{answered: true, done: true, readOnlyImage: true, unassigned: stranger}
	unmounted := lookup{answered: true, unassigned: stranger, delay: 2 * absenceDelay}
	for name, c := range map[string]struct {
		lookups []lookup
		want    findings
	}{
		"every volume has shown its client":                                   {lookups: []lookup{mounted, readOnly}, want: findings{Complete: true}},
		"a volume has shown none for minutes":                                 {lookups: []lookup{mounted, unmounted}, want: findings{Complete: true}},
		"an unmounted volume may come to share the client of a read-only one": {lookups: []lookup{readOnly, unmounted}, want: findings{Complete: true, MayShare: true}},
		"a volume has shown none for a moment": {
			lookups: []lookup{{mount: unmounted.mount, unassigned: stranger, delay: firstRetry}},
			want:    findings{},
		},
		"a lookup has failed":                           {lookups: []lookup{mounted, {unassigned: stranger, delay: lastRetry}}, want: findings{}},
		"a volume was looked up before the client came": {lookups: []lookup{{mount: mounted.mount}}, want: findings{}},
	} {
		s := search{lookups: map[types.UID]lookup{}}
		var attachments []*storagev1.VolumeAttachment
		for i, l := range c.lookups {
			a := &storagev1.VolumeAttachment{Spec: storagev1.VolumeAttachmentSpec{NodeName: "a"}}
			a.UID = types.UID(strconv.Itoa(i))
			attachments = append(attachments, a)
			s.lookups[a.UID] = l
		}
		if got := s.findings(attachments, stranger)["a"]; got != c.want {
			t.Errorf("%s: findings = %+v, want %+v", name, got, c.want)
		}
	}
}
