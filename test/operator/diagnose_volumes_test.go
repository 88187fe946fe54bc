package operator_test

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/test/lib/guide"
)

var update = flag.Bool("update", false, "write testdata/screens and testdata/diagnoses.md")

// soundObjects are an application and all that its volume needs, without any fault. See testdata/volume-faults.txt.
var soundObjects = map[string]string{
	"driver": `{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: csi},
  status: {conditions: [{type: Ready, status: "True", observedGeneration: 9}]}}`,
	"controller": `{apiVersion: apps/v1, kind: Deployment, metadata: {name: rbd.csi.ceph.com-ctrlplugin, namespace: csi},
  status: {observedGeneration: 1, readyReplicas: 1}}`,
	"plugin": `{apiVersion: v1, kind: Pod, metadata: {name: rbd-n1, namespace: csi, labels: {app: rbd.csi.ceph.com-nodeplugin}}, spec: {nodeName: n1},
  status: ` + podReady + `}`,
	"csinode": `{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: n1},
  spec: {drivers: [{name: rbd.csi.ceph.com}, {name: cephfs.csi.ceph.com}, {name: nfs.csi.ceph.com}]}}`,
	"class": `{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast}, provisioner: rbd.csi.ceph.com, allowVolumeExpansion: true,
  parameters: {clusterID: rook-ceph, pool: vms, ` + secretParameters("rbd") + `}}`,
	"pv": `{apiVersion: v1, kind: PersistentVolume, metadata: {name: pvc-1}, status: {phase: Bound}, spec: {
  capacity: {storage: 300Mi}, accessModes: [ReadWriteOnce], storageClassName: fast, persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: shop, name: data},
  csi: {driver: rbd.csi.ceph.com, volumeHandle: h, volumeAttributes: {clusterID: rook-ceph, pool: vms},
    nodeStageSecretRef: {namespace: rook-ceph, name: rook-csi-rbd-node}, controllerExpandSecretRef: {namespace: rook-ceph, name: rook-csi-rbd-provisioner}}}}`,
	"pvc": `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, status: {phase: Bound, capacity: {storage: 300Mi}},
  spec: {volumeName: pvc-1, storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 300Mi}}}}`,
	"deployment": `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop}, spec: {selector: {matchLabels: {app: web}}},
  status: {observedGeneration: 1, replicas: 1, updatedReplicas: 1, readyReplicas: 1}}`,
	"pod": `{apiVersion: v1, kind: Pod, status: ` + podReady + `, spec: {nodeName: n1, volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]},
  metadata: {name: web-1-a, namespace: shop, labels: {app: web, pod-template-hash: "1"},
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-1, uid: r, controller: true}]}}`,
}

// secretParameters returns the parameters with which a StorageClass names the operator's Secrets for a driver.
func secretParameters(driver string) string {
	var parameters []string
	for step, role := range map[string]string{"provisioner": "provisioner", "controller-expand": "provisioner", "node-stage": "node"} {
		parameters = append(parameters,
			fmt.Sprintf("csi.storage.k8s.io/%s-secret-name: rook-csi-%s-%s, csi.storage.k8s.io/%[1]s-secret-namespace: rook-ceph", step, driver, role))
	}
	return strings.Join(parameters, ", ")
}

// scene holds the objects of one fault as JSON, by the names that testdata/volume-faults.txt uses.
type scene struct {
	*world
	objects map[string][]byte
	// events are in the order of their creation.
	events []sceneEvent
	// macros holds the lines of each "let" paragraph, by its name.
	macros map[string][]string
}

// sceneEvent is an Event about the scene's object of that name.
type sceneEvent struct{ object, reason, message string }

// change applies one line in the format that the head of testdata/volume-faults.txt explains. The usual line is "NAME {patch}",
// which merges into the object of that name, or adds it.
func (s *scene) change(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	name, argument, _ := strings.Cut(rest, " ")
	switch verb {
	case "without":
		for name := range strings.FieldsSeq(rest) {
			delete(s.objects, name)
		}
	case "copy":
		s.objects[argument] = s.objects[name]
	case "warn":
		reason, message, _ := strings.Cut(argument, " ")
		s.events = append(s.events, sceneEvent{object: name, reason: reason, message: message})
	case "use":
		for _, line := range s.macros[name] {
			s.change(line)
		}
	default: // the first word is the name of an object
		patch, err := yaml.YAMLToJSON([]byte(strings.ReplaceAll(rest, "CEPHFS_SECRETS", secretParameters("cephfs"))))
		s.must(err)
		s.objects[verb], err = jsonpatch.MergePatch([]byte(cmp.Or(string(s.objects[verb]), "{}")), patch)
		s.must(err)
	}
}

