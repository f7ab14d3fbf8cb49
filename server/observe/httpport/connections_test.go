package httpport

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/server/node/ports"
	"github.com/ssmr/ssmr/server/observe/health"
)

// fakeConn is a connection that only has an address.
type fakeConn struct {
	net.Conn
	address string
	closed  bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.address)} }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

func TestBusiestHostLosesItsOldestHTTPConnection(t *testing.T) {
	h := newHTTPConnections(3)
	connect := func(address string) *fakeConn {
		c := &fakeConn{address: address}
		h.track(c, http.StateNew)
		return c
	}
	scraper, used, unused := connect("10.0.0.1"), connect("10.0.0.2"), connect("10.0.0.2")
	h.track(used, http.StateActive)
	probe := connect("10.0.0.3")
	if scraper.closed || used.closed || probe.closed || !unused.closed {
		t.Errorf("scraper %+v, used %+v, probe %+v, unused %+v", scraper, used, probe, unused)
	}
	for _, c := range []*fakeConn{unused, scraper, used, probe} {
		h.track(c, http.StateIdle)
		h.track(c, http.StateClosed)
	}
	if len(h.open) != 0 || len(h.serving) != 0 {
		t.Errorf("%d connections and %d goroutines are still counted", len(h.open), len(h.serving))
	}
}

func TestIdleClientsDoNotBlockProbes(t *testing.T) {
	t.Parallel()
	port := ports.Port{Address: &net.TCPAddr{IP: net.ParseIP("127.0.0.1")}}
	s, err := Open(Config{Port: port, Logger: slog.New(slog.DiscardHandler)}, new(health.Probes), http.NotFoundHandler())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	// Each of these connections would keep its place for httpIdleTimeout.
	var idle []net.Conn
	for range maxHTTPConnections {
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := probeOver(conn); err != nil {
			t.Fatal(err)
		}
		idle = append(idle, conn)
	}
	if status, body := httpGet(t, s.URL+"/healthz"); status != http.StatusOK {
		t.Errorf("got %d %s", status, body)
	}
	closed := 0
	for _, conn := range idle {
		if probeOver(conn) != nil {
			closed++
		}
	}
	if closed != 1 {
		t.Errorf("%d connections were closed to admit one probe", closed)
	}
}

// probeOver requests /healthz, and leaves the connection open.
func probeOver(conn net.Conn) error {
	if _, err := io.WriteString(conn, "HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead})
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func httpGet(t *testing.T, url string) (status int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}
