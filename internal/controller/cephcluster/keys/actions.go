package keys

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// verify is the action that proves a new key by logging in with it.
type verify struct {
	Entity string
	Key    ceph.Secret
}

func (a verify) String() string { return "verifying the new key of " + a.Entity }

// saveIdentity writes the admin or mon key to the identity Secret.
type saveIdentity struct {
	Entity string
	Key    ceph.Secret
}

func (a saveIdentity) String() string {
	return "saving the new key of " + a.Entity + " in Secret " + identity.Secret
}

// storeOnDisk makes a running OSD write its key to its BlueStore label, so that the disk remains
// usable without the Secret.
type storeOnDisk struct {
	OSD string
	Key ceph.Secret
	// Secret names the OSD's keyring Secret, and Version is the version of it that holds Key.
	Secret, Version string
}

func (a storeOnDisk) String() string { return "storing the key of " + a.OSD + " on its disk" }

// Do implements kit.Doer.
func (c *Controller) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	cluster, err := c.Read(ctx, cl.Namespace)
	if err != nil {
		return err
	}

	switch action := action.(type) {
	case verify:
		return c.verify(ctx, cluster, action)

	case saveIdentity:
		if err := checkKeyIsCurrent(ctx, cluster.Ceph, action.Entity, action.Key); err != nil {
			return err
		}

		id := cluster.Identity
		if action.Entity == monUser {
			id.Mon = action.Key
		} else {
			id.Key = action.Key
		}

		// The write requires the version of the Secret that id was read from, so that it cannot undo a change to the other key.
		secretAsRead := &corev1.Secret{Namespace: cl.Namespace, Name: identity.Secret}
		secretAsRead.ResourceVersion = cluster.Sources[0].GetResourceVersion()
		return kit.Write(ctx, kit.Edit("", secretAsRead, func(s *corev1.Secret) { s.Data = id.Data() }))

	case storeOnDisk:
		if err := checkKeyIsCurrent(ctx, cluster.Ceph, action.OSD, action.Key); err != nil {
			return err
		}

		if err := auth.StoreKey(action.OSD, action.Key).Do(ctx, cluster.Ceph); err != nil {
			return err
		}

		// The annotation comes last. If the operator stops before it, the key is merely stored again.
		secret := &corev1.Secret{Namespace: cl.Namespace, Name: action.Secret}
		annotate := kit.Edit("annotating Secret "+action.Secret, secret, func(s *corev1.Secret) {
			s.Annotations = map[string]string{names.KeyVersionOnDiskAnnotation: action.Version}
		})
		annotate.Unconditional = true
		return kit.Step(ctx, annotate.Kind(), annotate.What, func(ctx context.Context) error { return kit.Write(ctx, annotate) })
	}

	// Any other action is a plain Ceph command.
	return action.(access.Action).Do(ctx, cluster.Ceph)
}

// checkKeyIsCurrent checks live that a key is still the user's, before it overwrites another copy.
func checkKeyIsCurrent(ctx context.Context, commander ceph.Commander, entity string, key ceph.Secret) error {
	user, err := auth.New(commander).Get(ctx, entity)
	if err != nil {
		return err
	}

	// A pending key counts, because the admin's new key is saved before it is committed.
	if !key.Equal(user.Key) && !key.Equal(user.PendingKey) {
		return kit.Waiting(*rotating("the key of %s has just changed", entity))
	}
	return nil
}

// verify logs in with the new key, and returns a blocked wait if that fails.
func (c *Controller) verify(ctx context.Context, cluster access.Cluster, action verify) error {
	// A login as the key's own user would revoke the old key, so the probe user borrows the new one.
	probe := auth.Entity{Name: probeUser, Key: action.Key, Caps: auth.Caps{"mon": "allow r"}}
	if err := auth.Import(probe.Keyring()).Do(ctx, cluster.Ceph); err != nil {
		return err
	}

	session, done := c.Login(conn.Config{FSID: cluster.Identity.FSID, MonHost: cluster.List.MonHost(), User: probeUser, Key: action.Key})
	defer done()

	var err error
	for range 3 { // another mon may not know the user yet
		_, err = cephmon.New(session).Dump(ctx)
		if err == nil {
			return nil
		}
	}

	return kit.Waiting(kit.Wait{
		Reason:  ReasonRejected,
		Message: fmt.Sprintf("the new %s key of %s is not used, because a login with it failed: %v", cephx.TypeOf(action.Key), action.Entity, err),
		Remedy:  advice.Do("update the operator, or change spec.security.cephx.daemon.keyType"), Severity: cephv1.Blocked, For: pollHeld,
	})
}

// fullQuorum is the check that no mon would miss a change.
type fullQuorum struct{}

func (fullQuorum) String() string { return "all mons are in quorum" }

func (fullQuorum) Confirm(ctx context.Context, commander ceph.Commander) (*kit.Wait, error) {
	q, err := cephmon.New(commander).QuorumStatus(ctx)
	return awaitMons(q), err
}

// delivered is the check that a keyring Secret holds an entity's new key.
type delivered struct {
	Secret, Entity string
	Key            ceph.Secret
}

func (d delivered) String() string { return "Secret " + d.Secret + " has the new key" }

// Confirm implements kit.Confirmer.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	if unused, ok := check.(adminUnused); ok {
		return unused.confirm(ctx, c.Live, cl.Namespace)
	}

	delivery, ok := check.(delivered)
	if !ok {
		return c.Reader.Confirm(ctx, cl, check)
	}

	secret, err := kube.Lookup[corev1.Secret](ctx, c.Live, kit.Key{Namespace: cl.Namespace, Name: delivery.Secret})
	if err != nil {
		return nil, err
	}
	if secretHasKey(secret, delivery.Entity, delivery.Key) {
		return nil, nil
	}
	return rotating("waiting for the new key in Secret %s", delivery.Secret), nil
}

// adminUnused is the check that no I/O depends on the admin key.
type adminUnused struct{ Key ceph.Secret }

func (adminUnused) String() string { return "no volume or gateway uses the admin key" }

func (a adminUnused) confirm(ctx context.Context, live client.Reader, namespace string) (*kit.Wait, error) {
	gateways, err := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(namespace), client.MatchingLabels{"app": "rook-ceph-nvmeof"})
	if err != nil {
		return nil, err
	}

	for i := range gateways.Items {
		// Rook's gateways copy the key when they start.
		if pod := &gateways.Items[i]; pod.Status.Phase == corev1.PodRunning && slices.Contains(mountedSecrets(pod), identity.AdminKeyring) {
			return held(advice.Do("remove the annotation "+names.AdoptedAnnotation+" from its Deployment").Guide("guides/nvmeof.md"),
				"the NVMe-oF gateway in pod %s uses the admin key", pod.Name), nil
		}
	}

	attached, err := volumes.AttachedWith(ctx, live, a.Key)
	if len(attached) == 0 {
		return nil, err
	}
	return held(advice.Do("stop their pods, then put the key of a CephClient in their nodeStageSecretRef"),
		"volumes are mounted with the admin key: %s", kit.Few(attached)), nil
}
