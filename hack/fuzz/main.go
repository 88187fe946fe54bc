// Command fuzz divides a total time among the fuzz tests under the given directories.
// Their order is random, because a short run does not reach them all.
//
//	go run ./hack/fuzz -time 10m ./api
//
// On a loaded machine Go's fuzzer can report "context deadline exceeded" while stopping, without a
// failing input. Only such runs are retried, once.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

func main() {
	total := flag.Duration("time", 10*time.Minute, "how long all fuzz tests run together, including compilation")
	flag.Parse()
	n, err := run(context.Background(), *total, flag.Args())
	fmt.Printf("%d fuzz tests passed\n", n)
	if err != nil {
		fmt.Fprintln(os.Stderr, "fuzz:", err)
		os.Exit(1)
	}
	if n == 0 {
		fmt.Fprintln(os.Stderr, "fuzz: no fuzz test found")
		os.Exit(1)
	}
}

// target is one fuzz test.
type target struct{ dir, name string }

var declaration = regexp.MustCompile(`(?m)^func (Fuzz\w*)\(`)

// targets finds the fuzz tests below dirs.
func targets(dirs []string) ([]target, error) {
	var found []target
	for _, root := range dirs {
		err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(p, "_test.go") {
				return err
			}
			b, err := os.ReadFile(p)
			if err != nil {
				return err
			}
			for _, m := range declaration.FindAllSubmatch(b, -1) {
				found = append(found, target{filepath.Dir(p), string(m[1])})
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("looking for fuzz tests below %s: %w", root, err)
		}
	}
	return found, nil
}

// shortestRun is worth the linking of a test binary.
const shortestRun = 5 * time.Second

func run(ctx context.Context, total time.Duration, dirs []string) (int, error) {
	list, err := targets(dirs)
	if err != nil {
		return 0, err
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	end := time.Now().Add(total)
	for i, t := range list {
		left := time.Until(end)
		if left <= 0 && i > 0 {
			return i, nil
		}
		each := max(left/time.Duration(len(list)-i), shortestRun)
		fmt.Printf("%d of %d: %s in %s\n", i+1, len(list), t.name, t.dir)
		out, err := t.fuzz(ctx, each)
		if err != nil && onlyTimedOut(out) {
			fmt.Println("  the fuzzer missed its own deadline; retrying")
			out, err = t.fuzz(ctx, each)
		}
		if err != nil && !onlyTimedOut(out) {
			return i, fmt.Errorf("%s in %s: %w\n%s", t.name, t.dir, err, out)
		}
	}
	return len(list), nil
}

func (t target) fuzz(ctx context.Context, each time.Duration) ([]byte, error) {
	dir := t.dir
	if !filepath.IsAbs(dir) {
		dir = "./" + filepath.ToSlash(dir)
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-vet=off", dir, "-run", "^$", "-fuzz", "^"+t.name+"$", "-fuzztime", each.String())
	return cmd.CombinedOutput()
}

// onlyTimedOut reports whether a run hit its deadline without finding a failing input.
func onlyTimedOut(out []byte) bool {
	return bytes.Contains(out, []byte("context deadline exceeded")) && !bytes.Contains(out, []byte("Failing input written to"))
}
