package why

import (
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

// The usual remedies are for someone who runs the Ceph cluster. The user of an external cluster can change only the
// import, the network and their own objects.

// askProvider replaces the remedy for anything that only the provider of an external cluster can change.
var askProvider = advice.Do("report this to the provider's administrator, because the Ceph cluster is external")

// isExternal reports whether the cluster of a namespace is known to be external.
func (q *inquiry) isExternal(namespace string) bool {
	if namespace == "" {
		return false
	}
	cl := q.cephCluster(namespace)
	return cl != nil && cl.Spec.IsExternal()
}

// newCephFinding starts the finding about a subject within the Ceph cluster of a namespace, such as a pool or a health check. If
// that cluster is external, the remedy will be to ask its provider.
func (q *inquiry) newCephFinding(namespace, subject string) *Finding {
	f := newFinding(subject)
	f.providerOwned = q.isExternal(namespace)
	return f
}

// toCreate returns how to create missing storage for a volume: by the given remedy, unless the cluster is external.
func (v volume) toCreate(remedy advice.Text) advice.Text {
	if v.External {
		return "ask the provider's administrator to create it"
	}
	return remedy
}

// unreachableProvider explains why an external cluster has failed with err. Only the operator can tell a bad import
// from a provider that is down.
func (q *inquiry) unreachableProvider(namespace string, err error) *Finding {
	f := newFinding("Ceph").is(Problem, "the external cluster does not answer the operator: %v", err)
	f.effect.hidden = true // the operator's report says the same
	return f.suggest(advice.Do("ask again in a minute, when the operator has found the cause")).
		needs(q.reported(namespace, ofType(names.ComponentLifecycle), hasCause)...)
}

// importedKeys explains the Secrets with which the StorageClasses of an external cluster log in. The provider can remove their
// users, which nothing in Kubernetes shows. A key that cannot be checked is a note, because most providers allow no check.
func (q *inquiry) importedKeys(namespace string) (findings []*Finding) {
	var classes storagev1.StorageClassList
	if !q.isExternal(namespace) || q.Client.List(q.ctx, &classes) != nil {
		return nil // an administrator of the cluster's namespace need not be allowed to see the classes
	}

	for _, class := range classes.Items {
		if v := q.volumeOfClass(&class); v.Cluster == namespace {
			findings = append(findings, q.logins(v, classLogins(v, false))...)
		}
	}
	for i, f := range findings {
		if f.State == Unknown {
			findings[i] = newNote(f.Subject, "%s", f.Message)
		}
	}
	return findings
}

// deletedNamespace explains an external cluster whose namespace is being deleted, or returns nil. The operator's Role
// goes with the namespace, so the operator can neither finish the deletion nor report that.
func (q *inquiry) deletedNamespace(cl *cephv1.CephCluster) *Finding {
	if cl.DeletionTimestamp == nil || !cl.Spec.IsExternal() {
		return nil
	}

	var namespace corev1.Namespace
	f, found := q.get("Namespace", "", cl.Namespace, &namespace)
	if !found || namespace.DeletionTimestamp == nil {
		return nil
	}
	return f.is(Problem, "is being deleted, and with it the import and the operator's permissions there").
		suggest(advice.Do("remove the finalizers, which changes nothing in the provider").Guide("guides/external-cluster.md#a-deleted-namespace"))
}
