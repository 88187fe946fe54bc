package cache

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

const proc = "/proc"

// User returns the PID of a process whose executable, mounts or arguments refer to the entry, or 0
// if there is none.
func (c *Cache) User(e Entry) (pid int, err error) {
	return user(proc, filepath.Join("parts", e.Part, string(e.Key)))
}

// user matches a path suffix, because mountinfo shows bind mounts relative to their file system.
// The cache key makes the suffix unique.
func user(procDir, path string) (int, error) {
	dirs, err := os.ReadDir(procDir)
	if err != nil {
		return 0, fmt.Errorf("finding processes that use the cache: %w", err)
	}
	self := os.Getpid()
	for _, d := range dirs {
		pid, err := strconv.Atoi(d.Name())
		if err != nil || pid == self {
			continue
		}
		uses, err := mentions(filepath.Join(procDir, d.Name()), path)
		if err != nil {
			return 0, fmt.Errorf("finding processes that use the cache: %w", err)
		}
		if uses {
			return pid, nil
		}
	}
	return 0, nil
}

func mentions(dir, path string) (bool, error) {
	exe, err := os.Readlink(filepath.Join(dir, "exe"))
	if err := ignoreGone(err); err != nil {
		return false, err
	}
	if strings.Contains(exe, path+"/") {
		return true, nil
	}
	for _, f := range []string{"mountinfo", "cmdline"} {
		b, err := os.ReadFile(filepath.Join(dir, f))
		if err := ignoreGone(err); err != nil {
			return false, err
		}
		if strings.Contains(string(b), path) {
			return true, nil
		}
	}
	return false, nil
}

// ignoreGone ignores errors from exited processes, zombies and kernel threads. It also ignores
// permission errors: a user who can remove a lab's binaries can inspect its processes.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}
