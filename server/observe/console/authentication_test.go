package console

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestLoginRules(t *testing.T) {
	const (
		trust, scram       = "host all all all trust", "host all all all scram-sha-256"
		ok, noTLS, refused = `"token"`, "only over TLS", "password authentication failed"
	)
	local := Config{Loopback: true}
	for _, tt := range []struct {
		name           string
		cfg            Config
		rule           string
		user, password string
		options        []option
		want           string
	}{
		{"trust", local, trust, "ada", "", nil, ok},
		{"trust, IPv4 host", local, trust, "ada", "", []option{host("127.0.0.1:8433")}, ok},
		{"trust, IPv6 host", local, trust, "ada", "", []option{host("[::1]:8433")}, ok},
		{"trust, no such role", local, trust, "me", "", nil, "28000"},
		{"trust, no LOGIN attribute", local, trust, "pg_monitor", "", nil, "not permitted to log in"},
		{"trust, exposed listener", Config{}, trust, "ada", "", nil, noTLS},
		{"trust, DNS rebinding", local, trust, "ada", "", []option{host("evil.example:8433")}, noTLS},
		{"trust, host that resembles loopback", local, trust, "ada", "", []option{host("localhost.evil.example")}, noTLS},
		{"trust, host that resembles an address", local, trust, "ada", "", []option{host("127.0.0.1.evil.example")}, noTLS},
		{"trust, Forwarded", local, trust, "ada", "", []option{header("Forwarded", "for=127.0.0.1")}, noTLS},
		{"trust, empty X-Forwarded-For", local, trust, "ada", "", []option{header("X-Forwarded-For", "")}, noTLS},
		{"trust, X-Real-IP", local, trust, "ada", "", []option{header("X-Real-IP", "10.0.0.1")}, noTLS},
		{"trust, Via", local, trust, "ada", "", []option{header("Via", "1.1 proxy")}, noTLS},
		{"trust, Envoy", local, trust, "ada", "", []option{header("X-Envoy-External-Address", "10.0.0.1")}, noTLS},
		{"trust, HTTP/1.0", local, trust, "ada", "", []option{func(r *http.Request) { r.ProtoMinor = 0 }}, noTLS},
		{"trust that does not count, no password", Config{Insecure: true}, trust, "ada", "", nil, refused},
		{"trust that does not count, no such role", Config{}, trust, "me", "", []option{encrypted}, refused},
		{"trust that does not count, password", Config{}, trust, "ada", "secret", []option{encrypted}, ok},
		{"password", Config{}, scram, "ada", "secret", []option{encrypted}, ok},
		{"password without TLS", local, scram, "ada", "secret", nil, noTLS},
		{"password with a forged scheme", local, scram, "ada", "secret", []option{header("X-Forwarded-Proto", "https")}, noTLS},
		{"password, insecure", Config{Insecure: true}, scram, "ada", "secret", nil, ok},
		{"wrong password", local, scram, "ada", "Secret", []option{encrypted}, refused},
		{"role without a password", local, scram, "postgres", "", []option{encrypted}, refused},
		{"reject", local, "host all ada all reject", "ada", "secret", []option{encrypted}, "access rules reject"},
		{"other database", local, "host sales all all trust", "ada", "", nil, "no access rule"},
		{"other address", local, "host all all 10.0.0.0/8 trust", "ada", "", []option{header("X-Forwarded-For", "10.0.0.1")}, "no access rule"},
		{"hostssl without TLS", local, "hostssl all all all trust", "ada", "", nil, "no access rule"},
		{"certificate", Config{}, "hostssl all all all cert", "ada", "", []option{certificateOf("ada")}, ok},
		{"another's certificate", Config{}, "hostssl all all all cert", "ada", "", []option{certificateOf("bob")}, "certificate authentication failed"},
		{"trust, certificate of no role", local, trust + " clientcert=verify-full", "me", "", []option{certificateOf("me")}, "does not exist"},
		{"missing certificate", Config{}, scram + " clientcert=verify-ca", "ada", "secret", []option{encrypted}, "requires a valid client certificate"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFixture(t, tt.cfg, tt.rule).send("POST", "/api/login", credentials{User: tt.user, Password: tt.password}, tt.options...)
			if !strings.Contains(r.Body.String(), tt.want) || (r.Code == http.StatusOK) != (tt.want == ok) {
				t.Errorf("got %d %s, want %s", r.Code, r.Body, tt.want)
			}
		})
	}
}

