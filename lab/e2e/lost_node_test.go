//go:build lab

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// In each test the application moves from the victim to the survivor.
const (
	victim   = kernelnode.Name
	survivor = kernelnode.SecondName
)

const fencingTimeout = 30 * time.Second

// TestUnfencedMoveKeepsData moves a volume without asking for a fence, in a cluster that has neither a timeout nor the
// permission to taint Nodes: a node that was only cut off is tainted by hand, and returns after its volume has moved.
func TestUnfencedMoveKeepsData(t *testing.T) {
	l := startMoveLab(t, "")
	l.patch(t, `{"spec":{"nodeFencing":null}}`)
	l.lab.MustKubectl(t, "delete", "--ignore-not-found", "-f", filepath.Join(repository, "deploy", "node-fencing.yaml")) // of a reused lab
	l.runDrivers(t, false, rbdDriver)
	a := l.newApplication(t, rbdDriver)
	a.startRecorded(t)

	noError(t, kernelnode.Partition(l.lab.Name, victim))
	l.awaitUnknown(t, victim)
	const taint = corev1.TaintNodeOutOfService + "=nodeshutdown:NoExecute"
	l.lab.MustKubectl(t, "taint", "node", victim, taint)
	moved := a.awaitPod(t, survivor, stepTimeout)
	a.expectOnlyVictimFenced(t)
	a.awaitWrites(t, moved, 20)
	a.expectOwnAddress(t, moved)
	a.stop(t, moved) // its own writes could cover the damage

	l.reconnect(t, victim)
	a.expectIntact(t)

	// Without the taint the node is given pods, so its addresses are freed once it has unmounted.
	l.lab.MustKubectl(t, "taint", "node", victim, taint+"-")
	a.awaitUnfenced(t)
	last := a.start(t)
	a.stop(t, last)
	a.expectIntact(t)
}

// TestLostNode loses a node whose pod writes to an image with only "layering" and to a subvolume, both
// through Linux's clients. Each subtest can run alone.
// The faults are a power cut, a partition that heals after the move, a deleted Node, and an operator that is killed between the fence and
// the taint. Each checks every acknowledged write, e2fsck, and that a reboot lifts the fence. It needs a lab of its own.
func TestLostNode(t *testing.T) {
	a := startFencing(t, "", "{activeCount: 1}")
	for _, c := range []struct {
		name string
		// driverFences turns on the driver's own fencing, whose entries the operator must remove too.
		driverFences bool
		run          func(*testing.T)
	}{
		{"power cut", false, a.losePower},
		{"partition", false, a.loseNetwork},
		{"deleted node", false, a.loseNodeObject},
		{"operator killed", true, a.loseOperatorHalfway},
		{"on request", false, a.fenceOnRequest},
		{"with the operator", false, a.loseOperatorsNode},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			a.runDrivers(t, c.driverFences, rbdDriver, cephfsDriver)
			c.run(t)
		}) {
			break
		}
	}
}

// mdsOnVictim runs one MDS on the victim and one on an ordinary node.
const mdsOnVictim = `{activeCount: 1, activeStandby: true, livenessProbe: {disabled: true}, startupProbe: {disabled: true}, placement: {
    tolerations: [{key: ` + kernelnode.Taint + `, operator: Exists}],
    nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
      {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node2, ` + victim + `]}]}]}},
    podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
      {labelSelector: {matchLabels: {app: rook-ceph-mds}}, topologyKey: kubernetes.io/hostname}]}}}`

// TestLostNodeOnHostNetwork cuts the power of a node whose address is also that of the active MDS. It needs a lab of its own.
func TestLostNodeOnHostNetwork(t *testing.T) {
	a := startFencing(t, "host", mdsOnVictim)
	if active := a.awaitStandbyMDS(t); !strings.HasPrefix(active, a.addresses[victim]+":") {
		a.tool(t, "ceph", "mds", "fail", "myfs:0")
	}
	if active := a.awaitStandbyMDS(t); !strings.HasPrefix(active, a.addresses[victim]+":") {
		t.Fatalf("the active MDS is at %s, want it on %s", active, victim)
	}
	a.losePower(t)
	a.awaitStandbyMDS(t)
}

