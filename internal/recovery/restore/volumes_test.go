package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The volumes cannot be read, and the error tells only of commands that hang.
func TestWaitForTheVolumesNamesWhatIsAwaited(t *testing.T) {
	const (
		starting = `"in": [0], "up": {"mds_0": 1}, "info": {"gid_1": {"state": "up:replay"}}`
		serving  = `"in": [0], "up": {"mds_0": 1}, "info": {"gid_1": {"state": "up:active"}}`
		hung     = "4 earlier commands are hung"
	)
	resource := []client.Object{&cephv1.CephFilesystem{Namespace: "ns", Name: "files"}}

	for name, c := range map[string]struct {
		// mdsMap is empty if Ceph does not answer.
		mdsMap  string
		objects []client.Object
		skip    []string
		want    string
	}{
		"the MDS starts":       {mdsMap: starting, objects: resource, want: "the MDS of files"},
		"Ceph does not answer": {objects: resource, want: "the MDS of files"},
		"no CephFilesystem":    {mdsMap: starting, want: "CephFilesystem files: apply it"},
		"a rank is damaged":    {mdsMap: `"in": [0], "damaged": [0]`, objects: resource, want: "the repair of filesystem files"},
		"the MDS is active":    {mdsMap: serving, objects: resource, want: "the volumes: " + hung},
		"it is skipped":        {mdsMap: starting, objects: resource, skip: []string{"files"}, want: "the volumes: " + hung},
	} {
		scheme := runtime.NewScheme()
		if err := cephv1.AddToScheme(scheme); err != nil {
			t.Fatal(err)
		}
		store, err := kittest.NewStore(scheme, c.objects...)
		if err != nil {
			t.Fatal(err)
		}

		r := &run{}
		r.Client = store.Client()
		r.Namespace = "ns"
		r.plan.Skip = c.skip
		r.ceph = ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			if c.mdsMap == "" {
				return ceph.Reply{}, errors.New(hung)
			}
			return ceph.Reply{Out: json.RawMessage(fmt.Sprintf(`{"filesystems": [{"mdsmap": {"fs_name": "files", %s}}]}`, c.mdsMap))}, nil
		})

		got, err := r.awaitedForVolumes(t.Context(), errors.New(hung))
		if err != nil || !strings.HasPrefix(got, c.want) || strings.Contains(got, "--skip") {
			t.Errorf("%s: the restore waits for %q (error %v), want %q and no advice to skip", name, got, err, c.want)
		}
	}
}
