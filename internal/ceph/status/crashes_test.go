package status

import (
	"encoding/json"
	"testing"
)

func TestCrashFromIOError(t *testing.T) {
	const read = `"assert_func":"int64_t BlueFS::_read_random(FileReader*, uint64_t, uint64_t, char*)"`
	for report, want := range map[string]bool{
		`{"io_error":true,"io_error_code":-5,"assert_func":"void KernelDevice::_aio_thread()"}`: true,
		`{"assert_func":"virtual int KernelDevice::flush()","assert_condition":"abort"}`:        true,
		`{` + read + `,"assert_condition":"r == 0"}`:                                            true,
		`{` + read + `,"assert_condition":"p != h->file->fnode.extents.end()"}`:                 false,
		`{"assert_func":"void BlueStore::_kv_sync_thread()","assert_condition":"r == 0"}`:       false,
		`{}`: false,
	} {
		var crash Crash
		if err := json.Unmarshal([]byte(report), &crash); err != nil {
			t.Fatal(err)
		}
		if got := crash.FromIOError(); got != want {
			t.Errorf("FromIOError() of %s = %t, want %t", report, got, want)
		}
	}
}
