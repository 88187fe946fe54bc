package operator

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file fills Kubernetes and Ceph for BenchmarkVolumes. bench_commands_test.go runs the commands and counts their costs.

var benchVolumes = flag.String("volumes", "300,3000", "numbers of volumes in BenchmarkVolumes, in ascending order")

// volumeRig is a tenantRig with volumes.
type volumeRig struct {
	*tenantRig
	ceph *cephtest.Cluster
}

// BenchmarkVolumes measures the operator's steady state and the plugin's commands at each number of volumes. There are as many
// snapshots and orphans. A tenth of each is in CephFS, and a further tenth of the volumes have a deleted PVC. Run it with
// make bench-volumes.
func BenchmarkVolumes(b *testing.B) {
	ctrl.SetLogger(logr.Discard())
	api := &envtestx.Server{CRDs: []*apiextensionsv1.CustomResourceDefinition{snapshotContentCRD()}}
	b.Cleanup(api.Stop)
	c := api.Client(b, scheme())
	r := &volumeRig{tenantRig: &tenantRig{benchRig: &benchRig{B: b, c: c, dir: b.TempDir()}, c: c}, ceph: cephtest.New(b)}
	r.must(os.Rename(envtestx.Kubeconfig(b, api.Config(b)), filepath.Join(r.dir, "kubeconfig")))
	r.must(serveRPC(filepath.Join(r.dir, "ceph"), FakeCeph{cluster: r.ceph}))

	for _, name := range []string{benchNamespace, "objects", "tenant"} {
		r.must(c.Create(b.Context(), &corev1.Namespace{Name: name}))
	}
	for i := range shops {
		r.must(c.Create(b.Context(), &corev1.Namespace{Name: fmt.Sprint("shop-", i)}))
	}
	const nodes, disksPerNode, racks = 3, 1, 0
	sim.Large(b, api.Config(b), c, benchNamespace, r.ceph, nodes, disksPerNode, racks)
	r.addForeign(*benchForeign, 0)

	r.start()
	b.Cleanup(r.stop)
	r.create(nodes * disksPerNode)
	r.addBuckets()
	r.addStorage()
	r.connectPlugin()

	count := 0
	for size := range strings.SplitSeq(*benchVolumes, ",") {
		before := count
		count, _ = strconv.Atoi(size)
		fmt.Printf("\n%d volumes, snapshots and orphans each, and %d bucket claims\n", count, *benchClaims)

		r.stop()
		r.annotateClasses(`"7d"`)
		r.inParallel(before, count, r.addVolumes)
		r.start()
		r.awaitQuiet()
		r.step("restart", func() {})
		r.step("idle", func() { time.Sleep(time.Minute - quietPeriod) })

		// The commands run without the operator's controllers, whose work would count towards their CPU time.
		r.stop()
		r.annotateClasses("null") // purge --all refuses otherwise
		r.addKeptBuckets(count / 10)
		r.timeCommands(api.Config(b), count)
		r.must(c.DeleteAllOf(b.Context(), &bucketv1alpha1.ObjectBucket{}, client.HasLabels{names.KeptForLabel}))
	}
}

// snapshotContentCRD stands in for the snapshot controller's CRD.
func snapshotContentCRD() *apiextensionsv1.CustomResourceDefinition {
	anything := &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}}
	return &apiextensionsv1.CustomResourceDefinition{
		Name: "volumesnapshotcontents." + names.SnapshotGroup, Annotations: map[string]string{"api-approved.kubernetes.io": "unapproved"},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: names.SnapshotGroup, Scope: apiextensionsv1.ClusterScoped,
			Names:    apiextensionsv1.CustomResourceDefinitionNames{Kind: usage.KindSnapshot, Plural: "volumesnapshotcontents"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1", Served: true, Storage: true, Schema: anything}},
		},
	}
}

// addBuckets has the operator bind the bucket claims.
func (r *volumeRig) addBuckets() {
	count := func(*httputil.ProxyRequest) { r.gatewayRequests.Add(1) }
	gateway := httptest.NewServer(&httputil.ReverseProxy{Rewrite: count, Transport: rgwtest.NewGateway("admin", "a", "s")})
	r.Cleanup(gateway.Close)
	r.serveStore("objects", "healthy", gateway.URL)
	r.must(r.c.Create(r.Context(), &cephv1.CephObjectStore{Namespace: "objects", Name: "healthy"}))

	r.timeAll("tenant", numberedClaim("", 0), *benchClaims, func(i int) { r.check(r.c.Create(r.Context(), numberedClaim("tenant", i))) })
}

