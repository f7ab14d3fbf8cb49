package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func writePassword(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// execAs waits until the node serves clients, and runs a statement in a new session.
func execAs(t *testing.T, n *harness.Node, user, password, sql string) error {
	poll.Until(t, "the node is ready", func() bool {
		status, _, _ := n.Get(t.Context(), "/readyz")
		return status == 200
	})
	conn, err := n.ConnectDSN(t.Context(), fmt.Sprintf("postgres://%s:%s@%s/postgres?sslmode=disable", user, password, n.SQL))
	if err != nil {
		return err
	}
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), sql)
	return err
}

func wantOnlyPassword(t *testing.T, n *harness.Node, right string) {
	t.Helper()
	for _, user := range []string{"postgres", "nobody"} {
		for _, password := range []string{"", "first", "second"} {
			err := execAs(t, n, user, password, "SELECT 1")
			if valid := user == "postgres" && password == right; valid && err != nil || !valid && harness.SQLState(err) != "28P01" {
				t.Errorf("login as %s with %q returned %v, and the password of postgres is %q", user, password, err, right)
			}
		}
	}
}

func restartNode(n *harness.Node) {
	n.Terminate()
	n.Start()
}

func TestFirstPassword(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "password")
		c := testcluster.Prepare(t, 3, "--password-file", file)
		first := c.Nodes[0]
		for attempt := range 3 { // a failed start must not make the next one look like an upgrade
			if attempt == 2 {
				writePassword(t, file, "\n")
			}
			first.Start()
			if first.WaitExit(time.Minute) == 0 || !strings.Contains(first.Log(1), "password-file") {
				t.Fatalf("a new node without a password logged %s", first.Log(1))
			}
		}

		writePassword(t, file, "\ufefffirst\r\n")
		for _, n := range c.Nodes {
			n.Start()
		}
		for _, n := range c.Nodes {
			wantOnlyPassword(t, n, "first")
		}
		if err := execAs(t, first, "postgres", "first", "ALTER ROLE postgres PASSWORD 'second'"); err != nil {
			t.Fatal(err)
		}
		restartNode(first)
		wantOnlyPassword(t, first, "second")
		os.Remove(file)
		restartNode(first)
		wantOnlyPassword(t, first, "second")
	})
}

func TestFirstPasswordAfterUpgrade(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		file, backups := filepath.Join(t.TempDir(), "password"), "file://"+t.TempDir()
		n := testcluster.Start(t, 1).Nodes[0]
		n.Configure("--password-file", file)
		for range 2 {
			restartNode(n)
			if err := execAs(t, n, "postgres", "", "BACKUP TO '"+backups+"'"); err != nil {
				t.Fatalf("an existing node without the file no longer trusts local clients: %v", err)
			}
		}
		writePassword(t, file, "first")
		restartNode(n)
		wantOnlyPassword(t, n, "first")

		// The superuser has no password in the backup.
		if err := execAs(t, n, "postgres", "first", "RESTORE FROM '"+backups+"'"); err != nil {
			t.Fatal(err)
		}
		wantOnlyPassword(t, n, "first")
	})
}

func TestFirstPasswordArrivesLate(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "password")
		n := testcluster.Prepare(t, 1, "--password-file", file, "--access", "host all all all scram-sha-256").Nodes[0]
		n.Start()
		wantOnlyPassword(t, n, "not set")
		writePassword(t, file, "first")
		n.WaitLog("set the first password")
		wantOnlyPassword(t, n, "first")
	})
}
