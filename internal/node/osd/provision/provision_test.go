package provision

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Two blank disks become OSDs, and a second run changes nothing.
func TestTwoDisksThenNothing(t *testing.T) {
	fake := node("sdb", "sdc")
	report, states, err := provision(t, fake)
	if err != nil || report.State != Completed || len(report.OSDs) != 2 {
		t.Fatalf("got %+v, %v; want Completed with 2 OSDs", report, err)
	}
	if len(states) != 2 || states[0] != Orchestrating || states[1] != Completed {
		t.Errorf("states %v; want Orchestrating and Completed", states)
	}
	// They are created concurrently, so the id order is arbitrary.
	if got := []string{report.OSDs[0].Data.Serial, report.OSDs[1].Data.Serial}; !slices.Contains(got, "S-sdb") || !slices.Contains(got, "S-sdc") {
		t.Errorf("the records must name the disks: %v", got)
	}
	ran := len(fake.ran)
	report, _, err = provision(t, fake)
	if err != nil || report.State != Completed || len(report.OSDs) != 2 || len(fake.ran) != ran {
		t.Errorf("a second run must find both and do nothing: %+v, %v, ran %v", report, err, fake.ran[ran:])
	}
}

// mkfs fails on sdb, sdc is busy at the recheck, and sdd is never chosen. Only sde becomes an OSD.
func TestOneBadDiskDoesNotStopTheOther(t *testing.T) {
	fake := node("sdb", "sdc", "sdd", "sde")
	fake.failRuns = map[string]error{"/dev/sdb": errors.New("exit status 1: mkfs failed")}
	fake.busy = map[string]error{"/dev/sdc": errors.New("already in use")}
	fake.rejects = map[string]string{"/dev/sdd": "locked"}
	report, _, err := provision(t, fake)
	if err != nil {
		t.Fatal(err)
	}
	if report.State != Failed || !strings.Contains(report.Message, "1 of 3") || len(report.OSDs) != 1 || report.OSDs[0].Data.Path != "/dev/sde" {
		t.Errorf("got %+v; want Failed with 1 of 3 OSDs, on sde", report)
	}
	for _, ran := range fake.ran {
		if strings.Contains(ran, "sdc") || strings.Contains(ran, "sdd") {
			t.Errorf("wrote to a device that is not free: %s", ran)
		}
	}
	all := strings.Join(report.Problems, "\n")
	for _, want := range []string{"mkfs failed", "already in use"} {
		if !strings.Contains(all, want) {
			t.Errorf("problems %q do not contain %q", all, want)
		}
	}
	if report.Devices[2].Use || report.Devices[2].Reason != wire.Unavailable || !strings.Contains(report.Devices[2].Message, "locked") {
		t.Errorf("report of sdd: %+v; want Unavailable, because it is locked", report.Devices[2])
	}
}

// A file system is created on a disk between selection and provisioning.
func TestADiskThatIsTakenMeanwhileIsNotWrittenTo(t *testing.T) {
	fake := node("sdb", "sdc")
	fake.rejectsLater = map[string]string{"/dev/sdc": "Has a FileSystem"}
	report, _, err := provision(t, fake)
	if err != nil || report.State != Failed || len(fake.ran) != 1 || !strings.Contains(strings.Join(report.Problems, "\n"), "Has a FileSystem") {
		t.Errorf("got %+v, %v, ran %v; want Failed, with one command and the filesystem as a problem", report, err, fake.ran)
	}
}

// A command that exits 0 without creating an OSD on the disk has failed.
func TestSuccessIsVerifiedOnDisk(t *testing.T) {
	fake := node("sdb")
	report, err := Run(t.Context(), fake, noopPreparer{}, choice.Selection{UseAll: true}, choice.Facts{FSID: fsid}, func(context.Context, Report) error { return nil })
	if err != nil || report.State != Failed {
		t.Errorf("got %+v, %v; want Failed", report, err)
	}
}

// noopPreparer reports success without creating OSDs.
type noopPreparer struct{}

func (noopPreparer) Recover(context.Context) []string { return nil }

func (noopPreparer) Prepare(context.Context, prepare.Command, []device.Device) error { return nil }

func TestScanFailureIsNotAnEmptyNode(t *testing.T) {
	fake := node("sdb")
	fake.scanErr = errors.New("lsblk: exit status 1")
	report, states, err := provision(t, fake)
	if err == nil || report.State != Failed || states[len(states)-1] != Failed || len(fake.ran) != 0 {
		t.Errorf("got %+v, %v, %v; want an error, Failed stored, and nothing run", report, states, err)
	}
}

// Leftovers of an earlier run are reported and do not block other disks.
func TestRecoveryProblemsAreNonFatal(t *testing.T) {
	fake := node("sdb")
	fake.recoveryProblems = []string{"an OSD was begun on /dev/sdx, which is not there"}
	report, _, err := provision(t, fake)
	if err != nil || report.State != Completed || len(report.OSDs) != 1 || len(report.Problems) != 1 || report.Problems[0] != fake.recoveryProblems[0] {
		t.Errorf("got %+v, %v; want Completed with one OSD and that problem", report, err)
	}
}

// Plain OSDs are created with bounded concurrency.
func TestSeveralAtATime(t *testing.T) {
	names := []string{"sda", "sdb", "sdc", "sdd", "sde", "sdf", "sdg", "sdh", "sdi", "sdj"}
	fake := &concurrencyCounter{fakeNode: node(names...)}
	var devices []device.Device
	var commands []prepare.Command
	for _, d := range fake.devices {
		devices = append(devices, d)
		commands = append(commands, prepare.Command{Raw: true, Devices: []string{d.Path}, OSDs: 1})
	}
	errs := executeAll(t.Context(), fake, fake, append(commands, prepare.Command{Devices: []string{"/dev/gone"}}), devices)
	if len(errs) != 1 || !strings.Contains(errs[0].Error(), "/dev/gone") {
		t.Errorf("errors %v; want one, about /dev/gone", errs)
	}
	if fake.most < 2 || fake.most > maxParallel || fake.made != len(names) {
		t.Errorf("%d made, %d at a time; want all made, 2 to maxParallel at a time", fake.made, fake.most)
	}
}

// concurrencyCounter counts concurrent Prepare calls.
type concurrencyCounter struct {
	*fakeNode
	now, most, made int
}

func (c *concurrencyCounter) Prepare(context.Context, prepare.Command, []device.Device) error {
	c.mu.Lock()
	c.now++
	c.made++
	c.most = max(c.most, c.now)
	c.mu.Unlock()
	time.Sleep(5 * time.Millisecond) // makes the others overlap
	c.mu.Lock()
	c.now--
	c.mu.Unlock()
	return nil
}
