package fencing

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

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

// The volume is attached to the nodes a and b, as a shared one is.
func TestAttribute(t *testing.T) {
	at := func(id uint64, ip string) candidate {
		return candidate{cephClient: cephClient{id, netip.MustParseAddr(ip)}, Mounts: true}
	}
	on := func(c candidate, hostname string) candidate {
		c.Hostname = hostname
		return c
	}
	ofB, unknown := at(2, "10.2.0.2"), at(1, "10.2.0.1")
	for name, c := range map[string]struct {
		bIsRecorded bool
		candidates  []candidate
		want        []cephClient
	}{
		"the only one left":                  {true, []candidate{unknown, ofB}, []cephClient{unknown.cephClient}},
		"only the other node has mounted":    {true, []candidate{ofB}, nil},
		"it may be the other node's":         {false, []candidate{ofB}, nil},
		"two are left":                       {true, []candidate{unknown, at(3, "10.2.0.3")}, nil},
		"a tool":                             {true, []candidate{{cephClient: unknown.cephClient}}, nil},
		"a tool at the node's address":       {true, []candidate{{cephClient: at(1, "10.1.0.1").cephClient}}, nil},
		"no address":                         {true, []candidate{{Mounts: true}}, nil},
		"at the node's address":              {false, []candidate{at(1, "10.1.0.1"), ofB}, []cephClient{at(1, "10.1.0.1").cephClient}},
		"with the node's host name":          {false, []candidate{on(unknown, "a"), ofB}, []cephClient{unknown.cephClient}},
		"with the host name of another node": {true, []candidate{on(unknown, "b")}, nil},
	} {
		s := snapshot{Nodes: map[string]*corev1.Node{}, Attachments: map[string][]*storagev1.VolumeAttachment{}, Clients: map[string]stored[nodeClients]{}}
		for _, node := range []string{"a", "b"} {
			s.Nodes[node] = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}}
			s.Attachments[node] = []*storagev1.VolumeAttachment{{
				ObjectMeta: metav1.ObjectMeta{UID: types.UID(node)},
				Spec:       storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: ptr.To("shared")}},
			}}
		}
		s.Nodes["a"].Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.1.0.1"}}
		if c.bIsRecorded {
			s.Clients["b"] = stored[nodeClients]{Value: nodeClients{Mounts: map[string]mount{"shared": {Attachment: "b", Clients: []cephClient{ofB.cephClient}}}}}
		}
		if got := s.attribute(s.Attachments["a"][0], c.candidates); !slices.Equal(got, c.want) {
			t.Errorf("%s: attribute = %v, want %v", name, got, c.want)
		}
	}
}

func TestLibrbdClientIsAMountOnlyWithNBD(t *testing.T) {
	for mounter, want := range map[string]string{"": "a Lost AddressUnknown", "rbd-nbd": fenced} {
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
			play(t, prepare, open, pass(detachTime), cutOff("a"), fenceRequest("a"), verify("status", func(ctx context.Context, w *world) error {
				if got := w.lostNodes(ctx); got != want {
					return fmt.Errorf("lost nodes = %q, want %q", got, want)
				}
				return nil
			}))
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
