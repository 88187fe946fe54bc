//go:build lab

package e2e

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
)

// valuesFile is the name of a file of Helm values that the recipes edit.
//
// All recipes share one release of each chart, even across test processes. The lab's directory therefore has a folder
// recipes/FILE with the installation's values and each running recipe's edits. Helm gets their merge.
type valuesFile string

const (
	clusterValuesFile valuesFile = "cluster-values.yaml"
	driversValuesFile valuesFile = "drivers-values.yaml"
)

// installedValues sorts before the edits, whose names are those of the recipes' namespaces.
const installedValues = "installed"

// upgradeCommand returns the Helm command with which the page applies the file.
func (f valuesFile) upgradeCommand(t testing.TB) string {
	return guide.Tasks.Command(t, "-f "+string(f))
}

// installWithValues installs the charts of the drivers and of the cluster, and drops the edits of earlier runs.
func (c *cluster) installWithValues(t *testing.T) {
	// The page tells the reader to copy these lists.
	defaults := readValues(t, filepath.Join(repository, "deploy", "charts", ceph.ClusterChart, "values.yaml"))
	cluster := map[string]any{}
	for _, list := range []string{"cephBlockPools", "cephFileSystems", "cephObjectStores"} {
		cluster[list] = defaults[list]
	}

	c.ceph.Dashboard = true
	conf, err := c.ceph.ConfigOverride()
	noError(t, err)
	cluster["configOverride"] = conf

	noError(t, os.RemoveAll(filepath.Join(c.lab.Dir, "recipes")))
	install := func(file valuesFile, values map[string]any) {
		values = mergeValues(values, readValues(t, "testdata/recipes/"+string(file))).(map[string]any)
		out, err := c.upgradeChart(t, c.terminal(t), file, installedValues, values, "--install")
		if err != nil {
			t.Fatalf("installing with %s: %v\n%s", file, err, out)
		}
	}
	install(driversValuesFile, map[string]any{})
	install(clusterValuesFile, cluster)
}

// upgradeChart replaces one layer of a values file, and runs the page's Helm command in the terminal. If Helm fails, the
// layer stays as it was, so that a mistake affects no other recipe.
func (c *cluster) upgradeChart(t testing.TB, shell terminal, file valuesFile, layer string, values map[string]any, flags ...string) (string, error) {
	t.Helper()
	dir := filepath.Join(c.lab.Dir, "recipes", string(file))
	noError(t, os.MkdirAll(dir, 0o755))
	lock, err := os.Open(dir)
	noError(t, err)
	defer func() { noError(t, lock.Close()) }()
	noError(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))

	layers, err := os.ReadDir(dir)
	noError(t, err)
	var merged any
	for _, other := range layers {
		if other.Name() != layer {
			merged = mergeValues(merged, readValues(t, filepath.Join(dir, other.Name())))
		}
	}
	writeValues(t, filepath.Join(shell.dir, string(file)), mergeValues(merged, values))

	// A test's context has ended when its cleanup runs.
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	out, err := shell.command(ctx, file.upgradeCommand(t)+" "+strings.Join(flags, " ")).CombinedOutput()
	if err != nil {
		return string(out), err
	}

	if len(values) > 0 {
		writeValues(t, filepath.Join(dir, layer), values)
	} else if err := os.Remove(filepath.Join(dir, layer)); !errors.Is(err, os.ErrNotExist) {
		noError(t, err)
	}
	return string(out), nil
}

// mergeValues edits values as a reader would. Unlike Helm, it merges lists: an entry changes the one of the same name, and is
// otherwise appended. It changes neither argument.
func mergeValues(values, edit any) any {
	switch edit := edit.(type) {
	case map[string]any:
		old, _ := values.(map[string]any)
		merged := map[string]any{}
		maps.Copy(merged, old)
		for key, value := range edit {
			merged[key] = mergeValues(old[key], value)
		}
		return merged

	case []any:
		old, _ := values.([]any)
		merged := append([]any{}, old...)
		for _, entry := range edit {
			i := slices.IndexFunc(merged, func(other any) bool { return entryName(entry) != "" && entryName(other) == entryName(entry) })
			if i < 0 {
				merged = append(merged, entry)
			} else {
				merged[i] = mergeValues(merged[i], entry)
			}
		}
		return merged
	}
	return edit
}

func entryName(entry any) string {
	fields, _ := entry.(map[string]any)
	name, _ := fields["name"].(string)
	return name
}

func readValues(t testing.TB, path string) (values map[string]any) {
	t.Helper()
	text, err := os.ReadFile(path)
	noError(t, err)
	noError(t, yaml.Unmarshal(text, &values))
	return values
}

func writeValues(t testing.TB, path string, values any) {
	t.Helper()
	text, err := yaml.Marshal(values)
	noError(t, err)
	noError(t, os.WriteFile(path, text, 0o600))
}
