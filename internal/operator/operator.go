// Package operator is the operator's process: its flags, logging, settings, scope, leader election and probes,
// and the manager that runs the controllers.
package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/client/config"
	"sigs.k8s.io/controller-runtime/pkg/config"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/controller/rbdmirror"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms/provider"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cached"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/operator/dryrun"
	"github.com/castellan-storage/castellan/internal/operator/memory"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/state"
)

// flags holds the operator's command-line flags.
type flags struct {
	kubeconfig, namespace, controllers, health string
	metrics                                    metricsOptions
	leaderElection                             bool
	// version is the program's version.
	version string
	// pluginSocket is where kubectl castellan connects, or "" for nowhere.
	pluginSocket string
	// log is the log destination: standard error, except in tests.
	log io.Writer
}

// Command returns the command that runs the operator, which reports the given version.
func Command(version string) *cobra.Command {
	opts := flags{version: version, log: os.Stderr, pluginSocket: remote.Socket}
	cmd := &cobra.Command{
		Use: "operator", Short: "Run the operator (the default)", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// klog's logger may be set only before any client runs. ctrl.Log forwards to
			// the logger of startLogging.
			klog.SetLogger(ctrl.Log)
			return run(cmd.Context(), opts)
		},
	}

	fs := cmd.Flags()
	fs.StringVar(&opts.kubeconfig, "kubeconfig", "", "path to a kubeconfig; defaults to the in-cluster configuration or KUBECONFIG")
	fs.StringVar(&opts.namespace, "namespace", "", "namespace of the operator; defaults to POD_NAMESPACE")
	fs.StringVar(&opts.controllers, "controllers", "all", "which controllers run: all, "+groupCeph+", "+groupCSI+", or names separated by commas")
	fs.StringVar(&opts.health, "health-bind-address", ":8081", "address of /healthz and /readyz; 0 disables it")
	fs.StringVar(&opts.metrics.address, "metrics-bind-address", ":8443", "address of /metrics; 0 disables it")
	fs.BoolVar(&opts.metrics.secure, "metrics-secure", true, "serve metrics over TLS to clients authorized to get /metrics; if false, use unauthenticated HTTP")
	fs.StringVar(&opts.metrics.certDir, "metrics-cert-dir", "", "directory with tls.crt and tls.key for metrics; defaults to a self-signed certificate")
	fs.BoolVar(&opts.leaderElection, "leader-election", true, "enable leader election")
	return cmd
}

// errScope restarts the manager when the watched namespaces change.
var errScope = errors.New("the watched namespaces have changed")

// restartCauses are the errors with which manage asks for a new manager.
var restartCauses = []error{errScope, errInstalled, errConflict, errLease, errMigrated}

// run runs the manager until ctx is done. A running cache cannot change its namespaces, so such a
// change starts a new manager in the same process, keeping the Ceph connections.
func run(ctx context.Context, opts flags) error {
	// The probes are served first, because newProcess may wait for the API server.
	health := &probes{}
	stop, err := health.serve(opts.health)
	if err != nil {
		return err
	}
	defer func() { _ = stop() }()

	proc, err := newProcess(ctx, opts, health)
	if err != nil {
		return err
	}
	defer proc.pool.Close()
	proc.servePlugin(ctx)

	for {
		err := awaitAPIServer(ctx, proc.log, func() error { return proc.manage(ctx) })
		restart := slices.ContainsFunc(restartCauses, func(cause error) bool { return errors.Is(err, cause) })
		if !restart {
			return err
		}
		proc.log.Info("restarting the manager: " + err.Error())
	}
}

