package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/storage/usage"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Purge makes the CSI driver remove the data of a volume that no PVC uses. It refuses while anything else uses that data.
// d.PVC.Name must be the whole name that the volume is stored as, because several volumes can have had one PVC. confirm is the
// value of --confirm, or "" to prompt.
func Purge(ctx context.Context, p *plugin.Plugin, d Deletion, confirm string) (none plugin.Outcome, _ error) {
	found, err := d.findStored(ctx, p)
	if err != nil {
		return none, err
	}

	// The driver removes only what a PersistentVolume names. So an orphan gets a new one, which is created after the
	// confirmation.
	pv := found.pv
	if pv == nil {
		pv, err = found.inputs.ForRemoval(found.orphan)
		if err != nil {
			return none, err
		}
	}
	if attach.IsStatic(pv) {
		return none, fmt.Errorf("PersistentVolume %s is static, so the CSI driver does not remove its data: delete both yourself", pv.Name)
	}

	err = p.ConfirmChecked(plugin.ConfirmDelete, confirm, func() (string, error) {
		// Each check has a searcher of its own, and so reads everything again.
		search := newSearcher(ctx, p)
		defer search.close()
		loss, err := search.checkUnused(found.claim(), pv)
		return "This removes " + loss + "; to look inside first, undelete it", err
	})
	if err != nil {
		return none, err
	}

	if found.pv == nil {
		err = p.Client.Create(ctx, pv)
	} else {
		err = setPolicyDelete(ctx, p.Client, pv)
	}
	if err != nil {
		return none, err
	}
	return plugin.Done("The CSI driver removes PersistentVolume %s.", pv.Name), nil
}

// findStored returns the one volume that is stored as d.PVC.Name. If there is none, its error lists those that the user may mean.
func (d Deletion) findStored(ctx context.Context, p *plugin.Plugin) (none unclaimed, _ error) {
	candidates, err := d.findKept(ctx, p)
	if err != nil {
		return none, err
	}

	var exact []unclaimed
	var commands []string
	for _, candidate := range candidates.found {
		name, err := candidate.storedAs(ctx, p)
		if err != nil {
			return none, err
		}
		if name == d.PVC.Name {
			exact = append(exact, candidate)
		}
		commands = append(commands, "`"+purgeCommand(name)+"` (created "+attach.FormatTime(candidate.created())+")")
	}

	// A volume with the whole name needs no search for others, because only its mirror can have that name too.
	switch {
	case len(exact) == 1:
		return exact[0], nil
	case len(exact) > 1:
		return none, fmt.Errorf("%d volumes are stored as %s: name the CephCluster with --ceph-cluster, "+
			"or delete the PersistentVolume that is only a copy", len(exact), d.PVC.Name)
	case candidates.incomplete != nil:
		return none, fmt.Errorf("no PersistentVolume is stored as %s, and Ceph could not be searched for an orphan: %w", d.PVC.Name, candidates.incomplete)
	case len(commands) > 0:
		return none, fmt.Errorf("purge takes the whole name that a volume is stored as, and %s may mean: %s", d.PVC.Name, kit.FewOf(commands, "; "))
	}
	return none, fmt.Errorf("no volume is kept under the name %s: see what follows \"stored as\" in `kubectl castellan volume ls --deleted`", d.PVC.Name)
}

// storedAs returns the volume's whole name in Ceph.
func (u unclaimed) storedAs(ctx context.Context, p *plugin.Plugin) (string, error) {
	if u.pv == nil {
		return u.orphan.String(), nil
	}
	found, err := usage.Locate(ctx, p.Client, u.pv, p.Consumers)
	if err != nil {
		return "", err
	}
	return found[0].String(), nil
}

// purgeCommand returns the command that purges a volume. A node can name an image as it likes, so the name is printed only
// if it is safe to paste.
func purgeCommand(storedAs string) string {
	if !advice.Valid(strings.NewReplacer("/", "-", ":", "-").Replace(storedAs)) {
		storedAs = "STORED_AS"
	}
	return "kubectl castellan volume purge " + storedAs
}

// checkUnused fails unless nothing uses the data of a PersistentVolume, which need not exist yet. It returns what goes if the
// data is removed. claim is the former PVC.
func (s *searcher) checkUnused(claim client.ObjectKey, pv *corev1.PersistentVolume) (loss string, _ error) {
	if err := kit.CheckDestruction(pv); err != nil {
		return "", err
	}

	err := s.searchEach(pv, func(search usage.Search, data usage.Data) error {
		sites, err := search.CheckUnused(s.ctx, data)
		loss = describeLoss(data, "the data of the former PVC "+attach.DescribeClaim(claim), sites)
		return err
	})
	return loss, err
}

// setPolicyDelete gives a volume that no PVC uses the policy Delete. It fails if the volume has changed since it was checked.
func setPolicyDelete(ctx context.Context, c client.Client, pv *corev1.PersistentVolume) error {
	err := patchVolume(ctx, c, pv, func(pv *corev1.PersistentVolume) {
		volumes.EndRetention(pv)

		// Kubernetes releases a volume only if its claimRef has the UID of a PVC that does not exist. A reserved volume has
		// no UID there, so it gets the volume's own, which no PVC can have.
		pv.Spec.ClaimRef.UID = cmp.Or(pv.Spec.ClaimRef.UID, pv.UID)
	})
	if apierrors.IsConflict(err) {
		return errors.New("PersistentVolume " + pv.Name + " has changed meanwhile: run the command again")
	}
	return err
}
