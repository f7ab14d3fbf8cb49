package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"
)

// The SASL mechanisms for SCRAM (RFC 5802, RFC 7677). MechanismPlus adds channel binding, which ties the exchange
// to the TLS connection so that a man in the middle cannot relay it.
const (
	Mechanism     = "SCRAM-SHA-256"
	MechanismPlus = "SCRAM-SHA-256-PLUS"
)

const (
	iterations = 4096 // PostgreSQL's default iteration count
	saltBytes  = 16
)

// NewSecret returns the SCRAM secret to store for a password, in PostgreSQL's format. If password is already in
// that format, it is returned unchanged.
func NewSecret(password string) (string, error) {
	if _, err := parseSecret(password); err == nil {
		return password, nil
	}
	salt := make([]byte, saltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", err
	}
	kept, err := deriveKeys(password, scram.KeyFactors{Salt: string(salt), Iters: iterations})
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s$%d:%s$%s:%s", Mechanism, iterations, text(salt), text(kept.StoredKey), text(kept.ServerKey)), nil
}

func deriveKeys(password string, factors scram.KeyFactors) (scram.StoredCredentials, error) {
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil { // SASLprep failed: use the raw bytes, as clients do
		if client, err = scram.SHA256.NewClientUnprepped("", password, ""); err != nil {
			return scram.StoredCredentials{}, err
		}
	}
	return client.GetStoredCredentialsWithError(factors)
}

// maxVerifyIterations limits the work of Verify. A role can store a secret with any iteration count.
const maxVerifyIterations = 1_000_000

// Verify reports whether a clear-text password matches a secret. If the secret is empty or invalid, or has more than
// a million iterations, Verify takes the usual time and returns false.
func Verify(secret, password string) bool {
	kept, err := parseSecret(secret)
	usable := err == nil && kept.Iters <= maxVerifyIterations
	if !usable {
		kept.KeyFactors = scram.KeyFactors{Salt: string(make([]byte, saltBytes)), Iters: iterations}
	}
	derived, err := deriveKeys(password, kept.KeyFactors)
	return err == nil && hmac.Equal(derived.StoredKey, kept.StoredKey) && usable
}

var errSecret = errors.New("not a SCRAM-SHA-256 secret")

// parseSecret parses SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>.
func parseSecret(s string) (kept scram.StoredCredentials, err error) {
	parts := strings.FieldsFunc(s, func(r rune) bool { return r == '$' || r == ':' })
	if len(parts) != 5 || parts[0] != Mechanism || strings.Count(s, "$") != 2 || strings.Count(s, ":") != 2 {
		return kept, errSecret
	}
	if kept.Iters, err = strconv.Atoi(parts[1]); err != nil || kept.Iters < 1 {
		return kept, errSecret
	}
	salt, err := base64.StdEncoding.DecodeString(parts[2])
	if err == nil {
		kept.StoredKey, err = base64.StdEncoding.DecodeString(parts[3])
	}
	if err == nil {
		kept.ServerKey, err = base64.StdEncoding.DecodeString(parts[4])
	}
	if err != nil || len(kept.StoredKey) != sha256.Size || len(kept.ServerKey) != sha256.Size {
		return kept, errSecret
	}
	kept.Salt = string(salt)
	return kept, nil
}

// Exchange is the server's side of a SCRAM exchange.
type Exchange struct {
	conversation *scram.ServerConversation
	mock         bool
	mechanisms   []string
}

// NewExchange starts a SCRAM exchange for a user.
//
// secret is empty if the user does not exist or has no password. The exchange then runs normally with a mock salt
// and fails at the end, so that the client cannot tell this case from a wrong password. The mock salt is derived
// from the cluster argument, a secret value that all nodes share.
//
// certificate is the server's certificate, for channel binding. Channel binding is not offered if it is nil, or if
// its signature has no hash function that RFC 5929 could use, as with Ed25519.
func NewExchange(user, secret string, cluster []byte, certificate *x509.Certificate) (*Exchange, error) {
	kept, err := parseSecret(secret)
	x := &Exchange{mock: err != nil}
	if x.mock {
		mac := hmac.New(sha256.New, cluster)
		mac.Write([]byte(user))
		made := mac.Sum(nil)
		kept = scram.StoredCredentials{KeyFactors: scram.KeyFactors{Salt: string(made[:saltBytes]), Iters: iterations}, StoredKey: made, ServerKey: made}
	}
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return kept, nil })
	if err != nil {
		return nil, err
	}
	x.conversation, x.mechanisms = server.NewConversation(), []string{Mechanism}
	if certificate == nil {
		return x, nil
	}
	if binding, err := scram.NewTLSServerEndpointBinding(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}}); err == nil {
		x.conversation, x.mechanisms = server.NewConversationWithChannelBinding(binding), []string{MechanismPlus, Mechanism}
	}
	return x, nil
}

// Mechanisms returns the SASL mechanisms to offer, the preferred one first.
func (x *Exchange) Mechanisms() []string { return x.mechanisms }

// Step processes a client message and returns the server's response.
func (x *Exchange) Step(message string) (string, error) { return x.conversation.Step(message) }

// Valid reports whether the client has proved that it knows the password.
func (x *Exchange) Valid() bool { return x.conversation.Valid() && !x.mock }
