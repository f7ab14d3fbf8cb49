package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// pair returns both ends of a connection, of which the first is wrapped.
func pair(t *testing.T) (wrapped, other net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	other, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(); _ = other.Close() })
	return Wrap(c), other
}

// TestWrappedConnection sends more data than the socket buffers hold, in both directions at once.
func TestWrappedConnection(t *testing.T) {
	wrapped, other := pair(t)
	if _, same := wrapped.(*net.TCPConn); same {
		t.Fatal("a TCP connection is not wrapped")
	}
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	go func() { _, _ = io.Copy(other, other) }()
	wrote := make(chan error, 1)
	go func() {
		n, err := wrapped.Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		wrote <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(wrapped, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("the received data differs from the sent data: %v", err)
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}
}

func TestWrappedConnectionClose(t *testing.T) {
	wrapped, other := pair(t)
	_ = wrapped.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := wrapped.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("an expired deadline returned %v", err)
	}
	_ = wrapped.SetReadDeadline(time.Time{})
	if n, err := wrapped.Read(nil); n != 0 || err != nil {
		t.Errorf("an empty read returned %d, %v", n, err)
	}
	_ = other.Close()
	if _, err := wrapped.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("reading at EOF returned %v", err)
	}
	_ = wrapped.Close()
	if _, err := wrapped.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed connection gave %v", err)
	}
	if _, err := wrapped.Write([]byte{1}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed connection gave %v", err)
	}
}

func TestHungUp(t *testing.T) {
	wrapped, other := pair(t)
	if _, err := other.Write([]byte("not read")); err != nil {
		t.Fatal(err)
	}
	if HungUp(wrapped) || MayHaveHungUp([]net.Conn{wrapped}) {
		t.Error("a connected peer was reported as hung up")
	}
	_ = other.Close()
	poll.Until(t, "the hangup is detected", func() bool { return HungUp(wrapped) && MayHaveHungUp([]net.Conn{nil, wrapped}) })
}

// WaitedForInput returns true only after a read has found no data available.
func TestWaitedForInput(t *testing.T) {
	wrapped, other := pair(t)
	one := make([]byte, 1)
	if WaitedForInput(wrapped) {
		t.Error("nothing was read")
	}
	_ = wrapped.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := wrapped.Read(one); err == nil || !WaitedForInput(wrapped) || WaitedForInput(wrapped) {
		t.Error("WaitedForInput should report the wait exactly once")
	}
	_ = wrapped.SetReadDeadline(time.Time{})
	if _, err := other.Write([]byte("ab")); err != nil {
		t.Fatal(err)
	}
	if _, err := wrapped.Read(one); err != nil { // this read may have to wait
		t.Fatal(err)
	}
	WaitedForInput(wrapped)
	if _, err := wrapped.Read(one); err != nil || WaitedForInput(wrapped) {
		t.Errorf("waited although data was available: %v", err)
	}
}
