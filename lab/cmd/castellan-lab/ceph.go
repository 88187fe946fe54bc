package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster"
	"github.com/castellan-storage/castellan/lab/guest"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/load"
)

func newCephCmd() *cobra.Command {
	c := &cobra.Command{Use: "ceph", Short: "Deploy Ceph in a lab with Castellan", Args: cobra.NoArgs}
	c.AddCommand(newCephUpCmd())
	return c
}

func newCephUpCmd() *cobra.Command {
	var (
		bin, deploy           string
		limit                 time.Duration
		verbose, volume, reef bool
	)
	c := &cobra.Command{
		Use:   "up",
		Short: "Install the operator and create a CephCluster on all disks of a running lab",
		Args:  cobra.NoArgs,
	}
	name := labName(c)
	c.Flags().StringVar(&bin, "bin", "bin", "the directory with the binaries castellan and castellan-node")
	c.Flags().StringVar(&deploy, "deploy", "deploy", "the directory with the charts and examples")
	c.Flags().DurationVar(&limit, "timeout", 10*time.Minute, "how long to wait for a healthy cluster")
	c.Flags().BoolVar(&verbose, "verbose", false, "also print Ceph's status and a startup timeline")
	c.Flags().BoolVar(&volume, "volume", false, "also create a pool and a StorageClass, and verify them (needs csi-standin and the plugin in --bin)")
	c.Flags().BoolVar(&reef, "reef", false, "run Ceph 18.2, whose image is built on first use")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		begun := time.Now()
		ctx, cancel := context.WithTimeout(cmd.Context(), limit)
		defer cancel()
		l, dir, control, err := running(*name)
		if err != nil {
			return err
		}
		st, err := control.Status(ctx)
		if err != nil {
			return err
		}
		disks := 0
		for _, n := range st.Nodes {
			disks += len(n.Disks)
		}
		lab := ceph.Lab{
			Kubeconfig: cluster.Kubeconfig(dir), Deploy: deploy, Helm: true, Reef: reef,
			OSDs: disks, Out: os.Stderr, Begun: begun,
		}
		if err := loadOperator(ctx, bin, &lab); err != nil {
			return err
		}
		stages, err := lab.Up(ctx)
		if err != nil {
			return err
		}
		if volume {
			if err := verifyVolume(ctx, l.Name, bin, &lab); err != nil {
				return err
			}
		}
		if verbose {
			fmt.Printf("\n%s\n", lab.Summary)
			printTimeline(stages)
			printCriticalPath(lab.CriticalPath)
		}
		program, flag := invocation(l.Name)
		volumeHelp := ""
		if volume {
			volumeHelp = fmt.Sprintf("  %s kubectl%s get storageclass\n", program, flag)
		}
		fmt.Printf(`
Ceph is HEALTH_OK with %[1]d OSDs on %[2]d nodes. Try, as root:
  %[3]s kubectl%[4]s -n rook-ceph get cephcluster,pods
  %[3]s kubectl%[4]s -n rook-ceph exec deploy/rook-ceph-tools -- ceph status
%[6]sTo use your own kubectl:
  export KUBECONFIG=%[5]s
To stop the lab and delete its data:
  %[3]s down%[4]s
`, disks, len(st.Nodes), program, flag, lab.Kubeconfig, volumeHelp)
		return nil
	}
	return c
}

// verifyVolume installs the RBD driver with a pool and a StorageClass, and runs the plugin's verify.
func verifyVolume(ctx context.Context, name, bin string, lab *ceph.Lab) error {
	if err := ceph.LoadDriver(ctx, bin); err != nil {
		return err
	}

	// ceph-csi maps volumes with krbd, which only a kernel node has.
	if _, err := kernelnode.Open(name, kernelnode.Name); build.OtherCSI() && errors.Is(err, guest.ErrNotUp) {
		_, _ = fmt.Fprintf(lab.Out, "%6.1fs  starting the node %s, on which ceph-csi can mount volumes\n", time.Since(lab.Begun).Seconds(), kernelnode.Name)
		if _, err := kernelnode.Join(ctx, name, kernelnode.Name); err != nil {
			return err
		}
	}

	if err := lab.BlockStorage(ctx); err != nil {
		return err
	}
	if build.OtherCSI() {
		if err := lab.WaitRegistered(ctx, "rbd", kernelnode.Name); err != nil {
			return err
		}
	}
	return lab.Verify(ctx, bin)
}

// loadOperator builds the operator image for new nodes and sets lab.Load to import it into running
// ones.
func loadOperator(ctx context.Context, bin string, lab *ceph.Lab) error {
	adds, err := ceph.OperatorFiles(bin, lab.Deploy)
	if err != nil {
		return err
	}
	layout, loaded, err := build.Load(ctx, ceph.OperatorImage, build.BaseCluster, ceph.OperatorConfig(), adds, build.Options{})
	if err != nil {
		return err
	}
	lab.Image = loaded.Digest
	lab.Load = func(ctx context.Context) error {
		nodes, err := load.RunningNodes(ctx)
		if err != nil {
			return err
		}
		p, err := build.Lookup("containerd")
		if err != nil {
			return err
		}
		return load.Into(ctx, p.Containerd, layout, nodes)
	}
	return nil
}

func printCriticalPath(path []ceph.Segment) {
	fmt.Println("Critical path to HEALTH_OK (* waits only for the operator):")
	for _, s := range path {
		mark := " "
		if s.Operator {
			mark = "*"
		}
		fmt.Printf("  %6.2f s  %s until %s\n", s.Took.Seconds(), mark, s.Until)
	}
	fmt.Printf("  %6.2f s  * in total\n", ceph.OperatorTime(path).Seconds())
}

func printTimeline(stages []ceph.Stage) {
	fmt.Println("Time from the CephCluster being applied (+ is the time since the line above):")
	before := time.Duration(0)
	for _, s := range stages {
		gap, mark := "", " "
		if d := s.At - before; d >= time.Second {
			gap = fmt.Sprintf("+%.1f", d.Seconds())
		}
		if s.Milestone {
			mark = "*"
		}
		fmt.Printf("  %6.1f s %7s  %s %s\n", s.At.Seconds(), gap, mark, s.Name)
		before = s.At
	}
}
