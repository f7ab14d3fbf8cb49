package console

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// maxLogins limits all logins; further ones are rejected. maxLoginsPerUser limits those of one user; a further
	// one replaces the user's least recently used login.
	maxLogins        = 1024
	maxLoginsPerUser = 32
	// A login ends after loginIdleTimeout without a request, and after loginLifetime in any case.
	loginIdleTimeout = 30 * time.Minute
	loginLifetime    = 12 * time.Hour
)

// login is an authenticated user.
type login struct {
	user, database string
	method         auth.Method
	// role and secret are the role's ID and password verifier at the time of the login.
	role          object.RoleID
	secret        string
	started, used time.Time
}

// matches reports whether the role that now has the user's name, which may be nil, is still the one that logged in
// and has the same valid password.
func (l *login) matches(r *catalog.Role, now time.Time) bool {
	if r == nil {
		return false
	}
	expired := l.method == auth.Password && !r.ValidUntil.IsZero() && now.After(r.ValidUntil)
	return r.ID == l.role && r.Secret == l.secret && !expired
}

func (l *login) expired(now time.Time) bool {
	return now.Sub(l.used) > loginIdleTimeout || now.Sub(l.started) > loginLifetime
}

// tokenHash identifies a login. Tokens are hashed so that the time of a lookup reveals nothing about them.
type tokenHash [sha256.Size]byte

func hashToken(token string) tokenHash { return sha256.Sum256([]byte(token)) }

// loginTable holds the logins of one node. The zero value is empty and ready to use.
type loginTable struct {
	mu     sync.Mutex
	logins map[tokenHash]*login // guarded by mu
}

// add records a login and returns its token.
func (t *loginTable) add(l login, now time.Time) (token string, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.logins == nil {
		t.logins = make(map[tokenHash]*login)
	}
	maps.DeleteFunc(t.logins, func(_ tokenHash, other *login) bool { return other.expired(now) })
	var oldest tokenHash
	count := 0
	for hash, other := range t.logins {
		if other.user == l.user {
			if count++; count == 1 || other.used.Before(t.logins[oldest].used) {
				oldest = hash
			}
		}
	}
	if count >= maxLoginsPerUser {
		delete(t.logins, oldest)
	}
	if len(t.logins) >= maxLogins {
		return "", pgerror.New(pgerror.TooManyConnections, "too many console logins")
	}
	token = rand.Text()
	l.started, l.used = now, now
	t.logins[hashToken(token)] = &l
	return token, nil
}

// use returns the login of a token and restarts its idle timeout.
func (t *loginTable) use(token string, now time.Time) (login, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.logins[hashToken(token)]
	if l == nil || l.expired(now) {
		return login{}, false
	}
	l.used = now
	return *l, true
}

func (t *loginTable) remove(token string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.logins, hashToken(token))
}
