package main

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cache"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/progress"
)

func newImageCmd() *cobra.Command {
	c := &cobra.Command{Use: "image", Short: "Manage custom images", Args: cobra.NoArgs}
	c.AddCommand(newImageLoadCmd(), newImageListCmd(), newImageRemoveCmd(), newImageOthersCmd())
	return c
}

func newImageLoadCmd() *cobra.Command {
	var (
		base  string
		add   []string
		cfg   image.Config
		noIns bool
	)
	c := &cobra.Command{
		Use:   "load NAME --add SRC:DST...",
		Short: "Build an image from a base image and host files",
		Long: `Build the image NAME from a base image plus one layer of host files, and load it
into all running and future nodes. The base images are ` + bases() + `.`,
		Example: `  castellan-lab image load localhost/castellan:dev --base ceph --entrypoint castellan --cmd operator \
      --add bin/castellan:/usr/local/bin/castellan --add bin/castellan-node:/usr/local/bin/castellan-node`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var adds []image.Add
			for _, s := range add {
				a, err := image.ParseAdd(s)
				if err != nil {
					return fmt.Errorf("--add: %w", err)
				}
				adds = append(adds, a)
			}
			if len(adds) == 0 {
				return fmt.Errorf("no files to add to %s: use --add SRC:DST", base)
			}
			li, nodes, err := load.Image(cmd.Context(), args[0], base, cfg, adds, build.Options{NoInstall: noIns})
			if err != nil {
				return err
			}
			fmt.Printf("%s %s, loaded into %d running nodes\n", li.Name, li.Digest, len(nodes))
			return nil
		},
	}
	c.Flags().StringVar(&base, "base", "ceph", "base image: "+bases())
	c.Flags().StringArrayVar(&add, "add", nil, "file or directory to add, as SRC:DST (repeatable)")
	c.Flags().StringArrayVar(&cfg.Entrypoint, "entrypoint", nil, "image entry point, one argument per flag (default: the base image's)")
	c.Flags().StringArrayVar(&cfg.Cmd, "cmd", nil, "image command, one argument per flag (default: the base image's)")
	c.Flags().StringArrayVar(&cfg.Env, "env", nil, "an environment variable of the image, NAME=VALUE (repeatable)")
	c.Flags().BoolVar(&noIns, "no-install", false, "fail instead of installing missing Debian packages")
	return c
}

func bases() string {
	var out []string
	for b := range build.BaseImages() {
		out = append(out, b)
	}
	sort.Strings(out)
	return strings.Join(out, ", ")
}

func newImageListCmd() *cobra.Command {
	return &cobra.Command{
		Use: "ls", Short: "List the images that were loaded", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			dir, err := build.Store()
			if err != nil {
				return err
			}
			loaded, err := build.Loaded(dir)
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
			_, _ = fmt.Fprintln(w, "NAME\tDIGEST\tSIZE")
			for _, li := range loaded {
				size, err := cache.DiskUsage(li.Dir)
				if err != nil {
					return err
				}
				_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", li.Name, li.Digest, progress.Bytes(size))
			}
			return w.Flush()
		},
	}
}

func newImageRemoveCmd() *cobra.Command {
	return &cobra.Command{
		Use: "rm NAME", Short: "Remove a loaded image; existing nodes keep it", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return build.Unload(cmd.Context(), args[0]) },
	}
}

func newImageOthersCmd() *cobra.Command {
	return &cobra.Command{
		Use: "others", Short: "Print the images that " + build.EnvCephImage + " and similar variables name, with their digests", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			dir, err := cache.Dir()
			if err != nil {
				return err
			}
			others, err := build.OtherImages(dir)
			for _, o := range others {
				// The line is recorded with a test's result, where a directory of this machine means nothing.
				source := o.Source
				if file, ok := strings.CutPrefix(source, image.ArchivePrefix); ok {
					source = "the archive " + filepath.Base(file)
				}
				fmt.Printf("%s is %s (%s)\n", o.Name, source, o.Digest)
			}
			return err
		},
	}
}
