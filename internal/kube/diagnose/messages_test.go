package diagnose

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/test/lib/guide"
)

// The tests in this file run the examples in testdata through the tables of known failures, and compare the results with the golden files there.

var update = flag.Bool("update", false, "write the golden files, and the table of parameters in docs/reference/failures.md")

// stage begins the kubelet's message about a volume that it cannot stage.
const stage = `MountVolume.MountDevice failed for volume "pvc-1" : `

// unabridged expands the abbreviations in a message of testdata, and removes the marks « and ».
var unabridged = strings.NewReplacer(
	"PROVISION ", `failed to provision volume with StorageClass "fast": `,
	"ATTACH ", `AttachVolume.Attach failed for volume "pvc-1" : `,
	"STAGE ", stage,
	"PUBLISH ", `MountVolume.SetUp failed for volume "pvc-1" : `,
	"MAP ", stage+"rpc error: code = Internal desc = rbd: map failed with error an error (exit status 1) occurred while running rbd args: "+
		"[--id csi-rbd-node -m 10.96.0.7:3300 --keyfile=***stripped*** map replicapool/csi-vol-1 --device-type krbd --options noudev], "+
		"rbd error output: rbd: sysfs write failed\n",
	"MOUNT ", stage+"rpc error: code = Internal desc = an error (exit status 32) occurred while running mount args: "+
		"[-t ceph 10.96.0.7:3300:/volumes/csi/csi-vol-1/2 /globalmount -o name=csi-cephfs-node,secretfile=/tmp/csi/keys/keyfile-1,mds_namespace=myfs,_netdev] "+
		"stderr: unable to get monitor info from DNS SRV with service name: ceph-mon\n"+
		"2027-01-02T10:00:00.000+0000 7f2a -1 failed for service _ceph-mon._tcp\n",
	"LOG ", "debug 2027-01-02T10:00:00.000+0000 7f514a6b9cc0 ",
	`\n`, "\n", "«", "", "»", "",
)

// examples returns the lines of a file in testdata, without its comments.
func examples(t *testing.T, name string) []string {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || strings.HasPrefix(line, "# ") })
}

// marked returns the part of a message between « and », which stands for the example in a golden file.
func marked(message string) string {
	if part := regexp.MustCompile(`«(.*)»`).FindStringSubmatch(message); part != nil {
		return part[1]
	}
	return ""
}

// requireExamples fails for each row of a table whose cause no example has given.
func requireExamples(t *testing.T, explained string, table []failure) {
	for _, row := range table {
		if !strings.Contains(explained, Volume{}.Expand(row.cause)) {
			t.Errorf("no example in testdata has the cause %q", row.cause)
		}
	}
}

// explanation returns the entry of a golden file for an example. source is the drivers or the program that it comes from.
func explanation(source, example, cause, remedy string) string {
	return fmt.Sprintf("%s: %s\n  cause:  %s\n  remedy: %s\n", source, example, cause, cmp.Or(remedy, "none"))
}

// requireGolden compares text with a file in testdata. With -update, it writes the file first.
func requireGolden(t *testing.T, name, got string) {
	path := "testdata/" + name
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s has changed; if that is intended, run with -update (-want +got):\n%s", path, diff)
	}
}

func TestVolumeMessages(t *testing.T) {
	var explained strings.Builder
	for _, line := range examples(t, "messages.txt") {
		if strings.HasPrefix(line, "## ") {
			explained.WriteString(line + "\n")
			continue
		}

		drivers, abridged, _ := strings.Cut(line, " | ")
		message := unabridged.Replace(abridged)
		var v Volume
		if drivers != "None" {
			v.Driver = "DRIVER"
		}
		if strings.Contains(message, "pvc-1") && !strings.HasPrefix(abridged, "PROVISION") {
			v.PV = "PV"
		}

		cause, steps := v.Explain(message)
		remedy := steps.String()
		if cause == "" || remedy == "" || regexp.MustCompile(`\{[a-z ]+\}`).MatchString(cause+remedy) {
			t.Errorf("Explain(%q) = %q, %q, want a cause and a remedy without placeholders", message, cause, remedy)
		}
		explained.WriteString(explanation(drivers, marked(abridged), cause, remedy))
	}

	requireExamples(t, explained.String(), slices.Concat(kubernetesFailures, driverFailures))
	requireGolden(t, "messages.golden", explained.String())
}

func TestTimeoutOfAnotherDriverIsNotAboutCeph(t *testing.T) {
	if cause, _ := (Volume{}).Explain(stage + "context deadline exceeded"); cause != "" {
		t.Errorf("the cause is %q, want none", cause)
	}
}

