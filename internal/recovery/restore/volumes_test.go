package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/recovery"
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

// impatientUser waits as the plugin does, with a timeout of a minute.
type impatientUser struct{ recovery.User }

func (impatientUser) Await(ctx context.Context, pending func(context.Context) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if what, err := pending(ctx); ctx.Err() == nil && (what == "" || err != nil) {
			return err
		}
	}
	return ctx.Err()
}

// The first listing fails after one subvolume, and the second takes longer than the timeout.
func TestListingOfVolumesContinuesAndOutlastsTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheme := runtime.NewScheme()
		err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme), bucketv1alpha1.AddToScheme(scheme))
		cluster := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
		store, storeErr := kittest.NewStore(scheme, cluster)
		if err := errors.Join(err, storeErr, store.Client().Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster)); err != nil {
			t.Fatal(err)
		}

		r := &run{clusterUID: cluster.UID}
		r.User = impatientUser{}
		r.Client = store.Client()
		r.Namespace = "ns"
		r.Object = cluster
		r.ceph = ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) { return ceph.Reply{}, io.EOF })

		first := provisioned.Volume{Filesystem: "fs", Group: "csi", Name: "first"}
		r.Volumes = func(ctx context.Context, _ string, q provisioned.Query) ([]provisioned.Volume, error) {
			if !slices.Contains(q.Except, first.String()) {
				time.Sleep(time.Second)
				return []provisioned.Volume{first}, io.EOF
			}
			time.Sleep(time.Hour)
			return []provisioned.Volume{{Name: "second"}}, ctx.Err()
		}

		if found, err := r.awaitVolumes(t.Context()); err != nil || len(found) != 2 {
			t.Errorf("got %v, %v; want each of the two volumes once", found, err)
		}
	})
}
