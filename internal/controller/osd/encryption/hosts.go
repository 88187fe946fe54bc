package encryption

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file reports on the keys of encrypted OSDs on hosts. ceph-volume stores those in the mons, and Ceph raises no
// health check when one is removed.

// hostKeysTimeout keeps mons that do not answer from delaying the keys of PVCs for long.
const hostKeysTimeout = 10 * time.Second

// hostKeys is the observed state of the keys in the mons.
type hostKeys struct {
	// InUse is true if any OSD has its key in the mons.
	InUse   bool
	Missing []budget.MissingHostKey
	// Unread means that the mons could not be asked.
	Unread bool
}

func (c *Controller) observeHostKeys(ctx context.Context, cl *cephv1.CephCluster) (hostKeys, error) {
	encrypted, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{},
		client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App, spec.EncryptedLabel: "true"})
	if err != nil {
		return hostKeys{}, err
	}

	var onHosts []*appsv1.Deployment
	for i := range encrypted.Items {
		if d := &encrypted.Items[i]; budget.KeyInMons(d) {
			onHosts = append(onHosts, d)
		}
	}
	if len(onHosts) == 0 || access.Stopping(cl) {
		return hostKeys{}, nil
	}

	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return hostKeys{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, hostKeysTimeout)
	defer cancel()
	missing, err := budget.MissingHostKeys(ctx, cluster.Ceph, onHosts)
	return hostKeys{InUse: true, Missing: missing, Unread: err != nil}, nil
}

// plan only reports, because nothing but a backup has a copy of these keys.
func (h hostKeys) plan() kit.Plan {
	if !h.InUse {
		return kit.Plan{}
	}

	plan := kit.Plan{Next: probePeriod}
	if h.Unread {
		plan.Wait = &kit.Wait{Reason: access.ReasonNoMons, Message: "the mons do not answer, so the keys of the OSDs on hosts are not checked", For: 5 * time.Second}
	}

	var problems []string
	for _, key := range h.Missing {
		problems = append(problems, key.Lacks+" of "+ceph.OSDName(key.ID))
	}
	if len(problems) > 0 {
		plan.Wait = &kit.Wait{
			Reason:   reasonNotFound,
			Message:  "the mons lack " + kit.Few(problems),
			Severity: cephv1.Blocked,
			Remedy:   lostKeyRemedy.Guide("guides/osd-encryption.md#keys-in-the-mons"),
			For:      probePeriod,
		}
	}
	return plan
}
