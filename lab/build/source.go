package build

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// EnvSource names the environment variable that locates the lab directory when running outside the
// repository.
const EnvSource = "CASTELLAN_LAB_SOURCE"

// marker is a file that only the lab's source directory has.
const marker = "modules/sidecars/go.mod"

// Source returns the repository's lab directory: $CASTELLAN_LAB_SOURCE, or the first one found
// upwards from the working directory, the executable or this source file.
func Source() (string, error) {
	if d := os.Getenv(EnvSource); d != "" {
		ok, err := hasMarker(d)
		if err != nil {
			return "", err
		}
		if !ok {
			return "", fmt.Errorf("%s=%s is not the lab's source: it has no %s", EnvSource, d, marker)
		}
		return filepath.Abs(d)
	}
	var starts []string
	if wd, err := os.Getwd(); err == nil {
		starts = append(starts, wd)
	}
	if exe, err := os.Executable(); err == nil {
		starts = append(starts, filepath.Dir(exe))
	}
	// With -trimpath the file name is not a host path.
	if _, file, _, ok := runtime.Caller(0); ok && filepath.IsAbs(file) {
		starts = append(starts, filepath.Dir(file))
	}
	for _, s := range starts {
		d, ok, err := findUpwards(s)
		if err != nil {
			return "", err
		}
		if ok {
			return d, nil
		}
	}
	return "", fmt.Errorf("the lab's source was not found from here: run inside the repository or set %s to its lab directory", EnvSource)
}

func findUpwards(dir string) (string, bool, error) {
	for {
		for _, d := range []string{dir, filepath.Join(dir, "lab")} {
			ok, err := hasMarker(d)
			if err != nil || ok {
				return d, ok, err
			}
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", false, nil
		}
		dir = up
	}
}

func hasMarker(dir string) (bool, error) {
	_, err := os.Stat(filepath.Join(dir, marker))
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return false, nil
	default:
		return false, fmt.Errorf("looking for the lab's source: %w", err)
	}
}
