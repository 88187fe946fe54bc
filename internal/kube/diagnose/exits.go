package diagnose

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/health"
)

// exits are the known reasons why a container ends at its start. Each row is when(pattern, cause, remedy), and expandForPod
// fills in the names in braces.
//
// A pattern is matched against "program: line" for each line of the log. The program is the type of a Ceph daemon,
// "activate", "driver", "application" or "other".
//
// A row has a remedy only if its line can have no other cause.
//
// The first row that matches wins. A daemon logs both a cause and its consequences, so the cause's row must come first.
// The texts are those of Ceph 20.2.4 and ceph-csi.
var exits = []failure{
	// The image and the node
	when(`exec format error|no match for platform`,
		"the image is for another CPU architecture", do("change {image} to one that is built for the CPU architecture of node {node}")),
	when(`CPU does not support|Illegal instruction|exit code 132$`,
		"the node's CPU is too old for the image",
		do("change {image} to an image for older CPUs; if node {node} is a virtual machine, give it the host's CPU type instead")),
	when(`is not a shared (or slave )?mount`,
		"mounts cannot propagate between the pod and the node",
		do("on node {node}, also at each boot and before its kubelet starts, run").Command("mount --make-rshared /")),
	when(`error mounting .*volume-subpaths/.*no such file or directory`,
		"a ConfigMap or Secret changed while the kubelet mounted one of its files", do("unless the kubelet's next try works, delete the pod").Command(deletePod)),
	when(`(secret|configmap) "[^"]*" not found|couldn't find key \S+ in (Secret|ConfigMap)`,
		"a Secret or ConfigMap that it needs is missing or incomplete", do("restore it, or correct its name in {metadata}")),
	when(`pthread_create failed|Thread::try_create|Thread.cc.*FAILED ceph_assert\(ret == 0\)|can't start new thread`,
		"it may not start more threads", do("raise podPidsLimit in the kubelet's configuration of node {node} to 4096 or more")),
	when(`Too many open files|too many open files`,
		"it may not open more files",
		do("raise LimitNOFILE of the container runtime on node {node} to 1048576, and its sysctl fs.inotify.max_user_instances to 8192")),
	when(`bad_alloc|Cannot allocate memory`, "it gets no more memory", do("free memory on node {node}, or raise the memory in {resources}")),

	// Applications
	when(`^application: .*(No space left on device|no space left on device|Disk quota exceeded)`,
		"its volume is probably full", nil),
	when(`^application: .*(?i:read-only file system|input/output error|transport endpoint)`,
		"its volume is probably read-only, or broken until it is mounted again, as after an outage of Ceph", nil),
	when(`^application: .*(lost\+found|exists but is not empty)`,
		"it wants an empty directory, and a new ext4 volume has lost+found", do("mount the volume with a subPath, and move any existing data there first")),
	when(`^application: .*(?i:(mkdir|open|chown|chmod|touch|creat|writ|director|folder).*(permission denied|not permitted))`,
		"its user probably may not write to its volume, which belongs to root unless the pod has securityContext.fsGroup", nil),

	// The CSI drivers
	when(`running modprobe args: \[(?P<module>[\w-]+)\]`,
		"the node lacks a kernel module",
		do("install the kernel module {module} on node {node} and load it at boot; if the node needs no such volumes, exclude it with {placement}")),
	when(`^driver: .*(flag provided but not defined|unknown flag|unrecognized feature gate)`,
		"the image does not know one of its arguments", do("use the chart's versions in {image}, or remove the argument from containerExtraArgs of the Driver")),
	when(`^driver: .*missing domain labels`,
		"the node lacks a topology label", do("give node {node} each label in spec.nodePlugin.topology.domainLabels of the Driver")),
	when(`^driver: .*is forbidden: User`,
		"its ServiceAccount lacks a permission", do("upgrade the chart ceph-csi-drivers, or apply the driver's file in deploy/csi/rbac")),
	when(`^driver: .*(dial tcp \S+:6?443: |stopped leading|leader election lost)`,
		"it does not reach the API server in time", nil),
	when(`^driver: .*(Registration process failed|Failed to connect to the CSI driver)`,
		"the driver or the kubelet does not answer on its socket",
		do("set spec.nodePlugin.kubeletDirPath of the Driver to the --root-dir of the kubelet of node {node}; if it is right, restart that kubelet")),

	// Settings
	when(daemon+`(?i:error (reading|parsing) config|parse[_ ]error|unable to parse|unrecognized (arg|option))`,
		"Ceph cannot read a setting", do("correct that setting in ConfigMap rook-config-override or spec.cephConfig")),
	when(`unable to find any IP(v[46])? address in networks|Failed to pick (public|cluster) address`,
		"the node has no address in Ceph's network",
		do("give node {node} an address in that network, or correct spec.network.addressRanges and ipFamily, "+
			"or public_network and cluster_network in Ceph's settings")),
	when(`on disk data includes unsupported features|The disk uses features unsupported|recorded min_mon_release|not writeable with daemon features`,
		"its data is of another Ceph release", do("keep its data, and set {image} back to the release that last ran; Ceph cannot be downgraded")),

	// Disks
	when(`io_setup\(2\) failed`, "the node has no asynchronous I/O contexts left", do("raise the sysctl fs.aio-max-nr on node {node} to 1048576")),
	when(`is another ceph-osd still running|failed to lock \S*block|While lock file: `,
		"another process has its store open", do("delete no lock; stop the other pod or program on node {node} that has it open, which fuser names")),
	when(`^osd: .*(enospc|ENOSPC|No space left)`,
		"its disk is too full to start",
		do("wipe nothing, and stop the applications that write").
			Then("enlarge its disk or PVC, or add OSDs until Ceph has all data without it, and only then replace it").Command(replaceOSD)),
	when(daemon+`(No space left|concerning levels of available storage)|^mon: exit code 28$`,
		"its filesystem is nearly full",
		do("free space on the filesystem of spec.dataDirHostPath on node {node}, but delete nothing in that directory; or expand the daemon's PVC if it has one")),
	when(`^osd: .*Input/output error`, "it cannot read or write its disk",
		do("check the disk's cable and the kernel's log on node {node}").And(replaceDisk)),
	when(`^(mon|mgr|mds): .*(Input/output error|Read-only file system)`,
		"it cannot read or write its directory", do("check the daemon's disk and the kernel's log on node {node}")),
	when(`open got: \(16\)`, "its disk is still in use, as it is until the previous pod has stopped", nil),
	when(`missing 'type' file|monitor data directory at .* (does not exist|is empty)`,
		"its directory has been emptied, or is not mounted",
		do("mount the filesystem of spec.dataDirHostPath on node {node} if it has one").
			Then("delete the pod, whose init containers check the directory again").Command(deletePod)),

	// The daemon's place in the cluster
	when(`must have been removed|removed from monmap`,
		"the mon was removed from the monmap",
		do("keep its store, and leave it to the operator, which replaces it if the others have quorum").Guide("operations/mons.md")),
	when(`osdmap says I am destroyed`, "the OSD was destroyed in Ceph", do("keep its disk until all PGs are active+clean, and then follow the condition OSDsUp")),
	when(`unable to update_crush_location|mon_cmd_maybe_osd_create fail`,
		"the mons refuse its place in the CRUSH map",
		do("give the topology labels of node {node} values that no bucket of another type has, such as a zone that is named like a region")),
	when(`unable to obtain rotating service keys`, "it gets no valid tickets, as when the clock of its node differs from those of the mons", nil),
	when(`type=key .*Malformed input`,
		"its Ceph release cannot read its key", do("set {image} back to a release that knows the key type aes256k")),
	when(`handle_auth_bad_method|init authentication failed|unable to find a keyring|keyring not found`,
		"the mons do not accept its key",
		do("the operator gives it Ceph's key within a minute; if it still fails then, delete the pod").Command(deletePod).
			Then("a restore of etcd needs more").Guide("operations/key-rotation.md#after-restoring-an-etcd-snapshot")),
	when(`failed to fetch mon config|authenticate timed out`,
		"the mons do not answer it", do("check that the mons have quorum, and that node {node} reaches them on "+health.MonPorts)),

	// Gateways
	when(`failed to (use|add) ssl_(certificate|private_key)|no ssl_certificate configured`,
		"it cannot use its certificate", do("put a PEM certificate with its own unencrypted key into the Secret of spec.gateway.sslCertificateRef")),
	when(`failed to load (zone|realm)|[Cc]annot find zone`,
		"Ceph lacks the gateway's zone", do("restore the pool .rgw.root if it was deleted, or apply the CephObjectRealm, CephObjectZoneGroup and CephObjectZone")),
	when(`Initialization timeout, failed to initialize|Couldn't init storage provider|Recovery backend initialization failed|Failed to connect to cluster|`+
		`Unable to connect to cluster`,
		"its pools do not answer", nil),
	when(`^nfs: .*(Error while parsing|Error setting parameters|Errors found in configuration)`,
		"Ganesha cannot read its configuration", do("undo what was last added with ceph nfs cluster config set or ceph nfs export apply")),
	when(`^mds: .*(MDCache|MDLog|Server|journal|InoTable|SessionMap)\.cc.*(FAILED ceph_assert|ceph_abort)`,
		"it has met metadata that it cannot process",
		do("reset no journal, and stop the clients").Then("try the latest patch release in {image}").
			Then("before any repair, export the journal").Guide("https://docs.ceph.com/en/latest/cephfs/disaster-recovery-experts/")),
}

