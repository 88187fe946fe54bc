package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream" //nolint:staticcheck // spdy.Upgrader still has its types
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/client-go/util/exec"
	upgrade "k8s.io/streaming/pkg/httpstream"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// podClient reaches the subresources of pods that controller-runtime's client does not.
type podClient struct {
	cfg  *rest.Config
	core *corev1client.CoreV1Client
}

func (c podClient) logs(ctx context.Context, pod *corev1.Pod, opt *corev1.PodLogOptions) (io.ReadCloser, error) {
	return c.core.Pods(pod.Namespace).GetLogs(pod.Name, opt).Stream(ctx)
}

// exec implements plugin.Exec.
func (c podClient) exec(ctx context.Context, pod *corev1.Pod, container string, command []string, s plugin.Streams) error {
	if s.Out == nil {
		s.Out = io.Discard // the API server requires a stream
	}
	connect := func(in io.Reader, out io.Writer) error {
		opt := &corev1.PodExecOptions{Container: container, Command: command, Stdin: in != nil, Stdout: true, Stderr: s.Err != nil}
		return c.stream(ctx, pod, opt, remotecommand.StreamOptions{Stdin: in, Stdout: out, Stderr: s.Err}, s.Framed)
	}

	var code int
	var err error
	if s.Framed {
		code, err = remote.CallTool(s.In, s.Out, connect)
	} else {
		err = connect(s.In, s.Out)
	}

	if exit, ok := errors.AsType[exec.CodeExitError](err); ok {
		return plugin.ExitCode(exit.Code)
	}
	if err != nil {
		return fmt.Errorf("running a command in pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	if code != 0 {
		return plugin.ExitCode(code)
	}
	return nil
}

// stream runs a command through the exec subresource. It fails in two cases that client-go takes for success: when the
// output cannot be written, and when the connection ends without the command's status.
//
// Over SPDY, the status comes from the container runtime itself. Over WebSocket, the API server reports success if it loses
// the kubelet, which only a framed command notices. But only over WebSocket does a command's input end when the plugin is killed.
func (c podClient) stream(ctx context.Context, pod *corev1.Pod, opt *corev1.PodExecOptions, streams remotecommand.StreamOptions, framed bool) error {
	url := c.core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(opt, scheme.ParameterCodec).URL()

	transport, upgrader, err := spdy.RoundTripperFor(c.cfg)
	if err != nil {
		return err
	}
	conn := &statusConnection{upgrader: upgrader}
	overSPDY, err := remotecommand.NewSPDYExecutorForTransports(transport, conn, http.MethodPost, url)
	if err != nil {
		return err
	}
	overWebSocket, err := remotecommand.NewWebSocketExecutor(c.cfg, http.MethodGet, url.String())
	if err != nil {
		return err
	}

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	streams.Stdout = watchedWriter{streams.Stdout, fail}

	// Some proxies pass only one of the protocols. A command starts only on a connection, so it never runs twice.
	executor, err := remotecommand.NewFallbackExecutor(overSPDY, overWebSocket, func(error) bool { return conn.Connection == nil })
	if framed {
		executor, err = remotecommand.NewFallbackExecutor(overWebSocket, overSPDY, func(err error) bool {
			return upgrade.IsUpgradeFailure(err) || upgrade.IsHTTPSProxyError(err)
		})
	}
	if err != nil {
		return err
	}

	err = executor.StreamWithContext(ctx, streams)
	return cmp.Or(context.Cause(ctx), err)
}

// watchedWriter passes the error of a write to fail.
type watchedWriter struct {
	io.Writer
	fail func(error)
}

// Write implements io.Writer.
func (w watchedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.fail(err)
	}
	return n, err
}

// statusConnection is a SPDY connection that must deliver the command's status.
type statusConnection struct {
	// Connection is nil until the upgrade has succeeded.
	httpstream.Connection
	upgrader spdy.Upgrader
}

// NewConnection implements spdy.Upgrader.
func (c *statusConnection) NewConnection(resp *http.Response) (httpstream.Connection, error) {
	conn, err := c.upgrader.NewConnection(resp)
	if err != nil {
		return nil, err
	}
	c.Connection = conn
	return c, nil
}

// CreateStream implements httpstream.Connection.
func (c *statusConnection) CreateStream(headers http.Header) (httpstream.Stream, error) {
	stream, err := c.Connection.CreateStream(headers)
	if err != nil || headers.Get(corev1.StreamType) != corev1.StreamTypeError {
		return stream, err
	}
	return &statusStream{Stream: stream}, nil
}

// statusStream is the stream on which the status arrives, also that of a command that has succeeded.
type statusStream struct {
	httpstream.Stream
	received int
}

// Read implements io.Reader.
func (s *statusStream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	s.received += n
	if err != nil && s.received == 0 {
		return 0, errors.New("the connection was lost before the command ended, so its output may be incomplete")
	}
	return n, err
}
