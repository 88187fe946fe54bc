package operator

import (
	"context"
	"io"
	"log/slog"
	"strings"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"
)

// slog levels for the values of ROOK_LOG_LEVEL. logr verbosity n is slog level -n: 4 shows
// controller-runtime internals, 10 shows all requests.
const (
	levelDebug = slog.Level(-4)
	levelTrace = slog.Level(-10)
)

// levelOf maps a ROOK_LOG_LEVEL value to a level. There are no warning lines, so values above INFO
// show only errors.
func levelOf(word string) slog.Level {
	switch word {
	case "TRACE":
		return levelTrace
	case "DEBUG":
		return levelDebug
	case "WARNING", "ERROR":
		return slog.LevelError
	}
	return slog.LevelInfo
}

// startLogging sets up process-wide JSON logging, which also prevents log injection. The level can
// change at runtime.
func startLogging(w io.Writer, level slog.Leveler) logr.Logger {
	log := logr.FromSlogHandler(quiet{slog.NewJSONHandler(w, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.LevelKey {
				a.Value = slog.StringValue(levelName(a.Value))
			}
			return a
		},
	})})
	ctrl.SetLogger(log)
	return log
}

func levelName(v slog.Value) string {
	level, ok := v.Any().(slog.Level)
	switch {
	case !ok:
		return v.String()
	case level < levelDebug:
		return "trace"
	case level < slog.LevelInfo:
		return "debug"
	case level < slog.LevelError:
		return "info"
	}
	return "error"
}

// noisyMessages are the messages controller-runtime logs for each controller and watch at startup
// and shutdown. Each is between two "|".
const noisyMessages = "|Starting EventSource|Starting Controller|Starting workers|Shutdown signal received, " +
	"waiting for all workers to finish|All workers finished|" +
	"Stopping and waiting for non leader election runnables|Stopping and waiting for leader election runnables|Stopping and waiting for warmup runnables|" +
	"Stopping and waiting for caches|Stopping and waiting for webhooks|Stopping and waiting for HTTP servers|Wait completed, proceeding to shutdown the manager|" +
	"Starting metrics server|starting server|shutting down server|Shutting down metrics server with timeout of 1 minute|" +
	// Logged when the lease is released at shutdown.
	"error received after stop sequence was engaged|"

// quiet demotes noisyMessages to debug level.
type quiet struct{ slog.Handler }

// Handle implements slog.Handler.
func (q quiet) Handle(ctx context.Context, record slog.Record) error {
	if strings.Contains(noisyMessages, "|"+record.Message+"|") {
		if !q.Enabled(ctx, levelDebug) {
			return nil
		}
		record.Level = levelDebug
	}
	return q.Handler.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (q quiet) WithAttrs(attrs []slog.Attr) slog.Handler { return quiet{q.Handler.WithAttrs(attrs)} }

// WithGroup implements slog.Handler.
func (q quiet) WithGroup(name string) slog.Handler { return quiet{q.Handler.WithGroup(name)} }
