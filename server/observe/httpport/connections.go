package httpport

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// httpConnections limits the open connections of an HTTP server. At the limit, a new connection replaces the least
// recently used connection of the host that has the most. If new connections had to wait instead, a client with idle
// connections could make the liveness probe fail, and the node would be restarted.
type httpConnections struct {
	limit int
	// serving holds one element for each connection whose goroutine is running. It also counts the replaced
	// connections, because their handlers may take a moment to return.
	serving chan struct{}

	mu   sync.Mutex
	open []httpConnection // least recently used first; guarded by mu
}

type httpConnection struct {
	conn net.Conn
	host string
}

func newHTTPConnections(limit int) *httpConnections {
	return &httpConnections{limit: limit, serving: make(chan struct{}, 2*limit)}
}

// track is the server's ConnState function. The server accepts no further connection while track handles a new one.
func (h *httpConnections) track(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		h.serving <- struct{}{}
		replaced := h.add(conn)
		if secured, ok := replaced.(*tls.Conn); ok {
			replaced = secured.NetConn() // closing a TLS connection can wait for the client
		}
		if replaced != nil {
			_ = replaced.Close()
		}
	case http.StateActive, http.StateIdle:
		h.mu.Lock()
		defer h.mu.Unlock()
		if c, ok := h.remove(conn); ok {
			h.open = append(h.open, c)
		}
	case http.StateClosed, http.StateHijacked:
		h.mu.Lock()
		h.remove(conn)
		h.mu.Unlock()
		<-h.serving
	}
}

// add records a new connection. It returns the connection that the caller must close, or nil.
func (h *httpConnections) add(conn net.Conn) (replaced net.Conn) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open = append(h.open, httpConnection{conn, host}); len(h.open) <= h.limit {
		return nil
	}
	perHost := make(map[string]int)
	for _, c := range h.open {
		perHost[c.host]++
	}
	// MaxFunc returns the first of equal elements, which is the least recently used.
	replaced = slices.MaxFunc(h.open, func(a, b httpConnection) int { return perHost[a.host] - perHost[b.host] }).conn
	h.remove(replaced)
	return replaced
}

// remove forgets a connection, and reports false if it was replaced earlier. The caller must hold mu.
func (h *httpConnections) remove(conn net.Conn) (c httpConnection, ok bool) {
	i := slices.IndexFunc(h.open, func(c httpConnection) bool { return c.conn == conn })
	if i < 0 {
		return c, false
	}
	c = h.open[i]
	h.open = slices.Delete(h.open, i, i+1)
	return c, true
}
