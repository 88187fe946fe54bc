package crash

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// A mistake is a spec A that cannot start, and the spec B that corrects it.
type mistake struct {
	shape
	// wrong and right are the YAML fields that A and B add to the shape's own spec. That is the spec of the CephCluster or,
	// if the shape has a filesystem, an object store or NFS, the spec of that resource.
	wrong, right string
}

// Fragments of specs. No node matches nowhere or has room for huge, and no PVC of noClass is ever bound.
const (
	nowhere = `{nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: none, operator: Exists}]}]}}}`
	huge    = `{requests: {cpu: 1000}}`
	noClass = `volumeClaimTemplate: {spec: {storageClassName: ` + sim.ExhaustedClass + `}}`
	onPVCs  = `volumeClaimTemplate: {spec: {storageClassName: fast}}`
	onHost  = `network: {provider: host}`
	// moreOSDs begins a second device set.
	moreOSDs = `storage: {storageClassDeviceSets: [{name: more, count: 2, volumeClaimTemplates: [{metadata: {name: data},
		spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}, storageClassName: `
)

var (
	threeNodes = shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}
	fiveNodes  = shape{Nodes: 5, OSDs: "raw", Pool: "size 3"}

	mistakes = map[string]mistake{
		"more mons than nodes":         {shape: threeNodes, wrong: `mon: {count: 5}`},
		"more mons than nodes, to one": {shape: threeNodes, wrong: `mon: {count: 5}`, right: `mon: {count: 1}`},
		"mons may share nodes":         {shape: threeNodes, wrong: `mon: {count: 5}`, right: `mon: {count: 5, allowMultiplePerNode: true}`},
		"more mons on the host":        {shape: threeNodes, wrong: `mon: {count: 5}, ` + onHost, right: onHost},
		"more mons on PVCs":            {shape: threeNodes, wrong: `mon: {count: 5, ` + onPVCs + `}`, right: `mon: {` + onPVCs + `}`},
		"mon placement":                {shape: threeNodes, wrong: `placement: {mon: ` + nowhere + `}`},
		"mon resources":                {shape: threeNodes, wrong: `resources: {mon: ` + huge + `}`},
		"mon zones":                    {shape: threeNodes, wrong: `mon: {zones: [{name: x}, {name: z}, {name: w}]}`},
		"mon StorageClass":             {shape: fiveNodes, wrong: `mon: {count: 5, ` + noClass + `}`, right: `mon: {count: 5, ` + onPVCs + `}`},
		"mon StorageClass on the host": {shape: fiveNodes, wrong: `mon: {count: 5, ` + noClass + `}, ` + onHost, right: `mon: {count: 5, ` + onPVCs + `}, ` + onHost},
		"mon StorageClass, to none":    {shape: fiveNodes, wrong: `mon: {count: 5, ` + noClass + `}`, right: `mon: {count: 5}`},
		"mon StorageClass and count":   {shape: fiveNodes, wrong: `mon: {count: 5, ` + noClass + `}`},
		"image":                        {shape: threeNodes, wrong: `cephVersion: {image: "` + sim.MissingImage + `"}`},
		"all placement":                {shape: threeNodes, wrong: `placement: {all: ` + nowhere + `}`},
		"mgr placement":                {shape: threeNodes, wrong: `placement: {mgr: ` + nowhere + `}`},
		"mgr resources":                {shape: threeNodes, wrong: `resources: {mgr: ` + huge + `}, mgr: {count: 3}`},
		"OSD resources":                {shape: threeNodes, wrong: `resources: {osd: ` + huge + `}`},
		"prepare resources":            {shape: threeNodes, wrong: `resources: {prepareosd: ` + huge + `}`},
		"storage node":                 {shape: threeNodes, wrong: `storage: {nodes: [{name: missing}]}`},
		"OSD StorageClass":             {shape: shape{Nodes: 3, OSDs: "PVCs", Pool: "size 3"}, wrong: moreOSDs + sim.ExhaustedClass + `}}]}]}`},
		"MDS placement":                {shape: shape{Nodes: 3, OSDs: "raw", Pool: "filesystem"}, wrong: `metadataServer: {activeCount: 2, placement: ` + nowhere + `}`},
		"MDS resources":                {shape: shape{Nodes: 3, OSDs: "raw", Pool: "filesystem"}, wrong: `metadataServer: {resources: ` + huge + `}`},
		"gateway placement":            {shape: shape{Nodes: 3, OSDs: "raw", Pool: "object store"}, wrong: `gateway: {placement: ` + nowhere + `}`},
		"gateway resources":            {shape: shape{Nodes: 3, OSDs: "raw", Pool: "object store"}, wrong: `gateway: {resources: ` + huge + `}`},
		"NFS placement":                {shape: shape{Nodes: 3, OSDs: "raw", Pool: "NFS"}, wrong: `server: {active: 2, placement: ` + nowhere + `}`},
		"NFS image":                    {shape: shape{Nodes: 3, OSDs: "raw", Pool: "NFS"}, wrong: `server: {image: "` + sim.MissingImage + `"}`},
	}
)