func TestLoginEnds(t *testing.T) {
	sql := func(statements ...string) func(*fixture, option) {
		return func(f *fixture, _ option) { f.exec(statements...) }
	}
	for name, end := range map[string]func(*fixture, option){
		"dropped role":     sql("DROP ROLE ada"),
		"recreated role":   sql("DROP ROLE ada", "CREATE USER ada SUPERUSER PASSWORD 'secret'"),
		"changed password": sql("ALTER ROLE ada PASSWORD 'other'"),
		"NOLOGIN":          sql("ALTER ROLE ada NOLOGIN"),
		"logout":           func(f *fixture, ada option) { f.send("DELETE", "/api/login", nil, ada) },
		"idle":             func(f *fixture, _ option) { f.now = f.now.Add(loginIdleTimeout + time.Second) },
		"lifetime": func(f *fixture, ada option) {
			for end := f.now.Add(loginLifetime); !f.now.After(end); f.now = f.now.Add(loginIdleTimeout) {
				member[section](f.t, f.send("GET", "/api/cluster", nil, ada), "nodes")
			}
		},
		"too many logins": func(f *fixture, _ option) {
			f.now = f.now.Add(time.Second)
			for range maxLoginsPerUser {
				f.as("ada", "secret")
			}
		},
	} {
		for _, method := range []string{"trust", "scram-sha-256"} {
			t.Run(name+"/"+method, func(t *testing.T) {
				f := newFixture(t, Config{Loopback: true, Insecure: true}, "host all all all "+method)
				ada := f.as("ada", "secret")
				f.exec("GRANT pg_monitor TO ada") // other changes of the role do not end the login
				member[section](t, f.send("GET", "/api/cluster", nil, ada), "nodes")
				end(f, ada)
				if r := f.send("GET", "/api/cluster", nil, ada); r.Code != http.StatusUnauthorized {
					t.Errorf("got %d %s", r.Code, r.Body)
				}
			})
		}
	}
}

func TestExpiredPasswordEndsLogin(t *testing.T) {
	f := newFixture(t, Config{})
	ada := f.as("ada", "secret", encrypted)
	f.exec("ALTER ROLE ada VALID UNTIL '2029-01-01'")
	if r := f.send("GET", "/api/cluster", nil, ada, encrypted); r.Code != http.StatusUnauthorized {
		t.Errorf("got %d %s", r.Code, r.Body)
	}
}

func TestEveryRequestMustSatisfyTheRules(t *testing.T) {
	f := newFixture(t, Config{Loopback: true}, "host all all localhost trust", "host all all 10.0.0.0/8 scram-sha-256")
	trusted, proved := f.as("ada", ""), f.as("ada", "secret", from("10.0.0.1:1"), encrypted)
	for name, options := range map[string][]option{
		"trusted, through a proxy": {trusted, encrypted, header("X-Forwarded-For", "10.0.0.1")},
		"trusted, other host name": {trusted, encrypted, host("evil.example")},
		"trusted, remote":          {trusted, encrypted, from("10.0.0.1:1")},
		"proved, without TLS":      {proved, from("10.0.0.1:1")},
		"proved, other network":    {proved, encrypted, from("192.0.2.1:1")},
	} {
		if r := f.send("GET", "/api/cluster", nil, options...); r.Code != http.StatusUnauthorized {
			t.Errorf("%s: got %d %s", name, r.Code, r.Body)
		}
	}
}

func TestGuessingIsThrottled(t *testing.T) {
	var audit bytes.Buffer
	f := newFixture(t, Config{Insecure: true, Audit: slog.New(slog.NewTextHandler(&audit, nil))})
	try := func(password, address string, want int) {
		t.Helper()
		if r := f.send("POST", "/api/login", credentials{User: "ada", Password: password}, from(address)); r.Code != want {
			t.Fatalf("%s from %s: got %d %s, want %d", password, address, r.Code, r.Body, want)
		}
	}
	for range 2 * f.guessesByAddress.burst {
		try("secret", "[2001:db8::1]:1", http.StatusOK)
	}
	for i := range f.guessesByAddress.burst {
		try("guess", fmt.Sprintf("[2001:db8::%d]:1", i+1), http.StatusUnauthorized)
	}
	for range 2 * f.guessesByUser.burst {
		try("secret", "[2001:db8::99]:1", http.StatusTooManyRequests)
	}
	try("secret", "10.0.0.1:1", http.StatusOK)

	f.now = f.now.Add(time.Minute)
	try("secret", "[2001:db8::1]:1", http.StatusOK)
	for i := range f.guessesByUser.burst {
		try("guess", fmt.Sprintf("10.0.1.%d:1", i), http.StatusUnauthorized)
	}
	try("secret", "10.0.2.1:1", http.StatusTooManyRequests)

	if log := audit.String(); !strings.Contains(log, `msg="login refused" user=ada`) || !strings.Contains(log, "msg=login user=ada") ||
		strings.Contains(log, "secret") || strings.Contains(log, "guess") {
		t.Errorf("audit log:\n%s", log)
	}
}

func TestTablesAreBounded(t *testing.T) {
	now := time.Now()
	guesses := throttle{burst: 1, interval: time.Second}
	for i := range maxThrottledKeys + 1 {
		if got := guesses.take(fmt.Sprint(i), now); got != (i < maxThrottledKeys) {
			t.Fatalf("key %d: got %t", i, got)
		}
	}
	if !guesses.take("later", now.Add(time.Second)) || len(guesses.fullAt) != 1 {
		t.Errorf("the throttle kept %d keys", len(guesses.fullAt))
	}
	var logins loginTable
	for i := range maxLogins + 1 {
		if _, err := logins.add(login{user: fmt.Sprint(i)}, now); (err == nil) != (i < maxLogins) {
			t.Fatalf("login %d: got %v", i, err)
		}
	}
	if _, err := logins.add(login{}, now.Add(2*loginIdleTimeout)); err != nil {
		t.Errorf("expired logins still count: %v", err)
	}
}

func TestUnknownDatabase(t *testing.T) {
	r := newFixture(t, Config{Loopback: true}).send("POST", "/api/login", credentials{User: "postgres", Database: "postgers"})
	if r.Code == http.StatusOK || !strings.Contains(r.Body.String(), "3D000") {
		t.Errorf("got %d %s, want 3D000", r.Code, r.Body)
	}
}
