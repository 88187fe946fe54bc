package logs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRotatesByAge(t *testing.T) {
	osd, file := startDaemon(t)
	osd.log("one")
	runOnce(t, file, t0.Add(23*time.Hour))
	osd.want("too young", map[string]string{"ceph-osd.1.log": "one"})

	runOnce(t, file, t0.Add(24*time.Hour))
	osd.want("old enough", map[string]string{"ceph-osd.1.log": "", "ceph-osd.1.log-20260103T030405Z.gz": "one"})

	osd.log("two")
	// The age counts from the last rotation, also in a container that started
	// since.
	if err := file.RunOnce(context.Background(), t0.Add(47*time.Hour), t0.Add(46*time.Hour)); err != nil {
		t.Error(err)
	}
	runOnce(t, file, t0.Add(47*time.Hour))
	osd.want("a day is not over", map[string]string{"ceph-osd.1.log": "two", "ceph-osd.1.log-20260103T030405Z.gz": "one"})
	runOnce(t, file, t0.Add(48*time.Hour))
	osd.want("a day is over", map[string]string{
		"ceph-osd.1.log": "", "ceph-osd.1.log-20260103T030405Z.gz": "one", "ceph-osd.1.log-20260104T030405Z.gz": "two",
	})
}

func TestRotatesBySize(t *testing.T) {
	osd, file := startDaemon(t)
	file.MaxSize = 5
	osd.log("1234")
	runOnce(t, file, t0.Add(time.Minute))
	osd.want("small", map[string]string{"ceph-osd.1.log": "1234"})
	osd.log("5")
	runOnce(t, file, t0.Add(2*time.Minute))
	osd.want("large", map[string]string{"ceph-osd.1.log": "", "ceph-osd.1.log-20260102T030605Z.gz": "12345"})
}

func TestLeavesNothingToRotate(t *testing.T) {
	osd, file := startDaemon(t)
	runOnce(t, file, t0.Add(100*time.Hour))
	osd.want("an empty log", map[string]string{"ceph-osd.1.log": ""})
	if err := os.Remove(osd.path); err != nil {
		t.Fatal(err)
	}
	runOnce(t, file, t0.Add(100*time.Hour))
	osd.want("no log", map[string]string{})
	file.Path = filepath.Join(filepath.Dir(osd.path), "no", "such", "directory.log")
	runOnce(t, file, t0.Add(100*time.Hour))
	if osd.reopens != 0 {
		t.Errorf("the daemon was asked to reopen %d times for nothing", osd.reopens)
	}
}

func TestRetention(t *testing.T) {
	osd, file := startDaemon(t)
	file.Keep = 2
	for day := 1; day <= 4; day++ {
		osd.log("day")
		runOnce(t, file, t0.Add(time.Duration(day)*24*time.Hour))
	}
	osd.want("the newest two", map[string]string{
		"ceph-osd.1.log": "", "ceph-osd.1.log-20260105T030405Z.gz": "day", "ceph-osd.1.log-20260106T030405Z.gz": "day",
	})
}

// A daemon that did not reopen goes on writing to the moved file: not a byte of
// it may be lost.
func TestLosesNothingWhileTheDaemonIsAway(t *testing.T) {
	osd, file := startDaemon(t)
	osd.err = errors.New("no answer")
	osd.log("one ")
	if err := file.RunOnce(context.Background(), t0.Add(24*time.Hour), t0); !errors.Is(err, osd.err) {
		t.Fatalf("err = %v, want the daemon's error", err)
	}
	osd.log("two")
	osd.want("moved, not compressed", map[string]string{"ceph-osd.1.log-20260103T030405Z": "one two"})
	osd.err = nil
	runOnce(t, file, t0.Add(25*time.Hour))
	osd.want("compressed as a whole", map[string]string{"ceph-osd.1.log": "", "ceph-osd.1.log-20260103T030405Z.gz": "one two"})
}