// awaitStandbyMDS waits for an active and a standby MDS, and returns the address of the first.
func (a *application) awaitStandbyMDS(t *testing.T) (active string) {
	t.Helper()
	testlab.Until(t, stepTimeout, "an MDS is active and one stands by", func(ctx context.Context) error {
		type mds struct{ State, Addr string }
		var dump struct {
			Filesystems []struct{ MDSMap struct{ Info map[string]mds } }
		}
		if err := a.cephJSON(ctx, &dump, "fs", "dump"); err != nil {
			return err
		}
		addresses := map[string]string{}
		for _, m := range dump.Filesystems[0].MDSMap.Info {
			addresses[m.State] = m.Addr
		}
		active = addresses["up:active"]
		return unless(active != "" && addresses["up:standby-replay"] != "", "they are %v", addresses)
	})
	return active
}

// startFencing returns an application in a cluster that fences by itself.
func startFencing(t *testing.T, provider, metadataServer string) *application {
	t.Helper()
	l := startMoveLab(t, provider)
	l.lab.MustKubectl(t, "apply", "--server-side", "-f", filepath.Join(repository, "deploy", "node-fencing.yaml"))
	l.patch(t, fmt.Sprintf(`{"spec":{"nodeFencing":{"timeout":%q}}}`, fencingTimeout))
	l.addFilesystem(t, metadataServer)
	l.runDrivers(t, false, rbdDriver, cephfsDriver)
	return l.newApplication(t, rbdDriver, cephfsDriver)
}

// startRecorded starts the pod on the victim, and waits until the operator knows that node's address and the
// kernel client of its image.
func (a *application) startRecorded(t *testing.T) *applicationPod {
	t.Helper()
	p := a.start(t)
	a.expectOwnAddress(t, p)

	var status struct{ Watchers []struct{ Address string } }
	noError(t, json.Unmarshal(a.tool(t, "rbd", "status", "--format=json", a.image()), &status))
	_, nonce, _ := strings.Cut(status.Watchers[0].Address, "/")
	address := fmt.Sprintf(`"clientIPs":[%q`, a.addresses[victim])
	client := fmt.Sprintf(`{"ip":%q,"nonce":%s}`, a.addresses[victim], nonce)
	testlab.Until(t, 2*time.Minute, "the client of "+victim+" is recorded", func(context.Context) error {
		records := a.kubectl(t, "get", "configmaps", "-l", "castellan.ceph.io/node-record", "-o", "jsonpath={.items[*].data.record}")
		recorded := strings.Contains(records, address) && strings.Contains(records, client)
		// No daemon or tool may pass for a mount of an unknown node.
		return unless(recorded && !strings.Contains(records, "unassigned"), "the records are %s", records)
	})
	return p
}

func (a *application) losePower(t *testing.T) {
	a.startRecorded(t)
	cut := time.Now()
	noError(t, kernelnode.PowerOff(t.Context(), a.lab.Name, victim))
	a.awaitRelease(t, "power-cut")
	moved := a.awaitMove(t, "power-cut", cut, stepTimeout)
	a.finish(t, moved)
}

func (a *application) loseNetwork(t *testing.T) {
	old := a.startRecorded(t)
	cut := time.Now()
	noError(t, kernelnode.Partition(a.lab.Name, victim))
	a.awaitRelease(t, "partition")
	moved := a.awaitMove(t, "partition", cut, stepTimeout)
	a.returnWithoutReboot(t, old, moved)
	tainted, err := a.tainted(t.Context(), victim)
	noError(t, err)
	if !tainted {
		t.Errorf("%s has lost its taint, want it kept until a reboot", victim)
	}
	a.rebootVictim(t)
}

// loseNodeObject deletes the Node of a machine that is only cut off.
func (a *application) loseNodeObject(t *testing.T) {
	old := a.startRecorded(t)
	noError(t, kernelnode.Partition(a.lab.Name, victim))
	deleted := time.Now()
	a.lab.MustKubectl(t, "delete", "node", victim)
	a.awaitBlocklisted(t, 3*time.Minute) // once Ceph no longer hears its mounts, and long before they move
	measured(t, "lost-node/deleted-node/until-blocklisted", time.Since(deleted))
	const forcedDetach = 6 * time.Minute // Kubernetes' wait for a node that cannot be tainted
	moved := a.awaitMove(t, "deleted-node", deleted, forcedDetach+stepTimeout)
	a.returnWithoutReboot(t, old, moved)
	a.rebootVictim(t)
}

// refuseTaint keeps the operator between the fence and the release.
const refuseTaint = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: e2e-refuse-taint}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}]
  validations:
    - expression: "!has(object.spec.taints) || object.spec.taints.all(t, t.key != '` + corev1.TaintNodeOutOfService + `')"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: e2e-refuse-taint}
