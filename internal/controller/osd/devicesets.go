package osd

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// readDeviceSets reads the input of deviceset.Plan. bootstrap holds the bootstrap keyring.
func (c *Provisioner) readDeviceSets(
	ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, bootstrap *corev1.Secret,
) (deviceset.Observed, error) {
	observed := deviceset.Observed{Now: kit.Now(ctx), Cluster: cluster.Pods, AnyTopology: cluster.Settings.SkipTopologyCheck, Expandable: map[string]bool{}}
	if err := readSets(ctx, c.Cache, cl.Namespace, &observed); err != nil {
		return observed, err
	}

	if err := c.readRetiredPVCs(ctx, cl, cluster, &observed); err != nil {
		return observed, err
	}

	inUse := len(cl.Spec.Storage.StorageClassDeviceSets)+len(observed.PVCs)+len(observed.Jobs)+len(observed.Secrets) > 0
	uncached, err := c.hasUncachedPVCs(ctx, cl.Namespace, inUse)
	if err != nil {
		return observed, err
	}
	if !inUse && !uncached {
		return observed, nil
	}

	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return observed, fmt.Errorf("listing nodes: %w", err)
	}
	observed.Nodes = nodes.Items
	observed.HostLabel = cluster.Settings.HostnameLabel

	observed.Unlockable, err = osdkey.Available(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return observed, err
	}

	classes, err := kube.List(ctx, c.Cache, &storagev1.StorageClassList{})
	if err != nil {
		return observed, fmt.Errorf("listing StorageClasses: %w", err)
	}
	for _, class := range classes.Items {
		observed.Expandable[class.Name] = ptr.Deref(class.AllowVolumeExpansion, false)
	}

	resolver := consumers.Resolver{Live: c.Live, Namespace: cl.Namespace, OperatorNamespace: c.Operator.Namespace}
	own, err := resolver.OwnClasses(ctx, c.Cache, cl.Generation)
	if err != nil {
		return observed, err
	}
	observed.Refused = refusedSets(cl, own)

	observed.WipeExcept, observed.WipeErr = c.clustersToSpare(ctx, cl, observed.Inventory)

	// If the plan has any effect, the objects are read again live. PVC names are random, so a stale cache would create too many PVCs.
	cachedPlan := deviceset.Plan(cl, observed)
	hasEffects := len(cachedPlan.Do)+len(cachedPlan.Delete) > 0
	if !uncached && !hasEffects {
		return observed, nil
	}

	if err := readSets(ctx, c.Live, cl.Namespace, &observed); err != nil {
		return observed, err
	}
	observed.WipeExcept, observed.WipeErr = c.clustersToSpare(ctx, cl, observed.Inventory)

	err = c.generateRandomInputs(&observed, bootstrap)
	return observed, err
}

// refusedSets returns, by the name of a device set, why it must not use its StorageClasses, or "". own are the
// StorageClasses that this cluster serves itself.
func refusedSets(cl *cephv1.CephCluster, own volumes.OwnClasses) map[string]string {
	refused := map[string]string{}
	for _, s := range cl.Spec.Storage.StorageClassDeviceSets {
		if set, err := deviceset.Resolve(&cl.Spec, s.Name); err == nil { // deviceset.Plan reports an invalid set
			refused[s.Name] = set.Refusal(own.Refusal)
		}
	}
	return refused
}

// hasUncachedPVCs reports whether a former operator has left PVCs of device sets. They lack the label that the cache selects,
// so this takes a live read. The read is repeated from time to time if device sets are in use, and is done only once otherwise.
func (c *Provisioner) hasUncachedPVCs(ctx context.Context, namespace string, inUse bool) (bool, error) {
	look := func() (bool, error) {
		selector, err := labels.Parse(names.DeviceSetPVCIDLabel + ",!" + names.OwnedLabel)
		if err != nil {
			return false, err
		}
		list, err := kube.List(ctx, c.Live, &corev1.PersistentVolumeClaimList{}, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector})
		return len(list.Items) > 0, err
	}

	if inUse {
		return kit.Unwatched(ctx, "uncached PVCs", look)
	}
	return kit.Memo(ctx, "uncached PVCs", nil, look)
}

// readSets reads the objects of device sets. Jobs are read before their pods, so that a finished Job's
// report is not missed.
func readSets(ctx context.Context, from client.Reader, namespace string, observed *deviceset.Observed) error {
	preparing := []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{"app": spec.PrepareApp}, client.HasLabels{names.PVCLabel}}
	jobs, jobErr := kube.List(ctx, from, &batchv1.JobList{}, preparing...)
	pods, podErr := kube.List(ctx, from, &corev1.PodList{}, append(preparing, kube.WithEndedPods{})...)
	keys, keyErr := kube.List(ctx, from, &corev1.SecretList{}, preparing...)
	inventory, err := deviceset.Read(ctx, from, namespace)

	observed.Jobs = jobs.Items
	observed.Pods = pods.Items
	observed.Secrets = keys.Items
	observed.Inventory = inventory
	return cmp.Or(jobErr, podErr, keyErr, err)
}

// generateRandomInputs sets the seed for PVC names, and a cephx key for each OSD that has yet to be prepared, so that
// deviceset.Plan needs no randomness. The keys have the cipher that Ceph chose for the bootstrap key.
func (c *Provisioner) generateRandomInputs(observed *deviceset.Observed, bootstrap *corev1.Secret) error {
	random := cmp.Or(c.Random, rand.Reader)
	seed := make([]byte, 8)
	if _, err := io.ReadFull(random, seed); err != nil {
		return fmt.Errorf("generating PVC names: %w", err)
	}
	observed.Seed = hex.EncodeToString(seed)

	observed.Keys = map[string]ceph.Secret{}
	cipher := identity.AES
	_, bootstrapKey, _ := strings.Cut(string(bootstrap.Data["keyring"]), "key = ")
	if cephx.TypeOf(ceph.NewSecret(strings.TrimSpace(bootstrapKey))) == cephv1.CephxKeyTypeAES256K {
		cipher = identity.AES256K
	}

	for _, member := range observed.Members {
		if member.UUID != "" {
			continue // already prepared
		}
		key, err := identity.NewKey(random, cipher, observed.Now)
		if err != nil {
			return err
		}
		observed.Keys[member.Volumes.Data] = key
	}
	return nil
}

// addPVCInputs adds the sizes of an OSD's PVCs to inputs. It fails if a PVC or the encryption key cannot be used.
func (s *DaemonObserved) addPVCInputs(inputs *daemonInputs) (err error) {
	record := inputs.osd.Record
	if record.Encrypted && !s.Unlockable.Has(record.Volumes.Data) {
		return errors.New("it is not started or updated while " + osdkey.Unavailable)
	}

	inputs.osd.Set.Sizes, err = s.Sets.Sizes(record.Volumes.PVCs)
	return err
}
