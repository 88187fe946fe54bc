package crash

import (
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/kit/kittest"
)

func playOnce(t *testing.T, o options, acts ...kittest.Act) *fixture {
	t.Helper()
	res, err := kittest.Play(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return fixtures{}.world(t, o) }, Acts: acts, Settle: 65 * time.Second}, 0, kittest.Before)
	if err != nil {
		t.Fatal(err)
	}
	return res.End.Data.(*fixture)
}
