// Command csi-standin replaces ceph-csi in the lab, which has no registry to
// pull it from. It is a test tool and not part of the product.
//
//	csi-standin plugin [cephcsi arguments]   serve RBD images or CephFS subvolumes
//	csi-standin write FILE [INTERVAL]        write checksummed records until SIGTERM
//	csi-standin verify FILE COUNT...         check the records of each file
//	csi-standin serve-destination FLAG...    answer GetReplicationDestinationInfo
//	csi-standin destination SOCKET HANDLE [SECRET]   ask that for a volume, with a mounted Secret
//	csi-standin group SOCKET HANDLE [SECRET]         the same for a volume group
//
// Like ceph-csi, it learns about Ceph only from config.json and from the Secret
// in each request. See docs/development/lab-csi.md for the differences.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

var errUsage = errors.New("usage: csi-standin plugin --FLAG... | write FILE [INTERVAL] | verify FILE COUNT... | " +
	"serve-destination --FLAG... | destination SOCKET HANDLE [SECRET] | group SOCKET HANDLE [SECRET]")

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errUsage
	}
	switch command, args := args[0], args[1:]; {
	case command == "plugin":
		flags, err := parseFlags(args)
		if err != nil {
			return err
		}
		return runPlugin(ctx, flags)
	case command == exportCommand:
		return runExport()
	case command == "write" && len(args) == 1:
		return runWriter(ctx, args[0], writeInterval)
	case command == "write" && len(args) == 2:
		interval, err := time.ParseDuration(args[1])
		if err != nil {
			return err
		}
		return runWriter(ctx, args[0], interval)
	case command == "verify" && len(args) > 0 && len(args)%2 == 0:
		return runVerifier(args)
	case command == "serve-destination":
		return serveDestination(ctx, args)
	case command == "destination" || command == "group":
		return printDestination(ctx, os.Stdout, args, command == "group")
	}
	return errUsage
}

// parseFlags parses --name=value and --name. Unlike package flag, it accepts
// the many ceph-csi flags that the stand-in does not need.
func parseFlags(args []string) (map[string]string, error) {
	flags := map[string]string{}
	for _, a := range args {
		rest, ok := strings.CutPrefix(a, "--")
		if !ok {
			return nil, fmt.Errorf("argument %q does not begin with --", a)
		}
		name, value, found := strings.Cut(rest, "=")
		if !found {
			value = "true"
		}
		flags[name] = value
	}
	return flags, nil
}
