//go:build integration

package pgcompare

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

func connectAndRun(t *testing.T, dsn, sql string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(t.Context()) })
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
	return conn
}

// TestBinaryComposites checks that a driver can discover composite types and exchange their values in binary form, and
// that both servers reject the same damaged values.
func TestBinaryComposites(t *testing.T) {
	t.Parallel()
	type pair struct {
		N int32
		S *string
	}
	type crate struct {
		ID   int64
		One  *pair
		List []pair
	}
	text := `a,"(b)"`
	want := crate{1, &pair{1, &text}, []pair{{2, nil}, {3, new("")}}}
	var outcomes [2]string
	for i, dsn := range []string{harness.Start(t, 1).Nodes[0].DSN(), fmt.Sprintf("postgres://postgres@%s/postgres", harness.StartPostgres(t, 1))} {
		ctx, conn := t.Context(), connectAndRun(t, dsn, `
			CREATE DOMAIN positive AS int CHECK (VALUE > 0);
			CREATE TYPE pair AS (n positive, s text);
			CREATE TABLE crate (id bigint PRIMARY KEY, one pair, list pair[])`)
		if _, err := conn.LoadTypes(ctx, []string{"crate"}); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"positive", "pair", "_pair", "crate", "_crate"} {
			typ, err := conn.LoadType(ctx, name)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			conn.TypeMap().RegisterType(typ)
		}
		if _, err := conn.Exec(ctx, "INSERT INTO crate SELECT * FROM unnest($1::crate[])", []crate{want}); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.CopyFrom(ctx, pgx.Identifier{"crate"}, []string{"id", "one", "list"}, pgx.CopyFromRows([][]any{{2, want.One, want.List}})); err != nil {
			t.Fatal(err)
		}
		var got []crate
		err := conn.QueryRow(ctx, "SELECT array_agg(b ORDER BY id) FROM crate b WHERE one = $1::pair", want.One).Scan(&got)
		if err != nil || !reflect.DeepEqual(got, []crate{want, {2, want.One, want.List}}) {
			t.Errorf("%s: got %+v: %v", dsn, got, err)
		}

		const fields, one, null = "\x00\x00\x00\x02", "\x00\x00\x00\x17\x00\x00\x00\x04\x00\x00\x00\x01", "\x00\x00\x00\x19\xff\xff\xff\xff"
		for _, value := range []string{
			fields + one + null, fields + one + null + "x", fields + one + one, "\x7f\xff\xff\xff", fields + one[:11] + "\x00" + null,
			fields + one + null[:4] + "\x00\x00\x00\x01\xff",
		} {
			r := conn.PgConn().ExecParams(ctx, "SELECT $1::pair", [][]byte{[]byte(value)}, nil, []int16{pgx.BinaryFormatCode}, nil).Read()
			if e, ok := errors.AsType[*pgconn.PgError](r.Err); ok {
				outcomes[i] += e.Code + " "
			} else {
				outcomes[i] += fmt.Sprintf("%s %v ", r.Rows, r.Err)
			}
		}
	}
	if outcomes[0] != outcomes[1] {
		t.Errorf("ssmr:       %s\nPostgreSQL: %s", outcomes[0], outcomes[1])
	}
}

// TestIndexesUnderLocale checks the queries that docs/guides/collations.md says are served by an index.
func TestIndexesUnderLocale(t *testing.T) {
	t.Parallel()
	dsn := harness.Start(t, 1).Nodes[0].DSN()
	connectAndRun(t, dsn, "CREATE DATABASE collated LC_COLLATE 'en_US.UTF-8' LC_CTYPE 'en_US.UTF-8' TEMPLATE template0")
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	conn := connectAndRun(t, fmt.Sprintf("postgres://%s@%s:%d/collated", config.User, config.Host, config.Port), `
		CREATE TABLE t (k text PRIMARY KEY, v varchar(9), c text COLLATE "C", w text);
		CREATE INDEX by_v ON t (v);
		CREATE INDEX by_c ON t (c);
		CREATE INDEX by_lower_c ON t (lower(c));
		CREATE INDEX by_lower_w ON t (lower(w COLLATE "C"))`)
	for query, index := range map[string]string{
		"k = 'a'":                    "t_pkey",
		"v IN ('a', 'b') ORDER BY k": "by_v",
		"v LIKE 'a%'":                "by_v",
		"c > 'a' ORDER BY c LIMIT 1": "by_c",
		"lower(c) = 'a'":             "by_lower_c",
		`lower(w COLLATE "C") = 'a'`: "by_lower_w",
		`k COLLATE "C" > 'a' ORDER BY k COLLATE "C" LIMIT 1`: "t_pkey",
	} {
		rows, _ := conn.Query(t.Context(), "EXPLAIN SELECT * FROM t WHERE "+query)
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if plan := strings.Join(lines, "\n"); err != nil || !strings.Contains(plan, "using "+index) || !strings.Contains(plan, "Index Cond") {
			t.Errorf("%s: %v\n%s", query, err, plan)
		}
	}
}
