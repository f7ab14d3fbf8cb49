package transport

import (
	"bufio"
	"context"
	"net"
	"sync"
	"testing"
)

// A peer that does not read blocks no sender until the buffer limit is reached. When it resumes reading, it
// receives complete frames, and each sender's frames are in order.
func TestOutboxWithSlowPeer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	o := newFrameWriter(conn, nil)
	if o.raw == nil {
		t.Fatal("a TCP connection does not support nonblocking writes")
	}
	var running sync.WaitGroup
	running.Go(o.run)
	defer running.Wait()
	defer o.close()

	const senders, each = 4, 50
	body := make([]byte, 50_000) // the total exceeds the socket buffers, but not the limit
	var sending sync.WaitGroup
	for s := range senders {
		sending.Go(func() {
			for i := range each {
				if !o.send(t.Context(), frameRequest, uint64(s)<<32|uint64(i), body) {
					t.Error("not sent")
				}
			}
		})
	}
	sending.Wait() // the peer has not read anything yet

	// Above the limit, a sender blocks until its context ends. This context is already canceled.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	extra := 0
	for o.send(ctx, frameResponse, 0, make([]byte, 1<<20)) {
		if extra++; extra > 100 {
			t.Fatal("the buffer is unbounded")
		}
	}

	r := bufio.NewReader(peer)
	var next [senders]uint64
	for range senders*each + extra {
		kind, id, b, err := readFrame(r)
		if err != nil {
			t.Fatal(err)
		}
		if kind == frameResponse {
			continue
		}
		s := id >> 32
		if id&0xffffffff != next[s] || len(b) != len(body) {
			t.Fatalf("sender %d: frame %d with %d bytes, want frame %d", s, id&0xffffffff, len(b), next[s])
		}
		next[s]++
	}
}

func TestOutboxWithLostPeer(t *testing.T) {
	here, exists := net.Pipe()
	o := newFrameWriter(here, nil)
	var running sync.WaitGroup
	running.Go(o.run)
	_ = exists.Close()
	for o.send(t.Context(), frameRequest, 1, make([]byte, 1000)) {
		// Keep sending until the writer notices that the connection is closed.
	}
	running.Wait()
	o.close()
}
