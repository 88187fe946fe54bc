//go:build lab

package e2e

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestVolumeAdviceWorks is like TestAdviceWorks, for faults on the side of Kubernetes. They come from test/operator/testdata/volume-faults.txt.
// They concern growing, sharing, Secrets, snapshots, deletions by mistake, and a driver or OSD that starts wrongly.
func TestVolumeAdviceWorks(t *testing.T) {
	c := start(t, "e2evoladv", 3)
	c.ceph.Patch = `{"spec":{"network":{"provider":"host"}}}`
	c.up(t)
	c.blockStorage(t)
	c.fileStorage(t)
	a := &adviceLab{diagnosis: diagnosis{c}, shell: c.terminal(t), node: "node2"}
	a.osd = a.daemonOn(t, "osd", a.node)

	for _, fault := range slices.Concat(a.growthFaults(), a.sharingFaults(), a.snapshotFaults(), a.accidents(), a.startFaults()) {
		t.Run(fault.name, func(t *testing.T) { a.follow(t, fault) })
	}
}

// classWith creates a class like that of an example. edits are old, new string pairs.
func (a *adviceLab) classWith(t *testing.T, name, example string, edits ...string) {
	t.Cleanup(func() { a.cleanUp("delete storageclass " + name) })
	a.createExample(t, "default", example, append(edits, "name: rook-ceph-block", "name: "+name, "name: rook-cephfs", "name: "+name)...)
}

// claimOf creates a PVC of 300Mi. edits are old, new string pairs.
func (a *adviceLab) claimOf(t *testing.T, name, class string, edits ...string) ceph.PVC {
	t.Cleanup(func() { a.cleanUp("delete pvc --wait=false " + name) })
	a.createExample(t, "default", "pvc-rbd.yaml", append(edits, "rook-ceph-block", class, "rbd-pvc", name, "1Gi", "300Mi")...)
	return ceph.PVC{Namespace: "default", Name: name}
}

// mount creates a pod that uses a PVC, and returns a step that waits until it runs.
func (a *adviceLab) mount(t *testing.T, pvc, node string) (awaitRunning func(*testing.T)) {
	pod := idlePod(ceph.PVC{Namespace: "default", Name: pvc}, node)
	t.Cleanup(func() { a.cleanUp("delete pod " + pod.Name) })
	noError(t, a.ceph.CreatePod(stepContext(t), pod))
	return func(t *testing.T) {
		_, err := a.ceph.WaitPod(stepContext(t), pod, corev1.PodRunning)
		noError(t, err)
	}
}

// await returns a step that waits until a field of an object has a value. The sidecars try again after up to five minutes.
func (a *adviceLab) await(object, field, value string) func(*testing.T) {
	return func(t *testing.T) {
		testlab.Until(t, 2*stepTimeout, object+" has "+value, func(ctx context.Context) error {
			have, err := a.shell.command(ctx, "kubectl get "+object+" -o 'jsonpath={"+field+"}'").CombinedOutput()
			return unless(err == nil && string(have) == value, "it has %s", have)
		})
	}
}

