//go:build cluster

package operations

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// marked is a distinctive password that cannot appear in any output by chance.
const marked = "Zw5xSecretQ7"

// TestPasswordsNeverAppearInOutput checks that a password never appears in the server log, the audit log, traces, system
// views or error messages, whichever statement contains it.
func TestPasswordsNeverAppearInOutput(t *testing.T) {
	testcluster.Run(t, testPasswordsNeverAppearInOutput)
}

func testPasswordsNeverAppearInOutput(t *testing.T) {
	dir := t.TempDir()
	audit, trace := filepath.Join(dir, "audit.log"), filepath.Join(dir, "trace")
	node := testcluster.Start(t, 1, "--audit", audit, "--log-level", "debug", "--trace-file", trace).Nodes[0]
	conn, other := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, conn, "CREATE TABLE accounts (id int PRIMARY KEY)")
	var reported strings.Builder
	note := func(err error) {
		if err != nil {
			fmt.Fprintln(&reported, err)
		}
	}
	for _, sql := range []string{
		"CREATE ROLE ada LOGIN PASSWORD '@'", "CREATE ROLE ada LOGIN PASSWORD '@'", "ALTER ROLE ada ENCRYPTED PASSWORD '@' VALID UNTIL 'infinity'",
		"ALTER USER nobody PASSWORD '@'", "CREATE ROLE x PASSWORD '@' NONSENSE", "CREATE ROLE x PASSWORD '@' PASSWORD '@'",
		"ALTER ROLE ada PASSWORD $$@$$", "ALTER ROLE ada PASSWORD E'@'", "ALTER ROLE ada PASSWORD '@' VALID UNTIL 'never'",
		"EXPLAIN ALTER ROLE ada PASSWORD '@'", "PREPARE p AS ALTER ROLE ada PASSWORD '@'", "BEGIN; ALTER ROLE ada PASSWORD '@'; COMMIT", "ROLLBACK",
		"ALTER ROLE ada PASSWORD '@'; SELECT 1/0", "ALTER ROLE ada SET x.y = 1 PASSWORD '@'", "ALTER ROLE ada PASSWORD '@",
	} {
		open := strings.Count(sql, "'")%2 > 0 // the error quotes an unterminated string, as in PostgreSQL
		sql = strings.ReplaceAll(sql, "@", marked)
		_, err := conn.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		if open {
			continue
		}
		note(err)
		if !strings.Contains(sql, ";") {
			_, err = conn.Exec(t.Context(), sql, pgx.QueryExecModeExec)
			note(err)
		}
	}
	for _, user := range []string{"ada", "nobody"} {
		_, err := node.ConnectDSN(t.Context(), "postgres://"+user+":wrong"+marked+"@"+node.SQL+"/app?sslmode=disable")
		note(err)
	}
	for _, table := range plan.VirtualTables() {
		rows, err := other.Query(t.Context(), "SELECT * FROM ssmr."+table, pgx.QueryExecModeSimpleProtocol)
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			fmt.Fprintf(&reported, "%s\n", rows.RawValues())
		}
		note(rows.Err())
	}
	outputs := map[string]string{"messages to clients": reported.String(), "log": node.Log(1 << 20)}
	for name, file := range map[string]string{"audit log": audit, "trace": trace} {
		text, err := os.ReadFile(file)
		if err != nil && name != "trace" {
			t.Fatal(err)
		}
		outputs[name] = string(text)
	}
	for name, text := range outputs {
		for _, secret := range []string{marked, strings.ToLower(marked), "SCRAM-SHA-256$"} {
			if at := strings.Index(text, secret); at >= 0 {
				t.Errorf("%s: %s", name, text[max(0, at-200):at+len(secret)])
			}
		}
	}
	for _, line := range []string{
		`msg="schema change" node=n1 part=audit user=postgres role=postgres database=postgres`, `statement="CREATE TABLE accounts (id int PRIMARY KEY)"`,
		`msg="role change" node=n1`, `statement="CREATE ROLE ada LOGIN PASSWORD '...'"`, "msg=login ", `msg="login refused"`,
	} {
		if !strings.Contains(outputs["audit log"], line) {
			t.Errorf("the audit log has no line with %s:\n%s", line, outputs["audit log"])
		}
	}
}

// recorder is a TCP proxy that records all traffic.
type recorder struct {
	address string

	mu   sync.Mutex // guards sent
	sent [][]byte   // the bytes sent in each direction of each connection
}

