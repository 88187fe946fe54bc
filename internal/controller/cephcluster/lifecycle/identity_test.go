package lifecycle

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

const (
	ownFSID   = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"
	otherFSID = "aaaaaaaa-5c80-4051-8f99-2b3d36e8fb05"
)

// clusterThatRanWith returns a CephCluster whose cleanup is confirmed and whose status has the fsid. With "", it has never run.
func clusterThatRanWith(fsid string) *cephv1.CephCluster {
	cl := &cephv1.CephCluster{}
	cl.Namespace, cl.Name = "rook-ceph", "rook-ceph"
	cl.Spec.CleanupPolicy.Confirmation = cephv1.DeleteDataDirOnHostsConfirmation
	if fsid != "" {
		cl.Status.CephStatus = &cephv1.CephStatus{FSID: fsid}
	}
	return cl
}

// The Secret's fsid selects the disks to wipe. Restoring another cluster's Secret must not wipe
// that cluster's disks on shared hosts.
func TestIdentityMismatchBlocksCleanup(t *testing.T) {
	hosts := cleanup.Hosts{"n1": {Name: "n1", Node: "n1", Mons: []string{"a"}}}
	for name, c := range map[string]struct {
		// These are the fsids in the three places that record one, or "".
		inStatus, inSecret, inHostList string
		wantBlocked                    bool
	}{
		"its own Secret":                           {inStatus: ownFSID, inSecret: ownFSID, inHostList: ownFSID, wantBlocked: false},
		"never seen to run":                        {inSecret: ownFSID, inHostList: ownFSID, wantBlocked: false},
		"the Secret is gone":                       {inStatus: ownFSID, inHostList: ownFSID, wantBlocked: false},
		"another cluster's Secret":                 {inStatus: ownFSID, inSecret: otherFSID, wantBlocked: true},
		"another cluster's Secret, stored already": {inStatus: ownFSID, inSecret: otherFSID, inHostList: otherFSID, wantBlocked: true},
		"Secret replaced during the cleanup":       {inSecret: otherFSID, inHostList: ownFSID, wantBlocked: true},
	} {
		t.Run(name, func(t *testing.T) {
			fsid := c.inSecret
			if fsid == "" {
				fsid = c.inHostList
			}
			observed := Observed{
				Cluster:  podspec.Cluster{Namespace: "rook-ceph", FSID: fsid, CephImage: "ceph"},
				Deletion: &Deletion{Stored: hosts, Found: hosts, StoredFSID: c.inHostList},
			}
			if c.inHostList != "" {
				observed.Deletion.StoredIn = &corev1.ConfigMap{}
			}

			plan := destroy(clusterThatRanWith(c.inStatus), observed)
			if got := plan.Wait != nil && plan.Wait.Reason == "IdentityMismatch"; got != c.wantBlocked {
				t.Errorf("plan = %s, want IdentityMismatch: %t", plan, c.wantBlocked)
			}
			if c.wantBlocked && (len(plan.Apply)+len(plan.Do)+len(plan.Create)+len(plan.Delete) > 0 || !plan.Wait.NeedsPerson() || !strings.Contains(plan.Wait.Message, otherFSID)) {
				t.Errorf("plan = %s, want only a blocked wait that names %s", plan, otherFSID)
			}
		})
	}
}

// A quickly recreated CephCluster must not use its predecessor's Secret, which is about to be
// garbage-collected.
func TestSecretOwnedByPreviousClusterIsNotUsed(t *testing.T) {
	for name, c := range map[string]struct {
		owners   []types.UID
		wantWait bool
	}{
		"its own Secret":                {owners: []types.UID{"now"}, wantWait: false},
		"restored without an owner":     {wantWait: false},
		"owned by the previous cluster": {owners: []types.UID{"before"}, wantWait: true},
		"owned by both":                 {owners: []types.UID{"before", "now"}, wantWait: false},
	} {
		t.Run(name, func(t *testing.T) {
			cl := clusterThatRanWith("")
			cl.UID, cl.Spec.CleanupPolicy.Confirmation = "now", ""
			cl.Spec.DataDirHostPath, cl.Spec.CephVersion.Image = "/var/lib/rook", "quay.io/ceph/ceph:v20.2.4"

			plan := (&Controller{}).Plan(cl, Observed{Stored: access.Cluster{Bootstrapped: true, Owners: c.owners, Identity: identity.Identity{FSID: ownFSID}}})
			if got := plan.Wait != nil && plan.Wait.Reason == "PreviousClusterTerminating"; got != c.wantWait || c.wantWait && len(plan.Create)+len(plan.Apply)+len(plan.Do)+len(plan.Delete) > 0 {
				t.Errorf("plan = %s, want only a wait for the previous cluster: %t", plan, c.wantWait)
			}
		})
	}
}

// The keys of another cluster are not handed to the daemons of this one.
func TestTheKeysOfAnotherClusterAreNotHandedOut(t *testing.T) {
	for name, c := range map[string]struct {
		inStatus    string
		wantBlocked bool
	}{
		"its own Secret":           {inStatus: ownFSID, wantBlocked: false},
		"another cluster's Secret": {inStatus: otherFSID, wantBlocked: true},
		"never seen to run":        {wantBlocked: false},
	} {
		t.Run(name, func(t *testing.T) {
			observed := Observed{Stored: access.Cluster{Bootstrapped: true, Identity: identity.Identity{FSID: ownFSID, Mon: ceph.NewSecret("m"), User: identity.AdminUser, Key: ceph.NewSecret("k")}}}

			plan := kit.Plan{}
			planIdentity(clusterThatRanWith(c.inStatus), observed, release.Version{}, &plan)
			if got := plan.Wait != nil && plan.Wait.Reason == "IdentityMismatch"; got != c.wantBlocked || (len(plan.Apply) == 0) != c.wantBlocked {
				t.Errorf("plan = %s, want IdentityMismatch in place of the keyrings: %t", plan, c.wantBlocked)
			}
		})
	}
}
