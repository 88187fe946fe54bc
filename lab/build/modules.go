package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
)

// goModule describes how to compile a pinned module.
type goModule struct {
	dir      string // the module
	packages []string
	flags    []string // flags of go build, such as tags
	output   string   // a file in the part's directory, or "" for one per package
	sub      string   // output subdirectory
}

// recipe returns the inputs of the cache key. It omits the Go version so that a Go upgrade does
// not recompile the module.
func (m goModule) recipe() ([]string, error) {
	out := []string{"go module", strings.Join(slices.Concat(m.flags, m.packages), " "), m.output, m.sub}
	for _, name := range []string{"go.mod", "go.sum", "main.go"} {
		b, err := os.ReadFile(filepath.Join(m.dir, name))
		if os.IsNotExist(err) && name == "main.go" {
			continue // the main package is in a dependency
		}
		if err != nil {
			return nil, fmt.Errorf("reading the pinned module: %w", err)
		}
		out = append(out, name, string(b))
	}
	return out, nil
}

// env enables cgo, so that the module shares its compiled packages with the operator.
func (m goModule) env() []string {
	return []string{"CGO_ENABLED=1", "GOWORK=off", "GOFLAGS=-mod=readonly"}
}

func (m goModule) args(verb string, more ...string) []string {
	return slices.Concat([]string{goCommand(), verb}, more, m.flags, m.packages)
}

// download gets every module that the packages need.
func (m goModule) download(ctx context.Context, j *job) error {
	n := 0
	err := command.Run(ctx, command.Cmd{
		// Unlike "go mod download", listing skips the test dependencies of other modules.
		Args: m.args("list", "-deps", "-f", "{{if not .Standard}}.{{end}}"), Dir: m.dir, Env: m.env(), Log: j.log,
		Line: func(s string) {
			if strings.HasPrefix(s, "go: downloading") {
				n++
				j.note(fmt.Sprintf("%d downloads", n))
			}
		},
	})
	if err != nil {
		return fmt.Errorf("downloading Go modules: %w", err)
	}
	return nil
}

func (m goModule) build(ctx context.Context, j *job) error {
	if err := m.download(ctx, j); err != nil {
		return err
	}
	out := filepath.Join(j.dir, m.sub)
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	out += "/" + m.output
	n := 0
	err := command.Run(ctx, command.Cmd{
		// With the Makefile's BUILD_FLAGS, Go reuses the libraries that it has compiled for the operator.
		Args: m.args("build", "-v", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-ldflags", "-s -w", "-o", out),
		Dir:  m.dir, Env: m.env(), Log: j.log,
		Line: func(s string) {
			n++
			j.note(fmt.Sprintf("package %d: %s", n, s))
		},
	})
	if err != nil {
		return fmt.Errorf("compiling: %w", err)
	}
	return nil
}

func (m goModule) part(name, title string) (*part, error) {
	r, err := m.recipe()
	if err != nil {
		return nil, err
	}
	return &part{
		name: name, title: title, lane: compiler, recipe: r, space: 300 << 20,
		host: []string{"gcc", "libc6-dev"}, fetch: m.download, make: m.build,
	}, nil
}

// runcPart compiles runc, because no packaged build is suitable. Those of conda-forge and Debian 13 need a newer libseccomp or
// glibc than Debian 12 has. Debian 12's own is compiled with a Go so old that it raises each container's limit of open files. That
// would hide a daemon that is left with the limit of a real node.
func runcPart(src string) (*part, error) {
	p, err := goModule{
		dir:      filepath.Join(src, "modules", partRunc),
		packages: []string{"github.com/opencontainers/runc"}, flags: []string{"-tags=seccomp"}, output: partRunc,
	}.part(partRunc, "runc")
	if err != nil {
		return nil, err
	}

	p.host = append(p.host, "libseccomp-dev", "pkg-config")
	return p, nil
}

// multusPart pins the operator's versions, to share its compiled packages.
func multusPart(src string) (*part, error) {
	return goModule{
		dir:      filepath.Join(src, "modules", partMultus),
		packages: []string{"tool"}, sub: "cni",
	}.part(partMultus, "Multus and macvlan")
}

// kubeRouterPart shares compiled packages as multusPart does. kube-network-policies is no alternative,
// because small kernels lack the queue statement of nftables.
func kubeRouterPart(src string) (*part, error) {
	p, err := goModule{
		dir:      filepath.Join(src, "modules", partKubeRouter),
		packages: []string{"."}, output: partKubeRouter,
	}.part(partKubeRouter, "kube-router's NetworkPolicy controller")
	if err == nil {
		p.host = append(p.host, "iptables", "ipset")
	}
	return p, err
}
