//go:build lab

package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// smallDiskNode keeps its mon's store on a small filesystem, which a fault fills.
const smallDiskNode = "node1"

const blockDriver = ceph.Namespace + ".rbd.csi.ceph.com"

// commonFaults returns the rows for a running cluster. Those that restart daemons come last, because they leave warnings behind.
func (a *adviceLab) commonFaults() []commonFault {
	return slices.Concat(a.poolFaults(), a.spaceFaults(), a.clientFaults(), a.settingFaults(), a.daemonFaults(), a.machineFaults())
}

// usedDisks is the row for a new installation.
func (a *adviceLab) usedDisks() commonFault {
	return commonFault{
		name: "the disks were used before",
		prepare: func(t *testing.T) {
			a.lab.MustExec(t, smallDiskNode, "sh", "-c", "mkdir -p /var/lib/rook && mount -t tmpfs -o size=2g tmpfs /var/lib/rook")
			for _, node := range []string{"node2", "node3"} {
				a.lab.MustExec(t, node, "mkfs.ext4", "-q", "/dev/"+a.lab.Disks(t, node)[0].Name())
			}
			noError(t, a.ceph.Create(stepContext(t)))
			a.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "cephcluster/rook-ceph", "--for=jsonpath={.status.mon.inQuorum}=3", "--timeout=4m")
		},
		cause:   func(t *testing.T) { a.lab.Apply(t, readExample(t, "pool.yaml")) },
		subject: "cephblockpool/replicapool", named: "disk /dev/loop.* of node node2.*is not used: it holds a", advice: "wipefs",
		repair: func(t *testing.T, _ string) {
			answer := a.why(t, "cluster", "(?s)Cause: disk .* of node node2.*Cause: disk .* of node node3")
			steps := regexp.MustCompile(`wipe it on node (\w+): (wipefs --all \S+)`).FindAllStringSubmatch(answer, -1)
			if len(steps) != 2 {
				t.Fatalf("the answer has %d commands that wipe a disk, want one for each used disk:\n%s", len(steps), answer)
			}
			for _, step := range steps {
				a.lab.MustExec(t, step[1], "sh", "-c", step[2])
			}
		},
		ended: func(t *testing.T) {
			noError(t, a.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
		},
	}
}

func (a *adviceLab) poolFaults() []commonFault {
	// byHand creates a pool as an administrator would, and deletes it when the row ends.
	byHand := func(name string, commands ...string) func(*testing.T) {
		return func(t *testing.T) {
			t.Cleanup(func() {
				a.cleanUp("castellan ceph osd pool rm " + name + " " + name + " --yes-i-really-really-mean-it")
			})
			a.cephCommands("osd pool create " + name + " 4")(t)
			a.cephCommands(commands...)(t)
		}
	}
	return []commonFault{{
		name:    "more replicas than hosts",
		cause:   byHand("wide", "osd pool application enable wide rbd", "osd pool set wide size 4"),
		subject: "cluster", named: "pool wide: cannot become clean.*host", advice: "size 3",
	}, {
		name:    "a pool has no application",
		prepare: a.cephCommands("config set mgr mon_warn_on_pool_no_app_grace 0"),
		cause: func(t *testing.T) {
			byHand("untagged")(t)
			a.shell.run(t, "echo data | kubectl castellan rados -p untagged put object -")
		},
		subject: "cluster", named: "POOL_APP_NOT_ENABLED.*untagged", advice: "application enable untagged",
	}, {
		name:    "a pool has too few PGs",
		prepare: a.cephCommands("config set mgr mgr/pg_autoscaler/sleep_interval 5"),
		cause:   byHand("narrow", "osd pool application enable narrow rbd", "osd pool set narrow pg_autoscale_mode warn"),
		subject: "pool/narrow", named: "POOL_TOO_FEW_PGS.*narrow", advice: "pg_autoscale_mode on",
	}, {
		name: "a replica is corrupt",
		cause: func(t *testing.T) {
			byHand("rotten", "osd pool application enable rotten rbd")(t)
			a.shell.run(t, "echo precious | kubectl castellan rados -p rotten put object -")
			a.cephCommands("tell osd."+a.osd+" config set bluestore_debug_inject_read_err true",
				"tell osd."+a.osd+" injectdataerr rotten object", "osd pool deep-scrub rotten")(t)
		},
		subject: "cluster", named: "PG_DAMAGED.*in pool rotten", advice: "pg repair",
		ended: func(t *testing.T) { a.shell.expect(t, "kubectl castellan rados -p rotten get object -", 0, "precious") },
	}}
}

