package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const address = "127.0.0.1:7000"

// fixture is a connection that machine "a" dialed to machine "b".
type fixture struct {
	*testing.T
	*Network
	a, b           *Host
	listener       net.Listener
	client, server net.Conn
}

func newFixture(t *testing.T) *fixture {
	n := New()
	f := &fixture{T: t, Network: n, a: n.Host("a"), b: n.Host("b")}
	var err error
	f.listener, err = f.b.Listen(address)
	f.check("Listen", err, nil)
	f.client, err = f.a.Dial(t.Context(), "tcp", address)
	f.check("Dial", err, nil)
	f.server, err = f.listener.Accept()
	f.check("Accept", err, nil)
	return f
}

func inBubble(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
}

func (f *fixture) check(call string, err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("%s returned %v, want %v", call, err, want)
	}
}

func (f *fixture) write(c net.Conn, data string, want error) {
	f.Helper()
	_, err := io.WriteString(c, data)
	f.check("Write", err, want)
}

func (f *fixture) read(c net.Conn, want string, wantErr error, after time.Duration) {
	f.Helper()
	began, buf := time.Now(), make([]byte, 100)
	n, err := c.Read(buf)
	f.check("Read", err, wantErr)
	if took := time.Since(began); string(buf[:n]) != want || took != after {
		f.Fatalf("read %q after %v, want %q after %v", buf[:n], took, want, after)
	}
}

// dial dials from a to b, with a timeout of one minute.
func (f *fixture) dial(want error, after time.Duration) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	_, err := f.a.Dial(ctx, "tcp", address)
	f.check("Dial", err, want)
	if took := time.Since(began); took != after {
		f.Fatalf("Dial took %v, want %v", took, after)
	}
}

func TestDelayPreservesOrder(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.SetDefaultDelay(3 * time.Second)
		f.write(f.client, "slow ", nil)
		f.SetDelay("a", "b", time.Second)
		f.write(f.client, "fast", nil)
		f.read(f.server, "slow fast", nil, 3*time.Second)
		f.client.Close()
		f.read(f.server, "", io.EOF, time.Second)
		f.dial(nil, 4*time.Second)
	})
}

func TestCutWithholdsOneDirection(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.write(f.client, "arrived", nil)
		f.SetDelay("a", "b", time.Second)
		f.write(f.client, "in flight", nil)
		f.Cut("a", "b")
		f.write(f.server, "back", nil)
		f.read(f.client, "back", nil, 0)
		f.client.Close()
		f.dial(context.DeadlineExceeded, time.Minute)
		f.read(f.server, "arrived", nil, 0)
		time.AfterFunc(time.Hour, func() { f.Heal("a", "b") })
		f.read(f.server, "in flight", nil, time.Hour+time.Second)
		f.read(f.server, "", io.EOF, 0)
	})
}

func TestFirstWriteAfterLastMessageSucceeds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.write(f.server, "goodbye", nil)
		f.server.Close()
		f.write(f.client, "lost", nil)
		f.write(f.client, "rejected", syscall.EPIPE)
		f.read(f.client, "goodbye", nil, 0)
	})
}

func TestCutHidesDeadProcess(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Cut("b", "a")
		f.b.Close()
		f.write(f.client, "lost", nil)
		time.AfterFunc(time.Second, func() { f.Heal("b", "a") })
		f.dial(syscall.ECONNREFUSED, time.Second)
		f.write(f.client, "discarded", nil)
		f.write(f.client, "rejected", syscall.EPIPE)
	})
}

func TestResetBreaksDialedConnections(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Reset("b", "a")
		f.write(f.client, "lost", nil)
		time.AfterFunc(time.Second, func() { f.Reset("a", "b") })
		f.read(f.client, "", syscall.ECONNRESET, time.Second)
		f.read(f.server, "", syscall.ECONNRESET, 0)
		f.dial(nil, 0)
	})
}

func TestProcessDiesAndRestarts(t *testing.T) {
	inBubble(t, func(f *fixture) {
		restarted := f.Host("b")
		_, err := restarted.Listen(address)
		f.check("Listen", err, syscall.EADDRINUSE)
		f.write(f.server, "last", nil)
		time.AfterFunc(time.Second, f.b.Close)
		_, err = f.listener.Accept()
		f.check("Accept", err, net.ErrClosed)
		f.write(f.server, "late", net.ErrClosed)
		if !f.client.(*conn).HungUp() {
			f.Error("HungUp returned false after the peer died")
		}
		f.read(f.client, "last", nil, 0)
		f.read(f.client, "", io.EOF, 0)
		_, err = f.b.Listen(address)
		f.check("Listen", err, net.ErrClosed)
		_, err = restarted.Listen(address)
		f.check("Listen", err, nil)
		f.listener.Close()
		f.dial(nil, 0)
		f.a.Close()
		f.dial(net.ErrClosed, 0)
	})
}

func TestSuspendBlocksOnlyOwnCalls(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.b.Suspend()
		time.AfterFunc(time.Hour, f.b.Resume)
		f.dial(nil, 0)
		f.write(f.client, "request", nil)
		f.read(f.server, "request", nil, time.Hour)
	})
}

func TestDeadlinesAndBackpressure(t *testing.T) {
	inBubble(t, func(f *fixture) {
		time.AfterFunc(time.Second, func() { f.client.SetReadDeadline(time.Now().Add(time.Second)) })
		f.read(f.client, "", os.ErrDeadlineExceeded, 2*time.Second)
		f.client.SetDeadline(time.Now().Add(time.Second))
		if n, err := f.client.Write(make([]byte, bufferBytes+1)); n != bufferBytes || !os.IsTimeout(err) {
			f.Fatalf("Write returned %d, %v, want %d and a timeout", n, err, bufferBytes)
		}
		f.client.SetDeadline(time.Time{})
		f.SetDefaultDelay(time.Second)
		f.server.Close()
		f.write(f.client, "blocked", syscall.EPIPE)
	})
}

func TestLargeWritesDoNotInterleaveInRealTime(t *testing.T) {
	f := newFixture(t)
	f.SetDefaultDelay(time.Millisecond)
	got := make([]byte, bufferBytes*3/2)
	var writers sync.WaitGroup
	for i := range byte(2) {
		writers.Go(func() { f.client.Write(bytes.Repeat([]byte{i}, len(got))) })
	}
	for range 2 {
		_, err := io.ReadFull(f.server, got)
		f.check("Read", err, nil)
		if n := bytes.Count(got, got[:1]); n != len(got) {
			t.Errorf("%d of %d consecutive bytes are from one write, want all", n, len(got))
		}
	}
	writers.Wait()
}
