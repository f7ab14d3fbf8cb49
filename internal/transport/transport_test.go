package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/memnet"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// pair starts two transports, a and b, that are each other's peers.
func pair(t testing.TB) (a, b *Transport) {
	t.Helper()
	return pairOn(t, listen(t), listen(t), nil)
}

// pairInMemory is like pair, for tests in virtual time.
func pairInMemory(t testing.TB) (a, b *Transport) {
	t.Helper()
	host := memnet.New().Host("local")
	return pairOn(t, listenInMemory(t, host), listenInMemory(t, host), host.Dial)
}

func pairOn(t testing.TB, la, lb net.Listener, dial func(context.Context, string, string) (net.Conn, error)) (a, b *Transport) {
	t.Helper()
	peers := map[object.NodeID]string{"a": la.Addr().String(), "b": lb.Addr().String()}
	a, err := Listen(la, Config{Node: "a", Cluster: "test", Peers: peers, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	b, err = Listen(lb, Config{Node: "b", Cluster: "test", Peers: peers, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func listenInMemory(t testing.TB, host *memnet.Host) net.Listener {
	t.Helper()
	l, err := host.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func echo(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	return append([]byte(from+":"), req...), nil
}

func TestCallReachesPeerAndSelf(t *testing.T) {
	a, b := pair(t)
	a.Handle(1, echo)
	b.Handle(1, echo)
	for _, to := range []object.NodeID{"a", "b"} {
		got, err := a.Call(context.Background(), to, 1, []byte("hi"))
		if err != nil || string(got) != "a:hi" {
			t.Errorf("call to %s: %q, %v", to, got, err)
		}
	}
}

func TestErrorsKeepTheirTypes(t *testing.T) {
	a, b := pair(t)
	want := pgerror.New(pgerror.UniqueViolation, "duplicate key").WithDetail("Key (id)=(1) already exists.")
	errs := []error{want, &NotLeader{Leader: "c"}, ErrOverloaded, errors.New("plain"), ErrInterrupted}
	b.Handle(1, func(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
		return nil, errs[req[0]]
	})
	b.Handle(2, func(context.Context, object.NodeID, []byte) ([]byte, error) { panic("boom") })
	call := func(method uint16, i byte) error {
		_, err := a.Call(context.Background(), "b", method, []byte{i})
		return err
	}
	if got := pgerror.As(call(1, 0)); got == nil || *got != *want {
		t.Errorf("got %v, want %v", got, want)
	}
	var nl *NotLeader
	if !errors.As(call(1, 1), &nl) || nl.Leader != "c" {
		t.Errorf("got %v, want NotLeader c", nl)
	}
	if err := call(1, 2); !errors.Is(err, ErrOverloaded) {
		t.Errorf("got %v, want ErrOverloaded", err)
	}
	var remote *RemoteError
	if err := call(1, 3); !errors.As(err, &remote) || remote.Message != "plain" {
		t.Errorf("got %v, want RemoteError", err)
	}
	if err := call(1, 4); !errors.Is(err, ErrInterrupted) {
		t.Errorf("got %v, want ErrInterrupted", err)
	}
	if err := call(2, 0); !errors.As(err, &remote) || !strings.Contains(remote.Message, "internal error") {
		t.Errorf("a panic in a handler gave %v", err)
	}
	if err := call(99, 0); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "0x0063") {
		t.Errorf("an unknown method gave %v", err)
	}
}

func TestCancelReachesHandler(t *testing.T) {
	a, b := pair(t)
	ended := make(chan error, 1)
	started := make(chan struct{})
	b.Handle(1, func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		close(started)
		<-ctx.Done()
		ended <- ctx.Err()
		return nil, ctx.Err()
	})
	ctx, cancel := context.WithCancel(context.Background())
	go func() { <-started; cancel() }()
	_, err := a.Call(ctx, "b", 1, nil)
	if !errors.Is(err, ErrInterrupted) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want ErrInterrupted and context.Canceled", err)
	}
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Fatal("the handler was not cancelled")
	}
}

// lateContext is a context that is canceled some time after its deadline, as happens on a busy machine.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// If the peer notices the expired deadline before the caller does, the call still fails with the error of the
// caller's context and is not retried.
func TestCallDeadlineExceeded(t *testing.T) { bubble.Test(t, testCallDeadlineExceeded) }

func testCallDeadlineExceeded(t *testing.T) {
	a, b := pairInMemory(t)
	b.Handle(1, func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	b.Handle(2, echo)
	for range connectionsPerPeer { // open all connections before the timed call
		if _, err := a.Call(context.Background(), "b", 2, nil); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	_, err := a.Call(lateContext{ctx, time.Now().Add(10 * time.Millisecond)}, "b", 1, nil)
	if !errors.Is(err, ErrInterrupted) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want ErrInterrupted and context.DeadlineExceeded", err)
	}
}

func TestNetsplitInterruptsAndHeals(t *testing.T) {
	a, b := pair(t)
	entered := make(chan struct{})
	b.Handle(1, func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		close(entered)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	b.Handle(2, echo)
	result := make(chan error, 1)
	go func() {
		_, err := a.Call(context.Background(), "b", 1, nil)
		result <- err
	}()
	<-entered
	a.SetStalled(true)
	if err := <-result; !errors.Is(err, ErrInterrupted) {
		t.Errorf("an in-flight call: %v, want ErrInterrupted", err)
	}
	if _, err := a.Call(context.Background(), "b", 2, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a call during the netsplit: %v, want ErrUnreachable", err)
	}
	a.SetStalled(false)
	poll.NoError(t, "a call succeeds after the netsplit", func() error {
		_, err := a.Call(context.Background(), "b", 2, nil)
		return err
	})
}

func TestForeignNodesAreRejected(t *testing.T) {
	a, b := pair(t)
	_ = a
	for name, h := range map[string]handshakeRequest{
		"cluster": {cluster: "other", from: "a", to: "b", purpose: purposeCalls},
		"node":    {cluster: "test", from: "a", to: "c", purpose: purposeCalls},
		"unknown": {cluster: "test", from: "z", to: "b", purpose: purposeCalls},
		"stream":  {cluster: "test", from: "a", to: "b", purpose: "nothing"},
	} {
		conn, err := net.Dial("tcp", b.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if err := clientHandshake(conn, h); err == nil || !strings.Contains(err.Error(), "rejected") {
			t.Errorf("%s: got %v, want a rejection with its reason", name, err)
		}
		conn.Close()
	}
	conn, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET / HTTP/1.1\r\n\r\n")
	if answer, _ := io.ReadAll(conn); !bytes.Contains(answer, []byte("not a connection from an ssmr node")) {
		t.Errorf("garbage was answered with %q", answer)
	}
}

func TestStream(t *testing.T) {
	a, b := pair(t)
	b.HandleStream("copy", func(_ context.Context, _ object.NodeID, conn net.Conn) {
		defer conn.Close()
		_, _ = io.Copy(conn, conn)
	})
	conn, err := a.DialStream(context.Background(), "b", "copy")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	want := bytes.Repeat([]byte("x"), 1<<20)
	go conn.Write(want)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the stream returned different bytes, %v", err)
	}
}

func TestManyCallersShareConnections(t *testing.T) {
	a, b := pair(t)
	b.Handle(1, echo)
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() {
			for j := range 100 {
				req := fmt.Sprintf("%d/%d/%s", i, j, strings.Repeat("y", j*50))
				got, err := a.Call(context.Background(), "b", 1, []byte(req))
				if err != nil || string(got) != "a:"+req {
					t.Errorf("call %d/%d: %v", i, j, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func FuzzReadFrame(f *testing.F) {
	f.Add(appendFrame(nil, frameRequest, 7, []byte("body")))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _, _ = readFrame(bufioReader(b))
		_, _ = readHandshake(bytes.NewReader(b))
		_ = decodeError("n", b).Error()
	})
}

func BenchmarkCall(b *testing.B) {
	x, y := pair(b)
	y.Handle(1, echo)
	req := make([]byte, 64)
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := x.Call(context.Background(), "b", 1, req); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

func bufioReader(b []byte) *bufio.Reader { return bufio.NewReader(bytes.NewReader(b)) }

// A peer that accepts connections but never responds, like a suspended process, must not block Close, or block
// callers after their context ends.
func TestUnresponsivePeer(t *testing.T) { bubble.Test(t, testUnresponsivePeer) }

func testUnresponsivePeer(t *testing.T) {
	host := memnet.New().Host("local")
	silent := listenInMemory(t, host)
	defer silent.Close()
	l := listenInMemory(t, host)
	a, err := Listen(l, Config{Node: "a", Cluster: "test", Dial: host.Dial, Peers: map[object.NodeID]string{
		"a": l.Addr().String(), "b": silent.Addr().String(),
	}})
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
			defer cancel()
			start := time.Now()
			if _, err := a.Call(ctx, "b", 1, nil); !errors.Is(err, ErrUnreachable) {
				t.Errorf("got %v, want ErrUnreachable", err)
			}
			if took := time.Since(start); took != 50*time.Millisecond {
				t.Errorf("a call with a 50 ms timeout took %s", took)
			}
		})
	}
	wg.Wait()
	// The same applies to an incoming connection that sends nothing.
	conn, err := host.Dial(t.Context(), "tcp", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	start := time.Now()
	a.Close()
	if took := time.Since(start); took > 0 {
		t.Errorf("Close took %s", took)
	}
	if _, err := a.Call(context.Background(), "b", 1, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close a call gave %v", err)
	}
}

// The connection remains usable after a handler calls runtime.Goexit.
func TestHandlerCallsGoexit(t *testing.T) { bubble.Test(t, testHandlerCallsGoexit) }

func testHandlerCallsGoexit(t *testing.T) {
	a, b := pairInMemory(t)
	b.Handle(1, func(context.Context, object.NodeID, []byte) ([]byte, error) { runtime.Goexit(); return nil, nil })
	b.Handle(2, echo)
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if _, err := a.Call(ctx, "b", 1, nil); err == nil {
		t.Error("a call without a response returned no error")
	}
	if _, err := a.Call(context.Background(), "b", 2, nil); err != nil {
		t.Error(err)
	}
}

func BenchmarkCallSequential(b *testing.B) {
	x, y := pair(b)
	y.Handle(1, echo)
	req := make([]byte, 64)
	for b.Loop() {
		if _, err := x.Call(context.Background(), "b", 1, req); err != nil {
			b.Fatal(err)
		}
	}
}