func (a *adviceLab) spaceFaults() []commonFault {
	// fill lowers the given ratios to just above the OSDs' usage, and then exceeds them by writing to a volume.
	var big ceph.PVC
	fill := func(ratios string) func(*testing.T) {
		return func(t *testing.T) {
			t.Cleanup(func() {
				a.cleanUp(`-n rook-ceph patch cephcluster rook-ceph --type merge ` +
					`-p '{"spec":{"storage":{"nearFullRatio":null,"backfillFullRatio":null,"fullRatio":null}}}'`)
			})
			limit := a.fullest(t) + 0.01
			big = a.createPVC(t, "pvc-rbd.yaml")
			a.shell.run(t, "kubectl castellan rbd bench --io-type write --io-size 4M --io-total 160M replicapool/"+a.volumeOf(t, big).VolumeAttributes["imageName"])
			a.patch(t, fmt.Sprintf(`{"spec":{"storage":{`+ratios+`}}}`, limit))
		}
	}
	deleteBig := func(t *testing.T) { a.lab.MustKubectl(t, "-n", big.Namespace, "delete", "pvc", big.Name) }

	return []commonFault{{
		name:    "the disks are nearly full",
		cause:   fill(`"nearFullRatio":%.3f`),
		subject: "cluster", named: `OSD_NEARFULL.*osd\.\d on node`, advice: "reclaim-space.md.*volume ls",
		ended: deleteBig,
	}, {
		name:    "the disks are full",
		cause:   fill(`"nearFullRatio":%.3[1]f,"backfillFullRatio":%.3[1]f,"fullRatio":%.3[1]f`),
		subject: "sc/rook-ceph-block", named: `OSD_FULL.*osd\.\d on node`, advice: "raise spec.storage.fullRatio by 0.01",
		repair: func(t *testing.T, _ string) {
			var osdMap struct {
				FullRatio float64 `json:"full_ratio"`
			}
			noError(t, a.cephJSON(t.Context(), &osdMap, "osd", "dump"))
			a.patch(t, fmt.Sprintf(`{"spec":{"storage":{"fullRatio":%.3f}}}`, osdMap.FullRatio+0.01))
		},
		ended: deleteBig,
	}, {
		name: "a pool has reached its quota",
		cause: func(t *testing.T) {
			a.shell.run(t, "echo data | kubectl castellan rados -p replicapool put first -", "echo data | kubectl castellan rados -p replicapool put second -")
			a.kubectl(`patch cephblockpool replicapool --type merge -p '{"spec":{"quotas":{"maxObjects":1}}}'`)(t)
		},
		subject: "sc/rook-ceph-block", named: "pool replicapool: has reached its quota", advice: "raise .* CephBlockPool replicapool",
		repair: func(t *testing.T, _ string) {
			a.kubectl(`patch cephblockpool replicapool --type merge -p '{"spec":{"quotas":{"maxObjects":100000}}}'`)(t)
		},
		skipCommand: true,
	}, {
		name: "a mon's disk is nearly full",
		cause: func(t *testing.T) {
			// The lab lowers Ceph's default, since its other mons share this machine's disk.
			a.cephCommands("tell mon." + a.daemonOn(t, "mon", smallDiskNode) + " config set mon_data_avail_warn 30")(t)
			a.lab.MustExec(t, smallDiskNode, "fallocate", "-l", "1500M", "/var/lib/rook/old.log")
		},
		subject: "cluster", named: "MON_DISK_LOW.*on node " + smallDiskNode, advice: "free space .* spec.dataDirHostPath",
		repair: func(t *testing.T, _ string) { a.lab.MustExec(t, smallDiskNode, "rm", "/var/lib/rook/old.log") },
	}}
}

