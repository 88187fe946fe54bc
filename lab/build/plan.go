package build

import (
	"context"
	"fmt"
	"io"
	"sort"
	"strings"

	"github.com/castellan-storage/castellan/lab/cache"
)

// lane groups parts by the resource that limits them. Parts in a lane build sequentially and lanes
// run concurrently, since two compilers gain nothing on two cores.
type lane int

const (
	compiler  lane = iota // Go and C compilers
	packages              // download, dpkg, images
	downloads             // prebuilt binaries
)

// part is a cached build step.
type part struct {
	name  string
	title string
	lane  lane
	// recipe lists the inputs of the cache key, besides dependencies.
	recipe []string
	needs  []string
	// space is the peak disk usage of the build, in bytes.
	space int64
	// host lists the Debian packages required on the host.
	host []string
	// fetch, if set, prefetches downloads while other parts compile.
	fetch func(ctx context.Context, j *job) error
	make  func(ctx context.Context, j *job) error
}

// job is the context for building one part.
type job struct {
	dir   string            // empty, to be filled
	final string            // where dir will be afterwards
	deps  map[string]string // entries of the parts needed
	log   io.Writer
	note  func(string) // reports progress
	warn  func(string) // prints a warning
}

// plan holds the parts in dependency order, with their cache keys.
type plan struct {
	parts []*part
	keys  map[string]cache.Key
}

// newPlan validates the parts and computes their cache keys.
func newPlan(parts []*part) (*plan, error) {
	p := &plan{parts: parts, keys: map[string]cache.Key{}}
	for _, pt := range parts {
		if _, dup := p.keys[pt.name]; dup {
			return nil, fmt.Errorf("two parts are named %s", pt.name)
		}
		recipe := append([]string{pt.name}, pt.recipe...)
		for _, n := range pt.needs {
			k, ok := p.keys[n]
			if !ok {
				return nil, fmt.Errorf("%s needs %s, which does not come before it", pt.name, n)
			}
			recipe = append(recipe, n, string(k))
		}
		p.keys[pt.name] = cache.NewKey(recipe...)
	}
	return p, nil
}

func (p *plan) part(name string) *part {
	for _, pt := range p.parts {
		if pt.name == name {
			return pt
		}
	}
	return nil
}

// names lists the parts, sorted.
func (p *plan) names() []string {
	var out []string
	for _, pt := range p.parts {
		out = append(out, pt.name)
	}
	sort.Strings(out)
	return out
}

// closure returns the named parts (all by default) and their dependencies, in order.
func (p *plan) closure(only []string) ([]*part, error) {
	if len(only) == 0 {
		return p.parts, nil
	}
	want := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		if want[name] {
			return
		}
		want[name] = true
		for _, n := range p.part(name).needs {
			visit(n)
		}
	}
	for _, name := range only {
		if p.part(name) == nil {
			return nil, fmt.Errorf("no part is named %q: the parts are %s", name, strings.Join(p.names(), ", "))
		}
		visit(name)
	}
	var out []*part
	for _, pt := range p.parts {
		if want[pt.name] {
			out = append(out, pt)
		}
	}
	return out, nil
}
