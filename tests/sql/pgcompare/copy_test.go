//go:build integration

package pgcompare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestCopyErrors checks that COPY FROM errors identify the same line and column as in PostgreSQL.
func TestCopyErrors(t *testing.T) {
	onConfigurations(t, nightly, compareCopyErrors)
}

type copyCase struct{ copy, data string }

func compareCopyErrors(t *testing.T, s *servers) {
	conns := []*pgconn.PgConn{dial(t, s.ours()), dial(t, s.theirs())}
	for _, conn := range conns {
		if _, err := conn.Exec(context.Background(), `CREATE DOMAIN positive AS int CHECK (value > 0);
			CREATE DOMAIN given AS int NOT NULL;
			CREATE TABLE copied (id int PRIMARY KEY, n int NOT NULL CHECK (n < 100), s varchar(3), p positive, q positive,
				h int GENERATED ALWAYS AS (100 / n) STORED);
			CREATE TABLE copied_given (id int, g given);
			CREATE TABLE copied_child (id int REFERENCES copied);
			CREATE EXTENSION IF NOT EXISTS btree_gist;
			CREATE TABLE keyed (id int PRIMARY KEY, u text UNIQUE, e text, at timestamptz UNIQUE, d int UNIQUE DEFERRABLE,
				tenant int DEFAULT 7, g int GENERATED ALWAYS AS (id % 1000000) STORED UNIQUE, n text);
			CREATE UNIQUE INDEX ON keyed (tenant, lower(e)) WHERE id > 0;
			CREATE UNIQUE INDEX ON keyed ((n::int));
			INSERT INTO keyed (id, u) VALUES (-1, 'old');
			CREATE TABLE loaded (id int PRIMARY KEY, u text UNIQUE);
			CREATE TABLE touched (id serial PRIMARY KEY, u text UNIQUE, at timestamptz);
			CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at = now(); RETURN NEW; END';
			CREATE TRIGGER touch BEFORE INSERT ON touched FOR EACH ROW EXECUTE FUNCTION touch();
			CREATE TABLE booked (room int, during int4range, EXCLUDE USING gist (room WITH =, during WITH &&));
			INSERT INTO booked VALUES (9, '[1,5)');
			CREATE TABLE divided (k int, id int NOT NULL, u text, p positive, PRIMARY KEY (k, id)) PARTITION BY LIST (k);
			CREATE TABLE divided_1 PARTITION OF divided FOR VALUES IN (1);
			CREATE TABLE divided_2 (u text UNIQUE CHECK (u <> 'bad'), p positive, id int NOT NULL, k int NOT NULL);
			ALTER TABLE divided ATTACH PARTITION divided_2 FOR VALUES IN (2);
			INSERT INTO divided VALUES (1, -1);
			SET TimeZone = 'Asia/Tokyo';`).ReadAll(); err != nil {
			t.Fatal(err)
		}
	}
	immediate := []copyCase{
		{"copied (id, n)", "1\t2\n2\tx\n"},
		{"copied (id, n)", "1\t2\n2\t99999999999\n"},
		{"copied (id, n)", "1\t2\n2\t\\N\n"},
		{"copied (id, n)", "1\t2\n2\t100\n3\t4\n"},
		{"copied (id, n)", "1\t2\n2\t0\n3\t4\n"},
		{"copied (id, n)", "1\t2\n1\t3\n"},
		{"copied (id, n, s)", "1\t2\ta\n2\t3\tabcde\n"},
		{"copied (id, n, q, p)", "1\t2\t1\t1\n2\t3\t4\t-5\n3\t4\t5\t6\n"},
		{"copied_given", "1\t2\n2\t\\N\n"},
		{"copied_child", "1\n"},
		{"copied_child", "1\t2\n"},
		{"copied (id, n)", "1\n"},
		{"copied (id, n, s) FROM STDIN (ENCODING 'windows-1252')", "1\t2\t\x80\xe9\xdf\n2\t3\t\x80\xe9\xdf\xe4\n"},
		{"copied (id, n, s) FROM STDIN (ENCODING 'win1252')", "1\t2\t\x81\n"},
		{"copied (id, n, p) FROM STDIN (FORMAT csv)", "1,2,3\n2,3,\"-4\"\n"},
		{"copied (id, n) FROM STDIN (FORMAT csv)", "1,\"2\n\"\n3,\"x\"\n"},
		{"copied (id, n) FROM STDIN WHERE 1 / (n - 2) > 0", "1\t3\n2\t2\n"},
		{"copied (id, n) FROM STDIN WHERE h > 0", "1\t3\n"},
	}
	// These errors are detected after later rows have been read. PostgreSQL quotes the line only if it has not buffered the row.
	late := []copyCase{
		{"keyed (id, u)", "1\ta\n-1\tb\n3\tc\n"},
		{"keyed (id, u)", "1\ta\n2\told\n3\tc\n"},
		{"keyed (id, u)", "3\ta\n2\tb\n1\ta\n4\ta\n"},
		{"keyed (id, e)", "-2\tA\n1\ta\n2\tb\n3\tA\n4\tc\n"},
		{"keyed (id, at)", "1\t2020-01-01\n2\t2020-01-01\n3\t2021-01-01\n"},
		{"keyed (id, d)", "1\t1\n2\t1\n3\t2\n"},
		{"keyed (id, n)", "1\t1\n2\tx\n3\t2\n"},
		{"keyed (id)", "1\n1000001\n2\n"},
		{"keyed (id, u) FROM STDIN WHERE id > 1", "1\ta\n2\ta\n3\ta\n4\tb\n"},
		{"keyed (id, u) FROM STDIN (FORMAT csv, HEADER)", "id,u\n1,\"a\nb\"\n2,old\n3,c\n"},
		{"touched (u)", "a\nb\na\nc\n"},
		{"booked", "1\t[1,5)\n2\t[1,5)\n1\t[4,6)\n3\t[1,2)\n"},
		{"booked", "1\t[1,5)\n9\t[4,6)\n3\t[1,2)\n"},
		{"divided (k, id)", "2\t-1\n1\t-1\n1\t2\n"},
		{"divided (k, id)", "1\t1\n2\t1\n1\t1\n1\t2\n"},
		{"divided (k, id)", "1\t1\n1\t\\N\n1\t2\n"},
		{"divided (k, id)", "1\t1\n3\t1\n1\t2\n"},
		{"divided (k, id, p)", "1\t1\t1\n1\t2\t-1\n1\t3\t1\n"},
		{"divided (k, id, u)", "2\t1\ta\n2\t2\tbad\n2\t3\tb\n"},
		{"divided (k, id, u)", "1\t1\ta\n2\t2\ta\n1\t3\ta\n2\t4\ta\n2\t5\tb\n"},
		{"loaded", manyRows(9000, "9000000\t17\n")},
		{"keyed (id, u)", manyRows(300, "900000\told\n")},
		{"keyed (id, u)", manyRows(300, "-1\tnew\n")},
		{"touched (id, u)", manyRows(300, "900000\t17\n")},
	}
	for i, c := range slices.Concat(immediate, late) {
		var reported []string
		for _, conn := range conns {
			sql := "COPY " + c.copy
			if !strings.Contains(sql, "STDIN") {
				sql += " FROM STDIN"
			}
			_, err := conn.CopyFrom(context.Background(), strings.NewReader(c.data), sql)
			var failed *pgconn.PgError
			if !errors.As(err, &failed) {
				t.Fatalf("%s: %v", sql, err)
			}
			where := failed.Where
			if i >= len(immediate) {
				where, _, _ = strings.Cut(where, ":")
			}
			reported = append(reported, failed.Code+" "+where)
		}
		if reported[0] != reported[1] {
			t.Errorf("COPY %s, %.200q:\n  ssmr:       %s\n  PostgreSQL: %s", c.copy, c.data, reported[0], reported[1])
		}
	}
}

