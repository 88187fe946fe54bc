package crash

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// knownFresh holds a hash of each shape, spec and outline that has already matched a new cluster, which saves creating another.
var knownFresh sync.Map

// sameAsFresh compares the cluster's objects with those of a new cluster that has the same spec.
func (s *simulation) sameAsFresh() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	// The number of an edit does not matter, so more histories get the same hash.
	for _, annotations := range cl.Spec.Annotations {
		if annotations[editAnnotation] != "" {
			annotations[editAnnotation] = "1"
		}
	}

	text, _ := json.Marshal(cl.Spec)
	have := outline(s.store)
	hash := sha256.Sum256(fmt.Appendln(text, s.shape, sets.List(have)))
	if _, ok := knownFresh.Load(hash); ok {
		return nil
	}

	fresh, err := s.shape.create(s.t, func(spec *cephv1.ClusterSpec) { *spec = cl.Spec })
	if err != nil {
		return fmt.Errorf("rule same-as-new: creating a cluster with the final spec: %w", err)
	}
	want := outline(fresh.store)
	extra, missing := sets.List(have.Difference(want)), sets.List(want.Difference(have))
	if len(extra)+len(missing) == 0 {
		knownFresh.Store(hash, true)
		return nil
	}
	first := slices.Concat(extra, missing)[0]
	return fmt.Errorf("rule same-as-new: a new cluster differs in %s\nonly here:\n%s\nonly there:\n%s", first, strings.Join(extra, "\n"), strings.Join(missing, "\n"))
}

var (
	daemonApp = regexp.MustCompile(`^rook-ceph-(mon|mgr|osd|mds|rgw)$`)
	// identities matches what differs between any two clusters: the names of PVCs, UUIDs, hashes, numbers
	// and the IDs of mons. It also matches kernel names of disks, which a Deployment keeps when they change.
	identities = regexp.MustCompile(`set-data-\w+|/dev/sd[a-z]|\w{8}(-\w{4}){3}-\w{12}|\b[0-9a-f]{8,}\b|\d+|\b[a-z]\b`)
	// lastingRecords matches what is meant to outlast a restart, a drain, a mon failover or a cephx rotation.
	// A mon's PVC gets the spec's annotations only when it is created. The report of a rebuild or a swap stays until the node's next scan.
	lastingRecords = regexp.MustCompile(`^ConfigMap rook-ceph-(disruption-budget|pdbstatemap|cephx-rotation|mon-endpoints data.(formerMons|placingMon))|` +
		`^Job .* spec|admitted-generation|-status (labels.*after-watch|data.replace|data.swaps)|^PersistentVolumeClaim rook-ceph-mon-# .*(applied-hash|` + editAnnotation + `)|` +
		`^Secret rook-ceph-osd-#.*-keyring|^Deployment rook-ceph-osd-# .*(keyring|/etc/castellan/keys|secret.defaultMode)|cephx-key-identifier`)
)

// outline returns a line for each field of each object that the operator writes, with identities masked. It has the
// string values only of specs and finalizers. It also counts the objects of each name, except those of OSDs.
func outline(store *kittest.Store) sets.Set[string] {
	// Most fields recur in every daemon, so they are collected first and masked once.
	// The part in number is not masked.
	type entry struct{ line, number string }
	fields := sets.New[entry]()
	add := func(line, number string) { fields.Insert(entry{line, number}) }
	var walk func(path string, v any, values bool)
	walk = func(path string, v any, values bool) {
		switch v := v.(type) {
		case nil:
		case map[string]any:
			for key, field := range v {
				walk(path+"."+key, field, values)
			}
		case []any:
			for _, item := range v {
				walk(path, item, values)
			}
		case string:
			if values {
				path += "=" + v
			}
			add(path, "")
		default:
			add(path, fmt.Sprint("=", v))
		}
	}

	perName, nodesWithDaemons := map[string]int{}, sets.New[string]()
	for _, u := range store.All() {
		if node, _, _ := unstructured.NestedString(u.Object, "spec", "nodeName"); node != "" && !isEvicted(u) && daemonApp.MatchString(u.GetLabels()["app"]) {
			nodesWithDaemons.Insert(node)
		}
		if slices.Contains([]string{"Pod", "Node", "PersistentVolume"}, u.GetKind()) || strings.HasPrefix(u.GetAPIVersion(), "ceph.rook.io") {
			continue
		}
		metadata, name := u.Object["metadata"].(map[string]any), identities.ReplaceAllString(u.GetKind()+" "+u.GetName()+" ", "#")
		if !strings.Contains(name, "-osd-") {
			perName[name]++
		}
		walk(name+"spec", u.Object["spec"], true)
		walk(name+"data", u.Object["data"], false)
		for _, field := range []string{"labels", "annotations", "finalizers", "deletionTimestamp"} {
			walk(name+field, metadata[field], field == "finalizers")
		}
	}

	for name, n := range perName {
		// A node whose OSDs were all removed needs no exporter.
		if strings.HasPrefix(name, "Deployment rook-ceph-exporter-") && n == nodesWithDaemons.Len() {
			add(name, "on each node with a daemon")
		} else {
			add(name, fmt.Sprint(n, " times"))
		}
	}

	lines := sets.New[string]()
	for f := range fields {
		if line := identities.ReplaceAllString(f.line, "#"); !lastingRecords.MatchString(line) {
			lines.Insert(line + f.number)
		}
	}
	return lines
}
