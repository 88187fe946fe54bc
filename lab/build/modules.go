package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
)

// Versions of the source builds, as pinned in modules/*/go.mod.
const (
	versionKubernetes = "v1.37.2"
	versionCoreDNS    = "v1.15.0"
)

// goModule describes how to compile a pinned module.
type goModule struct {
	dir      string // the module
	packages []string
	output   string // a file in the part's directory, or "" for one per package
	sub      string // output subdirectory
	tags     string
	ldflags  string
	cgo      bool
}

// recipe returns the inputs of the cache key. It omits the Go version so that a Go upgrade does
// not recompile Kubernetes.
func (m goModule) recipe() ([]string, error) {
	out := []string{"go module", strings.Join(m.packages, " "), m.output, m.sub, m.tags, m.ldflags, fmt.Sprint(m.cgo)}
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

func (m goModule) env() []string {
	cgo := "CGO_ENABLED=0"
	if m.cgo {
		cgo = "CGO_ENABLED=1"
	}
	return []string{cgo, "GOWORK=off", "GOFLAGS=-mod=readonly"}
}

func (m goModule) args(verb string, more ...string) []string {
	args := append([]string{goCommand(), verb}, more...)
	if m.tags != "" {
		args = append(args, "-tags", m.tags)
	}
	return append(args, m.packages...)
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
		Args: m.args("build", "-v", "-trimpath", "-buildvcs=false", "-ldflags", m.ldflags, "-o", out),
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
	p := &part{name: name, title: title, lane: compiler, recipe: r, space: 300 << 20, fetch: m.download, make: m.build}
	if m.cgo {
		p.host = []string{"gcc", "libc6-dev"}
	}
	return p, nil
}

// kubernetesPrograms are the Kubernetes binaries that a lab runs.
var kubernetesPrograms = [...]string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"}

func kubernetesPart(src string) (*part, error) {
	if usePrebuilt() || os.Getenv(EnvKubernetes) != "" {
		return prebuiltKubernetesPart(), nil
	}
	v := strings.Split(strings.TrimPrefix(versionKubernetes, "v"), ".")
	var flags []string
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		flags = append(flags,
			"-X "+pkg+".gitVersion="+versionKubernetes,
			"-X "+pkg+".gitMajor="+v[0], "-X "+pkg+".gitMinor="+v[1])
		if strings.Contains(pkg, "component-base") {
			flags = append(flags,
				"-X "+pkg+".gitCommit="+strings.Repeat("0", 40),
				"-X "+pkg+".gitTreeState=clean", "-X "+pkg+".buildDate=1970-01-01T00:00:00Z")
		}
	}
	m := goModule{
		dir: filepath.Join(src, "modules", "kubernetes"), packages: []string{"."}, output: "hyper",
		ldflags: "-s -w " + strings.Join(flags, " "),
	}
	p, err := m.part(partKubernetes, "Kubernetes "+versionKubernetes)
	if err != nil {
		return nil, err
	}
	p.make = func(ctx context.Context, j *job) error {
		if err := m.build(ctx, j); err != nil {
			return err
		}
		for _, name := range append([]string{"etcd"}, kubernetesPrograms[:]...) {
			if err := os.Symlink("hyper", filepath.Join(j.dir, name)); err != nil {
				return err
			}
		}
		return nil
	}
	return p, nil
}

// multusPart enables cgo, and pins the operator's versions, to share its compiled packages.
func multusPart(src string) (*part, error) {
	return goModule{
		dir:      filepath.Join(src, "modules", partMultus),
		packages: []string{"tool"}, sub: "cni", ldflags: "-s -w", cgo: true,
	}.part(partMultus, "Multus and macvlan")
}

// kubeRouterPart shares compiled packages as multusPart does. kube-network-policies is no alternative,
// because small kernels lack the queue statement of nftables.
func kubeRouterPart(src string) (*part, error) {
	p, err := goModule{
		dir:      filepath.Join(src, "modules", partKubeRouter),
		packages: []string{"."}, output: partKubeRouter, ldflags: "-s -w", cgo: true,
	}.part(partKubeRouter, "kube-router's NetworkPolicy controller")
	if err == nil {
		p.host = append(p.host, "iptables", "ipset")
	}
	return p, err
}

func corednsPart(src string) (*part, error) {
	if usePrebuilt() {
		return prebuiltCoreDNSPart(), nil
	}
	return goModule{
		dir:      filepath.Join(src, "modules", "coredns"),
		packages: []string{"."}, output: "coredns", ldflags: "-s -w",
	}.part(partCoreDNS, "CoreDNS "+versionCoreDNS)
}