func TestExits(t *testing.T) {
	var explained strings.Builder
	for _, line := range examples(t, "exits.txt") {
		fields := strings.SplitN(line+" ", " | ", 3) // the space completes the last separator if the log is empty
		program, code, log := fields[0], fields[1], strings.TrimSpace(fields[2])
		exitCode, _ := strconv.Atoi(code)

		p := &corev1.Pod{Status: ended(int32(exitCode), "Error", unabridged.Replace(log))}
		if exitCode == 0 { // the kubelet could not create the container
			p.Status = waiting("CreateContainerError", unabridged.Replace(log))
		}
		p.Status.ContainerStatuses[0].Name = program
		p.Spec.NodeName = "NODE"
		switch program {
		case "driver":
			p.Labels = map[string]string{"app": "rbd.csi.ceph.com-nodeplugin"}
		case "application":
			p.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}}
		default:
			p.Labels = map[string]string{"app": "rook-ceph-" + program, "ceph_daemon_type": program, "ceph_daemon_id": "ID"}
		}

		d := Inspect(p)
		_, because, _ := strings.Cut(d.Problem, ", because ")
		cause, _, _ := strings.Cut(because, ": ")
		if cause == "" || strings.Contains(d.Remedy.String(), "{") || strings.Contains(d.Problem, "2027-") || strings.Contains(d.Problem, "0x") {
			t.Errorf("%s: the diagnosis is %q, want a cause, without placeholders, times and addresses", line, d.AsProblem())
		}
		explained.WriteString(explanation(program, cmp.Or(marked(log), "exit code "+code), cause, d.Remedy.String()))
	}

	requireExamples(t, explained.String(), exits)
	requireGolden(t, "exits.golden", explained.String())
}

func TestParameters(t *testing.T) {
	const valid = `clusterID=c pool=p fsName=f nfsCluster=n server=s dataPool=d volumeNamePrefix=v- encrypted=true encryptionType=file backingSnapshot=false
		imageFeatures=layering,fast-diff,object-map,deep-flatten,exclusive-lock objectSize=4194304 secTypes=sys,krb5i csi.storage.k8s.io/fstype=xfs
		mapOptions=krbd:crush_location=zone:a;nbd:try-netlink unmapOptions=force csi.storage.k8s.io/node-stage-secret-namespace=n unknown=ignored`

	// For each driver, the table maps a change of the valid parameters to the parameter that it makes bad, or to "" for none.
	// A change consists of words: "name=value" sets a parameter, and a bare name removes it.
	refused := map[string]bool{}
	for driver, changes := range map[csiv1.DriverType]map[string]string{
		csiv1.RBDDriver: {
			"": "",
			"mounter=rbd-nbd imageFeatures=layering,exclusive-lock,journaling": "",
			`pool topologyConstrainedPools=[{"poolName":"a"}]`:                 "",

			"clusterID":                        "clusterID",
			"pool":                             "pool",
			"dataPool=":                        "dataPool",
			"topologyConstrainedPools=a,b":     "topologyConstrainedPools",
			"imageFeatures=layering,fast-diff": "imageFeatures",
			"imageFeatures=striping":           "imageFeatures",
			"imageFeatures=":                   "imageFeatures",
			"imageFeatures=exclusive-lock,journaling": "imageFeatures",
			"stripeUnit=4096":                         "stripeCount",
			"stripeUnit=4k stripeCount=8":             "stripeUnit",
			"objectSize=3000":                         "objectSize",
			"mapOptions=crush_location=zone:a":        "mapOptions",
			"unmapOptions=rbd:force":                  "unmapOptions",
			"csi.storage.k8s.io/fstype=ntfs":          "csi.storage.k8s.io/fstype",
			"encryptionType=luks":                     "encryptionType",
			"encrypted=yes":                           "encrypted",
			"volumeNamePrefix=":                       "volumeNamePrefix",
			"csi.storage.k8s.io/fsType=ext4":          "csi.storage.k8s.io/fsType",
		},
		csiv1.CephFSDriver: {"pool server": "", "fsName": "fsName", "mounter=rbd-nbd": "mounter", "backingSnapshot=no": "backingSnapshot"},
		csiv1.NFSDriver:    {"pool": "", "nfsCluster": "nfsCluster", "server": "server", "secTypes=kerberos": "secTypes"},
	} {
		for change, want := range changes {
			all := parameters{}
			for setting := range strings.FieldsSeq(valid + " " + change) {
				name, value, isSet := strings.Cut(setting, "=")
				all[name] = value
				if !isSet {
					delete(all, name)
				}
			}

			var got []string
			for _, bad := range Parameters(driver, all) {
				got = append(got, bad.Name)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s with %q: the bad parameters are %q, want %q", driver, change, got, want)
			}
			refused[want] = true
		}
	}

	// Every rule must have a case above, and a row in the reference.
	var page strings.Builder
	page.WriteString("\n| Parameter | Drivers | Must be |\n|---|---|---|\n")
	for _, p := range classParameters {
		if !refused[p.name] {
			t.Errorf("no case has a bad value for %s", p.name)
		}
		var drivers []string
		for _, d := range p.drivers {
			drivers = append(drivers, string(d))
		}
		page.WriteString(guide.Row("`"+p.name+"`", strings.Join(drivers, ", "), string(p.expected)))
	}
	guide.Failures.Generated(t, "parameters", page.String(), *update)
}