func (a *adviceLab) growthFaults() []commonFault {
	const expandSecret = "csi.storage.k8s.io/controller-expand-secret-"
	fault := func(name, pvc, named, advice string, edits ...string) commonFault {
		return commonFault{
			name: name,
			prepare: func(t *testing.T) {
				a.classWith(t, pvc, "storageclass-rbd.yaml", edits...)
				a.volumeOf(t, a.claimOf(t, pvc, pvc))
			},
			cause: func(t *testing.T) {
				a.shell.run(t, "kubectl patch pvc "+pvc+` -p '{"spec":{"resources":{"requests":{"storage":"600Mi"}}}}'`)
			},
			subject: "pvc/" + pvc, named: named, advice: advice,
			repair: func(t *testing.T, _ string) { a.why(t, "cluster", "PVCs: 1 stuck: default/"+pvc) },
			ended: func(t *testing.T) {
				a.await("pvc/"+pvc, ".status.conditions[?(@.type==\"FileSystemResizePending\")].status", "True")(t)
				a.why(t, "pvc/"+pvc, "Do: +start a pod that uses the PVC")
				a.mount(t, pvc, a.node)(t)
				a.await("pvc/"+pvc, ".status.capacity.storage", "600Mi")(t)
				a.why(t, "pvc/"+pvc, "No problem found")
			},
		}
	}

	return []commonFault{
		fault("the Secret for growing does not exist", "logs", "Secret rook-ceph/typo: does not exist", "copy of the operator's Secret",
			expandSecret+"name: rook-csi-rbd-provisioner", expandSecret+"name: typo"),
		fault("the class names no Secret for growing", "mail", "Secret for controller-expand: is not named", "kubectl patch pv",
			expandSecret, "# "),
	}
}

