package remote

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http/httputil"
)

// Kubernetes reports a lost connection as an ordinary end of a stream, in both directions, and leaves the process running.
// So a tool's input and output travel in HTTP's chunked encoding, which marks their ends within the streams:
//
//	plugin to pod: the chunks of standard input, the last chunk
//	pod to plugin: the chunks of standard output, the last chunk, the exit code and a semicolon
//
// The plugin closes its stream when it has read the exit code. The pod waits for that, because a connection that closes
// earlier can drop the output that is still on its way.

// Tools returns the programs that RunTool accepts.
func Tools() []string { return []string{"ceph", "rbd", "rados", "radosgw-admin"} }

// CallTool is the plugin's end of RunTool, to which connect must lead. It returns the tool's exit code only if all output
// has been written to out. Otherwise the error is that of out, that of connect, or says that the output is incomplete.
// in may be nil. connect must return soon after a write has failed.
func CallTool(in io.Reader, out io.Writer, connect func(in io.Reader, out io.Writer) error) (int, error) {
	input, toPod := io.Pipe()
	defer func() { _ = input.Close() }()
	go frameInput(in, toPod)

	fromPod, output := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- connect(input, output)
		_ = output.Close()
	}()

	code, written, err := unframeOutput(fromPod, out)
	_ = toPod.Close()
	_ = fromPod.CloseWithError(err)

	// The connection is awaited in any case, because it also carries standard error.
	connectErr := <-ended
	switch {
	case err == nil:
		return code, nil
	case written == 0 && connectErr != nil:
		return 0, connectErr
	}
	return 0, fmt.Errorf("the output is incomplete after %d bytes: %w", written, cmp.Or(connectErr, err))
}

// frameInput sends a tool's input. If in fails, the stream ends without its last chunk, and the pod kills the tool.
func frameInput(in io.Reader, toPod io.WriteCloser) {
	chunks := httputil.NewChunkedWriter(toPod)
	if in != nil {
		if _, err := io.Copy(chunks, in); err != nil {
			_ = toPod.Close()
			return
		}
	}
	_ = chunks.Close()
}

// unframeInput copies framed input to a program's standard input, and returns when the connection ends. It closes the
// program's input only if that was complete, so that the program never acts on truncated input.
func unframeInput(from io.Reader, to io.WriteCloser) {
	r := bufio.NewReader(from)
	if _, err := io.Copy(to, httputil.NewChunkedReader(r)); err == nil {
		_ = to.Close()
	}
	_, _ = io.Copy(io.Discard, r)
}

// unframeOutput copies framed output, and returns the exit code that follows it.
func unframeOutput(from io.Reader, to io.Writer) (code int, written int64, err error) {
	r := bufio.NewReader(from)
	written, err = io.Copy(to, httputil.NewChunkedReader(r))
	if err == nil {
		_, err = fmt.Fscanf(r, "%d;", &code)
	}
	return code, written, err
}
