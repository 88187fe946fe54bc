package operator

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// onceOutdated returns a runnable that polls isOutdated, and calls restart once that returns true.
// isOutdated returns false if it cannot tell, so that it is asked again.
func onceOutdated(interval time.Duration, restart func(), isOutdated func(context.Context) bool) manager.RunnableFunc {
	return func(ctx context.Context) error {
		err := wait.PollUntilContextCancel(ctx, interval, false, func(ctx context.Context) (bool, error) { return isOutdated(ctx), nil })
		if err == nil {
			restart()
		}
		return nil
	}
}