spec: {policyName: e2e-refuse-taint, validationActions: [Deny]}
`

// loseOperatorHalfway kills the operator after it has fenced the node and before it has tainted it.
func (a *application) loseOperatorHalfway(t *testing.T) {
	a.startRecorded(t)
	a.lab.Apply(t, refuseTaint)
	allowTaint := func() {
		r, err := a.lab.Kubectl(context.Background(), strings.NewReader(refuseTaint), "delete", "--ignore-not-found", "-f", "-")
		noError(t, errors.Join(err, unless(r.Code == 0, "%s", r.Stderr)))
	}
	defer allowTaint()
	cut := time.Now()
	noError(t, kernelnode.PowerOff(t.Context(), a.lab.Name, victim))
	a.awaitUnknown(t, victim)
	a.awaitBlocklisted(t, stepTimeout)
	if tainted, err := a.tainted(t.Context(), victim); err != nil || tainted {
		t.Fatalf("tainted = %t, %v, want the policy to prevent it", tainted, err)
	}
	a.restartOperator(t, false)
	allowTaint()
	a.awaitRelease(t, "operator-killed")
	moved := a.awaitMove(t, "operator-killed", cut, stepTimeout)
	a.finish(t, moved)
}

// fenceOnRequest follows the guide for a machine that is gone for good.
func (a *application) fenceOnRequest(t *testing.T) {
	a.patch(t, `{"spec":{"nodeFencing":null}}`)
	defer a.patch(t, fmt.Sprintf(`{"spec":{"nodeFencing":{"timeout":%q}}}`, fencingTimeout))
	a.startRecorded(t)
	noError(t, kernelnode.PowerOff(t.Context(), a.lab.Name, victim))
	a.awaitUnknown(t, victim)
	a.pluginShows(t, []string{"status"}, "Cause: Node "+victim, "node fence "+victim)
	a.pluginShows(t, []string{"why", "pod/writer-0", "-n", a.namespace}, "node fence "+victim)

	requested := time.Now()
	a.pluginShows(t, []string{"node", "fence", victim, "--confirm", victim}, "writer-0")
	a.expectOnlyVictimFenced(t)
	moved := a.awaitMove(t, "on-request", requested, stepTimeout)

	a.pluginShows(t, []string{"node", "unfence", victim, "--confirm", victim}, "no longer blocklisted")
	if ranges, err := a.blocklistedRanges(t.Context()); err != nil || len(ranges) > 0 {
		t.Errorf("blocklisted ranges = %v, %v, want none", ranges, err)
	}
	a.finish(t, moved)
}

// loseOperatorsNode cuts the power of the node that also has the operator and the only CSI controllers, whose
// lease is the default.
func (a *application) loseOperatorsNode(t *testing.T) {
	const toleration = `{"key":"` + kernelnode.Taint + `","operator":"Exists"}`
	const prefersVictim = `{"nodeAffinity":{"preferredDuringSchedulingIgnoredDuringExecution":[{"weight":100,"preference":{
		"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["` + victim + `"]}]}}]}}`
	a.lab.MustKubectl(t, "cordon", survivor)
	a.kubectl(t, "patch", "deployment/rook-ceph-operator", "--type=json", "-p",
		`[{"op":"add","path":"/spec/template/spec/tolerations/-","value":`+toleration+`},
		  {"op":"add","path":"/spec/template/spec/affinity","value":`+prefersVictim+`}]`)
	apps := []string{"rook-ceph-operator"}
	for driver := range a.volumes {
		name := ceph.Namespace + "." + driver + ".csi.ceph.com"
		a.kubectl(t, "patch", "drivers.csi.ceph.io/"+name, "--type=merge", "-p",
			`{"spec":{"leaderElection":null,"controllerPlugin":{"tolerations":[`+toleration+`],"affinity":`+prefersVictim+`}}}`)
		apps = append(apps, name+"-ctrlplugin")
	}
	for _, app := range apps {
		testlab.Until(t, stepTimeout, app+" runs on "+victim, func(context.Context) error {
			time.Sleep(time.Second) // the node is slow
			const template = `jsonpath={range .items[*]}{.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status};{end}`
			pods := a.kubectl(t, "get", "pods", "-l", "app="+app, "-o", template)
			return unless(pods == victim+" True;", "its pods are %s", pods)
		})
	}
	a.startRecorded(t)
	cut := time.Now()
	noError(t, kernelnode.PowerOff(t.Context(), a.lab.Name, victim))
	a.lab.MustKubectl(t, "cordon", survivor) // the slow node is for the application alone
	a.awaitRelease(t, "with-the-operator")
	a.lab.MustKubectl(t, "uncordon", survivor)
	moved := a.awaitMove(t, "with-the-operator", cut, stepTimeout)
	a.finish(t, moved)
}

func (a *application) awaitBlocklisted(t *testing.T, limit time.Duration) {
	t.Helper()
	testlab.Until(t, limit, victim+" is blocklisted", func(ctx context.Context) error {
		ranges, err := a.blocklistedRanges(ctx)
		fenced := slices.Contains(ranges, a.addresses[victim]+"/32")
		return errors.Join(err, unless(fenced, "the status has %+v", a.lostNodes(t)))
	})
}

// awaitRelease waits for the victim's taint, which must come after the timeout and after the fence.
func (a *application) awaitRelease(t *testing.T, name string) {
	t.Helper()
	due := a.awaitUnknown(t, victim).Add(fencingTimeout)
	testlab.Until(t, stepTimeout, victim+" is out of service", func(ctx context.Context) error {
		tainted, err := a.tainted(ctx, victim)
		if err != nil || tainted {
			return err
		}
		s, err := a.dyn.Resource(clusters).Namespace(ceph.Namespace).Get(ctx, "rook-ceph", metav1.GetOptions{})
		if err != nil {
			return err
		}
		return fmt.Errorf("the status has %v", s.Object["status"].(map[string]any)["lostNodes"])
	})
	late := time.Since(due)
	measured(t, "lost-node/"+name+"/from-timeout-to-taint", late)
	if late < 0 {
		t.Errorf("%s was tainted %v before the timeout", victim, -late)
	}
	a.expectOnlyVictimFenced(t)
}

func (a *application) expectOnlyVictimFenced(t *testing.T) {
	t.Helper()
	ranges, err := a.blocklistedRanges(t.Context())
	noError(t, err)
	own := a.addresses[victim] + "/32"
	if !slices.Contains(ranges, own) {
		t.Fatalf("the blocklist has the ranges %v, want %s", ranges, own)
	}
	pods := "10.244." + strings.Split(a.addresses[victim], ".")[3] + "."
	for _, r := range ranges {
		if r != own && !strings.HasPrefix(r, pods) {
			t.Errorf("%s is blocklisted, want only addresses of %s", r, victim)
		}
	}
}

// awaitMove waits until the pod writes on the survivor, and the status names the victim.
func (a *application) awaitMove(t *testing.T, name string, lost time.Time, limit time.Duration) *applicationPod {
	t.Helper()
	moved := a.awaitPod(t, survivor, limit)
	a.awaitWrites(t, moved, 1)
	measured(t, "lost-node/"+name+"/until-first-write-elsewhere", time.Since(lost))
	testlab.Until(t, time.Minute, "the status has "+victim+" as Fenced", func(context.Context) error {
		nodes := a.lostNodes(t)
		fenced := len(nodes) == 1 && nodes[0].Name == victim && nodes[0].State == "Fenced"
		return unless(fenced && slices.Contains(nodes[0].Addresses, a.addresses[victim]), "it has %+v", nodes)
	})
	a.awaitWrites(t, moved, 20)
	return moved
}

// returnWithoutReboot reconnects the victim with its mounts. The new
// pod is stopped first, because its own writes could cover the damage.
func (a *application) returnWithoutReboot(t *testing.T, old, moved *applicationPod) {
	t.Helper()
	a.stop(t, moved)
	before := a.readFromCephFS(t, old)
	a.reconnect(t, victim)
	a.expectIntact(t)
	if after := a.readFromCephFS(t, old); !bytes.Equal(before, after) {
		t.Errorf("%s has changed its file in CephFS after the move: %d bytes, then %d", victim, len(before), len(after))
	}
	a.expectOnlyVictimFenced(t)
}

// finish brings the victim back while the new pod writes, and checks the data.
func (a *application) finish(t *testing.T, moved *applicationPod) {
	t.Helper()
	a.rebootVictim(t)
	a.awaitWrites(t, moved, 1)
	a.stop(t, moved)
	a.expectIntact(t)
}

// rebootVictim boots the victim and waits until the operator has lifted the fence.
func (a *application) rebootVictim(t *testing.T) {
	t.Helper()
	a.reboot(t, victim)
	a.awaitUnfenced(t)
}

func (a *application) awaitUnfenced(t *testing.T) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the fence is lifted", func(ctx context.Context) error {
		tainted, err := a.tainted(ctx, victim)
		if nodes := a.lostNodes(t); err != nil || tainted || len(nodes) > 0 {
			return errors.Join(err, fmt.Errorf("tainted: %t, and the status has %+v", tainted, nodes))
		}
		ranges, err := a.blocklistedRanges(ctx)
		return errors.Join(err, unless(len(ranges) == 0, "%v are still blocklisted", ranges))
	})
}
