//go:build integration

package pgcompare

import (
	"context"
	"errors"
	"fmt"
	"io"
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

func compareCopyErrors(t *testing.T, s *servers) {
	conns := []*pgconn.PgConn{dial(t, s.ours()), dial(t, s.theirs())}
	for _, conn := range conns {
		if _, err := conn.Exec(context.Background(), `CREATE DOMAIN positive AS int CHECK (value > 0);
			CREATE DOMAIN given AS int NOT NULL;
			CREATE TABLE copied (id int PRIMARY KEY, n int NOT NULL CHECK (n < 100), s varchar(3), p positive, q positive,
				h int GENERATED ALWAYS AS (100 / n) STORED);
			CREATE TABLE copied_given (id int, g given);
			CREATE TABLE copied_child (id int REFERENCES copied);`).ReadAll(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ copy, data string }{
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
	} {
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
			reported = append(reported, failed.Code+" "+failed.Where)
		}
		if reported[0] != reported[1] {
			t.Errorf("COPY %s, %q:\n  ssmr:       %s\n  PostgreSQL: %s", c.copy, c.data, reported[0], reported[1])
		}
	}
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
