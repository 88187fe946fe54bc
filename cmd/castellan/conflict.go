package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/conflict"
	"github.com/castellan-storage/castellan/internal/kit"
)

// errConflict restarts the manager, with or without its controllers.
var errConflict = errors.New("a former operator has started or stopped")

// conflictPollInterval is how often to look for former operators.
const conflictPollInterval = 5 * time.Second

// conflict returns a message that names the running operators which manage the same objects as the
// listed controllers, or "" if there is none.
func (p *process) conflict(ctx context.Context, s scope, list []entry) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	found, err := former.FindIf(ctx, p.live, p.operator.Namespace, func(o former.Operator) (bool, error) { return p.hasRights(ctx, s, o) })
	// This operator has Rook's arguments if it runs from Rook's manifest.
	found = slices.DeleteFunc(found, func(o former.Operator) bool { return o.Image == cmp.Or(p.operator.FullImage, p.operator.Image) })
	var names []string
	for _, product := range []former.Product{former.Rook, former.CSI} {
		namespaces := s.namespaces
		if product == former.CSI {
			namespaces = s.withCSI()
		}
		i := slices.IndexFunc(found, func(o former.Operator) bool { return o.Product == product && o.Running && o.Watches(namespaces) })
		if i >= 0 && slices.ContainsFunc(list, func(e entry) bool { return isCSI(e) == (product == former.CSI) }) {
			names = append(names, found[i].String())
		}
	}
	if len(names) == 0 {
		return "", err
	}
	return "Castellan changes nothing while another operator runs: " +
		strings.Join(names, ", ") + ". Scale its Deployment to 0 and wait until its pod is gone", nil
}

// unadoptable returns a message that names a managed cluster which only Rook can run, or "" if there is none.
func (p *process) unadoptable(ctx context.Context, s scope) (_ string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if len(s.namespaces) == 0 {
		if s, err = inUse(ctx, p.live); err != nil {
			return "", err
		}
	}
	for _, namespace := range s.namespaces {
		why, err := former.Unadoptable(ctx, p.live, namespace)
		if err != nil && !apierrors.IsForbidden(err) { // then it cannot be adopted either
			return "", err
		}
		if why != "" {
			return fmt.Sprintf("Castellan changes nothing, because it cannot adopt the cluster in namespace %s. Go back to Rook: %s", namespace, why), nil
		}
	}
	return "", nil
}

// hasRights reports whether o can act in a managed namespace. Anyone can name a Deployment like a
// former operator's.
func (p *process) hasRights(ctx context.Context, s scope, o former.Operator) (_ bool, err error) {
	if len(s.namespaces) == 0 {
		if s, err = inUse(ctx, p.live, p.operator.Namespace); err != nil {
			return false, err
		}
	}
	return o.HasRights(ctx, p.live, s.withCSI())
}

// unlessConflict returns the controllers to run: those that report a conflict, and list if there is
// none. Until ctx is done, it calls changed when that decision is out of date.
func (p *process) unlessConflict(ctx context.Context, s scope, list []entry, changed func()) ([]entry, error) {
	message, err := p.conflict(ctx, s, list)
	if err != nil {
		return nil, err
	}
	// Only a run of Rook changes this answer, and that restarts the manager.
	refusal := ""
	if slices.ContainsFunc(list, func(e entry) bool { return !isCSI(e) }) {
		if refusal, err = p.unadoptable(ctx, s); err != nil {
			return nil, err
		}
	}
	standBy := cmp.Or(refusal, message)
	// Not a runnable of the manager, which would start only after the caches have synced.
	go func() {
		err := wait.PollUntilContextCancel(ctx, conflictPollInterval, false, func(ctx context.Context) (bool, error) {
			now, err := p.conflict(ctx, s, list)
			if err != nil && ctx.Err() == nil {
				p.log.Error(err, "looking for former operators")
			}
			return err == nil && now != message, nil
		})
		if err == nil {
			changed()
		}
	}()

	var run []entry
	for _, kind := range []string{"CephCluster", "Driver"} {
		if i := slices.IndexFunc(list, func(e entry) bool { return kit.KindOf(e.Primary) == kind }); i >= 0 {
			def := conflict.Define(list[i].Primary, standBy)
			run = append(run, entry{def.Options.Name, list[i].group, def})
		}
	}
	if standBy != "" {
		p.log.Error(errors.New(standBy), "standing by")
		return run, nil
	}
	return append(run, list...), nil
}
