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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func n1() *corev1.Node { return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}} }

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

func reported(state cephv1.LostNodeState) change {
	return func(w *plugintest.World) {
		mergeStatus(w, w.Cluster, fmt.Sprintf(`{"lostNodes":[{"name":"n1","state":%q,"message":"message","hint":"hint","addresses":["10.0.0.1"]}]}`, state))
	}
}

func unreported(w *plugintest.World) { mergeStatus(w, w.Cluster, `{"lostNodes":null}`) }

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
	w.Plugin.Timeout, w.Plugin.PollInterval = time.Second, time.Millisecond
	w.Plugin.Err = plugintest.OnWrite(func(line string) {
		w.Out.WriteString(line)
		if strings.Contains(line, "waiting for") && len(during) > 0 {
			during[0](w)
			during = during[1:]
		}
	})
}

func TestFenceNode(t *testing.T) {
	const key = names.FenceNodesAnnotation
	lost, fenced, answered := reported(cephv1.NodeLost), reported(cephv1.NodeFenced), requests(key, "")
	for name, c := range map[string]struct {
		before           change
		during           []change
		annotation, want string
	}{
		"fenced and tainted":   {nil, []change{lost, together(nodeTainted, fenced, answered)}, "", "{n1 is Fenced: message (remedy: hint) [] } <nil>"},
		"status lags":          {nil, []change{together(lost, nodeTainted, answered), fenced}, "", "{n1 is Fenced: message (remedy: hint) [] } <nil>"},
		"deleted":              {together(nodeDeleted, lost), []change{together(fenced, answered)}, "", "{n1 is Fenced: message (remedy: hint) [] } <nil>"},
		"done before":          {together(fenced, nodeTainted), nil, "", "{n1 is Fenced: message (remedy: hint) [] } <nil>"},
		"Ready":                {nodeReady, nil, "", "node n1 is Ready, so it is not fenced"},
		"unknown name":         {nodeDeleted, nil, "", "there is no node n1"},
		"Ready again":          {nil, []change{together(nodeReady, answered)}, "", "Ready again"},
		"Ready again, fenced":  {nil, []change{together(nodeReady, fenced, answered)}, "", "volumes stay; n1 is Fenced: message (remedy: hint)"},
		"dropped":              {nil, []change{answered}, "", "without a fence: n1 is not in status.lostNodes; see kubectl -n storage events"},
		"incomplete":           {lost, []change{answered}, "", "without a fence: n1 is Lost: message (remedy: hint)"},
		"tainted by hand":      {nil, []change{together(fenced, answered), nodeTainted}, "", "{n1 is Fenced: message (remedy: hint) [] } <nil>"},
		"never tainted":        {nil, []change{together(fenced, answered)}, "", "the taint node.kubernetes.io/out-of-service: n1 is Fenced: message (remedy: hint): timed out"},
		"blocked":              {together(lost, requests(key, "n2")), nil, "n2,n1", "n1 is Lost: message (remedy: hint): timed out after 1s; the request stays pending"},
		"not tainted":          {together(fenced, requests(key, "n2, n1")), nil, "n2,n1", "n1 is Fenced: message (remedy: hint): timed out"},
		"tainted, not fenced":  {together(lost, nodeTainted), nil, "n1", "timed out"},
		"blocklisted by other": {together(reported(cephv1.NodeBlocklisted), nodeTainted), nil, "n1", "timed out"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := plugintest.NewWorld(t)
			play(w, c.before, c.during)
			w.ExpectRequest(key, c.annotation, c.want)(Fence(t.Context(), w.Plugin, w.Target(), "n1", "n1"))
		})
	}
}

func TestUnfenceNode(t *testing.T) {
	const key = names.UnfenceNodesAnnotation
	fenced, answered := reported(cephv1.NodeFenced), requests(key, "")
	nameReused := func(w *plugintest.World) {
		mergeStatus(w, w.Cluster, `{"lostNodes":[{"name":"n1","state":"Lost","reason":"NameReused"}]}`)
	}
	for name, c := range map[string]struct {
		before           change
		during           []change
		annotation, want string
	}{
		"gone for good":                  {together(fenced, nodeDeleted), []change{together(unreported, answered)}, "", "{n1 is no longer blocklisted [] } <nil>"},
		"status lags":                    {reported(cephv1.NodeBlocklisted), []change{answered, reported(cephv1.NodeLost)}, "", "{n1 is no longer blocklisted [] } <nil>"},
		"not listed":                     {nil, nil, "", "neither Fenced nor Blocklisted"},
		"only lost":                      {reported(cephv1.NodeLost), nil, "", "neither Fenced nor Blocklisted"},
		"refused":                        {fenced, []change{answered}, "", "did not unfence the node: n1 is Fenced: message (remedy: hint)"},
		"no answer":                      {fenced, []change{unreported}, "n1", "timed out after 1s; the request stays pending"},
		"an incomplete fence":            {nameReused, []change{together(unreported, answered)}, "", "{n1 is no longer blocklisted [] } <nil>"},
		"an incomplete fence is refused": {nameReused, []change{answered}, "", "did not unfence the node: n1 is Lost"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := plugintest.NewWorld(t)
			play(w, c.before, c.during)
			w.ExpectRequest(key, c.annotation, c.want)(Unfence(t.Context(), w.Plugin, w.Target(), "n1", "n1"))
		})
	}
}