// process holds the state that survives manager restarts.
type process struct {
	flags  flags
	scheme *runtime.Scheme
	log    logr.Logger
	// level is the level of log, which follows the settings.
	level *slog.LevelVar

	cfg    *rest.Config
	mapper meta.RESTMapper
	// live talks to the API server directly, without a cache.
	live client.Client
	// operator holds this operator's own namespace and images.
	operator pods.Operator

	// pool holds the connections to Ceph, and dial returns the one for a cluster.
	pool *conn.Pool
	dial access.Dial

	lease  *lease
	probes *probes
	memory *memory.Monitor
	// planner answers "kubectl castellan plan". It belongs to the current manager, and is nil between two managers.
	planner atomic.Pointer[dryrun.Planner]
}

func newProcess(ctx context.Context, opts flags, health *probes) (*process, error) {
	proc := &process{flags: opts, probes: health, scheme: scheme(), level: new(slog.LevelVar), pool: conn.New(), memory: memory.Start()}
	proc.dial = func(name string, cfg conn.Config) ceph.Commander { return proc.pool.Cluster(name, cfg).Shared() }

	setLevel(proc.level, settings.Default().LogLevel)
	proc.log = startLogging(opts.log, proc.level)

	var err error
	proc.cfg, err = kubeConfig(opts.kubeconfig, opts.version)
	if err != nil {
		return nil, err
	}
	proc.mapper, err = kube.NewMapper(proc.cfg)
	if err != nil {
		return nil, err
	}
	proc.live, err = client.New(proc.cfg, client.Options{Scheme: proc.scheme, Mapper: proc.mapper})
	if err != nil {
		return nil, fmt.Errorf("creating a client: %w", err)
	}
	err = awaitAPIServer(ctx, proc.log, func() (err error) {
		proc.operator, err = identifySelf(ctx, proc.live, opts.namespace, opts.version)
		return err
	})
	if err != nil {
		return nil, err
	}

	// In a pod, the lease's holder is the pod and not the process, so that a restarted container need not wait for the lease to expire.
	host, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("reading the hostname: %w", err)
	}
	identity := fmt.Sprintf("%s_%d", host, os.Getpid())
	if uid := os.Getenv("POD_UID"); uid != "" {
		identity = cmp.Or(os.Getenv("POD_NAME"), host) + "_" + uid
	}
	proc.lease, err = newLease(proc.cfg, proc.operator.Namespace, identity)
	return proc, err
}

// kubeConfig loads the client configuration. Client-side rate limiting is off: the API server has
// its own flow control, and a second limit would only slow reconciles.
func kubeConfig(file, version string) (*rest.Config, error) {
	var cfg *rest.Config
	var err error
	if file != "" {
		cfg, err = clientcmd.BuildConfigFromFlags("", file)
	} else {
		cfg, err = ctrlconfig.GetConfig()
	}
	if err != nil {
		return nil, fmt.Errorf("loading the Kubernetes client configuration: %w", err)
	}

	cfg.QPS = -1
	cfg.Burst = -1

	// Compression costs about 80 KiB per watch here and more in the API server, and the responses
	// are small.
	cfg.DisableCompression = true
	cfg.UserAgent = "castellan/" + version

	// The API server warns about Rook's finalizer names, once for every object.
	cfg.WarningHandlerWithContext = ctrllog.NewKubeAPIWarningLogger(ctrllog.KubeAPIWarningLoggerOptions{Deduplicate: true})

	cfg.Wrap(decoder().Wrap)
	return cfg, nil
}

