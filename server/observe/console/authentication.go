package console

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// maxNameBytes is PostgreSQL's maximum identifier length.
const maxNameBytes = 63

// credentials is the body of a login request.
type credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Database string `json:"database"`
}

// loginMethods tells the page how it can log in, so that it never sends a password that would be rejected for lack
// of TLS.
func (c *Console) loginMethods(r *request) (any, error) {
	user := catalog.Bootstrap().Name
	method, _ := c.requiredMethod(r.Request, user, c.cfg.Database)
	return map[string]any{
		"user": user, "database": c.cfg.Database, "trusted": method == auth.Trust, "passwords": c.acceptsPasswords(r.Request),
	}, nil
}

func (c *Console) logIn(r *request) (any, error) {
	var given credentials
	if err := r.decode(&given); err != nil {
		return nil, err
	}
	given.Database = cmp.Or(given.Database, c.cfg.Database)
	if given.User == "" || len(given.User) > maxNameBytes || len(given.Database) > maxNameBytes || strings.ContainsRune(given.User+given.Database, 0) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "user and database must be names of 1 to %d bytes", maxNameBytes)
	}
	l, token, err := c.admit(r, given)
	attrs := []any{"user", given.User, "database", given.Database, "client", r.RemoteAddr, "encrypted", r.TLS != nil, "console", true}
	if err != nil {
		e := c.clientError(err)
		if attrs = append(attrs, "sqlstate", e.Code, "reason", e.Message); c.cfg.Audit != nil {
			c.cfg.Audit.Warn("login refused", attrs...)
		} else {
			c.cfg.Logger.Info("login refused", attrs...)
		}
		return nil, e
	}
	if c.cfg.Audit != nil {
		c.cfg.Audit.Info("login", append(attrs, "proved", l.method != auth.Trust)...)
	}
	return map[string]string{"token": token, "user": l.user, "database": l.database}, nil
}

// admit authenticates a user and records the login.
func (c *Console) admit(r *request, given credentials) (l login, token string, err error) {
	l = login{user: given.User, database: given.Database}
	if l.method, err = c.requiredMethod(r.Request, l.user, l.database); err != nil {
		return l, "", err
	}
	var verified string
	if l.method == auth.Password {
		if verified, err = c.checkPassword(r, given); err != nil {
			return l, "", err
		}
	}
	// Opening a session checks the LOGIN attribute, the database and the CONNECT privilege.
	s, err := c.openSession(r, l)
	if err != nil {
		return l, "", err
	}
	s.close()
	if role := c.deps.Catalog().Role(l.user); role != nil {
		l.role, l.secret = role.ID, role.Secret
	}
	if l.method == auth.Password && l.secret != verified { // the password has just been changed
		return l, "", errWrongPassword(l.user)
	}
	token, err = c.logins.add(l, c.cfg.Now())
	return l, token, err
}

// requiredMethod returns how a request must prove the user's identity, or an error if the access rules reject it.
// It verifies any client certificate that the rule requires.
func (c *Console) requiredMethod(r *http.Request, user, database string) (auth.Method, error) {
	client := auth.Client{User: user, Database: database, Address: clientAddress(r), Encrypted: r.TLS != nil}
	rule, err := c.deps.Access.Rule(&client)
	if err != nil {
		return "", err
	}
	if err := rule.Admit(&client, r.TLS); err != nil {
		return "", err
	}
	method := rule.Method
	switch {
	case method == auth.Trust && !c.isLocal(r):
		method = auth.Password
	case method == auth.Trust && rule.RequireCertName: // the client has proved its name
		method = auth.Certificate
	}
	if method == auth.Password && !c.acceptsPasswords(r) {
		return "", pgerror.New(pgerror.InvalidAuthorization, "user %q needs a password, which the console accepts only over TLS", user).
			WithHint("Give the node a certificate with --tls-dir, or start it with --insecure.")
	}
	return method, nil
}

func (c *Console) acceptsPasswords(r *http.Request) bool { return r.TLS != nil || c.cfg.Insecure }

// isLocal reports whether a request comes directly from a browser on this machine. A proxy on this machine also
// connects from a loopback address, but it adds forwarding headers. Some proxies add none by default, but use
// HTTP/1.0, which no browser does. A browser that a hostile site has directed here by DNS rebinding sends that site's
// name as the host.
func (c *Console) isLocal(r *http.Request) bool {
	if !c.cfg.Loopback || !r.ProtoAtLeast(1, 1) {
		return false
	}
	for name := range r.Header {
		if isForwardingHeader(name) {
			return false
		}
	}
	host := (&url.URL{Host: r.Host}).Hostname()
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func isForwardingHeader(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, "forwarded") || name == "via" || strings.HasPrefix(name, "x-envoy-") || strings.HasPrefix(name, "x-original-") ||
		strings.HasSuffix(name, "-real-ip") || strings.HasSuffix(name, "client-ip") || strings.HasSuffix(name, "-connecting-ip")
}

// clientAddress returns the address of the connection's peer. It ignores forwarding headers, which any client can
// forge.
func clientAddress(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	return peer.Addr().Unmap()
}

// checkPassword verifies a password and returns the secret that it matches. Each attempt is counted before the
// password is verified, so that concurrent guesses cannot exceed the limit.
func (c *Console) checkPassword(r *request, given credentials) (secret string, err error) {
	source := clientAddress(r.Request)
	if source.Is6() { // one host usually controls a whole /64 network
		source = netip.PrefixFrom(source, 64).Masked().Addr()
	}
	if now := c.cfg.Now(); !c.guessesByAddress.take(source.String(), now) || !c.guessesByUser.take(given.User, now) {
		return "", pgerror.New(pgerror.ConfigurationLimitExceeded, "too many failed logins").
			WithHint("Wait %.0f seconds and try again.", c.guessesByAddress.interval.Seconds())
	}
	if secret, err = c.deps.Access.Secret(r.Context(), given.User); err != nil {
		return "", err
	}
	if !auth.Verify(secret, given.Password) {
		return "", errWrongPassword(given.User)
	}
	c.guessesByAddress.refund(source.String())
	c.guessesByUser.refund(given.User)
	return secret, nil
}

func errWrongPassword(user string) error {
	return pgerror.New(pgerror.InvalidPassword, "password authentication failed for user %q", user)
}

func (c *Console) logOut(r *request) (any, error) {
	c.logins.remove(bearerToken(r.Request))
	return struct{}{}, nil
}

func bearerToken(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// authorize returns the login that a request belongs to. It fails if the access rules would not admit the request
// with the proof that the user gave. It ends the login if the role or its password has changed.
func (c *Console) authorize(r *request) (login, error) {
	token, now := bearerToken(r.Request), c.cfg.Now()
	l, ok := c.logins.use(token, now)
	if ok && !l.matches(r.catalog.Role(l.user), now) {
		c.logins.remove(token)
		ok = false
	}
	if ok {
		method, err := c.requiredMethod(r.Request, l.user, l.database)
		if err != nil || method == l.method || method == auth.Trust {
			return l, err
		}
	}
	return l, pgerror.New(pgerror.InvalidAuthorization, "your login has ended").WithHint("Log in again.")
}
