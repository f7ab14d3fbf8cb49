package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/certs"
)

// FuzzUnauthenticatedPeer checks that input from a peer that cannot authenticate as a node never gets past the handshake,
// with or without TLS.
func FuzzUnauthenticatedPeer(f *testing.F) {
	const (
		inTheClear = iota
		withoutCertificate
		withThatOfAUser
		withThatOfAnotherAuthority
		ways
	)
	greeting := func(purpose string) []byte {
		b := []byte(handshakeMagic + string(rune(format.Version)))
		for _, s := range []string{"test", "a", "b", purpose} {
			b = append(append(b, byte(len(s))), s...)
		}
		return b
	}
	call := appendFrame(greeting(purposeCalls), frameRequest, 1, []byte{0, 1}, make([]byte, 8), []byte("hi"))
	for way := range byte(ways) {
		f.Add(way, call)
		f.Add(way, append(greeting("s"), "hi"...))
	}
	f.Add(byte(inTheClear), []byte("\x16\x03\x01\x00\x05\x01\x00\x00\x01\x03"))

	keeper, others := issue(f), issue(f)
	l := listen(f)
	t, err := Listen(l, Config{
		Node: "b", Cluster: "test", Peers: map[object.NodeID]string{"a": "127.0.0.1:1", "b": l.Addr().String()}, Certificates: keeper("b"),
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = t.Close() })
	var reached atomic.Int32
	t.Handle(1, func(context.Context, object.NodeID, []byte) ([]byte, error) { reached.Add(1); return nil, nil })
	t.HandleStream("s", func(context.Context, object.NodeID, net.Conn) { reached.Add(1) })

	approach := func(way byte, shown *certs.Reloader, sent []byte, timeout time.Duration) {
		ours, theirs := net.Pipe()
		_ = ours.SetDeadline(time.Now().Add(30 * time.Second))
		conn := ours
		if way != inTheClear {
			config := &tls.Config{InsecureSkipVerify: true}
			if shown != nil {
				config.Certificates = shown.PeerConfig().Certificates
			}
			conn = tls.Client(ours, config)
		}
		go func() {
			defer ours.Close()
			if secure, ok := conn.(*tls.Conn); ok {
				_ = secure.Handshake()
			}
			go conn.Write(sent) // the pipe is unbuffered, and both sides may write at once
			_ = ours.SetReadDeadline(time.Now().Add(timeout))
			_, _ = io.CopyN(io.Discard, conn, 1+frameHeader) // the size of the reply that a real node would get
		}()
		t.serve(theirs, make(chan struct{}, 1))
	}
	if approach(ways, keeper("a"), call, 30*time.Second); reached.Swap(0) != 1 {
		f.Fatal("a node could not connect")
	}
	shown := map[byte]*certs.Reloader{withThatOfAUser: keeper("client.a"), withThatOfAnotherAuthority: others("a")}
	f.Fuzz(func(test *testing.T, way byte, sent []byte) {
		way %= ways
		if approach(way, shown[way], sent, 50*time.Millisecond); reached.Load() > 0 {
			test.Fatalf("an unauthenticated peer got past the handshake with %q", sent)
		}
	})
}
