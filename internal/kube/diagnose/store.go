package diagnose

import (
	"regexp"
	"strings"
)

var (
	// fatalLine matches the lines with which Ceph gives up: an uncaught exception, an assertion, or an explicit abort.
	fatalLine = regexp.MustCompile(`^\s*what\(\): |FAILED ceph_assert|ceph_abort_msg\(`)
	// damageLine matches what BlueStore, BlueFS and RocksDB log when they cannot decode what they have read.
	damageLine = regexp.MustCompile(`(?i)corruption: |bad crc|bad crc32c checksum|malformed input|(unable|failed) to decode|failed to replay log`)
	// storeCode matches the names of the code that opens an OSD's store, in log lines and backtraces.
	storeCode = regexp.MustCompile(`(?i)bluefs|bluestore|rocksdb|OSD::load_pgs|OSDService::get_map`)
	// hardwareLine matches a read or write that the kernel has failed. BlueStore also returns EIO for a bad checksum, so the
	// text of that error alone says nothing about the disk.
	hardwareLine = regexp.MustCompile(`-1 bdev\(.*(Input/output error|r=-5\b|r=-61\b)|Unexpected IO error`)
	// resourceLine matches the aborts that a new store would not cure.
	resourceLine = regexp.MustCompile(`(?i)enospc|No space left|io_setup|bad_alloc|Too many open files|Cannot allocate memory`)
)

// backtraceLines is how many lines after the reason for a crash are searched for the code that has crashed.
const backtraceLines = 30

// OSDCrash returns the line of an OSD's log that gives the reason for its crash, or "" if there is none. damaged is true
// if the OSD could read its store but not use it, so that a new store on the same disk would help.
//
// It needs the whole log. After a crash, Ceph dumps its recent events, which displace the reason from the end of the log.
func OSDCrash(log string) (reason string, damaged bool) {
	lines := strings.Split(log, "\n")
	for i, line := range lines {
		message := clean(strings.TrimPrefix(strings.TrimSpace(logPrefix.ReplaceAllString(line, "")), "what():"))

		// The first line that matches is the cause, and everything after it is a consequence.
		switch {
		case hardwareLine.MatchString(line):
			return message, false
		case damageLine.MatchString(line) && storeCode.MatchString(line):
			return message, true
		case fatalLine.MatchString(line):
			backtrace := strings.Join(lines[max(i-1, 0):min(i+backtraceLines, len(lines))], "\n")
			return message, storeCode.MatchString(backtrace) && !resourceLine.MatchString(backtrace)
		}
	}
	return "", false
}
