package operator

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/cephwatch"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
)

// entry describes one controller.
type entry struct {
	name string
	// group is the --controllers value that selects this controller and related ones.
	group string
	kit.Definition
}

// Groups of controllers.
const (
	groupCeph = "ceph"
	groupCSI  = "csi"
)

// controllers returns all controllers of the operator.
func controllers(deps controller.Deps, files *store.Store) []entry {
	var list []entry
	for _, def := range controller.Ceph(deps) {
		list = append(list, entry{def.Options.Name, groupCeph, def})
	}
	csiOptions := csi.Options{
		OperatorNamespace:    deps.Access.Operator.Namespace,
		OperatorConfigName:   os.Getenv("OPERATOR_CONFIG_NAME"),
		ServiceAccountPrefix: os.Getenv("CSI_SERVICE_ACCOUNT_PREFIX"),
		OperatorImage:        deps.Access.Operator.Image,
		OperatorPullPolicy:   deps.Access.Operator.PullPolicy,
	}
	for _, def := range controller.CSI(deps, files, csiOptions) {
		list = append(list, entry{def.Options.Name, groupCSI, def})
	}
	return list
}

// register adds controllers to a manager, without the watches of missing kinds. A change of the operator's settings
// reconciles all objects of the Ceph controllers.
func register(ctx context.Context, mgr ctrl.Manager, env kit.Env, settings *operatorSettings, list []entry, missing []schema.GroupVersionKind) error {
	if slices.ContainsFunc(list, isCSI) {
		if err := store.AddIndexes(ctx, mgr.GetFieldIndexer()); err != nil {
			return err
		}
	}

	for _, e := range list {
		if !isCSI(e) {
			e.Options.Sources = append(slices.Clone(e.Options.Sources), settings.Source(env.Client, e.Definition))
		}
		if err := e.Register(mgr, env, missing...); err != nil {
			return err
		}
	}
	return nil
}

// watchCeph adds a runnable that watches Ceph for changes. It modifies list, so that the controllers which those changes
// concern are woken. It does nothing unless the status controller is in list.
func watchCeph(mgr ctrl.Manager, reader access.Reader, list []entry) error {
	if !slices.Contains(controllerNames(list), "status") {
		return nil
	}

	watcher := cephwatch.New(reader)
	for i, e := range list {
		if changes := controller.WokenBy(e.Definition); changes != 0 {
			list[i].Options.Sources = append(slices.Clone(e.Options.Sources), watcher.Source(changes))
		}
	}
	return watcher.Register(mgr)
}

func isCSI(e entry) bool { return e.group == groupCSI }

// selectControllers returns the entries that --controllers names: "all", a group, or
// names, separated by commas.
func selectControllers(list []entry, words string) ([]entry, error) {
	known := map[string]bool{"all": true}
	for _, e := range list {
		known[e.name] = true
		known[e.group] = true
	}

	want := map[string]bool{}
	for word := range strings.SplitSeq(words, ",") {
		word = strings.TrimSpace(word)
		if word == "" {
			continue
		}
		if !known[word] {
			return nil, fmt.Errorf("--controllers: unknown controller %q; valid values are all, %s, %s and %s",
				word, groupCeph, groupCSI, strings.Join(controllerNames(list), ", "))
		}
		want[word] = true
	}

	var selected []entry
	for _, e := range list {
		if want["all"] || want[e.group] || want[e.name] {
			selected = append(selected, e)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("--controllers: none is selected")
	}
	return selected, nil
}

func controllerNames(list []entry) []string {
	out := make([]string, len(list))
	for i, e := range list {
		out[i] = e.name
	}
	return out
}