func record(t *testing.T, to string) *recorder {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	r := &recorder{address: l.Addr().String()}
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer from.Close()
				peer, err := net.Dial("tcp", to)
				if err != nil {
					return
				}
				defer peer.Close()
				go r.forward(peer, from)
				r.forward(from, peer)
			}()
		}
	}()
	return r
}

func (r *recorder) forward(to, from net.Conn) {
	r.mu.Lock()
	side := len(r.sent)
	r.sent = append(r.sent, nil)
	r.mu.Unlock()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		r.mu.Lock()
		r.sent[side] = append(r.sent[side], buffer[:n]...)
		r.mu.Unlock()
		if _, failed := to.Write(buffer[:n]); err != nil || failed != nil {
			_ = to.(*net.TCPConn).CloseWrite()
			return
		}
	}
}

// find reports whether the recorded traffic contains text, and returns the total number of bytes recorded.
func (r *recorder) find(text string) (found bool, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, side := range r.sent {
		found = found || bytes.Contains(side, []byte(text))
		size += len(side)
	}
	return found, size
}

// TestTLSLeavesNoPlaintext checks that, with TLS, no row value, statement or password appears in plaintext in the
// traffic between three nodes and a client.
func TestTLSLeavesNoPlaintext(t *testing.T) {
	t.Parallel()
	dir := harness.Certificates(t, []string{"n1", "n2", "n3"}, nil)
	cluster := harness.Prepare(t, 3, "--tls-dir", dir, "--access", "hostssl all ada all scram-sha-256; host all all localhost trust")
	var wires []*recorder
	var nodes []string
	for node := range strings.SplitSeq(cluster.Nodes[0].Argument("--cluster-nodes"), ",") {
		name, address, _ := strings.Cut(node, "=")
		wires = append(wires, record(t, address))
		nodes = append(nodes, name+"="+wires[len(wires)-1].address)
		cluster.Nodes[len(nodes)-1].Configure("--cluster-listen", address)
	}
	for _, n := range cluster.Nodes {
		n.Configure("--cluster-nodes", strings.Join(nodes, ","))
		n.Start()
	}
	for _, n := range cluster.Nodes {
		n.WaitReady(startLimit)
	}
	harness.MustExec(t, harness.Connect(t, cluster.Nodes[0]), "CREATE USER ada PASSWORD '"+marked+"'")
	harness.MustExec(t, harness.Connect(t, cluster.Nodes[0]), "GRANT CREATE ON SCHEMA public TO ada")
	client := record(t, cluster.Nodes[1].SQL)
	ctx := harness.StepContext(t)
	conn, err := pgx.Connect(ctx, "postgres://ada:"+marked+"@"+client.address+"/postgres?sslmode=verify-full&sslrootcert="+filepath.Join(dir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	cluster.Nodes[2].Kill() // so that catch-up traffic is recorded too
	harness.MustExec(t, conn, "CREATE TABLE marked_table (id int PRIMARY KEY, name text)")
	for i := range 50 {
		harness.MustExec(t, conn, "INSERT INTO marked_table VALUES ($1, $2)", i, "marked value")
	}
	harness.MustExec(t, conn, "UPDATE marked_table SET name = name || ' again' WHERE id > 10")
	cluster.Nodes[2].Start()
	cluster.Nodes[2].WaitReady(startLimit)
	for _, n := range cluster.Nodes {
		var rows int
		if err := harness.Connect(t, n).QueryRow(ctx, "SELECT count(*) FROM marked_table WHERE name LIKE 'marked value%'").Scan(&rows); err != nil || rows != 50 {
			t.Errorf("%s: %d rows, %v", n.Name, rows, err)
		}
	}
	total := 0
	for _, wire := range append(wires, client) {
		for _, text := range []string{"marked value", "marked_table", "INSERT", marked} {
			found, size := wire.find(text)
			if total += size; found {
				t.Errorf("%q is visible in plaintext", text)
			}
		}
	}
	if total < 100_000 {
		t.Errorf("only %d bytes were captured", total)
	}
	// As a control, check that the recorder does find text in an unencrypted connection.
	plain := record(t, cluster.Nodes[0].SQL)
	open, err := pgx.Connect(ctx, "postgres://postgres@"+plain.address+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close(ctx)
	harness.MustExec(t, open, "SELECT * FROM marked_table")
	if found, _ := plain.find("marked value again"); !found {
		t.Error("the capture sees no plaintext even without TLS")
	}
}
