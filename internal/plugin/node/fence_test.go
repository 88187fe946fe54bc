package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// change is something that happens to node n1, or that the operator reports about it.
type change func(*plugintest.World)

func mergeObject(w *plugintest.World, obj client.Object, patch string) {
	w.Helper()
	if err := w.Patch(w.Context(), obj, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		w.Fatal(err)
	}
}

func mergeStatus(w *plugintest.World, obj client.Object, status string) {
	w.Helper()
	if err := w.Status().Patch(w.Context(), obj, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))); err != nil {
		w.Fatal(err)
	}
}

func n1() *corev1.Node { return &corev1.Node{Name: "n1"} }

func nodeReady(w *plugintest.World) {
	mergeStatus(w, n1(), `{"conditions":[{"type":"Ready","status":"True"}]}`)
}

func nodeTainted(w *plugintest.World) {
	mergeObject(w, n1(), `{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","value":"castellan","effect":"NoExecute"}]}}`)
}

func nodeDeleted(w *plugintest.World) {
	if err := w.Delete(w.Context(), n1()); err != nil {
		w.Fatal(err)
	}
}

// reported gives n1 an entry with this state in status.lostNodes, and unreported removes it.
func reported(state cephv1.LostNodeState) change {
	return func(w *plugintest.World) {
		mergeStatus(w, w.Cluster, fmt.Sprintf(`{"lostNodes":[{"name":"n1","state":%q,"message":"message",
			"remedy":[{"text":"hint"}],"addresses":["10.0.0.1"]}]}`, state))
	}
}

func unreported(w *plugintest.World) { mergeStatus(w, w.Cluster, `{"lostNodes":null}`) }

// requests sets the nodes that an annotation of the CephCluster lists.
func requests(key, nodes string) change {
	return func(w *plugintest.World) {
		mergeObject(w, w.Cluster, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, nodes))
	}
}

func together(changes ...change) change {
	return func(w *plugintest.World) {
		for _, c := range changes {
			c(w)
		}
	}
}

// play creates n1, which is not Ready, and applies before. Whenever the plugin reports a new wait, the next of the
// changes in during happens. After the last, the wait times out.
func play(w *plugintest.World, before change, during []change) {
	w.Add(n1())
	w.Plugin.Client = podsByNode{w.Client}
	if before != nil {
		before(w)
	}

	w.Plugin.Timeout = time.Second
	w.Plugin.PollInterval = time.Millisecond
	w.Plugin.Err = plugintest.OnWrite(func(line string) {
		w.Out.WriteString(line)
		if strings.Contains(line, "waiting for") && len(during) > 0 {
			during[0](w)
			during = during[1:]
		}
	})
}

// scenario is one run of Fence or Unfence for node n1.
type scenario struct {
	// before and during are the arguments of play.
	before change
	during []change
	// wantAnnotation is the list of requested nodes afterwards, and want a part of the command's outcome or error.
	wantAnnotation, want string
}

// Fence succeeds only once the node is reported as Fenced and is also tainted or deleted. Otherwise its error says what is missing.
func TestFenceNode(t *testing.T) {
	const key = names.FenceNodesAnnotation
	const succeeds = "{n1 is Fenced: message (remedy: hint) [] } <nil>" // the outcome, and no error
	lost := reported(cephv1.NodeLost)
	fenced := reported(cephv1.NodeFenced)
	answered := requests(key, "") // the operator removes a request that it has dealt with

	for name, c := range map[string]scenario{
		"fenced and tainted": {during: []change{lost, together(nodeTainted, fenced, answered)}, want: succeeds},
		"status lags":        {during: []change{together(lost, nodeTainted, answered), fenced}, want: succeeds},
		"deleted":            {before: together(nodeDeleted, lost), during: []change{together(fenced, answered)}, want: succeeds},
		"done before":        {before: together(fenced, nodeTainted), want: succeeds},
		"tainted by hand":    {during: []change{together(fenced, answered), nodeTainted}, want: succeeds},

		// The command makes no request.
		"Ready":        {before: nodeReady, want: "node n1 is Ready, so it is not fenced"},
		"unknown name": {before: nodeDeleted, want: "there is no node n1"},

		// The operator answers, but the volumes are not released.
		"Ready again":         {during: []change{together(nodeReady, answered)}, want: "Ready again"},
		"Ready again, fenced": {during: []change{together(nodeReady, fenced, answered)}, want: "volumes stay; n1 is Fenced: message (remedy: hint)"},
		"dropped":             {during: []change{answered}, want: "without a fence: n1 is not in status.lostNodes; see `kubectl -n storage events"},
		"incomplete":          {before: lost, during: []change{answered}, want: "without a fence: n1 is Lost: message (remedy: hint)"},
		"never tainted": {
			during: []change{together(fenced, answered)},
			want:   "the taint node.kubernetes.io/out-of-service: n1 is Fenced: message (remedy: hint): timed out",
		},

		// The operator never answers, so the request stays.
		"blocked": {
			before:         together(lost, requests(key, "n2")),
			wantAnnotation: "n2,n1",
			want:           "n1 is Lost: message (remedy: hint): timed out after 1s; the request stays pending",
		},
		"not tainted":          {before: together(fenced, requests(key, "n2, n1")), wantAnnotation: "n2,n1", want: "n1 is Fenced: message (remedy: hint): timed out"},
		"tainted, not fenced":  {before: together(lost, nodeTainted), wantAnnotation: "n1", want: "timed out"},
		"blocklisted by other": {before: together(reported(cephv1.NodeBlocklisted), nodeTainted), wantAnnotation: "n1", want: "timed out"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := plugintest.NewWorld(t)
			play(w, c.before, c.during)
			w.ExpectRequest(key, c.wantAnnotation, c.want)(Fence(t.Context(), w.Plugin, w.LatestCluster(), "n1", "n1"))
		})
	}
}

