//go:build !cgo

package conn

import (
	"errors"

	"github.com/castellan-storage/castellan/internal/ceph"
)

func dialRados(Config, bool) (handle, error) {
	return nil, errors.New("built without cgo: no librados")
}

func mount(Config, string, func(ceph.Tree) error) error {
	return errors.New("built without cgo: no libcephfs")
}
