//go:build lab

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/kernelnode"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// reader follows one recipe in a shell of its own, which keeps its variables and files between commands.
//
// The pages use the namespace "shop". The reader replaces that word by its own namespace in every script, and back in the
// output, so a recipe's code also says "shop". Patterns are regular expressions, in which any white space of the output is one space.
type reader struct {
	t         *testing.T
	c         *cluster
	shell     terminal
	namespace string
	blocks    []guide.Block
	// used has the blocks that the reader has asked for, and edited the files in which it has edits.
	used   map[guide.Block]bool
	edited map[valuesFile]bool
}

// keepVariables makes a series of shells behave like one.
const keepVariables = `set -a; [[ ! -e .variables ]] || . ./.variables; trap 'export -p >.variables' EXIT`

// followRecipe runs a recipe, and requires that it has used every command and manifest of its section.
func (c *cluster) followRecipe(t *testing.T, recipe recipe) {
	blocks := guide.ReadRecipe(t, recipe.link).Blocks
	r := &reader{
		t: t, c: c, shell: c.terminal(t), blocks: blocks, namespace: c.createShopNamespace(t),
		used: map[guide.Block]bool{}, edited: map[valuesFile]bool{},
	}
	r.shell.prelude = []string{keepVariables}

	t.Cleanup(func() {
		for file := range r.edited {
			r.undoValues(file)
		}
	})
	r.cleanUp("kubectl delete namespace shop --wait=false")

	recipe.run(r)

	for _, block := range blocks {
		if !r.used[block] && !block.Exempt && block.Language != "text" {
			t.Errorf("this block of %s was not run. Run it, or put <!-- not run: REASON --> before it:\n%s", recipe.link, block.Text)
		}
	}
}

// createShopNamespace returns a new namespace whose name is as long as "shop", so that the tables in the log stay aligned.
func (c *cluster) createShopNamespace(t *testing.T) string {
	for {
		name := "s0" + strings.ToLower(rand.Text()[:2])
		_, err := c.lab.Kube().CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{Name: name}, metav1.CreateOptions{})
		if !apierrors.IsAlreadyExists(err) {
			noError(t, err)
			return name
		}
	}
}

// block returns the recipe's first block that contains a text, with old, new string pairs replaced.
func (r *reader) block(text string, replace ...string) string {
	r.t.Helper()
	block := r.pick(r.blocks, text)
	r.used[block] = true
	return r.replaced(block.Text, replace)
}

// blockOf is like block, for another section that the recipe refers to.
func (r *reader) blockOf(link, text string, replace ...string) string {
	r.t.Helper()
	return r.replaced(r.pick(guide.ReadRecipe(r.t, link).Blocks, text).Text, replace)
}

func (r *reader) pick(blocks []guide.Block, text string) guide.Block {
	r.t.Helper()
	i := slices.IndexFunc(blocks, func(b guide.Block) bool { return b.Language != "text" && strings.Contains(b.Text, text) })
	if i < 0 {
		r.t.Fatalf("the recipe has no block with %q", text)
	}
	return blocks[i]
}

// replaced fails if a text to replace is missing, because the test would then not make the mistake that it means to.
func (r *reader) replaced(block string, replace []string) string {
	r.t.Helper()
	for pair := range slices.Chunk(replace, 2) {
		if !strings.Contains(block, pair[0]) {
			r.t.Fatalf("cannot replace %q in this block:\n%s", pair[0], block)
		}
	}
	return strings.NewReplacer(replace...).Replace(block)
}

func replaceWord(text, word, by string) string {
	return regexp.MustCompile(`\b`+word+`\b`).ReplaceAllLiteralString(text, by)
}

func (r *reader) fromPage(text string) string { return replaceWord(text, "shop", r.namespace) }
func (r *reader) toPage(text string) string   { return replaceWord(text, r.namespace, "shop") }

func (r *reader) show(script, out string) {
	r.t.Helper()
	r.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
}

// matches reports whether output matches a pattern, however its lines are wrapped.
func matches(out, pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " "))
}

// try runs a script until one of its commands fails.
func (r *reader) try(ctx context.Context, script string) (string, error) {
	out, err := r.shell.command(ctx, r.fromPage(script)).CombinedOutput()
	return r.toPage(string(out)), err
}

// run returns the output of a script, and ends the recipe if the script fails.
func (r *reader) run(script string) string {
	r.t.Helper()
	return r.expect(script, "")
}

// expect is like run, and also requires that the output matches a pattern.
func (r *reader) expect(script, pattern string) string {
	r.t.Helper()
	out, err := r.try(stepContext(r.t), script)
	r.show(script, out)
	if err != nil || !matches(out, pattern) {
		r.t.Fatalf("want that command to succeed and print %q; its error is %v", pattern, err)
	}
	return out
}

// refused requires that a script fails with output that matches a pattern.
func (r *reader) refused(script, pattern string) string {
	r.t.Helper()
	out, err := r.try(stepContext(r.t), script)
	r.show(script, out)
	if err == nil || !matches(out, pattern) {
		r.t.Fatalf("want that command to fail and print %q; its error is %v", pattern, err)
	}
	return out
}