// Unfence succeeds only once the operator has answered and the node's entry shows that it is no longer blocklisted.
func TestUnfenceNode(t *testing.T) {
	const key = names.UnfenceNodesAnnotation
	const succeeds = "{n1 is no longer blocklisted at 10.0.0.1 [] } <nil>" // the outcome, and no error
	fenced := reported(cephv1.NodeFenced)
	answered := requests(key, "") // the operator removes a request that it has dealt with
	nameReused := func(w *plugintest.World) {
		mergeStatus(w, w.Cluster, `{"lostNodes":[{"name":"n1","state":"Lost","reason":"NameReused","addresses":["10.0.0.1"]}]}`)
	}

	for name, c := range map[string]scenario{
		"gone for good":           {before: together(fenced, nodeDeleted), during: []change{together(unreported, answered)}, want: succeeds},
		"status lags":             {before: reported(cephv1.NodeBlocklisted), during: []change{answered, reported(cephv1.NodeLost)}, want: succeeds},
		"an incomplete fence":     {before: nameReused, during: []change{together(unreported, answered)}, want: succeeds},
		"the successor is fenced": {before: nameReused, during: []change{together(fenced, answered)}, want: succeeds},

		"not listed": {want: "neither Fenced nor Blocklisted"},
		"only lost":  {before: reported(cephv1.NodeLost), want: "neither Fenced nor Blocklisted"},

		"refused":                        {before: fenced, during: []change{answered}, want: "did not unfence the node: n1 is Fenced: message (remedy: hint)"},
		"an incomplete fence is refused": {before: nameReused, during: []change{answered}, want: "did not unfence the node: n1 is Lost"},

		"no answer": {before: fenced, during: []change{unreported}, wantAnnotation: "n1", want: "timed out after 1s; the request stays pending"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := plugintest.NewWorld(t)
			play(w, c.before, c.during)
			w.ExpectRequest(key, c.wantAnnotation, c.want)(Unfence(t.Context(), w.Plugin, w.LatestCluster(), "n1", "n1"))
		})
	}
}

// Without --confirm, both commands make their request only if the user types the node's name.
func TestFencingNeedsAConfirmation(t *testing.T) {
	for _, c := range []struct{ typed, wantAnnotation, want string }{
		{typed: "", want: "confirm it with --confirm n1"}, // there is no terminal
		{typed: "yes\n", want: "not confirmed"},
		{typed: "n1\n", wantAnnotation: "n1", want: "context canceled"}, // the test interrupts the wait that follows
	} {
		w := plugintest.NewWorld(t)
		play(w, reported(cephv1.NodeFenced), nil)
		w.Plugin.Interactive = c.typed != ""

		w.Plugin.In = strings.NewReader(c.typed)
		w.ExpectRequest(names.FenceNodesAnnotation, c.wantAnnotation, c.want)(Fence(w.UntilWaiting(), w.Plugin, w.LatestCluster(), "n1", ""))

		w.Plugin.In = strings.NewReader(c.typed)
		w.ExpectRequest(names.UnfenceNodesAnnotation, c.wantAnnotation, c.want)(Unfence(w.UntilWaiting(), w.Plugin, w.LatestCluster(), "n1", ""))
	}
}

func TestUnfenceWarnsOfCorruption(t *testing.T) {
	w := plugintest.NewWorld(t)
	play(w, reported(cephv1.NodeFenced), nil)
	w.ExpectRequest(names.UnfenceNodesAnnotation, "", "--confirm n1")(Unfence(t.Context(), w.Plugin, w.LatestCluster(), "n1", ""))
	if got := w.Out.String(); !strings.Contains(got, "corrupt them") || !strings.Contains(got, "10.0.0.1") {
		t.Errorf("output = %q, want a warning of corruption that names the address", got)
	}
}

// podsByNode adds the field selector spec.nodeName, which the in-memory API server lacks.
type podsByNode struct{ client.Client }

