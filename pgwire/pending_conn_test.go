package pgwire

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A flood of silent connections does not lock out other clients. The oldest silent connections are closed first.
func TestIdleConnectionFloodDoesNotBlockClients(t *testing.T) {
	srv, _, addr := start(t, Config{MaxConnections: 2})
	inside := dial(t, addr)
	inside.login()
	other, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP("127.0.0.2")}}).Dial("tcp", addr)
	if err != nil {
		t.Skipf("the system has no second address on loopback: %v", err)
	}
	defer other.Close()
	var flood []net.Conn
	for range 2 + extraPendingConns + 20 {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		flood = append(flood, c)
	}
	_ = flood[0].SetReadDeadline(time.Now().Add(60 * time.Second))
	if n, err := flood[0].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the oldest idle connection: %d, %v", n, err)
	}
	_ = other.SetDeadline(time.Now().Add(60 * time.Second))
	greeting := make([]byte, 1)
	if _, err = other.Write(packet(3<<16, "user\x00me\x00\x00")); err == nil {
		_, err = io.ReadFull(other, greeting)
	}
	if err != nil || greeting[0] != 'R' {
		t.Errorf("a client from another address that connected before the flood: %q, %v", greeting, err)
	}
	if srv.Connections() != 2 {
		t.Errorf("%d clients are served", srv.Connections())
	}
}

// passwords is an Access that requires a password from every client.
type passwords struct{}

func (passwords) Rule(*auth.Client) (*auth.Rule, error) {
	return &auth.Rule{Method: auth.Password}, nil
}
func (passwords) Secret(context.Context, string) (string, error) { return "", nil }
func (passwords) ClusterSecret() []byte                          { return []byte("c") }

// lines is a log writer that sends each line to a channel.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// A client that takes too long to authenticate gets a FATAL error, and the timeout is logged.
func TestSlowLogin(t *testing.T) { bubble.Test(t, testSlowLogin) }

func testSlowLogin(t *testing.T) {
	logged := make(lines, 10)
	_, connect := startInMemory(t, Config{StartupTimeout: 200 * time.Millisecond, Access: passwords{}, Audit: slog.New(slog.NewTextHandler(logged, nil))})
	p := connect()
	if _, err := p.conn.Write(packet(3<<16, "user\x00me\x00\x00")); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(p.conn)
	if err != nil || !strings.Contains(string(answer), "SFATAL\x00") || !strings.Contains(string(answer), "C57014\x00") {
		t.Errorf("%q, %v", answer, err)
	}
	if line := <-logged; !strings.Contains(line, "canceling authentication due to timeout") {
		t.Errorf("logged: %s", line)
	}
}
