// Package why implements "kubectl castellan why", and the same diagnosis for "health" and "status". It follows an
// object's dependencies through Kubernetes and Ceph to the deepest problems. It only reads, and goes on without what
// the caller may not read.
//
// To "explain" a subject, such as a PVC, a pool or a daemon, means to return a Finding: the subject's state, with the
// findings of its dependencies below it. Most methods of inquiry explain one kind of subject, and are named after it.
// That tree is called the chain. Its deepest problems are the root causes, which answer.go merges and orders.
package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/plugin"
)

const (
	// maxFollowed is the length up to which every item of a list, such as the OSDs that are down, is explained.
	maxFollowed = 8
	// maxExamples is how many items of a longer list are explained. So many failures usually share their cause.
	maxExamples = 3
	// maxListed limits a list of OSDs' Deployments or pods, each of which has about 10 KB.
	maxListed = 500
)

// inquiry is one run of the command.
type inquiry struct {
	ctx context.Context
	*plugin.Plugin
	target plugin.Target
	// started is when the run began.
	started time.Time
	// cache holds the results of memoized, so that subjects which share a dependency read it only once.
	cache map[string]any
	// closers end the connections to the operator.
	closers []func()
}

func newInquiry(ctx context.Context, p *plugin.Plugin, target plugin.Target) *inquiry {
	return &inquiry{ctx: ctx, Plugin: p, target: target, started: p.Now(), cache: map[string]any{}}
}

// Now hides the plugin's clock, so that the whole inquiry sees one time. Findings are merged by their messages, and a
// message may say how long something has lasted.
func (q *inquiry) Now() time.Time { return q.started }

// end closes the connections to the operator.
func (q *inquiry) end() {
	for _, done := range q.closers {
		done()
	}
}

// memoized calls compute only the first time that an inquiry uses this key, and returns that result ever after.
func (q *inquiry) memoized[T any](key string, compute func() T) T {
	if _, ok := q.cache[key]; !ok {
		q.cache[key] = compute()
	}
	return q.cache[key].(T)
}

func daemonTypes() []string { return []string{"mon", "mgr", "osd", "mds"} }

// kindOf resolves a kind, its plural or its short name.
func kindOf(p *plugin.Plugin, word string) (schema.GroupVersionKind, bool) {
	word, _, _ = strings.Cut(strings.ToLower(word), ".")
	// Expand the short names.
	word = cmp.Or(map[string]string{
		"pvc": "persistentvolumeclaim", "pv": "persistentvolume", "sc": "storageclass", "obc": "objectbucketclaim",
		"vs": "volumesnapshot", "po": "pod", "no": "node", "deploy": "deployment", "sts": "statefulset",
		"cephbp": "cephblockpool", "cephfs": "cephfilesystem", "cephos": "cephobjectstore", "ceph": "cephcluster",
	}[word], word)

	spellings := []string{word, strings.TrimSuffix(word, "s"), strings.TrimSuffix(word, "es"), "ceph" + word}
	core := corev1.SchemeGroupVersion.WithKind
	for _, gvk := range append(plugin.OwnKinds(p.Client.Scheme()), core("PersistentVolumeClaim"), core("PersistentVolume"), core("Pod"), core("Node"),
		appsv1.SchemeGroupVersion.WithKind("Deployment"), appsv1.SchemeGroupVersion.WithKind("StatefulSet"),
		storagev1.SchemeGroupVersion.WithKind("StorageClass"), snapshotAPI.WithKind("VolumeSnapshot")) {
		if kind := strings.ToLower(gvk.Kind); kind != "objectbucket" && slices.Contains(spellings, kind) {
			return gvk, true
		}
	}

	return schema.GroupVersionKind{}, false
}

// namespaceFor returns where to look for a kind. Without -n, Ceph's objects are in the cluster's namespace.
func namespaceFor(ctx context.Context, p *plugin.Plugin, target plugin.Target, gvk schema.GroupVersionKind) string {
	if !target.Explicit && (gvk.Group == "ceph.rook.io" || gvk.Group == "csi.ceph.io") {
		if cluster, err := p.Cluster(ctx, target); err == nil {
			return cluster.Namespace
		}
	}
	return target.Namespace
}

// Ask explains a subject: KIND/NAME, pool/NAME, a daemon such as osd.3, or "cluster". It fails if the
// subject itself is absent or unreadable.
func Ask(ctx context.Context, p *plugin.Plugin, target plugin.Target, subject string) (Answer, error) {
	q := newInquiry(ctx, p, target)
	defer q.end()

	f, err := q.start(subject)

	switch {
	case cmp.Or(err, ctx.Err()) != nil:
		return Answer{}, cmp.Or(err, ctx.Err())

	// A subject that is absent or unreadable, and led to nothing else, leaves nothing to explain.
	case len(f.DependsOn) == 0 && (f.absent || f.State == Unknown):
		return Answer{}, errors.New(f.Subject + ": " + f.Message)
	}

	return answer(f), nil
}

