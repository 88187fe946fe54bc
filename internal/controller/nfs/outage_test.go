package nfs

import (
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestServerThatIsDownIsAnOutage(t *testing.T) {
	n := myNFS()
	play(t, childtest.Create(n), ready(n), childtest.Strand(), childtest.ExpectOutage(n, serverA+" serves no clients", "is unschedulable"))
}
