package operator_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/operator/export"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// providerFixture returns a provider with three RBD pools and a filesystem, and the options of an export for the consumer "east".
func providerFixture(t *testing.T) (*externalFixture, export.Options) {
	f := newExternalFixture(t)
	f.Ceph.AddRBDPools("replicapool", "zone_a", "zone_b")
	for _, name := range []string{"metadata", "data"} {
		must(f.Ceph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", name)))
	}

	must(0, fs.Create("myfs", "metadata", "data").Do(t.Context(), f.Ceph))
	f.Ceph.BootMDS("a", "myfs")
	f.Ceph.Tick(10)
	f.Ceph.Settle()
	f.Ceph.Reset()
	return f, export.Options{Consumer: "east", Namespace: ns, KeyType: "aes256k", Pools: []string{"replicapool"}, RadosNamespace: "team", Filesystem: "myfs", Group: "team"}
}

func (f *externalFixture) export(o export.Options) (manifests, log string, err error) {
	var out, progress strings.Builder
	err = export.Run(f.rook.T.Context(), f.Ceph, o, &out, &progress)
	return out.String(), progress.String(), err
}

// mustExport returns the manifests of an export, which must succeed and log all words.
func (f *externalFixture) mustExport(o export.Options, words ...string) string {
	f.rook.T.Helper()
	out, log, err := f.export(o)
	if err != nil || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(log, w) }) {
		f.rook.T.Fatalf("want %q, got %v and:\n%s", words, err, log)
	}
	return out
}

// apply creates or patches the objects of an export, as kubectl apply does.
func apply(manifests string) kittest.Act {
	return childtest.Step("apply the export", func(ctx context.Context, f *childtest.Fixture) (err error) {
		for _, text := range strings.Split(manifests, "---\n")[1:] {
			obj := &unstructured.Unstructured{}
			must(0, yaml.Unmarshal([]byte(text), obj))
			if f.Client.Create(ctx, obj.DeepCopy()) != nil {
				err = cmp.Or(err, f.Client.Patch(ctx, obj, client.Merge))
			}
		}
		return err
	})
}

func TestExport(t *testing.T) {
	f, o := providerFixture(t)
	o.TopologyPools = []string{"zone_a", "zone_b"}
	o.TopologyLabel = "zone"
	o.TopologyValues = []string{"a", "b"}

	dry := o
	dry.DryRun = true
	if out := f.mustExport(dry, "client.csi-rbd-node-east.1", "pool=replicapool namespace=team", "path=/volumes/team"); out != "" || f.Ceph.Counters().Mutations > 0 {
		t.Fatalf("a dry run has printed %q and sent %v", out, f.Ceph.Commands())
	}

	// A second export changes nothing, even after one for a consumer whose name begins with the same word.
	first := f.mustExport(o, "initializing pool", "creating RADOS namespace", "creating subvolume group")
	neighbor := o
	neighbor.Consumer = "east-2"
	neighbor.Generation = 7
	f.mustExport(neighbor)
	f.Ceph.Reset()
	if f.mustExport(o, "no change") != first || f.Ceph.Counters().Mutations > 0 {
		t.Error("the second export differs, or has changed Ceph")
	}

	// The consumer connects with the exported manifests.
	class := func(name string) *storagev1.StorageClass {
		return &storagev1.StorageClass{Name: name}
	}

	f.play(
		apply(first),
		contains(monEndpoints(), "10.0.0.1", "10.0.0.2", "10.0.0.3"),
		childtest.Create(cluster()),
		connected(),
		contains(cluster(), "!ImportMissing"),
		contains(class("ceph-rbd-team"), radosNamespace.ClusterID(), "ms_mode"),
		contains(clientProfile(radosNamespace.ClusterID())),
		contains(class("cephfs-team"), group.ClusterID()),
		contains(clientProfile(group.ClusterID())),
		childtest.Verify(class("ceph-rbd-topology"), func(c *storagev1.StorageClass) error {
			return json.Unmarshal([]byte(c.Parameters["topologyConstrainedPools"]), new([]any))
		}),
	)

	// The next generation of keys replaces the first, which can then be revoked.
	next := o
	next.Generation = 2
	rotated := f.mustExport(next, "revoke these", "client.healthchecker-east.1")
	if f.mustExport(o) != rotated {
		t.Error("the newest generation is not the default")
	}
	node := &corev1.Secret{ObjectMeta: objectMeta("rook-csi-rbd-node")}
	f.play(
		childtest.Together(apply(rotated), childtest.ByHand(auth.Remove("client.healthchecker-east.1"))),
		connected(),
		contains(node, base64.StdEncoding.EncodeToString([]byte(f.Ceph.Key("client.csi-rbd-node-east.2")))),
	)
}

// The reply to each command of an export is lost in turn. The failed export prints no manifests, and the next one completes it.
func TestExportResumes(t *testing.T) {
	for skip := 0; ; skip++ {
		f, o := providerFixture(t)
		remove := f.Ceph.Inject(cephtest.Fault{Skip: skip, Times: 1, ReplyLost: true})
		out, _, err := f.export(o)
		remove()
		if err == nil && skip > 0 {
			return // the export has fewer commands than were skipped
		}
		if out != "" || f.mustExport(o) != f.mustExport(o, "no change") {
			t.Fatalf("after losing reply %d: partial output, or no convergence", skip)
		}
	}
}

// Each case overrides some options, and has a part of the error. A refused export prints and changes nothing.
func TestExportRefuses(t *testing.T) {
	f, good := providerFixture(t)
	f.mustExport(good)
	f.Ceph.Reset()
	for fields, want := range map[string]string{
		`Consumer: east.1`:                       "--k8s-cluster-name",
		`Pools: [missing]`:                       `"missing" does not exist`,
		`Pools: [data]`:                          "not for RBD",
		`RadosNamespace: "a, allow *"`:           "cannot be used in a capability",
		`Pools: [zone_a]`:                        "--update-caps",
		`Pools: [zone_a], Generation: 2`:         "--update-caps",
		`TopologyPools: [zone_a]`:                "--topology-failure-domain-label",
		`Filesystem: other`:                      "--cephfs-filesystem-name",
		`FilesystemPool: metadata`:               "--cephfs-data-pool-name",
		`Gateway: "ftp://rgw"`:                   "--rgw-endpoint",
		`Gateway: rgw, Certificate: PRIVATE KEY`: "private key",
		`Consumer: west, KeyType: ""`:            "does not allow aes keys",
	} {
		o := good
		o.Pools = slices.Clone(o.Pools)
		must(0, yaml.UnmarshalStrict([]byte("{"+fields+"}"), &o))
		if out, _, err := f.export(o); !strings.Contains(fmt.Sprint(err), want) || out != "" || f.Ceph.Counters().Mutations > 0 {
			t.Errorf("%s: got %v after %d changes, want %q", fields, err, f.Ceph.Counters().Mutations, want)
		}
	}

	// With --update-caps, the existing users get the further pool.
	good.Pools = []string{"replicapool", "zone_a"}
	good.UpdateCaps = true
	f.mustExport(good, "setting the caps of client.csi-rbd-node-east.1")
}