// await repeats a script until it succeeds with output that matches a pattern.
func (r *reader) await(script, pattern string) (out string) {
	r.t.Helper()
	testlab.Until(r.t, stepTimeout, fmt.Sprintf("%q prints %q", strings.TrimSpace(script), pattern), func(ctx context.Context) (err error) {
		out, err = r.try(ctx, script)
		if err == nil && matches(out, pattern) {
			return nil
		}
		time.Sleep(2 * time.Second) // several recipes poll at once
		return errors.Join(err, fmt.Errorf("it prints:\n%s", out))
	})
	r.show(script, out)
	return out
}

// why waits until the plugin's answer for a subject, such as "-n shop pvc/data", matches a pattern.
func (r *reader) why(subject, pattern string) string {
	r.t.Helper()
	return r.await("kubectl castellan why "+subject, pattern)
}

// obey runs the first command of an answer that contains a text, as it is printed.
func (r *reader) obey(answer, text string) string {
	r.t.Helper()
	for _, command := range regexp.MustCompile(`(?:kubectl|helm) (?:.*\\\n)*.*`).FindAllString(answer, -1) {
		if strings.Contains(command, text) {
			return r.run(command)
		}
	}
	r.t.Fatalf("want a command with %q in this answer:\n%s", text, answer)
	return ""
}

// cleanUp runs a script when the recipe ends, also after a failure. It must not wait long.
func (r *reader) cleanUp(script string) {
	r.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if out, err := r.try(ctx, script); err != nil {
			r.t.Logf("cleaning up with %s: %v\n%s", script, err, out)
		}
	})
}

// withManifest returns a script that gives a manifest to a command of kubectl, such as "apply".
func withManifest(command, manifest string) string {
	return "kubectl " + command + " -f - <<'MANIFEST'\n" + strings.TrimSpace(manifest) + "\nMANIFEST"
}

// apply applies a manifest, whose objects are deleted when the recipe ends.
func (r *reader) apply(manifest string) {
	r.t.Helper()
	r.cleanUp(withManifest("delete --ignore-not-found --wait=false", manifest))
	r.run(withManifest("apply", manifest))
}

// remove deletes the objects of a manifest, and waits until they are gone.
func (r *reader) remove(manifest string) {
	r.t.Helper()
	r.run(withManifest("delete", manifest))
}

// tryValues merges values into a file as mergeValues does, and upgrades the chart. They replace the recipe's earlier edits of
// that file, unless Helm fails. It returns Helm's output.
func (r *reader) tryValues(file valuesFile, values string) (string, error) {
	r.t.Helper()
	var edits map[string]any
	noError(r.t, yaml.Unmarshal([]byte(r.fromPage(values)), &edits))

	out, err := r.c.upgradeChart(r.t, r.shell, file, r.namespace, edits)
	out = r.toPage(out)
	r.show("helm upgrade, with these edits of "+string(file)+":\n"+values, out)
	if err != nil {
		return out, err
	}

	r.edited[file] = true
	if len(edits) == 0 {
		delete(r.edited, file)
	}
	return out, nil
}

// setValues is like tryValues, and ends the recipe if Helm fails. The edits are undone when the recipe ends.
func (r *reader) setValues(file valuesFile, values string) string {
	r.t.Helper()
	out, err := r.tryValues(file, values)
	noError(r.t, err)
	return out
}

// undoValues takes the recipe's edits out of a file, and upgrades the chart.
func (r *reader) undoValues(file valuesFile) string {
	r.t.Helper()
	return r.setValues(file, "")
}

// outside returns the reader on a machine in the nodes' network that is no node. It reaches the nodes' addresses, but no
// Service's. It has the same files, variables and programs.
func (r *reader) outside() *reader {
	r.t.Helper()
	lab, err := labstate.Running(r.c.lab.Name)
	noError(r.t, err)

	outside := *r
	outside.shell.wrapper = []string{"nsenter", "--net", "--target", strconv.Itoa(lab.Pid)}
	return &outside
}

// onLinux runs a script as root on a host with Ceph's tools and kernel clients, and ends the recipe if the script fails. The
// host is a kernel node, outside its containers. The script runs in a directory with copies of the named files of the reader.
func (r *reader) onLinux(script string, files ...string) string {
	r.t.Helper()
	host, err := kernelnode.Open(r.c.lab.Name, kernelnode.SecondName)
	noError(r.t, err)
	archive, err := r.shell.command(stepContext(r.t), "tar -c --files-from=/dev/null "+strings.Join(files, " ")).Output()
	noError(r.t, err)

	inDirectory := r.fromPage("mkdir -p /root/shop; cd /root/shop; tar -x; exec 2>&1\n" + script)
	result, err := host.ExecInput(stepContext(r.t), bytes.NewReader(archive), "bash", "-eo", "pipefail", "-c", inDirectory)
	noError(r.t, err)

	out := r.toPage(result.Stdout + result.Stderr)
	r.show(script, out)
	if result.ExitCode != 0 {
		r.t.Fatalf("that command exits with %d, want 0", result.ExitCode)
	}
	return out
}