// play creates the objects, runs ask, and removes them. An object with finalizers is created as deleted.
func (s *scene) play(ask func()) {
	created := map[string]*unstructured.Unstructured{}
	create := func(name string, manifest []byte) {
		obj := &unstructured.Unstructured{}
		s.must(obj.UnmarshalJSON(manifest))
		status, err := json.Marshal(map[string]any{"status": obj.Object["status"]})
		s.must(err)
		hasStatus := obj.Object["status"] != nil
		s.must(s.client.Create(s.Context(), obj))
		if hasStatus {
			s.must(s.client.Status().Patch(s.Context(), obj, client.RawPatch(types.MergePatchType, status)))
		}
		if len(obj.GetFinalizers()) > 0 {
			s.must(s.client.Delete(s.Context(), obj))
		}
		created[name] = obj
	}

	for name, manifest := range s.objects {
		create(name, manifest)
	}

	for i, e := range s.events {
		kind := "Warning"
		if e.reason == "Provisioning" {
			kind = "Normal"
		}
		create(fmt.Sprint("event ", i), fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Event","metadata":{"name":"e%d","namespace":"shop"},`+
			`"involvedObject":{"uid":%q},"type":%q,"reason":%q,"message":%q}`, i, created[e.object].GetUID(), kind, e.reason, e.message))
	}

	ask()
	for _, obj := range created {
		s.must(s.client.Patch(s.Context(), obj, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
		s.must(client.IgnoreNotFound(s.client.Delete(s.Context(), obj)))
	}
}

// circularRemedy matches advice that only leads back to what why has quoted.
var circularRemedy = regexp.MustCompile(`describe |read its events|what the message|kubectl castellan (-n \S+ )?why `)

// TestVolumeFaults asks about each fault of testdata/volume-faults.txt. The golden file testdata/diagnoses.md has the answers.
func TestVolumeFaults(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}
---
{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: ec, namespace: rook-ceph}, spec: {erasureCoded: {dataChunks: 2, codingChunks: 1}, parameters: {min_size: "2"}}}
---
{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: myfs, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 1}}}`)
	w.settle()
	w.plugin.Now = func() time.Time { return w.run.Env.Clock.Now().Add(5 * time.Minute) }
	w.plugin.Logs = func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader("starting\nmkdir /data/db: permission denied\n")), nil
	}

	text, err := os.ReadFile("testdata/volume-faults.txt")
	w.must(err)
	var page strings.Builder
	macros := map[string][]string{}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		lines := strings.Split(paragraph, "\n")
		title := lines[0]
		if name, isMacro := strings.CutPrefix(title, "let "); isMacro {
			macros[name] = lines[1:]
			continue
		}
		if strings.HasPrefix(title, "## ") {
			page.WriteString("\n#" + title + "\n\n| Situation | `why` says | Remedy |\n|---|---|---|\n")
		}
		if strings.HasPrefix(title, "#") {
			continue
		}

		// A fault's paragraph has a title, the changes, and as its last line the question with the expected answer.
		s := &scene{world: w, objects: map[string][]byte{}, macros: macros}
		for name, manifest := range soundObjects {
			s.change(name + " " + manifest)
		}
		for _, line := range lines[1 : len(lines)-1] {
			s.change(line)
		}
		s.play(func() { page.WriteString(w.askAbout(title, lines[len(lines)-1])) })
	}

	w.matchesGolden("testdata/diagnoses.md", page.String())
}

// A restore keeps new PVCs pending on purpose: it withholds the drivers' Secrets, or their connection to the cluster. why must name
// the restore, and not blame the user for what is missing.
func TestWhyNamesTheRestoreThatHoldsAPVC(t *testing.T) {
	for name, withheld := range map[string][]string{
		"without a backup": {"rook-csi-rbd-provisioner", "rook-csi-rbd-node"},
		"with a backup":    nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[]'}}`)
			secret := func(name string) client.Object {
				return w.parse(`{apiVersion: v1, kind: Secret, metadata: {namespace: rook-ceph, name: ` + name + `}}`)[0]
			}

			hold := `{"metadata":{"annotations":{"castellan.ceph.io/restoring-volumes":"true"}}}`
			w.must(w.client.Patch(w.Context(), secret("rook-ceph-mon"), client.RawPatch(types.MergePatchType, []byte(hold))))
			for _, name := range withheld {
				w.must(w.client.Delete(w.Context(), secret(name)))
			}
			w.settle()

			s := &scene{world: w, objects: map[string][]byte{}}
			for _, name := range []string{"driver", "controller", "plugin", "csinode", "class", "pvc"} {
				s.change(name + " " + soundObjects[name])
			}
			s.change("pvc {spec: {volumeName: null}, status: {phase: Pending, capacity: null}}")
			s.play(func() { w.askAbout(name, "why pvc/data => problem: kubectl castellan -n rook-ceph restore") })
		})
	}
}