func (c podsByNode) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	o := (&client.ListOptions{}).ApplyOptions(opts)
	pods, ok := list.(*corev1.PodList)
	if !ok || o.FieldSelector == nil {
		return c.Client.List(ctx, list, opts...)
	}
	selector := o.FieldSelector
	o.FieldSelector = nil
	err := c.Client.List(ctx, pods, o)
	pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return !selector.Matches(fields.Set{"spec.nodeName": p.Spec.NodeName}) })
	return err
}

// withoutAttachments is the client of a user who may not list VolumeAttachments.
type withoutAttachments struct{ client.Client }

func (c withoutAttachments) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if _, ok := list.(*storagev1.VolumeAttachmentList); ok {
		return errors.New("forbidden")
	}
	return c.Client.List(ctx, list, opts...)
}

// Before it asks for the confirmation, Fence lists the volumes of n1. Only the cluster's own RBD and CephFS volumes can be
// fenced, and all others get a warning.
func TestFenceShowsWhatMoves(t *testing.T) {
	w := plugintest.NewWorld(t)
	play(w, nil, nil)
	mergeStatus(w, n1(), `{"volumesAttached":[{"name":"kubernetes.io/iscsi/lun0","devicePath":""},{"name":"kubernetes.io/csi/a^b","devicePath":""}]}`)

	attach := func(volume, driver, node string) {
		w.Add(&storagev1.VolumeAttachment{Name: volume, Spec: storagev1.VolumeAttachmentSpec{
			Attacher: driver, NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume},
		}})
	}
	attach("deleted", "rbd.csi.ceph.com", "n1") // its PersistentVolume does not exist

	for _, v := range []struct{ name, driver, clusterID, node string }{
		{name: "block", driver: "rook-ceph.rbd.csi.ceph.com", clusterID: w.Namespace, node: "n1"},
		{name: "files", driver: "cephfs.csi.ceph.com", clusterID: w.Namespace, node: "n1"},
		{name: "elsewhere", driver: "rbd.csi.ceph.com", clusterID: w.Namespace, node: "n2"},
		{name: "second-cluster", driver: "rbd.csi.ceph.com", clusterID: "second", node: "n1"},
		{name: "export", driver: "nfs.csi.ceph.com", clusterID: w.Namespace, node: "n1"},
		{name: "gateway", driver: "nvmeof.csi.ceph.com", clusterID: w.Namespace, node: "n1"},
		{name: "cloud", driver: "ebs.csi.aws.com", clusterID: w.Namespace, node: "n1"},
	} {
		pv := &corev1.PersistentVolume{Name: v.name}
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: v.name}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: v.driver, VolumeHandle: v.name, VolumeAttributes: map[string]string{"clusterID": v.clusterID}}
		w.Add(pv)
		attach(v.name, v.driver, v.node)
	}

	for _, pod := range []struct{ name, pvc, node string }{
		{name: "db-0", pvc: "block", node: "n1"},
		{name: "web", pvc: "files", node: "n2"},
		{name: "cache", pvc: "cloud", node: "n1"},
	} {
		pvc := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: pod.pvc}}
		w.Add(&corev1.Pod{Namespace: "shop", Name: pod.name, Spec: corev1.PodSpec{
			NodeName: pod.node, Containers: []corev1.Container{{Name: "c", Image: "x"}}, Volumes: []corev1.Volume{{Name: "v", VolumeSource: pvc}},
		}})
	}

	w.ExpectRequest(names.FenceNodesAnnotation, "", "--confirm n1")(Fence(t.Context(), w.Plugin, w.LatestCluster(), "n1", ""))
	const want = `These volumes can move once Ceph has blocklisted n1:
  PVC shop/block (pod db-0)
  PVC shop/files
WARNING: this cluster cannot fence these volumes, but the taint frees them too. They can be corrupted unless n1 is switched off:
  PVC shop/cloud (pod cache), driver ebs.csi.aws.com
  PVC shop/export, driver nfs.csi.ceph.com
  PVC shop/gateway, driver nvmeof.csi.ceph.com
  PVC shop/second-cluster, driver rbd.csi.ceph.com
  PersistentVolume deleted, driver rbd.csi.ceph.com
  kubernetes.io/iscsi/lun0
`
	if diff := cmp.Diff(want, w.Out.String()); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}

	// A deleted Node can still be fenced, because its attachments show that the name is right.
	nodeDeleted(w)
	w.ExpectRequest(names.FenceNodesAnnotation, "", "--confirm n1")(Fence(t.Context(), w.Plugin, w.LatestCluster(), "n1", ""))

	// If the volumes cannot be listed, even a confirmed command makes no request.
	w.Plugin.Client = withoutAttachments{w.Plugin.Client}
	w.ExpectRequest(names.FenceNodesAnnotation, "", "listing VolumeAttachments")(Fence(t.Context(), w.Plugin, w.LatestCluster(), "n1", "n1"))
}
