package access

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
)

// providerAccess says what a Reader may do with a provider, which is the Ceph cluster behind an external CephCluster.
//
// A provider belongs to someone else, so a Reader refuses to open one unless its caller opts in with ReadingProviders or
// ChangingProviders. A provider is recognized by its imported Secret as well as by the spec. A user who removes or forgets
// spec.external.enable therefore cannot make the operator treat the provider as its own cluster.
type providerAccess int

const (
	refuseProviders providerAccess = iota
	readProviders
	changeProviders
)

// Reasons of the waits for an external cluster.
const (
	ReasonImportMissing = "ImportMissing"
	ReasonImportInvalid = "ImportInvalid"
	ReasonNoProvider    = "ProviderUnreachable"
	ReasonPermissions   = "InsufficientPermissions"
)

const (
	// ProviderTimeout bounds a reconcile's queries to a provider. With a new connection and 300 ms of latency, they take up to 12 s.
	ProviderTimeout = 15 * time.Second
	// ProviderRetry is the time between attempts to reach a provider.
	ProviderRetry = 5 * time.Second
	// ImportPoll is the period for noticing new CSI Secrets, which are not watched.
	ImportPoll = 30 * time.Second
)

var importRemedy = advice.Do("export the connection details at the provider, and apply them here").Guide("guides/external-cluster.md#export")

// ReadingProviders returns a Reader that also opens external clusters, with a connection that sends
// only queries and has no RADOS objects or tools.
func (r Reader) ReadingProviders() Reader {
	r.providers = readProviders
	return r
}

// ChangingProviders is ReadingProviders, but gives a full connection if the admin key was imported. It
// is for resources by which a user asks for something in the provider, never for a CephCluster.
func (r Reader) ChangingProviders() Reader {
	r.providers = changeProviders
	return r
}

// ManagedOnly makes a controller skip external CephClusters, and report no condition on them.
func ManagedOnly(def kit.Definition) kit.Definition {
	next := def.Options.Gate
	def.Options.Gate = func(obj kit.Object) *kit.Plan {
		if cl, ok := obj.(*cephv1.CephCluster); ok && cl.Spec.IsExternal() {
			return &kit.Plan{NotApplicable: true}
		}
		if next == nil {
			return nil
		}
		return next(obj)
	}
	return def
}

// External reports whether the CephCluster exists and is external.
func (c Cluster) External() bool { return c.Object != nil && c.Object.Spec.IsExternal() }

// ProviderRecord is the ConfigMap that holds the provider's mons as the operator last read them from the monmap. They cannot
// be kept in the imported ConfigMap, because a GitOps tool would revert that to the addresses of the export. The record's label
// tells the plugin where the operator runs.
const ProviderRecord = record.InConfigMap[ProviderMons]("castellan-provider")

// ProviderMons is the content of ProviderRecord.
type ProviderMons struct {
	FSID string `json:"fsid,omitempty"`
	// Pairs has the form of endpoints.List.Pairs. It is "" until the mons have answered, and while they are not followed.
	Pairs string `json:"mons,omitempty"`
}

// Import holds the objects that the user has applied, from the provider's export, to connect to an external cluster.
type Import struct {
	// Secret is the identity Secret and Endpoints the mon endpoints ConfigMap. Each is nil if it does not exist.
	Secret    *corev1.Secret
	Endpoints *corev1.ConfigMap
	// Mons are those in Endpoints. Cluster.List has those of ProviderRecord instead, if there are any.
	Mons endpoints.List
	// Record is the ConfigMap of ProviderRecord, or nil.
	Record *corev1.ConfigMap
	// Problem is set if Secret or Endpoints is missing or invalid. The Cluster then has neither identity nor mons.
	Problem *kit.Wait
}

