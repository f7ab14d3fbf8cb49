//go:build integration

package protocol

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// FuzzConnection feeds arbitrary client bytes to the protocol server and the planner, over an in-memory database.
// The server must not panic, and must respond only with complete messages and no internal errors. It must release
// all of the session's memory when the client disconnects.
func FuzzConnection(f *testing.F) {
	start := encode(f, &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": "postgres"}})
	for _, exchange := range exchanges(f) {
		f.Add(append(start, exchange...))
	}
	f.Add(append(encode(f, &pgproto3.SSLRequest{}), start...))
	f.Add(encode(f, &pgproto3.CancelRequest{ProcessID: 1, SecretKey: []byte{1, 2, 3, 4}}))
	f.Fuzz(func(t *testing.T, input []byte) {
		if len(input) > 64<<10 {
			return
		}
		budget := memory.New(memory.Config{Bytes: 64 << 20, Timeout: time.Millisecond})
		log := slog.New(slog.NewTextHandler(panics{t}, &slog.HandlerOptions{Level: slog.LevelError}))
		server, err := pgwire.New(pgwire.Config{Memory: budget, MaxMessageBytes: 1 << 20, Logger: log}, inMemory(t, log))
		if err != nil {
			t.Fatal(err)
		}
		c := &client{Reader: bytes.NewReader(input), gone: make(chan struct{})}
		listener := &once{client: c}
		served := make(chan error, 1)
		go func() { served <- server.Serve(listener) }()
		select {
		case <-c.gone:
		case <-time.After(60 * time.Second):
			t.Fatal("the session does not end")
		}
		if err := server.Shutdown(context.Background()); err != nil {
			t.Fatal(err)
		}
		<-served
		checkAnswers(t, c.Bytes())
		if taken := budget.Taken(); taken != 0 {
			t.Errorf("%d bytes of memory were not released", taken)
		}
	})
}

// exchanges returns the encoded messages of each send directive in the testdata scripts.
func exchanges(f *testing.F) (list [][]byte) {
	files, err := filepath.Glob("testdata/*")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // a directory
		}
		for block := range strings.SplitSeq(string(text), "\nsend\n") {
			block, _, sent := strings.Cut(block, "\n----\n")
			if !sent || strings.HasPrefix(block, "#") {
				continue
			}
			var exchange []byte
			for line := range strings.SplitSeq(block, "\n") {
				exchange = append(exchange, encode(f, message(f, line))...)
			}
			list = append(list, exchange)
		}
	}
	if len(list) < 50 {
		f.Fatalf("only %d exchanges", len(list))
	}
	return list
}

func encode(t testing.TB, m pgproto3.FrontendMessage) []byte {
	b, err := m.Encode(nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// inMemory returns a planner over an empty in-memory database, with a statement timeout of 200 ms.
func inMemory(t *testing.T, log *slog.Logger) *planner.Backend {
	world := memcluster.New(t, 2)
	executor, err := execute.New(execute.Config{}, world.Dependencies())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(executor.Close)
	backend, err := planner.New(planner.Config{Logger: log, Settings: map[string]string{"statement_timeout": "200ms"}},
		planner.Dependencies{Executor: executor, Catalog: world, Policies: world})
	if err != nil {
		t.Fatal(err)
	}
	return backend
}

// checkAnswers checks that out consists of complete messages and contains no internal error.
func checkAnswers(t *testing.T, out []byte) {
	for len(out) > 0 {
		if out[0] == 'N' && (len(out) == 1 || out[1] != 0) { // the one-byte response to SSLRequest
			out = out[1:]
			continue
		}
		if len(out) < 5 {
			t.Fatalf("%d bytes are left over", len(out))
		}
		n := int(binary.BigEndian.Uint32(out[1:5]))
		if n < 4 || n+1 > len(out) {
			t.Fatalf("a message %q of %d bytes in %d", out[0], n, len(out))
		}
		if body := out[5 : n+1]; out[0] == 'E' && bytes.Contains(body, []byte("CXX000\x00")) {
			t.Errorf("an internal error: %q", body)
		}
		out = out[n+1:]
	}
}

// panics is a log writer that fails the test for each line written to it.
type panics struct{ t *testing.T }

func (p panics) Write(line []byte) (int, error) {
	p.t.Errorf("%s", line)
	return len(line), nil
}

// client is a fake connection whose entire input is available from the start.
type client struct {
	*bytes.Reader
	bytes.Buffer
	gone chan struct{}
}

func (c *client) Read(b []byte) (int, error) { return c.Reader.Read(b) }
func (c *client) Close() error {
	select {
	case <-c.gone:
	default:
		close(c.gone)
	}
	return nil
}
func (*client) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*client) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*client) SetDeadline(time.Time) error      { return nil }
func (*client) SetReadDeadline(time.Time) error  { return nil }
func (*client) SetWriteDeadline(time.Time) error { return nil }

// once is a listener that accepts a single connection.
type once struct {
	client *client
	given  bool
}

func (l *once) Accept() (net.Conn, error) {
	if l.given {
		<-l.client.gone
		return nil, net.ErrClosed
	}
	l.given = true
	return l.client, nil
}
func (*once) Close() error   { return nil }
func (*once) Addr() net.Addr { return &net.TCPAddr{} }