// manyRows returns n rows with two unique columns, and the given line after the first 100.
func manyRows(n int, line string) string {
	var data strings.Builder
	for i := 1; i <= n; i++ {
		fmt.Fprintf(&data, "%d\t%d\n", i, i)
		if i == 100 {
			data.WriteString(line)
		}
	}
	return data.String()
}

// TestCopyProgress checks that other sessions can see the progress of a COPY while it runs.
func TestCopyProgress(t *testing.T) {
	node := harness.Start(t, 1).Nodes[0]
	harness.MustExec(t, harness.Connect(t, node), "CREATE TABLE copied (a int, b int)")
	copier, watcher := dial(t, node.DSN()), dial(t, node.DSN())
	await := func(sql, want string) {
		t.Helper()
		poll.Equal(t, sql, want, func() (string, error) {
			got, err := run(watcher, sql)
			if err != nil || got.Code != "" {
				t.Fatalf("%s: %v, %v; want %s", sql, got, err, want)
			}
			return strings.Join(got.Rows, "\n"), nil
		})
	}
	const progress = `SELECT relid::regclass, command, type, bytes_processed, bytes_total, tuples_processed FROM pg_stat_progress_copy`
	data, sender := io.Pipe()
	defer sender.Close()
	ended := make(chan error, 1)
	go func() {
		_, err := copier.CopyFrom(context.Background(), data, "COPY copied FROM STDIN")
		ended <- err
	}()
	fmt.Fprint(sender, "1\t2\n3\t4\n")
	await(progress, `"copied" "COPY FROM" "PIPE" "8" "0" "2"`)
	sender.Close()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	await(progress, "")

	receiver, out := io.Pipe()
	defer receiver.Close()
	go func() {
		_, err := copier.CopyTo(context.Background(), out, "COPY (SELECT repeat('x', 9999) FROM generate_series(1, 5000)) TO STDOUT")
		ended <- err
		out.Close()
	}()
	await(`SELECT relid, command, bytes_processed / tuples_processed FROM pg_stat_progress_copy WHERE tuples_processed > 0`, `"0" "COPY TO" "10000"`)
	_, err := io.Copy(io.Discard, receiver)
	if err = errors.Join(err, <-ended); err != nil {
		t.Fatal(err)
	}
	await(progress, "")
}