// identifySelf determines the operator's namespace, images and how to pull them from the environment or its own pod.
func identifySelf(ctx context.Context, live client.Reader, namespace, version string) (pods.Operator, error) {
	op := pods.Operator{
		Namespace: cmp.Or(namespace, os.Getenv("POD_NAMESPACE"), os.Getenv("OPERATOR_NAMESPACE")),
		Image:     os.Getenv("CASTELLAN_IMAGE"), PullPolicy: corev1.PullIfNotPresent, Version: names.LabelValue(version),
	}
	if op.Namespace == "" {
		return op, fmt.Errorf("the operator's namespace is not known: set POD_NAMESPACE or --namespace")
	}
	if op.Image != "" {
		return op, nil
	}

	name := os.Getenv("POD_NAME")
	if name == "" {
		return op, fmt.Errorf("the operator's image is not known: set CASTELLAN_IMAGE, or POD_NAME")
	}
	pod, err := kube.Lookup[corev1.Pod](ctx, live, types.NamespacedName{Namespace: op.Namespace, Name: name})
	switch {
	case err != nil:
		return op, fmt.Errorf("finding the operator's image: %w", err)
	case pod == nil || len(pod.Spec.Containers) == 0:
		return op, fmt.Errorf("finding the operator's image: there is no pod %s in namespace %s; set CASTELLAN_IMAGE", name, op.Namespace)
	}

	// The pod may have sidecars, so a container with one of the operator's names is preferred to the first.
	own := pod.Spec.Containers[0]
	for _, c := range pod.Spec.Containers {
		if strings.HasPrefix(c.Name, "rook-ceph-operator") || strings.HasPrefix(c.Name, "castellan") {
			own = c
		}
	}

	op.Image = cmp.Or(os.Getenv("CASTELLAN_NODE_IMAGE"), own.Image)
	op.FullImage = own.Image
	op.PullPolicy = own.ImagePullPolicy
	op.PullSecrets = pod.Spec.ImagePullSecrets
	op.Created = pod.CreationTimestamp.Unix()
	return op, nil
}

// manage runs one manager. It returns nil when ctx is done, or one of restartCauses.
func (p *process) manage(ctx context.Context) error {
	desired, err := p.desiredScope(ctx)
	if err != nil {
		return err
	}
	watched, narrowed, err := permittedScope(ctx, p.live, p.operator.Namespace, desired)
	if err != nil {
		return err
	}

	watched.optionalRoles, err = readOptionalRoles(ctx, p.live)
	if err != nil {
		return err
	}

	p.log.Info("starting", "version", p.flags.version, "namespace", p.operator.Namespace, "image",
		p.operator.Image, "scope", watched.String(), "controllers", p.flags.controllers)
	if narrowed {
		p.log.Info("configured to watch all namespaces, but Secrets cannot be read cluster-wide: watching the operator's namespace, "+
			"and those with a CephCluster or Driver in which it has its Role", "hint", "see "+names.DocsURL+"guides/operator.md")
	}

	mgr, err := p.newManager(watched)
	if err != nil {
		return err
	}

	// Whatever needs a new manager cancels the context with one of restartCauses.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer p.planner.Store(nil)
	p.lease.lost = func() { cancel(errLease) }

	// latest is the scope that the settings ask for now. awaitScope polls it, because the operator may get its permissions
	// for a new namespace only after the setting has changed.
	var latest atomic.Pointer[scope]
	latest.Store(&desired)
	settingsChanged := func(data map[string]string) {
		next := scopeOf(p.operator.Namespace, data, os.Getenv)
		latest.Store(&next)
		if p.scopeChanged(ctx, watched, next) {
			cancel(errScope)
		}
	}

	if err := p.setupManager(ctx, mgr, watched, settingsChanged, cancel); err != nil {
		return err
	}

	// An operator that watches only some namespaces looks out for new ones, and tells the CephClusters elsewhere why it ignores them.
	if len(watched.namespaces) > 0 {
		awaitScope := p.awaitScope(watched, latest.Load, func() { cancel(errScope) })
		reportUnserved := p.reportUnserved(watched, latest.Load)
		if err := errors.Join(mgr.Add(awaitScope), mgr.Add(reportUnserved)); err != nil {
			return err
		}
	}

	p.probes.cache.Store(new(mgr.GetCache()))
	defer p.probes.cache.Store(nil)
	if err := mgr.Start(ctx); err != nil {
		return fmt.Errorf("%w: %w", errRunning, err)
	}

	for _, cause := range restartCauses {
		if errors.Is(context.Cause(ctx), cause) {
			return cause
		}
	}
	p.log.Info("stopped")
	return nil
}