const (
	// daemon begins a pattern that applies only to Ceph's daemons.
	daemon = `^(?:mon|mgr|osd|mds|rgw|nfs|rbd-mirror|fs-mirror|nvmeof): .*`

	deletePod  = "kubectl -n {namespace} delete pod {pod}"
	replaceOSD = "kubectl castellan -n {namespace} osd replace {id}"
)

var replaceDisk = do("if the disk has failed, replace it").Command(replaceOSD)

// Exit looks for a known reason in what a container of a pod has logged before it ended. It returns the cause, followed
// by the line that shows it, and the remedy if there is one. The cause is "" if the log shows none.
func Exit(pod *corev1.Pod, container, log string) (cause string, remedy advice.Remedy) {
	program := programOf(pod, container)
	lines := strings.Split(log, "\n")
	for _, row := range exits {
		for _, line := range lines {
			match := row.pattern.FindStringSubmatch(program + ": " + line)
			if match == nil {
				continue
			}

			remedy = expandForPod(pod, container, row.remedy)
			if i := row.pattern.SubexpIndex("module"); i > 0 {
				remedy = remedy.Fill(strings.NewReplacer("{module}", nameOr(match[i], "MODULE")).Replace)
			}
			return row.cause + ": " + quote(line), remedy
		}
	}
	return "", nil
}