// A mount fails with "invalid argument". why blames the kernel only if it is too old for the type of the CSI key.
func TestWhyNamesAKernelWithoutTheKeyType(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}`)
	w.plugin.Now = func() time.Time { return w.run.Env.Clock.Now().Add(5 * time.Minute) }

	const unexplained = "problem|Pod shop/web-1-a on node n1: * => try another node*"
	for _, c := range []struct{ keyType, kernel, want string }{
		{
			keyType: "aes256k",
			kernel:  "6.12.48+deb13-amd64",
			want:    "problem|kernel of node n1: Linux 6.12.48 cannot read* => set spec.security.cephx.csi.keyType*",
		},
		{keyType: "aes256k", kernel: "7.0.1", want: unexplained},
		{keyType: "aes", kernel: "6.1.0-40-amd64", want: unexplained},
	} {
		w.patchStatus("ceph.rook.io/v1", "CephCluster", "rook-ceph", `{"cephx":{"csi":{"keyType":"`+c.keyType+`"}}}`)
		node := w.parse(`{apiVersion: v1, kind: Node, metadata: {name: n1}}`)[0]
		w.must(w.client.Status().Patch(w.Context(), node, client.RawPatch(types.MergePatchType, []byte(`{"status":{"nodeInfo":{"kernelVersion":"`+c.kernel+`"}}}`))))

		s := &scene{world: w, objects: map[string][]byte{}}
		for name, manifest := range soundObjects {
			s.change(name + " " + manifest)
		}
		s.change("pod {status: {phase: Pending, conditions: null}}")
		s.change(`warn pod FailedMount MountVolume.MountDevice failed for volume "pvc-1" : rpc error: code = Internal desc = invalid argument`)
		s.play(func() { w.why("pod/web-1-a", c.want) })
	}
}

// askAbout checks a line such as "why pvc/data pod/web => problem: text", and returns the fault's row for the reference.
// Each subject must have one root cause, which contains the text.
func (w *world) askAbout(title, line string) (row string) {
	subjects, expected, _ := strings.Cut(strings.TrimPrefix(line, "why "), " => ")
	state, text, _ := strings.Cut(expected, ": ")
	for i, subject := range strings.Fields(subjects) {
		a, err := why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: "shop"}, subject)
		w.must(err)
		var chain strings.Builder
		w.must(a.Render(&chain))

		// What is wrong with an application does not make the cluster or a running Deployment unusable.
		onlyWarns := a.State == why.Warning && (subject == "cluster" || strings.HasPrefix(subject, "deploy/"))
		switch {
		case state == "ok" && a.State == why.OK:
		case string(a.State) != state && !onlyWarns, len(a.RootCauses) != 1:
			w.Errorf("%s: why %s must be %s, with one cause:\n%s", title, subject, state, &chain)
		case !strings.Contains("Cause: "+a.RootCauses[0].Subject+": "+a.RootCauses[0].Message+"\nDo:    "+a.RootCauses[0].Remedy+"\n", text):
			w.Errorf("%s: why %s must say %q:\n%s", title, subject, text, &chain)
		case a.RootCauses[0].Remedy == "" || circularRemedy.MatchString(a.RootCauses[0].Remedy):
			w.Errorf("%s: why %s must have a remedy that changes something:\n%s", title, subject, &chain)
		case i == 0: // the reference shows the answer for the first subject
			cause := a.RootCauses[0]
			message, _, _ := strings.Cut(cause.Message, "; the message is: ")
			row = guide.Row(title, cause.Subject+": "+message, cause.Remedy)
		}
	}
	return row
}
