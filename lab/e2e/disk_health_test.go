//go:build lab

package e2e

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

//go:embed testdata/predict_failure.py
var predictFailure string

// TestSMART runs one OSD on an emulated SCSI disk that predicts its own failure, and one on a disk without
// SMART. Ceph must get that verdict through sudo and smartctl in the OSD's pod. It needs a lab of its own.
func TestSMART(t *testing.T) {
	k := startKernelCluster(t, plainA)
	k.ceph.OSDs = 2
	k.ceph.Config = append(k.ceph.Config, "osd_smart_report_timeout = 60") // the node is slow

	device := k.plugFailingSCSIDisk(t)
	k.create(t, fmt.Sprintf(`"nodes":[{"name":%q,"devices":[{"name":%q},{"name":%q}]}]`, kernelnode.Name, k.diskIn(t, plainA).ByPath(), path.Base(device)))
	withoutSMART := k.osdIn(t, plainA).ID
	failing := 1 - withoutSMART

	var devices []struct{ DevID string }
	noError(t, k.cephJSON(t.Context(), &devices, "device", "ls-by-daemon", fmt.Sprint("osd.", failing)))
	if len(devices) != 1 {
		t.Fatalf("Ceph lists the devices %+v for osd.%d, want one", devices, failing)
	}
	k.untilScraped(t, devices[0].DevID)

	// The operator would read the samples again only after six hours.
	k.restartOperator(t, false)
	k.untilNamed(t, failing, `SMART failed; node `+kernelnode.Name+`, serial \S+`)
	k.untilListed(t, "the other disk has no verdict", fmt.Sprintf(`(?m)^%d .* up, in +no SMART data$`, withoutSMART))
}

// plugFailingSCSIDisk adds a disk of the driver scsi_debug to the kernel node, and returns its path.
func (k *kernelCluster) plugFailingSCSIDisk(t *testing.T) string {
	t.Helper()
	const device = "/dev/sda" // the node has no other SCSI disk

	// An OSD needs 5 GiB, which the node's memory lacks, so the disk's sectors repeat every 205 MiB. The OSD fills much less
	// than that from the start of the disk, and the copy of its label at 1 GiB falls on 204 MiB.
	k.onNode(t, "modprobe", "sd_mod")
	k.onNode(t, "modprobe", "scsi_debug", "dev_size_mb=205", "virtual_gb=6", "delay=0")
	testlab.Until(t, time.Minute, "udev has named "+device, func(ctx context.Context) error {
		properties, err := k.g.Output(ctx, "udevadm", "info", "--query=property", device)
		return errors.Join(err, unless(strings.Contains(properties, "ID_SERIAL="), "its properties are %s", properties))
	})

	k.onNode(t, "python3", "-c", predictFailure, device)
	// smartctl's exit code is not 0 for a failing disk.
	if health := k.onNode(t, "sh", "-c", "smartctl --info --health "+device+" || true"); !strings.Contains(health, "[asc=5d,") {
		t.Fatalf("want smartctl on the node to report a predicted failure:\n%s", health)
	}
	return device
}

// untilScraped has Ceph run smartctl on all disks, until it has stored a failure of the given one.
func (k *kernelCluster) untilScraped(t *testing.T, deviceID string) {
	t.Helper()
	testlab.Until(t, 2*time.Minute, "Ceph has stored that "+deviceID+" fails SMART", func(ctx context.Context) error {
		if _, err := k.ceph.Tool(ctx, nil, "ceph", "device", "scrape-health-metrics"); err != nil {
			return err
		}
		samples, err := k.ceph.Tool(ctx, nil, "ceph", "device", "get-health-metrics", deviceID)
		failed := regexp.MustCompile(`"passed":\s*false`).Match(samples)
		return errors.Join(err, unless(failed, "its samples begin with %.4000s", samples))
	})
}

// collectCrashes starts the crash collectors, which the lab's cluster lacks, and archives earlier crashes.
func (k *kernelCluster) collectCrashes(t *testing.T) {
	t.Helper()
	k.patch(t, `{"spec":{"crashCollector":{"disable":false}}}`)
	testlab.Until(t, stepTimeout, "a crash collector runs on the kernel node", func(ctx context.Context) error {
		all, err := k.deployments(ctx)
		status := all["rook-ceph-crashcollector-"+kernelnode.Name].Status
		return errors.Join(err, unless(status.ReadyReplicas == 1, "its status is %+v", status))
	})
	k.mustCeph(t, "crash", "archive-all")
}

// untilListed waits until the output of "osd ls" matches a pattern. The operator looks at the disks once a minute.
func (k *kernelCluster) untilListed(t *testing.T, what, pattern string) {
	t.Helper()
	sh := k.terminal(t)
	testlab.Until(t, stepTimeout, "osd ls shows that "+what, func(ctx context.Context) error {
		list, err := sh.command(ctx, "COLUMNS=1000 kubectl castellan osd ls -o wide").CombinedOutput()
		if err == nil && regexp.MustCompile(pattern).Match(list) {
			t.Logf("osd ls:\n%s", list)
			return nil
		}

		time.Sleep(3 * time.Second)
		crashes, _ := k.ceph.Tool(ctx, nil, "ceph", "crash", "ls-new", "-f", "json") // only for the message
		return errors.Join(err, ctx.Err(), fmt.Errorf("want %q in:\n%s\nThe new crashes are %.6000s", pattern, list, crashes))
	})
}

// untilNamed waits until "osd ls" describes the disk of an OSD with the pattern. "why" must then do so too, and advise a replacement.
func (k *kernelCluster) untilNamed(t *testing.T, id int, description string) {
	t.Helper()
	disk := fmt.Sprintf(`disk of osd\.%d: %s`, id, description)
	k.untilListed(t, fmt.Sprintf("the disk of osd.%d is failing", id), fmt.Sprintf(`(?ms)^%d [^\n]* FAILING: .*^Failing %s`, id, disk))

	for subject, want := range map[string]string{
		fmt.Sprint("osd.", id): fmt.Sprintf(`Cause: %s.*\nDo: .*osd replace %d`, disk, id),
		"cluster":              disk,
	} {
		// The exit code only says whether there is a problem.
		answer := k.terminal(t).run(t, "kubectl castellan why "+subject+" || true")
		t.Logf("why %s:\n%s", subject, answer)
		if !regexp.MustCompile(want).Match(unwrap("why", []byte(answer))) {
			t.Errorf("want %q in the answer to why %s", want, subject)
		}
	}
}
