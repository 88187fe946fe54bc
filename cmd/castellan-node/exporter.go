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

const (
	// linksInterval is the exporter's default period.
	linksInterval = 5 * time.Second
	// maxSockets limits what is read of a directory. A gateway can fill its own.
	maxSockets = 4096
	// gatewayPrefix begins the name of a gateway's socket.
	gatewayPrefix = "ceph-client.rgw."
)

func exporterCmd() *cobra.Command {
	return &cobra.Command{
		Use: "exporter DAEMONS GATEWAYS LINKS -- COMMAND...", Short: "Run ceph-exporter, and link the node's admin sockets into one directory",
		Args: cobra.MinimumNArgs(4),
		RunE: func(cmd *cobra.Command, args []string) error {
			go func() {
				for tick := time.Tick(linksInterval); ; <-tick {
					if err := linkSockets(args[0], args[1], args[2]); err != nil {
						report(err)
					}
				}
			}()
			return runChild(cmd.Context(), args[3:])
		},
	}
}

// linkSockets makes links hold a link to each socket in daemons and in the subdirectories of gateways.
// A gateway's socket cannot take the name of another daemon.
func linkSockets(daemons, gateways, links string) error {
	want := map[string]string{}
	stores, err := os.ReadDir(gateways)
	for _, store := range stores {
		found, storeErr := socketsIn(filepath.Join(gateways, store.Name()), gatewayPrefix)
		for name, path := range found {
			want[gatewayLink(store.Name(), name)] = path
		}
		err = errors.Join(err, storeErr)
	}

	found, daemonsErr := socketsIn(daemons, "")
	for name, path := range found {
		if strings.HasPrefix(name, gatewayPrefix) { // a pod of Rook's
			name = gatewayLink("adopted", name)
		}
		want[name] = path
	}

	// Correct links are kept and all others removed, which leaves in want only the links to create.
	have, linksErr := os.ReadDir(links)
	err = errors.Join(err, daemonsErr, linksErr)
	for _, entry := range have {
		link := filepath.Join(links, entry.Name())
		if target, readErr := os.Readlink(link); readErr == nil && target == want[entry.Name()] {
			delete(want, entry.Name())
		} else {
			err = errors.Join(err, os.Remove(link))
		}
	}

	for name, target := range want {
		err = errors.Join(err, os.Symlink(target, filepath.Join(links, name)))
	}
	return err
}

// gatewayLink names the link to a gateway's socket. ceph-exporter takes a gateway's only label, instance_id,
// from the fourth part of the name. The store is shortened, because a socket's path has at most 107 bytes.
func gatewayLink(store, socket string) string {
	id := sha256.Sum256([]byte(store + "/" + socket))
	return fmt.Sprintf("%sstore.gateway.%.40s-%x.asok", gatewayPrefix, strings.ReplaceAll(store, ".", "-"), id[:4])
}

// socketsIn returns the paths of a directory's sockets by name.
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
