package nfs

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestLostPoolWaitsForAcceptance(t *testing.T) {
	n := myNFS()
	childtest.New(t, Define).RunDeployments().Play(t,
		childtest.Create(n),
		childtest.ByHand(config.Set("global", "mon_allow_pool_delete", "true", false)),
		childtest.LosePool(ganesha.Pool),
		childtest.Expect(n, "Ready", loss.Reason, "pool .nfs"),
		childtest.AcceptLoss(n),
		ready(n),
	)
}

func TestLastCephNFSReleasesThePool(t *testing.T) {
	first := myNFS()
	second := myNFS(func(n *nfs) { n.Name = "second" })
	childtest.New(t, Define).RunDeployments().Play(t,
		childtest.Create(first),
		childtest.Create(second),
		childtest.Delete(first),
		childtest.Undeletable(ganesha.Pool),
		childtest.Sent("config-key rm", 0),

		childtest.Delete(second),
		childtest.Gone(second),
		childtest.Undeletable(),
	)
}