func (a *adviceLab) clientFaults() []commonFault {
	claim := func(name string) ceph.PVC { return ceph.PVC{Namespace: "default", Name: name} }
	createClaim := func(t *testing.T, name, class string) {
		t.Cleanup(func() { a.cleanUp("delete pvc " + name) })
		a.createExample(t, "default", "pvc-rbd.yaml", "rook-ceph-block", class, "rbd-pvc", name)
	}
	bound := func(name string) func(*testing.T) { return func(t *testing.T) { a.volumeOf(t, claim(name)) } }
	pod := idlePod(claim("stranded"), a.node)

	return []commonFault{{
		name: "a class names the wrong pool",
		cause: func(t *testing.T) {
			t.Cleanup(func() { a.cleanUp("delete storageclass typo") })
			a.createExample(t, "default", "storageclass-rbd.yaml", "rook-ceph-block", "typo", "replicapool", "replica-pool")
			createClaim(t, "typo", "typo")
		},
		subject: "pvc/typo", named: "pool replica-pool: does not exist", advice: "correct pool in a new StorageClass typo",
		repair: func(t *testing.T, _ string) {
			a.lab.MustKubectl(t, "delete", "storageclass", "typo")
			a.createExample(t, "default", "storageclass-rbd.yaml", "rook-ceph-block", "typo")
		},
		ended: bound("typo"),
	}, {
		name: "the provisioner cannot reach Ceph",
		cause: func(t *testing.T) {
			addresses := a.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "app="+blockDriver+"-ctrlplugin", "-o", "jsonpath={.items[*].status.podIP}")
			for _, node := range []string{"node1", "node2", "node3"} {
				a.firewall(t, node, "prerouting", "ip saddr {"+strings.Join(strings.Fields(addresses), ",")+"} tcp dport {3300, 6789, 6800-7568}")
			}
			createClaim(t, "cut-off", "rook-ceph-block")
		},
		subject: "pvc/cut-off", named: "PersistentVolumeClaim default/cut-off", advice: "controller pods reach the mons on TCP ports 3300",
		repair: a.openFirewalls,
		ended:  bound("cut-off"),
	}, {
		name: "a node has no CSI plugin",
		prepare: func(t *testing.T) {
			createClaim(t, "stranded", "rook-ceph-block")
			bound("stranded")(t)
		},
		cause: func(t *testing.T) {
			a.kubectl("patch driver " + blockDriver + ` --type merge -p '{"spec":{"nodePlugin":{"affinity":{"nodeAffinity":{` +
				`"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[{"matchExpressions":[` +
				`{"key":"kubernetes.io/hostname","operator":"NotIn","values":["` + a.node + `"]}]}]}}}}}}'`)(t)
			a.kubectl("wait pod --for=delete -l app=" + blockDriver + "-nodeplugin --field-selector=spec.nodeName=" + a.node + " --timeout=2m")(t)

			t.Cleanup(func() { a.cleanUp("delete pod " + pod.Name) })
			noError(t, a.ceph.CreatePod(stepContext(t), pod))
		},
		subject: "pod/" + pod.Name, named: "CSI driver .*has no node plugin on " + a.node, advice: "spec.nodePlugin of Driver",
		repair: func(t *testing.T, _ string) {
			a.kubectl("patch driver " + blockDriver + ` --type merge -p '{"spec":{"nodePlugin":{"affinity":null}}}'`)(t)
		},
		ended: func(t *testing.T) {
			_, err := a.ceph.WaitPod(stepContext(t), pod, corev1.PodRunning)
			noError(t, err)
		},
	}, {
		name:    "a gateway's certificate has expired",
		cause:   func(t *testing.T) { a.applyCertificate(t, 15*time.Second) },
		subject: "obc/app-bucket", named: ".*gateway-tls.* expired", advice: "renewed certificate to Secret rook-ceph/gateway-tls",
		repair: func(t *testing.T, _ string) { a.applyCertificate(t, 24*time.Hour) },
	}}
}

func (a *adviceLab) settingFaults() []commonFault {
	var image string
	return []commonFault{{
		name:    "flags were forgotten",
		cause:   a.cephCommands("osd set noout", "osd set nodeep-scrub"),
		subject: "cluster", named: "OSDMAP_FLAGS.*noout", advice: "osd unset",
	}, {
		name:    "a host's flag was forgotten",
		cause:   a.cephCommands("osd set-group noout " + a.node),
		subject: "osd." + a.osd, named: "OSD_FLAGS.*host " + a.node, advice: "osd unset-group",
	}, {
		name:    "all IO is paused",
		cause:   a.cephCommands("osd pause"),
		subject: "sc/rook-ceph-block", named: "OSDMAP_FLAGS.*pause", advice: "osd unset pause",
	}, {
		name:    "an OSD was marked out",
		cause:   a.cephCommands("osd out " + a.osd),
		subject: "cluster", named: "osd." + a.osd + " on node " + a.node + ": up but out", advice: "osd in",
	}, {
		name:    "an OSD has no weight",
		cause:   a.cephCommands("osd crush reweight osd." + a.osd + " 0"),
		subject: "cluster", named: "osd." + a.osd + " on node " + a.node + ": has the CRUSH weight 0", advice: "crush reweight",
		repair: func(t *testing.T, _ string) {
			a.why(t, "pool/replicapool", "Cause: osd."+a.osd+" on node "+a.node+": has the CRUSH weight 0")
		},
	}, {
		name: "the Ceph image has a typo",
		cause: func(t *testing.T) {
			image = a.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "cephcluster/rook-ceph", "-o", "jsonpath={.spec.cephVersion.image}")
			a.patch(t, `{"spec":{"cephVersion":{"image":"localhost/ceph:typo"}}}`)
		},
		subject: "cluster", named: ".*localhost/ceph:typo", advice: "spec.cephVersion.image",
		repair: func(t *testing.T, _ string) { a.patch(t, `{"spec":{"cephVersion":{"image":"`+image+`"}}}`) },
	}}
}

