package pgwire

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
)

// alpnProtocol is the ALPN protocol that a client must request if it uses direct TLS, without an SSLRequest.
const alpnProtocol = "postgresql"

// errDirectTLS means that the client started with a TLS handshake instead of a startup packet.
var errDirectTLS = errors.New("client started a direct TLS handshake")

// offersTLS reports whether TLS is configured and not yet in use on this connection.
func (c *conn) offersTLS() bool {
	_, already := c.net.(*tls.Conn)
	return c.srv.cfg.TLS != nil && !already
}

// startTLS performs the TLS handshake. The parameter read holds any handshake bytes that were already consumed from
// the connection. If it is not empty, the client is using direct TLS and must negotiate alpnProtocol.
func (c *conn) startTLS(ctx context.Context, read []byte) error {
	if !c.offersTLS() {
		return fmt.Errorf("TLS is not offered: %w", errCloseSilently)
	}
	raw := c.net
	if len(read) > 0 {
		raw = &prefixedConn{Conn: raw, r: io.MultiReader(bytes.NewReader(read), raw)}
	}
	config := c.srv.cfg.TLS()
	config.NextProtos = []string{alpnProtocol}
	c.srv.tlsLimiter.Apply(ctx, config)
	secured := tls.Server(raw, config)
	if err := secured.Handshake(); err != nil {
		return fmt.Errorf("TLS: %w: %w", err, errCloseSilently)
	}
	if len(read) > 0 && secured.ConnectionState().NegotiatedProtocol != alpnProtocol {
		return fmt.Errorf("direct TLS client did not request ALPN protocol %s: %w", alpnProtocol, errCloseSilently)
	}
	c.net, c.w.w, c.certificate = secured, secured, config.Certificates[0].Leaf
	return nil
}

// prefixedConn is a connection that first replays some bytes that were already read from it.
type prefixedConn struct {
	net.Conn
	r io.Reader
}

func (b *prefixedConn) Read(p []byte) (int, error) { return b.r.Read(p) }
