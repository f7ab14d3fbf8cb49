//go:build integration

package drivers

import (
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// inOwnSchema makes the sessions create their objects in a new schema, and returns a function that drops it. The
// enum types must not stay in the shared server, because some ORMs try to drop enums that they do not know.
func inOwnSchema(t *testing.T, conns ...*pgx.Conn) (drop func()) {
	must(t, conns[0], "CREATE SCHEMA go_labels")
	for _, conn := range conns {
		must(t, conn, "SET search_path = go_labels")
	}
	return func() { must(t, conns[0], "DROP SCHEMA go_labels CASCADE") }
}

// TestRenameEnumLabelWithConcurrentSessions checks that no row shows the old label after ALTER TYPE ... RENAME VALUE, whatever
// other sessions do concurrently.
func TestRenameEnumLabelWithConcurrentSessions(t *testing.T) {
	changer, other := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeDescribeExec)
	defer inOwnSchema(t, changer, other)()
	must(t, changer, "CREATE TYPE go_phase AS ENUM ('a')")
	must(t, changer, "CREATE TABLE go_phases (p go_phase)")

	// As in PostgreSQL, an object that is created concurrently follows the rename, whichever commits first.
	must(t, changer, "BEGIN")
	must(t, changer, "ALTER TYPE go_phase RENAME VALUE 'a' TO 'x'")
	must(t, other, "CREATE TABLE go_early AS SELECT 'a'::go_phase")
	must(t, other, "CREATE VIEW go_seen AS SELECT 'a'::go_phase")
	must(t, other, "CREATE DOMAIN go_begun AS go_phase DEFAULT 'a'")
	must(t, changer, "COMMIT")

	must(t, other, "BEGIN")
	must(t, other, "CREATE TABLE go_late AS SELECT 'x'::go_phase")
	must(t, changer, "ALTER TYPE go_phase RENAME VALUE 'x' TO 'b'")
	must(t, other, "COMMIT")
	must(t, other, "CREATE TABLE go_default (p go_begun)")
	must(t, other, "INSERT INTO go_default DEFAULT VALUES")

	wire := other.PgConn().Frontend() // a parameter is bound before the rename
	exchange := func(last pgproto3.BackendMessage, messages ...pgproto3.FrontendMessage) {
		t.Helper()
		for _, m := range messages {
			wire.Send(m)
		}
		for err := wire.Flush(); ; {
			var m pgproto3.BackendMessage
			if err == nil {
				m, err = other.PgConn().ReceiveMessage(limited(t))
			}
			if _, failed := m.(*pgproto3.ErrorResponse); failed || err != nil {
				t.Fatal(m, err)
			}
			if reflect.TypeOf(m) == reflect.TypeOf(last) {
				return
			}
		}
	}
	exchange(&pgproto3.BindComplete{}, &pgproto3.Parse{Query: "INSERT INTO go_phases VALUES ($1)"}, &pgproto3.Bind{Parameters: [][]byte{[]byte("b")}}, &pgproto3.Flush{})
	must(t, changer, "ALTER TYPE go_phase RENAME VALUE 'b' TO 'c'")
	exchange(&pgproto3.ReadyForQuery{}, &pgproto3.Execute{}, &pgproto3.Sync{})

	var labels string
	const query = `SELECT string_agg(p::text, ' ')
		FROM (TABLE go_phases UNION ALL TABLE go_early UNION ALL TABLE go_seen UNION ALL TABLE go_late UNION ALL TABLE go_default) x`
	if err := changer.QueryRow(limited(t), query).Scan(&labels); err != nil || labels != "c c c c c" {
		t.Errorf("the rows have the labels %q; %v", labels, err)
	}
}

// TestEnumLabelsInDefinitions renames labels that a policy has in an array, and that a view has in an escape string.
func TestEnumLabelsInDefinitions(t *testing.T) {
	conn := connect(t, pgx.QueryExecModeExec)
	defer inOwnSchema(t, conn)()
	must(t, conn, "CREATE TYPE go_grade AS ENUM ('a', 'b', 'c')")
	must(t, conn, "CREATE TABLE go_grades (g go_grade)")
	must(t, conn, "CREATE POLICY seen ON go_grades USING (g = ANY ('{a}') AND EXISTS (SELECT WHERE 'c' = 'c'))")
	must(t, conn, `CREATE VIEW go_escaped AS SELECT E'\x62'::go_grade AS g`)
	for _, label := range []string{"a", "b", "c"} {
		must(t, conn, "ALTER TYPE go_grade RENAME VALUE '"+label+"' TO 'z"+label+"'")
	}
	const query = `SELECT g::text || ' ' || (SELECT string_agg(m[1], ' ') FROM regexp_matches(qual, '''(.*?)''', 'g') m)
		FROM go_escaped, pg_policies WHERE tablename = 'go_grades' AND schemaname = current_schema`
	var labels string
	if err := conn.QueryRow(limited(t), query).Scan(&labels); err != nil || labels != "zb {za} c c" {
		t.Errorf("the view and the policy have the literals %q; %v", labels, err)
	}
}