// TestCorrectedSpecs checks that spec A, then spec B, equals B alone. A is the first spec of its resource or
// an edit, and stays until every failover timer and backoff has run.
func TestCorrectedSpecs(t *testing.T) {
	for name, m := range mistakes {
		for _, when := range []string{"new", "running"} {
			t.Run(name+"/"+when, func(t *testing.T) {
				if !strings.HasPrefix(name, "more mons than nodes") {
					testlevel.Slow(t)
				}
				t.Parallel()
				s := newSimulation(t, m.shape, newWorld(t, options{nodes: m.Nodes, ownedOnly: true}).Data.(*fixture), options{ownedOnly: true}, kittest.Epoch())
				if err := m.play(s, when == "running"); err != nil {
					t.Errorf("%v\n%s%s", err, s.conditions(), s.log.String())
				}
			})
		}
	}
}

// correctionTakes is the time that a correction may take, apart from the rounds in which something happens.
const correctionTakes = 30 * time.Second

// play applies spec A for an hour, and then spec B. With running, A is an edit of a cluster that works. Otherwise it is the
// first spec of its resource.
func (m mistake) play(s *simulation, running bool) error {
	cl, children := m.cluster(s.fixture), m.children(s.fixture)
	// subject is the resource that has the mistake. wrong and right are copies of it with the specs A and B.
	right, subject := client.Object(cl), client.Object(cl.DeepCopy())
	if m.Pool != "size 3" {
		right = children[len(children)-1]
		subject = right.DeepCopyObject().(client.Object)
	}

	wrong := right.DeepCopyObject().(client.Object)
	if err := errors.Join(mergeSpec(wrong, m.wrong), mergeSpec(right, m.right)); err != nil {
		return err
	}

	// first gives a resource the spec with which it is created.
	first := func(o client.Object) {
		if reflect.TypeOf(o) == reflect.TypeOf(wrong) && !running {
			setSpec(o, wrong)
		}
	}

	apply := func(name string, from client.Object) error {
		s.logf("apply spec %s", name)
		err := s.client.Get(s.ctx, client.ObjectKeyFromObject(subject), subject)
		setSpec(subject, from)
		return errors.Join(err, s.client.Update(s.ctx, subject), s.idle())
	}

	cl = cl.DeepCopy()
	if running {
		// The cluster starts with at most three mons, but already with B's storage and network, to which mons would take time to move.
		cl.Spec.Mon.Count, cl.Spec.Mon.AllowMultiplePerNode = min(cl.Spec.Mon.Count, 3), false
	}

	first(cl)
	err := errors.Join(s.client.Create(s.ctx, cl), s.idle())

	// A cluster that starts with spec A gets its pools only after the correction.
	poolsFirst := running || m.Pool != "size 3"
	if poolsFirst {
		err = errors.Join(err, m.createPools(s.ctx, s.fixture, first), s.idle(), s.wait(settle))
	}

	if err = errors.Join(err, apply("A", wrong), s.wait(time.Hour), apply("B", right), s.wait(correctionTakes), s.idle()); err != nil {
		return err
	}
	if !poolsFirst {
		err = errors.Join(m.createPools(s.ctx, s.fixture), s.idle(), s.wait(correctionTakes), s.idle())
	}

	if err = errors.Join(err, s.healthy()); err != nil {
		return fmt.Errorf("rule end-state: %w", err)
	}
	if err := s.steady(); err != nil {
		return err
	}
	return errors.Join(s.sameAsFresh(), s.noStrayPods())
}

// mergeSpec sets fields of an object's spec. They are given as the contents of a YAML flow mapping.
func mergeSpec(o client.Object, fields string) error {
	return yaml.UnmarshalStrict([]byte("spec: {"+strings.ReplaceAll(fields, "\t", " ")+"}"), o)
}

// setSpec copies the spec between two objects of the same kind.
func setSpec(to, from client.Object) {
	reflect.ValueOf(to).Elem().FieldByName("Spec").Set(reflect.ValueOf(from.DeepCopyObject()).Elem().FieldByName("Spec"))
}

// noStrayPods expects no canary and no pod that cannot start. sameAsFresh ignores pods.
func (s *simulation) noStrayPods() error {
	var pods corev1.PodList
	err := s.client.List(s.ctx, &pods)
	for _, p := range pods.Items {
		if p.Labels["mon_canary"] != "" || p.Spec.NodeName == "" || p.Status.Phase == corev1.PodPending {
			err = errors.Join(err, fmt.Errorf("rule same-as-new: pod %s is left", p.Name))
		}
	}
	return err
}
