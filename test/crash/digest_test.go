package crash

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// comparedKinds returns an empty list of each kind whose objects are in the digest.
func comparedKinds() []client.ObjectList {
	return []client.ObjectList{
		&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &batchv1.JobList{}, &batchv1.CronJobList{}, &corev1.ConfigMapList{}, &corev1.SecretList{},
		&corev1.ServiceList{}, &corev1.PersistentVolumeClaimList{}, &policyv1.PodDisruptionBudgetList{}, &discoveryv1.EndpointSliceList{}, &cephv1.CephClusterList{},
	}
}

// digest returns the final state that must match across runs: objects, Ceph maps and disks. Keys,
// UUIDs and addresses are replaced with their owner's name.
func (f *fixture) digest(ctx context.Context) (string, error) {
	if err := f.inv.checkKeysInSecrets(ctx); err != nil {
		return "", err
	}
	f.inv.checkDisks()
	if err := f.inv.flush(); err != nil {
		return "", err
	}

	names := map[string]string{}
	for disk, osd := range f.sim.OSDsByDisk() {
		if _, uuid, ok := strings.Cut(osd, " "); ok {
			names[uuid] = "UUID-" + disk
		}
	}

	var objs []*unstructured.Unstructured
	for _, list := range comparedKinds() {
		if err := f.client.List(ctx, list, client.InNamespace(f.ns)); err != nil {
			return "", err
		}
		err := meta.EachListItem(list, func(o runtime.Object) error {
			f.addPlaceholders(o, names)
			u, err := f.normalize(o)
			if u != nil {
				objs = append(objs, u)
			}
			return err
		})
		if err != nil {
			return "", err
		}
	}

	text, err := kittest.DigestOf(f.ns, objs...)
	if err != nil {
		return "", err
	}
	ceph, err := f.cephDigest(ctx)
	if err != nil {
		return "", err
	}

	text += ceph + f.diskDigest()
	text = strings.ReplaceAll(text, f.ns, "NAMESPACE")
	for _, from := range longestFirst(names) {
		text = strings.ReplaceAll(text, from, strings.ReplaceAll(names[from], f.ns, "NAMESPACE"))
	}

	// Mask hashes that vary between runs: the template hash covers keys, and the request hash
	// covers the namespace.
	return regexp.MustCompile(`(template-hash|/request)(: |":")[0-9a-f]+`).ReplaceAllString(text, "$1$2HASH"), nil
}

// longestFirst returns the keys by falling length, so that no value is replaced inside a longer one.
func longestFirst(names map[string]string) []string {
	var list []string
	for k := range names {
		list = append(list, k)
	}
	slices.SortFunc(list, func(a, b string) int { return len(b) - len(a) })
	return list
}

// addPlaceholders records stable placeholders for the values of o that vary between runs.
func (f *fixture) addPlaceholders(o runtime.Object, names map[string]string) {
	switch o := o.(type) {
	case *corev1.Service:
		if o.Spec.ClusterIP != "" && o.Spec.ClusterIP != "None" {
			names[o.Spec.ClusterIP+":"] = "IP-" + o.Name + ":"
			names["["+o.Spec.ClusterIP+"]"] = "[IP-" + o.Name + "]"
			names["public-addr="+o.Spec.ClusterIP] = "public-addr=IP-" + o.Name
			names["- "+o.Spec.ClusterIP+"\n"] = "- IP-" + o.Name + "\n"
		}
	case *corev1.Secret:
		names[cephx.Version(o)] = "VERSION-" + o.Name
	}
}

// normalize returns a comparable form of o, or nil if o does not belong to the cluster.
func (f *fixture) normalize(o runtime.Object) (*unstructured.Unstructured, error) {
	switch o := o.(type) {
	case *corev1.ConfigMap:
		if o.Name == "kube-root-ca.crt" {
			return nil, nil
		}
		if o.Name == cephx.RotationRecord.Name() {
			o.Data[record.DataKey] = regexp.MustCompile(`[0-9a-f]{16}`).ReplaceAllString(o.Data[record.DataKey], "HASH")
		}
	case *batchv1.Job:
		// What the API server and a Job's controller add differs between the two servers.
		o.Spec.Selector, o.Spec.Template.Labels, o.Status, o.Finalizers = nil, nil, batchv1.JobStatus{}, nil
		maskBootEpochs(o)
	case *corev1.Secret:
		// Keys are replaced with their owner's name, so a stale key shows up as a difference.
		o.StringData = map[string]string{}
		for k, v := range o.Data {
			text := string(v)
			for _, name := range []string{"client.admin", "mon.", "mgr.a", "mgr.b", "mgr.c", "client.bootstrap-osd"} {
				if key := f.ceph.Key(name); key != "" {
					text = strings.ReplaceAll(text, key, "KEY-"+name)
				}
			}
			o.StringData[k] = regexp.MustCompile(`Ag[A-Za-z0-9+/=]{58}|AQ[A-Za-z0-9+/=]{38}`).ReplaceAllString(text, "FOUNDING-KEY")
		}
		o.Data = nil
	case *corev1.Service:
		o.Spec.ClusterIPs = nil
	case *cephv1.CephCluster:
		normalizeStatus(&o.Status)
	}

	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: content}
	gvk, err := apiutil.GVKForObject(o, f.client.Scheme())
	if err != nil {
		return nil, err
	}
	u.SetGroupVersionKind(gvk)
	return u, nil
}

