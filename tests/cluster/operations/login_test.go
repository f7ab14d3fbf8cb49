//go:build cluster

package operations

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestLogins checks that every node authenticates users by the first matching access rule, and returns PostgreSQL's
// errors.
func TestLogins(t *testing.T) { testcluster.Run(t, testLogins) }

func testLogins(t *testing.T) {
	dir := harness.Certificates(t, []string{"n1", "n2", "n3"}, []string{"ada", "eve"})
	rules := "host postgres postgres localhost trust; hostssl sealed all all cert; hostssl all all all scram-sha-256; host plain ada all scram-sha-256; host plain all all reject"
	cluster := testcluster.Start(t, 3, "--tls-dir", dir, "--access", rules)
	admin, err := cluster.Nodes[0].Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close(t.Context())
	for _, sql := range []string{"CREATE USER ada PASSWORD 'lovelace'", "CREATE ROLE eve PASSWORD 'apple'", "CREATE DATABASE app", "CREATE DATABASE sealed", "CREATE DATABASE plain"} {
		if _, err := admin.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	ca := "&sslrootcert=" + filepath.Join(dir, "ca.crt")
	shown := func(user string) string {
		file := filepath.Join(dir, "client."+user)
		return ca + "&sslcert=" + file + ".crt&sslkey=" + file + ".key"
	}
	for i, tt := range []struct{ user, database, options, code string }{
		{"ada:lovelace", "app", "sslmode=verify-full" + ca, ""},
		{"ada:lovelace", "app", "sslmode=verify-full&channel_binding=require" + ca, ""},
		{"ada:lovelace", "plain", "sslmode=disable", ""},
		{"ada:wrong", "app", "sslmode=verify-full" + ca, "28P01"},
		{"nobody:wrong", "app", "sslmode=verify-full" + ca, "28P01"},
		{"eve:apple", "app", "sslmode=verify-full" + ca, "28000"}, // eve lacks the LOGIN attribute
		{"eve:apple", "plain", "sslmode=disable", "28000"},
		{"ada:lovelace", "app", "sslmode=disable", "28000"},
		{"ada", "sealed", "sslmode=verify-full" + shown("ada"), ""},
		{"ada", "sealed", "sslmode=verify-full" + shown("eve"), "28000"},
		{"ada", "sealed", "sslmode=verify-full" + ca, "28000"},
	} {
		node := cluster.Nodes[i%3]
		got := ""
		conn, err := node.ConnectDSN(t.Context(), "postgres://"+tt.user+"@"+node.SQL+"/"+tt.database+"?"+tt.options)
		if err == nil {
			conn.Close(t.Context())
		} else if e := new(pgconn.PgError); errors.As(err, &e) {
			got = e.Code
		} else {
			got = err.Error()
		}
		if got != tt.code {
			t.Errorf("%s at %s, database %s, %s: %s, not %q", tt.user, node.Name, tt.database, tt.options, got, tt.code)
		}
	}
}

// TestPublicListenerNeedsAuthentication checks that a node does not start with an unauthenticated listener on a public address, unless
// --insecure is given.
func TestPublicListenerNeedsAuthentication(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	wantStartFailure(t, "--insecure", "--data-dir", data, "--listen", "0.0.0.0:0", "--access", "host all all all trust")
	wantStartFailure(t, "certificates", "--data-dir", data, "--listen", "127.0.0.1:0", "--cluster-nodes", "n1=192.0.2.1:5441,n2=192.0.2.2:5441")
	wantStartFailure(t, `"cluster.listen"`, "--data-dir", data, "--listen", "127.0.0.1:0", "--cluster-listen", "0.0.0.0:5441", "--cluster-nodes", "n1=127.0.0.1:5441,n2=127.0.0.1:5442")
	wantStartFailure(t, `"debug-listen"`, "--data-dir", data, "--listen", "127.0.0.1:0", "--debug-listen", ":6060")
	node := harness.Prepare(t, 1).Nodes[0]
	_, port, _ := strings.Cut(node.SQL, ":")
	node.Configure("--listen", "0.0.0.0:"+port, "--access", "host all all all trust", "--insecure")
	node.Start()
	node.WaitReady(60 * time.Second)
	if log := node.Log(20); !strings.Contains(log, "insecure:") {
		t.Errorf("the log does not warn that the node is exposed: %s", log)
	}
}

// TestPasswordLoginWithoutMajority checks that an operator can log in with a password, over SQL and to the console,
// while the other nodes are down. A node that is starting must not claim that the password is wrong.
func TestPasswordLoginWithoutMajority(t *testing.T) {
	testcluster.Run(t, testPasswordLoginWithoutMajority)
}

func testPasswordLoginWithoutMajority(t *testing.T) {
	rules := "host all postgres localhost trust; host all ada all scram-sha-256; host all +staff all scram-sha-256"
	cluster := testcluster.Start(t, 3, "--timing-leader-wait", "4s", "--access", rules, "--insecure")
	left := cluster.Nodes[0]
	harness.MustExec(t, harness.Connect(t, left), "CREATE USER ada PASSWORD 'right'; CREATE ROLE staff; CREATE USER bob PASSWORD 'right' IN ROLE staff")
	queryInt(t, left, "SELECT count(checksum) FROM ssmr.replicas") // waits until this node's replica has the roles
	logIn := func(credentials string) error {
		conn, err := left.ConnectDSN(harness.StepContext(t), "postgres://"+credentials+"@"+left.SQL+"/postgres?sslmode=disable")
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		_, err = conn.Exec(harness.StepContext(t), "SELECT * FROM ssmr.nodes")
		return err
	}
	browser := &http.Client{Transport: &http.Transport{DialContext: left.Dial, DisableKeepAlives: true}}
	check := func(when string) {
		t.Helper()
		for credentials, want := range map[string]string{"ada:right": "", "bob:right": "", "ada:wrong": "28P01", "nobody:right": "28000"} {
			if err := logIn(credentials); (err == nil) != (want == "") || err != nil && harness.SQLState(err) != want {
				t.Errorf("%s, %s: got %v, want %q", when, credentials, err, want)
			}
		}
		for password, want := range map[string]int{"right": http.StatusOK, "wrong": http.StatusUnauthorized} {
			response, err := browser.Post("http://"+left.HTTP+"/api/login", "application/json", strings.NewReader(`{"user": "bob", "password": "`+password+`"}`))
			if err != nil {
				t.Fatal(err)
			}
			if response.Body.Close(); response.StatusCode != want {
				t.Errorf("%s, the console answered the %s password with %s", when, password, response.Status)
			}
		}
	}
	cluster.Nodes[1].Kill()
	cluster.Nodes[2].Kill()
	check("after losing the majority")

	left.Kill()
	left.Start()
	poll.NoError(t, "both roles can log in", func() error {
		ada, bob := logIn("ada:right"), logIn("bob:right")
		for _, err := range []error{ada, bob} {
			if e, _ := errors.AsType[*pgconn.PgError](err); e != nil && e.Code != "57P03" {
				t.Fatalf("during startup: %v", err)
			}
		}
		return errors.Join(ada, bob)
	})
	check("after a restart")
}
