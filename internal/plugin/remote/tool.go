package remote

import (
	"bufio"
	"io"
	"net/http/httputil"
)

// Tools returns the programs that RunTool accepts.
func Tools() []string { return []string{"ceph", "rbd", "rados", "radosgw-admin"} }

// Framed returns in, which may be nil, as the standard input of RunTool. The end of in is marked within
// the stream, which stays open until it is closed. The pod can thus tell complete input from a lost
// connection: container runtimes report both as EOF, and leave the process running.
func Framed(in io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		chunks := httputil.NewChunkedWriter(w)
		if in != nil {
			if _, err := io.Copy(chunks, in); err != nil {
				_ = w.Close()
				return
			}
		}
		_ = chunks.Close()
	}()
	return r
}

// unframe copies Framed input to a program's standard input, and returns when the connection ends. It closes the program's
// input only if that was complete, so that the program never acts on truncated input.
func unframe(from io.Reader, to io.WriteCloser) {
	r := bufio.NewReader(from)
	if _, err := io.Copy(to, httputil.NewChunkedReader(r)); err == nil {
		_ = to.Close()
	}
	_, _ = io.Copy(io.Discard, r)
}