func (a *adviceLab) daemonFaults() []commonFault {
	return []commonFault{{
		name:    "an OSD has crashed",
		cause:   func(t *testing.T) { a.signal(t, "app=rook-ceph-osd,ceph-osd-id="+a.osd, "ceph-osd", syscall.SIGSEGV) },
		subject: "cluster", named: "RECENT_CRASH.*osd." + a.osd + " on node " + a.node, advice: "crash archive-all",
	}, {
		name:    "two OSDs are stopped",
		cause:   a.kubectl("scale deployment rook-ceph-osd-0 rook-ceph-osd-1 --replicas=0"),
		subject: "sc/rook-ceph-block", named: ".*osd.0 is scaled to 0", advice: "--replicas=1",
		ended: func(t *testing.T) {
			a.obey(t, a.why(t, "cluster", "Cause: .*osd.1 is scaled to 0"))
		},
	}, {
		name:    "the filesystem was taken down",
		cause:   a.cephCommands("fs fail myfs"),
		subject: "cephfilesystem/myfs", named: "CephFilesystem rook-ceph/myfs: .*was taken offline", advice: "joinable true",
	}, {
		name:    "an OSD has too little memory",
		cause:   func(t *testing.T) { a.patch(t, `{"spec":{"resources":{"osd":{"limits":{"memory":"1Gi"}}}}}`) },
		subject: "cluster", named: `osd\.\d on node .*memory limit below`, advice: "raise the memory limit in spec.resources.osd",
		repair: func(t *testing.T, _ string) {
			a.patch(t, `{"spec":{"resources":{"osd":{"limits":{"memory":"1120Mi"}}}}}`)
		},
		ended: func(t *testing.T) {
			a.kubectl("wait cephcluster/rook-ceph --for=jsonpath={.status.components.osd.state}=Ready --timeout=4m")(t)
			a.cephCommands("crash archive-all")(t)
		},
	}, {
		name: "a node has a new taint",
		cause: func(t *testing.T) {
			a.lab.MustKubectl(t, "taint", "node", a.node, "dedicated=gpu:NoSchedule")
			a.kubectl("delete pod -l mon=" + a.mon)(t)
		},
		subject: "node/" + a.node, named: "Node " + a.node + ": has the taint dedicated=gpu:NoSchedule", advice: "kubectl taint",
	}, {
		name: "two mons have no node",
		cause: func(t *testing.T) {
			a.lab.MustKubectl(t, "cordon", smallDiskNode, a.node)
			a.kubectl("delete pod -l 'mon in (" + a.mon + "," + a.daemonOn(t, "mon", smallDiskNode) + ")'")(t)
		},
		subject: "cluster", named: "Node " + a.node + ": cordoned", advice: "uncordon",
		ended: func(t *testing.T) { a.obey(t, a.why(t, "cluster", "Cause: Node "+smallDiskNode+": cordoned")) },
	}}
}

