// Package why implements "kubectl castellan why", and the same diagnosis for "health" and "status". It follows an
// object's dependencies through Kubernetes and Ceph to the deepest problems. It only reads, and goes on without what
// the caller may not read.
package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/plugin"
)

const (
	// Up to maxFollowed daemons or pods are followed from one subject. Of more, which usually share
	// their cause, only a few examples are.
	maxFollowed, examples = 8, 3
	// maxListed limits a list of OSDs' Deployments or pods, each of which has about 10 KB.
	maxListed = 500
)

// inquiry is one run of the command.
type inquiry struct {
	ctx context.Context
	*plugin.Plugin
	target plugin.Target
	memo   map[string]any
	close  []func()
}

func newInquiry(ctx context.Context, p *plugin.Plugin, target plugin.Target) *inquiry {
	return &inquiry{ctx: ctx, Plugin: p, target: target, memo: map[string]any{}}
}

// end closes the connections to the operator.
func (q *inquiry) end() {
	for _, done := range q.close {
		done()
	}
}

// once returns compute's result from the first call with this key.
func once[T any](q *inquiry, key string, compute func() T) T {
	if _, ok := q.memo[key]; !ok {
		q.memo[key] = compute()
	}
	return q.memo[key].(T)
}

func daemonTypes() []string { return []string{"mon", "mgr", "osd", "mds"} }

// kindOf resolves a kind, its plural or its short name.
func kindOf(p *plugin.Plugin, word string) (schema.GroupVersionKind, bool) {
	word, _, _ = strings.Cut(strings.ToLower(word), ".")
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

	// A resource that is OK is only as the operator last reported it, so a problem of the operator is worth a warning.
	f := q.resource(gvk.Kind, namespace, name)
	if f.State == OK {
		f.needs(q.operator(q.home(namespace)).tolerated().unlessOK())
	}

	// Reading quotas takes seconds, and would hang where Ceph has a problem, so only a resource that is asked about has them checked.
	if f.State == OK && len(f.roots(false)) == 0 && f.complete() {
		f.needs(q.quotasOf(gvk.Kind, namespace, name)...)
	}
	return f, nil
}

// get reads an object and starts its finding, which is final unless the object was found.
func (q *inquiry) get(kind, namespace, name string, into client.Object) (f *Finding, found bool) {
	f = about(kind + " " + strings.TrimPrefix(namespace+"/"+name, "/"))
	err := q.Client.Get(q.ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)

	// A kind whose CRD is not installed has no objects. Any other failure says nothing about the object, and leaves it
	// unknown.
	f.absent = apierrors.IsNotFound(err) || meta.IsNoMatchError(err)
	if f.absent {
		f.is(Problem, "does not exist").do("create the %s, or correct its name in the object above that refers to it", kind)
	} else if err != nil {
		f.is(Unknown, "%v", err)
	}
	return f, err == nil
}

// unlessCircular runs explain, unless the subject of f is being explained already. A daemon can have a volume of its
// own cluster, and a PVC can be its own source.
func (q *inquiry) unlessCircular(f *Finding, explain func()) *Finding {
	key := "explaining " + f.Subject
	if q.memo[key] == true {
		return f.is(Unknown, "depends on itself")
	}

	q.memo[key] = true
	defer delete(q.memo, key)
	explain()
	return f
}

// list fills a list, or marks f as incomplete and returns false.
func (q *inquiry) list(f *Finding, into client.ObjectList, opts ...client.ListOption) bool {
	err := q.Client.List(q.ctx, into, opts...)
	if err != nil && !meta.IsNoMatchError(err) {
		f.needs(about("Kubernetes").is(Unknown, "%v", err))
		return false
	}
	kube.FilterPods(into, opts...)
	return true
}

// follow explains the first few items, and counts the others.
func follow[T any](items []T, explain func(T) *Finding) (findings []*Finding) {
	followed := items
	if len(items) > maxFollowed {
		followed = items[:examples]
	}

	for _, item := range followed {
		findings = append(findings, explain(item))
	}

	if more := len(items) - len(followed); more > 0 {
		findings = append(findings, &Finding{Subject: fmt.Sprintf("%d more like these", more), State: Unknown, Message: "not followed", skipped: true})
	}
	return findings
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
		all = nil
		if ok && p.Client.List(ctx, list, client.InNamespace(namespace), selector) == nil {
			for _, item := range list.Items {
				all = append(all, prefix[:at+1]+strings.TrimPrefix(item.Name, trim))
			}
		}
	}

	return slices.DeleteFunc(all, func(s string) bool { return !strings.HasPrefix(s, prefix) })
}
