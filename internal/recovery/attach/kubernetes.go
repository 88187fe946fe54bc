package attach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Inputs are the inputs of both plans. Read leaves the user's choices and what is in Ceph to its caller.
type Inputs struct {
	Volumes Volumes
	Buckets Buckets
}

// Plan returns the plan for the volumes, followed by that for the buckets.
func (in Inputs) Plan() (Plan, error) {
	plan, err := in.Volumes.Plan()
	if err != nil {
		return Plan{}, err
	}

	buckets, err := in.Buckets.Plan()
	plan.Rows = append(plan.Rows, buckets.Rows...)
	plan.Create = append(plan.Create, buckets.Create...)
	return plan, err
}

// Read reads the StorageClasses of the cluster in a namespace, and all claims, volumes and ObjectBuckets.
func Read(ctx context.Context, kubeClient client.Client, namespace, operatorNamespace string) (Inputs, error) {
	inputs, err := ReadWithoutBuckets(ctx, kubeClient, namespace, operatorNamespace)
	if err != nil {
		return Inputs{}, err
	}

	var claims bucketv1alpha1.ObjectBucketClaimList
	var buckets bucketv1alpha1.ObjectBucketList
	err = cmp.Or(recovery.ListIfInstalled(ctx, kubeClient, &claims), recovery.ListIfInstalled(ctx, kubeClient, &buckets))
	inputs.Buckets.Claims = claims.Items
	inputs.Buckets.ObjectBuckets = buckets.Items
	return inputs, err
}

// ReadWithoutBuckets is Read for a caller that plans only volumes.
func ReadWithoutBuckets(ctx context.Context, kubeClient client.Client, namespace, operatorNamespace string) (Inputs, error) {
	var (
		classes storagev1.StorageClassList
		pvcs    corev1.PersistentVolumeClaimList
		pvs     corev1.PersistentVolumeList
	)
	for _, list := range []client.ObjectList{&classes, &pvcs, &pvs} {
		if err := recovery.ListIfInstalled(ctx, kubeClient, list); err != nil {
			return Inputs{}, err
		}
	}

	locate, err := consumers.Resolver{Live: kubeClient, Namespace: namespace, OperatorNamespace: operatorNamespace}.Locator(ctx)
	if err != nil {
		return Inputs{}, err
	}

	inputs := Inputs{
		Volumes: Volumes{OtherClasses: sets.New[string](), PVs: pvs.Items, PVCs: pvcs.Items},
		Buckets: Buckets{Stores: map[string]types.NamespacedName{}},
	}
	for i := range classes.Items {
		class := &classes.Items[i]
		if store := storeOf(class, namespace, operatorNamespace); store != "" {
			inputs.Buckets.Stores[class.Name] = types.NamespacedName{Namespace: namespace, Name: store}
		}

		// The locator takes a PersistentVolume, so the class is presented as a volume with its parameters.
		source := corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: class.Provisioner, VolumeAttributes: class.Parameters}}
		location, ours := locate(&corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: source}})
		if !ours {
			inputs.Volumes.OtherClasses.Insert(class.Name)
			continue
		}
		if volumes.DriverOf(class.Provisioner) == volumes.NVMeoF {
			continue // only its PersistentVolume knows a volume's subsystem
		}

		place := provisioned.Place{Pool: location.Pool, RadosNamespace: location.RadosNamespace, Filesystem: location.Filesystem, Group: location.Group}
		inputs.Volumes.Classes = append(inputs.Volumes.Classes, Class{StorageClass: class, Place: place})
	}
	return inputs, nil
}

// storeOf returns the name of the cluster's store in which a StorageClass creates buckets, or "".
func storeOf(class *storagev1.StorageClass, namespace, operatorNamespace string) string {
	prefix, forBuckets := strings.CutSuffix(class.Provisioner, names.BucketProvisioner)
	inCluster := prefix == namespace+"." || cmp.Or(class.Parameters["objectStoreNamespace"], operatorNamespace) == namespace

	// A class with bucketName only grants access to that bucket, so its claims find their data without help.
	createsBuckets := class.Parameters["bucketName"] == ""
	if !forBuckets || !inCluster || !createsBuckets {
		return ""
	}
	return class.Parameters["objectStoreName"]
}

// Apply pins the PVCs, and then creates the PersistentVolumes and ObjectBuckets. It tries all of them before it fails.
func (p Plan) Apply(ctx context.Context, kubeClient client.Client) error {
	err := cli.Each(slices.Collect(maps.Keys(p.Pins)), func(key types.NamespacedName) error {
		return client.IgnoreNotFound(Pin(ctx, kubeClient, key, p.Pins[key]))
	})

	// The volumes are created even if one pin has failed, because the other PVCs are pinned and wait for theirs.
	return cmp.Or(err, cli.Each(p.Create, func(obj client.Object) error {
		return cli.Explain(kubeClient.Create(ctx, obj), "creating "+kit.Name(obj))
	}))
}

// Pin makes a pending PVC wait for a PersistentVolume, so that it is never provisioned.
func Pin(ctx context.Context, c client.Client, key types.NamespacedName, pv string) error {
	pvc := &corev1.PersistentVolumeClaim{Namespace: key.Namespace, Name: key.Name}
	err := cli.Edit(ctx, c, pvc, func(pvc *corev1.PersistentVolumeClaim) error {
		if pvc.Spec.VolumeName != "" && pvc.Spec.VolumeName != pv {
			return errors.New("it has just got another volume")
		}
		pvc.Spec.VolumeName = pv
		return nil
	})
	if err != nil {
		return fmt.Errorf("setting the volume of PVC %s: %w", key, err)
	}
	return nil
}
