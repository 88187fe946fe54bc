package rgw

import (
	"context"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// slowTool is a radosgw-admin that times out unless the call allows the time that it takes.
type slowTool struct{ takes time.Duration }

func (s slowTool) Run(_ context.Context, call tool.Call) (tool.Output, error) {
	if call.Timeout < s.takes {
		return tool.Output{}, context.DeadlineExceeded
	}
	return tool.Output{}, nil
}

func TestSlowChangeCanFinish(t *testing.T) {
	if err := (Site{}).Command("user create").do(t.Context(), slowTool{takes: 3 * time.Minute}); err != nil {
		t.Errorf("a change of 3 minutes failed with %v, want it to finish", err)
	}
}
