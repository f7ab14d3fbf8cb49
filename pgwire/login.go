package pgwire

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// AccessControl supplies the rules and secrets for authenticating clients.
type AccessControl interface {
	// Rule returns the access rule that applies to a client. If it returns nil, the client is rejected. An error is
	// sent to the client.
	Rule(c *auth.Client) (*auth.Rule, error)
	// Secret returns a user's SCRAM secret (see auth.NewSecret), or "" if the user has no password or it has
	// expired. An error is sent to the client.
	Secret(ctx context.Context, user string) (string, error)
	// ClusterSecret returns a secret value that all nodes of the cluster share (see auth.NewExchange).
	ClusterSecret() []byte
}

// maxAuthMessageBytes limits the size of a message from a client that is not yet authenticated.
const maxAuthMessageBytes = 10000

// login authenticates the client by the method that its access rule requires.
func (c *conn) login(ctx context.Context, start *session.Startup) error {
	if c.srv.cfg.Access == nil {
		return nil
	}
	client := auth.Client{User: start.User, Database: start.Database}
	client.Address, _ = netip.ParseAddr(hostOf(c.net.RemoteAddr()))
	secured, _ := c.net.(*tls.Conn)
	client.Encrypted = secured != nil
	rule, err := c.srv.cfg.Access.Rule(&client)
	if err != nil {
		return err
	}
	var state *tls.ConnectionState
	if secured != nil {
		state = new(secured.ConnectionState())
	}
	if err := rule.Admit(&client, state); err != nil {
		return err
	}
	start.Authenticated = rule.RequireCertName || rule.Method != auth.Trust
	if rule.Method != auth.Password {
		return nil
	}
	return c.authenticateSCRAM(ctx, start.User)
}

func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}

// authenticateSCRAM verifies the user's password with a SCRAM exchange.
func (c *conn) authenticateSCRAM(ctx context.Context, user string) error {
	secret, err := c.srv.cfg.Access.Secret(ctx, user)
	if err != nil {
		return err
	}
	exchange, err := auth.NewExchange(user, secret, c.srv.cfg.Access.ClusterSecret(), c.certificate)
	if err != nil {
		return err
	}
	c.w.send(&pgproto3.AuthenticationSASL{AuthMechanisms: exchange.Mechanisms()})
	body, err := c.readSASLResponse()
	if err != nil {
		return err
	}
	mechanism, rest, found := bytes.Cut(body, []byte{0})
	if !found || len(rest) < 4 || !slices.Contains(exchange.Mechanisms(), string(mechanism)) {
		return pgerror.New(pgerror.ProtocolViolation, "client selected an invalid SASL authentication mechanism")
	}
	if int32(binary.BigEndian.Uint32(rest)) == -1 { // no initial response: the client sends it separately
		c.w.send(&pgproto3.AuthenticationSASLContinue{})
		if rest, err = c.readSASLResponse(); err != nil {
			return err
		}
	} else {
		rest = rest[4:]
	}
	failed := pgerror.New(pgerror.InvalidPassword, "password authentication failed for user \"%s\"", user)
	answer, err := exchange.Step(string(rest))
	if err != nil {
		return failed
	}
	c.w.send(&pgproto3.AuthenticationSASLContinue{Data: []byte(answer)})
	if rest, err = c.readSASLResponse(); err != nil {
		return err
	}
	if answer, err = exchange.Step(string(rest)); err != nil || !exchange.Valid() {
		return failed
	}
	c.w.send(&pgproto3.AuthenticationSASLFinal{Data: []byte(answer)})
	return nil
}

// readSASLResponse flushes queued output and reads the client's next message, which must be a SASL response.
func (c *conn) readSASLResponse() ([]byte, error) {
	var head [5]byte
	if _, err := io.ReadFull(c.r.r, head[:]); err == io.EOF {
		return nil, errCloseSilently // clients usually disconnect here to prompt for the password
	} else if err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[1:])) - 4
	if head[0] != 'p' || n < 0 || n > maxAuthMessageBytes {
		return nil, pgerror.New(pgerror.ProtocolViolation, "expected SASL response, got message type %d of %d bytes", head[0], n)
	}
	body := make([]byte, n)
	_, err := io.ReadFull(c.r.r, body)
	return body, err
}
