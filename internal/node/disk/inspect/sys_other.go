//go:build !linux

package inspect

import (
	"errors"
	"io/fs"
)

// BlockNumber finds no block device. Nodes run Linux; elsewhere this package is only linked into
// the kubectl plugin.
func BlockNumber(fs.FileInfo) (string, bool) { return "", false }

func blockDeviceBelowLoop(string) (string, error) { return "", errors.ErrUnsupported }

func deviceHoldingLoopData(string) (string, error) { return "", errors.ErrUnsupported }
