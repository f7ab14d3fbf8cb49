package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// sent is a connection that reads from a fixed input and discards all writes.
type sent struct {
	*bytes.Reader
	net.Conn
}

func (c sent) Read(b []byte) (int, error)       { return c.Reader.Read(b) }
func (sent) Write(b []byte) (int, error)        { return len(b), nil }
func (sent) Close() error                       { return nil }
func (sent) SetDeadline(time.Time) error        { return nil }
func (sent) SetWriteDeadline(t time.Time) error { return nil }
func (sent) RemoteAddr() net.Addr               { return &net.TCPAddr{} }

// failing is a log writer that fails the test for each line written to it.
type failing struct{ t *testing.T }

func (f failing) Write(line []byte) (int, error) {
	f.t.Errorf("%s", line)
	return len(line), nil
}

// FuzzServe feeds arbitrary bytes to the cluster port, including the handshake.
func FuzzServe(f *testing.F) {
	var greeting bytes.Buffer
	for _, purpose := range []string{purposeCalls, "stream", "nothing"} {
		if err := (handshakeRequest{cluster: "test", from: "b", to: "a", purpose: purpose}).write(&greeting); err != nil {
			f.Fatal(err)
		}
		request := func(method uint16) []byte {
			return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(nil, method), 1000), "body"...)
		}
		calls := appendFrame(greeting.Bytes(), frameRequest, 1, request(1))
		calls = appendFrame(appendFrame(calls, frameRequest, 2, request(2)), frameRequest, 3, request(9))
		f.Add(appendFrame(appendFrame(calls, frameCancel, 1), frameRequest, 1<<60, request(1)))
		greeting.Reset()
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		near, far := net.Pipe() // backs a listener that never accepts
		defer near.Close()
		a, err := Listen(&idleListener{far}, Config{Node: "a", Cluster: "test", Peers: map[object.NodeID]string{"a": "", "b": ""},
			Logger: slog.New(slog.NewTextHandler(failing{t}, &slog.HandlerOptions{Level: slog.LevelError}))})
		if err != nil {
			t.Fatal(err)
		}
		a.Handle(1, echo)
		a.HandleInline(2, echo)
		a.HandleStream("stream", func(_ context.Context, _ object.NodeID, conn net.Conn) { _, _ = conn.Read(make([]byte, 10)) })
		a.serve(sent{Reader: bytes.NewReader(input)}, make(chan struct{}, 1))
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	})
}

// idleListener is a listener whose Accept blocks until it is closed.
type idleListener struct{ conn net.Conn }

func (q *idleListener) Accept() (net.Conn, error) {
	_, _ = q.conn.Read(make([]byte, 1))
	return nil, net.ErrClosed
}
func (q *idleListener) Close() error   { return q.conn.Close() }
func (q *idleListener) Addr() net.Addr { return &net.TCPAddr{} }
