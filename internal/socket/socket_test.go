package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// pair returns both ends of a connection, of which the first is quick.
func pair(t *testing.T) (quick, other net.Conn) {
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

// More than the sockets hold goes through, in both directions at once.
func TestQuickConnection(t *testing.T) {
	quick, other := pair(t)
	if _, same := quick.(*net.TCPConn); same {
		t.Fatal("a TCP connection is not made quick")
	}
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	go func() { _, _ = io.Copy(other, other) }()
	wrote := make(chan error, 1)
	go func() {
		n, err := quick.Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		wrote <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(quick, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("what comes back is not what was sent: %v", err)
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}
}

func TestQuickConnectionEnds(t *testing.T) {
	quick, other := pair(t)
	_ = quick.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := quick.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a deadline that has passed gave %v", err)
	}
	_ = quick.SetReadDeadline(time.Time{})
	if n, err := quick.Read(nil); n != 0 || err != nil {
		t.Errorf("reading nothing gave %d, %v", n, err)
	}
	_ = other.Close()
	if _, err := quick.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the end gave %v", err)
	}
	_ = quick.Close()
	if _, err := quick.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed connection gave %v", err)
	}
	if _, err := quick.Write([]byte{1}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed connection gave %v", err)
	}
}

func TestHungUp(t *testing.T) {
	quick, other := pair(t)
	if _, err := other.Write([]byte("not read")); err != nil {
		t.Fatal(err)
	}
	if HungUp(quick) || MayHaveHungUp([]net.Conn{quick}) {
		t.Error("it hung up while it was there")
	}
	_ = other.Close()
	for deadline := time.Now().Add(30 * time.Second); !HungUp(quick) || !MayHaveHungUp([]net.Conn{nil, quick}); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("it did not hang up")
		}
	}
}

// TestWaited: only a connection that had nothing to read has waited.
func TestWaited(t *testing.T) {
	quick, other := pair(t)
	one := make([]byte, 1)
	if WaitedForInput(quick) {
		t.Error("nothing was read")
	}
	_ = quick.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := quick.Read(one); err == nil || !WaitedForInput(quick) || WaitedForInput(quick) {
		t.Error("it has waited once")
	}
	_ = quick.SetReadDeadline(time.Time{})
	if _, err := other.Write([]byte("ab")); err != nil {
		t.Fatal(err)
	}
	if _, err := quick.Read(one); err != nil { // this may wait
		t.Fatal(err)
	}
	WaitedForInput(quick)
	if _, err := quick.Read(one); err != nil || WaitedForInput(quick) {
		t.Errorf("what was there was waited for: %v", err)
	}
}

// A connection is polled while it is the only one in use and is answered at once; deadlines and its end are heeded all the same.
func TestPolling(t *testing.T) {
	var p Poller
	open := func() (*fastConn, net.Conn) {
		quick, other := pair(t)
		q := quick.(*fastConn)
		q.poller = &p
		return q, other
	}
	one, toOne := open()
	two, toTwo := open()
	hear := func(c *fastConn, from net.Conn) {
		t.Helper()
		if _, err := from.Write([]byte{7}); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1)
		if _, err := c.Read(b); err != nil || b[0] != 7 {
			t.Fatalf("read %v, %v", b, err)
		}
	}
	for tries := 0; !one.shouldPoll; tries++ {
		if hear(one, toOne); tries == 1000 {
			t.Fatal("a connection that is alone, and answered at once, is not polled")
		}
	}
	_ = one.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := one.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a read that gets nothing: %v", err)
	}
	if one.shouldPoll {
		t.Error("it is polled after it has waited for long")
	}
	_ = one.SetReadDeadline(time.Time{})
	for range 10 {
		hear(two, toTwo)
		if hear(one, toOne); one.shouldPoll || two.shouldPoll {
			t.Fatal("connections that take turns are polled")
		}
	}
	hear(one, toOne)
	_ = toOne.Close()
	if _, err := one.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}