// bootEpoch matches wire.Occupant.UpFrom in a Job's request.
var bootEpoch = regexp.MustCompile(`"upFrom":[1-9][0-9]*`)

// maskBootEpochs replaces the epochs in which a prepare Job's occupants had last booted. A scan may start before or after an OSD
// restarts, and either epoch is right for that moment. An occupant that is missing, or that has no epoch, still differs.
func maskBootEpochs(job *batchv1.Job) {
	if job.Labels["app"] != spec.PrepareApp {
		return
	}

	for _, container := range job.Spec.Template.Spec.Containers {
		for i, variable := range container.Env {
			container.Env[i].Value = bootEpoch.ReplaceAllString(variable.Value, `"upFrom":"EPOCH"`)
		}
	}
}

// normalizeStatus removes timestamps and history from a status.
func normalizeStatus(st *cephv1.ClusterStatus) {
	slices.SortFunc(st.Conditions, func(a, b cephv1.Condition) int { return strings.Compare(string(a.Type), string(b.Type)) })
	if c := st.CephStatus; c != nil {
		c.LastChanged, c.LastChecked, c.PreviousHealth = "", "", ""
		c.Capacity = cephv1.Capacity{TotalBytes: c.Capacity.TotalBytes} // small changes of usage are not written
	}
	for name, c := range st.Components {
		c.Since.Reset()
		c.Updated.Reset()
		st.Components[name] = c
	}
	for i := range st.BlockedBy {
		st.BlockedBy[i].Since.Reset()
	}
}

// cephDigest returns Ceph's maps in comparable form.
func (f *fixture) cephDigest(ctx context.Context) (string, error) {
	var out strings.Builder
	q, err := cephmon.New(f.ceph).QuorumStatus(ctx)
	if err != nil {
		return "ceph: unreachable\n", nil
	}

	var mons []string
	for _, m := range q.Monmap.Mons {
		mons = append(mons, fmt.Sprintf("%s quorum=%v", m.Name, q.In(m.Name)))
	}
	slices.Sort(mons)
	fmt.Fprintf(&out, "mons: %s\n", strings.Join(mons, ", "))
	m, err := cephosd.New(f.ceph).Dump(ctx)
	if err != nil {
		return "", err
	}

	fmt.Fprintf(&out, "flags: %v release %s\n", m.FlagsSet, m.RequireOSDRelease)
	for _, o := range m.OSDs {
		fmt.Fprintf(&out, "osd.%d %s up=%v in=%v\n", o.ID, o.UUID, o.Up, o.In)
	}
	tree, err := cephosd.New(f.ceph).Tree(ctx)
	if err != nil {
		return "", err
	}

	for _, n := range tree.Nodes {
		fmt.Fprintf(&out, "crush %d %s %s\n", n.ID, n.Type, n.Name)
	}
	users, err := auth.New(f.ceph).List(ctx)
	if err != nil {
		return "", err
	}

	for _, u := range users {
		fmt.Fprintf(&out, "user %s %v\n", u.Name, u.Caps)
	}
	opts, err := cephconfig.New(f.ceph).Dump(ctx)
	if err != nil {
		return "", err
	}

	for _, o := range opts {
		fmt.Fprintf(&out, "config %s %s=%s\n", o.Section, o.Name, o.Value)
	}
	return out.String(), nil
}

// diskDigest lists the OSD on each disk, and the hosts that were cleaned.
func (f *fixture) diskDigest() string {
	var lines []string
	for disk, osd := range f.sim.OSDsByDisk() {
		lines = append(lines, "disk "+disk+": "+osd)
	}
	for node, req := range f.sim.Cleaned() {
		lines = append(lines, fmt.Sprintf("cleaned %s: mons %v, %d OSDs", node, req.Mons, len(req.OSDs)))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n") + "\n"
}
