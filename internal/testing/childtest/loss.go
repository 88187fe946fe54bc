package childtest

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// LosePool lifts a pool's nodelete flag and deletes the pool, as an administrator can.
func LosePool(name string) kittest.Act {
	return Together(ByHand(pool.Set(name, "nodelete", "false")), ByHand(pool.Delete(name)))
}

// Undeletable expects exactly the named pools to have the nodelete flag.
func Undeletable(want ...string) kittest.Act {
	check := Step("list the pools with nodelete", func(ctx context.Context, f *Fixture) error {
		all, err := pool.New(f.Ceph).List(ctx)
		if err != nil {
			return err
		}

		var got []string
		for _, p := range all {
			if p.HasFlag("nodelete") {
				got = append(got, p.Name)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("the pools %v have the nodelete flag, want %v", got, want)
		}
		return nil
	})
	check.ReadOnly = true
	return check
}

var acceptance = regexp.MustCompile(`annotate --overwrite \S+ \S+ ` + names.AcceptLossAnnotation + `=(\S+)`)

// AcceptLoss sets the annotation that the status of obj advises.
func AcceptLoss(obj kit.Object) kittest.Act {
	return act("accept the loss of", obj, func(ctx context.Context, c client.Client, live kit.Object) error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(live), live); err != nil {
			return err
		}

		advised := acceptance.FindStringSubmatch(fmt.Sprintf("%+v", reflect.ValueOf(live).Elem().FieldByName("Status")))
		if advised == nil {
			return fmt.Errorf("the status of %s does not say how to accept a loss", kit.Name(live))
		}
		live.SetAnnotations(map[string]string{names.AcceptLossAnnotation: advised[1]})
		return c.Update(ctx, live)
	})
}