// readProvider is the part of read for an external cluster. cl and secret may be nil. An import that cannot be used is no
// error: it is returned in Cluster.Import.Problem.
func (r Reader) readProvider(
	ctx context.Context, from client.Reader, namespace string, cl *cephv1.CephCluster, secret *corev1.Secret,
) (cluster Cluster, err error) {
	specSaysManaged := cl != nil && !cl.Spec.IsExternal()
	if r.providers == refuseProviders || specSaysManaged {
		return cluster, kit.Waiting(kit.Wait{
			Reason: ReasonExternal, Severity: cephv1.Blocked, For: time.Minute,
			Message: "Secret " + identity.Secret + " describes an external cluster, which the operator does not manage",
			Remedy:  advice.Do("set spec.external.enable in the CephCluster, or restore the Secret if an import has overwritten it"),
		})
	}

	cluster = Cluster{List: endpoints.Empty(), Ceph: ceph.Func(noMons), Import: Import{Secret: secret}}
	cluster.Import.Endpoints, err = kube.Lookup[corev1.ConfigMap](ctx, from, kit.Key{Namespace: namespace, Name: endpoints.ConfigMap})
	if err != nil {
		return Cluster{}, err
	}

	// Some imports keep the operator's user and key in a second Secret.
	var credentials corev1.Secret
	if secret != nil && identity.NeedsCredentials(secret.Data) {
		if _, err := kube.Get(ctx, from, kit.Key{Namespace: namespace, Name: identity.OperatorCredentials}, &credentials); err != nil {
			return Cluster{}, err
		}
	}

	recorded, recordObject, err := ProviderRecord.Read(ctx, from, namespace)
	if err != nil {
		return Cluster{}, err
	}
	cluster.Import.Record = recordObject

	imported, problem := parseImport(cluster.Import, cl, credentials.Data)
	if problem != nil {
		cluster.Import.Problem = problem
		return cluster, nil
	}

	cluster.Bootstrapped = true
	cluster.Identity = imported.identity
	cluster.HasEndpoints = true
	cluster.Import.Mons = imported.mons
	cluster.List = imported.mons

	// The recorded mons take precedence over the imported ones, unless the record is of another cluster.
	recordedMons, err := endpoints.ParseImported(recorded.Pairs)
	if err == nil && recorded.FSID == cluster.Identity.FSID {
		cluster.List = recordedMons
	}

	r.connect(namespace, &cluster)
	mayChange := r.providers == changeProviders && cluster.Identity.User == identity.AdminUser
	if !mayChange {
		cluster.Ceph = queriesOnly(cluster.Ceph)
		cluster.Objects = nil
	}
	return cluster, nil
}

// monHost returns the addresses to connect to. For an external cluster, the imported addresses are tried after the recorded
// ones: if all mons have moved at once, the record is outdated, and only a new import has their addresses.
func (c Cluster) monHost() string {
	if c.importDiffers() {
		return c.List.MonHost() + "," + c.Import.Mons.MonHost()
	}
	return c.List.MonHost()
}

// importDiffers reports whether the cluster has imported mons that differ from the mons in List.
func (c Cluster) importDiffers() bool {
	return len(c.Import.Mons.Mons) > 0 && c.Import.Mons.Pairs() != c.List.Pairs()
}

// parsedImport is what it takes to connect to a provider.
type parsedImport struct {
	identity identity.Identity
	mons     endpoints.List
}

// parseImport returns the content of the imported objects, or why they cannot be used. cl may be nil.
func parseImport(in Import, cl *cephv1.CephCluster, credentials map[string][]byte) (parsedImport, *kit.Wait) {
	// The wait is short, because imported objects trigger no watch until the operator has labeled them.
	problem := func(reason, format string, args ...any) *kit.Wait {
		return &kit.Wait{Reason: reason, Message: fmt.Sprintf(format, args...), Remedy: importRemedy, Severity: cephv1.Blocked, For: time.Second}
	}

	secret := in.Secret
	cm := in.Endpoints
	if secret == nil {
		return parsedImport{}, problem(ReasonImportMissing, "Secret %s does not exist", identity.Secret)
	}
	if cm == nil {
		return parsedImport{}, problem(ReasonImportMissing, "ConfigMap %s does not exist", endpoints.ConfigMap)
	}

	id, err := identity.ParseImported(secret.Data, credentials)
	if err != nil {
		return parsedImport{}, problem(ReasonImportInvalid, "%v", err)
	}
	list, err := endpoints.ParseImported(cm.Data["data"])
	if err != nil {
		return parsedImport{}, problem(ReasonImportInvalid, "ConfigMap %s: %v", endpoints.ConfigMap, err)
	}

	// Once the CephCluster has connected to a provider, an import from any other Ceph cluster is refused.
	hasConnected := cl != nil && !NeverRan(cl)
	if hasConnected && cl.Status.CephStatus.FSID != id.FSID {
		return parsedImport{}, problem(ReasonImportInvalid, "fsid in Secret %s is %s, but this CephCluster and its volumes belong to %s",
			identity.Secret, id.FSID, cl.Status.CephStatus.FSID)
	}
	return parsedImport{identity: id, mons: list}, nil
}

