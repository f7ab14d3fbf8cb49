package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"github.com/ssmr/ssmr/internal/object"
)

// startTLS performs the mutual TLS handshake on a new connection, if this node has certificates. to is the dialed
// node, or empty on the accepting side. Each side requires the other to prove that it belongs to the cluster. The
// connection is closed on failure.
func (t *Transport) startTLS(conn net.Conn, to object.NodeID) (net.Conn, error) {
	if t.cfg.Certificates == nil {
		return conn, nil
	}
	var secured *tls.Conn
	if to == "" {
		config := t.cfg.Certificates.PeerConfig()
		t.gate.Apply(t.ctx, config)
		secured = tls.Server(conn, config)
	} else {
		secured = tls.Client(conn, t.cfg.Certificates.PeerConfig())
	}
	err := secured.Handshake()
	if err == nil && to != "" {
		err = t.verifyPeerIdentity(secured, to)
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secured, nil
}

// verifyPeerIdentity checks that the peer's certificate is valid for the given node. A certificate that contains a
// node name is valid only for that node. An external CA may issue certificates that contain only host names. Such a
// certificate is valid for every node on those hosts.
func (t *Transport) verifyPeerIdentity(conn net.Conn, node object.NodeID) error {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	certificate := secured.ConnectionState().PeerCertificates[0]
	if certificate.VerifyHostname(string(node)) == nil {
		return nil
	}
	for other := range t.cfg.Peers {
		if certificate.VerifyHostname(string(other)) == nil {
			return fmt.Errorf("certificate belongs to node %q, not to %q", other, node)
		}
	}
	host, _, err := net.SplitHostPort(t.cfg.Peers[node])
	if err != nil || certificate.VerifyHostname(host) != nil {
		return fmt.Errorf("certificate is not valid for node %q: it names %s", node, certificateNames(certificate))
	}
	return nil
}

func certificateNames(c *x509.Certificate) string {
	list := append([]string(nil), c.DNSNames...)
	for _, ip := range c.IPAddresses {
		list = append(list, ip.String())
	}
	return fmt.Sprint(list)
}
