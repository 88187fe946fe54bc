package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// podClient reaches the subresources of pods that controller-runtime's client does not.
type podClient struct {
	cfg  *rest.Config
	core *corev1client.CoreV1Client
}

func (c podClient) logs(ctx context.Context, pod *corev1.Pod, opt *corev1.PodLogOptions) (io.ReadCloser, error) {
	return c.core.Pods(pod.Namespace).GetLogs(pod.Name, opt).Stream(ctx)
}

// exec implements plugin.Exec. Like kubectl, it tries WebSocket and then SPDY.
func (c podClient) exec(ctx context.Context, pod *corev1.Pod, container string, command []string, s plugin.Streams) error {
	if s.Out == nil {
		s.Out = io.Discard // the API server requires a stream
	}

	opt := &corev1.PodExecOptions{Container: container, Command: command, Stdin: s.In != nil, Stdout: true, Stderr: s.Err != nil}
	url := c.core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(opt, scheme.ParameterCodec).URL()

	websocket, err := remotecommand.NewWebSocketExecutor(c.cfg, http.MethodGet, url.String())
	if err != nil {
		return err
	}
	spdy, err := remotecommand.NewSPDYExecutor(c.cfg, http.MethodPost, url)
	if err != nil {
		return err
	}
	executor, err := remotecommand.NewFallbackExecutor(websocket, spdy, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
	if err != nil {
		return err
	}

	err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: s.In, Stdout: s.Out, Stderr: s.Err})
	if exit, ok := errors.AsType[exec.CodeExitError](err); ok {
		return plugin.ExitCode(exit.Code)
	}
	if err != nil {
		return fmt.Errorf("running a command in pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}
