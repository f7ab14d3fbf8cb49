//go:build integration

package drivers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// TestPsqlCopy uses \copy to export a table to a file and to import the file into another table.
func TestPsqlCopy(t *testing.T) {
	file := filepath.Join(t.TempDir(), "rows")
	input := `CREATE TABLE copy_a (id int PRIMARY KEY, name text);
		CREATE TABLE copy_b (id int PRIMARY KEY, name text);
		INSERT INTO copy_a SELECT g, CASE WHEN g % 3 > 0 THEN E'a\t"' || g || E'"\n' END FROM generate_series(1, 5000) AS s(g);
		\copy copy_a to '` + file + `' csv header
		\copy copy_b from '` + file + `' with (format csv, header match)
		SELECT count(*) FROM copy_a JOIN copy_b USING (id) WHERE copy_a.name IS NOT DISTINCT FROM copy_b.name;`
	got, err := program(t, input, "psql", "-XqAt", "--set=QUIET=off", "-f", "-")
	if want := "CREATE TABLE\nCREATE TABLE\nINSERT 0 5000\nCOPY 5000\nCOPY 5000\n5000\n"; err != nil || got != want {
		t.Errorf("%v\n%s", err, got)
	}
	if b, err := os.ReadFile(file); err != nil || !strings.HasPrefix(string(b), "id,name\n") {
		t.Errorf("%v: %.20q", err, b)
	}
}

// TestPgbenchData checks that pgbench -i can create and populate its tables.
func TestPgbenchData(t *testing.T) {
	if out, err := program(t, "", "pgbench", "-i", "-I", "dtg", "-q"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var rows int
	if err := connect(t, modes[0]).QueryRow(limited(t), "SELECT count(*) FROM pgbench_accounts").Scan(&rows); err != nil || rows != 100_000 {
		t.Errorf("%d rows, %v", rows, err)
	}
	if out, err := program(t, "", "pgbench", "-i", "-I", "d"); err != nil { // other tests create the same tables
		t.Errorf("%v\n%s", err, out)
	}
}

// TestPgxCopyFrom checks COPY in binary format, and that a failed COPY inserts no rows.
func TestPgxCopyFrom(t *testing.T) {
	conn := connect(t, modes[0])
	must(t, conn, "CREATE TABLE copy_pgx (id serial PRIMARY KEY, n int CHECK (n < 1000), name text)")
	rows := func(last int) pgx.CopyFromSource {
		return pgx.CopyFromSlice(1000, func(i int) ([]any, error) {
			if i == 999 {
				return []any{last, nil}, nil
			}
			return []any{i, strings.Repeat("x", i)}, nil
		})
	}
	copied, err := conn.CopyFrom(limited(t), pgx.Identifier{"copy_pgx"}, []string{"n", "name"}, rows(999))
	if err != nil || copied != 1000 {
		t.Fatalf("%d rows, %v", copied, err)
	}
	_, err = conn.CopyFrom(limited(t), pgx.Identifier{"copy_pgx"}, []string{"n", "name"}, rows(1000))
	if e := failure(t, err); e.Code != "23514" {
		t.Errorf("%v", err)
	}
	var count, sum, length int
	if err := conn.QueryRow(limited(t), "SELECT count(*), sum(n), sum(length(name)) FROM copy_pgx").Scan(&count, &sum, &length); err != nil ||
		count != 1000 || sum != 499_500 || length != 498_501 {
		t.Errorf("%d rows, %d, %d, %v", count, sum, length, err)
	}
}

// TestCopyEndsWithinMessage checks that the connection stays usable if COPY times out after only part of a CopyData
// message has arrived.
func TestCopyEndsWithinMessage(t *testing.T) {
	pg := connect(t, modes[0]).PgConn()
	if _, err := pg.Exec(limited(t), "CREATE TABLE copy_late (id int PRIMARY KEY); SET statement_timeout = '1s'").ReadAll(); err != nil {
		t.Fatal(err)
	}
	write := func(b []byte, err error) {
		if err == nil {
			_, err = pg.Conn().Write(b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write((&pgproto3.Query{String: "COPY copy_late FROM STDIN"}).Encode(nil))
	data, err := (&pgproto3.CopyData{Data: []byte("1\n")}).Encode(nil)
	write(data[:6], err)
	time.Sleep(1200 * time.Millisecond) // usually long enough for the timeout to fire
	write(data[6:], nil)
	write((&pgproto3.CopyDone{}).Encode(nil))
	write((&pgproto3.Query{String: "SELECT 'on'"}).Encode(nil))
	for {
		m, err := pg.ReceiveMessage(limited(t))
		if err != nil {
			t.Fatalf("the connection was closed: %v", err)
		}
		if row, ok := m.(*pgproto3.DataRow); ok {
			if string(row.Values[0]) != "on" {
				t.Errorf("answer %q", row.Values)
			}
			return
		}
	}
}
