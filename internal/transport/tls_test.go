package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/certs"
)

// issue creates certificates for nodes a and b, for a node that matches only by its host address, and for a user
// named a.
func issue(t testing.TB) func(name string) *certs.Reloader {
	t.Helper()
	dir := t.TempDir()
	until := time.Now().Add(time.Hour)
	ca, err := certs.CreateAuthority(dir, until)
	if err == nil {
		err = errors.Join(ca.IssueNode("a", nil, until), ca.IssueNode("b", []string{"127.0.0.1"}, until),
			ca.IssueNode("host", []string{"127.0.0.1"}, until), ca.IssueClient("a", until))
	}
	if err != nil {
		t.Fatal(err)
	}
	return func(name string) *certs.Reloader {
		t.Helper()
		if name == "" {
			return nil
		}
		k, err := certs.Load(certs.Files{
			CA: filepath.Join(dir, certs.CACertificate), Certificate: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key"),
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
}

func TestNodeAuthentication(t *testing.T) {
	keeper := issue(t)
	for _, tt := range []struct{ caller, called, rejection string }{
		{"a", "b", ""},
		{"host", "host", ""},
		{"b", "b", `certificate belongs to node "b", not to "a"`},
		{"a", "a", `certificate belongs to node "a", not to "b"`},
		{"client.a", "b", "tls"},
		{"", "b", ""},
		{"a", "", "tls"},
	} {
		la, lb := listen(t), listen(t)
		peers := map[object.NodeID]string{"a": la.Addr().String(), "b": lb.Addr().String()}
		a, err := Listen(la, Config{Node: "a", Cluster: "test", Peers: peers, Certificates: keeper(tt.caller)})
		if err != nil {
			t.Fatal(err)
		}
		b, err := Listen(lb, Config{Node: "b", Cluster: "test", Peers: peers, Certificates: keeper(tt.called)})
		if err != nil {
			t.Fatal(err)
		}
		b.Handle(1, echo)
		b.HandleStream("s", func(_ context.Context, _ object.NodeID, conn net.Conn) { _, _ = io.Copy(conn, conn) })
		answer, err := a.Call(t.Context(), "b", 1, []byte("hi"))
		proved := tt.caller != "" && tt.called != "" && tt.rejection == ""
		if proved != (err == nil && string(answer) == "a:hi") || err != nil && !strings.Contains(err.Error(), tt.rejection) {
			t.Errorf("%s calls %s: %q, %v", tt.caller, tt.called, answer, err)
		}
		conn, err := a.DialStream(t.Context(), "b", "s")
		if proved != (err == nil) {
			t.Errorf("%s opens a stream to %s: %v", tt.caller, tt.called, err)
		}
		if err == nil {
			conn.Close()
		}
		a.Close()
		b.Close()
	}
}

// A flood of idle connections does not prevent a node from connecting, and the idle connections receive no data.
func TestIdleConnectionFloodDoesNotBlockNodes(t *testing.T) {
	keeper := issue(t)
	la, lb := listen(t), listen(t)
	peers := map[object.NodeID]string{"a": la.Addr().String(), "b": lb.Addr().String()}
	b, err := Listen(lb, Config{Node: "b", Cluster: "test", Peers: peers, Certificates: keeper("b")})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.Handle(1, echo)
	for i := range maxPendingHandshakes + 20 {
		conn, err := net.Dial("tcp", lb.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if i == 0 {
			_ = handshakeRequest{cluster: "test", from: "a", to: "b", purpose: purposeCalls}.write(conn)
			_ = conn.SetReadDeadline(time.Now().Add(60 * time.Second))
			if reported, _ := io.ReadAll(conn); strings.Contains(string(reported), "test") || strings.Contains(string(reported), "node") {
				t.Errorf("an unauthenticated peer received %q", reported)
			}
		}
	}
	a, err := Listen(la, Config{Node: "a", Cluster: "test", Peers: peers, Certificates: keeper("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if _, err := a.Call(t.Context(), "b", 1, nil); err != nil {
		t.Errorf("a node could not connect: %v", err)
	}
}
