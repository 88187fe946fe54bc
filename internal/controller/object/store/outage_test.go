package store

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestStoreWithoutAGatewayIsAnOutage(t *testing.T) {
	f, store := running(t, "")
	f.play(childtest.Strand(), childtest.ExpectOutage(store, "no gateway serves S3", "is unschedulable", "lower the requests"))
}