// scopeChanged reports whether the desired scope resolves to other namespaces than the current one. On error it
// returns true, so that a new manager starts and checks again.
func (p *process) scopeChanged(ctx context.Context, current, desired scope) bool {
	if desired.String() == current.String() {
		return false
	}
	next, _, err := permittedScope(ctx, p.live, p.operator.Namespace, desired)
	return err != nil || next.String() != current.String()
}

// desiredScope reads the desired scope from the API server.
func (p *process) desiredScope(ctx context.Context) (scope, error) {
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, p.live, types.NamespacedName{Namespace: p.operator.Namespace, Name: settings.ConfigMap})
	if err != nil {
		return scope{}, fmt.Errorf("reading the operator's settings: %w", err)
	}
	if cm == nil {
		cm = &corev1.ConfigMap{}
	}
	return scopeOf(p.operator.Namespace, cm.Data, os.Getenv), nil
}

// newManager creates a manager without controllers.
func (p *process) newManager(watched scope) (ctrl.Manager, error) {
	opts := ctrl.Options{
		Scheme:         p.scheme,
		Logger:         p.log,
		Cache:          cached.Options(watched.namespaces...),
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return p.mapper, nil },
		Metrics:        p.flags.metrics.server(),

		LeaderElection:                      p.flags.leaderElection,
		LeaderElectionResourceLockInterface: p.lease,
		LeaderElectionReleaseOnCancel:       true,

		// These durations are deliberately too long to be reached. The lease enforces the real ones, through Fence.
		LeaseDuration: new(2 * electorDeadline),
		RenewDeadline: new(electorDeadline),
		RetryPeriod:   new(retryPeriod),

		// Let running reconciles finish their current effect.
		GracefulShutdownTimeout: new(20 * time.Second),
		Controller: config.Controller{
			// This is generous, because a timeout ends the process, and the next process would list everything again.
			CacheSyncTimeout: 15 * time.Minute,
			// Names are unique in the controller list, but a restarted manager reuses them.
			SkipNameValidation: new(true),
		},
	}

	if err := cmp.Or(cacheCSIOnly(&opts.Cache, watched, p.mapper), p.cacheTenants(&opts.Cache, watched)); err != nil {
		return nil, err
	}
	cacheOwnVolumes(&opts.Cache)

	mgr, err := ctrl.NewManager(p.cfg, opts)
	if err != nil {
		return nil, fmt.Errorf("creating the manager: %w", err)
	}
	return mgr, nil
}