// addKeptBuckets adds the records of kept buckets, which the gateway does not have.
func (r *volumeRig) addKeptBuckets(count int) {
	r.inParallel(0, count, func(i int) error {
		name := fmt.Sprint("kept-", i)
		record := keptbuckets.Record{ObjectBucket: &bucketv1alpha1.ObjectBucket{Name: name, Spec: bucketv1alpha1.ObjectBucketSpec{
			StorageClassName: "healthy-bucket", ReclaimPolicy: new(corev1.PersistentVolumeReclaimDelete), Endpoint: &bucketv1alpha1.Endpoint{BucketName: name},
			AdditionalState: map[string]string{bucketnames.StateStoreNamespace: "objects", bucketnames.StateStoreName: "healthy"},
		}}}
		record.KeepFor(types.NamespacedName{Namespace: "tenant", Name: name})
		record.SetExpiry(time.Now().Add(24 * time.Hour))
		return r.c.Create(r.Context(), record.ObjectBucket)
	})
}

// addStorage adds the pool "block" and the filesystem "files" directly to Ceph, and a StorageClass of the same name for each.
func (r *volumeRig) addStorage() {
	ctx := r.Context()
	for _, name := range []string{"block", "meta", "data"} {
		r.must(pool.Create(pool.Spec{Name: name, Type: "replicated", PGNum: 1}).Do(ctx, r.ceph))
	}
	r.must(errors.Join(pool.EnableApplication("block", "rbd", true).Do(ctx, r.ceph), fs.Create("files", "meta", "data").Do(ctx, r.ceph)))
	r.ceph.BootMDS("a", "files")
	r.ceph.Tick(10)
	r.must(fs.Group{FS: "files", Name: "csi"}.Create().Do(ctx, r.ceph))

	for _, v := range []benchVolume{{number: 0}, {number: 1}} {
		r.must(r.c.Create(ctx, v.class()))
	}
}

// annotateClasses sets the annotation that turns on undelete to a JSON value.
func (r *volumeRig) annotateClasses(value string) {
	for _, name := range []string{"block", "files"} {
		r.must(r.c.Patch(r.Context(), &storagev1.StorageClass{Name: name}, merge(`{"metadata":{"annotations":{%q:%s}}}`, names.KeepDeletedAnnotation, value)))
	}
}

// shops is the number of namespaces with PVCs.
const shops = 30

// benchVolume is the volume, the orphan or the snapshot with a number.
type benchVolume struct {
	// kind is one of the constants below.
	kind, number int
}

const (
	claimedVolume = iota
	orphanVolume
	snapshotVolume
)

func (v benchVolume) inCephFS() bool { return v.number%10 == 0 }
func (v benchVolume) deleted() bool  { return v.number%10 == 5 }
func (v benchVolume) uuid() string   { return fmt.Sprintf("%08d-0000-0000-0000-%012d", v.kind, v.number) }
func (v benchVolume) name() string   { return "csi-vol-" + v.uuid() }
func (v benchVolume) pv() string     { return fmt.Sprint("pvc-", v.kind, "-", v.number) }
func (v benchVolume) handle() string { return "0001-0009-rook-ceph-0000000000000001-" + v.uuid() }

func (v benchVolume) claim() types.NamespacedName {
	return types.NamespacedName{Namespace: fmt.Sprint("shop-", v.number/10%shops), Name: fmt.Sprint("data-", v.kind, "-", v.number)}
}

func (v benchVolume) class() *storagev1.StorageClass {
	if v.inCephFS() {
		return &storagev1.StorageClass{Name: "files", Provisioner: "rook-ceph." + volumes.CephFS, Parameters: map[string]string{"clusterID": benchNamespace, "fsName": "files"}}
	}
	return &storagev1.StorageClass{Name: "block", Provisioner: "rook-ceph." + volumes.RBD, Parameters: map[string]string{"clusterID": benchNamespace, "pool": "block"}}
}

// addVolumes adds the volume, the orphan and the snapshot with a number.
func (r *volumeRig) addVolumes(number int) error {
	ctx := r.Context()
	volume := benchVolume{claimedVolume, number}
	return errors.Join(
		r.provision(ctx, volume), r.bind(ctx, volume), r.provision(ctx, benchVolume{orphanVolume, number}), r.snapshot(ctx, volume),
	)
}

