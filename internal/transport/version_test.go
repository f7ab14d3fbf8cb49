package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// logLines receives each line of a log.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- strings.ReplaceAll(string(line), `\"`, `"`)
	return len(line), nil
}

// startAs starts a transport for node "a" or "b", whose peer is the other one, at the given address.
func startAs(t *testing.T, node object.NodeID, peerAddress string, log logLines) *Transport {
	t.Helper()
	l := listen(t)
	cfg := Config{Node: node, Cluster: "test", Peers: map[object.NodeID]string{"a": peerAddress, "b": peerAddress}}
	cfg.Peers[node] = l.Addr().String()
	if log != nil {
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	}
	transport, err := Listen(l, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = transport.Close() })
	return transport
}

func TestCallerOfAnotherVersionIsRejected(t *testing.T) {
	log := make(logLines, 10)
	b := startAs(t, "b", "127.0.0.1:1", log)
	for _, version := range []byte{1, format.MinVersion - 1, format.Version + 1} {
		conn, err := net.Dial("tcp", b.cfg.Peers["b"])
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, _ = conn.Write(slices.Concat([]byte("SSMR"), []byte{version}, []byte("\x04test\x01a\x01b\x05calls")))
		want := fmt.Sprintf(`node "a" has version %d, node "b" has %s`, version, format.Supported())
		if reason, err := readShortString(conn); err != nil || !strings.Contains(reason, want) {
			t.Fatalf("the caller received %q, %v; want %q", reason, err, want)
		}
		if line := <-log; !strings.Contains(line, "WARN") || !strings.Contains(line, want) {
			t.Errorf("logged %q, want a warning with %q", line, want)
		}
	}
}

func TestNodesNeedACommonVersion(t *testing.T) {
	for _, c := range []struct {
		caller, callee format.Range
		required       int    // by the callee
		upgrade        string // the node that the rejection names, if any
	}{
		{caller: format.Range{Min: 7, Max: 8}, callee: format.Range{Min: 7, Max: 7}},
		{caller: format.Range{Min: 7, Max: 7}, callee: format.Range{Min: 7, Max: 8}},
		{caller: format.Range{Min: 7, Max: 8}, callee: format.Range{Min: 7, Max: 8}, required: 8},
		{caller: format.Range{Min: 7, Max: 7}, callee: format.Range{Min: 7, Max: 8}, required: 8, upgrade: "a"},
		{caller: format.Range{Min: 8, Max: 9}, callee: format.Range{Min: 7, Max: 7}, upgrade: "b"},
	} {
		b := startAs(t, "b", "127.0.0.1:1", nil)
		a := startAs(t, "a", b.Addr().String(), nil)
		for transport, versions := range map[*Transport]format.Range{a: c.caller, b: c.callee} {
			transport.mu.Lock()
			transport.versions = versions
			transport.mu.Unlock()
		}
		b.RequireVersion(c.required)
		b.Handle(1, func(context.Context, object.NodeID, []byte) ([]byte, error) { return nil, nil })
		_, err := a.Call(t.Context(), "b", 1, nil)
		if (err == nil) != (c.upgrade == "") || err != nil && !strings.Contains(err.Error(), fmt.Sprintf("upgrade ssmr-server on node %q", c.upgrade)) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestCallerLogsRejectionOnce(t *testing.T) {
	// The peer behaves as servers of version 1 did: it answers after reading only the version.
	l := listen(t)
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			var head [5]byte
			_, _ = io.ReadFull(conn, head[:])
			_ = writeShortString(conn, fmt.Sprintf("peer speaks version %d of the cluster protocol, this node speaks 1", head[4]))
			_ = conn.Close()
		}
	}()
	log := make(logLines, 100)
	a := startAs(t, "a", l.Addr().String(), log)
	want := fmt.Sprintf("version %d of the cluster protocol, this node speaks 1", format.MinVersion)
	for range 2 * connectionsPerPeer {
		if _, err := a.Call(t.Context(), "b", 1, nil); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want ErrUnreachable with %q", err, want)
		}
	}
	if len(log) != 1 {
		t.Fatalf("logged %d lines, want 1", len(log))
	}
	if line := <-log; !strings.Contains(line, "WARN") || !strings.Contains(line, want) {
		t.Errorf("logged %q, want a warning with %q", line, want)
	}
}
