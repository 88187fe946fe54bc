package commands

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"

	"github.com/castellan-storage/castellan/internal/plugin"
)

const (
	imageSize     = 1 << 20
	successStatus = `{"status":"Success"}`
)

// fullDisk takes room bytes, and then fails as a full filesystem does.
type fullDisk struct{ room, written int }

func (d *fullDisk) Write(p []byte) (int, error) {
	n := min(len(p), d.room-d.written)
	d.written += n
	if n < len(p) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

// overWebSocket serves an exec whose program writes output and succeeds, behind a proxy that passes only WebSocket.
func overWebSocket(output string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !wsstream.IsWebSocketRequest(r) {
			http.Error(w, "no SPDY", http.StatusBadRequest)
			return
		}
		channels := []wsstream.ChannelType{wsstream.IgnoreChannel, wsstream.WriteChannel, wsstream.IgnoreChannel, wsstream.WriteChannel}
		conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{"v5.channel.k8s.io": {Binary: true, Channels: channels}})
		_, streams, err := conn.Open(w, r)
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(streams[1], output)
		_, _ = io.WriteString(streams[3], successStatus)
		time.Sleep(100 * time.Millisecond) // closing with unread input resets the connection
	}
}

// overSPDY serves an exec whose program writes output. Without a status, it ends as when the kubelet restarts. The API server
// reads the kubelet with the same SPDY client as kubectl, and reports that client's result to a WebSocket client.
func overSPDY(output, status string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := httpstream.Handshake(r, w, []string{"v4.channel.k8s.io"}); err != nil {
			return
		}
		streams := map[string]chan httpstream.Stream{corev1.StreamTypeStdout: make(chan httpstream.Stream), corev1.StreamTypeError: make(chan httpstream.Stream)}
		inputEnded := make(chan struct{})
		conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(s httpstream.Stream, replied <-chan struct{}) error {
			go func() {
				<-replied
				if stream, ok := streams[s.Headers().Get(corev1.StreamType)]; ok {
					stream <- s
				} else {
					_, _ = io.Copy(io.Discard, s)
					close(inputEnded)
				}
			}()
			return nil
		})
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(<-streams[corev1.StreamTypeStdout], output)

		// A tool's pod waits for the end of its input, because closing with unread input resets the connection.
		if status != "" && r.URL.Query().Get("stdin") == "true" {
			<-inputEnded
		}
		if errorStream := <-streams[corev1.StreamTypeError]; status != "" {
			_, _ = io.WriteString(errorStream, status)
		}
	}
}

// export runs an exec against the server, and writes its output to file.
func export(t *testing.T, handler http.HandlerFunc, file io.Writer, framed bool) error {
	server := httptest.NewServer(handler)
	defer server.Close()
	cfg := &rest.Config{Host: server.URL}
	pods := podClient{cfg: cfg, core: corev1client.NewForConfigOrDie(cfg)}
	pod := &corev1.Pod{Namespace: "rook-ceph", Name: "operator"}

	command := []string{"castellan", "plugin", "tool", "rook-ceph", "rbd", "export", "pool/image", "-"}
	return pods.exec(t.Context(), pod, "operator", command, plugin.Streams{Out: file, Framed: framed})
}

// framedImage is what the operator's pod sends for a tool that writes an image and exits with code.
func framedImage(code int) string {
	return fmt.Sprintf("%x\r\n%s\r\n0\r\n%d;", imageSize, strings.Repeat("x", imageSize), code)
}

// The guide to disaster recovery saves the only copy of an image with "rbd export ... - > east.img", and erases the image next.
func TestIncompleteOutputIsAnError(t *testing.T) {
	image := strings.Repeat("x", imageSize)
	for name, c := range map[string]struct {
		server http.HandlerFunc
		room   int
		framed bool
	}{
		"the local disk is full":                          {overWebSocket(image), imageSize / 4, false},
		"the connection to the node is cut":               {overSPDY(image[:imageSize/4], ""), imageSize, false},
		"a tool fills the local disk":                     {overSPDY(framedImage(0), successStatus), imageSize / 4, true},
		"a tool's connection is cut":                      {overSPDY(framedImage(0)[:imageSize/4], ""), imageSize, true},
		"the API server reports a cut tool as successful": {overWebSocket(framedImage(0)[:imageSize/4]), imageSize, true},
		"an older operator prints its help":               {overSPDY("Usage:\n  castellan plugin [command]\n", successStatus), imageSize, true},
	} {
		t.Run(name, func(t *testing.T) {
			file := &fullDisk{room: c.room}
			err := export(t, c.server, file, c.framed)
			if err == nil {
				t.Errorf("the file has %d of %d bytes, and the command succeeded", file.written, imageSize)
			}
			if c.room < imageSize && !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("the error is %v, want that of the full disk", err)
			}
		})
	}
}

func TestCompleteOutputKeepsItsExitCode(t *testing.T) {
	for name, c := range map[string]struct {
		server http.HandlerFunc
		framed bool
		want   error
	}{
		"a command":             {overSPDY(strings.Repeat("x", imageSize), successStatus), false, nil},
		"a tool":                {overSPDY(framedImage(0), successStatus), true, nil},
		"a tool over WebSocket": {overWebSocket(framedImage(0)), true, nil},
		"a tool that fails":     {overSPDY(framedImage(2), successStatus), true, plugin.ExitCode(2)},
	} {
		file := &fullDisk{room: imageSize}
		if err := export(t, c.server, file, c.framed); !errors.Is(err, c.want) || file.written != imageSize {
			t.Errorf("%s: %d bytes and error %v, want %d and %v", name, file.written, err, imageSize, c.want)
		}
	}
}
