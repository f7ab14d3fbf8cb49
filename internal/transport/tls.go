package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// serverTLS performs the mutual TLS handshake on an accepted connection, if this node has certificates. Each side
// requires the other to prove that it belongs to the cluster.
func (t *Transport) serverTLS(conn net.Conn) (net.Conn, error) {
	if t.cfg.Certificates == nil {
		return conn, nil
	}
	config := t.cfg.Certificates.PeerConfig()
	t.gate.Apply(t.ctx, config)
	secured := tls.Server(conn, config)
	if err := secured.Handshake(); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secured, nil
}

// clientTLS is like serverTLS, for a connection to the node to at an address. If to is empty, any node may answer.
func (t *Transport) clientTLS(conn net.Conn, to object.NodeID, address string) (net.Conn, error) {
	if t.cfg.Certificates == nil {
		return conn, nil
	}
	secured := tls.Client(conn, t.cfg.Certificates.PeerConfig())
	if err := secured.Handshake(); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	if to == "" {
		return secured, nil
	}
	if err := t.verifyPeerIdentity(secured, to, address); err != nil {
		return nil, &RejectedError{Reason: err.Error()}
	}
	return secured, nil
}

// verifyPeerIdentity checks that the peer's certificate is valid for the given node at an address. A certificate that
// contains a node name is valid only for that node. An external CA may issue certificates that contain only host names.
// Such a certificate is valid for every node on those hosts.
//
// The address is empty for a visitor that is not a member, whose host is then not checked.
func (t *Transport) verifyPeerIdentity(conn net.Conn, node object.NodeID, address string) error {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	certificate := secured.ConnectionState().PeerCertificates[0]
	if certificate.VerifyHostname(string(node)) == nil {
		return nil
	}
	t.mu.RLock()
	known := t.addresses
	t.mu.RUnlock()
	for other := range known {
		if certificate.VerifyHostname(string(other)) == nil {
			return fmt.Errorf("certificate belongs to node %q, not to %q", other, node)
		}
	}
	if address == "" {
		return nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil || certificate.VerifyHostname(host) != nil {
		return fmt.Errorf("certificate is not valid for node %q: it names %s", node, certificateNames(certificate))
	}
	// A node that joins must not use the certificate of a node that has not joined yet.
	if name := certificate.Subject.CommonName; known[node] == "" && name != host && !strings.Contains(name, ".") && slices.Contains(certificate.DNSNames, name) {
		return fmt.Errorf("certificate belongs to node %q, not to %q", name, node)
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
