package operator

import (
	"context"
	"io"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Logs copies the log of the operator's newest pod.
func Logs(ctx context.Context, p *plugin.Plugin, target plugin.Target, opt corev1.PodLogOptions, out io.Writer) error {
	pod, err := p.NewestOperatorPod(ctx, target)
	if err != nil {
		return err
	}

	opt.Container = plugin.OperatorName
	log, err := p.Logs(ctx, pod, &opt)
	if err != nil {
		return plugin.Explain(err, "reading the log of pod "+pod.Name)
	}
	defer func() { _ = log.Close() }()

	_, err = io.Copy(out, log)
	if opt.Follow && ctx.Err() != nil {
		return nil // Ctrl-C is how --follow ends
	}
	return err
}
