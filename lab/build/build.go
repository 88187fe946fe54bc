// Package build downloads or compiles the parts of a lab: Kubernetes and CoreDNS (conda-forge); etcd, containerd,
// the CNI plugins, the Ceph image and the storage guest (Debian); runc, the CSI sidecars, Multus and kube-router
// (Go modules); and the golden containerd root that nodes are cloned from. Each part is cached under a hash of its inputs.
//
// It does not start labs.
package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/lab/cache"
	"github.com/castellan-storage/castellan/lab/progress"
)

// Options configures Build.
type Options struct {
	// Only selects the parts to build, with their dependencies. Empty means all.
	Only []string
	// NoInstall reports missing Debian packages as an error instead of installing them.
	NoInstall bool
	// Out receives progress output.
	Out      io.Writer
	Progress progress.Options
}

// Build builds the parts missing from the cache and returns their paths. Most parts need root. On
// failure or cancellation, finished parts are kept and partial ones removed.
func Build(ctx context.Context, o Options) (Paths, error) {
	b, err := newBuilder()
	if err != nil {
		return Paths{}, err
	}
	wanted, err := b.plan.closure(o.Only)
	if err != nil {
		return Paths{}, err
	}
	missing, err := b.missing(wanted)
	if err != nil {
		return Paths{}, err
	}
	if len(missing) == 0 {
		printf(o.Out, "Everything is built (%d parts in %s).\n", len(wanted), b.cache.Root())
		return b.paths(), nil
	}
	if len(missing) < len(wanted) {
		printf(o.Out, "Already built: %s.\n", strings.Join(namesExcept(wanted, missing), ", "))
	}
	if err := preflight(ctx, b.cache.Root(), b.source, missing, o); err != nil {
		return Paths{}, err
	}
	if err := b.run(ctx, missing, o); err != nil {
		return Paths{}, err
	}
	return b.paths(), nil
}

// printf writes progress output, ignoring write errors.
func printf(w io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(w, format, args...) }

// Lookup returns the paths of the named parts (all by default) without building. It returns a
// *NotBuiltError if any is missing.
func Lookup(parts ...string) (Paths, error) {
	b, err := newBuilder()
	if err != nil {
		return Paths{}, err
	}
	wanted, err := b.plan.closure(parts)
	if err != nil {
		return Paths{}, err
	}
	missing, err := b.missing(wanted)
	if err != nil {
		return Paths{}, err
	}
	if len(missing) > 0 {
		return Paths{}, &NotBuiltError{Parts: namesExcept(missing, nil)}
	}
	return b.paths(), nil
}

// Ensure returns the paths of the named parts. It builds missing parts first,
// with progress on standard error, and prints nothing otherwise.
func Ensure(ctx context.Context, parts ...string) (Paths, error) {
	p, err := Lookup(parts...)
	if _, ok := errors.AsType[*NotBuiltError](err); ok {
		return Build(ctx, Options{Only: parts, Out: os.Stderr, Progress: progress.Terminal(os.Stderr)})
	}
	return p, err
}

// NotBuiltError lists the parts missing from the cache.
type NotBuiltError struct{ Parts []string }

func (e *NotBuiltError) Error() string {
	return fmt.Sprintf("not built: %s: run castellan-lab build", strings.Join(e.Parts, ", "))
}

type builder struct {
	source string
	cache  *cache.Cache
	plan   *plan
}

func newBuilder() (*builder, error) {
	src, err := Source()
	if err != nil {
		return nil, err
	}
	dir, err := cache.Dir()
	if err != nil {
		return nil, err
	}
	others, err := OtherImages(dir)
	if err != nil {
		return nil, err
	}
	store, err := Store()
	if err != nil {
		return nil, err
	}
	loaded, err := Loaded(store)
	if err != nil {
		return nil, err
	}
	parts, err := labParts(src, loaded, others...)
	if err != nil {
		return nil, err
	}
	p, err := newPlan(parts)
	if err != nil {
		return nil, err
	}
	return &builder{source: src, cache: cache.Open(dir), plan: p}, nil
}

func (b *builder) path(part string) string { return b.cache.Path(part, b.plan.keys[part]) }

func (b *builder) paths() Paths {
	older := map[string]Guest{}
	for linux := range olderKernelSuites {
		dir := b.path(partGuest + "-" + linux)
		older[linux] = Guest{Root: filepath.Join(dir, guestRoot), Kernel: filepath.Join(dir, guestKernel)}
	}

	return Paths{
		OlderGuests:       older,
		Multus:            filepath.Join(b.path(partMultus), "cni"),
		KubeRouter:        b.path(partKubeRouter),
		Bin:               b.path(partBin),
		Containerd:        b.path(partContainerd),
		CNI:               filepath.Join(b.path(partBin), "cni"),
		Assets:            b.path(partKubernetes),
		Images:            b.path(partImages),
		Golden:            filepath.Join(b.path(partGolden), goldenRoot),
		SnapshotManifests: filepath.Join(b.path(partSidecars), snapshotManifests),
		CephRoot:          filepath.Join(b.path(partCeph), cephRoot),
		ReefImage:         b.path(partReefImage),
		GoImage:           b.path(partGoImage),
		GuestRoot:         filepath.Join(b.path(partGuest), guestRoot),
		GuestKernel:       filepath.Join(b.path(partGuest), guestKernel),
		Multipath:         filepath.Join(b.path(partMultipath), addOnArchive),
		Kerberos:          filepath.Join(b.path(partKerberos), addOnArchive),
	}
}

