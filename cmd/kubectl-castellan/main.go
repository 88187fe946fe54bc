// Command kubectl-castellan is Castellan's kubectl plugin.
//
// It accepts kubectl's connection flags. The commands are implemented in internal/plugin.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// version is set when the program is linked.
var version = "unknown" //nolint:gochecknoglobals // the linker can set nothing else

func main() {
	log.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal also ends a prompt
	cmd := root()

	// kubectl completes a plugin's arguments by running a program of this name.
	if strings.HasPrefix(filepath.Base(os.Args[0]), "kubectl_complete-") {
		cmd.SetArgs(append([]string{cobra.ShellCompRequestCmd}, os.Args[1:]...))
	}

	err := cmd.ExecuteContext(ctx)
	stop()

	// A bare ExitCode means that the command has printed all there is to say.
	if code, ok := err.(plugin.ExitCode); ok { //nolint:errorlint // a wrapped one has a message to print
		os.Exit(int(code))
	}
	if err != nil {
		_ = display.WriteLines(os.Stderr, "error: "+err.Error()) // there is nowhere else to report a failure
		os.Exit(1)
	}
}

// connection holds the flags that select the Kubernetes cluster and the CephCluster.
type connection struct {
	// rules and overrides hold kubectl's own flags, such as --kubeconfig, --context and -n.
	rules     *clientcmd.ClientConfigLoadingRules
	overrides clientcmd.ConfigOverrides

	cluster           string   // --ceph-cluster
	operatorNamespace string   // --operator-namespace
	consumers         []string // --consumer-context
}

func root() *cobra.Command {
	c := &connection{rules: clientcmd.NewDefaultClientConfigLoadingRules()}
	cmd := &cobra.Command{
		Use: "kubectl-castellan", Short: "Manage Ceph clusters run by Castellan",
		Annotations:  map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl castellan"},
		SilenceUsage: true, SilenceErrors: true, Version: version,
		// Flags before a command such as ceph are the plugin's, and those after it the tool's.
		TraverseChildren: true,
	}

	flags := cmd.PersistentFlags()
	flags.StringVar(&c.rules.ExplicitPath, "kubeconfig", "", "path to the kubeconfig file")
	clientcmd.BindOverrideFlags(&c.overrides, flags, clientcmd.RecommendedConfigOverrideFlags(""))
	flags.StringVar(&c.cluster, "ceph-cluster", "", "name of the CephCluster, if the namespace has several")
	flags.StringVar(&c.operatorNamespace, "operator-namespace", "", "namespace of the operator (default: detect it)")
	flags.StringSliceVar(&c.consumers, "consumer-context", nil,
		"for volume, subvolume and cephfs-snap: kubeconfig contexts of other clusters that use the storage")

	cobra.EnableCommandSorting = false
	addGroup(cmd, "Check and diagnose", statusCmd(c), healthCmd(c), whyCmd(c), verifyCmd(c), planCmd(c), multusCmd(c), bundleCmd(c), versionCmd(c))
	addGroup(cmd, "Disks, nodes and daemons", osdCmd(c), nodeCmd(c), monsCmd(c), maintenanceCmd(c), clusterCmd(c), operatorCmd(c))
	addGroup(cmd, "Volumes and buckets", volumeCmd(c), bucketCmd(c), flattenCmd(c), subvolumeCmd(c), snapshotCmd(c), csiCmd(c))
	addGroup(cmd, "Backup and disaster recovery", backupCmd(c), restoreCmd(c), restoreDeletedCmd(c), drCmd(c), multisiteCmd(c))
	addGroup(cmd, "Ceph's tools", toolCmds(c)...)
	addGroup(cmd, "Migration and removal", migrateCmd(c), rookCmd(c), destroyCmd(c))

	addExamples(cmd, examples())
	addConventions(cmd)
	shortenHelp(cmd)
	return cmd
}

// open returns the Plugin, which holds the clients and streams of a command, and the CephCluster that the flags select.
// It does not contact the API server.
func (c *connection) open(cmd *cobra.Command) (*plugin.Plugin, plugin.Target, error) {
	config := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(c.rules, &c.overrides)
	cfg, err := config.ClientConfig()
	if err != nil {
		return nil, plugin.Target{}, fmt.Errorf("loading the kubeconfig: %w", err)
	}
	cfg.UserAgent = "kubectl-castellan/" + version
	cfg.QPS = -1 // the default of 5 requests per second would dominate the run time

	namespace, explicit, err := config.Namespace()
	if err != nil {
		return nil, plugin.Target{}, fmt.Errorf("finding the namespace: %w", err)
	}

	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme, bucketv1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			return nil, plugin.Target{}, fmt.Errorf("registering kinds: %w", err)
		}
	}

	clientConfig := rest.CopyConfig(cfg)
	clientConfig.Wrap(backup.Decoder().WrapAsStored)
	kubeClient, err := client.New(clientConfig, client.Options{Scheme: scheme, FieldOwner: names.PluginFieldManager})
	if err != nil {
		return nil, plugin.Target{}, fmt.Errorf("connecting to %s: %w", cfg.Host, err)
	}

	p := &plugin.Plugin{Client: kubeClient, In: cmd.InOrStdin(), Out: display.Open(cmd.OutOrStdout()), Now: time.Now}
	core, err := corev1client.NewForConfig(cfg)
	if err != nil {
		return nil, plugin.Target{}, fmt.Errorf("connecting to %s: %w", cfg.Host, err)
	}

	pods := podClient{cfg: cfg, core: core}
	p.Exec = pods.exec
	p.Logs = pods.logs
	p.Err = display.Open(cmd.ErrOrStderr())
	p.OperatorNamespace = c.operatorNamespace
	p.Interactive = isTerminal(p.In)

	return p, plugin.Target{Namespace: namespace, Explicit: explicit, Name: c.cluster}, nil
}

func isTerminal(v any) bool {
	f, ok := v.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// run is the body of a command that needs a client.
type run func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) error

// runE returns a cobra RunE that opens the connection and calls do. It is for commands that print their own output; verb is for
// those that return a result.
func (c *connection) runE(do run) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		p, target, err := c.open(cmd)
		if err != nil {
			return err
		}
		return do(cmd.Context(), p, target, args)
	}
}