func (a *adviceLab) machineFaults() []commonFault {
	var slot int
	return []commonFault{{
		name: "a firewall blocks a mon",
		cause: func(t *testing.T) {
			// Either mon of a pair may open their connection.
			a.firewall(t, a.node, "input", "iifname != lo tcp dport {3300, 6789}")
			a.firewall(t, a.node, "input", "iifname != lo tcp sport {3300, 6789}")
		},
		subject: "cluster", named: "mon." + a.mon + " on node " + a.node + ": out of quorum", advice: "node " + a.node + ": TCP ports 3300 and 6789",
		repair: a.openFirewalls,
	}, {
		name:    "a firewall blocks an OSD",
		cause:   func(t *testing.T) { a.firewall(t, a.node, "input", "iifname != lo tcp dport 6800-7568") },
		subject: "osd." + a.osd, named: "osd." + a.osd + " on node " + a.node + ": is flapping", advice: "node " + a.node + ": TCP ports 6800 to 7568",
		repair: func(t *testing.T, advice string) {
			// The OSD is up most of the time, and no answer may say that all is well.
			for _, subject := range []string{"node/" + a.node, "sc/rook-ceph-block", "cluster", "osd." + a.osd} {
				a.expect(t, "", "why "+subject, 0, "Cause: osd."+a.osd+" on node "+a.node+": is flapping")
			}
			a.openFirewalls(t, advice)
		},
	}, {
		name: "a disk has died",
		cause: func(t *testing.T) {
			disk := a.lab.Disks(t, a.node)[0]
			slot = disk.Slot
			a.lab.PullDisk(t, a.node, disk.Name())

			// A real disk would return errors now; a lab disk does so only when it is reopened.
			a.kubectl("delete pod -l app=rook-ceph-osd,ceph-osd-id=" + a.osd + " --grace-period=1 --wait=false")(t)
		},
		subject: "cluster", named: "osd." + a.osd + " on node " + a.node + ", disk with serial ", advice: "replace it: kubectl castellan .* osd replace",
		ended: func(t *testing.T) {
			a.why(t, "osd."+a.osd, "(?i)insert|blank disk|new disk")
			_, err := a.lab.Control.AddDisk(t.Context(), a.node, control.NewDisk{Size: 10 << 30, Slot: slot})
			noError(t, err)
		},
	}, {
		name:    "a node is off",
		cause:   func(t *testing.T) { a.lab.Node(t, a.node, control.Stop) },
		subject: "cluster", named: "Node " + a.node + ": ", advice: "start (?:it|the machine)",
		repair: func(t *testing.T, _ string) { a.lab.Node(t, a.node, control.Start) },
		// That is for a machine that does not come back.
		skipCommand: true,
	}, {
		name:    "the operator is stopped",
		cause:   a.kubectl("scale deployment rook-ceph-operator --replicas=0"),
		subject: "cephblockpool/replicapool", named: "Deployment rook-ceph/rook-ceph-operator: scaled to 0", advice: "--replicas=1",
	}}
}

// cephCommands returns a step that runs ceph commands.
func (a *adviceLab) cephCommands(commands ...string) func(*testing.T) {
	return func(t *testing.T) {
		for _, command := range commands {
			a.shell.run(t, "kubectl castellan ceph "+command)
		}
	}
}

// kubectl returns a step that runs kubectl in the cluster's namespace. A shell splits the arguments.
func (a *adviceLab) kubectl(arguments string) func(*testing.T) {
	return func(t *testing.T) { a.shell.run(t, "kubectl -n "+ceph.Namespace+" "+arguments) }
}

// cleanUp runs kubectl after a row, whose context has ended by then. What it removes may not exist.
func (a *adviceLab) cleanUp(arguments string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = a.shell.command(ctx, "kubectl "+arguments).Run()
}

// fullest returns the usage of the fullest OSD, from 0 to 1, once deleted data is gone.
func (a *adviceLab) fullest(t *testing.T) (usage float64) {
	testlab.Until(t, stepTimeout, "the usage is steady", func(ctx context.Context) error {
		var df struct {
			Nodes []struct{ Utilization float64 }
		}
		time.Sleep(5 * time.Second) // OSDs report their usage that often
		if err := a.cephJSON(ctx, &df, "osd", "df"); err != nil {
			return err
		}

		before := usage
		usage = 0
		for _, n := range df.Nodes {
			usage = max(usage, n.Utilization/100)
		}
		return unless(usage > 0 && before-usage < 0.001 && usage-before < 0.001, "it went from %.4f to %.4f", before, usage)
	})
	return usage
}

// firewall drops the matching packets at a hook of a node, until openFirewalls or the end of the row.
func (a *adviceLab) firewall(t *testing.T, node, hook, match string) {
	t.Cleanup(func() { a.openFirewalls(t, "") })
	a.lab.MustExec(t, node, "nft", "add table inet fault; add chain inet fault drops { type filter hook "+hook+" priority 0; }; "+
		"add rule inet fault drops "+match+" drop")
}

func (a *adviceLab) openFirewalls(t *testing.T, _ string) {
	for _, node := range []string{"node1", "node2", "node3"} {
		_, err := a.lab.Exec(context.Background(), node, "nft", "add table inet fault; delete table inet fault")
		noError(t, err)
	}
}

// applyCertificate gives the gateway a certificate that was issued an hour ago and lasts for the given time from now.
func (a *adviceLab) applyCertificate(t *testing.T, lasts time.Duration) {
	const host = "rook-ceph-rgw-my-store.rook-ceph.svc"
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	noError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lasts),
	}

	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	noError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	noError(t, err)
	a.lab.Apply(t, fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: gateway-tls, namespace: %s}, type: kubernetes.io/tls, "+
		"stringData: {tls.crt: %q, tls.key: %q}}", ceph.Namespace,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}
