package conn

import (
	"context"
	"errors"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Run implements tool.Runner for programs that take Ceph's common options, such as rbd. The key is
// passed on stdin, so no writable directory is needed and the call cannot have its own Stdin.
func (c *Cluster) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	if !call.Stdin.IsZero() {
		return tool.Output{}, errors.New("running " + call.Program + ": stdin is reserved for the key")
	}

	args := []string{"--conf=/dev/null", "--mon-host=" + c.cfg.MonHost, "--name=" + c.cfg.User, "--keyring=/dev/null", "--keyfile=-", "--err-to-stderr=false"}
	// Otherwise whoever can set a Ceph option, as any S3 gateway can, would choose a program to run or a file
	// to write in the operator's pod.
	args = append(args, "--crush-location-hook=", "--log-file=", "--admin-socket=")

	call.Args = append(args, call.Args...)
	call.Stdin = c.cfg.Key
	return tool.OS{}.Run(ctx, call)
}