func (b *builder) missing(wanted []*part) ([]*part, error) {
	var out []*part
	for _, pt := range wanted {
		ok, err := b.cache.Has(pt.name, b.plan.keys[pt.name])
		if err != nil {
			return nil, err
		}
		if !ok {
			out = append(out, pt)
		}
	}
	return out, nil
}

func namesExcept(parts, except []*part) []string {
	skip := map[*part]bool{}
	for _, p := range except {
		skip[p] = true
	}
	var out []string
	for _, p := range parts {
		if !skip[p] {
			out = append(out, p.name)
		}
	}
	return out
}

// run builds the missing parts, running lanes concurrently. The first failure cancels the rest.
func (b *builder) run(ctx context.Context, missing []*part, o Options) error {
	begun := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pr := progress.New(o.Out, len(missing), o.Progress)
	drawing, stopDrawing := context.WithCancel(ctx)
	var drawn sync.WaitGroup
	drawn.Go(func() { pr.Run(drawing) })
	done := map[string]chan struct{}{}
	lanes := map[lane][]*part{}
	for _, pt := range missing {
		done[pt.name] = make(chan struct{})
		lanes[pt.lane] = append(lanes[pt.lane], pt)
	}
	var work sync.WaitGroup
	for _, parts := range lanes {
		work.Go(func() { b.runLane(ctx, cancel, parts, done, pr) })
	}
	work.Go(func() { b.fetch(ctx, missing) })
	work.Wait()
	stopDrawing()
	drawn.Wait()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	printf(o.Out, "Built %d parts in %s in %s.\n", len(missing), progress.Elapsed(time.Since(begun)), b.cache.Root())
	return nil
}

func (b *builder) runLane(ctx context.Context, cancel context.CancelCauseFunc, parts []*part, done map[string]chan struct{}, pr *progress.Progress) {
	for _, pt := range parts {
		for _, n := range pt.needs {
			if c, ok := done[n]; ok {
				select {
				case <-c:
				case <-ctx.Done():
					return
				}
			}
		}
		if ctx.Err() != nil {
			return
		}
		if err := b.buildPart(ctx, pt, pr); err != nil {
			cancel(err)
			return
		}
		close(done[pt.name])
	}
}

func (b *builder) buildPart(ctx context.Context, pt *part, pr *progress.Progress) error {
	step := pr.Start(pt.title)
	logPath := filepath.Join(b.cache.Root(), "log", pt.name+".log")
	waiting := func() { step.Note("waiting for a concurrent build") }
	path, built, err := b.cache.Build(ctx, pt.name, b.plan.keys[pt.name], waiting, func(ctx context.Context, dir, final string) error {
		log, err := createLog(logPath)
		if err != nil {
			return err
		}
		j := &job{
			dir: dir, final: final, deps: map[string]string{}, log: log, note: step.Note,
			warn: func(s string) { pr.Print(pt.name + ": " + s) },
		}
		for _, n := range pt.needs {
			j.deps[n] = b.path(n)
		}
		return errors.Join(pt.make(ctx, j), log.Close())
	})
	if err != nil {
		step.Failed()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return fmt.Errorf("building %s: %w (log: %s)", pt.name, explain(err), logPath)
	}
	detail := "by another build"
	if built {
		detail = progress.Bytes(sizeOf(path))
	}
	step.Done(detail)
	return nil
}

// fetch prefetches downloads. Errors are ignored because each part retries its download and
// reports them.
func (b *builder) fetch(ctx context.Context, missing []*part) {
	for _, pt := range missing {
		if pt.fetch == nil || ctx.Err() != nil {
			continue
		}
		_ = pt.fetch(ctx, &job{log: io.Discard, note: func(string) {}, warn: func(string) {}})
	}
}

func sizeOf(path string) int64 {
	n, err := cache.DiskUsage(path)
	if err != nil {
		return 0 // informational only
	}
	return n
}

func createLog(p string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
		return nil, fmt.Errorf("creating the log: %w", err)
	}
	f, err := os.Create(p)
	if err != nil {
		return nil, fmt.Errorf("creating the log: %w", err)
	}
	return f, nil
}

// explain prefixes common errors with a remedy.
func explain(err error) error {
	text := strings.ToLower(err.Error())
	has := func(marks ...string) bool {
		for _, m := range marks {
			if strings.Contains(text, m) {
				return true
			}
		}
		return false
	}
	switch {
	case has("no space left"):
		return fmt.Errorf("the disk is full: free some space and run it again (castellan-lab cache prune removes what is not in use): %w", err)
	case has("dial tcp", "no such host", "could not resolve", "connection refused", "i/o timeout", "temporary failure", "failed to fetch", "tls handshake timeout", "network is unreachable", "unable to connect", "could not connect"):
		return fmt.Errorf("download failed: check the network and the proxy settings (GOPROXY for Go modules, apt's for packages): %w", err)
	case has("checksum mismatch"):
		return fmt.Errorf("a downloaded module does not match go.sum: run go clean -modcache, or check GOPROXY: %w", err)
	}
	return err
}