// A crash in the middle of compressing leaves the moved file and part of a new
// one.
func TestResumesAfterCrash(t *testing.T) {
	osd, file := startDaemon(t)
	for name, s := range map[string]string{"-20260102T040000Z": "moved", "-20260102T040000Z.tmp": "part of a comp"} {
		if err := os.WriteFile(osd.path+name, []byte(s), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	osd.log("now")
	runOnce(t, file, t0.Add(time.Hour))
	osd.want("finished", map[string]string{"ceph-osd.1.log": "now", "ceph-osd.1.log-20260102T040000Z.gz": "moved"})
}

// The directory is shared by all daemons of the cluster on the node.
func TestTouchesNoOtherFile(t *testing.T) {
	osd, file := startDaemon(t)
	file.Keep = 0
	dir := filepath.Dir(osd.path)
	others := map[string]string{
		"ceph-osd.10.log": "ten", "ceph-osd.10.log-20200101T000000Z": "ten", "ceph-osd.1.log-notes": "mine",
	}
	for name, s := range others {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(s), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	osd.log("one")
	runOnce(t, file, t0.Add(24*time.Hour))
	others["ceph-osd.1.log"] = ""
	others["ceph-osd.1.log-20260103T030405Z.gz"] = "one"
	osd.want("others untouched", others)
}

// A link to a secret takes the place first of the log, and then of a rotated file. The secret must be neither changed nor
// copied.
func TestFollowsNoLink(t *testing.T) {
	osd, file := startDaemon(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("key"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(osd.path); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret, osd.path); err != nil {
		t.Fatal(err)
	}
	if err := file.RunOnce(context.Background(), t0.Add(24*time.Hour), t0); err == nil {
		t.Error("a link in place of the log was rotated")
	}
	if err := os.Remove(osd.path); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret, osd.path+"-20260102T040000Z"); err != nil {
		t.Fatal(err)
	}
	runOnce(t, file, t0.Add(time.Hour))
	if b, err := os.ReadFile(secret); err != nil || string(b) != "key" {
		t.Errorf("the link's target is now %q, %v", b, err)
	}
	if matches, _ := filepath.Glob(osd.path + "*.gz"); len(matches) > 0 {
		t.Errorf("the link's target was compressed: %v", matches)
	}
}

func TestRun(t *testing.T) {
	osd, file := startDaemon(t)
	osd.log("one")
	osd.err = errors.New("no answer")
	ctx, cancel := context.WithCancel(context.Background())
	ticks, reported, ended := make(chan time.Time), make(chan error, 1), make(chan struct{})
	go func() {
		defer close(ended)
		file.Run(ctx, ticks, t0, func(err error) { reported <- err })
	}()
	ticks <- t0.Add(24 * time.Hour)
	if err := <-reported; !errors.Is(err, osd.err) {
		t.Errorf("reported %v, want the daemon's error", err)
	}
	ticks <- t0.Add(25 * time.Hour) // it goes on after a failure
	if err := <-reported; !errors.Is(err, osd.err) {
		t.Errorf("reported %v the second time", err)
	}
	cancel()
	<-ended
}

func TestPeriod(t *testing.T) {
	for word, want := range map[string]time.Duration{
		"": 24 * time.Hour, "hourly": time.Hour, "1h": time.Hour, "daily": 24 * time.Hour, "24h": 24 * time.Hour, "1d": 24 * time.Hour,
		"weekly": 168 * time.Hour, "monthly": 720 * time.Hour,
	} {
		if got, err := Period(word); err != nil || got != want {
			t.Errorf("Period(%q) = %v, %v, want %v", word, got, err, want)
		}
	}
	for _, word := range []string{"yearly", "2h", "Daily", "0", "-1h"} {
		if got, err := Period(word); err == nil {
			t.Errorf("Period(%q) = %v, want an error", word, got)
		}
	}
}

func TestFurtherFilesAreRotated(t *testing.T) {
	_, f := startDaemon(t)
	f.Also, f.MaxSize = "*-client.peer.log", 1
	dir := filepath.Dir(f.Path)
	for _, name := range []string{"east-client.peer.log", "west-client.peer.log-20260101T000000Z", "ceph-osd.2.log"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	ticks := make(chan time.Time)
	go func() {
		ticks <- t0
		cancel()
	}()
	f.Run(ctx, ticks, t0, func(err error) { t.Error(err) })

	for _, name := range []string{"east-client.peer.log-20260102T030405Z.gz", "west-client.peer.log-20260101T000000Z.gz", "ceph-osd.2.log"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Errorf("want the file %s: %v", name, err)
		}
	}
}
