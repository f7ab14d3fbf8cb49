package auth

import (
	"crypto/tls"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Admit checks everything that the rule requires of a client, except a password. A nil rule rejects the client.
// state is nil if the connection is not encrypted. The TLS handshake must have verified any certificate chain.
func (r *Rule) Admit(c *Client, state *tls.ConnectionState) error {
	encryption := "no encryption"
	if c.Encrypted {
		encryption = "SSL encryption"
	}
	switch {
	case r == nil:
		return pgerror.New(pgerror.InvalidAuthorization, "no access rule for host \"%s\", user \"%s\", database \"%s\", %s",
			c.Address, c.User, c.Database, encryption)
	case r.Method == Reject:
		return pgerror.New(pgerror.InvalidAuthorization, "access rules reject connection for host \"%s\", user \"%s\", database \"%s\", %s",
			c.Address, c.User, c.Database, encryption)
	case r.RequireCert && (state == nil || len(state.VerifiedChains) == 0):
		return pgerror.New(pgerror.InvalidAuthorization, "connection requires a valid client certificate")
	case r.RequireCertName && state.PeerCertificates[0].Subject.CommonName != c.User:
		return pgerror.New(pgerror.InvalidAuthorization, "certificate authentication failed for user \"%s\"", c.User)
	}
	return nil
}