// queriesOnly returns a Commander that refuses every command that is not read-only.
func queriesOnly(c ceph.Commander) ceph.Commander {
	return ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if !cmd.ReadOnly {
			return ceph.Reply{}, fmt.Errorf("ceph %s: refusing to change an external cluster", cmd.Prefix)
		}
		return ceph.Do(ctx, c, to, cmd)
	})
}

// ProviderFailed returns why an external cluster cannot be used: the problem of its import if there is one,
// and otherwise the wait for err, the result of a request to it. It returns nil if there is neither.
func (c Cluster) ProviderFailed(err error) *kit.Wait {
	if c.Import.Problem != nil {
		return c.Import.Problem
	}
	if err == nil {
		return nil
	}

	wait := &kit.Wait{Reason: ReasonImportInvalid, Remedy: importRemedy, Severity: cephv1.Blocked, For: ProviderRetry}
	unreachable, isUnreachable := errors.AsType[*ceph.UnreachableError](err)
	switch {
	case ceph.Errno(err) == syscall.EACCES:
		wait.Reason = ReasonPermissions
		wait.Message = c.Identity.User + " lacks a capability: " + err.Error()
		wait.Remedy = advice.Do("ask the provider's administrator to export again, or to check the capabilities of %s", c.Identity.User)
	case !isUnreachable:
		wait.Reason = kit.ReasonFailed
		wait.Message = err.Error()
		wait.Remedy = nil
	case errors.Is(unreachable.Err, conn.ErrKeyRejected):
		secret := identity.Secret
		if identity.NeedsCredentials(c.Import.Secret.Data) {
			secret = identity.OperatorCredentials
		}
		wait.Message = fmt.Sprintf("the mons reject the key of %s in Secret %s", c.Identity.User, secret)
	case errors.Is(unreachable.Err, conn.ErrWrongCluster):
		wait.Message = fmt.Sprintf("fsid in Secret %s: %v", identity.Secret, unreachable.Err)
	default:
		// The message leaves out err, which alternates between timeouts and refused connections and would keep rewriting the status.
		wait.Reason = ReasonNoProvider
		wait.Message = fmt.Sprintf("the mons in ConfigMap %s do not answer: %s", endpoints.ConfigMap, c.Import.Mons.Pairs())
		if c.importDiffers() {
			wait.Message += "; nor do those that answered last: " + c.List.Pairs()
		}
		wait.Remedy = advice.Do("let the operator's pod reach these addresses, or ask the provider's administrator whether the mons have a quorum").
			Then("if all have moved, import again")
	}
	return wait
}

// ProviderChangeBlocker returns why no resource may change the external cluster, or nil.
func (c Cluster) ProviderChangeBlocker() *kit.Wait {
	wait := &kit.Wait{Message: "CephCluster " + c.Object.Name, Severity: cephv1.Blocked, For: time.Minute}
	starting := c.StartupWait()

	// The order matters: the identity and the accepted Ceph version can be read only once the startup is over.
	switch {
	case Stopping(c.Object):
		wait.Reason = ReasonDeleting
		wait.Message += " is being deleted"
	case starting != nil:
		return starting
	case c.Identity.User != identity.AdminUser:
		wait.Reason = ReasonPermissions
		wait.Remedy = advice.Do("ask the provider's administrator to create this, and delete the resource").
			Then("or let the operator change the provider").Guide("guides/external-cluster.md#other-resources")
		wait.Message += " is external and connects as " + c.Identity.User + ", which may not change it"
	case c.Object.Status.CephVersion.Image == "":
		wait.Reason = ReasonExternal
		wait.Remedy = advice.Do("see its spec.cephVersion.image and its condition CephImageAccepted")
		wait.Message += " is external and has no accepted Ceph image"
	default:
		return nil
	}
	return wait
}

// SecretNames returns the metadata of all Secrets in the cluster's namespace, which must not be
// modified. It reads live, because the cache omits the Secrets of users.
func (r Reader) SecretNames(ctx context.Context, c Cluster) ([]metav1.PartialObjectMetadata, error) {
	return c.Recent().Shared(ctx, "secrets", func(ctx context.Context, _ ceph.Commander) ([]metav1.PartialObjectMetadata, error) {
		list := &metav1.PartialObjectMetadataList{APIVersion: "v1", Kind: "SecretList"}
		err := r.Live.List(ctx, list, client.InNamespace(c.Pods.Namespace))
		return list.Items, err
	})
}