func (a *adviceLab) sharingFaults() []commonFault {
	const web = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: default}, spec: {selector: {matchLabels: {app: web}}, template: {
  metadata: {labels: {app: web}}, spec: {nodeSelector: {kubernetes.io/hostname: %s}, terminationGracePeriodSeconds: 1,
    containers: [{name: main, image: %q, command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /data}]}],
    volumes: [{name: data, persistentVolumeClaim: {claimName: web}}]}}}}`
	rolledOut := func(t *testing.T) { a.shell.run(t, "kubectl rollout status deployment/web --timeout=4m") }
	var mounted func(*testing.T)

	return []commonFault{{
		name: "a rollout hangs on a ReadWriteOnce volume",
		prepare: func(t *testing.T) {
			a.claimOf(t, "web", "rook-ceph-block")
			t.Cleanup(func() { a.cleanUp("delete deployment web") })
			a.lab.Apply(t, fmt.Sprintf(web, "node1", ceph.DriverImage))
			rolledOut(t)
		},
		cause:   func(t *testing.T) { a.lab.Apply(t, fmt.Sprintf(web, a.node, ceph.DriverImage)) },
		subject: "deployment/web", named: "PVC default/web: is ReadWriteOnce, and pod web-.* on node node1, which is healthy", advice: "strategy Recreate",
		repair: func(t *testing.T, _ string) {
			pod := a.lab.MustKubectl(t, "get", "pod", "-l", "app=web", "--field-selector=spec.nodeName="+a.node, "-o", "name")
			a.why(t, strings.TrimSpace(pod), "Do: .*strategy Recreate")
		},
		ended: rolledOut,
	}, {
		name:    "the block class is asked for a shared filesystem",
		cause:   func(t *testing.T) { a.claimOf(t, "shared", "rook-ceph-block", "ReadWriteOnce", "ReadWriteMany") },
		subject: "pvc/shared", named: "PersistentVolumeClaim default/shared: .*needs a CephFS class", advice: "with storageClassName rook-cephfs",
		repair: func(t *testing.T, _ string) {
			a.shell.run(t, "kubectl delete pvc shared")
			a.volumeOf(t, a.claimOf(t, "shared", "rook-cephfs", "ReadWriteOnce", "ReadWriteMany"))
		},
	}, {
		name: "a CephFS class names a block pool",
		cause: func(t *testing.T) {
			a.classWith(t, "files", "storageclass-cephfs.yaml", "myfs-replicated", "replicapool")
			a.claimOf(t, "files", "files")
		},
		subject: "pvc/files", named: "parameter pool of StorageClass files", advice: "set it to myfs-replicated in a new StorageClass files",
		repair: func(t *testing.T, _ string) {
			a.shell.run(t, "kubectl delete storageclass files")
			a.classWith(t, "files", "storageclass-cephfs.yaml")
		},
		ended: a.await("pvc/files", ".status.phase", "Bound"),
	}, {
		name: "the Secret for mounting does not exist",
		cause: func(t *testing.T) {
			a.classWith(t, "db", "storageclass-rbd.yaml", "rook-csi-rbd-node", "csi-rbd-secret")
			a.volumeOf(t, a.claimOf(t, "db", "db"))
			mounted = a.mount(t, "db", a.node)
		},
		subject: "pod/db-on-" + a.node, named: "Secret rook-ceph/csi-rbd-secret: does not exist", advice: "get secret rook-csi-rbd-node",
		ended: func(t *testing.T) { mounted(t) },
	}}
}

func (a *adviceLab) snapshotFaults() []commonFault {
	source := func(t *testing.T, name string) {
		a.volumeOf(t, a.claimOf(t, name, "rook-ceph-block"))
		t.Cleanup(func() { a.cleanUp("delete volumesnapshot " + name + "-snapshot") })
	}
	restore := func(t *testing.T, size string) {
		t.Cleanup(func() { a.cleanUp("delete pvc big-restore") })
		a.createExample(t, "default", "pvc-rbd-restore.yaml", "rbd-pvc", "big", "1Gi", size)
	}

	return []commonFault{{
		name:    "the Secret for snapshots does not exist",
		prepare: func(t *testing.T) { source(t, "photos") },
		cause: func(t *testing.T) {
			t.Cleanup(func() { a.cleanUp("delete volumesnapshotclass wrong") })
			a.createExample(t, "default", "snapshotclass-rbd.yaml", "csi-rbdplugin-snapclass", "wrong", "rook-csi-rbd-provisioner", "csi-snapshots")
			a.createExample(t, "default", "snapshot-rbd.yaml", "rbd-pvc", "photos", "csi-rbdplugin-snapclass", "wrong")
		},
		subject: "volumesnapshot/photos-snapshot", named: "Secret rook-ceph/csi-snapshots: does not exist", advice: "kubectl annotate",
		ended: a.await("volumesnapshot/photos-snapshot", ".status.readyToUse", "true"),
	}, {
		name: "a restore is smaller than its snapshot",
		prepare: func(t *testing.T) {
			source(t, "big")
			a.createExample(t, "default", "snapshot-rbd.yaml", "rbd-pvc", "big")
			a.await("volumesnapshot/big-snapshot", ".status.readyToUse", "true")(t)
		},
		cause:   func(t *testing.T) { restore(t, "100Mi") },
		subject: "pvc/big-restore", named: "PersistentVolumeClaim default/big-restore: Pending: the PVC is smaller", advice: "at least the size",
		repair: func(t *testing.T, _ string) {
			a.shell.run(t, "kubectl delete pvc big-restore")
			restore(t, "300Mi")
		},
		ended: a.await("pvc/big-restore", ".status.phase", "Bound"),
	}}
}

// accidents are deletions by mistake. Following the beginning of the advice must keep the data.
func (a *adviceLab) accidents() []commonFault {
	var pv string
	withData := func(name string) func(*testing.T) {
		return func(t *testing.T) {
			a.volumeOf(t, a.claimOf(t, name, "rook-ceph-block"))
			a.mount(t, name, a.node)(t)
			a.shell.run(t, "kubectl exec "+name+"-on-"+a.node+" -- sh -c 'echo precious > /data/file && sync /data/file'")
			pv = a.lab.MustKubectl(t, "get", "pvc", name, "-o", "jsonpath={.spec.volumeName}")
		}
	}
	hasData := func(name string) func(*testing.T) {
		return func(t *testing.T) {
			a.mount(t, name, "node1")(t)
			a.shell.expect(t, "kubectl exec "+name+"-on-node1 -- cat /data/file", 0, "precious")
		}
	}

	return []commonFault{{
		name:    "a PVC was deleted by mistake",
		prepare: withData("wiki"),
		cause:   func(t *testing.T) { a.shell.run(t, "kubectl delete pvc wiki --wait=false") },
		subject: "pvc/wiki", named: "PersistentVolumeClaim default/wiki: deleted, and held by pod wiki-on-", advice: "by mistake, first keep its data",
		repair: func(t *testing.T, advice string) {
			a.shell.run(t, regexp.MustCompile(`kubectl patch pv .*}'`).FindString(advice), "kubectl delete pod wiki-on-"+a.node)
			a.await("pv/"+pv, ".status.phase", "Released")(t)
			a.shell.run(t, regexp.MustCompile(`kubectl patch pv .*`).FindString(a.why(t, "pv/"+pv, "Do: +to let a new PVC of that name")))
			a.claimOf(t, "wiki", "rook-ceph-block")
		},
		ended: hasData("wiki"),
	}, {
		name:    "a PersistentVolume was deleted by mistake",
		prepare: withData("shop"),
		cause:   func(t *testing.T) { a.shell.run(t, "kubectl delete pv "+pv+" --wait=false") },
		subject: "pvc/shop", named: "PersistentVolume of PVC default/shop: deleted", advice: "change-an-existing-volume",
		repair: func(t *testing.T, _ string) {
			a.shell.run(t, "kubectl delete pod shop-on-"+a.node)
			dir := t.TempDir()
			a.shell.run(t, guide.Page("operations/troubleshooting.md").Section(t, "Change an existing volume", "$PV", pv, "pv.yaml", dir+"/pv.yaml")...)
		},
		ended: hasData("shop"),
	}, {
		name:    "a pool was deleted by mistake",
		prepare: withData("blog"),
		cause:   a.kubectl("delete cephblockpool replicapool --wait=false"),
		subject: "cephblockpool/replicapool", named: "CephBlockPool rook-ceph/replicapool: .*deletion waits for", advice: "if the deletion was a mistake",
		repair: func(t *testing.T, advice string) {
			// The command has a line of its own, so no punctuation separates it from the words that follow it in advice.
			undo := regexp.MustCompile(`kubectl castellan -n \S+ restore-deleted`).FindString(advice)
			a.shell.run(t, undo+" --confirm yes", "kubectl delete pod blog-on-"+a.node)
		},
		skipCommand: true,
		ended:       hasData("blog"),
	}}
}

