package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/config"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/lifecycle"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/status"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/poolmapping"
	"github.com/castellan-storage/castellan/internal/controller/csi/publish"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication/local"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/controller/csi/users"
	"github.com/castellan-storage/castellan/internal/controller/disruption"
	"github.com/castellan-storage/castellan/internal/controller/mgr"
	"github.com/castellan-storage/castellan/internal/controller/mon"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon"
	"github.com/castellan-storage/castellan/internal/controller/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/osdsettings"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/overview"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
)

// common holds the dependencies used to construct controllers.
type common struct {
	ctx      context.Context
	mgr      ctrl.Manager
	env      kit.Env
	access   access.Reader
	operator pods.Operator
	settings *operatorSettings
	scope    scope
	// files is the CSI configuration store, created on first use.
	files *store.Store
	// without holds the controller groups that are disabled until their CRDs are installed.
	without map[string]bool
}

// entry describes one controller.
type entry struct {
	name string
	// group is the --controllers value that selects this controller and related ones.
	group    string
	register func(*common) error
}

// Groups of controllers.
const (
	groupCeph = "ceph"
	groupCSI  = "csi"
)

// controllers is the list of all controllers of the operator. To add one, add a
// line.
func controllers() []entry {
	return []entry{
		{"cluster", groupCeph, func(c *common) error {
			ctl := &lifecycle.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}
			return kit.Register(c.mgr, c.env, lifecycle.Releaser{Controller: ctl, Write: c.env.Client}, c.watchSettings(lifecycle.Options()))
		}},
		{"mon", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &mon.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}, c.watchSettings(mon.Options()))
		}},
		{"mgr", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &mgr.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get, Write: c.env.Client}, c.watchSettings(mgr.Options()))
		}},
		{"osd-provision", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &osd.Provisioner{Base: c.osd()}, c.watchSettings(osd.ProvisionOptions()))
		}},
		{"osd", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &osd.Daemons{Base: c.osd()}, c.watchSettings(osd.DaemonOptions()))
		}},
		{"osd-replace", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &replace.Controller{Reader: c.replacements(), Write: c.env.Client}, replace.Options())
		}},
		{"osd-replacements", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &overview.Controller{Reader: c.replacements()}, c.watchSettings(overview.Options()))
		}},
		{"config", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &config.Controller{Access: c.access, Operator: c.operator, Settings: c.settings.Get}, c.watchSettings(config.Options()))
		}},
		{"nodedaemon", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &nodedaemon.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}, c.watchSettings(nodedaemon.Options()))
		}},
		{"disruption", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &disruption.Controller{Cache: c.env.Client, Access: c.access}, disruption.Options())
		}},
		{"osd-settings", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &osdsettings.Controller{Cache: c.env.Client, Access: c.access, Settings: c.settings.Get}, c.watchSettings(osdsettings.Options()))
		}},
		{"discover", groupCeph, registerDiscovery},
		{"status", groupCeph, func(c *common) error {
			return kit.Register(c.mgr, c.env, &status.Controller{Access: c.access, Settings: c.settings.Get, Board: c.env.Board}, c.watchSettings(status.Options()))
		}},
		{"csi-users", groupCeph, func(c *common) error {
			ctl := &users.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}
			return kit.Register(c.mgr, c.env, ctl, c.watchSettings(users.Options(!c.without[groupCSI])))
		}},
		{"csi-pool-mapping", groupCeph, func(c *common) error {
			ctl := &poolmapping.Controller{Cache: c.env.Client, Access: c.access, Operator: c.operator, Peers: poolmapping.Dial}
			return kit.Register(c.mgr, c.env, ctl, poolmapping.Options(!c.without[groupCSI]))
		}},
		{"csi-drivers", groupCSI, func(c *common) error {
			files, err := c.csiFiles()
			if err != nil {
				return err
			}
			return csi.Register(c.mgr, c.env, files, csi.Options{
				OperatorNamespace: c.operator.Namespace, OperatorConfigName: os.Getenv("OPERATOR_CONFIG_NAME"),
				ServiceAccountPrefix: os.Getenv("CSI_SERVICE_ACCOUNT_PREFIX"), OperatorImage: c.operator.Image,
			})
		}},
		{"csi-replication", groupCSI, func(c *common) error {
			files, err := c.csiFiles()
			if err != nil {
				return err
			}
			return replication.Register(c.mgr, c.env, files, local.Lister{Access: c.access, Namespace: c.operator.Namespace})
		}},
	}
}

// watchSettings makes changes to the operator settings trigger a reconcile.
func (c *common) watchSettings(o kit.Options) kit.Options {
	o.Sources = append(slices.Clone(o.Sources), c.settings.Source(c.env.Client))
	return o
}

func (c *common) osd() osd.Base {
	return osd.Base{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}
}

func (c *common) replacements() view.Reader {
	return view.Reader{Cache: c.env.Client, Access: c.access, Operator: c.operator, Settings: c.settings.Get}
}

// csiFiles returns the CSI configuration store and registers the indexes it needs.
func (c *common) csiFiles() (*store.Store, error) {
	if c.files != nil {
		return c.files, nil
	}
	if err := publish.AddIndexes(c.ctx, c.mgr.GetFieldIndexer()); err != nil {
		return nil, err
	}
	files, err := store.New(c.mgr, c.scope.namespaces...)
	if err != nil {
		return nil, err
	}
	c.files = files
	return files, nil
}

// selectControllers returns the entries that --controllers names: "all", a group, or
// names, separated by commas.
func selectControllers(list []entry, words string) ([]entry, error) {
	known := map[string]bool{"all": true}
	for _, e := range list {
		known[e.name], known[e.group] = true, true
	}
	want := map[string]bool{}
	for _, w := range strings.Split(words, ",") {
		w = strings.TrimSpace(w)
		if w == "" {
			continue
		}
		if !known[w] {
			return nil, fmt.Errorf("--controllers: unknown controller %q; valid values are all, %s, %s and %s", w, groupCeph, groupCSI, strings.Join(names(list), ", "))
		}
		want[w] = true
	}
	var got []entry
	for _, e := range list {
		if want["all"] || want[e.group] || want[e.name] {
			got = append(got, e)
		}
	}
	if len(got) == 0 {
		return nil, fmt.Errorf("--controllers: none is selected")
	}
	return got, nil
}

func names(list []entry) []string {
	out := make([]string, len(list))
	for i, e := range list {
		out[i] = e.name
	}
	return out
}