// provision writes to Ceph what the CSI driver would. An image has 10 GiB, an object map and a filesystem.
func (r *volumeRig) provision(ctx context.Context, v benchVolume) (err error) {
	const prefix = "csi.storage.k8s.io/"
	metadata := map[string]string{prefix + "pv/name": v.pv(), prefix + "pvc/namespace": v.claim().Namespace, prefix + "pvc/name": v.claim().Name}
	entry := map[string][]byte{"csi.imagename": []byte(v.name()), "csi.volname": []byte(v.pv())}

	if v.inCephFS() {
		r.ceph.WriteFile("files", "/volumes/csi/"+v.name()+"/data/file", 1<<20)
		for key, value := range metadata {
			set := ceph.Cmd("fs subvolume metadata set", "vol_name", "files", "group_name", "csi", "sub_name", v.name(), "key_name", key, "value", value)
			err = errors.Join(err, ceph.Discard(r.ceph.Mgr(ctx, set)))
		}
		return errors.Join(err, r.ceph.SetOmap(ctx, ceph.Object{Pool: "meta", Namespace: "csi", Name: "csi.volume." + v.uuid()}, entry))
	}

	const objects, featureObjectMap = 2560, 8
	image := cephtest.Image{Pool: "block", Name: v.name(), Size: objects << 22}
	id := r.ceph.PutImage(image)
	for key, value := range metadata {
		r.ceph.SetImageMetadata(image, key, value)
	}
	object := func(name string) ceph.Object { return ceph.Object{Pool: "block", Name: name} }
	objectMap := append(binary.LittleEndian.AppendUint64(make([]byte, 10), objects), make([]byte, objects/4+8)...)
	return errors.Join(
		r.ceph.SetOmap(ctx, object("csi.volume."+v.uuid()), entry),
		r.ceph.SetOmap(ctx, object("rbd_header."+id), map[string][]byte{"features": {featureObjectMap}}),
		r.ceph.WriteObject(ctx, object("rbd_object_map."+id), objectMap),
		r.ceph.WriteObject(ctx, object("rbd_data."+id+".0000000000000000"), []byte("XFSB")),
	)
}

// bind creates the PersistentVolume and, unless it is deleted, the PVC, both as the operator leaves them with undelete on.
func (r *volumeRig) bind(ctx context.Context, v benchVolume) error {
	class := v.class()
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	source := &corev1.CSIPersistentVolumeSource{Driver: class.Provisioner, VolumeHandle: v.handle(), VolumeAttributes: class.Parameters}
	source.VolumeAttributes[map[bool]string{true: "subvolumeName", false: "imageName"}[v.inCephFS()]] = v.name()

	pvc := &corev1.PersistentVolumeClaim{Namespace: v.claim().Namespace, Name: v.claim().Name, Finalizers: []string{names.UndeleteFinalizer}}
	pvc.Spec = corev1.PersistentVolumeClaimSpec{
		VolumeName: v.pv(), StorageClassName: &class.Name, AccessModes: modes, Resources: corev1.VolumeResourceRequirements{Requests: size},
	}
	pv := &corev1.PersistentVolume{Name: v.pv(), Labels: map[string]string{names.RetentionLabel: "7d"}, Spec: corev1.PersistentVolumeSpec{
		Capacity: size, AccessModes: modes, StorageClassName: class.Name, PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
		CSI: source, ClaimRef: &corev1.ObjectReference{Namespace: pvc.Namespace, Name: pvc.Name, UID: types.UID(v.pv())},
	}}

	phase := corev1.VolumeBound
	if v.deleted() {
		phase = corev1.VolumeReleased
		volumes.BeginRetention(pv)
		pv.Annotations = map[string]string{names.ExpiresAtAnnotation: time.Now().Add(24 * time.Hour).Format(time.RFC3339)}
	} else {
		bound := merge(`{"status":{"phase":"Bound","capacity":{"storage":"10Gi"}}}`)
		if err := errors.Join(r.c.Create(ctx, pvc), r.c.Status().Patch(ctx, pvc, bound)); err != nil {
			return err
		}
		pv.Spec.ClaimRef.UID = pvc.UID
	}

	err := r.c.Create(ctx, pv)
	pv.Status.Phase = phase
	return errors.Join(err, r.c.Status().Update(ctx, pv))
}

// snapshot adds a snapshot of a volume, with its VolumeSnapshotContent.
func (r *volumeRig) snapshot(ctx context.Context, of benchVolume) error {
	snapshot := benchVolume{snapshotVolume, of.number}
	if of.inCephFS() {
		r.ceph.WriteFile("files", "/volumes/csi/"+of.name()+"/.snap/csi-snap-"+snapshot.uuid()+"/file", 1)
	} else {
		r.ceph.PutImage(cephtest.Image{Pool: "block", Name: "csi-snap-" + snapshot.uuid(), Size: 10 << 30})
	}

	return r.c.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": names.SnapshotGroup + "/v1", "kind": usage.KindSnapshot, "metadata": map[string]any{"name": "snapcontent-" + snapshot.uuid()},
		"spec":   map[string]any{"driver": of.class().Provisioner, "deletionPolicy": "Delete", "source": map[string]any{"volumeHandle": of.handle()}},
		"status": map[string]any{"readyToUse": true, "snapshotHandle": snapshot.handle()},
	}})
}

// bindPVC does what Kubernetes would for a PVC that an undelete has created.
func (r *volumeRig) bindPVC(key client.ObjectKey) {
	var pvc corev1.PersistentVolumeClaim
	bound := merge(`{"status":{"phase":"Bound"}}`)
	r.must(r.c.Get(r.Context(), key, &pvc))
	r.must(r.c.Status().Patch(r.Context(), &corev1.PersistentVolume{Name: pvc.Spec.VolumeName}, bound))
	r.must(r.c.Status().Patch(r.Context(), &pvc, bound))
}
