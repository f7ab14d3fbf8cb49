//go:build integration

package protocol

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var scripts = flag.Int("scripts", 60, "how many random scripts are sent")

// TestRandomMessages sends the same random transaction-related messages to ssmr and to PostgreSQL, and checks that
// the responses are identical.
func TestRandomMessages(t *testing.T) {
	if *postgres {
		t.Skip("this test always compares with PostgreSQL")
	}
	ours, theirs := harness.Start(t, 1).Nodes[0].SQL, harness.StartPostgres(t, 1)
	from := testrand.Seed(t)
	for i := range uint64(*scripts) {
		if !sameAnswers(t, from+i, ours, theirs) {
			t.Fatalf("reproduce the script with TEST_SEED=%d and -scripts=1", from+i)
		}
	}
}

// sameAnswers sends one random script to both servers and compares the responses after each exchange.
func sameAnswers(t *testing.T, seed uint64, ours, theirs string) bool {
	t.Helper()
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	a, b := connect(t, ours, "postgres", "postgres"), connect(t, theirs, "postgres", "postgres")
	defer closing(a)
	defer closing(b)
	setup := []string{"Query DROP TABLE IF EXISTS r", "Query CREATE TABLE r (id int PRIMARY KEY, n int)",
		"Query INSERT INTO r SELECT g, g FROM generate_series(1, 8) AS g"}
	exchange(t, a, setup)
	exchange(t, b, setup)
	var history []string
	for range 40 {
		lines := g.exchange()
		history = append(history, lines...)
		got, want := exchange(t, a, lines), exchange(t, b, lines)
		g.failed = strings.HasSuffix(want, "ZE\n")
		if got != want {
			t.Errorf("%s\n  ssmr:\n%s\n  PostgreSQL:\n%s", strings.Join(history, "\n"), got, want)
			return false
		}
	}
	return true
}

func closing(p *pgproto3.Frontend) {
	p.Send(&pgproto3.Terminate{})
	_ = p.Flush()
}

// exchange sends the messages for the given script lines and returns the responses.
func exchange(t *testing.T, p *pgproto3.Frontend, lines []string) string {
	t.Helper()
	ready := 0
	for _, line := range lines {
		m := message(t, line)
		switch m.(type) {
		case *pgproto3.Query, *pgproto3.Sync:
			ready++
		}
		p.Send(m)
	}
	if err := p.Flush(); err != nil {
		t.Fatal(err)
	}
	return receive(t, p, ready)
}

// generator generates random protocol messages as script lines.
type generator struct {
	*rand.Rand
	// failed is true while the transaction is aborted. In that state PostgreSQL keeps the portals but treats them
	// like empty queries, so the generator avoids them.
	failed bool
}

func (g *generator) one(list ...string) string { return list[g.IntN(len(list))] }

// chain returns " AND CHAIN", or "" in an aborted transaction. After an abort, ssmr always keeps the transaction
// modes. PostgreSQL keeps them only if they were inherited through AND CHAIN, and not if BEGIN set them.
func (g *generator) chain() string {
	if g.failed {
		return ""
	}
	return " AND CHAIN"
}

// statement returns a random statement that both systems treat the same way in any context.
func (g *generator) statement() string {
	id, n := g.IntN(12)+1, g.IntN(5)
	switch g.IntN(26) {
	case 0, 1:
		return g.one("BEGIN", "BEGIN", "START TRANSACTION", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL SERIALIZABLE")
	case 2, 3:
		return g.one("COMMIT", "COMMIT", "END", "COMMIT"+g.chain())
	case 4:
		return g.one("ROLLBACK", "ROLLBACK", "ABORT", "ROLLBACK"+g.chain())
	case 5, 6:
		return "SAVEPOINT " + g.one("a", "b")
	case 7, 8:
		return "ROLLBACK TO " + g.one("a", "b")
	case 9:
		return "RELEASE " + g.one("a", "b")
	case 10, 11:
		return fmt.Sprintf("INSERT INTO r VALUES (%d, %d)", id, n)
	case 12:
		return fmt.Sprintf("UPDATE r SET n = n + %d WHERE id <= %d", n, id)
	case 13:
		return fmt.Sprintf("DELETE FROM r WHERE id = %d", id)
	case 14:
		return fmt.Sprintf("INSERT INTO r VALUES (%d, 1) ON CONFLICT (id) DO UPDATE SET n = r.n * 2 RETURNING n", id)
	case 15, 16:
		return g.one("SELECT id, n FROM r ORDER BY id", "SELECT count(*), sum(n) FROM r", fmt.Sprintf("SELECT n FROM r WHERE id = %d", id))
	case 17:
		return g.one("SELECT 1 / (g - 1) FROM generate_series(1, 1) AS g", "SELECT nothing", "SELEC 1", "SELECT 1 / 0")
	case 18:
		return fmt.Sprintf("SET %s application_name = 'n%d'", g.one("", "LOCAL", "SESSION"), n)
	case 19:
		return g.one("SHOW application_name", "SHOW transaction_read_only", "RESET application_name")
	case 20:
		return "SET TRANSACTION " + g.one("READ ONLY", "READ WRITE", "READ ONLY")
	case 21:
		return fmt.Sprintf("DECLARE %s NO SCROLL CURSOR FOR SELECT id, n FROM r ORDER BY id", g.one("c", "d"))
	case 22, 23:
		return g.one("FETCH", "FETCH", "MOVE") + " " + g.one("1", "2", "ALL", "NEXT", "RELATIVE 2") + " FROM " + g.one("c", "d", "p", "q")
	case 24:
		return g.one("CLOSE c", "CLOSE d", "CLOSE ALL", "DEALLOCATE ALL", "DISCARD PLANS")
	}
	return fmt.Sprintf("SELECT id FROM r WHERE id <= %d ORDER BY id FOR %s", n, g.one("UPDATE", "SHARE"))
}

// exchange returns either a simple query or extended protocol messages that end with Sync.
func (g *generator) exchange() []string {
	if g.IntN(5) < 2 {
		var list []string
		for range g.IntN(3) + 1 {
			list = append(list, g.statement())
		}
		return []string{"Query " + strings.Join(list, "; ")}
	}
	var lines []string
	for range g.IntN(4) + 1 {
		lines = append(lines, g.extended()...)
	}
	return append(lines, "Sync")
}

// extended returns the messages for one random step of the extended protocol.
func (g *generator) extended() []string {
	portal, named, rows := g.one("_", "_", "p", "q"), g.one("p", "q", "c"), g.one("0", "0", "1", "2")
	kind := g.IntN(8)
	if g.failed {
		kind = max(kind, 3)
	}
	switch kind {
	case 0:
		return []string{"Execute " + named + " " + rows}
	case 1:
		return []string{"Close P " + named}
	case 2:
		return []string{"Describe P " + named}
	case 3:
		return []string{"Parse s - " + g.statement(), "Describe S s", "Close S s"}
	}
	lines := []string{"Parse _ - " + g.statement(), "Bind " + portal + " _ - -"}
	if g.IntN(2) == 0 {
		lines = append(lines, "Describe P "+portal)
	}
	return append(lines, "Execute "+portal+" "+rows)
}