// programOf returns the word that stands for a container at the start of the lines that exits are matched against.
func programOf(p *corev1.Pod, container string) string {
	hasPVC := slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil || v.Ephemeral != nil })
	app := p.Labels["app"]
	switch {
	case container == "activate":
		return container
	case strings.Contains(app, ".csi.ceph.com-"):
		return "driver"
	case hasPVC && !strings.HasPrefix(app, "rook-"):
		return "application"
	}
	return cmp.Or(p.Labels["ceph_daemon_type"], "other")
}

// expandForPod replaces the names in braces in a remedy for a container.
func expandForPod(p *corev1.Pod, container string, remedy advice.Remedy) advice.Remedy {
	f := containerFields(p, container)
	return remedy.Fill(strings.NewReplacer(
		"{namespace}", nameOr(p.Namespace, "NAMESPACE"), "{pod}", nameOr(p.Name, "POD"),
		"{node}", nameOr(p.Spec.NodeName, "NODE"), "{id}", nameOr(p.Labels["ceph_daemon_id"], "ID"),
		"{image}", string(f.image), "{resources}", string(f.resources), "{placement}", string(f.placement), "{metadata}", string(f.metadata),
	).Replace)
}

// volatile matches the colors in a line of Ceph's log, and the addresses that differ with each start.
var volatile = regexp.MustCompile("\x1b\\[[\\d;]*m|0x[0-9a-f]{12} ")

// quote prepares a log line for a status message. It removes cephx keys, and the parts that differ with each start.
func quote(line string) string {
	return clean(volatile.ReplaceAllString(logPrefix.ReplaceAllString(line, ""), ""))
}
