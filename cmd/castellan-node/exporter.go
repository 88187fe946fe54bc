package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// ceph-exporter reads the admin sockets in a single directory. The sockets of the RGW gateways, however, are in one directory
// per object store, apart from those of the other daemons. This file links them all into one directory.

const (
	// linksInterval is how often the links are updated. It equals the default period at which ceph-exporter reads the sockets.
	linksInterval = 5 * time.Second
	// maxSockets limits how many entries of a directory are read, because a gateway could fill its directory with files.
	maxSockets = 4096
	// gatewayPrefix begins the name of a gateway's socket.
	gatewayPrefix = "ceph-client.rgw."
)

func exporterCmd() *cobra.Command {
	return &cobra.Command{
		Use: "exporter DAEMONS GATEWAYS LINKS -- COMMAND...", Short: "Run ceph-exporter, and link the node's admin sockets into one directory",
		Args: cobra.MinimumNArgs(4),
		RunE: func(cmd *cobra.Command, args []string) error {
			daemonsDir := args[0]
			gatewaysDir := args[1]
			linksDir := args[2]

			go func() {
				for tick := time.Tick(linksInterval); ; <-tick {
					if err := linkSockets(daemonsDir, gatewaysDir, linksDir); err != nil {
						report(err)
					}
				}
			}()
			return runChild(cmd.Context(), args[3:])
		},
	}
}

// linkSockets updates linksDir to hold one link to each socket in daemonsDir and in the subdirectories of gatewaysDir. It names
// the links to gateways itself, so that a gateway cannot pose as another daemon. It goes on after errors, and returns them all.
func linkSockets(daemonsDir, gatewaysDir, linksDir string) error {
	want := map[string]string{}
	stores, err := os.ReadDir(gatewaysDir)
	for _, store := range stores {
		found, storeErr := socketsIn(filepath.Join(gatewaysDir, store.Name()), gatewayPrefix)
		for name, path := range found {
			want[gatewayLink(store.Name(), name)] = path
		}
		err = errors.Join(err, storeErr)
	}

	found, daemonsErr := socketsIn(daemonsDir, "")
	for name, path := range found {
		if strings.HasPrefix(name, gatewayPrefix) { // a gateway that Rook has started has its socket in daemonsDir
			name = gatewayLink("adopted", name)
		}
		want[name] = path
	}

	// Correct links are kept and all others removed, which leaves in want only the links to create.
	have, linksErr := os.ReadDir(linksDir)
	err = errors.Join(err, daemonsErr, linksErr)
	for _, entry := range have {
		link := filepath.Join(linksDir, entry.Name())
		if target, readErr := os.Readlink(link); readErr == nil && target == want[entry.Name()] {
			delete(want, entry.Name())
		} else {
			err = errors.Join(err, os.Remove(link))
		}
	}

	for name, target := range want {
		err = errors.Join(err, os.Symlink(target, filepath.Join(linksDir, name)))
	}
	return err
}

// gatewayLink names the link to a gateway's socket: ceph-client.rgw.store.gateway.<store>-<hash>.asok.
//
// ceph-exporter takes a gateway's only label, instance_id, from the fourth dot-separated part after "ceph-client.", so that part
// must be unique. The store's name is cut to 40 characters, because a socket's path has at most 107 bytes.
func gatewayLink(store, socket string) string {
	id := sha256.Sum256([]byte(store + "/" + socket))
	return fmt.Sprintf("%sstore.gateway.%.40s-%x.asok", gatewayPrefix, strings.ReplaceAll(store, ".", "-"), id[:4])
}

// socketsIn maps the names of the sockets in dir that begin with prefix to their paths.
func socketsIn(dir, prefix string) (map[string]string, error) {
	file, err := os.Open(dir) //nolint:gosec // a directory that the pod mounts
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()

	entries, err := file.ReadDir(maxSockets)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}

	paths := map[string]string{}
	for _, entry := range entries {
		if entry.Type() == fs.ModeSocket && strings.HasPrefix(entry.Name(), prefix) {
			paths[entry.Name()] = filepath.Join(dir, entry.Name())
		}
	}
	return paths, err
}
