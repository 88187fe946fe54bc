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
		"rebooted":           {boot{"1", "m"}, boot{"2", "m"}, true},
		"the same boot":      {boot{"1", "m"}, boot{"1", "m"}, false},
		"another machine":    {boot{"1", "m"}, boot{"2", "n"}, false},
		"no boot ID now":     {boot{"1", "m"}, boot{"", "m"}, false},
		"no boot ID earlier": {boot{"", "m"}, boot{"2", "m"}, false},
	} {
		node := &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: c.now.BootID, SystemUUID: c.now.SystemUUID}}}
		if got := c.fenced.ended(node); got != c.want {
			t.Errorf("%s: ended = %t, want %t", name, got, c.want)
		}
	}
}

func TestMountSession(t *testing.T) {
	for name, c := range map[string]struct {
		entity, host       string
		mayMount, isKernel bool
	}{
		"the kernel with the driver's user":     {"client.csi-rbd-node.2", "", true, true},
		"the kernel with a user of its own":     {"client.static-volumes", "", true, true},
		"rbd-nbd or the driver":                 {"client.csi-rbd-node", "a", true, false},
		"ceph-fuse":                             {"client.csi-cephfs-node", "a", true, false},
		"a gateway":                             {"client.rgw.a", "rgw-a", false, false},
		"the connection that asks for sessions": {"client.admin", "", false, false},
		"a daemon":                              {"mon.", "", false, false},
	} {
		got, mayMount := mountSession(cephmon.Session{Entity: c.entity, Host: c.host, Addr: ceph.Addr{Addr: "10.1.0.1:0", Nonce: 7}})
		if mayMount != c.mayMount || mayMount && got.Kernel != c.isKernel {
			t.Errorf("%s: may mount = %t and kernel = %t, want %t and %t", name, mayMount, got.Kernel, c.mayMount, c.isKernel)
		}
	}
}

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
			play(t, prepare, open, pass(detachTime), cutOff("a"), fenceRequest("a"), expect(fenced, want, ""))
		})
	}
}

func TestGuardsOfABegunFence(t *testing.T) {
	begun := together(blocklistByHand("10.1.0.1"), step("save a fence", func(ctx context.Context, w *world) error {
		f := fence{Node: "a", Boot: boot{"boot-0", "a"}, Cause: causeTimeout, Since: w.apps.Now(), Addresses: []netip.Addr{netip.MustParseAddr("10.1.0.1")}}
		return w.Client.Create(ctx, f.configMap(w.cluster(ctx)))
	}))
	slowDetach := func(slow bool) kittest.Act {
		return change("set the pace of detaches", func(w *world) { w.apps.SlowDetach = slow })
	}
	for name, c := range map[string]struct {
		prepare func(*world)
		acts    []kittest.Act
	}{
		"another driver's volume has come": {acts: []kittest.Act{
			attachOther("ebs.csi.aws.com", "", corev1.ReadWriteOnce), cutOff("a"), begun, expect("a Lost OtherVolumesAttached", addressesOfA, ""), untainted("a")}},
		"a client is unknown": {
			prepare: func(w *world) { w.blind = true },
			acts:    []kittest.Act{cutOff("a"), begun, untainted("a")}},
		"it stays until the old attachments are gone": {acts: []kittest.Act{
			slowDetach(true), cutOff("a"), fenceRequest("a"), reboot("a"), expect("a Fenced Detaching", addressesOfA, ""),
			slowDetach(false), expect("", "", "a")}},
		"but not for good": {acts: []kittest.Act{
			slowDetach(true), cutOff("a"), fenceRequest("a"), reboot("a"), pass(detachTime), expect("", "", "a"), untainted("a")}},
		"an entry that another fence needs stays": {acts: []kittest.Act{
			cutOff("a"), fenceRequest("a"), restoreFence("gone", "10.2.0.1"), unfenceRequest("gone"), expect(fenced, addressesOfA, "b")}},
		"a returned node that is given a volume stays fenced": {acts: []kittest.Act{
			cutOff("a"), fenceRequest("a"), fault(apptest.None, "a"), attachOther("x.rbd.csi.ceph.com", "rook-ceph", corev1.ReadWriteOnce), expect(fenced, addressesOfA, "b")}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, c.prepare, c.acts...)
		})
	}
}

func TestFindings(t *testing.T) {
	stranger := []netip.Addr{netip.MustParseAddr("10.9.0.1")}
	mounted := lookup{mount: mount{answered: true, done: true}, unassigned: stranger}
	readOnly := lookup{mount: mount{answered: true, done: true, readOnlyImage: true}, unassigned: stranger}
	unmounted := lookup{mount: mount{answered: true}, unassigned: stranger, delay: 2 * absenceDelay}
	for name, c := range map[string]struct {
		lookups []lookup
		want    findings
	}{
		"every volume has shown its client":             {[]lookup{mounted, readOnly}, findings{Complete: true}},
		"a volume has shown none for minutes":           {[]lookup{mounted, unmounted}, findings{Complete: true}},
		"but may come to share a read-only one":         {[]lookup{readOnly, unmounted}, findings{Complete: true, MayShare: true}},
		"a volume has shown none for a moment":          {[]lookup{{mount: unmounted.mount, unassigned: stranger, delay: firstRetry}}, findings{}},
		"a lookup has failed":                           {[]lookup{mounted, {unassigned: stranger, delay: lastRetry}}, findings{}},
		"a volume was looked up before the client came": {[]lookup{{mount: mounted.mount}}, findings{}},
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
