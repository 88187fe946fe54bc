//go:build !linux

package inspect

import "io/fs"

// blockNumber finds no block device. Nodes run Linux; elsewhere this package is only linked into
// the kubectl plugin.
func blockNumber(fs.FileInfo) (string, bool) { return "", false }