func (a *adviceLab) startFaults() []commonFault {
	kubeletDir := func(value string) func(*testing.T) {
		return a.kubectl("patch driver " + blockDriver + ` --type merge -p '{"spec":{"nodePlugin":{"kubeletDirPath":` + value + `}}}'`)
	}

	return []commonFault{{
		name: "the driver has the wrong kubelet directory",
		prepare: func(t *testing.T) {
			// A kubelet that ran earlier has left its directories.
			for _, node := range []string{"node1", "node2", "node3"} {
				a.lab.MustExec(t, node, "sh", "-c", "mkdir -p /var/lib/old && mount -t tmpfs tmpfs /var/lib/old && mount --make-shared /var/lib/old && "+
					"cd /var/lib/old && mkdir pods plugins plugins_registry")
			}
		},
		cause:   kubeletDir(`"/var/lib/old"`),
		subject: "sc/rook-ceph-block", named: "Pod .*: runs, but has not registered the driver", advice: "kubeletDirPath",
		repair: func(t *testing.T, _ string) { kubeletDir("null")(t) },
	}, {
		name: "an OSD has no address in the cluster network",
		cause: func(t *testing.T) {
			a.cephCommands("config set osd." + a.osd + " cluster_network 192.0.2.0/24")(t)
			a.kubectl("delete pod -l app=rook-ceph-osd,ceph-osd-id=" + a.osd)(t)
		},
		subject: "osd." + a.osd, named: "osd." + a.osd + " on node .*: failed in container .*the node has no address in Ceph's network", advice: "cluster_network",
		repair: func(t *testing.T, _ string) {
			a.why(t, "pool/replicapool", `pool replicapool: serves I/O; [1-9]\d* of \d+ PGs are degraded`)
			a.cephCommands("config rm osd." + a.osd + " cluster_network")(t)
		},
	}}
}
