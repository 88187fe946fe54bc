package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication"
	"github.com/castellan-storage/castellan/internal/controller/csi/users"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
)

// cephs are the in-memory clusters of tests, by namespace.
var cephs = &clusters{by: map[string]ceph.Commander{}}

// clusters is a map of Ceph clusters that tests and controllers can use at the same time.
type clusters struct {
	mu sync.Mutex
	by map[string]ceph.Commander
}

func (c *clusters) dial(name string, _ conn.Config) ceph.Commander {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by[name]
}

func (c *clusters) put(name string, ceph ceph.Commander) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.by[name] = ceph
}

// TestCephCluster follows a CephCluster to what the drivers read: Ceph users and their Secrets in the cluster's
// namespace, and a record in config.json in the operator's namespace.
func TestCephCluster(t *testing.T) {
	world := newCSIWorld(t)
	fakeCeph := cephtest.Healthy(t, 3, 1)
	if _, err := fakeCeph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", "rbd", "pool_type", "replicated")); err != nil {
		t.Fatal(err)
	}
	// The config controller, which does not run here, allows the CSI users' key type.
	if err := cephmon.SetCiphers(cephmon.AllowedCiphers, "aes", "aes256k").Do(t.Context(), fakeCeph); err != nil {
		t.Fatal(err)
	}
	cephs.put(world.ns, fakeCeph)

	// Create what a running cluster has: the list of mons, the identity and the CephCluster.
	mons := &corev1.ConfigMap{Name: "rook-ceph-mon-endpoints", Labels: map[string]string{names.OwnedLabel: "true"},
		Data: map[string]string{"data": "b=10.0.0.2:6789,a=10.0.0.1:6789", "maxMonId": "1"}}
	world.create(&corev1.Secret{Name: identity.Secret, Data: map[string][]byte{
		"fsid": []byte(fakeCeph.FSID()), "mon-secret": []byte("m"), "ceph-username": []byte("client.admin"), "ceph-secret": []byte("k")}}, mons)
	cl := &cephv1.CephCluster{Name: "main", Spec: cephv1.ClusterSpec{
		CephVersion: cephv1.CephVersionSpec{Image: "quay.io/ceph/ceph:v20.2.4"}, DataDirHostPath: "/var/lib/rook", Mon: cephv1.MonSpec{Count: 3}}}
	world.create(cl)
	// A patch, because the controllers already write the status.
	created := cl.DeepCopy()
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "quay.io/ceph/ceph:v20.2.4", Version: "20.2.4-0"}
	if err := world.Status().Patch(t.Context(), cl, client.MergeFrom(created)); err != nil {
		t.Fatal(err)
	}

	whyNotTrue := func(typ string) string {
		if err := world.Get(t.Context(), client.ObjectKeyFromObject(cl), cl); err != nil {
			return err.Error()
		}
		cond := statustest.Find(cl, typ)
		if cond == nil || cond.Status != "True" {
			return fmt.Sprintf("%s is %+v", typ, cond)
		}
		return ""
	}
	world.eventually("csi", func() string { return whyNotTrue("csi") })
	world.eventually("no connection problem", func() string {
		notReady := whyNotTrue("csi")
		if problem := cephv1.FindCondition(cl.Status.Conditions, names.ConditionCSIConnected); problem != nil {
			return problem.Message
		}
		return notReady
	})

	// Each CSI user has a Secret with the first generation of its key.
	for _, u := range users.Users() {
		s := &corev1.Secret{}
		if err := world.Get(t.Context(), types.NamespacedName{Namespace: world.ns, Name: u.Secret}, s); err != nil {
			t.Fatal(err)
		}
		if string(s.Data["userID"]) != u.Name+".1" || string(s.Data["userKey"]) != fakeCeph.Key(u.Entity(1)) || s.Type != identity.SecretType || len(s.Data) != 2 {
			t.Errorf("Secret %s has the type %s and the user %s, want the type %s with only the user %s.1 and its key",
				u.Secret, s.Type, s.Data["userID"], identity.SecretType, u.Name)
		}
	}

	readRecord := func(id string) clusterconfig.Record {
		cm := &corev1.ConfigMap{}
		if err := world.Get(t.Context(), types.NamespacedName{Namespace: operatorNamespace, Name: clusterconfig.ConfigMapName}, cm); err != nil {
			return clusterconfig.Record{}
		}
		file, err := clusterconfig.Parse(cm.Data[clusterconfig.ConfigKey])
		if err != nil {
			t.Fatal(err)
		}
		r, _, err := file.Get(id)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}

	// recordHas returns a check that a record has these monitors and CephFS kernel mount options.
	recordHas := func(id, monitors, options string) func() string {
		return func() string {
			r := readRecord(id)
			if got := strings.Join(r.Monitors, ",") + " " + r.CephFS.KernelMountOptions; got != monitors+" "+options {
				return fmt.Sprintf("%q, want %q", got, monitors+" "+options)
			}
			return ""
		}
	}
	world.eventually("the record", recordHas(world.ns, "10.0.0.1:6789,10.0.0.2:6789", ""))
	if r := readRecord(world.ns); r.RBD.NodePublishSecretRef.Name != "rook-csi-rbd-node" || r.RBD.NodePublishSecretRef.Namespace != world.ns {
		t.Errorf("the record names Secret %+v, want rook-csi-rbd-node in the cluster's namespace", r.RBD.NodePublishSecretRef)
	}

	// A new mon and new mount options reach the record, and also that of a profile that a user made.
	userProfile := &csiv1.ClientProfile{Name: "mine-" + world.ns, Namespace: operatorNamespace}
	userProfile.Spec.CephConnectionRef.Name = world.ns
	userProfile.Spec.CephFs = &csiv1.CephFsConfigSpec{SubVolumeGroup: "group"}
	world.create(userProfile)
	world.update(mons, func(cm *corev1.ConfigMap) { cm.Data["data"] = "c=10.0.0.3:6789,b=10.0.0.2:6789,a=10.0.0.1:6789" })
	world.update(cl, func(cl *cephv1.CephCluster) { cl.Spec.CSI.CephFS.KernelMountOptions = "noatime" })
	for _, id := range []string{world.ns, userProfile.Name} {
		world.eventually("the record of "+id, recordHas(id, "10.0.0.1:6789,10.0.0.2:6789,10.0.0.3:6789", "noatime"))
	}

	// This mon dates from a time when the spec required msgr2.
	world.update(mons, func(cm *corev1.ConfigMap) { cm.Data["data"] = "c=10.0.0.3:3300,b=10.0.0.2:6789,a=10.0.0.1:6789" })
	world.eventually("msgr2", recordHas(world.ns, "10.0.0.1:3300,10.0.0.2:3300,10.0.0.3:3300", "ms_mode=prefer-crc,noatime"))

	// A replication that names a missing pool gets a warning, and is published all the same.
	r := &csiv1.ClientProfileReplication{Name: "to-" + world.ns, Namespace: operatorNamespace, Spec: csiv1.ClientProfileReplicationSpec{
		LocalClientProfile: world.ns, RemoteClientProfile: "far", RBD: &csiv1.RBDReplicationSpec{PoolMapping: []csiv1.PoolMappingSpec{{Name: "rbd", RemoteID: "5"}, {Name: "renamed", RemoteID: "6"}}}}}
	world.create(r)
	world.eventually("the warning", func() string {
		if err := world.Get(t.Context(), client.ObjectKeyFromObject(r), r); err != nil {
			return err.Error()
		}
		cond := meta.FindStatusCondition(r.Status.Conditions, names.ConditionSpecHasWarnings)
		if cond == nil || cond.Status != "True" || cond.Reason != replication.ReasonPoolNotFound || !strings.Contains(cond.Message, "'renamed'") || strings.Contains(cond.Message, "'rbd'") {
			return fmt.Sprintf("%+v, want a warning about only the pool 'renamed'", cond)
		}
		if ready := meta.FindStatusCondition(r.Status.Conditions, names.ConditionReady); ready == nil || ready.Status != "True" || !strings.Contains(ready.Message, "written to ConfigMap ceph-csi-config at ") {
			return fmt.Sprintf("%+v, want Ready with the time of the write", ready)
		}
		return ""
	})

	// In steady state there are no API or Ceph writes.
	world.eventually("rest", func() string {
		before := len(manager.writes.Lines())
		time.Sleep(500 * time.Millisecond)
		if n := len(manager.writes.Lines()) - before; n > 0 {
			return fmt.Sprintf("%d writes in half a second", n)
		}
		return ""
	})
	fakeCeph.Reset()
	before := len(manager.writes.Lines())
	time.Sleep(3 * time.Second)
	if n := len(manager.writes.Lines()) - before; n > 0 || fakeCeph.Counters().Mutations > 0 {
		t.Errorf("%d writes and %d changes of Ceph at rest, want none", n, fakeCeph.Counters().Mutations)
	}

	// Other tests share the operator's namespace.
	for _, obj := range []client.Object{r, userProfile, &csiv1.ClientProfile{Name: world.ns, Namespace: operatorNamespace}} {
		world.delete(obj)
	}
}