// setupManager adds the controllers and other runnables to mgr. settingsChanged is called with the data of the settings
// ConfigMap whenever that changes, and restart when a new manager is needed.
func (p *process) setupManager(ctx context.Context, mgr ctrl.Manager, watched scope, settingsChanged func(map[string]string), restart func(cause error)) error {
	env, err := kit.EnvOf(mgr)
	if err != nil {
		return err
	}
	env.Namespaces = len(watched.withCSI())
	env.BeforeWrite = pods.AddPullSecrets(p.operator, env.Live)
	if watched.servesTenants && len(watched.namespaces) > 0 {
		env.Client = tenantClient{env.Client, env.Live, watched}
	}
	if p.flags.leaderElection {
		env.Fence = p.lease.Fence
	}

	liveSettings, err := newOperatorSettings(mgr, p.operator.Namespace)
	if err != nil {
		return err
	}
	applySettings := func(value settings.Settings, data map[string]string) {
		p.pool.SetTimeout(value.CommandTimeout)
		settingsChanged(data)
	}
	if err := liveSettings.OnChange(ctx, p.level, applySettings); err != nil {
		return err
	}

	csiStore, err := store.New(mgr, watched.withCSI()...)
	if err != nil {
		return err
	}
	deps := controller.Deps{
		Env:        env,
		Namespaces: watched.namespaces,
		Peers:      rbdmirror.DialRados,
		KMS:        provider.Dial,
		Access: access.Reader{
			Cache: env.Client, Live: env.Live, Operator: p.operator, Settings: liveSettings.Get,
			Dial: p.dial, Inventory: &inventory.Parser{},
		},
		MemoryWarning:  p.memory.Warning,
		RetainsVolumes: watched.retainsVolumes,
		TaintsNodes:    watched.taintsNodes,
	}
	if watched.retainsVolumes {
		deps.PVCs, err = cachePVCs(mgr)
		if err != nil {
			return err
		}
	}

	selected, err := selectControllers(controllers(deps, csiStore), p.flags.controllers)
	if err != nil {
		return err
	}

	// A controller does not run without its CRDs or its permissions, nor while a former operator runs. The manager restarts
	// when one of these changes.
	list, missing, err := runnable(p.mapper, p.scheme, selected)
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		disabled := slices.DeleteFunc(controllerNames(selected), func(name string) bool { return slices.Contains(controllerNames(list), name) })
		p.log.Info("some CRDs are not installed", "kinds", fmt.Sprint(missing), "disabledControllers", disabled,
			"hint", "set crds.enabled in the chart rook-ceph or apply the directory crds from the release's manifests")
		if err := mgr.Add(awaitKinds(p.mapper, missing, func() { restart(errInstalled) })); err != nil {
			return err
		}
	}

	if !watched.servesTenants {
		p.log.Info("bucket claims are off: the operator may not watch them in all namespaces",
			"hint", "set enableBucketClaims in the chart rook-ceph or apply bucket-claims.yaml from the release's manifests")
		list, missing = withoutClaims(list, missing)
	}
	if err := mgr.Add(p.awaitOptionalRoles(watched.optionalRoles, func() { restart(errScope) })); err != nil {
		return err
	}

	stamp, err := state.Read(ctx, p.live, p.operator.Namespace)
	if err != nil {
		return err
	}
	list, standsBy, err := p.controllersAllowedToRun(ctx, watched, stamp, list, func() { restart(errConflict) })
	if err != nil {
		return err
	}
	migrate, err := p.pendingMigration(ctx, watched, stamp, func() { restart(errMigrated) })
	if err != nil {
		return err
	}
	if migrate != nil && !standsBy {
		return mgr.Add(migrate)
	}

	p.planner.Store(newPlanner(deps, controllerNames(list)))
	if err := watchCeph(mgr, deps.Access, list); err != nil {
		return err
	}
	if err := register(ctx, mgr, env, liveSettings, list, missing); err != nil {
		return err
	}
	if err := exportStatus(mgr, env, p.operator.Namespace, list, p.memory.Wanted); err != nil {
		return err
	}

	// Without a controller of CephClusters, their CRD may not be installed.
	if !slices.ContainsFunc(list, func(e entry) bool { return kit.KindOf(e.Primary) == "CephCluster" }) {
		return nil
	}
	return forgetClusters(ctx, mgr, p.pool)
}

// forgetClusters closes a cluster's Ceph connection when its CephCluster is deleted.
func forgetClusters(ctx context.Context, mgr ctrl.Manager, pool interface{ Forget(name string) }) error {
	informer, err := mgr.GetCache().GetInformer(ctx, &cephv1.CephCluster{})
	if err != nil {
		return fmt.Errorf("watching CephClusters: %w", err)
	}

	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{DeleteFunc: func(obj any) {
		if last, ok := obj.(toolscache.DeletedFinalStateUnknown); ok {
			obj = last.Obj
		}
		if cl, ok := obj.(*cephv1.CephCluster); ok {
			pool.Forget(cl.Namespace)
		}
	}})
	if err != nil {
		return fmt.Errorf("watching CephClusters: %w", err)
	}
	return nil
}