func TestFencingNeedsAConfirmation(t *testing.T) {
	for _, c := range []struct{ typed, annotation, want string }{
		{"", "", "confirm it with --confirm n1"},
		{"yes\n", "", "not confirmed"},
		{"n1\n", "n1", "context canceled"},
	} {
		w := plugintest.NewWorld(t)
		play(w, reported(cephv1.NodeFenced), nil)
		w.Plugin.Interactive, w.Plugin.In = c.typed != "", strings.NewReader(c.typed)
		w.ExpectRequest(names.FenceNodesAnnotation, c.annotation, c.want)(Fence(w.UntilWaiting(), w.Plugin, w.Target(), "n1", ""))
		w.Plugin.In = strings.NewReader(c.typed)
		w.ExpectRequest(names.UnfenceNodesAnnotation, c.annotation, c.want)(Unfence(w.UntilWaiting(), w.Plugin, w.Target(), "n1", ""))
	}
}

func TestUnfenceWarnsOfCorruption(t *testing.T) {
	w := plugintest.NewWorld(t)
	play(w, reported(cephv1.NodeFenced), nil)
	w.ExpectRequest(names.UnfenceNodesAnnotation, "", "--confirm n1")(Unfence(t.Context(), w.Plugin, w.Target(), "n1", ""))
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

// withoutAttachments may not list VolumeAttachments.
type withoutAttachments struct{ client.Client }

func (c withoutAttachments) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if _, ok := list.(*storagev1.VolumeAttachmentList); ok {
		return errors.New("forbidden")
	}
	return c.Client.List(ctx, list, opts...)
}

func TestFenceShowsWhatMoves(t *testing.T) {
	w := plugintest.NewWorld(t)
	play(w, nil, nil)
	mergeStatus(w, n1(), `{"volumesAttached":[{"name":"kubernetes.io/iscsi/lun0","devicePath":""},{"name":"kubernetes.io/csi/a^b","devicePath":""}]}`)
	attach := func(volume, driver, node string) {
		w.Add(&storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: volume}, Spec: storagev1.VolumeAttachmentSpec{
			Attacher: driver, NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume},
		}})
	}
	attach("deleted", "rbd.csi.ceph.com", "n1")
	for _, v := range []struct{ name, driver, clusterID, node string }{
		{"block", "rook-ceph.rbd.csi.ceph.com", w.Namespace, "n1"},
		{"files", "cephfs.csi.ceph.com", w.Namespace, "n1"},
		{"elsewhere", "rbd.csi.ceph.com", w.Namespace, "n2"},
		{"second-cluster", "rbd.csi.ceph.com", "second", "n1"},
		{"export", "nfs.csi.ceph.com", w.Namespace, "n1"},
		{"gateway", "nvmeof.csi.ceph.com", w.Namespace, "n1"},
		{"cloud", "ebs.csi.aws.com", w.Namespace, "n1"},
	} {
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: v.name}}
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: v.name}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: v.driver, VolumeHandle: v.name, VolumeAttributes: map[string]string{"clusterID": v.clusterID}}
		w.Add(pv)
		attach(v.name, v.driver, v.node)
	}
	for name, use := range map[string][2]string{"db-0": {"block", "n1"}, "web": {"files", "n2"}, "cache": {"cloud", "n1"}} {
		pvc := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: use[0]}}
		w.Add(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.PodSpec{
			NodeName: use[1], Containers: []corev1.Container{{Name: "c", Image: "x"}}, Volumes: []corev1.Volume{{Name: "v", VolumeSource: pvc}},
		}})
	}
	w.ExpectRequest(names.FenceNodesAnnotation, "", "--confirm n1")(Fence(t.Context(), w.Plugin, w.Target(), "n1", ""))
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
		t.Error(diff)
	}

	nodeDeleted(w) // its attachments show that the name is right
	w.ExpectRequest(names.FenceNodesAnnotation, "", "--confirm n1")(Fence(t.Context(), w.Plugin, w.Target(), "n1", ""))

	w.Plugin.Client = withoutAttachments{w.Plugin.Client}
	w.ExpectRequest(names.FenceNodesAnnotation, "", "listing VolumeAttachments")(Fence(t.Context(), w.Plugin, w.Target(), "n1", "n1"))
}