// start parses the subject and returns its finding.
func (q *inquiry) start(subject string) (*Finding, error) {
	word, name, ok := strings.Cut(subject, "/")
	if !ok {
		word, name, _ = strings.Cut(subject, ".")
	}

	gvk, known := kindOf(q.Plugin, word)
	inCeph := word == "pool" || slices.Contains(daemonTypes(), word)
	canExplain := known || inCeph
	lacksName := name == "" && gvk.Kind != "CephCluster"
	if !canExplain || lacksName {
		return nil, fmt.Errorf("cannot explain %q: expected cluster, a daemon such as osd.3, "+
			"or KIND/NAME for a pvc, obc, pod, pv, volumesnapshot, storageclass, node, deployment, statefulset, pool, or Ceph or CSI resource", subject)
	}

	if gvk.Kind == "CephCluster" {
		q.target.Name = cmp.Or(name, q.target.Name)
	}

	// Pools and daemons are no Kubernetes objects, so they are looked up in the selected cluster.
	if inCeph || gvk.Kind == "CephCluster" {
		cluster, err := q.Cluster(q.ctx, q.target)

		switch {
		case err != nil:
			return nil, err
		case word == "pool":
			return q.poolAndOwner(cluster.Namespace, name), nil
		case inCeph:
			return q.daemon(cluster.Namespace, word, name), nil
		}
		return q.wholeCluster(cluster.Namespace), nil
	}

	namespace := namespaceFor(q.ctx, q.Plugin, q.target, gvk)
	switch gvk.Kind {
	case "PersistentVolumeClaim":
		return q.pvcAndPods(namespace, name), nil
	case "PersistentVolume":
		return q.pv(name, volume{}), nil
	case "VolumeSnapshot":
		return q.snapshot(namespace, name), nil
	case "StorageClass":
		return q.class(name), nil
	case "Node":
		return q.nodeAndPods(name), nil
	case "Deployment":
		var d appsv1.Deployment
		if f, found := q.get("Deployment", namespace, name, &d); !found {
			return f, nil
		}
		return q.withDaemon(q.deploymentAndVolumes(&d), &d), nil
	case "StatefulSet":
		return q.statefulSet(namespace, name), nil
	case "Pod":
		var pod corev1.Pod
		if f, found := q.get("Pod", namespace, name, &pod); !found {
			return f, nil
		}
		return q.withDaemon(q.pod(&pod), &pod), nil
	}

	// The state of a resource is only what the operator last reported. If the operator has a problem, an OK may be out of
	// date, so that problem is added as a warning.
	f := q.resource(gvk.Kind, namespace, name)
	if f.State == OK {
		f.needs(q.operator(q.clusterNamespaceFor(namespace)).problemAsWarning().nilIfOK())
	}

	// Reading quotas takes seconds, and would hang while Ceph has a problem. So they are checked only for the resource that
	// the user has asked about, and only if nothing else is wrong with it.
	if f.State == OK && len(f.rootProblems()) == 0 && f.fullyChecked() {
		f.needs(q.quotasOf(gvk.Kind, namespace, name)...)
	}
	return f, nil
}

// get reads an object, and returns a new finding about it. If the object was found, the finding is OK and the caller
// completes it. Otherwise it already says that the object is absent or unreadable.
func (q *inquiry) get(kind, namespace, name string, into client.Object) (f *Finding, found bool) {
	f = newFinding(kind + " " + strings.TrimPrefix(namespace+"/"+name, "/"))
	err := q.Client.Get(q.ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)

	// A kind whose CRD is not installed has no objects. Any other failure says nothing about the object, and leaves it
	// unknown.
	f.absent = apierrors.IsNotFound(err) || meta.IsNoMatchError(err)
	if f.absent {
		f.is(Problem, "does not exist").suggest(advice.Do("create the %s, or correct its name in the object above that refers to it", kind))
	} else if err != nil {
		f.is(Unknown, "%v", err)
	}

	// Pods, PVCs, snapshots and the operator's own kinds have their own explanations of a deletion.
	isPlainKind := slices.Contains([]string{"PersistentVolume", "StorageClass", "Deployment", "Node"}, kind)
	if isPlainKind && into.GetDeletionTimestamp() != nil {
		f.needs(heldByFinalizers(into, "the deletion of "+f.Subject).problemAsWarning())
	}
	return f, err == nil
}

// unlessCircular runs explain, which completes f, unless the subject of f is being explained already further up the chain.
// That happens if a daemon has a volume of its own cluster, or if a PVC is its own data source.
func (q *inquiry) unlessCircular(f *Finding, explain func()) *Finding {
	key := "explaining " + f.Subject
	if q.cache[key] == true {
		return f.is(Unknown, "depends on itself")
	}

	q.cache[key] = true
	defer delete(q.cache, key)
	explain()
	return f
}

// Complete returns the subjects, or the beginnings of subjects, that start with prefix.
func Complete(ctx context.Context, p *plugin.Plugin, target plugin.Target, prefix string) []string {
	all := []string{"cluster", "pvc/", "obc/", "pod/", "pv/", "volumesnapshot/", "storageclass/", "node/", "pool/", "mon.", "mgr.", "osd.", "mds."}
	for _, gvk := range plugin.OwnKinds(p.Client.Scheme()) {
		if _, ok := kindOf(p, gvk.Kind); ok {
			all = append(all, strings.ToLower(gvk.Kind)+"/")
		}
	}

	// Once the prefix has a kind, the candidates are the names of that kind's objects.
	if at := strings.IndexAny(prefix, "/."); at > 0 {
		word := prefix[:at]
		trim := ""
		selector := client.MatchingLabels{}
		gvk, ok := kindOf(p, word)
		if word == "pool" || slices.Contains(daemonTypes(), word) {
			gvk, ok = kindOf(p, "cephblockpool")
		}
		namespace := namespaceFor(ctx, p, target, gvk)

		// A daemon's ID is the end of its Deployment's name.
		if slices.Contains(daemonTypes(), word) {
			gvk = appsv1.SchemeGroupVersion.WithKind("Deployment")
			trim = "rook-ceph-" + word + "-"
			selector["app"] = "rook-ceph-" + word
		}

		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))

		all = nil // the names replace the kinds
		if ok && p.Client.List(ctx, list, client.InNamespace(namespace), selector) == nil {
			for _, item := range list.Items {
				all = append(all, prefix[:at+1]+strings.TrimPrefix(item.Name, trim))
			}
		}
	}

	return slices.DeleteFunc(all, func(s string) bool { return !strings.HasPrefix(s, prefix) })
}
