package rotate_test

import (
	"compress/gzip"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/node/pod/rotate"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// TestApply writes one of the letters a to e each hour through a file that stays open, as a driver does. It then compares
// the contents of the rotated files, oldest first, and of the current log.
func TestApply(t *testing.T) {
	for name, c := range map[string]struct {
		policy  rotate.Policy
		rotated []string
		current string
	}{
		"by age":        {policy: rotate.Policy{MaxFiles: 7, Period: 2 * time.Hour}, rotated: []string{"ab", "cd"}, current: "e"},
		"by size alone": {policy: rotate.Policy{MaxFiles: 7, MaxBytes: 3}, rotated: []string{"abc"}, current: "de"},
		"by size before by age": {
			policy:  rotate.Policy{MaxFiles: 7, Period: 4 * time.Hour, MaxBytes: 2},
			rotated: []string{"ab", "cd"},
			current: "e",
		},
		"the oldest go": {policy: rotate.Policy{MaxFiles: 2, Period: time.Hour}, rotated: []string{"d", "e"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "csi-rbdplugin.log")
			log := must(os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
			defer func() { _ = log.Close() }()

			started := time.Unix(0, 0)
			for i, letter := range "abcde" {
				must(log.WriteString(string(letter)))
				if err := c.policy.Apply(t.Context(), dir, started.Add(time.Duration(i+1)*time.Hour), started); err != nil {
					t.Fatal(err)
				}
			}

			var rotated []string
			for _, name := range must(filepath.Glob(path + "-*")) {
				file := must(os.Open(name))
				rotated = append(rotated, string(must(io.ReadAll(must(gzip.NewReader(file))))))
				_ = file.Close()
			}
			if current := string(must(os.ReadFile(path))); !slices.Equal(rotated, c.rotated) || current != c.current {
				t.Errorf("the rotated files have %q and the log %q, want %q and %q", rotated, current, c.rotated, c.current)
			}
		})
	}
}

// The container is privileged, so a link in the directory must not lead it to another file.
func TestLinkIsNotFollowed(t *testing.T) {
	dir := t.TempDir()
	other := filepath.Join(t.TempDir(), "other")
	must(0, os.WriteFile(other, []byte("kept"), 0o600))
	must(0, os.Symlink(other, filepath.Join(dir, "link.log")))

	err := rotate.Policy{MaxBytes: 1}.Apply(t.Context(), dir, time.Now(), time.Now())
	if content := string(must(os.ReadFile(other))); err == nil || content != "kept" {
		t.Errorf("got the error %v and the content %q, want an error and the file untouched", err, content)
	}
}

func TestCommandNeedsNoOtherProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	cmd := rotate.Command()
	cmd.SetArgs([]string{"--max-files=7", "--period=daily", "--max-bytes=1048576"})
	if err := cmd.ExecuteContext(ctx); err != nil || ctx.Err() == nil {
		t.Errorf("the command ended with %v, want it to run until it is stopped", err)
	}
}
