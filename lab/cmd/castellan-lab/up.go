package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
)

func newUpCmd() *cobra.Command {
	var o cluster.Options
	var size, bin, deploy string
	var quiet, kernel, secondKernel bool
	c := &cobra.Command{
		Use:   "up",
		Short: "Start a lab: a Kubernetes cluster with disks",
		Long: `Start etcd, the Kubernetes control plane, and nodes with their own namespaces and
disks, on a private network without an uplink. Needs root and a prior
castellan-lab build. Labs with different names can run concurrently.

With --deploy, the operator is installed while the nodes start.`,
		Args: cobra.NoArgs,
	}
	name := labName(c)
	c.Flags().IntVar(&o.Nodes, "nodes", 3, "number of nodes")
	c.Flags().IntVar(&o.Disks, "disks", 1, "number of disks per node")
	c.Flags().BoolVar(&o.DualStack, "dual-stack", false, "give nodes, pods and Services IPv6 addresses too")
	c.Flags().BoolVar(&kernel, "kernel-node", false, "add the node \"kernel\", a storage guest with LVM, dm-crypt and krbd")
	c.Flags().BoolVar(&secondKernel, "second-kernel-node", false, "add the node \"kernel2\", another one")
	c.Flags().StringVar(&size, "disk-size", "10Gi", "size of each disk (sparse)")
	c.Flags().StringVar(&deploy, "deploy", "", "install the operator from the charts in this directory")
	c.Flags().StringVar(&bin, "bin", "bin", "the directory with the operator's binaries, for --deploy")
	c.Flags().BoolVar(&quiet, "quiet", false, "omit the final summary")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		bytes, err := disk.ParseSize(size)
		if err != nil {
			return fmt.Errorf("--disk-size: %w", err)
		}
		o.Name, o.DiskSize = *name, bytes
		if err := o.Check(); err != nil {
			return err
		}
		begun := time.Now()
		if deploy != "" {
			if err := installWith(cmd.Context(), &o, bin, deploy, begun); err != nil {
				return err
			}
		}
		// Loading the operator image changes the golden root, so look it up afterwards.
		if o.Paths, err = labPaths(); err != nil {
			return err
		}
		l, err := cluster.Up(cmd.Context(), o, func(step string) {
			fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(begun).Seconds(), step)
		})
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%6.1fs  %d nodes Ready\n", time.Since(begun).Seconds(), o.Nodes)
		wanted := map[string]bool{kernelnode.Name: kernel, kernelnode.SecondName: secondKernel}
		for _, node := range kernelnode.Names() {
			if !wanted[node] {
				continue
			}
			if _, err := kernelnode.Join(cmd.Context(), o.Name, node, slices.Repeat([]guest.DiskOptions{{Size: bytes}}, o.Disks)...); err != nil {
				return errors.Join(err, cluster.Down(context.WithoutCancel(cmd.Context()), o.Name))
			}
			fmt.Fprintf(os.Stderr, "%6.1fs  the node %s is Ready, as the guest %s\n", time.Since(begun).Seconds(), node, kernelnode.GuestName(o.Name, node))
		}
		if quiet {
			return nil
		}
		return printHelp(l)
	}
	return c
}

// installWith configures o to install the operator once the API server is ready.
func installWith(ctx context.Context, o *cluster.Options, bin, deploy string, begun time.Time) error {
	if err := state.CheckRoot(); err != nil {
		return err
	}
	lab := ceph.Lab{Deploy: deploy, Helm: true, Out: os.Stderr, Begun: begun}
	if err := loadOperator(ctx, bin, &lab); err != nil {
		return err
	}
	lab.Load = nil // the nodes start with the image
	o.Serving = func(ctx context.Context, kubeconfig string) error {
		lab.Kubeconfig = kubeconfig
		return lab.Install(ctx)
	}
	return nil
}

// labPaths looks up the lab's binaries and images in the cache.
func labPaths() (cluster.Paths, error) {
	// Other users have a different cache, so "not built" would be misleading.
	if err := state.CheckRoot(); err != nil {
		return cluster.Paths{}, err
	}
	p, err := build.Lookup("bin", "golden")
	if err != nil {
		return cluster.Paths{}, err
	}
	return cluster.Paths{Bin: p.Bin, CNI: p.CNI, Golden: p.Golden, Pause: build.ImagePause}, nil
}

func printHelp(l state.Lab) error {
	dir, err := l.Dir()
	if err != nil {
		return err
	}
	program, flag := invocation(l.Name)
	fmt.Printf(`Lab %[1]s is up. Try, as root:
  export KUBECONFIG=%[2]s
  %[3]s kubectl%[4]s get nodes
  %[3]s disk list%[4]s
  %[3]s down%[4]s
`, l.Name, cluster.Kubeconfig(dir), program, flag)
	return nil
}

// invocation returns how to run this program from the working directory, and
// the flag that selects the named lab (empty for the default lab).
func invocation(name string) (program, flag string) {
	program = os.Args[0]
	if wd, err := os.Getwd(); err == nil {
		if rel, ok := strings.CutPrefix(program, wd+"/"); ok {
			program = "./" + rel
		}
	}
	if name != defaultName() {
		flag = " --name " + name
	}
	return program, flag
}

// newSuperviseCmd returns the hidden command that runs the supervisor.
func newSuperviseCmd() *cobra.Command {
	return &cobra.Command{
		Use: cluster.SuperviseCommand, Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log.SetFlags(log.Ldate | log.Ltime | log.Lmicroseconds)
			return cluster.Supervise(cmd.Context())
		},
	}
}
